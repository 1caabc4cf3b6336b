//! Errors of commands, and their exit statuses.

use std::fmt;
use std::io;
use std::process::ExitCode;

use ottla_client::ClientError;

use crate::escape::escaped;
use crate::message::print_lines;

/// Why a command failed.
#[derive(Debug)]
pub(crate) enum CommandError {
    /// Wrong usage. Exit status 2.
    Usage(String),
    /// The command failed. Exit status 1.
    Failed(String),
    /// Parts of the command failed, and have been reported already. Exit status 1.
    PartlyFailed,
    /// A broker has stopped after a write or sync failed, and has logged why. Exit status 74 (`EX_IOERR`), after which
    /// the systemd unit does not restart it.
    DiskFailed,
    /// The reader of the output has closed it, so there is nobody to report to. Exit status 0.
    OutputClosed,
    /// A dry run has said what it would do. Exit status 0.
    DryRunEnded,
}

impl CommandError {
    pub(crate) fn failed(what: impl fmt::Display) -> Self {
        CommandError::Failed(what.to_string())
    }

    /// Prints the reasons why a command was not begun.
    pub(crate) fn rejected(reasons: &[String]) -> Self {
        for reason in reasons {
            message!("ottla: {}", escaped(reason));
        }
        CommandError::Failed("nothing was changed".to_owned())
    }

    /// Prints the error and returns the exit status.
    pub(crate) fn report(self) -> ExitCode {
        match self {
            CommandError::OutputClosed | CommandError::DryRunEnded => ExitCode::SUCCESS,
            CommandError::PartlyFailed => ExitCode::from(1),
            CommandError::DiskFailed => ExitCode::from(74),
            CommandError::Failed(text) => {
                print_lines(&format!("ottla: {text}\n"));
                ExitCode::from(1)
            }
            CommandError::Usage(text) => {
                print_lines(&format!("ottla: {text}\n"));
                ExitCode::from(2)
            }
        }
    }
}

impl From<ClientError> for CommandError {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Security(error) => CommandError::Usage(error.to_string()),
            error => CommandError::Failed(escaped(&error.to_string())),
        }
    }
}

/// Only for errors of standard output: other IO errors are reported with their path.
impl From<io::Error> for CommandError {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::BrokenPipe {
            CommandError::OutputClosed
        } else {
            CommandError::Failed(format!("cannot write the output: {error}"))
        }
    }
}
