//! `ottla cluster describe`.

use std::sync::Arc;

use clap::Args;
use ottla_client::admin::{ClusterDescription, QuorumDescription};
use ottla_client::cluster::TopicMetadata;
use ottla_protocol::{ErrorCode, NodeId};
use serde_json::{Value, json};

use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;
use crate::table;

/// Describe the cluster: its brokers, their replicas and leaders, and the metadata quorum
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla cluster describe
  ottla cluster describe --json | jq -r '.brokers[] | select(.fenced).id'")]
pub(crate) struct DescribeClusterArgs {
    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl DescribeClusterArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let described = ClusterDetails {
            cluster: client.admin().describe_cluster().await?,
            topics: client.admin().list_topics().await?,
            quorum: match client.admin().describe_quorum().await {
                Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
                    message!(
                        "note: without the DESCRIBE permission on the cluster, the metadata quorum is not shown, and only the \
                         topics that you may describe are counted"
                    );
                    None
                }
                described => Some(described?),
            },
        };
        let mut output = Output::new();
        if self.json {
            output.json(&described.to_json())?;
        } else {
            for line in described.to_lines() {
                output.line(&line)?;
            }
        }
        Ok(output.finish()?)
    }
}

struct ClusterDetails {
    cluster: ClusterDescription,
    topics: Vec<Arc<TopicMetadata>>,
    quorum: Option<QuorumDescription>,
}

impl ClusterDetails {
    /// The partitions that a broker leads, and those that it hosts.
    fn partition_counts(&self, node: NodeId) -> (usize, usize) {
        let partitions = || self.topics.iter().flat_map(|topic| &topic.partitions);
        let leads = partitions().filter(|one| one.leader == Some(node)).count();
        let holds = partitions()
            .filter(|one| one.replicas.contains(&node))
            .count();
        (leads, holds)
    }

    /// The broker's role in the metadata quorum.
    fn role(&self, node: NodeId) -> &'static str {
        match &self.quorum {
            None => "?",
            Some(quorum) if quorum.leader == node => "leader",
            Some(quorum) if quorum.voter(node).is_some() => "voter",
            Some(_) => "observer",
        }
    }

    fn to_lines(&self) -> Vec<String> {
        let heads = [
            ">BROKER",
            "ADDRESS",
            "RACK",
            "STATE",
            ">LEADS",
            ">REPLICAS",
            "METADATA",
        ];
        let rows: Vec<Vec<String>> = self
            .cluster
            .brokers
            .iter()
            .map(|described| {
                let broker = &described.broker;
                let (leads, holds) = self.partition_counts(broker.id);
                let state = if described.is_fenced {
                    "fenced"
                } else {
                    "in service"
                };
                vec![
                    broker.id.to_string(),
                    broker.address.to_string(),
                    broker.rack.clone().unwrap_or("-".to_owned()),
                    state.to_owned(),
                    leads.to_string(),
                    holds.to_string(),
                    self.role(broker.id).to_owned(),
                ]
            })
            .collect();
        let count = counted(rows.len(), "broker");
        let head = format!("{} ({count})", self.cluster.cluster_id);
        std::iter::once(head)
            .chain(table::lines(&heads, &rows))
            .collect()
    }

    fn to_json(&self) -> Value {
        let brokers: Vec<Value> = self
            .cluster
            .brokers
            .iter()
            .map(|described| {
                let broker = &described.broker;
                let (leads, holds) = self.partition_counts(broker.id);
                json!({
                    "id": broker.id.0,
                    "address": broker.address.to_string(),
                    "rack": broker.rack,
                    "fenced": described.is_fenced,
                    "leads": leads,
                    "replicas": holds,
                    "metadata": self.role(broker.id),
                })
            })
            .collect();
        json!({
            "cluster_id": self.cluster.cluster_id,
            "metadata": self.quorum.as_ref().map(|it| json!({
                "leader": it.leader.0,
                "leader_epoch": it.leader_epoch,
                "high_watermark": it.high_watermark,
            })),
            "brokers": brokers,
        })
    }
}

#[cfg(test)]
mod tests {
    use ottla_client::admin::QuorumMember;
    use ottla_protocol::{LeaderEpoch, Offset};

    use super::*;

    #[test]
    fn a_broker_on_a_new_disk_is_an_observer_while_its_old_one_is_still_a_voter() {
        let member = |node| QuorumMember {
            last_fetch_ms: -1,
            last_caught_up_ms: -1,
            node: NodeId(node),
            directory: Default::default(),
            log_end_offset: Offset(0),
        };
        let described = ClusterDetails {
            cluster: ClusterDescription {
                cluster_id: "c".to_owned(),
                controller: None,
                brokers: Vec::new(),
            },
            topics: Vec::new(),
            quorum: Some(QuorumDescription {
                leader: NodeId(1),
                leader_epoch: LeaderEpoch(1),
                high_watermark: Offset(0),
                voters: vec![member(1), member(2), member(3)],
                observers: vec![member(3), member(4)],
            }),
        };
        let roles = [1, 2, 3, 4].map(|node| described.role(NodeId(node)));
        assert_eq!(roles, ["leader", "voter", "observer", "observer"]);
    }
}
