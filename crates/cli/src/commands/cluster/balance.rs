//! `ottla cluster balance`: what the balancer has moved and why; pausing it, and naming brokers that leave.

use std::collections::BTreeMap;

use clap::Args;
use ottla_client::admin::{AlterConfigOp, ConfigOperation, ConfigResource};
use ottla_client::{Client, ClientError};
use ottla_protocol::NodeId;
use ottla_protocol::extensions::placement::PlacementReport;
use serde::Serialize;
use serde_json::json;

use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;
use crate::{table, timestamps};

const ENABLE: &str = "ottla.balance.enable";
const LEAVING: &str = "ottla.balance.leaving.brokers";

/// Show the balancer's replica moves and their reasons, pause balancing, or drain a broker
///
/// The cluster spreads replicas and leaders across brokers and racks automatically. The `ottla.balance.*`
/// settings control how often and how fast replicas move. Change them with `ottla config alter`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla cluster balance                          show the brokers and the recent moves
  ottla cluster balance --pause
  ottla cluster balance --leave 3                move all replicas off broker 3")]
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
}

impl BalanceArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let admin = client.admin();
        let Some(placement) = admin.describe_placement().await? else {
            return Err(CommandError::failed(
                "this cluster does not support automatic balancing: it runs Apache Kafka or \
                 an older version of Ottla",
            ));
        };
        let mut shares = shares(&client, &placement).await?;
        let Some(any_broker) = client.view().brokers.keys().copied().next() else {
            return Err(CommandError::failed("no broker is available"));
        };
        let settings = admin
            .describe_configs(&ConfigResource::Broker(any_broker), false)
            .await?;
        let setting = |name: &str| {
            settings
                .iter()
                .find(|it| it.name == name)
                .and_then(|it| it.value.as_deref())
        };
        let is_enabled = self.resume
            || !self.pause && setting(ENABLE).is_none_or(|it| !it.eq_ignore_ascii_case("false"));
        let leaving = setting(LEAVING)
            .unwrap_or_default()
            .split(',')
            .filter_map(|it| it.trim().parse().ok());
        for node in leaving
            .chain(self.leave)
            .filter(|it| Some(*it) != self.stay)
        {
            match shares.get_mut(&node) {
                Some(share) => share.is_leaving = true,
                None if self.leave == Some(node) => {
                    return Err(CommandError::failed(format!(
                        "broker {node} does not exist"
                    )));
                }
                None => {}
            }
        }
        if self.leave.is_some() {
            check_room(&client, &shares).await?;
        }
        let changes = self.changes();
        if !changes.is_empty() {
            admin
                .alter_configs(&ConfigResource::AllBrokers, &changes, false)
                .await?;
        }
        let mut output = Output::new();
        if self.json {
            output.json(&json!({
                "paused": !is_enabled, "brokers": shares, "fixed_partitions": placement.fixed_partitions, "moves": placement.moves,
            }))?
        } else {
            output.lines(&lines(is_enabled, &shares, &placement))?
        }
        Ok(output.finish()?)
    }

    fn changes(&self) -> Vec<AlterConfigOp> {
        let change = |name: &str, operation| AlterConfigOp {
            name: name.to_owned(),
            operation,
        };
        let switch = (self.pause || self.resume)
            .then(|| change(ENABLE, ConfigOperation::Set(self.resume.to_string())));
        let leave = self
            .leave
            .map(|node| change(LEAVING, ConfigOperation::Append(node.to_string())));
        let stay = self
            .stay
            .map(|node| change(LEAVING, ConfigOperation::Subtract(node.to_string())));
        [switch, leave, stay].into_iter().flatten().collect()
    }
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

/// Rejects a plan that cannot be carried out: a broker has at most one replica of a partition.
async fn check_room(
    client: &Client,
    shares: &BTreeMap<i32, BrokerShare>,
) -> Result<(), CommandError> {
    let staying = shares.values().filter(|it| !it.is_leaving).count();
    let topics = client.admin().list_topics().await?;
    // A partition that is moving lists its old replicas too.
    let too_wide = topics.iter().find(|topic| {
        topic
            .partitions
            .iter()
            .all(|it| it.replicas.len() > staying)
    });
    too_wide.map_or(Ok(()), |topic| {
        Err(CommandError::failed(format!(
            "too few brokers would remain ({staying}) for the replicas of topic {}: add a \
             broker, or lower the topic's replication factor",
            topic.name
        )))
    })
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
            "the balancer skips {} assigned manually or by an older version of Ottla; to balance all partitions, \
             set ottla.balance.all.partitions=true",
            counted(placement.fixed_partitions, "partition")
        ));
    }
    let brokers = shares.iter().map(|(node, it)| {
        let state = match (it.is_leaving, it.replicas) {
            (false, _) => "",
            (true, 0) => "empty: run `ottla cluster decommission` to unregister this broker",
            (true, _) => "leaving",
        };
        vec![
            node.to_string(),
            it.replicas.to_string(),
            it.leaders.to_string(),
            it.witnesses.to_string(),
            state.to_owned(),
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
