# Three nodes of Apache Kafka, each a broker and a controller: perjury run --compose apache-kafka.yaml
#
# KAFKA_VERSION chooses the release, and UNCLEAN=true lets a replica that is out of sync become leader.
# Any other broker setting is a line below: KAFKA_ and its name in capitals, with underscores for dots.

x-settings: &settings
  CLUSTER_ID: cGVyanVyeS1jb21wb3NlZA
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
  KAFKA_LISTENERS: OUTSIDE://:9092,CONTROLLER://:9093,INSIDE://:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT,INSIDE:PLAINTEXT
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
  KAFKA_LOG_DIRS: /tmp/kafka-logs
  KAFKA_MIN_INSYNC_REPLICAS: "2"
  KAFKA_UNCLEAN_LEADER_ELECTION_ENABLE: "${UNCLEAN:-false}"
  # Fewer than the usual 50, so that a broker starts sooner.
  KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS: "3"
  KAFKA_TRANSACTION_STATE_LOG_NUM_PARTITIONS: "3"
  KAFKA_HEAP_OPTS: -Xmx512m
  # Every logger prints to the console. Causes are proved from state.change.logger, which Kafka otherwise sends to a file.
  KAFKA_LOG4J_OPTS: -Dlog4j2.level=INFO

services:
  kafka-1:
    image: apache/kafka:${KAFKA_VERSION:-4.4.0}
    ports: ["127.0.0.1:19092:9092"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: "1"
      KAFKA_ADVERTISED_LISTENERS: OUTSIDE://127.0.0.1:19092,INSIDE://kafka-1:9094
  kafka-2:
    image: apache/kafka:${KAFKA_VERSION:-4.4.0}
    ports: ["127.0.0.1:29092:9092"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: "2"
      KAFKA_ADVERTISED_LISTENERS: OUTSIDE://127.0.0.1:29092,INSIDE://kafka-2:9094
  kafka-3:
    image: apache/kafka:${KAFKA_VERSION:-4.4.0}
    ports: ["127.0.0.1:39092:9092"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: "3"
      KAFKA_ADVERTISED_LISTENERS: OUTSIDE://127.0.0.1:39092,INSIDE://kafka-3:9094
