# A cluster of three brokers whose clients sign in, with TLS everywhere and ACLs:
#
#   docker/secure/keys.sh                                            once: certificates, and the password of `admin`
#   docker compose --file docker/secure/compose.yaml up --detach
#   ottla topic list --command-config docker/secure/keys/admin.properties
#
# See compose.yaml in the root directory for what both have in common. Here clients of this machine connect to localhost:29092,
# localhost:29093 and localhost:29094, and the HTTPS ports are 29680, 29681 and 29682.

x-broker: &broker
  image: ${OTTLA_IMAGE:-ottla}
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 30s
  # Has an effect only on a new cluster.
  env_file: keys/founder.env

x-environment: &environment
  OTTLA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:SASL_SSL,HOST:SASL_SSL
  OTTLA_SASL_ENABLED_MECHANISMS: SCRAM-SHA-512
  OTTLA_SSL_KEYSTORE_LOCATION: /etc/ottla/broker.pem
  OTTLA_SSL_TRUSTSTORE_LOCATION: /etc/ottla/authority.pem
  OTTLA_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer
  # It has TLS, so its certificate is also that by which brokers know each other on 9093.
  OTTLA_INTER_BROKER_LISTENER_NAME: INSIDE
  OTTLA_PEER_LISTENER: ":9093"
  OTTLA_PEER_SEEDS: broker-1:9093,broker-2:9093,broker-3:9093
  OTTLA_DEFAULT_REPLICATION_FACTOR: "3"

services:
  broker-1:
    <<: *broker
    build:
      context: ../..
      dockerfile: docker/Dockerfile
      target: ottla
    environment:
      <<: *environment
      OTTLA_NODE_ID: "1"
      OTTLA_LISTENERS: INSIDE://:9092,HOST://:29092
      OTTLA_ADVERTISED_LISTENERS: INSIDE://broker-1:9092,HOST://localhost:29092
      OTTLA_PEER_ADVERTISED: broker-1:9093
    ports:
      - "127.0.0.1:29092:29092"
      - "127.0.0.1:29680:9680"
    volumes:
      - data-1:/data
      - &key {type: bind, source: ./keys/broker.pem, target: /etc/ottla/broker.pem, read_only: true}
      - &authority {type: bind, source: ./keys/authority.pem, target: /etc/ottla/authority.pem, read_only: true}

  broker-2:
    <<: *broker
    environment:
      <<: *environment
      OTTLA_NODE_ID: "2"
      OTTLA_LISTENERS: INSIDE://:9092,HOST://:29093
      OTTLA_ADVERTISED_LISTENERS: INSIDE://broker-2:9092,HOST://localhost:29093
      OTTLA_PEER_ADVERTISED: broker-2:9093
    ports:
      - "127.0.0.1:29093:29093"
      - "127.0.0.1:29681:9680"
    volumes:
      - data-2:/data
      - *key
      - *authority
    depends_on:
      - broker-1

  broker-3:
    <<: *broker
    environment:
      <<: *environment
      OTTLA_NODE_ID: "3"
      OTTLA_LISTENERS: INSIDE://:9092,HOST://:29094
      OTTLA_ADVERTISED_LISTENERS: INSIDE://broker-3:9092,HOST://localhost:29094
      OTTLA_PEER_ADVERTISED: broker-3:9093
    ports:
      - "127.0.0.1:29094:29094"
      - "127.0.0.1:29682:9680"
    volumes:
      - data-3:/data
      - *key
      - *authority
    depends_on:
      - broker-1

volumes:
  data-1:
  data-2:
  data-3:
