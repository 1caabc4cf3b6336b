//! Resetting the offsets of a group, and deleting it.

use std::collections::BTreeSet;

use maud::{Html, html};
use ottla_client::TopicPartition;
use ottla_client::offsets::positions::{committed, is_share};
use ottla_client::offsets::reset::{OffsetReset, PlannedOffset, ResetError};
use ottla_client::offsets::target::{ResetTarget, parse_to};
use ottla_protocol::Offset;

use super::preview::{Preview, outdated};
use super::steps::{
    CONFIRMATION_FORM, ConsoleAction, at_this_broker, choice_field, named, text_field, time_field,
};
use crate::console::error::PageError;
use crate::console::figures::partitions_of;
use crate::console::layout::ConsoleSection;
use crate::console::pages::group::visible_group;
use crate::console::pages::topic::visible_topic;
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::text::{counted, number, number_or_dash, shown};
use crate::console::visit::PageRequest;
use crate::console::widgets::{understood_time, warning};

/// The field with the offsets of the review.
const REVIEWED: &str = "offsets";
const PLANNED_ROWS_MAX: usize = 100;

pub(super) struct ResetOffsetsAction {
    group: String,
    /// `None` for all in which the group has offsets.
    topic: Option<String>,
    /// `None` for all partitions of the topic.
    partition: Option<i32>,
    /// As it was entered.
    to: String,
    target: ResetTarget,
}

pub(super) struct DeleteGroupAction(String);

impl ResetOffsetsAction {
    async fn plan(&self, visit: &PageRequest) -> Result<Vec<PlannedOffset>, PageError> {
        let reset = OffsetReset::of(visit.client(), &self.group).await?;
        let partitions = match &self.topic {
            Some(name) => {
                let all = partitions_of(visible_topic(visit, name)?);
                let chosen: BTreeSet<_> = all
                    .filter(|it| self.partition.is_none_or(|one| one == it.partition))
                    .collect();
                if chosen.is_empty() {
                    return Err(PageError::invalid(
                        "The topic has no partition with this number.",
                    ));
                }
                chosen
            }
            None => reset.partitions_of_its_topics(&self.target).await?,
        };
        if partitions.is_empty() {
            return Err(PageError::invalid("The group has no committed offsets."));
        }
        Ok(reset
            .plan(partitions, &self.target, visit.broker().clock.now_ms())
            .await?)
    }
}

impl ConsoleAction for ResetOffsetsAction {
    const TITLE: &str = "Reset offsets";
    const SECTION: ConsoleSection = ConsoleSection::Groups;

