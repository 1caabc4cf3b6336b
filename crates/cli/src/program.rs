//! The program from its arguments to its exit code.

use std::process::ExitCode;

use crate::arguments::{OttlaArgs, OttlaCommand};
use crate::commands::kafka_tools;
use crate::{commands, profiles};

pub fn run() -> ExitCode {
    ottla_platform::process::avoid_name_service_modules();
    let result = kafka_tools::run_if_named().unwrap_or_else(|| {
        let arguments = OttlaArgs::parse_or_exit();
        profiles::choose(arguments.profile);
        // Other files that this program writes may contain records or secrets.
        if !matches!(arguments.command, OttlaCommand::Man(_)) {
            ottla_platform::process::close_new_files_to_others();
        }
        commands::run(arguments.command)
    });
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => failure.report(),
    }
}
