//! `ottla cluster balance`: what the balancer has moved and why; pausing it, and naming brokers that leave.

use std::collections::BTreeMap;

use clap::Args;
use ottla_client::admin::{AlterConfigOp, ConfigOperation, ConfigResource, PartitionReassignment};
use ottla_client::{Client, ClientError};
use ottla_metadata::config::{LEAVING_BROKERS, MAINTENANCE_BROKERS};
use ottla_metadata::operations::PARTITIONS_PER_REQUEST_MAX;
use ottla_protocol::NodeId;
use ottla_protocol::extensions::placement::{PlacementReport, ReplicaChoice};
use serde::Serialize;
use serde_json::json;

use crate::balance_configs::{BalanceConfigs, ENABLE, mark};
use crate::commands::partition::moves::reassign;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::layout::ClusterLayout;
use crate::output::Output;
use crate::quantities::counted;
use crate::{table, timestamps};

/// Show the balancer's replica moves and their reasons, pause balancing, or drain a broker
///
/// The cluster spreads replicas and leaders across brokers, racks and disks automatically, and rebuilds the replicas
/// of a broker that has been down for two hours. The `ottla.balance.*` settings control how often and how fast replicas move. Change them with `ottla config alter`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla cluster balance                          show the brokers and the recent moves
  ottla cluster balance --pause
  ottla cluster balance --leave 3                move all replicas off broker 3
  ottla cluster balance --maintenance 3          wait for broker 3, however long it is down
  ottla cluster balance --release orders         balance a topic that was assigned manually")]
pub(crate) struct BalanceArgs {
    /// Pause automatic balancing; replica moves in progress still complete
    #[arg(long, conflicts_with = "resume")]
    pause: bool,

    /// Resume automatic balancing
    #[arg(long)]
    resume: bool,

    /// Drain this broker: move its replicas to other brokers and assign it no new ones
    #[arg(long, value_name = "NODE")]
    leave: Option<i32>,

    /// Stop draining this broker (undoes --leave)
    #[arg(long, value_name = "NODE", conflicts_with = "leave")]
    stay: Option<i32>,

    /// Mark this broker as under maintenance, so that its replicas are not rebuilt elsewhere while it is down
    #[arg(long, value_name = "NODE")]
    maintenance: Option<i32>,

    /// End the maintenance of this broker (undoes --maintenance)
    #[arg(long, value_name = "NODE", conflicts_with = "maintenance")]
    end_maintenance: Option<i32>,

    /// Let the balancer move the partitions of these topics, although they were assigned manually
    #[arg(long, value_name = "TOPIC,…", value_delimiter = ',')]
    release: Vec<String>,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

#[derive(Default, Serialize)]
struct BrokerShare {
    replicas: usize,
    leaders: usize,
    witnesses: usize,
    is_leaving: bool,
    is_under_maintenance: bool,
}

impl BalanceArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let admin = client.admin();
        let Some(mut placement) = admin.describe_placement().await? else {
            return Err(CommandError::failed(
                "this cluster does not support automatic balancing: it runs Apache Kafka or \
                 an older version of Ottla",
            ));
        };
        let mut shares = shares(&client, &placement).await?;
        let Some(any_broker) = client.view().brokers.keys().copied().next() else {
            return Err(CommandError::failed("no broker is available"));
        };
        let mut configs = BalanceConfigs::read(&client, any_broker).await?;
        let mut marked = self.leave.iter().chain(&self.maintenance);
        if let Some(node) = marked.find(|it| !shares.contains_key(it)) {
            return Err(CommandError::failed(format!(
                "broker {node} does not exist"
            )));
        }
        let changes = self.change(&mut configs);
        if self.leave.is_some() {
            let layout = ClusterLayout::read(&client).await?;
            let planned = layout.model(|_| false).vacate(&configs.leaving);
            planned.map_err(|it| layout.explain(it))?;
        }
        if !changes.is_empty() {
            admin
                .alter_configs(&ConfigResource::AllBrokers, &changes, false)
                .await?;
        }
        if !self.release.is_empty() {
            placement = release(&client, &self.release).await?;
        }
        for (node, share) in &mut shares {
            share.is_leaving = configs.leaving.contains(&NodeId(*node));
            share.is_under_maintenance = configs.maintenance.contains(&NodeId(*node));
        }
        let mut output = Output::new();
        if self.json {
            output.json(&json!({
                "paused": !configs.is_enabled, "brokers": shares, "fixed_partitions": placement.fixed_partitions,
                "fixed_topics": placement.fixed_topics, "moves": placement.moves,
            }))?
        } else {
            output.lines(&lines(configs.is_enabled, &shares, &placement))?
        }
        Ok(output.finish()?)
    }

    /// Applies the options to the configs, and returns the same changes for the cluster.
    fn change(&self, configs: &mut BalanceConfigs) -> Vec<AlterConfigOp> {
        let mut changes = Vec::new();
        if self.pause || self.resume {
            configs.is_enabled = self.resume;
            changes.push(AlterConfigOp {
                name: ENABLE.to_owned(),
                operation: ConfigOperation::Set(self.resume.to_string()),
            });
        }
        for (name, list, added, removed) in [
            (LEAVING_BROKERS, &mut configs.leaving, self.leave, self.stay),
            (
                MAINTENANCE_BROKERS,
                &mut configs.maintenance,
                self.maintenance,
                self.end_maintenance,
            ),
        ] {
            list.extend(added.map(NodeId));
            list.retain(|it| Some(it.0) != removed);
            changes.extend(
                added
                    .or(removed)
                    .map(|it| mark(name, NodeId(it), added.is_some())),
            );
        }
        changes
    }
}

