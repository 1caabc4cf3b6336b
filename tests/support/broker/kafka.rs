//! Apache Kafka as a process: a node that is broker and controller, with the settings of Kafka's
//! own start script; alone, or as one of the nodes in [`VOTERS`].

use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use super::{BrokerSettings, NODE_ID, data_directory};
use crate::compat::Toolchain;
use crate::folders::workspace;
use crate::ports;

/// The setting with the controllers and their addresses; a single node can use any port.
pub(crate) const VOTERS: &str = "controller.quorum.voters";

/// The cluster id; its value does not matter, but all nodes of a cluster need the same.
const CLUSTER_ID: &str = "b3R0bGEtcmVmZXJlbmNlLQ";
/// The options that kafka-server-start.sh and kafka-run-class.sh set.
const JVM: &[&str] = &[
    "-Xms1G",
    "-Xmx1G",
    "-server",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:+ExplicitGCInvokesConcurrent",
    "-Djava.awt.headless=true",
];

/// Writes server.properties and formats the data directory.
pub(super) fn format(directory: &Path, port: u16, settings: &BrokerSettings) -> Result<(), String> {
    let properties = directory.join("server.properties");
    std::fs::write(&properties, server_properties(directory, port, settings)?)
        .map_err(|error| format!("cannot write {}: {error}", properties.display()))?;
    let output = java("kafka.tools.StorageTool", &["-XX:TieredStopAtLevel=1"])?
        .args(["format", "--cluster-id", CLUSTER_ID, "--config"])
        .arg(&properties)
        .output()
        .map_err(|error| format!("cannot run kafka.tools.StorageTool: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    Err(format!(
        "kafka.tools.StorageTool ended with {}: {stderr}",
        output.status
    ))
}

/// The command that starts the broker on a formatted directory.
pub(super) fn serve(directory: &Path, settings: &BrokerSettings) -> Result<Command, String> {
    let further = &settings.launch.further_nodes;
    let mut command = if further.is_empty() {
        java("kafka.Kafka", JVM)?
    } else {
        // Each node has its own 1 GiB. The last of two options counts.
        let heap = ["-Xms", "-Xmx"].map(|it| format!("{it}{}G", further.len() + 1));
        let source = workspace().join("tests/support/broker/KafkaNodes.java");
        java(
            &source.to_string_lossy(),
            &[JVM, &[&heap[0], &heap[1]]].concat(),
        )?
    };
    let directories = [directory]
        .into_iter()
        .chain(further.iter().map(|it| &**it));
    command
        .args(directories.map(|it| it.join("server.properties")))
        .envs(settings.launch.environment.iter().cloned());
    Ok(command)
}

fn java(class: &str, options: &[&str]) -> Result<Command, String> {
    let toolchain = Toolchain::find()?;
    Ok(toolchain.java(toolchain.server_classpath(), options, class))
}

fn server_properties(
    directory: &Path,
    port: u16,
    settings: &BrokerSettings,
) -> Result<String, String> {
    let node = settings.get(NODE_ID).unwrap_or("1");
    let single_node = || format!("{node}@127.0.0.1:{}", ports::free_port());
    let voters = settings.get(VOTERS).map_or_else(single_node, str::to_owned);
    let mut voters_listed = voters.split(',').filter_map(|voter| voter.split_once('@'));
    let controller = voters_listed.find_map(|(id, address)| (id == node).then_some(address));
    let controller = controller.ok_or_else(|| format!("node {node} is not one of {voters}"))?;
    let replicas = voters.split(',').count();
    let replicas_min = replicas / 2 + 1;
    let listen = |(name, port): &(&str, u16)| format!(",{name}://localhost:{port}");
    let further: String = settings.listeners.iter().map(listen).collect();
    let mut text = format!(
        "process.roles=broker,controller\n\
         {NODE_ID}={node}\n\
         {VOTERS}={voters}\n\
         listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://{controller}{further}\n\
         controller.listener.names=CONTROLLER\n\
         listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,\
         SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL\n\
         offsets.topic.replication.factor={replicas}\n\
         share.coordinator.state.topic.replication.factor={replicas}\n\
         share.coordinator.state.topic.min.isr=1\n\
         transaction.state.log.replication.factor={replicas}\n\
         transaction.state.log.min.isr={replicas_min}\n\
         log.dirs={}\n",
        data_directory(directory, settings).display()
    );
    for (key, value) in &settings.configs {
        if !key.starts_with("ottla.") && key != NODE_ID && key != VOTERS {
            writeln!(text, "{key}={value}").expect("a string takes all that is written");
        }
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn properties(settings: &BrokerSettings) -> Result<String, String> {
        server_properties(Path::new("somewhere"), 9092, settings)
    }

    #[test]
    fn a_single_node_is_the_only_voter_and_replica() {
        let text = properties(&BrokerSettings::default()).expect("it is a voter");
        assert!(text.contains("controller.quorum.voters=1@127.0.0.1:"));
        assert!(text.contains("offsets.topic.replication.factor=1\n"));
        assert!(text.contains("transaction.state.log.min.isr=1\n"));
    }

    #[test]
    fn a_controller_listens_on_its_address_among_the_voters() {
        let settings = BrokerSettings::default()
            .with(NODE_ID, "2")
            .with(VOTERS, "1@127.0.0.1:11,2@127.0.0.1:22,3@127.0.0.1:33");
        let text = properties(&settings).expect("it is a voter");
        assert!(text.contains("PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:22\n"));
        assert!(text.contains("offsets.topic.replication.factor=3\n"));
        assert!(text.contains("transaction.state.log.min.isr=2\n"));
        let unknown_node = settings.with(NODE_ID, "4");
        assert!(properties(&unknown_node).is_err());
    }
}
