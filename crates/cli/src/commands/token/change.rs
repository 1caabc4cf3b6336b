//! `ottla token renew` and `ottla token expire`.

use std::time::Duration;

use clap::Args;
use ottla_client::admin::TokenDescription;
use ottla_client::{Client, ClientError};
use serde_json::json;

use super::create::milliseconds;
use crate::connect::ConnectArgs;
use crate::durations::parse_duration;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::timestamps::format_timestamp;

/// Renew delegation tokens, up to their maximum lifetime
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla token renew 0Bn2Jg4TS3-fVX8sPz6ntA
  ottla token renew 0Bn2Jg4TS3-fVX8sPz6ntA --period 2h")]
pub(crate) struct RenewTokenArgs {
    /// How long from now the tokens remain valid [default: the brokers' delegation.token.expiry.time.ms]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    period: Option<Duration>,

    #[command(flatten)]
    tokens: TokensArgs,
}

/// Expire delegation tokens immediately, or earlier than scheduled
///
/// When a token is deleted, clients that authenticated with it are disconnected.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla token expire 0Bn2Jg4TS3-fVX8sPz6ntA
  ottla token expire 0Bn2Jg4TS3-fVX8sPz6ntA --period 1h")]
pub(crate) struct ExpireTokenArgs {
    /// How long from now the tokens expire [default: immediately, which deletes the tokens]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    period: Option<Duration>,

    #[command(flatten)]
    tokens: TokensArgs,
}

#[derive(Args, Debug)]
struct TokensArgs {
    /// The token IDs, as shown by `ottla token list`
    #[arg(required = true, value_name = "TOKEN")]
    ids: Vec<String>,

    /// Only print which tokens would change
    #[arg(long)]
    dry_run: bool,

    /// Print one JSON object per token
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl RenewTokenArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let period_ms = self.period.map(milliseconds);
        let change = async |client: &Client, token: &TokenDescription| {
            let admin = client.admin();
            let renewed = admin.renew_delegation_token(token, period_ms).await;
            renewed.map(Some)
        };
        self.tokens.change("renew", change).await
    }
}

impl ExpireTokenArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let period_ms = self.period.map(milliseconds);
        let change = async |client: &Client, token: &TokenDescription| {
            let admin = client.admin();
            let expired = admin.expire_delegation_token(token, period_ms).await;
            expired.map(|expires_ms| period_ms.is_some().then_some(expires_ms))
        };
        self.tokens.change("expire", change).await
    }
}

impl TokensArgs {
    /// `change` returns when the token expires, and `None` if it is deleted.
    async fn change(
        &self,
        verb: &str,
        change: impl AsyncFn(&Client, &TokenDescription) -> Result<Option<i64>, ClientError>,
    ) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let known = client.admin().describe_delegation_tokens().await?;
        let mut outcomes = Vec::new();
        let mut missing = 0;
        for id in &self.ids {
            let Some(token) = known.iter().find(|token| token.id == *id) else {
                message!(
                    "ottla: token {} does not exist, or you do not have permission to describe it",
                    escaped(id)
                );
                missing += 1;
                continue;
            };
            let changed = if self.dry_run {
                Ok(Some(token.expires_ms))
            } else {
                change(&client, token).await
            };
            outcomes.push(changed.map(|expires_ms| (id, expires_ms)));
        }
        let mut output = Output::new();
        let result = report_each(outcomes, |(id, expires_ms)| {
            if self.json {
                output.json(&json!({
                    "id": id,
                    "expires_ms": expires_ms,
                    "dry_run": self.dry_run,
                }))?;
                return Ok(());
            }
            let id = escaped(id);
            match expires_ms.map(format_timestamp) {
                Some(time) if self.dry_run => {
                    message!("would {verb} token {id}, which expires at {time}");
                }
                Some(time) => message!("token {id} now expires at {time}"),
                None => message!("deleted token {id}"),
            }
            Ok(())
        });
        output.finish()?;
        match missing {
            0 => result,
            _ => Err(CommandError::PartlyFailed),
        }
    }
}