/// Hands the partitions of topics to the balancer. Returns the new placement.
async fn release(client: &Client, topics: &[String]) -> Result<PlacementReport, CommandError> {
    let (admin, mut partitions) = (client.admin(), Vec::new());
    let moves = admin.list_reassignments().await?;
    for name in topics {
        if moves.iter().any(|it| it.topic == *name) {
            return Err(CommandError::failed(format!(
                "a partition of {name} is being moved: run `ottla partition wait` first"
            )));
        }
        let topic = admin.describe_topic(name).await?;
        partitions.extend((0..).zip(&topic.partitions).map(|(partition, it)| {
            PartitionReassignment {
                topic: name.clone(),
                partition,
                replicas: it.replicas.clone(),
            }
        }));
    }
    for some in partitions.chunks(PARTITIONS_PER_REQUEST_MAX) {
        reassign(client, some, ReplicaChoice::Released).await?;
    }
    let placement = admin.describe_placement().await?.unwrap_or_default();
    // Release 0.3.0 counts such partitions, but does not name their topics.
    let is_old = placement.fixed_partitions > 0 && placement.fixed_topics.is_empty();
    if is_old || topics.iter().any(|it| placement.fixed_topics.contains(it)) {
        return Err(CommandError::failed(
            "the controller has not released the topics: upgrade all brokers, and run this command again",
        ));
    }
    Ok(placement)
}

async fn shares(
    client: &Client,
    placement: &PlacementReport,
) -> Result<BTreeMap<i32, BrokerShare>, ClientError> {
    let brokers = client.admin().describe_cluster().await?.brokers;
    let mut shares: BTreeMap<i32, BrokerShare> = brokers
        .iter()
        .map(|it| (it.broker.id.0, BrokerShare::default()))
        .collect();
    let mut count = |node: &NodeId, figure: fn(&mut BrokerShare) -> &mut usize| {
        *figure(shares.entry(node.0).or_default()) += 1
    };
    for topic in client.admin().list_topics().await? {
        for partition in &topic.partitions {
            partition
                .replicas
                .iter()
                .for_each(|node| count(node, |it| &mut it.replicas));
            partition
                .leader
                .iter()
                .for_each(|node| count(node, |it| &mut it.leaders));
        }
    }
    placement
        .witnesses
        .values()
        .flat_map(BTreeMap::values)
        .for_each(|node| count(node, |it| &mut it.witnesses));
    Ok(shares)
}

fn lines(
    is_enabled: bool,
    shares: &BTreeMap<i32, BrokerShare>,
    placement: &PlacementReport,
) -> Vec<String> {
    let mut lines = vec![if is_enabled {
        "balancing is on".to_owned()
    } else {
        "balancing is paused; use --resume to continue".to_owned()
    }];
    if placement.fixed_partitions > 0 {
        lines.push(format!(
            "the balancer skips {} assigned manually or by an older version of Ottla, in: {}; to balance a topic \
             again, use --release TOPIC",
            counted(placement.fixed_partitions, "partition"),
            some_of(&Vec::from_iter(placement.fixed_topics.iter().cloned()))
        ));
    }
    let brokers = shares.iter().map(|(node, it)| {
        let state = match (it.is_leaving, it.replicas) {
            (false, _) if it.is_under_maintenance => "under maintenance",
            (false, _) => "",
            (true, 0) => "empty: run `ottla cluster decommission` to unregister this broker",
            (true, _) => "leaving",
        };
        let state = match placement.outages.get(node) {
            Some(_) if it.is_leaving => format!("down, and {state}"),
            Some(outage) => format!("down: {outage}"),
            None => state.to_owned(),
        };
        vec![
            node.to_string(),
            it.replicas.to_string(),
            it.leaders.to_string(),
            it.witnesses.to_string(),
            state,
        ]
    });
    lines.push(String::new());
    lines.extend(table::lines(
        &["BROKER", "REPLICAS", "LEADERS", "WITNESSES", "STATE"],
        &brokers.collect::<Vec<_>>(),
    ));
    let moves = placement.moves.iter().map(|it| {
        let state = if it.is_complete { "done" } else { "moving" };
        vec![
            timestamps::format_timestamp(it.time_ms),
            format!("{}-{}", it.topic, it.partition),
            state.to_owned(),
            it.explanation.clone(),
        ]
    });
    if !placement.moves.is_empty() {
        lines.push(String::new());
        lines.extend(table::lines(
            &["BEGUN", "PARTITION", "STATE", "MOVE"],
            &moves.collect::<Vec<_>>(),
        ));
    }
    lines
}
