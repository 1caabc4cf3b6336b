//! `ottla quota delete`.

use clap::Args;
use ottla_client::admin::QuotaChange;
use ottla_metadata::quota::QuotaKey;
use serde_json::json;

use super::entity::{EntityArgs, quotas_of};
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::format_quantity;

/// Delete some or all quotas of a user, client ID or IP address
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla quota delete --user ann
  ottla quota delete --user ann --quota producer-byte-rate --dry-run
  ottla quota delete --default-user --client-id batch")]
pub(crate) struct DeleteQuotaArgs {
    /// Delete only these quotas, for example producer-byte-rate
    #[arg(long, value_name = "QUOTA,…", value_delimiter = ',', value_parser = parse_key)]
    quota: Vec<QuotaKey>,

    /// Only print what would be deleted
    #[arg(long)]
    dry_run: bool,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    entity: EntityArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

fn parse_key(text: &str) -> Result<QuotaKey, String> {
    let known = QuotaKey::from_name(&text.replace('-', "_"));
    known.ok_or_else(|| {
        let names = QuotaKey::ALL.map(|key| key.name().replace('_', "-"));
        format!("valid quotas are {}", names.join(", "))
    })
}

impl DeleteQuotaArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let entity = self.entity.required()?;
        let client = self.connect.client_without_settings().await?;
        let mut quotas = quotas_of(&client, &entity).await?.values;
        let is_named = |key: &str| self.quota.iter().any(|named| named.name() == key);
        quotas.retain(|key, _| self.quota.is_empty() || is_named(key));
        let shown = escaped(&entity.to_string());
        if quotas.is_empty() {
            return Err(CommandError::Failed(format!(
                "{shown}: no matching quota is set"
            )));
        }
        let changes = quotas.keys().map(|key| QuotaChange {
            key: key.clone(),
            value: None,
        });
        let changes: Vec<QuotaChange> = changes.collect();
        let admin = client.admin();
        admin
            .alter_client_quotas(&entity, &changes, self.dry_run)
            .await?;
        if self.json {
            let mut output = Output::new();
            output
                .json(&json!({"entity": entity.0, "quotas": quotas, "deleted": !self.dry_run}))?;
            return Ok(output.finish()?);
        }
        let done = if self.dry_run {
            "would delete"
        } else {
            "deleted"
        };
        for (key, value) in quotas {
            message!("{shown}: {done} {key} {}", format_quantity(value));
        }
        Ok(())
    }
}
