//! The subcommands of `ottla partition`.

use std::collections::BTreeSet;

use clap::{Args, Subcommand};
use ottla_client::admin::{OngoingReassignment, PartitionReassignment};
use ottla_client::{Client, TopicPartition};
use ottla_metadata::acl::Operation;
use ottla_protocol::NodeId;
use ottla_protocol::extensions::backlog_report::CopyProgress;
use ottla_protocol::extensions::placement::ReplicaChoice;
use serde_json::json;

use super::moves::{MoveOptions, node_list, reassign, wait_for_moves};
use super::{progress, throttle};
use crate::connect::ConnectArgs;
use crate::durations::format_seconds;
use crate::failure::CommandError;
use crate::layout::{ClusterLayout, disk_of, lacks_room, positions_in};
use crate::outcomes::report_each;
use crate::output::Output;
use crate::permissions::{NeededResource, require};
use crate::quantities::{counted, format_bytes};
use crate::selection::{self, TopicSelection, parse_selection};

/// Move partitions to other brokers or log directories, and choose their leaders
#[derive(Debug, Subcommand)]
pub(crate) enum PartitionCommand {
    Move(MovePartitionArgs),
    Moves(ListMovesArgs),
    Wait(WaitForMovesArgs),
    Cancel(CancelMovesArgs),
    SetLeader(SetLeaderArgs),
    SetLogDir(SetLogDirArgs),
}

/// Move partitions to other brokers
///
/// The new replicas copy the partition and catch up before the old ones are deleted. If you interrupt the command,
/// the move goes on.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla partition move orders:0 --replicas 2,3,4
  ottla partition move orders --replicas 4,5,6 --throttle 50M")]
pub(crate) struct MovePartitionArgs {
    /// Topics, or some of their partitions
    #[arg(value_name = "TOPIC[:0,1…]", required = true, value_parser = parse_selection)]
    partitions: Vec<TopicSelection>,

    /// The brokers for the replicas, with the preferred leader first
    #[arg(
        short,
        long,
        value_name = "NODE,…",
        value_delimiter = ',',
        required = true
    )]
    replicas: Vec<i32>,

    /// Allow another number of replicas than the partitions have now
    #[arg(long)]
    change_replication_factor: bool,

    /// Show the moves without starting them
    #[arg(long)]
    dry_run: bool,

    /// Print one JSON object per partition
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    options: MoveOptions,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// List the partitions that are being moved, with their progress
///
/// LEFT is what the slowest new replica has yet to copy, and COPIED/S is its rate in the last 30 seconds. TIME LEFT allows
/// for the records that are produced meanwhile. A move is stalled if its copy has not gained on the leader in that time.
#[derive(Args, Debug)]
pub(crate) struct ListMovesArgs {
    /// Print one JSON object per partition
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Wait until no partition is being moved
#[derive(Args, Debug)]
pub(crate) struct WaitForMovesArgs {
    /// Then remove the replication throttles of all brokers and topics
    #[arg(long)]
    remove_throttles: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Cancel moves, so that the partitions keep their old replicas
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla partition cancel orders:0
  ottla partition cancel --all")]
pub(crate) struct CancelMovesArgs {
    /// Topics, or some of their partitions
    #[arg(value_name = "TOPIC[:0,1…]", required_unless_present = "all", value_parser = parse_selection)]
    partitions: Vec<TopicSelection>,

    /// Cancel all moves
    #[arg(long, conflicts_with = "partitions")]
    all: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Make one of a partition's replicas its preferred leader, and hand the leadership over to it
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla partition set-leader orders:0 --broker 2")]
pub(crate) struct SetLeaderArgs {
    /// Topics, or some of their partitions
    #[arg(value_name = "TOPIC[:0,1…]", required = true, value_parser = parse_selection)]
    partitions: Vec<TopicSelection>,

    /// The broker, which must have an in-sync replica of each partition
    #[arg(long, value_name = "NODE")]
    broker: i32,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Start to move a broker's replicas to another of its log directories
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla partition set-log-dir orders:0 --broker 2 --log-dir /mnt/disk-2/ottla")]
pub(crate) struct SetLogDirArgs {
    /// Topics, or some of their partitions
    #[arg(value_name = "TOPIC[:0,1…]", required = true, value_parser = parse_selection)]
    partitions: Vec<TopicSelection>,

    /// The broker
    #[arg(long, value_name = "NODE")]
    broker: i32,

