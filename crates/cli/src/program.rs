//! The program from its arguments to its exit code.

use std::process::ExitCode;

use crate::commands::kafka_tools;
use crate::{arguments::OttlaArgs, commands, profiles};

pub fn run() -> ExitCode {
    // Most files that this program writes contain records or secrets.
    ottla_platform::process::close_new_files_to_others();
    let result = kafka_tools::run_if_named().unwrap_or_else(|| {
        let arguments = OttlaArgs::parse_or_exit();
        profiles::choose(arguments.profile);
        commands::run(arguments.command)
    });
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => failure.report(),
    }
}
