//! `ottla quota set`.

use clap::{ArgGroup, Args};
use ottla_client::admin::{EntityQuotas, QuotaChange, QuotaEntityParts};
use ottla_metadata::quota::{EntityType, QuotaKey};
use serde_json::json;

use super::entity::{EntityArgs, quotas_of};
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::{format_quantity, parse_quantity};

/// Set quotas for a user, client ID or IP address, leaving its other quotas unchanged
#[derive(Args, Debug)]
#[command(
    group = ArgGroup::new("quotas").required(true).multiple(true),
    after_help = "\
Examples:
  ottla quota set --user ann --producer-byte-rate 10M --consumer-byte-rate 50M
  ottla quota set --default-user --request-percentage 200 --dry-run
  ottla quota set --user ann --client-id batch --producer-byte-rate 512K
  ottla quota set --default-ip --connection-creation-rate 20")]
pub(crate) struct SetQuotaArgs {
    /// The maximum number of bytes produced per second, for example 10M
    #[arg(long, value_name = "BYTES", value_parser = parse_quantity, group = "quotas")]
    producer_byte_rate: Option<f64>,

    /// The maximum number of bytes consumed per second
    #[arg(long, value_name = "BYTES", value_parser = parse_quantity, group = "quotas")]
    consumer_byte_rate: Option<f64>,

    /// The maximum time that a broker spends on the client's requests, as a percentage of one CPU core
    #[arg(long, value_name = "PERCENT", value_parser = parse_quantity, group = "quotas")]
    request_percentage: Option<f64>,

    /// The maximum number of partitions created or deleted per second
    #[arg(long, value_name = "COUNT", value_parser = parse_quantity, group = "quotas")]
    controller_mutation_rate: Option<f64>,

    /// The maximum number of new connections per second; applies only to IP addresses
    #[arg(long, value_name = "COUNT", value_parser = parse_quantity, group = "quotas")]
    connection_creation_rate: Option<f64>,

    /// Validate the quotas without applying them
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

impl SetQuotaArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let entity = self.entity.required()?;
        let changes = self.changes();
        let client = self.connect.client_without_settings().await?;
        let before = quotas_of(&client, &entity).await?;
        let admin = client.admin();
        admin
            .alter_client_quotas(&entity, &changes, self.dry_run)
            .await?;
        for (winner, loser, key) in
            shadowed(&admin.describe_client_quotas().await?, &entity, &changes)
        {
            message!(
                "warning: the {key} of {} has no effect, because that of {} takes precedence; set it for \
                 --default-user and the client ID together",
                escaped(&loser.to_string()),
                escaped(&winner.to_string())
            );
        }
        if self.json {
            let quotas = changes.iter().map(|it| (it.key.clone(), json!(it.value)));
            let quotas: serde_json::Map<_, _> = quotas.collect();
            let mut output = Output::new();
            output.json(&json!({"entity": entity.0, "quotas": quotas, "dry_run": self.dry_run}))?;
            return Ok(output.finish()?);
        }
        let done = if self.dry_run { "would be" } else { "is" };
        for QuotaChange { key, value } in changes {
            let was = before.values.get(&key).copied().map(format_quantity);
            message!(
                "{}: {key} {done} {} (before: {})",
                escaped(&entity.to_string()),
                format_quantity(value.unwrap_or_default()),
                was.as_deref().unwrap_or("none"),
            );
        }
        Ok(())
    }

    fn changes(&self) -> Vec<QuotaChange> {
        let value = |key| match key {
            QuotaKey::ProducerByteRate => self.producer_byte_rate,
            QuotaKey::ConsumerByteRate => self.consumer_byte_rate,
            QuotaKey::RequestPercentage => self.request_percentage,
            QuotaKey::ControllerMutationRate => self.controller_mutation_rate,
            QuotaKey::ConnectionCreationRate => self.connection_creation_rate,
        };
        let changes = QuotaKey::ALL.into_iter().filter_map(|key| {
            value(key).map(|value| QuotaChange {
                key: key.name().to_owned(),
                value: Some(value),
            })
        });
        changes.collect()
    }
}

/// The quotas for a client ID alone that a quota of the default user hides, as far as the change concerns either. Each comes
/// after the entity that hides it.
fn shadowed<'a>(
    all: &'a [EntityQuotas],
    entity: &'a QuotaEntityParts,
    changes: &'a [QuotaChange],
) -> Vec<(&'a QuotaEntityParts, &'a QuotaEntityParts, &'a str)> {
    let part = |it: &'a QuotaEntityParts, kind: EntityType| it.0.get(kind.name());
    let hides = |winner, loser| {
        let (own_id, other_id) = (
            part(winner, EntityType::ClientId),
            part(loser, EntityType::ClientId),
        );
        part(winner, EntityType::User) == Some(&None)
            && part(loser, EntityType::User).is_none()
            && other_id.is_some()
            && own_id.is_none_or(Option::is_none)
    };
    let pairs = changes.iter().flat_map(|change| {
        let others = all.iter().filter(|it| it.values.contains_key(&change.key));
        others.flat_map(|it| {
            [
                (entity, &it.entity, &*change.key),
                (&it.entity, entity, &*change.key),
            ]
        })
    });
    pairs
        .filter(|(winner, loser, _)| hides(*winner, *loser))
        .collect()
}
