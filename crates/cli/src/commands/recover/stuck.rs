//! The partitions that have a leader, but whose restore from the object store waits for a lost object.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use ottla_client::{Client, TopicPartition};
use ottla_protocol::extensions::store_command::{AbandonedRestore, DirectoryId, StoreCommand};
use ottla_protocol::{NodeId, Offset};
use serde::Serialize;

use crate::commands::store::session::send_command;
use crate::escape::escaped;
use crate::failure::CommandError;

#[derive(Serialize)]
pub(super) struct StuckRestore {
    pub(super) topic: String,
    pub(super) partition: i32,
    /// Why the last attempt has failed.
    error: String,
    /// What the partition would continue with, or why it cannot.
    pub(super) rest: Result<AbandonedRestore, String>,
    #[serde(skip)]
    leader: NodeId,
    #[serde(skip)]
    directory: DirectoryId,
}

impl StuckRestore {
    /// Asks the brokers that lead a partition. Those that do not respond are left out.
    pub(super) async fn find(client: &Client) -> Result<Vec<StuckRestore>, CommandError> {
        let admin = client.admin();
        let topics = admin.list_topics().await?;
        let partitions = || {
            topics.iter().flat_map(|topic| {
                (0..)
                    .zip(&topic.partitions)
                    .map(move |(number, it)| (topic, number, it.leader))
            })
        };
        let leaders = BTreeSet::from_iter(partitions().filter_map(|(.., leader)| leader));
        let reports = join_all(leaders.into_iter().map(|node| admin.describe_store(node))).await;
        let restores = reports
            .into_iter()
            .flatten()
            .flatten()
            .flat_map(|it| it.restores);
        let mut errors =
            BTreeMap::from_iter(restores.filter_map(|(name, it)| Some((name, it.error?))));
        let mut found = Vec::new();
        for (topic, partition, leader) in partitions() {
            let name = TopicPartition::new(topic.name.clone(), partition).to_string();
            let Some((error, leader)) = errors.remove(&name).zip(leader) else {
                continue;
            };
            let directory = DirectoryId {
                topic_id: topic.id,
                partition,
                is_backup: true,
            };
            let rest = send_command(
                client,
                leader,
                &StoreCommand::AbandonRestore {
                    directory,
                    at: None,
                },
            )
            .await;
            found.push(StuckRestore {
                topic: topic.name.to_string(),
                partition,
                error,
                rest: match rest {
                    Ok(rest) => Ok(rest),
                    Err(CommandError::Failed(reason)) => Err(reason),
                    Err(other) => return Err(other),
                },
                leader,
                directory,
            });
        }
        Ok(found)
    }

    pub(super) fn name(&self) -> String {
        escaped(&format!("{}-{}", self.topic, self.partition))
    }

    pub(super) fn line(&self) -> String {
        let outcome = match &self.rest {
            Ok(AbandonedRestore {
                offsets,
                backup_end,
            }) if offsets.is_empty() => format!(
                "It would continue empty at offset {}, and lose all records below {backup_end}, because the loaded ones are not a \
                 complete state of the partition",
                offsets.end
            ),
            Ok(AbandonedRestore {
                offsets,
                backup_end,
            }) => {
                format!(
                    "It would continue at offset {0}, and lose the offsets {0} to {1}",
                    offsets.end,
                    *backup_end - 1
                )
            }
            Err(reason) => format!("It cannot continue: {reason}"),
        };
        escaped(&format!(
            "{} waits for its backup, because {}. {outcome}.",
            self.name(),
            self.error
        ))
    }

    pub(super) async fn abandon(&self, client: &Client, at: Offset) -> Result<(), CommandError> {
        let command = StoreCommand::AbandonRestore {
            directory: self.directory,
            at: Some(at),
        };
        send_command::<AbandonedRestore>(client, self.leader, &command).await?;
        message!("{} continues at offset {at}", self.name());
        Ok(())
    }
}
