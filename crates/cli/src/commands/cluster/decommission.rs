//! `ottla cluster decommission`: moves a broker's replicas to other brokers, then unregisters it.
//!
//! Each pass starts from the cluster's current state, so that an interrupted run can be repeated.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use clap::Args;
use ottla_client::admin::{ConfigResource, PartitionReassignment};
use ottla_client::{Client, ClientError, TopicPartition};
use ottla_metadata::config::LEAVING_BROKERS;
use ottla_protocol::NodeId;
use ottla_protocol::extensions::placement::ReplicaChoice;
use serde_json::json;
use tokio::time::sleep;

use crate::balance_configs::mark;
use crate::commands::partition::moves::reassign;
use crate::commands::partition::progress::MoveWatch;
use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::layout::{ClusterLayout, reassignments};
use crate::output::Output;
use crate::quantities::counted;

/// Time between two checks of the reassignments.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Partitions that are reassigned at a time: more would take too much of the disks from the clients.
const MOVING_AT_ONCE_MAX: usize = 50;

/// Move all replicas off a broker and unregister it
///
/// The broker must be running, unless other brokers have replicas of all its partitions. The command fails
/// before anything moves if the replicas do not fit on the other brokers. If it is interrupted, the broker stays marked as
/// leaving: run it again to continue, or `ottla cluster balance --stay` to keep the broker. When the command finishes, you can stop the broker.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla cluster decommission 3 --dry-run         show the planned moves
  ottla cluster decommission 3
  ottla cluster decommission 3 --yes             skip the confirmation prompt")]
pub(crate) struct DecommissionArgs {
    /// The broker ID
    #[arg(value_name = "NODE")]
    node: i32,

    /// Only print what would be moved
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,

    /// Print a JSON object for each partition to be moved, and one at the end
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl DecommissionArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let leaving = NodeId(self.node);
        let first = remaining(&client, leaving).await?;
        let mut output = Output::new();
        for one in &first.to_move {
            self.print(one, &mut output)?;
        }
        output.flush()?;
        if self.dry_run {
            return Ok(output.finish()?);
        }
        let partitions = first.to_move.len() + first.moving.len();
        let count = counted(partitions, "partition");
        let what = format!("move {count} off broker {leaving} and unregister it");
        self.confirm.ask_on_cluster(&client, &what)?;
        // Kafka has no balancer. If the mark is not allowed, the moved partitions must not be left to the balancer.
        let is_marked = client.admin().describe_placement().await?.is_some()
            && mark_leaving(&client, leaving, true).await.is_ok();
        let choice = if is_marked {
            ReplicaChoice::Planned
        } else {
            ReplicaChoice::Manual
        };
        move_all(&client, leaving, choice).await?;
        remove_voter(&client, leaving).await?;
        if is_marked {
            mark_leaving(&client, leaving, false).await?;
        }
        client.admin().unregister_broker(leaving).await?;
        if self.json {
            output.json(&json!({"node": leaving.0, "moved": partitions, "unregistered": true}))?;
        } else {
            message!("broker {leaving} is unregistered: it can be stopped");
        }
        Ok(output.finish()?)
    }

    fn print(&self, one: &PartitionReassignment, output: &mut Output) -> io::Result<()> {
        let ids: Vec<i32> = one.replicas.iter().map(|id| id.0).collect();
        if self.json {
            return output.json(&json!({
                "topic": one.topic, "partition": one.partition, "replicas": ids,
            }));
        }
        if self.dry_run {
            message!(
                "would move {}-{} to brokers {ids:?}",
                one.topic,
                one.partition
            );
        }
        Ok(())
    }
}

/// Partitions that the broker still hosts.
struct RemainingReplicas {
    to_move: Vec<PartitionReassignment>,
    /// The size of each of those.
    sizes: Vec<u64>,
    moving: BTreeSet<TopicPartition>,
    /// Other brokers of the partitions that are moving, which are out of service.
    fenced: BTreeSet<NodeId>,
}

/// Reads the cluster's state and plans the reassignments that are left.
async fn remaining(client: &Client, leaving: NodeId) -> Result<RemainingReplicas, CommandError> {
    let layout = ClusterLayout::read(client).await?;
    if !layout.brokers.iter().any(|it| it.broker.id == leaving) {
        return Err(CommandError::failed(format!(
            "broker {leaving} does not exist"
        )));
    }
    let moving = || {
        layout
            .moves
            .iter()
            .filter(|it| it.removing.contains(&leaving))
    };
    let is_awaited = |node: &NodeId| {
        moving().any(|it| it.replicas.contains(node) && !it.removing.contains(node))
    };
    let fenced = layout.brokers.iter().filter(|it| it.is_fenced);
    let mut model = layout.model(|_| false);
    let planned = model
        .vacate(&[leaving].into())
        .map_err(|it| layout.explain(it))?;
    Ok(RemainingReplicas {
        to_move: reassignments(&model, &planned),
        sizes: planned
            .iter()
            .map(|at| model.partitions()[*at].load.size_bytes)
            .collect(),
        moving: moving()
            .map(|it| TopicPartition::new(&*it.topic, it.partition))
            .collect(),
        fenced: fenced.map(|it| it.broker.id).filter(is_awaited).collect(),
    })
}

/// Marks the broker as leaving, so that neither the balancer nor a new topic gives it replicas, or removes the mark.
async fn mark_leaving(client: &Client, node: NodeId, is_leaving: bool) -> Result<(), ClientError> {
    let change = [mark(LEAVING_BROKERS, node, is_leaving)];
    let admin = client.admin();
    admin
        .alter_configs(&ConfigResource::AllBrokers, &change, false)
        .await
        .map(drop)
}

/// Reassigns partitions until the broker hosts none.
async fn move_all(
    client: &Client,
    leaving: NodeId,
    choice: ReplicaChoice,
) -> Result<(), CommandError> {
    let (mut watch, mut reported) = (MoveWatch::start(), BTreeSet::new());
    loop {
        let remaining = remaining(client, leaving).await?;
        for node in remaining.fenced.difference(&reported) {
            message!(
                "ottla: broker {node} is out of service, which blocks the reassignments: \
                 start the broker, or cancel the reassignments with \
                 `ottla partition cancel` and run this command again"
            );
        }
        reported = remaining.fenced;
        if remaining.to_move.is_empty() && remaining.moving.is_empty() {
            return Ok(());
        }
        watch
            .show(client, &remaining.moving, &remaining.sizes)
            .await;
        let room = MOVING_AT_ONCE_MAX.saturating_sub(remaining.moving.len());
        let next = &remaining.to_move[..room.min(remaining.to_move.len())];
        reassign(client, next, choice).await?;
        sleep(POLL_INTERVAL).await;
    }
}

/// Removes the broker from the metadata quorum, if it is a voter.
async fn remove_voter(client: &Client, leaving: NodeId) -> Result<(), ClientError> {
    let admin = client.admin();
    let quorum = admin.describe_quorum().await?;
    if let Some(voter) = quorum.voter(leaving) {
        admin.remove_voter(voter).await?;
    }
    Ok(())
}
