//! The program from its arguments to its exit code.

use std::process::ExitCode;

use crate::commands::kafka_tools;
use crate::{arguments::OttlaArgs, commands, profiles};

pub fn run() -> ExitCode {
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