    async fn fields(visit: &PageRequest) -> Result<Html, PageError> {
        let group = visible_group(visit, visit.segment("name")?).await?;
        let offsets = committed(visit.client(), &group.id, is_share(&group)).await?;
        let topics: BTreeSet<&str> = offsets.keys().map(|it| &*it.topic).collect();
        let topics: Vec<_> = [("", "All topics of the group")]
            .into_iter()
            .chain(topics.iter().map(|it| (*it, *it)))
            .collect();
        Ok(html! {
            p { "Choose where the group " (named(&group.id)) " resumes consuming." }
            @if !group.members.is_empty() { (warning("The group has active members. Stop its consumers first.")) }
            (choice_field("topic", "Topic", &topics, visit.query.get("topic")))
            (text_field(visit, "partition", "Partition", "Leave this empty to reset all partitions."))
            (time_field(visit, "to", "Position", "Enter earliest, latest, an offset, a time such as \
                 2026-11-23T10:00:00Z or -2h, or a shift such as +1 or -100."))
        })
    }

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        let to = visit.query.get("to").trim();
        let topic = Some(visit.query.get("topic").to_owned()).filter(|it| !it.is_empty());
        let partition = Some(visit.query.get("partition").trim()).filter(|it| !it.is_empty());
        let partition = partition.map(str::parse).transpose();
        let partition =
            partition.map_err(|_| PageError::invalid("The partition must be a number."))?;
        if partition.is_some() && topic.is_none() {
            return Err(PageError::invalid(
                "Choose the topic that the partition belongs to.",
            ));
        }
        let shift = to.parse().ok().filter(|_| to.starts_with(['+', '-']));
        Ok(ResetOffsetsAction {
            group: visit.segment("name")?.to_owned(),
            topic,
            partition,
            target: shift
                .map_or_else(|| parse_to(to), |it| Ok(ResetTarget::ShiftBy(it)))
                .map_err(PageError::invalid)?,
            to: to.to_owned(),
        })
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        let plan = self.plan(visit).await?;
        let id_of = |step: &PlannedOffset| visit.image.topic(&step.partition.topic).map(|it| it.id);
        let basis = plan
            .iter()
            .map(|it| format!("{} {:?} {:?}", it.partition, id_of(it), it.from));
        let offsets = plan.iter().map(|it| {
            format!(
                "{}:{}:{}",
                it.partition.topic, it.partition.partition, it.to
            )
        });
        let offsets = Vec::from_iter(offsets).join(" ");
        let effects = html! {
            p { "The group " (named(&self.group)) " will get these offsets in " (counted(plan.len(), "partition")) ":" }
            input type="hidden" form=(CONFIRMATION_FORM) name=(REVIEWED) value=(offsets);
            @if let ResetTarget::Moment(text) = &self.target { (understood_time(visit, text)) }
            .card.scrolls tabindex="0" role="region" aria-label="new offsets" { table {
                thead { tr {
                    th scope="col" { "Topic" }
                    @for label in ["Partition", "Current", "New"] { th.number scope="col" { (label) } }
                } }
                tbody { @for step in plan.iter().take(PLANNED_ROWS_MAX) { tr {
                    td { (shown(&step.partition.topic)) @if let Some(why) = &step.warning { div { small.muted { (why) } } } }
                    td.number { (step.partition.partition) }
                    td.number { (number_or_dash(step.from.map(|it| it.0))) }
                    td.number { (number(step.to.0)) }
                } } }
            } }
            @if plan.len() > PLANNED_ROWS_MAX { p.footnote { "And " (number(plan.len() - PLANNED_ROWS_MAX)) " more." } }
        };
        Ok(Preview {
            effects,
            basis: basis.collect(),
        })
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        let command = ShellCommand::new("ottla group reset-offsets").name(&self.group);
        let command = match (&self.topic, self.partition) {
            (Some(topic), Some(partition)) => {
                command.option("--topic", format!("{topic}:{partition}"))
            }
            (Some(topic), None) => command.option("--topic", topic),
            (None, _) => command.flag("--all-topics"),
        };
        let command = match self.target {
            ResetTarget::ShiftBy(count) => command.option("--shift-by", count),
            _ => command.option("--to", &self.to),
        };
        at_this_broker(visit, command.flag("--execute"))
    }

    fn destroys(&self) -> Option<&str> {
        Some(&self.group)
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        let step = |text: &str| {
            let (topic, rest) = text.split_once(':')?;
            let (partition, to) = rest.split_once(':')?;
            let partition = TopicPartition::new(topic, partition.parse().ok()?);
            Some(PlannedOffset {
                partition,
                from: None,
                to: Offset(to.parse().ok().filter(|it| *it >= 0)?),
                warning: None,
            })
        };
        let reset = OffsetReset::of(visit.client(), &self.group).await?;
        let plan: Option<Vec<_>> = visit.form.get(REVIEWED).split(' ').map(step).collect();
        let plan = plan.ok_or_else(outdated)?;
        reset
            .commit(&plan)
            .await?
            .into_values()
            .collect::<Result<(), _>>()?;
        Ok(Self::origin(visit))
    }

    fn origin(visit: &PageRequest) -> String {
        paths::group(visit.segment("name").unwrap_or_default())
    }
}

impl From<ResetError> for PageError {
    fn from(error: ResetError) -> PageError {
        match error {
            ResetError::Client(error) => error.into(),
            other => PageError::invalid(other.to_string()),
        }
    }
}

impl ConsoleAction for DeleteGroupAction {
    const TITLE: &str = "Delete group";
    const SECTION: ConsoleSection = ConsoleSection::Groups;
    const HAS_FORM: bool = false;

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        Ok(DeleteGroupAction(visit.segment("name")?.to_owned()))
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        let group = visible_group(visit, &self.0).await?;
        visit.client().admin().check_is_not_of_job(&self.0).await?;
        Ok(Preview::of(html! {
            p { "The group " (named(&self.0)) " and its committed offsets will be deleted. This \
                 cannot be undone." }
            @if !group.members.is_empty() { (warning("The group has active members. Stop its consumers first.")) }
        }))
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        at_this_broker(
            visit,
            ShellCommand::new("ottla group delete")
                .name(&self.0)
                .flag("--yes"),
        )
    }

    fn destroys(&self) -> Option<&str> {
        Some(&self.0)
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        visit.client().admin().delete_group(&self.0).await?;
        Ok(paths::GROUPS.to_owned())
    }

    fn origin(visit: &PageRequest) -> String {
        paths::group(visit.segment("name").unwrap_or_default())
    }
}
