//! `ottla cluster decommission`: moves a broker's replicas to other brokers, then unregisters it.
//!
//! Each pass starts from the cluster's current state, so that an interrupted run can be repeated.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use clap::Args;
use ottla_client::Client;
use ottla_client::admin::PartitionReassignment;
use ottla_protocol::NodeId;
use serde_json::json;
use tokio::time::sleep;

use super::reassignment_plan::{PartitionReplicas, TooFewBrokers, plan};
use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::countdown::Countdown;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;

/// Time between two checks of the reassignments.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Partitions that are reassigned at a time: more would take too much of the disks from the clients.
const MOVING_AT_ONCE_MAX: usize = 50;

/// Move all replicas off a broker and unregister it
///
/// The broker must be running, unless other brokers have replicas of all its partitions. If the command is
/// interrupted, run it again to continue. When the command finishes, you can stop the broker.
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
        let partitions = first.to_move.len() + first.moving;
        let count = counted(partitions, "partition");
        let what = format!("move {count} off broker {leaving} and unregister it");
        self.confirm.ask_on_cluster(&client, &what)?;
        move_all(&client, leaving, partitions).await?;
        unregister(&client, leaving).await?;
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
    moving: usize,
    /// Other brokers of the partitions that are moving, which are out of service.
    fenced: BTreeSet<NodeId>,
}

/// Reads the cluster's state and plans the reassignments that are left.
async fn remaining(client: &Client, leaving: NodeId) -> Result<RemainingReplicas, CommandError> {
    let admin = client.admin();
    let cluster = admin.describe_cluster().await?;
    if !cluster.brokers.iter().any(|it| it.broker.id == leaving) {
        return Err(CommandError::failed(format!(
            "broker {leaving} does not exist"
        )));
    }
    // Read before the topics: a reassignment that completes in between is then seen once more, and not missed.
    let removing: BTreeMap<(String, i32), Vec<NodeId>> = admin
        .list_reassignments()
        .await?
        .into_iter()
        .map(|one| ((one.topic, one.partition), one.removing))
        .collect();
    let mut kept = Vec::new();
    let (mut moving, mut fenced) = (0, BTreeSet::new());
    let is_fenced = |node: &&NodeId| {
        cluster
            .brokers
            .iter()
            .any(|it| it.broker.id == **node && it.is_fenced)
    };
    for topic in admin.list_topics().await? {
        for (number, partition) in (0..).zip(&topic.partitions) {
            let going = removing.get(&(topic.name.to_string(), number));
            let goes = |node: &NodeId| going.is_some_and(|going| going.contains(node));
            if goes(&leaving) {
                moving += 1;
                fenced.extend(
                    partition
                        .replicas
                        .iter()
                        .filter(|node| !goes(node))
                        .filter(is_fenced),
                );
            }
            kept.push(PartitionReplicas {
                topic: topic.name.to_string(),
                partition: number,
                replicas: partition
                    .replicas
                    .iter()
                    .copied()
                    .filter(|node| !goes(node))
                    .collect(),
            });
        }
    }
    match plan(&kept, &cluster.brokers, leaving) {
        Ok(to_move) => Ok(RemainingReplicas {
            to_move,
            moving,
            fenced,
        }),
        Err(TooFewBrokers(topics)) => Err(CommandError::failed(format!(
            "too few other brokers are available to host the replicas of {}: add a broker, \
             or lower the replication factor of these topics",
            topics.join(", ")
        ))),
    }
}

/// Reassigns partitions until the broker hosts none.
async fn move_all(client: &Client, leaving: NodeId, total: usize) -> Result<(), CommandError> {
    let mut countdown = Countdown::start("moving partitions", total as u64);
    let mut reported = BTreeSet::new();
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
        let partitions = remaining.to_move.len() + remaining.moving;
        countdown.set(total.saturating_sub(partitions) as u64);
        if partitions == 0 {
            return Ok(());
        }
        let room = MOVING_AT_ONCE_MAX.saturating_sub(remaining.moving);
        let next = &remaining.to_move[..room.min(remaining.to_move.len())];
        if !next.is_empty() {
            for outcome in client.admin().reassign(next).await? {
                outcome?;
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Removes the broker from the metadata quorum, if it is a voter, and unregisters it.
async fn unregister(client: &Client, leaving: NodeId) -> Result<(), CommandError> {
    let admin = client.admin();
    let quorum = admin.describe_quorum().await?;
    if let Some(voter) = quorum.voter(leaving) {
        admin.remove_voter(voter).await?;
    }
    Ok(admin.unregister_broker(leaving).await?)
}
