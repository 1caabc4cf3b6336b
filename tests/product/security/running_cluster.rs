//! A cluster that serves clients is secured as docs/operate/security.md says, while they write.

use std::time::Duration;

use ottla_client::{Address, Client, ClientConfig};
use ottla_tests::client::{connect_to, create_topic, end_offsets};
use ottla_tests::folders::key_store;
use ottla_tests::{BrokerKind, BrokerSettings, ClusterProcesses, Suite, Tool, wait};
use tokio::runtime::Runtime;

use crate::product::security::steady_writer::{TOPIC, Writer, secured_config};

const SECRET: &str = "bQ3kXv9sYtR7wLm2Zc8dPf5hJn6gTa4e";
const IN_SYNC_WITHIN: Duration = Duration::from_secs(60);

pub(crate) fn add_to(suite: &mut Suite) {
    suite.case("a_running_cluster_is_secured", |shared| {
        if shared.kind() == BrokerKind::Ottla {
            secured();
        }
    });
}

fn secured() {
    let settings = BrokerSettings::quick().with("default.replication.factor", "3");
    let mut cluster = ClusterProcesses::start(3, settings).expect("three brokers form a cluster");
    let runtime = Runtime::new().expect("a runtime");
    let open = ClientConfig::new(Address::parse_list(&cluster.bootstrap()).expect("addresses"));
    let client = runtime.block_on(connect_to(&cluster.bootstrap()));
    runtime.block_on(create_topic(&client, TOPIC, 1, &[]));

    let writer = Writer::start(open.clone());
    // 1. The brokers' own port, and a listener with TLS and SASL beside the open one.
    for broker in cluster.brokers() {
        broker.add_listener("SASL_SSL");
    }
    restart_with(
        &mut cluster,
        &runtime,
        &client,
        &[
            ("ottla.peer.secret", SECRET),
            ("ottla.peer.security", "both"),
            ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
            ("ssl.keystore.location", &key_store("key.jks")),
            ("ssl.keystore.password", "secret"),
            ("ssl.key.password", "key-secret"),
        ],
    );
    // 2. Users; clients move to the new listener.
    kafka_tool(&cluster.bootstrap(), "ConfigCommand")
        .args(["--alter", "--entity-type", "users", "--entity-name", "ann"])
        .args(["--add-config", "SCRAM-SHA-512=[password=secret]"])
        .succeed();
    let signed_in = Writer::start(signed_in(&mut cluster));
    let before = writer.stop();
    // 3. ACLs are tried out, and then count.
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    restart_with(
        &mut cluster,
        &runtime,
        &client,
        &[
            ("ottla.peer.security", "auto"),
            ("authorizer.class.name", authorizer),
            ("ottla.authorizer.mode", "log"),
        ],
    );
    kafka_tool(&cluster.bootstrap(), "AclCommand")
        .args(["--add", "--allow-principal", "User:ann", "--producer"])
        .args(["--topic", TOPIC])
        .succeed();
    // Whoever looks whether replicas are in sync.
    kafka_tool(&cluster.bootstrap(), "AclCommand")
        .args(["--add", "--allow-principal", "User:ANONYMOUS"])
        .args(["--operation", "Describe", "--topic", TOPIC])
        .succeed();
    let enforce = [("ottla.authorizer.mode", "enforce")];
    restart_with(&mut cluster, &runtime, &client, &enforce);
    Tool::program("kcat")
        .args(["-b", &cluster.brokers()[0].bootstrap(), "-P", "-t", TOPIC])
        .stdin("refused\n")
        .fail()
        .expect_error_text(crate::product::security::acls::TOPIC_DENIED);
    let after = signed_in.stop();
    eprintln!("without security: {before:?}; signed in: {after:?}");
    let ends = runtime.block_on(end_offsets(&client, TOPIC, 1));
    assert_eq!(ends, [before.records + after.records]);
    Client::close(&client);
}

fn signed_in(cluster: &mut ClusterProcesses) -> ClientConfig {
    let at: Vec<String> = cluster
        .brokers()
        .iter()
        .map(|broker| broker.bootstrap_with("SASL_SSL"))
        .collect();
    secured_config(
        &at.join(","),
        &[
            ("security.protocol", "SASL_SSL"),
            ("sasl.mechanism", "SCRAM-SHA-512"),
            ("sasl.username", "ann"),
            ("sasl.password", "secret"),
            ("ssl.ca.location", &key_store("ca.pem")),
        ],
    )
}

fn kafka_tool(bootstrap: &str, class: &str) -> Tool {
    Tool::kafka(&format!("org.apache.kafka.tools.{class}")).args(["--bootstrap-server", bootstrap])
}

/// A rolling restart.
fn restart_with(
    cluster: &mut ClusterProcesses,
    runtime: &Runtime,
    client: &Client,
    settings: &[(&str, &str)],
) {
    for broker in cluster.brokers() {
        for (name, value) in settings {
            broker.set_config(name, value);
        }
        broker.restart().expect("it starts again");
        wait::until("all replicas are in sync", IN_SYNC_WITHIN, || {
            runtime.block_on(is_in_sync(client)).then_some(())
        });
    }
}

pub(crate) async fn is_in_sync(client: &Client) -> bool {
    let topic = client.admin().describe_topic(TOPIC).await;
    topic.is_ok_and(|topic| topic.partitions[0].in_sync.len() == 3)
}
