//! `ottla topic trim`.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use ottla_client::admin::{ConfigEntry, ConfigResource, Job};
use ottla_client::offsets::positions::lookup_offsets;
use ottla_client::offsets::target::{ResetTarget, parse_to, time_advice};
use ottla_client::{Client, OffsetSpec, TopicPartition};
use ottla_metadata::acl::Operation;
use ottla_platform::clock;
use ottla_protocol::CleanupPolicy;
use ottla_protocol::Offset;
use ottla_protocol::extensions::lookup::KEY_INDEX;
use serde_json::json;

use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::permissions::{NeededResource, require};
use crate::quantities::counted;
use crate::selection::{self, TopicSelection, parse_selection};
use crate::times::announce;

/// Delete the records before an offset or a time
///
/// The partitions keep their offsets, and their log start offsets advance. This cannot be undone.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla topic trim orders --before -7d --dry-run
  ottla topic trim orders:0 --before 20000
  ottla topic trim orders --before latest --yes      delete all records")]
pub(crate) struct TrimTopicArgs {
    /// Topics, or some of their partitions
    #[arg(value_name = "TOPIC[:0,1…]", required = true, value_parser = parse_selection)]
    topics: Vec<TopicSelection>,

    /// The first record to keep: an offset, a time (2026-11-23T10:00:00Z, -7d, or @ and milliseconds since 1970), or
    /// latest to keep none
    #[arg(long, value_name = "WHERE", value_parser = parse_to, allow_hyphen_values = true)]
    before: ResetTarget,

    /// Show what would be deleted, without deleting it
    #[arg(long)]
    dry_run: bool,

    /// Print one JSON object per partition
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// The log start offset now, and afterwards.
type TrimPlan = BTreeMap<TopicPartition, (Offset, Offset)>;

impl TrimTopicArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let plan = self.plan(&client).await?;
        // Not `?`: a closed output would end the command as a success.
        self.print(&plan).map_err(|why| {
            CommandError::Failed(format!(
                "cannot print the plan, so nothing was deleted: {why}"
            ))
        })?;
        let records: i64 = plan.values().map(|(old, new)| new.0 - old.0).sum();
        let what = format!("up to {}", counted(records, "record"));
        if records == 0 {
            message!("there are no records to delete");
            return Ok(());
        }
        if self.dry_run {
            let topics = std::collections::BTreeSet::from_iter(plan.keys().map(|it| &*it.topic));
            let needed = topics
                .into_iter()
                .map(|it| (Operation::Delete, NeededResource::Topic(it)));
            require(&client, needed.collect()).await?;
            message!("would delete {what}");
            return Ok(());
        }
        self.confirm
            .ask_on_cluster(&client, &format!("delete {what}"))?;
        let before = plan
            .into_iter()
            .filter(|(_, (old, new))| new > old)
            .map(|(partition, it)| (partition, it.1));
        report_each(
            client
                .admin()
                .delete_records(before.collect())
                .await
                .into_values(),
            |_| Ok(()),
        )?;
        message!("deleted {what}");
        Ok(())
    }

    async fn plan(&self, client: &Client) -> Result<TrimPlan, CommandError> {
        let partitions = selection::partitions(client, &self.topics).await?;
        for topic in BTreeSet::from_iter(partitions.iter().map(|it| &*it.topic)) {
            check_trimmable(client, topic).await?;
            let held = client.admin().held_partitions(topic).await?;
            if let Some(partition) = held
                .into_iter()
                .map(|it| TopicPartition::new(topic, it))
                .find(|it| partitions.contains(it))
            {
                return Err(CommandError::Failed(format!(
                    "the records of {partition} cannot be deleted while the partition is held because the topic grows: \
                     wait until `ottla topic describe {topic}` shows no hold, or name only other partitions"
                )));
            }
        }
        let starts = lookup_offsets(client, &partitions, OffsetSpec::Earliest).await;
        // The ends come first, so that a record that arrives meanwhile is not taken for an old one.
        let mut ends = lookup_offsets(client, &partitions, OffsetSpec::Latest).await;
        let mut at_time = BTreeMap::new();
        let time = self
            .before
            .lookup_timestamp(clock::system().now_ms())
            .map_err(CommandError::Usage)?;
        if let (Some(spec @ OffsetSpec::Timestamp(ms)), ResetTarget::Moment(text)) =
            (time, &self.before)
        {
            announce("--before", text, ms);
            if ms > clock::system().now_ms() {
                return Err(CommandError::Usage(
                    "the time of --before is in the future: to delete all records, use --before latest".to_owned(),
                ));
            }
            at_time = lookup_offsets(client, &partitions, spec).await;
        }
        let mut plan = TrimPlan::new();
        for (partition, start) in starts {
            let (start, end) = (
                start?.offset,
                ends.remove(&partition)
                    .expect("all partitions have a result")?
                    .offset,
            );
            let wanted = match (&self.before, at_time.remove(&partition).transpose()?) {
                // An offset that is too large is more likely a mistake than a wish to delete everything.
                (ResetTarget::Offset(offset), _) if *offset > end => {
                    let advice = time_advice(*offset).unwrap_or_else(|| {
                        ": each partition has its own offsets, and --before latest deletes all records".to_owned()
                    });
                    return Err(CommandError::Failed(format!(
                        "{partition} ends at offset {end}, which is below {offset}{advice}"
                    )));
                }
                (ResetTarget::Offset(offset), _) => *offset,
                (ResetTarget::Earliest, _) => start,
                (_, Some(found)) if found.offset >= Offset::ZERO => found.offset,
                _ => end,
            };
            plan.insert(partition, (start, wanted.max(start)));
        }
        Ok(plan)
    }

    fn print(&self, plan: &TrimPlan) -> std::io::Result<()> {
        let (mut output, mut rows) = (Output::new(), Vec::new());
        for (TopicPartition { topic, partition }, (old, new)) in plan {
            if self.json {
                output.json(&json!({
                    "topic": &**topic, "partition": partition, "start_offset": old, "new_start_offset": new, "dry_run": self.dry_run,
                }))?;
            } else {
                rows.push(vec![
                    topic.to_string(),
                    partition.to_string(),
                    old.to_string(),
                    new.to_string(),
                ]);
            }
        }
        output.table(&["TOPIC", ">PARTITION", ">START", ">NEW START"], &rows)?;
        output.finish()
    }
}