    /// The log directory, as `ottla cluster log-dirs` shows it
    #[arg(long, value_name = "PATH")]
    log_dir: String,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl PartitionCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            PartitionCommand::Move(command) => command.run().await,
            PartitionCommand::Moves(command) => command.run().await,
            PartitionCommand::Wait(command) => command.run().await,
            PartitionCommand::Cancel(command) => command.run().await,
            PartitionCommand::SetLeader(command) => command.run().await,
            PartitionCommand::SetLogDir(command) => command.run().await,
        }
    }
}

impl MovePartitionArgs {
    async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let partitions = selection::partitions(&client, &self.partitions).await?;
        let layout = ClusterLayout::read(&client).await?;
        let (view, ongoing, brokers) = (client.view(), &layout.moves, &layout.brokers);
        for (position, id) in self.replicas.iter().enumerate() {
            if self.replicas[..position].contains(id) {
                return Err(CommandError::Failed(format!(
                    "--replicas lists broker {id} twice"
                )));
            }
            if !brokers.iter().any(|it| it.broker.id.0 == *id) {
                return Err(CommandError::Failed(format!(
                    "broker {id} does not exist: `ottla cluster describe` lists the brokers"
                )));
            }
        }
        let mut moves = Vec::new();
        for it in &partitions {
            let all = view
                .partition(&it.topic, it.partition)
                .map_or(0, |it| it.replicas.len());
            let count = all - ongoing_of(ongoing, it).map_or(0, |it| it.adding.len().min(all));
            if count != self.replicas.len() && !self.change_replication_factor {
                return Err(CommandError::Failed(format!(
                    "{it} has {}, but --replicas lists {}: list all brokers, or add --change-replication-factor",
                    counted(count, "replica"),
                    self.replicas.len()
                )));
            }
            moves.push(reassignment(
                it,
                self.replicas.iter().copied().map(NodeId).collect(),
            ));
        }
        let mut model = layout.model(|it| partitions.contains(it));
        let named = positions_in(&model, |it| {
            partitions.contains(&TopicPartition::new(it.topic, it.number))
        });
        let replicas = Vec::from_iter(self.replicas.iter().copied().map(NodeId));
        let planned = model.assign(named.into_iter().map(|at| (at, replicas.clone())));
        planned.map_err(|it| layout.explain(it))?;
        MoveOptions::print(&moves, self.json)?;
        if self.dry_run {
            return require(&client, vec![(Operation::Alter, NeededResource::Cluster)]).await;
        }
        self.options
            .execute(&client, &moves, ReplicaChoice::Manual)
            .await
    }
}

impl ListMovesArgs {
    async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let (moves, mut output, mut rows) = (
            client.admin().list_reassignments().await?,
            Output::new(),
            Vec::new(),
        );
        let copies = progress::copies(&client).await;
        for it in &moves {
            let copy = copies.get(&TopicPartition::new(&*it.topic, it.partition));
            if self.json {
                output.json(&json!({
                    "topic": it.topic, "partition": it.partition, "replicas": it.replicas, "adding": it.adding,
                    "removing": it.removing, "remaining_bytes": copy.map(|it| it.remaining_bytes),
                    "bytes_per_second": copy.map(|it| it.bytes_per_second),
                    "seconds_left": copy.and_then(|it| it.seconds_left), "is_stalled": copy.map(|it| it.is_stalled),
                }))?;
                continue;
            }
            let time_left = |it: &CopyProgress| {
                it.is_stalled
                    .then(|| "stalled".to_owned())
                    .or(it.seconds_left.map(format_seconds))
            };
            let figures = [
                copy.map(|it| format_bytes(it.remaining_bytes as f64)),
                copy.map(|it| format_bytes(it.bytes_per_second as f64)),
                copy.and_then(time_left),
            ];
            let mut row = vec![it.topic.clone(), it.partition.to_string()];
            row.extend([&it.replicas, &it.adding, &it.removing].map(|it| node_list(it)));
            row.extend(figures.map(|it| it.unwrap_or_else(|| "-".to_owned())));
            rows.push(row);
        }
        if moves.is_empty() {
            message!("no partition is being moved");
        }
        let heads = [
            "TOPIC",
            ">PARTITION",
            "REPLICAS",
            "ADDING",
            "REMOVING",
            ">LEFT",
            ">COPIED/S",
            ">TIME LEFT",
        ];
        output.table(&heads, &rows)?;
        output.finish()?;
        if copies.values().any(|it| it.is_stalled) {
            message!(
                "to let a stalled move finish, {}",
                ottla_client::health::STALLED_ADVICE
            );
        }
        Ok(())
    }
}

impl WaitForMovesArgs {
    async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        wait_for_moves(&client, |_| true).await?;
        message!("no partition is being moved");
        if self.remove_throttles {
            throttle::remove_all(&client).await?;
            message!("the replication throttles were removed");
        }
        Ok(())
    }
}

const NOW_MANUAL: &str = "note: the balancer neither moves nor rebuilds partitions that you have placed, until you run \
                          `ottla cluster balance --release TOPIC`";

