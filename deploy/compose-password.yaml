# A primary and a replica whose password is a secret, so that neither `docker inspect` nor `ps` shows it:
#   REDIS_PASSWORD=... docker compose -f deploy/compose-password.yaml up
name: miniredis-password

x-server: &server
  # Only the service primary builds the image: several builds of one tag at a time can fail.
  image: miniredis
  pull_policy: never
  restart: unless-stopped
  secrets:
    - password

services:
  primary:
    <<: *server
    build:
      context: ..
    pull_policy: build
    command: ["--requirepass-file", "/run/secrets/password"]
    ports:
      - 127.0.0.1:6379:6379
    volumes:
      - primary:/data

  replica:
    <<: *server
    command:
      - --replicaof
      - primary
      - "6379"
      - --requirepass-file
      - /run/secrets/password
      - --masterauth-file
      - /run/secrets/password
    volumes:
      - replica:/data

volumes:
  primary:
  replica:

secrets:
  password:
    environment: REDIS_PASSWORD
