//! `ottla topic alter`: adds partitions.

use clap::Args;
use ottla_client::admin::NewPartitions;
use serde_json::json;

use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;

/// Add partitions to topics
///
/// After you add partitions, new records may go to a different partition than earlier records with the same key.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla topic alter orders --partitions 12")]
pub(crate) struct AlterTopicArgs {
    /// The topic names
    #[arg(required = true, value_name = "TOPIC")]
    names: Vec<String>,

    /// The new total number of partitions; the number cannot be reduced
    #[arg(short, long, value_name = "COUNT", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: i32,

    /// Validate the request without adding partitions
    #[arg(long)]
    validate_only: bool,

    /// Print one JSON object per topic
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl AlterTopicArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let wanted = self.names.iter().map(|name| NewPartitions {
            topic: name.clone(),
            total: self.partitions,
            assignments: Vec::new(),
        });
        let wanted: Vec<NewPartitions> = wanted.collect();
        let outcomes = client
            .admin()
            .create_partitions(&wanted, self.validate_only)
            .await?;
        let mut output = Output::new();
        let outcomes = self
            .names
            .iter()
            .zip(outcomes)
            .map(|(name, outcome)| outcome.map(|()| name));
        report_each(outcomes, |name| {
            if self.json {
                let object = json!({"name": name, "partitions": self.partitions, "validate_only": self.validate_only});
                output.json(&object)?;
            } else if self.validate_only {
                eprintln!("topic {name} would have {} partitions", self.partitions);
            } else {
                eprintln!("topic {name} now has {} partitions", self.partitions);
            }
            Ok(())
        })?;
        Ok(output.finish()?)
    }
}
