//! `ottla recover majority`.

use std::collections::BTreeSet;

use clap::Args;
use ottla_broker::node::recover_majority;
use ottla_broker_state::recovery::MajorityPlan;
use ottla_protocol::NodeId;

use super::{groups, plan};
use crate::commands::serve::SettingsArgs;
use crate::confirm::ConfirmArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;

/// Continue with the surviving brokers after the disks of a majority are permanently lost
///
/// Run this on the machine of one surviving broker, with that broker's settings. All surviving brokers must be
/// running, even if they are not ready. The command connects to the inter-broker listener and authenticates with
/// the broker's own keys. It shows where each partition would continue, and asks for confirmation. Records that
/// only the lost brokers had are lost, and their log directories can never join the cluster again. If the command
/// is interrupted, run it again.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla recover majority --config /etc/ottla/server.properties --lost 2,3 --dry-run
  ottla recover majority --config /etc/ottla/server.properties --lost 2,3")]
pub(crate) struct MajorityArgs {
    /// The IDs of the brokers whose disks are lost
    #[arg(long, required = true, value_name = "ID,…", value_delimiter = ',', value_parser = parse_broker)]
    lost: Vec<NodeId>,

    /// Only show what would be done
    #[arg(long)]
    dry_run: bool,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten, next_help_heading = "Settings of the surviving broker")]
    settings: SettingsArgs,
}

fn parse_broker(text: &str) -> Result<NodeId, String> {
    let id = text.trim().parse().ok().filter(|id| *id >= 0);
    id.map(NodeId)
        .ok_or_else(|| "a broker ID is a number that is not negative".to_owned())
}

impl MajorityArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let config = self.settings.build()?.config;
        let lost = Vec::from_iter(BTreeSet::from_iter(self.lost));
        let ask = async |applies| {
            let response = recover_majority(&config, lost.clone(), applies).await;
            response.map_err(|reason| CommandError::Failed(escaped(&reason)))
        };
        message!("comparing the logs of the surviving brokers");
        let mut plan = ask(false).await?;
        let mut output = Output::new();
        let is_complete = plan.is_recorded
            && plan.metadata_from.is_none()
            && plan.partitions.iter().all(plan::stays_offline);
        if !self.json {
            output.lines(&lines(&plan, &lost))?;
            output.flush()?;
        } else if !self.dry_run {
            lines(&plan, &lost)
                .iter()
                .for_each(|line| message!("{line}"));
        }
        if is_complete {
            message!("the recovery is already complete");
        } else if !self.dry_run {
            let what = format!(
                "declare {} of cluster {} permanently lost",
                brokers(&lost),
                plan.cluster_id
            );
            self.confirm.ask(&escaped(&what))?;
            message!("recovering; this takes up to two minutes");
            plan = ask(true).await?;
            let offline = plan
                .partitions
                .iter()
                .filter(|it| plan::stays_offline(it))
                .count();
            message!(
                "recovered {}; {offline} left offline. Next, start {} with empty disks. Until they have caught up, \
                 new records are acknowledged by fewer disks than usual",
                counted(plan.partitions.len() - offline, "partition"),
                brokers(&lost)
            );
        }
        if self.json {
            output.json(&plan)?;
        }
        Ok(output.finish()?)
    }
}

fn lines(plan: &MajorityPlan, lost: &[NodeId]) -> Vec<String> {
    let (cluster, survivors) = (escaped(&plan.cluster_id), brokers(&plan.survivors));
    let mut lines = vec![format!(
        "Cluster {cluster} continues with {survivors}, and without {}.",
        brokers(lost)
    )];
    lines.extend(plan.metadata_from.map(|node| {
        format!(
            "The cluster metadata continues from broker {node}. The latest changes of topics, configs, users, ACLs \
             and schemas may be lost."
        )
    }));
    lines.extend(plan::lines(&plan.partitions));
    lines.extend(groups::lines(plan.groups_beyond_end.as_deref()));
    lines
}

/// For example `broker 1` or `brokers 2, 3`.
pub(super) fn brokers(nodes: &[NodeId]) -> String {
    let ids: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    let noun = if ids.len() == 1 { "broker" } else { "brokers" };
    format!("{noun} {}", ids.join(", "))
}
