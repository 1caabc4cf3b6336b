//! `ottla user create`.

use std::num::NonZeroU32;
use std::path::PathBuf;

use clap::Args;
use ottla_client::admin::{PasswordChange, ScramAlteration};
use ottla_platform::seed::secret_bytes;
use ottla_security::sasl::{
    ITERATIONS_DEFAULT, ITERATIONS_MAX, ITERATIONS_MIN, Mechanism, Nonce, ScramMechanism,
};
use ottla_security::secret::Secret;
use serde_json::json;

use super::password_source::read_password;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::permissions::require_security_admin;

/// Create a user, with a given or a random password
///
/// A new user has no permissions until an ACL grants them; see `ottla acl create`. Brokers receive only a salted
/// hash, so the password cannot be read from them.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla user create ann                            prints a random password
  ottla user create ann --password-file -          prompts for a password
  ottla user create ann --password-file ann.txt
  ottla user create ann > ann.txt                  only the password goes to the file")]
pub(crate) struct CreateUserArgs {
    /// The user name, without the User: prefix
    #[arg(value_name = "NAME", value_parser = parse_name)]
    name: String,

    /// Read the password from this file; `-` reads standard input, or prompts on a terminal [default: a random
    /// password]
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,

    /// SCRAM-SHA-256 or SCRAM-SHA-512; may be repeated [default: both]
    #[arg(short, long, value_name = "MECHANISM", value_parser = parse_mechanism)]
    mechanism: Vec<ScramMechanism>,

    #[command(flatten)]
    iterations: IterationsArg,

    /// If the user exists, replace its password for these mechanisms instead of failing
    #[arg(long, requires = "password_file")]
    replace: bool,

    /// Only check whether the user could be created
    #[arg(long)]
    dry_run: bool,

    /// Print a JSON object, which includes the password if it was generated
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// How much work it is to try a password.
#[derive(Args, Debug)]
pub(super) struct IterationsArg {
    /// The number of SCRAM hash iterations; higher values slow down both password guessing and authentication
    #[arg(long, value_name = "COUNT", default_value_t = ITERATIONS_DEFAULT, value_parser = parse_iterations)]
    iterations: u32,
}

impl IterationsArg {
    pub(super) fn get(&self) -> NonZeroU32 {
        NonZeroU32::new(self.iterations).expect("the parser has checked it")
    }
}

fn parse_iterations(text: &str) -> Result<u32, String> {
    let number = text.parse().ok();
    let number = number.filter(|number| (ITERATIONS_MIN..=ITERATIONS_MAX).contains(number));
    number.ok_or_else(|| {
        format!("the iteration count must be from {ITERATIONS_MIN} to {ITERATIONS_MAX}")
    })
}

fn parse_mechanism(text: &str) -> Result<ScramMechanism, String> {
    match Mechanism::from_name(&text.to_ascii_uppercase()) {
        Some(Mechanism::Scram(mechanism)) => Ok(mechanism),
        _ => Err(format!(
            "the mechanism must be {}",
            ScramMechanism::ALL.map(ScramMechanism::name).join(" or ")
        )),
    }
}

/// ACLs name users with their type, passwords without.
pub(super) fn parse_name(text: &str) -> Result<String, String> {
    match text.strip_prefix("User:") {
        Some(name) => Err(format!("omit the User: prefix, and use {name}")),
        None if text.is_empty() => Err("a user name cannot be empty".to_owned()),
        None => Ok(text.to_owned()),
    }
}

impl CreateUserArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let given = self.password_file.as_ref();
        let given = given.map(|path| read_password(path, &self.name));
        let given = given.transpose()?;
        let client = self.connect.client_without_settings().await?;
        if self.dry_run {
            require_security_admin(&client).await?;
        }
        let users = client.admin().describe_scram_users().await?;
        let shown = escaped(&self.name);
        if !self.replace && users.iter().any(|user| user.name == self.name) {
            return Err(CommandError::Failed(format!(
                "user {shown} already exists: use `ottla user password` to change the password"
            )));
        }
        let mut mechanisms = self.mechanism.clone();
        if mechanisms.is_empty() {
            mechanisms = ScramMechanism::ALL.to_vec();
        }
        mechanisms.sort();
        mechanisms.dedup();
        let random = given.is_none().then(random_password);
        let password = given.or_else(|| random.clone());
        let password = password.expect("it is given or random");
        if !self.dry_run {
            let alterations = mechanisms.iter().map(|mechanism| ScramAlteration {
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
        // The password of a user that is not created is of no use.
        self.print(&mechanisms, random.filter(|_| !self.dry_run))
    }

    fn print(
        &self,
        mechanisms: &[ScramMechanism],
        random: Option<Secret>,
    ) -> Result<(), CommandError> {
        let names: Vec<&str> = mechanisms.iter().map(|it| it.name()).collect();
        let mut output = Output::new();
        if self.json {
            output.json(&json!({
                "name": self.name,
                "mechanisms": names,
                "iterations": self.iterations.get(),
                "password": random.as_ref().map(Secret::expose),
                "dry_run": self.dry_run,
            }))?;
            return Ok(output.finish()?);
        }
        let done = if self.dry_run {
            "would create"
        } else {
            "created"
        };
        let text = format!("{done} user {} ({})", escaped(&self.name), names.join(", "));
        match random {
            None => message!("{text}"),
            Some(password) => {
                message!("{text} with this password, which is not shown again:");
                output.line(password.expose())?;
            }
        }
        Ok(output.finish()?)
    }
}

/// 130 random bits, in letters and digits.
fn random_password() -> Secret {
    Secret::new(Nonce::from_random(secret_bytes()).as_str())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct CreateUserLine {
        #[command(flatten)]
        create: CreateUserArgs,
    }

    fn parse(line: &str) -> Result<CreateUserArgs, clap::Error> {
        CreateUserLine::try_parse_from(line.split(' ')).map(|line| line.create)
    }

    #[test]
    fn names_mechanisms_and_iterations_are_checked() {
        let create = parse("create ann -m scram-sha-256 --iterations 16384").unwrap();
        assert_eq!(create.mechanism, [ScramMechanism::Sha256]);
        assert_eq!(create.iterations.get().get(), 16_384);
        assert_eq!(parse("create ann").unwrap().iterations.get().get(), 4096);
        for wrong in [
            "create",
            "create User:ann",
            "create ann --mechanism PLAIN",
            "create ann --iterations 4095",
            "create ann --iterations 16385",
        ] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn random_passwords_are_long_and_differ() {
        let (one, other) = (random_password(), random_password());
        assert!(one.expose().len() >= 20);
        assert!(one != other);
    }
}
