//! `ottla group reset-offsets`.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args};
use ottla_client::offsets::reset::{OffsetReset, PlannedOffset, ResetError};
use ottla_client::offsets::target::{ResetTarget, parse_to};
use ottla_client::{Client, OffsetSpec, TopicPartition};
use ottla_config::nearest::most_similar;
use ottla_metadata::acl::Operation;
use ottla_platform::clock::{Clock, SystemClock};
use serde_json::json;

use super::offsets_file;
use super::positions::{committed, is_share, number_or_dash};
use crate::connect::ConnectArgs;
use crate::durations::parse_duration;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::permissions::{NeededResource, require};
use crate::quantities::counted;
use crate::selection::{self, TopicSelection, parse_selection};
use crate::table;
use crate::times::announce;
use crate::timestamps::describe_timestamp;

/// Reset a group's offsets; without --execute, only show the new offsets
///
/// The group must have no active members. An offset that is out of range is moved to the nearest end of the log,
/// with a warning. For a share group, the command sets new start offsets and clears the delivery state of later
/// records.
#[derive(Args, Debug)]
#[command(
    group = ArgGroup::new("which").required(true),
    group = ArgGroup::new("where").required(true),
    after_help = "\
Examples:
  ottla group reset-offsets billing --topic orders --to earliest
  ottla group reset-offsets billing --topic orders:0,1 --to 1200 --execute
  ottla group reset-offsets billing --all-topics --to @2026-11-23T10:00:00Z --execute
  ottla group reset-offsets billing --all-topics --by-duration 2h --execute
  ottla group reset-offsets billing --topic orders --shift-by -100 --execute
  ottla group reset-offsets billing --from-file offsets.csv --execute")]
pub(crate) struct ResetOffsetsArgs {
    /// The group ID; a group that does not exist is created as a consumer group
    #[arg(value_name = "GROUP")]
    group: String,

    /// A topic, or some of its partitions; may be repeated
    #[arg(short, long, value_name = "TOPIC[:0,1…]", value_parser = parse_selection, group = "which")]
    topic: Vec<TopicSelection>,

    /// Reset all partitions of the topics in which the group has committed an offset
    #[arg(long, group = "which")]
    all_topics: bool,

    /// The new position: earliest, latest, an offset, or a time (2026-11-23T10:00:00Z, -2h, or @ and milliseconds
    /// since 1970)
    #[arg(long, value_name = "WHERE", value_parser = parse_to, allow_hyphen_values = true, group = "where")]
    to: Option<ResetTarget>,

