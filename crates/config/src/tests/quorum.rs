//! Kafka's cluster settings.

use super::*;

const VOTERS: &str = "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093,3@c:9093 KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER";
const COMBINED: &str = "KAFKA_NODE_ID=2 KAFKA_PROCESS_ROLES=broker,controller";
const LISTENERS: &str = "KAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093";
const ALL: &str = "a:9093,b:9093,c:9093";

fn node(variables: &[&str]) -> Sources {
    container(&variables.join(" "), &[])
}

/// The peer listener, its advertised address and the seeds.
fn peers(config: &Config) -> [String; 3] {
    let peers = &config.peers;
    let seeds: Vec<_> = peers.seeds.iter().map(ToString::to_string).collect();
    [
        peers.listen.to_string(),
        peers.advertised.to_string(),
        seeds.join(","),
    ]
}

#[test]
fn voters_become_seeds_and_the_controller_listener_becomes_the_peer_listener() {
    let config = built(node(&[VOTERS, COMBINED, LISTENERS])).config;
    assert_eq!(peers(&config), [":9093", "b:9093", ALL]);
    assert!(config.is_broker && config.follows_kafka_quorum);
}

#[test]
fn bootstrap_servers_become_seeds() {
    let servers = "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:9093,b:9093,c:9093 KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER";
    let advertised = "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://b:9092,CONTROLLER://b:9093";
    let config = built(node(&[servers, COMBINED, LISTENERS, advertised])).config;
    assert_eq!(peers(&config), [":9093", "b:9093", ALL]);
}

#[test]
fn controllers_have_no_listeners_and_brokers_need_no_controller_listener() {
    let controller =
        "KAFKA_NODE_ID=1 KAFKA_PROCESS_ROLES=controller KAFKA_LISTENERS=CONTROLLER://:9093";
    let config = built(node(&[VOTERS, controller])).config;
    assert_eq!(peers(&config), [":9093", "a:9093", ALL]);
    assert!(!config.is_broker && config.listeners.is_empty());

    let broker =
        "KAFKA_NODE_ID=4 KAFKA_PROCESS_ROLES=broker KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://d:9092";
    assert_eq!(
        peers(&built(node(&[VOTERS, broker])).config),
        [":9093", "d:9093", ALL]
    );
}

#[test]
fn a_quorum_that_contradicts_the_node_is_rejected() {
    for (variables, error) in [
        (
            [COMBINED, "KAFKA_LISTENERS=PLAINTEXT://:9092"],
            "node 2 is a voter, but has no controller listener",
        ),
        (
            [
                "KAFKA_NODE_ID=7 KAFKA_PROCESS_ROLES=broker,controller",
                LISTENERS,
            ],
            "node 7 is not a voter",
        ),
    ] {
        assert_one_contains(
            &rejected(node(&[VOTERS, variables[0], variables[1]])),
            error,
        );
    }
    let without_id = node(&["KAFKA_CONTROLLER_QUORUM_VOTERS=a:9093"]);
    assert_one_contains(
        &rejected(without_id),
        "`a:9093` must have the format ID@HOST:PORT",
    );
}

#[test]
fn a_secured_controller_listener_never_becomes_plaintext() {
    let map = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT";
    assert_one_contains(
        &rejected(node(&[VOTERS, COMBINED, LISTENERS, map])),
        "OTTLA_PEER_SECRET",
    );
}

#[test]
fn plaintext_between_kafkas_nodes_does_not_bypass_acls() {
    let acls =
        "KAFKA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let sasl = "KAFKA_LISTENERS=PLAINTEXT://:9092,SASL_PLAINTEXT://:9094,CONTROLLER://:9093 \
                KAFKA_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512";
    assert_one_contains(
        &rejected(node(&[VOTERS, COMBINED, sasl, acls])),
        "OTTLA_PEER_SECRET",
    );
}

#[test]
fn a_directory_from_before_the_translation_keeps_its_peers() {
    let variables = [VOTERS, COMBINED, LISTENERS].join(" ");
    let meta = ("/data/meta.properties", "node.id=2");
    let old = built(container(&variables, &[meta]));
    assert!(old.config.peers.seeds.is_empty() && old.config.peers.listen.is_loopback());
    assert_one_contains(&old.warnings, "the log directory was created without it");

    let new = built(container(&variables, &[meta, ("/data/.kafka_quorum", "")]));
    assert_eq!(peers(&new.config)[2], ALL);
}

#[test]
fn brokers_that_would_find_each_other_through_zookeeper_are_rejected() {
    let zookeeper = "KAFKA_ZOOKEEPER_CONNECT=z:2181";
    built(node(&[
        zookeeper,
        "KAFKA_BROKER_ID=1 KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1",
    ]));
    for sign in [
        "KAFKA_BROKER_ID=2",
        "KAFKA_BROKER_ID=1",
        "KAFKA_DEFAULT_REPLICATION_FACTOR=3",
    ] {
        assert_one_contains(
            &rejected(node(&[zookeeper, sign])),
            "cannot find other brokers through ZooKeeper",
        );
    }
}

#[test]
fn settings_that_cannot_be_honoured_stop_only_a_new_broker() {
    for (variable, error) in [
        (
            "KAFKA_METADATA_LOG_DIR=/metadata",
            "keeps the metadata in the first directory",
        ),
        (
            "KAFKA_CREATE_TOPIC_POLICY_CLASS_NAME=a.B",
            "cannot run Java plugins",
        ),
    ] {
        assert_one_contains(&rejected(node(&[variable])), error);
        let existing = container(variable, &[("/data/meta.properties", "node.id=1")]);
        assert_one_contains(&built(existing).warnings, error);
    }
}

#[test]
fn the_cluster_id_is_used_unless_there_is_an_object_store() {
    let id = "CLUSTER_ID=4L6g3nShT-eMCtK--X86sw";
    assert_eq!(
        built(node(&[id])).config.cluster_id.as_deref(),
        Some("4L6g3nShT-eMCtK--X86sw")
    );
    let with_store = built(node(&[id, "OTTLA_REMOTE_URL=file:///store"]));
    assert_eq!(with_store.config.cluster_id, None);
    assert_one_contains(&with_store.warnings, "a different id for each cluster");
    assert_one_contains(&rejected(node(&["CLUSTER_ID=a/b"])), "at most 64 letters");
}
