//! Creating a topic, adding partitions to it, and deleting it.

use std::slice;

use maud::{Html, html};
use ottla_client::admin::{NewPartitions, NewTopic};
use ottla_client::text::quantities::without_unit;
use ottla_dead_letters::ledger_topic;
use ottla_metadata::topic_name::internal_topic_contents;
use ottla_protocol::extensions::jobs::ID_PREFIX;

use super::preview::Preview;
use super::settings::check_not_secret;
use super::steps::{ConsoleAction, at_this_broker, count_in, named, text_field};
use crate::console::dead_letters::counts::dead_letter_topics;
use crate::console::error::PageError;
use crate::console::layout::ConsoleSection;
use crate::console::pages::jobs::visible_jobs;
use crate::console::pages::topic::visible_topic;
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::text::{counted, shown};
use crate::console::visit::PageRequest;
use crate::console::widgets::warning;

pub(super) struct CreateTopicAction(NewTopic);

pub(super) struct AddPartitionsAction(NewPartitions);

pub(super) struct DeleteTopicAction(String);

impl ConsoleAction for CreateTopicAction {
    const TITLE: &str = "Create topic";
    const SECTION: ConsoleSection = ConsoleSection::Topics;

    async fn fields(visit: &PageRequest) -> Result<Html, PageError> {
        Ok(html! {
            (text_field(visit, "name", "Name", "Use only letters, digits, dots, dashes and underscores."))
            .pair {
                (text_field(visit, "partitions", "Partitions", "Leave empty to use the broker's default."))
                (text_field(visit, "replicas", "Replicas", "Leave empty to use the broker's default."))
            }
            .field {
                label for="settings" { span { "Settings" } }
                textarea #settings name="settings" rows="3" spellcheck="false" { (visit.query.get("settings")) }
                small.muted { "One setting per line, such as retention.ms=7d." }
            }
        })
    }

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        let lines = visit.query.get("settings").lines().map(str::trim);
        let setting = |line: &str| match line.split_once('=') {
            Some((name, value)) => {
                check_not_secret(name)?;
                Ok((
                    name.trim().to_owned(),
                    without_unit(name.trim(), value.trim()).map_err(PageError::invalid)?,
                ))
            }
            None => Err(PageError::invalid(format!(
                "Invalid setting \"{}\": expected NAME=VALUE.",
                shown(line)
            ))),
        };
        Ok(CreateTopicAction(NewTopic {
            name: visit.query.get("name").trim().to_owned(),
            partitions: count_in(visit, "partitions")?,
            replication_factor: count_in(visit, "replicas")?,
            assignments: Vec::new(),
            configs: lines
                .filter(|it| !it.is_empty())
                .map(setting)
                .collect::<Result<_, _>>()?,
        }))
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        let checked = visit
            .client()
            .admin()
            .create_topics(slice::from_ref(&self.0), true)
            .await?;
        let checked = checked.into_iter().next().transpose()?;
        let shape = checked.and_then(|it| it.partitions.zip(it.replication_factor));
        Ok(Preview::of(html! { p {
            "The topic " (named(&self.0.name)) " will be created"
            @if let Some((partitions, replicas)) = shape {
                ", with " (counted(partitions.unsigned_abs() as usize, "partition"))
                " and " (counted(replicas.unsigned_abs().into(), "replica")) " per partition"
            }
            "."
        } }))
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        let command = ShellCommand::new("ottla topic create")
            .name(&self.0.name)
            .options("--partitions", self.0.partitions)
            .options("--replication-factor", self.0.replication_factor)
            .options(
                "--config",
                self.0
                    .configs
                    .iter()
                    .map(|(name, it)| format!("{name}={it}")),
            );
        at_this_broker(visit, command)
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        for created in visit
            .client()
            .admin()
            .create_topics(slice::from_ref(&self.0), false)
            .await?
        {
            created?;
        }
        Ok(paths::topic(&self.0.name))
    }

    fn origin(_: &PageRequest) -> String {
        paths::TOPICS.to_owned()
    }
}

impl AddPartitionsAction {
    async fn send(&self, visit: &PageRequest, validate_only: bool) -> Result<(), PageError> {
        let admin = visit.client().admin();
        let outcomes = admin
            .create_partitions(slice::from_ref(&self.0), validate_only)
            .await?;
        Ok(outcomes.into_iter().collect::<Result<(), _>>()?)
    }
}

