# Three members on a network of their own: `docker compose up`. From this machine: 127.0.0.1:2379, 22379 and 32379; from
# containers on the network: quorate1:2379, quorate2:2379 and quorate3:2379. `docker compose down` keeps the data.
# The image is built once; after a change of the sources: `docker compose up --build`.
# A member that has lost its volume gets the data from the others: `docker compose up --detach`.

x-member: &member
  image: ${QUORATE_IMAGE:-quorate}
  networks: [quorate]
  restart: unless-stopped
  # Ten times the default. One thread serves all requests, and must not wait behind the many threads of other containers.
  cpu_shares: 10240
  # Longer than a member takes at most to hand over and to end what is running.
  stop_grace_period: 30s
  # The first member creates a random token in the shared volume. In an image without --join, that volume belongs to root.
  command:
    - sh
    - -ec
    - |
      test -w /join || { echo "cannot write /join. If the image is older than this file: docker compose up --build" >&2; exit 1; }
      flock /join sh -c 'test -s /join/token || head -c 24 /dev/urandom | base64 >/join/token'
      exec /quorate/bin/container.sh

x-environment: &environment
  # This cluster has no password, so the ports below are published only on 127.0.0.1. For a password, add ETCD_ROOT_PASSWORD.
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  ETCD_JOIN: http://quorate1:2380,http://quorate2:2380,http://quorate3:2380
  ETCD_JOIN_TOKEN_FILE: /join/token

services:
  quorate1:
    <<: *member
    # The others run the same image.
    build:
      context: .
      args:
        BASE_IMAGE: ${BASE_IMAGE:-node:24-slim}
        QUORATE_COMMIT: ${QUORATE_COMMIT:-}
    hostname: quorate1
    ports: ["127.0.0.1:${QUORATE1_PORT:-2379}:2379"]
    volumes: ["data1:/data", "join:/join"]
    environment:
      <<: *environment
      ETCD_NAME: quorate1
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://quorate1:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://127.0.0.1:${QUORATE1_PORT:-2379}
  quorate2:
    <<: *member
    hostname: quorate2
    ports: ["127.0.0.1:${QUORATE2_PORT:-22379}:2379"]
    volumes: ["data2:/data", "join:/join"]
    environment:
      <<: *environment
      ETCD_NAME: quorate2
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://quorate2:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://127.0.0.1:${QUORATE2_PORT:-22379}
  quorate3:
    <<: *member
    hostname: quorate3
    ports: ["127.0.0.1:${QUORATE3_PORT:-32379}:2379"]
    volumes: ["data3:/data", "join:/join"]
    environment:
      <<: *environment
      ETCD_NAME: quorate3
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://quorate3:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://127.0.0.1:${QUORATE3_PORT:-32379}

networks:
  quorate:

volumes:
  data1:
  data2:
  data3:
  join:
