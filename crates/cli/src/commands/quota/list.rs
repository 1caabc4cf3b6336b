//! `ottla quota list`.

use clap::Args;
use ottla_client::admin::{EntityQuotas, QuotaEntityParts};
use serde_json::json;

use super::entity::EntityArgs;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::format_quantity;
use crate::table;

/// List all quotas, or those of the given user, client ID or IP address
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla quota list
  ottla quota list --user ann                      includes quotas for ann's client IDs
  ottla quota list --json | jq .quotas.producer_byte_rate")]
pub(crate) struct ListQuotasArgs {
    /// Print one JSON object per user, client ID or IP address
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    entity: EntityArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl ListQuotasArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let named = self.entity.parts()?;
        let client = self.connect.client_without_settings().await?;
        let mut quotas = client.admin().describe_client_quotas().await?;
        quotas.retain(|quotas| includes(&quotas.entity, &named));
        let mut output = Output::new();
        if self.json {
            for EntityQuotas { entity, values } in &quotas {
                output.json(&json!({"entity": entity.0, "quotas": values}))?;
            }
        } else if !quotas.is_empty() {
            let rows: Vec<Vec<String>> = quotas.iter().flat_map(rows).collect();
            for line in table::lines(&["FOR", "QUOTA", ">VALUE"], &rows) {
                output.line(&line)?;
            }
        }
        Ok(output.finish()?)
    }
}

fn includes(entity: &QuotaEntityParts, named: &QuotaEntityParts) -> bool {
    let mut named = named.0.iter();
    named.all(|(kind, name)| entity.0.get(kind) == Some(name))
}

fn rows(quotas: &EntityQuotas) -> impl Iterator<Item = Vec<String>> {
    quotas.values.iter().map(|(key, value)| {
        vec![
            escaped(&quotas.entity.to_string()),
            escaped(key),
            format_quantity(*value),
        ]
    })
}
