//! Runs commands of the program under test, and waits for conditions.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{Read, Seek, Write};
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::Value;

/// The limit of every wait. It is long, because the machine may be busy.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The program under test, without the developer's settings and profiles.
pub(crate) fn program() -> Command {
    let given = std::env::var_os("OTTLA_BIN");
    let path = given.map_or_else(|| env!("CARGO_BIN_EXE_ottla").into(), PathBuf::from);
    let mut command = Command::new(path);
    command.env_clear();
    command
}

/// A command that has not run yet.
pub(crate) struct Ottla {
    command: Command,
    input: String,
}

pub(crate) struct Finished {
    pub(crate) succeeded: bool,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Ottla {
    /// Splits the line into arguments at its spaces.
    pub(crate) fn new(line: &str) -> Ottla {
        let mut command = program();
        command.args(line.split(' '));
        let input = String::new();
        Ottla { command, input }
    }

    pub(crate) fn arg(mut self, argument: impl AsRef<OsStr>) -> Ottla {
        self.command.arg(argument);
        self
    }

    pub(crate) fn stdin(mut self, input: impl Into<String>) -> Ottla {
        self.input = input.into();
        self
    }

    pub(crate) fn succeed(self) -> Finished {
        let shown = format!("{:?}", self.command);
        let finished = self.run();
        assert!(finished.succeeded, "{shown} failed:\n{}", finished.stderr);
        finished
    }

    /// The streams are files, so neither process can block on a full pipe.
    pub(crate) fn run(mut self) -> Finished {
        let [mut input, stdout, stderr] = [(); 3].map(|()| tempfile::tempfile().unwrap());
        input.write_all(self.input.as_bytes()).unwrap();
        input.rewind().unwrap();
        self.command.stdin(input);
        self.command.stdout(stdout.try_clone().unwrap());
        self.command.stderr(stderr.try_clone().unwrap());
        let mut child = self.command.spawn().unwrap();
        let status = poll(|| child.try_wait().unwrap());
        if status.is_none() {
            child.kill().unwrap();
        }
        let succeeded = child.wait().unwrap().success();
        let [stdout, stderr] = [stdout, stderr].map(contents);
        assert!(
            status.is_some(),
            "{:?} did not end:\n{stderr}",
            self.command
        );
        Finished {
            succeeded,
            stdout,
            stderr,
        }
    }
}

impl Finished {
    pub(crate) fn lines(&self) -> Vec<&str> {
        self.stdout.lines().collect()
    }

    pub(crate) fn objects(&self) -> Vec<Value> {
        let parse = |line| serde_json::from_str(line).unwrap();
        self.stdout.lines().map(parse).collect()
    }
}

fn contents(mut file: File) -> String {
    let mut text = String::new();
    file.rewind().unwrap();
    file.read_to_string(&mut text).unwrap();
    text
}

/// Repeats the check until it returns a value, and fails the test if that takes too long.
pub(crate) fn until<T>(what: &str, check: impl FnMut() -> Option<T>) -> T {
    poll(check).unwrap_or_else(|| panic!("timed out waiting until {what}"))
}

fn poll<T>(mut check: impl FnMut() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let found = check();
        if found.is_some() || Instant::now() > deadline {
            return found;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
