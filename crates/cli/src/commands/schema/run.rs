//! The subcommands of `ottla schema`.

use clap::Subcommand;

use super::export::ExportSchemasArgs;
use super::import::ImportSchemasArgs;
use crate::failure::CommandError;

/// Import or export a whole schema registry, preserving schema IDs
///
/// The files contain the records of the _schemas topic, in which Confluent Schema Registry and Karapace store
/// their state. Each line has a key and a value, separated by a tab. To manage individual schemas, use any schema
/// registry client.
#[derive(Debug, Subcommand)]
pub(crate) enum SchemaCommand {
    Import(ImportSchemasArgs),
    Export(ExportSchemasArgs),
}

impl SchemaCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            SchemaCommand::Import(import) => import.run().await,
            SchemaCommand::Export(export) => export.run().await,
        }
    }
}