impl CancelMovesArgs {
    async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let named = selection::partitions(&client, &self.partitions).await?;
        let ongoing = client.admin().list_reassignments().await?;
        let partitions = ongoing
            .iter()
            .map(|it| TopicPartition::new(&*it.topic, it.partition));
        let moves = Vec::from_iter(
            partitions
                .filter(|it| self.all || named.contains(it))
                .map(|it| reassignment(&it, Vec::new())),
        );
        reassign(&client, &moves, ReplicaChoice::Manual).await?;
        message!("canceled {}", counted(moves.len(), "move"));
        if !moves.is_empty() {
            message!("{NOW_MANUAL}");
        }
        Ok(())
    }
}

impl SetLeaderArgs {
    async fn run(self) -> Result<(), CommandError> {
        let (client, leader) = (
            self.connect.client_without_settings().await?,
            NodeId(self.broker),
        );
        let partitions = selection::partitions(&client, &self.partitions).await?;
        let moves = self.reordered(&client, &partitions).await?;
        reassign(&client, &moves, ReplicaChoice::Manual).await?;
        message!("{NOW_MANUAL}");
        wait_for_moves(&client, |it| {
            partitions.contains(&TopicPartition::new(&*it.topic, it.partition))
        })
        .await?;
        let (_, failures) = client
            .admin()
            .elect_preferred_leaders_of(&partitions)
            .await?;
        report_each(failures.into_iter().map(Err::<(), _>), |()| Ok(()))?;
        message!(
            "broker {leader} leads {}",
            counted(partitions.len(), "partition")
        );
        Ok(())
    }

    /// The partitions that prefer another leader now.
    async fn reordered(
        &self,
        client: &Client,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<Vec<PartitionReassignment>, CommandError> {
        let (view, leader, ongoing) = (
            client.view(),
            NodeId(self.broker),
            client.admin().list_reassignments().await?,
        );
        let mut moves = Vec::new();
        for name in partitions {
            if ongoing_of(&ongoing, name).is_some() {
                return Err(CommandError::Failed(format!(
                    "{name} is being moved: run `ottla partition wait` first"
                )));
            }
            let partition = view
                .partition(&name.topic, name.partition)
                .filter(|it| it.in_sync.contains(&leader));
            let missing = || {
                CommandError::Failed(format!("broker {leader} has no in-sync replica of {name}"))
            };
            let mut replicas = partition.ok_or_else(missing)?.replicas.clone();
            if replicas.first() != Some(&leader) {
                replicas.sort_by_key(|it| *it != leader);
                moves.push(reassignment(name, replicas));
            }
        }
        Ok(moves)
    }
}

impl SetLogDirArgs {
    async fn run(self) -> Result<(), CommandError> {
        let (client, broker) = (
            self.connect.client_without_settings().await?,
            NodeId(self.broker),
        );
        let mut partitions = selection::partitions(&client, &self.partitions).await?;
        let view = client.view();
        partitions.retain(|it| {
            view.partition(&it.topic, it.partition)
                .is_some_and(|it| it.replicas.contains(&broker))
        });
        if partitions.is_empty() {
            return Err(CommandError::Failed(format!(
                "broker {broker} has no replica of these partitions"
            )));
        }
        self.check_room(&client, &partitions).await?;
        for partition in &partitions {
            client
                .admin()
                .move_to_log_dir(broker, partition, &self.log_dir)
                .await?;
        }
        message!(
            "broker {broker} is moving {}; `ottla cluster log-dirs --partitions` shows where they are",
            counted(partitions.len(), "replica")
        );
        Ok(())
    }

    /// If the directory cannot be described, the request for the move finds the cause.
    async fn check_room(
        &self,
        client: &Client,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<(), CommandError> {
        let broker = NodeId(self.broker);
        let described = client
            .admin()
            .describe_log_dirs_of(broker, partitions)
            .await;
        let (target, others): (Vec<_>, Vec<_>) = described
            .iter()
            .flatten()
            .partition(|it| it.path == self.log_dir);
        let bytes: u64 = others.iter().flat_map(|it| it.replica_bytes.values()).sum();
        let room = target.first().and_then(|it| disk_of(it));
        match room.map(|it| it.room_bytes.saturating_sub_unsigned(bytes)) {
            Some(left @ ..0) if bytes > 0 => Err(CommandError::Failed(lacks_room(
                broker,
                &self.log_dir,
                left.unsigned_abs(),
            ))),
            _ => Ok(()),
        }
    }
}

fn reassignment(partition: &TopicPartition, replicas: Vec<NodeId>) -> PartitionReassignment {
    PartitionReassignment {
        topic: partition.topic.to_string(),
        partition: partition.partition,
        replicas,
    }
}

fn ongoing_of<'a>(
    ongoing: &'a [OngoingReassignment],
    partition: &TopicPartition,
) -> Option<&'a OngoingReassignment> {
    ongoing
        .iter()
        .find(|it| *it.topic == *partition.topic && it.partition == partition.partition)
}
