# A cluster of three brokers that only this machine can reach. Start it with:
#
#   docker compose up --detach
#
# Clients connect to localhost:19092, localhost:19093 and localhost:19094. The console and the schema registry are at
# http://localhost:19680, and on the ports 19681 and 19682.
#
# The first start builds the image from the source. Docker before 23 needs DOCKER_BUILDKIT=1 in the environment for that. The
# project's name is in .env, because docker-compose 1.29 does not accept it here.
#
# A broker tells its clients where to connect, so it has two listeners: INSIDE for other containers of this network
# (broker-1:9092), and HOST for this machine. For the same reason, its HTTP port also has the number that is published.

x-broker: &broker
  image: ${OTTLA_IMAGE:-ottla}
  # It is made here, and in no registry.
  pull_policy: never
  restart: unless-stopped
  # A broker hands over what it leads before it stops.
  stop_grace_period: 30s

x-environment: &environment
  OTTLA_PEER_LISTENER: ":9093"
  OTTLA_PEER_SEEDS: broker-1:9093,broker-2:9093,broker-3:9093
  # Of topics that are created without a number.
  OTTLA_DEFAULT_REPLICATION_FACTOR: "3"

services:
  broker-1:
    <<: *broker
    build:
      context: .
      dockerfile: docker/Dockerfile
      target: ottla
    environment:
      <<: *environment
      OTTLA_NODE_ID: "1"
      OTTLA_LISTENERS: INSIDE://:9092,HOST://:19092
      OTTLA_ADVERTISED_LISTENERS: INSIDE://broker-1:9092,HOST://127.0.0.1:19092
      OTTLA_PEER_ADVERTISED: broker-1:9093
      OTTLA_HTTP_ADDRESS: ":9680,:19680"
    ports:
      - "127.0.0.1:19092:19092"
      - "127.0.0.1:19680:19680"
    volumes:
      - data-1:/data

  broker-2:
    <<: *broker
    environment:
      <<: *environment
      OTTLA_NODE_ID: "2"
      OTTLA_LISTENERS: INSIDE://:9092,HOST://:19093
      OTTLA_ADVERTISED_LISTENERS: INSIDE://broker-2:9092,HOST://127.0.0.1:19093
      OTTLA_PEER_ADVERTISED: broker-2:9093
      OTTLA_HTTP_ADDRESS: ":9680,:19681"
    ports:
      - "127.0.0.1:19093:19093"
      - "127.0.0.1:19681:19681"
    volumes:
      - data-2:/data
    # Nothing waits for anything; but the image is made for the first, and has to be there for the others.
    depends_on:
      - broker-1

  broker-3:
    <<: *broker
    environment:
      <<: *environment
      OTTLA_NODE_ID: "3"
      OTTLA_LISTENERS: INSIDE://:9092,HOST://:19094
      OTTLA_ADVERTISED_LISTENERS: INSIDE://broker-3:9092,HOST://127.0.0.1:19094
      OTTLA_PEER_ADVERTISED: broker-3:9093
      OTTLA_HTTP_ADDRESS: ":9680,:19682"
    ports:
      - "127.0.0.1:19094:19094"
      - "127.0.0.1:19682:19682"
    volumes:
      - data-3:/data
    depends_on:
      - broker-1

volumes:
  data-1:
  data-2:
  data-3:
