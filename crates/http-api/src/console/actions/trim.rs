//! Deleting the oldest records of a topic.
//!
//! The confirmation carries the offsets of the review, so that records that have arrived or aged since are kept.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Html, html};
use ottla_client::offsets::positions::lookup_offsets;
use ottla_client::text::timestamps::{NUMBER_MIN, parse_timestamp};
use ottla_client::{OffsetSpec, TopicPartition};
use ottla_metadata::doubling::PartitionHold;
use ottla_metadata::topic_name::is_internal;
use ottla_protocol::Offset;

use super::preview::Preview;
use super::steps::{
    CONFIRMATION_FORM, ConsoleAction, at_this_broker, named, text_field, time_field,
};
use crate::console::error::PageError;
use crate::console::figures::partitions_of;
use crate::console::layout::ConsoleSection;
use crate::console::pages::topic::{topic_config, visible_topic};
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::text::{counted, number};
use crate::console::visit::PageRequest;
use crate::console::widgets::{understood_time, warning};

const REVIEWED: &str = "offsets";
/// The review has a row for each.
const PARTITIONS_MAX: usize = 2000;

pub(super) struct DeleteRecordsAction {
    topic: String,
    partition: Option<i32>,
    /// As it was entered.
    before: String,
    first_kept: FirstKept,
}

enum FirstKept {
    Offset(Offset),
    Time(i64),
    None,
}

impl DeleteRecordsAction {
    /// The start offset now and afterwards, of each partition that loses records.
    async fn plan(
        &self,
        visit: &PageRequest,
    ) -> Result<BTreeMap<TopicPartition, (Offset, Offset)>, PageError> {
        let topic = visible_topic(visit, &self.topic)?;
        let (hold, all) = (PartitionHold::of(&topic.configs), partitions_of(topic));
        let partitions = BTreeSet::from_iter(
            all.filter(|it| self.partition.is_none_or(|number| number == it.partition)),
        );
        if partitions.is_empty() {
            return Err(PageError::invalid("The topic has no such partition."));
        } else if hold.is_some_and(|hold| partitions.iter().any(|it| hold.holds(it.partition))) {
            return Err(PageError::invalid(
                "The topic is growing, and the records of its held partitions cannot be deleted yet. Wait until the hold ends, or choose another partition.",
            ));
        } else if partitions.len() > PARTITIONS_MAX {
            return Err(PageError::invalid(
                "The topic has too many partitions for this page. Choose one, or use `ottla topic trim`.",
            ));
        }
        let look_up = async |spec| {
            let found = lookup_offsets(visit.client(), &partitions, spec)
                .await
                .into_values();
            found
                .map(|it| it.map(|it| it.offset))
                .collect::<Result<Vec<_>, _>>()
        };
        // The ends come first, so that a record that arrives meanwhile is not taken for an old one.
        let (starts, ends) = (
            look_up(OffsetSpec::Earliest).await?,
            look_up(OffsetSpec::Latest).await?,
        );
        let wanted = match self.first_kept {
            FirstKept::Offset(offset) => vec![offset; ends.len()],
            FirstKept::Time(ms) => look_up(OffsetSpec::Timestamp(ms)).await?,
            FirstKept::None => ends.clone(),
        };
        let mut plan = BTreeMap::new();
        for (partition, ((start, end), wanted)) in partitions
            .iter()
            .zip(starts.into_iter().zip(ends).zip(wanted))
        {
            if matches!(self.first_kept, FirstKept::Offset(_)) && wanted > end {
                let number = partition.partition;
                return Err(PageError::invalid(format!(
                    "Partition {number} ends at offset {end}. Each partition has its own offsets, so choose one."
                )));
            }
            let new = if wanted < Offset::ZERO { end } else { wanted };
            plan.extend((new > start).then(|| (partition.clone(), (start, new))));
        }
        Ok(plan)
    }
}

impl ConsoleAction for DeleteRecordsAction {
    const TITLE: &str = "Delete records";
    const SECTION: ConsoleSection = ConsoleSection::Topics;

    async fn fields(visit: &PageRequest) -> Result<Html, PageError> {
        let topic = visible_topic(visit, visit.segment("name")?)?;
        Ok(html! {
            p { "Delete the oldest records of the topic " (named(&topic.name)) "." }
            (time_field(visit, "before", "Before", "The first record to keep: an offset, a time such as -7d or 2026-11-23, or latest to keep none."))
            (text_field(visit, "partition", "Partition", "Leave empty for all partitions."))
        })
    }

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        let (topic, before) = (
            visible_topic(visit, visit.segment("name")?)?,
            visit.query.get("before").trim(),
        );
        let config = topic_config(visit, topic);
        if is_internal(&topic.name) || !config.cleanup.allows_deletion() {
            return Err(PageError::invalid(
                "Records cannot be deleted from an internal topic, or from one whose cleanup.policy is only compact.",
            ));
        }
        let now_ms = visit.broker().clock.now_ms();
        let first_kept = match (before.parse(), parse_timestamp(before, now_ms)) {
            _ if before.eq_ignore_ascii_case("latest") => FirstKept::None,
            (Ok(offset @ 0..NUMBER_MIN), _) => FirstKept::Offset(Offset(offset)),
            (_, Ok(ms)) if ms <= now_ms => FirstKept::Time(ms),
            (_, Ok(_)) => {
                return Err(PageError::invalid(
                    "This time is in the future. To delete all records, enter latest.",
                ));
            }
            (_, Err(why)) if before.starts_with('@') => return Err(PageError::invalid(why)),
            _ => {
                return Err(PageError::invalid(
                    "Enter an offset such as 1500, a time such as -7d or 2026-11-23, or latest.",
                ));
            }
        };
        let partition = Some(visit.query.get("partition").trim())
            .filter(|it| !it.is_empty())
            .map(str::parse);
        Ok(DeleteRecordsAction {
            topic: topic.name.to_string(),
            partition: partition
                .transpose()
                .map_err(|_| PageError::invalid("The partition must be a number."))?,
            before: before.to_owned(),
            first_kept,
        })
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        let plan = self.plan(visit).await?;
        if plan.is_empty() {
            return Err(PageError::invalid(
                "The topic has no records before this position.",
            ));
        }
        let records: i64 = plan.values().map(|(old, new)| *new - *old).sum();
        let reviewed = Vec::from_iter(
            plan.iter()
                .map(|(it, (_, new))| format!("{}.{new}", it.partition)),
        );
        let readers = visit.client().admin().topic_readers().await;
        let effects = html! {
            p { "Up to " (counted(records.unsigned_abs() as usize, "record")) " will be deleted from the topic " (named(&self.topic)) ". This cannot be undone." }
            @if let FirstKept::Time(_) = self.first_kept { (understood_time(visit, &self.before)) }
            @if let Some(groups) = readers.describe(&self.topic) { (warning(&format!("This topic is read by {groups}."))) }
            table {
                thead { tr { th { "Partition" } th.number { "Start" } th.number { "New start" } } }
                tbody { @for (it, (old, new)) in &plan { tr { td { (it.partition) } td.number { (number(old.0)) } td.number { (number(new.0)) } } } }
            }
            input type="hidden" form=(CONFIRMATION_FORM) name=(REVIEWED) value=(reviewed.join("_"));
        };
        Ok(Preview {
            effects,
            basis: String::new(),
        })
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        let selection = self
            .partition
            .map_or(self.topic.clone(), |it| format!("{}:{it}", self.topic));
        let before = if matches!(self.first_kept, FirstKept::None) {
            "latest"
        } else {
            &self.before
        };
        at_this_broker(
            visit,
            ShellCommand::new("ottla topic trim")
                .name(&selection)
                .option("--before", before)
                .flag("--yes"),
        )
    }

    fn destroys(&self) -> Option<&str> {
        Some(&self.topic)
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        let reviewed = visit.form.get(REVIEWED).split('_').map(|item| {
            let (partition, offset) = item.split_once('.')?;
            Some((
                TopicPartition::new(&*self.topic, partition.parse().ok()?),
                Offset(offset.parse().ok().filter(|it| *it >= 0)?),
            ))
        });
        let before = reviewed
            .collect::<Option<_>>()
            .ok_or_else(|| PageError::invalid("Review the deletion again."))?;
        for deleted in visit
            .client()
            .admin()
            .delete_records(before)
            .await
            .into_values()
        {
            deleted?;
        }
        Ok(Self::origin(visit))
    }

    fn origin(visit: &PageRequest) -> String {
        paths::topic(visit.segment("name").unwrap_or_default())
    }
}
