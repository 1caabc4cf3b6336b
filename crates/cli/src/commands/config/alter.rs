//! `ottla config alter`.

use clap::{ArgGroup, Args};
use ottla_client::Client;
use ottla_client::admin::{AlterConfigOp, ConfigEffect, ConfigOperation, ConfigResource};
use ottla_protocol::extensions::jobs::EXPECTED_OFFSETS;
use serde_json::json;

use super::resource::{ConfigResourceArgs, connect_for};
use crate::commands::function::placement::require_java_placement;
use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::properties::{Property, parse_config, suggest_topic_configs};
use crate::quantities::counted;

/// Change configs atomically: either all changes are applied, or none
///
/// The command prints the old and the new values. It asks for confirmation if the new ones let the brokers delete records at once.
#[derive(Args, Debug)]
#[command(
    group = ArgGroup::new("changes").required(true).multiple(true),
    after_help = "\
Examples:
  ottla config alter topic orders --set retention.ms=86400000 --unset segment.bytes
  ottla config alter topic orders --append cleanup.policy=compact --dry-run
  ottla config alter broker --default --set log.retention.ms=604800000
  ottla config alter broker-logger 1 --set ottla_broker=DEBUG")]
pub(crate) struct AlterConfigArgs {
    #[command(flatten)]
    resource: ConfigResourceArgs,

    /// Set a config to this value, which may have a unit such as 7d or 1G; may be repeated
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = parse_config, group = "changes")]
    set: Vec<Property>,

    /// Remove a config, so that its default applies; may be repeated
    #[arg(short, long, value_name = "NAME", group = "changes")]
    unset: Vec<String>,

    /// Add a value to a list-type config; may be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_config, group = "changes")]
    append: Vec<Property>,

    /// Remove a value from a list-type config; may be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_config, group = "changes")]
    subtract: Vec<Property>,

    /// Validate and show the changes without applying them
    #[arg(long)]
    dry_run: bool,

    /// Print the result as a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl AlterConfigArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let resource = self.resource.resolve()?;
        let changes = self.changes();
        let client = connect_for(&self.connect, &resource).await?;
        let admin = client.admin();
        if let ConfigResource::Topic(topic) = &resource
            && (self.set.iter())
                .any(|it| it.0 == EXPECTED_OFFSETS && !it.1.eq_ignore_ascii_case("false"))
        {
            require_java_placement(&client, topic).await?;
        }
        let alter = async |is_dry_run| {
            let altered = admin.alter_configs(&resource, &changes, is_dry_run).await;
            if altered.is_err() && matches!(resource, ConfigResource::Topic(_)) {
                suggest_topic_configs(changes.iter().map(|it| &it.name));
            }
            altered
        };
        alter(true).await?;
        let effects = admin.config_effects(&resource, &changes).await?;
        effects
            .iter()
            .for_each(|it| message!("{}", escaped(&it.to_string())));
        if matches!(resource, ConfigResource::Topic(_)) {
            suggest_topic_configs(
                effects
                    .iter()
                    .filter(|it| it.was_not_set)
                    .map(|it| &it.name),
            );
        }
        self.warn_of_loss(&client, &resource, &effects).await?;
        if !self.dry_run {
            alter(false).await?;
        }
        self.report(&resource, &effects)
    }

    async fn warn_of_loss(
        &self,
        client: &Client,
        resource: &ConfigResource,
        effects: &[ConfigEffect],
    ) -> Result<(), CommandError> {
        let now_ms = ottla_platform::clock::system().now_ms();
        let Some(warning) = client.admin().loss_warning(resource, effects, now_ms).await else {
            return Ok(());
        };
        message!("{}", escaped(&warning));
        if self.dry_run {
            return Ok(());
        }
        self.confirm
            .ask_on_cluster(client, &format!("change {resource} and lose these records"))
    }

    fn report(
        &self,
        resource: &ConfigResource,
        effects: &[ConfigEffect],
    ) -> Result<(), CommandError> {
        let made = || effects.iter().filter(|it| !it.was_not_set);
        if self.json {
            let mut output = Output::new();
            output.json(&json!({
                "resource": resource.to_string(),
                "changed": Vec::from_iter(made().map(|it| &it.name)),
                "values": Vec::from_iter(made().map(|it| json!({"name": it.name, "old": it.old, "new": it.new}))),
                "dry_run": self.dry_run,
            }))?;
            return Ok(output.finish()?);
        }
        let count = counted(made().count(), "change");
        if self.dry_run {
            message!("{resource}: {count} would be made");
        } else {
            message!("{resource}: {count} made");
        }
        Ok(())
    }

    fn changes(&self) -> Vec<AlterConfigOp> {
        let with = |properties: &[Property], operation: fn(String) -> ConfigOperation| {
            let changes = properties.iter().map(|(name, value)| AlterConfigOp {
                name: name.clone(),
                operation: operation(value.clone()),
            });
            changes.collect::<Vec<AlterConfigOp>>()
        };
        let unset = self.unset.iter().map(|name| AlterConfigOp {
            name: name.clone(),
            operation: ConfigOperation::Unset,
        });
        let mut changes = with(&self.set, ConfigOperation::Set);
        changes.extend(unset);
        changes.extend(with(&self.append, ConfigOperation::Append));
        changes.extend(with(&self.subtract, ConfigOperation::Subtract));
        changes
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct AlterConfigLine {
        #[command(flatten)]
        alter: AlterConfigArgs,
    }

    fn parse(line: &str) -> Result<AlterConfigArgs, clap::Error> {
        let line = format!("alter {line}");
        AlterConfigLine::try_parse_from(line.split_whitespace()).map(|line| line.alter)
    }

    #[test]
    fn changes_of_each_kind_are_taken() {
        let line = "topic t --set a=1 -s b=x=y --unset c --append d=2 --subtract e=3 --dry-run";
        let alter = parse(line).unwrap();
        let operations: Vec<ConfigOperation> = alter
            .changes()
            .into_iter()
            .map(|change| change.operation)
            .collect();
        let expected = [
            ConfigOperation::Set("1".to_owned()),
            ConfigOperation::Set("x=y".to_owned()),
            ConfigOperation::Unset,
            ConfigOperation::Append("2".to_owned()),
            ConfigOperation::Subtract("3".to_owned()),
        ];
        assert_eq!(operations, expected);
        assert!(alter.dry_run);
    }

    #[test]
    fn something_has_to_change() {
        for line in ["topic t", "topic t --set a", "topic --set a=1"] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
