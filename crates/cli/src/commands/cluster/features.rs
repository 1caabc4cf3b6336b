//! `ottla cluster features` and `ottla cluster set-feature`.

use clap::Args;
use serde_json::json;

use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::output::Output;
use crate::table;

/// List the cluster's features with their current and supported levels
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla cluster features")]
pub(crate) struct FeaturesArgs {
    /// Print a JSON object for each feature
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Turn a feature on or off, once all brokers support it
///
/// While a feature is enabled, brokers whose version does not support it cannot join the cluster.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla cluster set-feature group.version 1      enable the consumer group protocol
  ottla cluster set-feature streams.version 1    enable the streams group protocol")]
pub(crate) struct SetFeatureArgs {
    /// The feature, as `ottla cluster features` lists it
    #[arg(value_name = "FEATURE")]
    name: String,

    /// The new feature level; 0 disables the feature
    #[arg(value_name = "LEVEL")]
    level: i16,

    /// Allow a lower level than the current one; clients that use the feature then fail
    #[arg(long)]
    downgrade: bool,

    /// Validate the change without applying it
    #[arg(long)]
    dry_run: bool,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl FeaturesArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let mut output = Output::new();
        let mut rows = Vec::new();
        for feature in client.admin().describe_features().await? {
            let (min, max) = feature.supported;
            if self.json {
                output.json(
                    &json!({"name": feature.name, "level": feature.level, "min": min, "max": max}),
                )?;
            } else {
                rows.push(vec![
                    feature.name,
                    feature.level.to_string(),
                    format!("{min} to {max}"),
                ]);
            }
        }
        if !rows.is_empty() {
            for line in table::lines(&["FEATURE", "LEVEL", "SUPPORTED"], &rows) {
                output.line(&line)?;
            }
        }
        Ok(output.finish()?)
    }
}

impl SetFeatureArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let (name, level) = (&self.name, self.level);
        let features = client.admin().describe_features().await?;
        let Some(feature) = features.iter().find(|it| it.name == *name) else {
            let known: Vec<&str> = features.iter().map(|it| it.name.as_str()).collect();
            let known = known.join(", ");
            return Err(CommandError::failed(format!(
                "unknown feature {name}; the broker supports {known}"
            )));
        };
        let is_downgrade = level < feature.level;
        if is_downgrade && !self.downgrade {
            let current = feature.level;
            return Err(CommandError::failed(format!(
                "{name} is at level {current}: add --downgrade to lower it"
            )));
        }
        client
            .admin()
            .set_feature(name, level, is_downgrade, self.dry_run)
            .await?;
        let mut output = Output::new();
        if self.json {
            output.json(&json!({"name": name, "level": level, "dry_run": self.dry_run}))?
        } else if self.dry_run {
            message!("would set {name} to level {level}")
        } else {
            message!("{name} is now at level {level}")
        }
        Ok(output.finish()?)
    }
}
