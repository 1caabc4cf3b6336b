//! `cargo xtask ecosystem`: runs Debezium, Flink, Spark and other programs against three brokers. Not part of CI.
//!
//! This file has only the command line; the program is in `tests/compat/ecosystem`.

use clap::Args;

use crate::shell::{self, CommandResult};

#[derive(Args)]
pub(crate) struct EcosystemArgs {
    /// The programs to run; by default, all
    names: Vec<String>,
    /// Only print the names of the programs
    #[arg(long)]
    list: bool,
}

/// Builds the broker for release, unless `OTTLA_BIN` names one.
pub(crate) fn run(arguments: &EcosystemArgs) -> CommandResult {
    let python = shell::find_program("python3")
        .ok_or("python3 is missing. On Debian, run: apt-get install python3-venv")?;
    let mut command = shell::command(python);
    command
        .arg("tests/compat/ecosystem/main.py")
        .args(&arguments.names)
        .env("PYTHONDONTWRITEBYTECODE", "1");
    if arguments.list {
        command.arg("--list");
    } else {
        command.env("OTTLA_BIN", shell::broker_under_test()?);
    }
    shell::run(&mut command)
}
