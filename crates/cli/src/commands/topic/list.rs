//! `ottla topic list`.

use clap::Args;
use serde_json::json;

use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::output::Output;

/// List topic names, one per line
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla topic list
  ottla topic list --json | jq -r 'select(.partitions > 10).name'")]
pub(crate) struct ListTopicsArgs {
    /// Include internal topics
    #[arg(short, long)]
    internal: bool,

    /// Print one JSON object per topic, including its ID, partition count and replication factor
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl ListTopicsArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let mut output = Output::new();
        for topic in client.admin().list_topics().await? {
            if topic.is_internal && !self.internal {
                continue;
            }
            if self.json {
                output.json(&json!({
                    "name": topic.name.as_ref(),
                    "id": topic.id.to_string(),
                    "internal": topic.is_internal,
                    "partitions": topic.partitions.len(),
                    "replication_factor": topic.partitions.first().map(|partition| partition.replicas.len()),
                }))?;
            } else {
                output.line(&topic.name)?;
            }
        }
        Ok(output.finish()?)
    }
}
