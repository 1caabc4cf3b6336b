//! Runs the Java cases one at a time, in a JVM that is started once.
//!
//! The other side, with the format of its lines, is `tests/compat/java/Main.java`.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use crate::compat::Toolchain;

/// The time limit of a case.
const CASE_MAX: Duration = Duration::from_secs(120);

/// A JVM that reads names of cases from stdin and runs them.
pub struct JavaCaseRunner {
    child: Child,
    names: ChildStdin,
    results: Receiver<String>,
}

impl JavaCaseRunner {
    /// Starts the JVM with this bootstrap server.
    pub fn start(bootstrap: &str) -> Result<JavaCaseRunner, String> {
        let mut child = main_class()?
            .arg(bootstrap)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .map_err(|error| format!("cannot run java: {error}"))?;
        let names = child.stdin.take().expect("stdin is piped");
        let stdout = child.stdout.take().expect("stdout is piped");
        let (sender, results) = channel();
        std::thread::spawn(move || {
            for line in BufReader::new(stdout).lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    break; // the receiver is gone
                }
            }
        });
        Ok(JavaCaseRunner {
            child,
            names,
            results,
        })
    }

    /// Runs a case, and fails the test if the case fails.
    pub fn run(&mut self, name: &str) {
        writeln!(self.names, "{name}").expect("the JVM is running");
        let mut result = self.results.recv_timeout(CASE_MAX);
        while let Some(note) = result.as_ref().ok().and_then(|it| it.strip_prefix("NOTE ")) {
            eprintln!("{note}");
            result = self.results.recv_timeout(CASE_MAX);
        }
        match result {
            Ok(result) if result == format!("PASS {name}") => {}
            Ok(result) => panic!("{}", result.replace("\\n", "\n")),
            Err(RecvTimeoutError::Timeout) => panic!("{name} has not ended after {CASE_MAX:?}"),
            Err(RecvTimeoutError::Disconnected) => panic!("the JVM ended during {name}"),
        }
    }
}

impl Drop for JavaCaseRunner {
    fn drop(&mut self) {
        self.child.kill().ok(); // it may have ended by itself
        self.child.wait().ok();
    }
}

/// The names of all cases that need one broker.
pub fn case_names() -> Result<Vec<String>, String> {
    list("--list")
}

/// The names of all cases that need several brokers in racks.
pub fn rack_case_names() -> Result<Vec<String>, String> {
    list("--list-racks")
}

fn list(which: &str) -> Result<Vec<String>, String> {
    let output = main_class()?
        .arg(which)
        .output()
        .map_err(|error| format!("cannot run java: {error}"))?;
    let names = String::from_utf8_lossy(&output.stdout);
    Ok(names.lines().map(str::to_owned).collect())
}

fn main_class() -> Result<Command, String> {
    let toolchain = Toolchain::find_with_suites()?;
    let options = ["-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];
    Ok(toolchain.java(toolchain.suites_classpath(), &options, "Main"))
}