    /// Shift the committed offset by this many records; a negative number moves it backward
    #[arg(
        long,
        value_name = "COUNT",
        allow_negative_numbers = true,
        group = "where"
    )]
    shift_by: Option<i64>,

    /// Reset to the first record that is no older than this duration, such as 2h
    #[arg(long, value_name = "TIME", value_parser = parse_duration, group = "where")]
    by_duration: Option<Duration>,

    /// Reset to the offsets in a CSV file, in the format that kafka-consumer-groups exports:
    /// topic,partition,offset
    #[arg(long, value_name = "FILE", groups = ["which", "where"])]
    from_file: Option<PathBuf>,

    /// Reset to the committed offsets of another group
    #[arg(long, value_name = "GROUP", groups = ["which", "where"])]
    from_group: Option<String>,

    /// Commit the new offsets instead of only printing them
    #[arg(long)]
    execute: bool,

    /// Change nothing, as without --execute
    #[arg(long = "dry-run", id = "dry_run", conflicts_with = "execute")]
    _is_default: bool,

    /// Print one JSON object per partition
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl ResetOffsetsArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let target = self
            .from_group
            .is_none()
            .then(|| self.target())
            .transpose()?;
        let client = self.connect.client_without_settings().await?;
        let target = match target {
            Some(target) => target,
            None => offsets_of(&client, self.from_group.as_deref().unwrap_or_default()).await?,
        };
        let reset = OffsetReset::of(&client, &self.group).await?;
        let plan = self.plan(&client, &reset, &target).await?;
        self.print(&plan)?;
        if !self.execute {
            if reset.is_new && !plan.is_empty() {
                message!(
                    "group {} does not exist, so it would be created{}",
                    escaped(&self.group),
                    self.suggestion(&client).await
                );
            }
            let topics =
                std::collections::BTreeSet::from_iter(plan.iter().map(|it| &*it.partition.topic));
            let resources = topics.into_iter().map(NeededResource::Topic);
            let resources = resources.chain([NeededResource::Group(&self.group)]);
            // The plan is also of use to those who may only look.
            if let Err(CommandError::Failed(why)) =
                require(&client, resources.map(|it| (Operation::Read, it)).collect()).await
            {
                message!("warning: --execute would fail: {why}");
            }
            message!("nothing was changed: use --execute to commit the new offsets");
            return Ok(());
        }
        if plan.is_empty() {
            return Ok(());
        }
        let outcomes = reset.commit(&plan).await?;
        let mut count = 0_usize;
        report_each(outcomes.into_values(), |()| {
            count += 1;
            Ok(())
        })?;
        if reset.is_new {
            message!(
                "group {} did not exist, so it was created{}",
                escaped(&self.group),
                self.suggestion(&client).await
            );
        }
        message!(
            "group {}: {} set",
            escaped(&self.group),
            counted(count, "offset")
        );
        Ok(())
    }

    /// It does not wait long for a broker that is down.
    async fn suggestion(&self, client: &Client) -> String {
        let listed =
            tokio::time::timeout(Duration::from_secs(2), client.admin().list_groups(&[])).await;
        let groups = listed.ok().and_then(Result::ok).unwrap_or_default();
        let others = groups
            .iter()
            .map(|it| &*it.id)
            .filter(|it| *it != self.group);
        most_similar(&self.group, others)
            .map_or_else(String::new, |it| format!("; did you mean {}?", escaped(it)))
    }

    fn target(&self) -> Result<ResetTarget, CommandError> {
        if let Some(file) = &self.from_file {
            let listed = offsets_file::read(file, &self.group);
            return listed.map(ResetTarget::Listed).map_err(CommandError::Usage);
        }
        let shifted = self.shift_by.map(ResetTarget::ShiftBy);
        let aged = self.by_duration.map(ResetTarget::ByDuration);
        let target = self.to.clone().or(shifted).or(aged);
        target.ok_or_else(|| {
            CommandError::Usage(
                "specify --to, --shift-by, --by-duration, --from-file or --from-group".to_owned(),
            )
        })
    }

    async fn plan(
        &self,
        client: &Client,
        reset: &OffsetReset<'_>,
        target: &ResetTarget,
    ) -> Result<Vec<PlannedOffset>, CommandError> {
        let partitions: BTreeSet<TopicPartition> = match target {
            _ if self.all_topics => reset.partitions_of_its_topics(target).await?,
            ResetTarget::Listed(offsets) => {
                let listed: Vec<TopicSelection> =
                    offsets.keys().map(TopicSelection::from).collect();
                selection::partitions(client, &listed).await?
            }
            _ => selection::partitions(client, &self.topic).await?,
        };
        if partitions.is_empty() {
            message!(
                "group {} has no committed offsets",
                escaped(self.from_group.as_ref().unwrap_or(&self.group))
            );
        }
        let now_ms = SystemClock::default().now_ms();
        if let Ok(Some(OffsetSpec::Timestamp(ms))) = target.lookup_timestamp(now_ms) {
            match target {
                ResetTarget::Moment(text) => announce("--to", text, ms),
                _ => message!("--by-duration means {}", describe_timestamp(ms, now_ms)),
            }
        }
        let plan = reset.plan(partitions, target, now_ms).await?;
        for step in &plan {
            if let Some(warning) = &step.warning {
                message!("warning: {}: {warning}", step.partition);
            }
        }
        Ok(plan)
    }

    fn print(&self, plan: &[PlannedOffset]) -> Result<(), CommandError> {
        let mut output = Output::new();
        if self.json {
            for step in plan {
                output.json(&json!({
                    "group": self.group,
                    "topic": step.partition.topic.as_ref(),
                    "partition": step.partition.partition,
                    "committed_offset": step.from,
                    "new_offset": step.to,
                    "execute": self.execute,
                }))?;
            }
        } else if !plan.is_empty() {
            let rows: Vec<Vec<String>> = plan.iter().map(cells).collect();
            for line in table::lines(&["TOPIC", ">PARTITION", ">COMMITTED", ">NEW"], &rows) {
                output.line(&line)?;
            }
        }
        Ok(output.finish()?)
    }
}

async fn offsets_of(client: &Client, group: &str) -> Result<ResetTarget, CommandError> {
    let described = client.admin().describe_group(group).await?;
    let offsets = committed(client, group, is_share(&described))
        .await?
        .into_iter();
    Ok(ResetTarget::Listed(
        offsets
            .filter_map(|(partition, it)| Some((partition, it.start?)))
            .collect(),
    ))
}

fn cells(step: &PlannedOffset) -> Vec<String> {
    vec![
        step.partition.topic.to_string(),
        step.partition.partition.to_string(),
        number_or_dash(step.from),
        step.to.to_string(),
    ]
}

impl From<ResetError> for CommandError {
    fn from(error: ResetError) -> CommandError {
        match error {
            ResetError::Client(error) => error.into(),
            ResetError::InvalidTarget(reason) => CommandError::Usage(reason),
            ResetError::OfStatefulFunction(_)
            | ResetError::HasMembers { .. }
            | ResetError::Unresolved { .. } => CommandError::Failed(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct ResetOffsetsLine {
        #[command(flatten)]
        reset: ResetOffsetsArgs,
    }

    fn parse(line: &str) -> Result<ResetOffsetsArgs, clap::Error> {
        let line = format!("reset-offsets {line}");
        ResetOffsetsLine::try_parse_from(line.split_whitespace()).map(|line| line.reset)
    }

    #[test]
    fn partitions_and_targets_are_parsed() {
        let reset = parse("g -t a -t b:1 --shift-by -5").unwrap();
        assert_eq!((reset.topic.len(), reset.execute), (2, false));
        assert_eq!(reset.target().unwrap(), ResetTarget::ShiftBy(-5));
        let reset = parse("g --all-topics --by-duration 2h --execute").unwrap();
        assert_eq!(
            reset.target().unwrap(),
            ResetTarget::ByDuration(Duration::from_secs(7200))
        );
    }

    #[test]
    fn exactly_one_selection_and_one_target_are_needed() {
        for line in [
            "g --to earliest",
            "g --all-topics",
            "g -t a --all-topics --to latest",
            "g -t a --to latest --shift-by 1",
            "g -t a --to nowhere",
            "g --from-file f --to latest",
            "g --from-file f -t a",
            "-t a --to latest",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
