//! `ottla user password`.

use std::path::PathBuf;

use clap::Args;
use ottla_client::admin::{PasswordChange, ScramAlteration};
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
/// Connections that have already authenticated stay open.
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
        let users = client.admin().describe_scram_users().await?;
        let shown = escaped(&self.name);
        let user = users.into_iter().find(|user| user.name == self.name);
        let user = user.ok_or_else(|| {
            CommandError::Failed(format!(
                "user {shown} does not exist: create the user with `ottla user create`"
            ))
        })?;
        if !self.dry_run {
            // An old password for another mechanism would stay valid.
            let alterations = user.mechanisms.keys().map(|mechanism| ScramAlteration {
                user: self.name.clone(),
                mechanism: *mechanism,
                password: PasswordChange::Set {
                    password: password.clone(),
                    iterations: self.iterations.get(),
                },
            });
            let alterations: Vec<ScramAlteration> = alterations.collect();
            let outcomes = client.admin().alter_scram_users(&alterations).await?;
            outcomes.into_values().collect::<Result<(), _>>()?;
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