async fn check_trimmable(client: &Client, topic: &str) -> Result<(), CommandError> {
    if client
        .view()
        .topics
        .get(topic)
        .is_some_and(|it| it.is_internal)
    {
        return Err(CommandError::Failed(format!(
            "{topic} is an internal topic, which cannot be trimmed"
        )));
    }
    // A user who may not read the configs gets the broker's error instead.
    let configs = client
        .admin()
        .describe_configs(&ConfigResource::Topic(topic.to_owned()), false)
        .await;
    if configs.iter().flatten().any(|it| {
        it.name == ottla_protocol::extensions::jobs::FORWARD_TO
            && it.value.as_ref().is_some_and(|it| !it.is_empty())
    }) {
        message!("{topic} is a waiting topic: pending records that you delete are not forwarded");
    }
    let is_indexed = configs
        .iter()
        .flatten()
        .any(|it| it.name == KEY_INDEX && it.value.as_deref() != Some("none"));
    if is_indexed
        && let Ok(jobs) = client.admin().jobs().await
        && let Some(Job { name, .. }) = jobs
            .iter()
            .find(|it| it.is_stateful() && it.target() == topic)
    {
        return Err(CommandError::Failed(format!(
            "{topic} cannot be trimmed, because it has the state of function {name}: use `ottla function rebuild {name}`"
        )));
    }
    let is_only_compacted = |it: &ConfigEntry| {
        let policy = it.value.as_deref().filter(|_| it.name == "cleanup.policy");
        policy.is_some_and(|it| !CleanupPolicy::parse(it).allows_deletion())
    };
    if configs.is_ok_and(|it| it.iter().any(is_only_compacted)) {
        return Err(CommandError::Failed(format!(
            "{topic} cannot be trimmed, because its cleanup.policy is compact: the policy must include delete"
        )));
    }
    Ok(())
}
