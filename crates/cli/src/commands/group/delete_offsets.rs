//! `ottla group delete-offsets`.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use ottla_client::admin::GroupDescription;
use ottla_client::{Client, ClientError, TopicPartition};
use ottla_metadata::acl::Operation;
use ottla_protocol::ErrorCode;
use serde_json::json;

use super::positions::{committed, is_share};
use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::permissions::{NeededResource, require};
use crate::selection::{self, TopicSelection, parse_selection};

/// Delete a group's committed offsets for topics that none of its members subscribes to
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla group delete-offsets billing --topic orders
  ottla group delete-offsets billing --topic orders:3 --yes")]
pub(crate) struct DeleteOffsetsArgs {
    /// The group ID
    #[arg(value_name = "GROUP")]
    group: String,

    /// A topic, or some of its partitions; may be repeated
    #[arg(short, long, required = true, value_name = "TOPIC[:0,1…]", value_parser = parse_selection)]
    topic: Vec<TopicSelection>,

    /// Only print which offsets would be deleted
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,

    /// Print one JSON object per partition
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl DeleteOffsetsArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let what = format!("delete offsets of group {}", self.group);
        if !self.dry_run {
            self.confirm.ask_on_cluster(&client, &what)?;
        }
        let partitions: Vec<TopicPartition> = selection::partitions(&client, &self.topic)
            .await?
            .into_iter()
            .collect();
        let admin = client.admin();
        let described = admin.describe_group(&self.group).await;
        let is_share = described.as_ref().is_ok_and(is_share);
        if is_share && !self.topic.iter().all(TopicSelection::is_whole) {
            let text = "a share group's offsets can only be deleted for a whole topic: omit the partitions";
            return Err(CommandError::Usage(text.to_owned()));
        }
        let outcomes = if self.dry_run {
            check_deletion(&client, &described?, partitions).await?
        } else if is_share {
            admin.delete_share_offsets(&self.group, &partitions).await?
        } else {
            admin.delete_group_offsets(&self.group, &partitions).await?
        };
        let outcomes = outcomes
            .into_iter()
            .map(|(partition, outcome)| outcome.map(|()| partition));
        let mut output = Output::new();
        let result = report_each(outcomes, |partition| {
            if self.json {
                output.json(&json!({
                    "group": self.group,
                    "topic": partition.topic.as_ref(),
                    "partition": partition.partition,
                    "deleted": !self.dry_run,
                }))?;
            } else if self.dry_run {
                message!(
                    "group {}: would delete the offset of {partition}",
                    self.group
                );
            } else {
                message!("group {}: deleted the offset of {partition}", self.group);
            }
            Ok(())
        });
        output.finish()?;
        result
    }
}

/// The outcomes that the deletion would have for the partitions with an offset.
async fn check_deletion(
    client: &Client,
    group: &GroupDescription,
    mut partitions: Vec<TopicPartition>,
) -> Result<BTreeMap<TopicPartition, Result<(), ClientError>>, CommandError> {
    let topics = BTreeSet::from_iter(partitions.iter().map(|it| &*it.topic));
    let needed = topics
        .into_iter()
        .map(|it| (Operation::Read, NeededResource::Topic(it)));
    let needed = needed.chain([(Operation::Delete, NeededResource::Group(&group.id))]);
    require(client, needed.collect()).await?;
    let committed = committed(client, &group.id, is_share(group)).await?;
    partitions.retain(|it| committed.contains_key(it));
    let assigned = group.members.iter().flat_map(|it| &it.assigned);
    let subscribed = BTreeSet::from_iter(assigned.map(|it| &it.topic));
    let outcome = |partition: &TopicPartition| {
        let code = if is_share(group) && !group.members.is_empty() {
            ErrorCode::NonEmptyGroup
        } else if subscribed.contains(&partition.topic) {
            ErrorCode::GroupSubscribedToTopic
        } else {
            return Ok(());
        };
        Err(ClientError::rejected(partition.to_string(), code, None))
    };
    Ok(partitions
        .iter()
        .map(|it| (it.clone(), outcome(it)))
        .collect())
}
