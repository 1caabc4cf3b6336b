//! Runs an external tool with a time limit, and checks its output.

use std::ffi::OsStr;
use std::io::{self, Read, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread::JoinHandle;
use std::time::Duration;

use crate::archive;
use crate::compat::Toolchain;
use crate::process::ChildProcess;
use crate::wait;

/// Longer than any tool needs on a slow and busy machine.
const WITHIN: Duration = Duration::from_secs(120);
/// The tools end before a JVM would have optimised them, and should use little memory.
const JVM: &[&str] = &[
    "-Xmx256m",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-XX:CompileThresholdScaling=10",
];

pub struct Tool {
    command: Command,
    stdin: Vec<u8>,
    time_limit: Duration,
}

/// The result of a tool that has ended by itself.
#[derive(Debug)]
pub struct ToolOutput {
    /// The exit code; `None` if a signal ended the tool.
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
    shown: String,
}

impl Tool {
    /// A program on PATH.
    pub fn program(name: impl AsRef<OsStr>) -> Tool {
        let mut command = Command::new(name);
        // Cargo lists what build scripts made there: kcat would load our librdkafka, which has no TLS.
        command.env_remove("LD_LIBRARY_PATH");
        Tool::from(command)
    }

    /// One of Kafka's own tools, by its class.
    pub fn kafka(class: &str) -> Tool {
        let toolchain = Toolchain::find().expect("the suite states that it needs Kafka's jars");
        let archive = archive::options(&toolchain, JVM);
        let archive = archive.iter().map(String::as_str);
        let options: Vec<&str> = JVM.iter().copied().chain(archive).collect();
        Tool::from(toolchain.java(toolchain.tools_classpath(), &options, class))
    }

    /// One of the Java test programs.
    pub fn java(class: &str) -> Tool {
        let toolchain = Toolchain::find_with_suites()
            .expect("the suite states that it needs our Java programs");
        Tool::from(toolchain.java(toolchain.suites_classpath(), &["-Xmx512m"], class))
    }

    pub fn arg(mut self, argument: impl AsRef<OsStr>) -> Tool {
        self.command.arg(argument);
        self
    }

    pub fn args<S: AsRef<OsStr>>(mut self, arguments: impl IntoIterator<Item = S>) -> Tool {
        self.command.args(arguments);
        self
    }

    pub fn env(mut self, name: &str, value: impl AsRef<OsStr>) -> Tool {
        self.command.env(name, value);
        self
    }

    /// The input on stdin; empty by default.
    pub fn stdin(mut self, input: impl Into<Vec<u8>>) -> Tool {
        self.stdin = input.into();
        self
    }

    /// Changes the time limit.
    pub fn within(mut self, within: Duration) -> Tool {
        self.time_limit = within;
        self
    }

    /// Starts the tool in the background, with its output in `log` and an empty stdin.
    ///
    /// # Errors
    /// The tool cannot be started.
    pub fn spawn(mut self, log: &Path) -> io::Result<ChildProcess> {
        ChildProcess::spawn(self.command.stdin(Stdio::null()), log)
    }

    /// Runs the tool to its end. If it exceeds its time limit, it is killed and the test fails.
    pub fn run(mut self) -> ToolOutput {
        let shown = format!("{:?}", self.command);
        let mut child = self
            .command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap_or_else(|error| panic!("cannot run {shown}: {error}"));
        let mut stdin = child.stdin.take().expect("stdin is piped");
        let input = std::mem::take(&mut self.stdin);
        let feeder = std::thread::spawn(move || stdin.write_all(&input).ok());
        let stdout = collect(child.stdout.take().expect("stdout is piped"));
        let stderr = collect(child.stderr.take().expect("stderr is piped"));
        let status = wait::poll(self.time_limit, || child.try_wait().ok().flatten());
        if status.is_none() {
            child.kill().ok(); // it may end at this very moment
            child.wait().ok();
        }
        feeder.join().expect("feeding a tool does not panic");
        let finished = ToolOutput {
            code: status.and_then(|status| status.code()),
            stdout: stdout.join().expect("reading from a tool does not panic"),
            stderr: stderr.join().expect("reading from a tool does not panic"),
            shown,
        };
        assert!(
            status.is_some(),
            "not ended after {:?}: {finished}",
            self.time_limit
        );
        wait::note_seen(&finished);
        finished
    }

    /// Runs the tool and expects exit code 0.
    pub fn succeed(self) -> ToolOutput {
        let finished = self.run();
        assert_eq!(finished.code, Some(0), "{finished}");
        finished
    }

    /// Runs the tool and expects exit code 1.
    pub fn fail(self) -> ToolOutput {
        let finished = self.run();
        assert_eq!(finished.code, Some(1), "{finished}");
        finished
    }
}

impl From<Command> for Tool {
    fn from(command: Command) -> Tool {
        Tool {
            command,
            stdin: Vec::new(),
            time_limit: WITHIN,
        }
    }
}

impl ToolOutput {
    /// The lines of stdout, trimmed and without empty ones.
    pub fn lines(&self) -> Vec<&str> {
        self.stdout
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty())
            .collect()
    }

    /// Fails unless stdout contains this text.
    pub fn expect_text(&self, text: &str) -> &ToolOutput {
        assert!(self.stdout.contains(text), "stdout lacks {text:?}: {self}");
        self
    }

    /// Fails unless stderr contains this text.
    pub fn expect_error_text(&self, text: &str) -> &ToolOutput {
        assert!(self.stderr.contains(text), "stderr lacks {text:?}: {self}");
        self
    }

    /// Fails unless stderr has this exception of Kafka's, with this detail in its message. The rest
    /// of the message may differ between brokers.
    pub fn expect_exception(&self, exception: &str, detail: &str) -> &ToolOutput {
        let message = self
            .stderr
            .split_once(&format!("errors.{exception}: "))
            .map(|(_, message)| message);
        assert!(
            message.is_some_and(|message| message.contains(detail)),
            "stderr lacks {exception} about {detail:?}: {self}"
        );
        self
    }

    /// Fails unless stdout has exactly these lines, trimmed and without empty ones.
    pub fn expect_lines(&self, lines: &[&str]) -> &ToolOutput {
        assert_eq!(self.lines(), lines, "{self}");
        self
    }
}

impl std::fmt::Display for ToolOutput {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let ToolOutput {
            code,
            stdout,
            stderr,
            shown,
        } = self;
        write!(
            formatter,
            "{shown}\nexit code {code:?}\n--- stdout\n{stdout}\n--- stderr\n{stderr}\n---"
        )
    }
}

fn collect(mut from: impl Read + Send + 'static) -> JoinHandle<String> {
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        from.read_to_end(&mut bytes).ok(); // the output up to an error is enough
        String::from_utf8_lossy(&bytes).into_owned()
    })
}
