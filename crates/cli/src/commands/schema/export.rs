//! `ottla schema export`.

use clap::Args;

use super::registry::RegistryArgs;
use crate::failure::CommandError;
use crate::output::Output;

/// Print every version of every subject with its schema ID, including soft-deleted versions, and all registry
/// settings
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla schema export > schemas.txt
  ottla schema export --registry https://broker-1:8081 --command-config admin.properties > schemas.txt")]
pub(crate) struct ExportSchemasArgs {
    #[command(flatten)]
    registry: RegistryArgs,
}

impl ExportSchemasArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let registry = self.registry.open().await?;
        let (mut output, mut written) = (Output::new(), Ok(()));
        let exported = registry.request("/_schemas", None, |piece| {
            written = output.bytes(piece);
            written.is_ok()
        });
        exported.await?;
        written?;
        Ok(output.finish()?)
    }
}
