//! `ottla group delete-offsets`.

use clap::Args;
use ottla_client::TopicPartition;
use serde_json::json;

use super::positions::{committed, is_share};
use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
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
        let is_share = described.is_ok_and(|it| is_share(&it));
        if is_share && !self.topic.iter().all(TopicSelection::is_whole) {
            let text = "a share group's offsets can only be deleted for a whole topic: omit the partitions";
            return Err(CommandError::Usage(text.to_owned()));
        }
        let outcomes = if self.dry_run {
            let committed = committed(&client, &self.group, is_share).await?;
            let present = partitions
                .into_iter()
                .filter(|it| committed.contains_key(it));
            present.map(|partition| (partition, Ok(()))).collect()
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
