//! `ottla token list`.

use clap::Args;
use ottla_client::admin::TokenDescription;
use ottla_security::principal::Principal;
use serde_json::json;

use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::principals::parse_principal;
use crate::table;
use crate::timestamps::format_timestamp;

/// List the delegation tokens that you own, may renew or have permission to describe; passwords are never shown
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla token list
  ottla token list --owner User:ann --json | jq -r .id")]
pub(crate) struct ListTokensArgs {
    /// List only tokens of this owner, such as User:ann; may be repeated
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
    owner: Vec<Principal>,

    /// Print one JSON object per token
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl ListTokensArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let mut tokens = client.admin().describe_delegation_tokens().await?;
        tokens.retain(|token| self.owner.is_empty() || self.owner.contains(&token.owner));
        let mut output = Output::new();
        if self.json {
            for token in &tokens {
                output.json(&json!({
                    "id": token.id,
                    "owner": token.owner.to_string(),
                    "renewers": renewers(token),
                    "issued_ms": token.issued_ms,
                    "expires_ms": token.expires_ms,
                    "max_ms": token.max_ms,
                }))?;
            }
        } else if !tokens.is_empty() {
            let row = |token: &TokenDescription| {
                let renewers = renewers(token).join(", ");
                vec![
                    escaped(&token.id),
                    escaped(&token.owner.to_string()),
                    format_timestamp(token.expires_ms),
                    format_timestamp(token.max_ms),
                    escaped(if renewers.is_empty() { "-" } else { &renewers }),
                ]
            };
            let rows: Vec<Vec<String>> = tokens.iter().map(row).collect();
            let heads = ["TOKEN", "OWNER", "EXPIRES", "AT THE LATEST", "RENEWERS"];
            for line in table::lines(&heads, &rows) {
                output.line(&line)?;
            }
        }
        Ok(output.finish()?)
    }
}

fn renewers(token: &TokenDescription) -> Vec<String> {
    token.renewers.iter().map(Principal::to_string).collect()
}
