# Three brokers, configured only as for Kafka's images, with the usual health checks and a set-up script.
x-broker: &broker
  image: ${OTTLA_IMAGE}
  healthcheck:
    test: nc -z localhost 9092 && kafka-broker-api-versions --bootstrap-server localhost:9092
    interval: 1s
    retries: 90

x-environment: &environment
  CLUSTER_ID: 4L6g3nShT-eMCtK--X86sw
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093

services:
  kafka-1:
    <<: *broker
    hostname: kafka-1
    environment: {<<: *environment, KAFKA_NODE_ID: "1"}
  kafka-2:
    <<: *broker
    hostname: kafka-2
    environment: {<<: *environment, KAFKA_NODE_ID: "2"}
  kafka-3:
    <<: *broker
    hostname: kafka-3
    environment: {<<: *environment, KAFKA_NODE_ID: "3"}
  set-up:
    image: ${OTTLA_IMAGE}
    command:
      - bash
      - -ec
      - |
        cub kafka-ready -b kafka-1:9092 3 80
        kafka-topics --bootstrap-server kafka-1:9092 --create --if-not-exists --topic orders --replication-factor 3
        echo ann:one | kafka-console-producer --broker-list kafka-1:9092 --topic orders \
          --property parse.key=true --property key.separator=:
