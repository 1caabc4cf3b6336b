//! `ottla cluster secret`.

use clap::Args;
use ottla_config::generate_peer_secret;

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
        let mut output = Output::new();
        output.line(generate_peer_secret().expose())?;
        output.finish()?;
        Ok(())
    }
}
