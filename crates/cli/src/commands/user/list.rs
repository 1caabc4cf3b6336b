//! `ottla user list`.

use clap::Args;
use ottla_client::admin::ScramUser;
use serde_json::{Map, Value, json};

use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::table;

/// List users with their SCRAM mechanisms and iteration counts
#[derive(Args, Debug)]
#[command(after_help = "\
Users defined by certificates, access tokens or sasl.jaas.config are not in the cluster metadata and are not listed.

Examples:
  ottla user list
  ottla user list --json | jq -r .name")]
pub(crate) struct ListUsersArgs {
    /// Print one JSON object per user
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl ListUsersArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let users = client.admin().describe_scram_users().await?;
        let mut output = Output::new();
        if self.json {
            for user in &users {
                output.json(&json!({"name": user.name, "mechanisms": mechanisms(user)}))?;
            }
        } else if !users.is_empty() {
            let rows: Vec<Vec<String>> = users.iter().map(row).collect();
            for line in table::lines(&["USER", "MECHANISMS"], &rows) {
                output.line(&line)?;
            }
        }
        Ok(output.finish()?)
    }
}

/// The iterations by mechanism.
fn mechanisms(user: &ScramUser) -> Map<String, Value> {
    let mechanisms = user.mechanisms.iter();
    mechanisms
        .map(|(mechanism, iterations)| (mechanism.to_string(), Value::from(*iterations)))
        .collect()
}

fn row(user: &ScramUser) -> Vec<String> {
    let mechanisms = user.mechanisms.iter();
    let mechanisms =
        mechanisms.map(|(mechanism, iterations)| format!("{mechanism} ({iterations})"));
    vec![
        escaped(&user.name),
        mechanisms.collect::<Vec<String>>().join(", "),
    ]
}
