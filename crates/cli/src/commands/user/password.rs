//! `ottla user password`.

use std::path::PathBuf;

use clap::Args;
use ottla_client::admin::PasswordChange;
use serde_json::json;

use super::create::{IterationsArg, parse_name};
use super::password_source::read_password;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::permissions::require_security_admin;

/// Change a user's password, for all mechanisms that the user has
///
/// Users can change their own password without a permission. Connections that have already authenticated stay open.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla user password ann                          prompts for the new password
  ottla user password ann --password-file ann.txt
  pwgen 30 1 | ottla user password ann")]
pub(crate) struct ChangePasswordArgs {
    /// The user name, without the User: prefix
    #[arg(value_name = "NAME", value_parser = parse_name)]
    name: String,

    /// Read the password from this file; `-` reads standard input, or prompts on a terminal
    #[arg(long, value_name = "FILE", default_value = "-")]
    password_file: PathBuf,

    #[command(flatten)]
    iterations: IterationsArg,

    /// Check that the user exists, without changing the password
    #[arg(long)]
    dry_run: bool,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl ChangePasswordArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let password = read_password(&self.password_file, &self.name)?;
        let client = self.connect.client_without_settings().await?;
        if self.dry_run {
            require_security_admin(&client).await?;
        }
        let shown = escaped(&self.name);
        let user = client.admin().describe_scram_user(&self.name).await?;
        let user = user.ok_or_else(|| {
            CommandError::Failed(format!(
                "user {shown} does not exist: create the user with `ottla user create`"
            ))
        })?;
        if !self.dry_run {
            let iterations = self.iterations.get();
            client
                .admin()
                .change_password(
                    &user,
                    &PasswordChange::Set {
                        password,
                        iterations,
                    },
                )
                .await?;
        }
        let mechanisms: Vec<&str> = user.mechanisms.keys().map(|it| it.name()).collect();
        if self.json {
            let mut output = Output::new();
            output.json(&json!({
                "name": self.name,
                "mechanisms": mechanisms,
                "iterations": self.iterations.get(),
                "dry_run": self.dry_run,
            }))?;
            return Ok(output.finish()?);
        }
        let done = if self.dry_run {
            "would change"
        } else {
            "changed"
        };
        message!("{done} the password of {shown} ({})", mechanisms.join(", "));
        Ok(())
    }
}