impl ConsoleAction for AddPartitionsAction {
    const TITLE: &str = "Add partitions";
    const SECTION: ConsoleSection = ConsoleSection::Topics;

    async fn fields(visit: &PageRequest) -> Result<Html, PageError> {
        let topic = visible_topic(visit, visit.segment("name")?)?;
        Ok(html! {
            p { "The topic " (named(&topic.name)) " has " (counted(topic.partitions.len(), "partition")) "." }
            (text_field(visit, "partitions", "Partitions", "The new total number of partitions."))
        })
    }

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        let total = count_in(visit, "partitions")?;
        Ok(AddPartitionsAction(NewPartitions {
            topic: visit.segment("name")?.to_owned(),
            total: total.ok_or_else(|| PageError::invalid("Enter the number of partitions."))?,
            assignments: Vec::new(),
        }))
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        self.send(visit, true).await?;
        let admin = visit.client().admin();
        let topic = admin.describe_topic(&self.0.topic).await?;
        let effect = match admin.moving_keys(&topic).await {
            Some(keys) if keys.is_compacted => format!("The {keys}."),
            _ => "New records may go to a different partition than earlier records with the same key. To keep their \
                  order, double the partitions instead.".to_owned(),
        };
        Ok(Preview::of(html! {
            p { "The topic " (named(&self.0.topic)) " will have " (self.0.total) " partitions." }
            (warning(&format!("Partitions cannot be removed later. {effect}")))
        }))
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        let command = ShellCommand::new("ottla topic alter").name(&self.0.topic);
        at_this_broker(visit, command.option("--partitions", self.0.total))
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        self.send(visit, false).await?;
        Ok(Self::origin(visit))
    }

    fn origin(visit: &PageRequest) -> String {
        paths::topic(visit.segment("name").unwrap_or_default())
    }
}

impl ConsoleAction for DeleteTopicAction {
    const TITLE: &str = "Delete topic";
    const SECTION: ConsoleSection = ConsoleSection::Topics;
    const HAS_FORM: bool = false;

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        let name = visit.segment("name")?;
        if let Some(contents) = internal_topic_contents(name) {
            return Err(PageError::invalid(format!(
                "{name} is an internal topic, and deleting it deletes {contents}. The console does \
                 not delete internal topics. Use `ottla topic delete --allow-internal` instead."
            )));
        }
        Ok(DeleteTopicAction(name.to_owned()))
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        let partitions = counted(visible_topic(visit, &self.0)?.partitions.len(), "partition");
        let admin = visit.client().admin();
        let readers = admin.topic_readers().await;
        let jobs = admin
            .deletion_warnings(visible_jobs(visit).collect(), &[&self.0])
            .await;
        let failing = dead_letter_topics(visit)
            .into_iter()
            .filter(|it| it.1 == self.0 && !it.0.starts_with(ID_PREFIX));
        let is_ledger = dead_letter_topics(visit)
            .iter()
            .any(|it| ledger_topic(&it.1) == self.0);
        let effects = html! {
            p { "The topic " (named(&self.0)) " will be deleted, including all records in its " (partitions) ". This cannot be undone." }
            @if let Some(groups) = readers.describe(&self.0) { (warning(&format!("This topic is read by {groups}."))) }
            @for job in &jobs { (warning(&format!("Note that {job}."))) }
            @for (group, _) in failing { (warning(&format!("This topic holds the dead letters of group {}.", shown(&group)))) }
            @if is_ledger { (warning("This topic records which dead letters have been handled. Without it, they can be redriven again.")) }
            @if !readers.is_complete { (warning("Some groups could not be checked, so they may still be reading \
                 this topic.")) }
        };
        Ok(Preview {
            effects,
            basis: format!(
                "{partitions} {} {:?}",
                jobs.len(),
                readers.describe(&self.0)
            ),
        })
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        at_this_broker(
            visit,
            ShellCommand::new("ottla topic delete")
                .name(&self.0)
                .flag("--yes"),
        )
    }

    fn destroys(&self) -> Option<&str> {
        Some(&self.0)
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        for deleted in visit.client().admin().delete_topics(&[&self.0]).await? {
            deleted?;
        }
        Ok(paths::TOPICS.to_owned())
    }

    fn origin(visit: &PageRequest) -> String {
        paths::topic(visit.segment("name").unwrap_or_default())
    }
}
