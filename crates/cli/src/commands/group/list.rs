//! `ottla group list`.

use clap::Args;
use serde_json::json;

use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::output::Output;
use crate::table;

/// List groups with their state, type and protocol
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla group list
  ottla group list --state empty --state dead
  ottla group list --json | jq -r 'select(.state == \"Stable\").id'")]
pub(crate) struct ListGroupsArgs {
    /// List only groups in this state, such as stable or empty; may be repeated
    #[arg(short, long, value_name = "STATE")]
    state: Vec<String>,

    /// Print one JSON object per group
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl ListGroupsArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let groups = client.admin().list_groups(&self.state).await?;
        let mut output = Output::new();
        if self.json {
            for group in &groups {
                output.json(&json!({
                    "id": group.id,
                    "state": group.state,
                    "type": group.group_type,
                    "protocol": group.protocol_type,
                }))?;
            }
        } else if !groups.is_empty() {
            let or_dash = |text: String| {
                if text.is_empty() {
                    "-".to_owned()
                } else {
                    text
                }
            };
            let rows: Vec<Vec<String>> = groups
                .into_iter()
                .map(|group| {
                    let cells = [group.id, group.state, group.group_type, group.protocol_type];
                    cells.map(or_dash).to_vec()
                })
                .collect();
            for line in table::lines(&["GROUP", "STATE", "TYPE", "PROTOCOL"], &rows) {
                output.line(&line)?;
            }
        }
        output.finish()?;
        Ok(client.admin().check_coordinators().await?)
    }
}
