//! `ottla recover partition`.

use std::time::Duration;

use clap::Args;
use ottla_protocol::ErrorCode;
use serde_json::json;
use tokio::time::timeout;

use super::stuck::StuckRestore;
use super::{groups, plan};
use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::quantities::counted;

const QUESTION_TIMEOUT: Duration = Duration::from_secs(5);

/// Let partitions continue that have lost their majority, or an object of the backup that they are loading
///
/// This is an unclean leader election: the most up-to-date replica that is running becomes the leader. If the partition's
/// backup in the object store reaches further, the leader loads the rest from there. Later records are lost, and the offsets
/// of groups are lowered to the new end first. The brokers of the other replicas must be fenced, or have new disks.
///
/// The command shows where each partition would continue, and asks for confirmation. It needs the DESCRIBE and ALTER
/// permissions on the cluster. If the metadata quorum has lost its majority too, use `ottla recover majority`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla recover partition --all --dry-run      list the partitions that cannot elect a leader
  ottla recover partition orders
  ottla recover partition orders --partition 3")]
pub(crate) struct PartitionArgs {
    /// The topic whose partitions need a leader
    #[arg(required_unless_present = "all")]
    topic: Option<String>,

    /// Only this partition of the topic; may be repeated
    #[arg(long, value_name = "NUMBER", requires = "topic")]
    partition: Vec<i32>,

    /// The partitions of all topics
    #[arg(long, conflicts_with = "topic")]
    all: bool,

    /// Only show what would be done
    #[arg(long)]
    dry_run: bool,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl PartitionArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_of_quickest().await?;
        let admin = client.admin();
        let unsupported = || CommandError::failed("this command needs Ottla brokers");
        let mut plans = admin
            .plan_unclean_elections()
            .await?
            .ok_or_else(unsupported)?;
        let is_meant = |topic: &String, partition: &i32| {
            (self.all || self.topic.as_ref() == Some(topic))
                && (self.partition.is_empty() || self.partition.contains(partition))
        };
        plans.retain(|it| is_meant(&it.topic, &it.partition));
        let stuck = timeout(QUESTION_TIMEOUT, StuckRestore::find(&client)).await;
        let mut stuck = stuck.ok().and_then(Result::ok).unwrap_or_default();
        stuck.retain(|it| is_meant(&it.topic, &it.partition));
        if plans.is_empty() && stuck.is_empty() {
            let of_topic = self
                .topic
                .map(|it| format!(" of topic {}", escaped(&it)))
                .unwrap_or_default();
            return Err(CommandError::Failed(format!(
                "found no partition{of_topic} that needs an unclean election; nothing was changed"
            )));
        }
        let mut output = Output::new();
        if self.json {
            output.json(&json!({"partitions": plans, "restores": stuck}))?;
        } else {
            output.lines(&plan::lines(&plans))?;
            output.lines(&Vec::from_iter(stuck.iter().map(StuckRestore::line)))?;
        }
        output.finish()?;
        // The offsets may be in a partition that has no leader either.
        let found = timeout(QUESTION_TIMEOUT, groups::beyond_end(&client, &plans)).await;
        for line in groups::lines(found.ok().and_then(Result::ok).as_deref()) {
            message!("{line}");
        }
        if self.dry_run {
            return Ok(());
        }
        let eligible = plans.iter().filter(|it| !plan::stays_offline(it));
        let names: Vec<_> = eligible
            .map(|it| (it.topic.as_str(), it.partition))
            .collect();
        let ends = Vec::from_iter(
            stuck
                .iter()
                .filter_map(|it| Some((it, it.rest.as_ref().ok()?.offsets.end))),
        );
        if names.is_empty() && ends.is_empty() {
            return Err(CommandError::failed(
                "no partition can continue; nothing was changed",
            ));
        }
        let what = format!(
            "recover {}, with the loss that is shown above",
            counted(names.len() + ends.len(), "partition")
        );
        self.confirm.ask_on_cluster(&client, &what)?;
        let mut outcomes = Vec::new();
        if !names.is_empty() {
            outcomes.extend(admin.elect_unclean_leaders(&names).await?);
        }
        let outcomes = outcomes.into_iter().map(|(name, outcome)| match outcome {
            Ok(()) => Ok((name, "has a new leader")),
            Err(error) if error.code() == Some(ErrorCode::ElectionNotNeeded) => {
                Ok((name, "no longer needs an election"))
            }
            Err(error) => Err(error),
        });
        report_each(outcomes, |((topic, partition), what)| {
            message!("{}-{partition} {what}", escaped(&topic));
            Ok(())
        })?;
        for (restore, end) in &ends {
            restore.abandon(&client, *end).await?;
        }
        if names.len() + ends.len() < plans.len() + stuck.len() {
            return Err(CommandError::failed("some partitions stay offline"));
        }
        Ok(())
    }
}
