# A cluster of six nodes, three primaries with a replica each. Clients need the password, and nodes the cluster's secret,
# a long random word such as that of `openssl rand -hex 32`:
#   REDIS_PASSWORD=... CLUSTER_SECRET=... docker compose -f deploy/compose-cluster.yaml up
# From the host: REDISCLI_AUTH=... redis-cli -c -h 172.30.7.11
name: miniredis-cluster

x-node: &node
  # Only node-1 builds the image: several builds of one tag at a time can fail.
  image: miniredis
  pull_policy: never
  restart: unless-stopped
  secrets:
    - password
    - cluster-secret
  command:
    - --dir
    - /data
    - --requirepass-file
    - /run/secrets/password
    - --masterauth-file
    - /run/secrets/password
    - --cluster-secret-file
    - /run/secrets/cluster-secret
    - --cluster-enabled
    - "yes"
    - --cluster-node-timeout
    - "5000"

services:
  node-1:
    <<: *node
    build:
      context: ..
    pull_policy: build
    volumes:
      - node-1:/data
    networks:
      cluster:
        ipv4_address: 172.30.7.11

  node-2:
    <<: *node
    volumes:
      - node-2:/data
    networks:
      cluster:
        ipv4_address: 172.30.7.12

  node-3:
    <<: *node
    volumes:
      - node-3:/data
    networks:
      cluster:
        ipv4_address: 172.30.7.13

  node-4:
    <<: *node
    volumes:
      - node-4:/data
    networks:
      cluster:
        ipv4_address: 172.30.7.14

  node-5:
    <<: *node
    volumes:
      - node-5:/data
    networks:
      cluster:
        ipv4_address: 172.30.7.15

  node-6:
    <<: *node
    volumes:
      - node-6:/data
    networks:
      cluster:
        ipv4_address: 172.30.7.16

  # Makes a cluster of the nodes, once.
  create:
    image: valkey/valkey:9.1-alpine
    depends_on:
      node-1:
        condition: service_healthy
      node-2:
        condition: service_healthy
      node-3:
        condition: service_healthy
      node-4:
        condition: service_healthy
      node-5:
        condition: service_healthy
      node-6:
        condition: service_healthy
    secrets:
      - password
    command:
      - sh
      - -ec
      - >-
        export REDISCLI_AUTH="$$(cat /run/secrets/password)";
        valkey-cli -h 172.30.7.11 cluster info | grep -q cluster_state:ok ||
        valkey-cli --cluster create --cluster-replicas 1 --cluster-yes
        172.30.7.11:6379 172.30.7.12:6379 172.30.7.13:6379 172.30.7.14:6379 172.30.7.15:6379 172.30.7.16:6379
    networks:
      - cluster

volumes:
  node-1:
  node-2:
  node-3:
  node-4:
  node-5:
  node-6:

secrets:
  password:
    environment: REDIS_PASSWORD
  cluster-secret:
    environment: CLUSTER_SECRET

networks:
  cluster:
    ipam:
      config:
        - subnet: 172.30.7.0/24
