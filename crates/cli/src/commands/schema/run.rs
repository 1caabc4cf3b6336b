//! The subcommands of `ottla schema`.

use clap::Subcommand;

use super::{delete, export, import, register, settings, show};
use crate::failure::CommandError;

/// Register, show, compare and delete schemas, or import and export a whole registry
///
/// These commands use the API of the Confluent Schema Registry, which every broker serves on its HTTP port.
#[derive(Debug, Subcommand)]
pub(crate) enum SchemaCommand {
    List(show::ListSchemasArgs),
    Get(show::GetSchemaArgs),
    Register(register::RegisterSchemaArgs),
    Check(register::CheckSchemaArgs),
    Diff(show::DiffSchemasArgs),
    Delete(delete::DeleteSchemaArgs),
    Compatibility(settings::CompatibilityArgs),
    Mode(settings::ModeArgs),
    Import(import::ImportSchemasArgs),
    Export(export::ExportSchemasArgs),
}

impl SchemaCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            SchemaCommand::List(list) => list.run().await,
            SchemaCommand::Get(get) => get.run().await,
            SchemaCommand::Register(register) => register.run().await,
            SchemaCommand::Check(check) => check.run().await,
            SchemaCommand::Diff(diff) => diff.run().await,
            SchemaCommand::Delete(delete) => delete.run().await,
            SchemaCommand::Compatibility(level) => level.run().await,
            SchemaCommand::Mode(mode) => mode.run().await,
            SchemaCommand::Import(import) => import.run().await,
            SchemaCommand::Export(export) => export.run().await,
        }
    }
}
