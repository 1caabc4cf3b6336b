//! `ottla topic alter`: adds partitions, or changes the replication factor.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal};

use clap::{ArgGroup, Args};
use ottla_client::Client;
use ottla_client::admin::NewPartitions;
use ottla_protocol::extensions::placement::ReplicaChoice;
use serde_json::json;

use crate::commands::partition::moves::MoveOptions;
use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::layout::{ClusterLayout, positions_in, reassignments};
use crate::outcomes::report_each;
use crate::output::Output;
use crate::quantities::counted;
use crate::topic_names::explained;

/// Add partitions to topics, or change their replication factor
///
/// After you add partitions, new records may go to a different partition than earlier records with the same key.
/// `ottla topic grow` adds partitions and keeps the order of each key. For a topic with records, the command asks
/// for confirmation at a terminal, and always if the topic is compacted. To change a topic's configs, use `ottla config alter topic`.
///
/// New replicas go to the racks and brokers that have the fewest, and the command fails if they do not fit. When
/// replicas are removed, those that are not in sync go first, and the command asks for confirmation.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("change").required(true), after_help = "\
Examples:
  ottla topic alter orders --partitions 12
  ottla topic alter orders --replication-factor 3 --throttle 50M")]
pub(crate) struct AlterTopicArgs {
    /// The topic names
    #[arg(required = true, value_name = "TOPIC")]
    names: Vec<String>,

    /// The new total number of partitions; the number cannot be reduced
    #[arg(short, long, value_name = "COUNT", value_parser = clap::value_parser!(i32).range(1..), group = "change", conflicts_with_all = ["throttle", "no_wait"])]
    partitions: Option<i32>,

    /// The new number of replicas of each partition
    #[arg(short, long, visible_alias = "replicas", value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..), group = "change")]
    replication_factor: Option<u16>,

    /// Rejected, with a hint to use `ottla config alter`
    #[arg(short, long, hide = true, group = "change")]
    config: Vec<String>,

    /// Validate the request, or show the new replicas, without changing anything
    #[arg(long = "dry-run")]
    validate_only: bool,

    /// Print one JSON object per topic
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    options: MoveOptions,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl AlterTopicArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        if !self.config.is_empty() {
            let advice =
                "to change a config, run `ottla config alter topic TOPIC --set NAME=VALUE`";
            return Err(CommandError::Usage(advice.to_owned()));
        }
        let client = self.connect.client_without_settings().await?;
        match self.partitions {
            Some(total) => self.add_partitions(&client, total).await,
            None => {
                self.change_factor(&client, self.replication_factor.unwrap_or(1).into())
                    .await
            }
        }
    }

    async fn change_factor(&self, client: &Client, factor: usize) -> Result<(), CommandError> {
        let admin = client.admin();
        for name in &self.names {
            if let Err(error) = admin.describe_topic(name).await {
                return Err(explained(client, name, error).await.into());
            }
        }
        let layout = ClusterLayout::read(client).await?;
        if let Some(moving) = layout
            .moves
            .iter()
            .find(|it| self.names.contains(&it.topic))
        {
            return Err(CommandError::Failed(format!(
                "a partition of {} is being moved: run `ottla partition wait` or `ottla partition cancel` first",
                moving.topic
            )));
        }
        let mut model = layout.model(|_| false);
        let changing = positions_in(&model, |it| {
            it.replicas.len() != factor && self.names.iter().any(|name| name == it.topic)
        });
        if changing.is_empty() {
            message!("every partition already has {}", counted(factor, "replica"));
            return Ok(());
        }
        let present = Vec::from_iter(layout.topics.iter().flat_map(|it| &it.partitions));
        let deletes = changing
            .iter()
            .any(|at| present[*at].replicas.len() > factor);
        let planned = model.change_factor(changing, factor, |at, node| {
            present[at].in_sync.contains(&node)
        });
        let moves = reassignments(&model, &planned.map_err(|it| layout.explain(it))?);
        MoveOptions::print(&moves, self.json)?;
        if self.validate_only {
            return Ok(());
        }
        if deletes {
            message!(
                "with {}, a higher min.insync.replicas counts as {factor}, so fewer copies can acknowledge a record",
                counted(factor, "replica")
            );
            self.confirm.ask_on_cluster(
                client,
                &format!("delete replicas of {}", self.names.join(", ")),
            )?;
        }
        self.options
            .execute(client, &moves, ReplicaChoice::Planned)
            .await
    }

    /// Asks before keys move; a script needs `--yes` only for a compacted topic.
    /// Returns the number of partitions of each topic that can be described.
    async fn warn_of_moving_keys(
        &self,
        client: &Client,
        wanted: &[NewPartitions],
    ) -> Result<BTreeMap<String, usize>, CommandError> {
        let (admin, mut counts, mut moving) = (client.admin(), BTreeMap::new(), Vec::new());
        let validated = admin.create_partitions(wanted, true).await?;
        // The change itself reports the errors.
        for (name, _) in self.names.iter().zip(validated).filter(|it| it.1.is_ok()) {
            let Ok(topic) = admin.describe_topic(name).await else {
                continue;
            };
            counts.insert(name.clone(), topic.partitions.len());
            if let Some(keys) = admin.moving_keys(&topic).await {
                message!("{keys}");
                if keys.is_compacted || io::stdin().is_terminal() {
                    moving.push(name.as_str());
                }
            }
        }
        if !moving.is_empty() && !self.validate_only {
            let what = format!(
                "add partitions to {}, which cannot be undone,",
                moving.join(", ")
            );
            self.confirm.ask_on_cluster(client, &what)?;
        }
        Ok(counts)
    }

    async fn add_partitions(&self, client: &Client, total: i32) -> Result<(), CommandError> {
        let wanted = self.names.iter().map(|name| NewPartitions {
            topic: name.clone(),
            total,
            assignments: Vec::new(),
        });
        let wanted: Vec<NewPartitions> = wanted.collect();
        let before = self.warn_of_moving_keys(client, &wanted).await?;
        let outcomes = client
            .admin()
            .create_partitions(&wanted, self.validate_only)
            .await?;
        let mut output = Output::new();
        let outcomes = self
            .names
            .iter()
            .zip(outcomes)
            .map(|(name, outcome)| outcome.map(|()| name));
        report_each(outcomes, |name| {
            let old = before.get(name);
            let instead = old
                .map(|it| format!(" instead of {it}"))
                .unwrap_or_default();
            if self.json {
                let object = json!({"name": name, "partitions": total, "old_partitions": old, "validate_only": self.validate_only});
                output.json(&object)?;
            } else if self.validate_only {
                message!(
                    "topic {name} would have {}{instead}",
                    counted(total, "partition")
                );
            } else {
                message!(
                    "topic {name} now has {}{instead}",
                    counted(total, "partition")
                );
            }
            Ok(())
        })?;
        Ok(output.finish()?)
    }
}
