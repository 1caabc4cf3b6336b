//! `ottla cluster secret`.

use std::fmt::Write as _;

use clap::Args;
use ottla_platform::seed::secret_bytes;

use crate::failure::CommandError;
use crate::output::Output;

/// Print a new random secret for ottla.peer.secret
#[derive(Args, Debug)]
#[command(after_help = "\
Brokers authenticate each other with this secret, so set the same value on every broker.
This command does not send or store the secret.

Examples:
  ottla cluster secret
  echo \"ottla.peer.secret=$(ottla cluster secret)\" >> server.properties")]
pub(crate) struct SecretArgs {}

impl SecretArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        let mut secret = String::new();
        for byte in secret_bytes::<32>() {
            write!(secret, "{byte:02x}").expect("a string takes everything");
        }
        let mut output = Output::new();
        output.line(&secret)?;
        output.finish()?;
        Ok(())
    }
}
