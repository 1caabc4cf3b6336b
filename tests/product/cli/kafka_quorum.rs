//! Clusters that are configured only with Kafka's settings, in the variables of its container images.

use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use ottla_tests::broker::ottla_program;
use ottla_tests::ports::free_port;
use ottla_tests::probe::broker_count;
use ottla_tests::process::ChildProcess;
use ottla_tests::{Suite, wait};
use tempfile::TempDir;

use crate::product::common::run::{
    SETTLED_WITHIN, expect_numbers, ottla_at, partitions_of, produce_numbers, wait_for_in_sync,
};

const CLUSTER_ID: &str = "4L6g3nShT-eMCtK--X86sw";
const COMBINED: &str = "broker,controller";

pub(crate) fn add(suite: &mut Suite) {
    suite
        .standalone("kafkas_voters_form_one_cluster", combined)
        .standalone("controller_nodes_vote_and_hold_no_partitions", isolated)
        .standalone("a_controller_node_is_the_witness_of_two_brokers", witness)
        .standalone("a_node_with_another_cluster_id_does_not_join", other_id);
}

/// Nodes whose ids are their indexes.
struct KafkaStyleCluster {
    nodes: Vec<KafkaStyleNode>,
    directory: TempDir,
}

struct KafkaStyleNode {
    roles: &'static str,
    client_address: SocketAddr,
    controller_port: u16,
    process: Option<ChildProcess>,
}

impl KafkaStyleCluster {
    fn new(roles: &[&'static str]) -> KafkaStyleCluster {
        let node = |&roles| KafkaStyleNode {
            roles,
            client_address: SocketAddr::from(([127, 0, 0, 1], free_port())),
            controller_port: free_port(),
            process: None,
        };
        KafkaStyleCluster {
            nodes: roles.iter().map(node).collect(),
            directory: tempfile::tempdir().expect("there is room for a directory"),
        }
    }

    fn start(&mut self, id: usize, cluster_id: &str) -> &mut ChildProcess {
        let voters = self
            .nodes
            .iter()
            .enumerate()
            .filter(|(_, it)| it.roles.contains("controller"));
        let voters: Vec<_> = voters
            .map(|(id, it)| format!("{id}@127.0.0.1:{}", it.controller_port))
            .collect();
        let node = &mut self.nodes[id];
        let listeners = node.roles.split(',').map(|role| match role {
            "broker" => format!("PLAINTEXT://{}", node.client_address),
            _ => format!("CONTROLLER://127.0.0.1:{}", node.controller_port),
        });
        let mut command = Command::new(ottla_program().expect("the program can be built"));
        command
            .args(["serve", "--http", "127.0.0.1:0"])
            .env("KAFKA_NODE_ID", id.to_string())
            .env("KAFKA_PROCESS_ROLES", node.roles)
            .env("KAFKA_LISTENERS", listeners.collect::<Vec<_>>().join(","))
            .env("KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER")
            .env("KAFKA_CONTROLLER_QUORUM_VOTERS", voters.join(","))
            .env("KAFKA_CLUSTER_ID", cluster_id)
            .env("KAFKA_LOG_DIRS", self.directory.path().join(id.to_string()));
        let log = self.directory.path().join(format!("{id}.log"));
        node.process
            .insert(ChildProcess::spawn(&mut command, &log).expect("it can be run"))
    }

    fn start_all(&mut self) {
        for id in 0..self.nodes.len() {
            self.start(id, CLUSTER_ID);
        }
    }

    /// Waits until this node lists so many brokers to clients, and returns its address.
    fn wait_for_brokers(&self, id: usize, count: usize) -> String {
        let node = &self.nodes[id];
        let has_all = || {
            (broker_count(node.client_address, Duration::from_secs(5)) == Some(count)).then_some(())
        };
        let log = || {
            node.process
                .as_ref()
                .map(ChildProcess::log)
                .unwrap_or_default()
        };
        assert!(wait::poll(SETTLED_WITHIN, has_all).is_some(), "{}", log());
        node.client_address.to_string()
    }
}

fn combined() {
    let mut cluster = KafkaStyleCluster::new(&[COMBINED; 3]);
    cluster.start_all();
    let at = cluster.wait_for_brokers(1, 3);
    let described = ottla_at(&at, "cluster describe").succeed();
    assert!(described.stdout.contains(CLUSTER_ID), "{described}");
    ottla_at(&at, "topic create t --partitions 3 --replication-factor 3").succeed();
    produce_numbers(&at, "t", 0..100);

    cluster.nodes[0].process = None;
    produce_numbers(&at, "t", 100..200);
    cluster.start(0, CLUSTER_ID);
    wait_for_in_sync(&at, "t", 3);
    expect_numbers(&cluster.wait_for_brokers(0, 3), "t", 0..200);
}

fn isolated() {
    let mut cluster = KafkaStyleCluster::new(&["controller", "controller", "controller", "broker"]);
    cluster.start_all();
    let at = cluster.wait_for_brokers(3, 1);
    ottla_at(&at, "topic create before --partitions 6").succeed();
    produce_numbers(&at, "before", 0..100);
    for partition in partitions_of(&at, "before") {
        assert_eq!(partition["replicas"], serde_json::json!([3]));
    }
    ottla_at(&at, "cluster health").succeed();

    // The broker listens on another port for its peers after a restart.
    cluster.nodes[0].process = None;
    cluster.nodes[3].process = None;
    cluster.start(3, CLUSTER_ID);
    cluster.wait_for_brokers(3, 1);
    ottla_at(&at, "topic create after").succeed();
    expect_numbers(&at, "before", 0..100);
}

fn witness() {
    let mut cluster = KafkaStyleCluster::new(&[COMBINED, COMBINED, "controller"]);
    cluster.start_all();
    let at = cluster.wait_for_brokers(1, 2);
    // A founder is listed as a voter before it has registered, and only a registered node can be a witness.
    let controller = cluster.nodes[2].process.as_ref().expect("it runs");
    wait::until("the third node has started", SETTLED_WITHIN, || {
        controller.log().contains("Serving metrics").then_some(())
    });
    let created = ottla_at(&at, "topic create t --partitions 4 --replication-factor 2").succeed();
    assert!(!created.stderr.contains("no witness"), "{created}");
    cluster.nodes[0].process = None;
    produce_numbers(&at, "t", 0..100);
    expect_numbers(&at, "t", 0..100);
}

fn other_id() {
    let mut cluster = KafkaStyleCluster::new(&[COMBINED, "broker"]);
    cluster.start(0, CLUSTER_ID);
    cluster.wait_for_brokers(0, 1);
    let stranger = cluster.start(1, "another");
    let status = stranger.wait(SETTLED_WITHIN);
    let log = stranger.log();
    assert!(status.is_some_and(|it| !it.success()), "{log}");
    assert!(log.contains("(CLUSTER_ID) is another"), "{log}");

    cluster.start(1, CLUSTER_ID);
    cluster.wait_for_brokers(1, 2);
}
