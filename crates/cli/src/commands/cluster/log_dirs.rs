//! `ottla cluster log-dirs`.

use std::cmp::Reverse;

use clap::Args;
use futures::future::join_all;
use ottla_client::Client;
use ottla_client::admin::LogDirDescription;
use ottla_protocol::NodeId;
use serde_json::{Value, json};

use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::quantities::format_bytes;
use crate::topic_names::fits;

/// Show the brokers' log directories, with their free space and the sizes of their replicas
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla cluster log-dirs
  ottla cluster log-dirs --broker 2 --partitions     the largest replicas first")]
pub(crate) struct LogDirsArgs {
    /// Show only these brokers
    #[arg(long, value_name = "NODE,…", value_delimiter = ',')]
    broker: Vec<i32>,

    /// Count only the replicas of the topics with this name, in which * stands for any text
    #[arg(short, long, value_name = "TOPIC", default_value = "*")]
    topic: String,

    /// Show each replica, the largest first
    #[arg(short, long)]
    partitions: bool,

    /// Print one JSON object per log directory, including its replicas
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl LogDirsArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let admin = client.admin();
        let asked = chosen_brokers(&client, &self.broker)
            .map(|node| async move { Ok((node, admin.describe_log_dirs(node).await?)) });
        let mut directories = Vec::new();
        let result = report_each(join_all(asked).await, |(node, found)| {
            directories.extend(found.into_iter().map(|it| (node, it)));
            Ok(())
        });
        for (_, directory) in &mut directories {
            directory
                .replica_bytes
                .retain(|it, _| fits(&self.topic, &it.topic));
        }
        let mut output = Output::new();
        if self.json {
            directories
                .iter()
                .try_for_each(|(node, it)| output.json(&to_json(*node, it)))?;
        } else if self.partitions {
            output.table(
                &[">BROKER", "LOG DIR", "TOPIC", ">PARTITION", ">SIZE"],
                &replica_rows(&directories),
            )?;
        } else {
            let heads = [
                ">BROKER",
                "LOG DIR",
                "STATE",
                ">REPLICAS",
                ">SIZE",
                ">FREE",
                ">TOTAL",
            ];
            output.table(
                &heads,
                &Vec::from_iter(directories.iter().map(|(node, it)| cells(*node, it))),
            )?;
        }
        output.finish()?;
        result
    }
}

/// The named brokers, or else all that are in service.
pub(super) fn chosen_brokers(client: &Client, named: &[i32]) -> impl Iterator<Item = NodeId> {
    let mut nodes = Vec::from_iter(named.iter().copied().map(NodeId));
    if nodes.is_empty() {
        nodes.extend(client.view().brokers.keys());
    }
    nodes.into_iter()
}

fn state(directory: &LogDirDescription) -> &'static str {
    match directory.error {
        Some(_) => "offline",
        None if directory.is_cordoned => "cordoned",
        None => "online",
    }
}

fn cells(node: NodeId, directory: &LogDirDescription) -> Vec<String> {
    let size = |bytes: Option<u64>| bytes.map_or("?".to_owned(), |it| format_bytes(it as f64));
    vec![
        node.to_string(),
        directory.path.clone(),
        state(directory).to_owned(),
        directory.replica_bytes.len().to_string(),
        size(Some(directory.replica_bytes.values().sum())),
        size(directory.usable_bytes),
        size(directory.total_bytes),
    ]
}

fn replica_rows(directories: &[(NodeId, LogDirDescription)]) -> Vec<Vec<String>> {
    let replicas = directories.iter().flat_map(|(node, directory)| {
        directory.replica_bytes.iter().map(move |(it, bytes)| {
            let size = format_bytes(*bytes as f64);
            (
                *bytes,
                vec![
                    node.to_string(),
                    directory.path.clone(),
                    it.topic.to_string(),
                    it.partition.to_string(),
                    size,
                ],
            )
        })
    });
    let mut replicas = Vec::from_iter(replicas);
    replicas.sort_by_key(|it| Reverse(it.0));
    replicas.into_iter().map(|it| it.1).collect()
}

fn to_json(node: NodeId, directory: &LogDirDescription) -> Value {
    let replicas = directory.replica_bytes.iter().map(
        |(it, bytes)| json!({"topic": &*it.topic, "partition": it.partition, "size_bytes": bytes}),
    );
    json!({
        "broker": node,
        "path": directory.path,
        "state": state(directory),
        "total_bytes": directory.total_bytes,
        "usable_bytes": directory.usable_bytes,
        "replicas": Value::from_iter(replicas),
    })
}
