//! `kafka-metadata-quorum`.

use clap::{ArgGroup, Parser, Subcommand};
use ottla_client::admin::{QuorumDescription, QuorumMember};
use ottla_protocol::TopicId;

use super::connection::ToolConnection;
use crate::failure::CommandError;
use crate::output::Output;

/// Describe the metadata quorum
#[derive(Debug, Parser)]
#[command(name = "kafka-metadata-quorum")]
pub(super) struct QuorumTool {
    #[command(flatten)]
    connection: ToolConnection,
    #[command(subcommand)]
    command: QuorumCommand,
}

#[derive(Debug, Subcommand)]
enum QuorumCommand {
    /// Describe the metadata quorum
    #[command(group = ArgGroup::new("view").required(true))]
    Describe {
        /// Print a summary
        #[arg(long, group = "view")]
        status: bool,
        /// Print how far each node has replicated the metadata
        #[arg(long, group = "view")]
        replication: bool,
    },
}

impl QuorumTool {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connection.args()?.client_without_settings().await?;
        let (quorum, mut output) = (client.admin().describe_quorum().await?, Output::new());
        let QuorumCommand::Describe { status, .. } = self.command;
        if status {
            let cluster_id = client.admin().describe_cluster().await?.cluster_id;
            for (name, value) in summary(cluster_id, &quorum) {
                output.line(&format!("{:24}{value}", format!("{name}:")))?;
            }
        } else {
            let heads = "NodeId DirectoryId LogEndOffset Lag LastFetchTimestamp LastCaughtUpTimestamp Status";
            output.table(&Vec::from_iter(heads.split(' ')), &replicas(&quorum))?;
        }
        Ok(output.finish()?)
    }
}

fn lag(quorum: &QuorumDescription, member: &QuorumMember) -> i64 {
    let leader = quorum.voters.iter().find(|it| it.node == quorum.leader);
    leader.map_or(0, |it| {
        it.log_end_offset.0.saturating_sub(member.log_end_offset.0)
    })
}

fn summary(cluster_id: String, quorum: &QuorumDescription) -> [(&'static str, String); 8] {
    let list = |members: &[QuorumMember]| {
        let objects = members.iter().map(|it| {
            format!(
                r#"{{"id": {}, "directoryId": "{}"}}"#,
                it.node,
                TopicId(it.directory)
            )
        });
        format!("[{}]", Vec::from_iter(objects).join(", "))
    };
    let lag_max = quorum.voters.iter().map(|it| lag(quorum, it)).max();
    let times = quorum.voters.iter().map(|it| it.last_caught_up_ms);
    let lag_ms = match (times.clone().min(), times.max()) {
        (Some(oldest @ 0..), Some(newest)) => newest - oldest,
        _ => -1,
    };
    [
        ("ClusterId", cluster_id),
        ("LeaderId", quorum.leader.to_string()),
        ("LeaderEpoch", quorum.leader_epoch.0.to_string()),
        ("HighWatermark", quorum.high_watermark.to_string()),
        ("MaxFollowerLag", lag_max.unwrap_or(0).to_string()),
        ("MaxFollowerLagTimeMs", lag_ms.to_string()),
        ("CurrentVoters", list(&quorum.voters)),
        ("CurrentObservers", list(&quorum.observers)),
    ]
}

fn replicas(quorum: &QuorumDescription) -> Vec<Vec<String>> {
    let (leaders, followers) = quorum
        .voters
        .iter()
        .partition(|it| it.node == quorum.leader);
    let observers = Vec::from_iter(&quorum.observers);
    let mut rows = Vec::new();
    for (members, role) in [
        (leaders, "Leader"),
        (followers, "Follower"),
        (observers, "Observer"),
    ] {
        rows.extend(members.into_iter().map(|it| {
            vec![
                it.node.to_string(),
                TopicId(it.directory).to_string(),
                it.log_end_offset.to_string(),
                lag(quorum, it).to_string(),
                it.last_fetch_ms.to_string(),
                it.last_caught_up_ms.to_string(),
                role.to_owned(),
            ]
        }));
    }
    rows
}
