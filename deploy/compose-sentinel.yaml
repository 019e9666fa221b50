# A primary, two replicas and three sentinels, all with one password:
#   REDIS_PASSWORD=... docker compose -f deploy/compose-sentinel.yaml up
# From a container with redis-cli in its network: redis-cli -h sentinel-1 -p 26379 --askpass sentinel masters
name: miniredis-sentinel

x-server: &server
  # Only the service primary builds the image: several builds of one tag at a time can fail.
  image: miniredis
  pull_policy: never
  restart: unless-stopped
  networks:
    - redis
  secrets:
    - password

x-data: &data
  <<: *server
  # The sentinels write a new role into this file. With --replicaof, a restart would undo a promotion.
  # The primary needs masterauth too, since a failover makes it a replica.
  entrypoint:
    - sh
    - -ec
    - |
      if [ ! -e /data/redis.conf ]; then
        cat > /data/redis.conf <<END
      dir /data
      requirepass-file /run/secrets/password
      masterauth-file /run/secrets/password
      replicaof $$FIRST_PRIMARY
      END
      fi
      exec miniredis-server /data/redis.conf
  command: []

x-replica: &replica
  <<: *data
  environment:
    FIRST_PRIMARY: primary 6379

x-sentinel: &sentinel
  <<: *server
  depends_on:
    primary:
      condition: service_healthy
  # A sentinel keeps what it learns in its configuration file, so that this stands in a volume.
  entrypoint:
    - sh
    - -ec
    - |
      if [ ! -e /data/sentinel.conf ]; then
        cat > /data/sentinel.conf <<END
      port 26379
      dir /data
      requirepass-file /run/secrets/password
      sentinel resolve-hostnames yes
      sentinel monitor mymaster primary 6379 2
      sentinel auth-pass-file mymaster /run/secrets/password
      sentinel down-after-milliseconds mymaster 5000
      sentinel failover-timeout mymaster 60000
      END
      fi
      exec miniredis-sentinel /data/sentinel.conf
  command: []
  healthcheck:
    test: ["CMD", "python", "-c", "import socket; socket.create_connection(('127.0.0.1', 26379), 2)"]
    interval: 10s
    timeout: 3s

services:
  primary:
    <<: *data
    environment:
      FIRST_PRIMARY: no one
    build:
      context: ..
    pull_policy: build
    volumes:
      - primary:/data

  replica-1:
    <<: *replica
    volumes:
      - replica-1:/data

  replica-2:
    <<: *replica
    volumes:
      - replica-2:/data

  sentinel-1:
    <<: *sentinel
    volumes:
      - sentinel-1:/data

  sentinel-2:
    <<: *sentinel
    volumes:
      - sentinel-2:/data

  sentinel-3:
    <<: *sentinel
    volumes:
      - sentinel-3:/data

volumes:
  primary:
  replica-1:
  replica-2:
  sentinel-1:
  sentinel-2:
  sentinel-3:

networks:
  redis:

secrets:
  password:
    environment: REDIS_PASSWORD
