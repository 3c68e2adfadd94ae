# Three members on a network of their own: `docker compose up`. From this machine: 127.0.0.1:2379, 22379 and 32379; from
# containers on the network: quorate1:2379, quorate2:2379 and quorate3:2379. `docker compose down` keeps the data.
# The image is built once; after a change of the sources: `docker compose up --build`.
# QUORATEn_STATE=existing: that member joins the cluster that it was added to, in the place of one that lost its volume.

x-member: &member
  image: ${QUORATE_IMAGE:-quorate}
  networks: [quorate]
  restart: unless-stopped
  # Longer than a member takes at most to hand over and to end what is running.
  stop_grace_period: 30s

x-environment: &environment
  ETCD_INITIAL_CLUSTER: quorate1=http://quorate1:2380,quorate2=http://quorate2:2380,quorate3=http://quorate3:2380
  ETCD_INITIAL_CLUSTER_TOKEN: quorate-compose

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
    volumes: ["data1:/data"]
    environment:
      <<: *environment
      ETCD_NAME: quorate1
      ETCD_INITIAL_CLUSTER_STATE: ${QUORATE1_STATE:-new}
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://quorate1:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://127.0.0.1:${QUORATE1_PORT:-2379}
  quorate2:
    <<: *member
    hostname: quorate2
    ports: ["127.0.0.1:${QUORATE2_PORT:-22379}:2379"]
    volumes: ["data2:/data"]
    environment:
      <<: *environment
      ETCD_NAME: quorate2
      ETCD_INITIAL_CLUSTER_STATE: ${QUORATE2_STATE:-new}
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://quorate2:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://127.0.0.1:${QUORATE2_PORT:-22379}
  quorate3:
    <<: *member
    hostname: quorate3
    ports: ["127.0.0.1:${QUORATE3_PORT:-32379}:2379"]
    volumes: ["data3:/data"]
    environment:
      <<: *environment
      ETCD_NAME: quorate3
      ETCD_INITIAL_CLUSTER_STATE: ${QUORATE3_STATE:-new}
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://quorate3:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://127.0.0.1:${QUORATE3_PORT:-32379}

networks:
  quorate:

volumes:
  data1:
  data2:
  data3:
