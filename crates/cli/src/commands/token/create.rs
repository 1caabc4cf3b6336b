//! `ottla token create`.

use std::time::Duration;

use clap::Args;
use ottla_client::Client;
use ottla_client::admin::TokenDescription;
use ottla_security::jaas::SCRAM_MODULE;
use ottla_security::principal::Principal;
use ottla_security::protocol::SecurityProtocol;
use ottla_security::sasl::ScramMechanism;
use serde_json::json;

use crate::connect::ConnectArgs;
use crate::durations::parse_duration;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::principals::parse_principal;
use crate::timestamps::format_timestamp;

/// Create a delegation token, and print the client settings for authenticating with it
///
/// No other command prints the token's password. The settings use SCRAM, which must be enabled on the listener.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla token create > job.properties
  ottla consume orders --command-config job.properties
  ottla token create --renewer User:scheduler --max-lifetime 2d
  ottla token create --owner User:ann              needs CREATE_TOKENS on the user User:ann")]
pub(crate) struct CreateTokenArgs {
    /// The owner of the token [default: you]
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
    owner: Option<Principal>,

    /// A principal that may renew the token, in addition to its owner; may be repeated
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
    renewer: Vec<Principal>,

    /// The maximum lifetime of the token, including renewals, for example 12h or 7d [default: the brokers' limit]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    max_lifetime: Option<Duration>,

    /// Check that you are allowed to use delegation tokens, without creating one
    #[arg(long)]
    dry_run: bool,

    /// Print a JSON object, with the password
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl CreateTokenArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let admin = client.admin();
        let mut output = Output::new();
        if self.dry_run {
            // It is rejected for the same reasons, except for other owners.
            admin.describe_delegation_tokens().await?;
            let owner = self.owner.as_ref().map(Principal::to_string);
            if self.json {
                output.json(&json!({"owner": owner, "dry_run": true}))?
            } else {
                let owner = owner.map_or("you".to_owned(), |owner| escaped(&owner));
                message!("would create a token for {owner}");
            }
            return Ok(output.finish()?);
        }
        let lifetime_ms = self.max_lifetime.map(milliseconds);
        let token = admin
            .create_delegation_token(self.owner.as_ref(), &self.renewer, lifetime_ms)
            .await?;
        if self.json {
            output.json(&json!({
                "id": token.id,
                "password": token.password.expose(),
                "owner": token.owner.to_string(),
                "expires_ms": token.expires_ms,
                "max_ms": token.max_ms,
                "dry_run": false,
            }))?;
        } else {
            message!(
                "created token {} for {}: it expires at {}, and can be renewed until {}",
                escaped(&token.id),
                escaped(&token.owner.to_string()),
                format_timestamp(token.expires_ms),
                format_timestamp(token.max_ms),
            );
            for line in client_settings(&client, &token) {
                output.line(&line)?;
            }
        }
        Ok(output.finish()?)
    }
}

pub(super) fn milliseconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

/// As Kafka's clients and `--command-config` read them.
fn client_settings(client: &Client, token: &TokenDescription) -> [String; 3] {
    let security = &client.config().security;
    let protocol = if security.protocol().uses_tls() {
        SecurityProtocol::SaslSsl
    } else {
        SecurityProtocol::SaslPlaintext
    };
    let mechanism = security.scram_mechanism();
    let mechanism = mechanism.unwrap_or(ScramMechanism::Sha512);
    [
        format!("security.protocol={}", protocol.name()),
        format!("sasl.mechanism={mechanism}"),
        format!(
            "sasl.jaas.config={SCRAM_MODULE} required username=\"{}\" password=\"{}\" tokenauth=\"true\";",
            token.id,
            token.password.expose()
        ),
    ]
}
