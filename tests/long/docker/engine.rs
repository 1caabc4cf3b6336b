//! The Docker engine that runs the containers, and its client.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use ottla_tests::process::ChildProcess;
use ottla_tests::{Tool, wait};

const STARTS_WITHIN: Duration = Duration::from_secs(60);
/// Each check is a process of its own.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// It stops its containers first.
const STOPS_WITHIN: Duration = Duration::from_secs(60);
/// Docker's storage drivers, in order of preference. The second works on any file system.
const STORAGE_DRIVERS: [&str; 2] = ["overlay2", "vfs"];

pub(crate) struct TestEngine {
    docker: PathBuf,
    /// The address of the engine; `None` for the client's default.
    host: Option<String>,
    _own: Option<Daemon>,
}

impl TestEngine {
    /// The engine that the client uses by default, or a new one with its data in this directory.
    pub(crate) fn open(
        docker: PathBuf,
        data_directory: Option<&Path>,
    ) -> Result<TestEngine, String> {
        let Some(directory) = data_directory else {
            let engine = TestEngine {
                docker,
                host: None,
                _own: None,
            };
            return if engine.is_there() {
                Ok(engine)
            } else {
                Err("no Docker engine runs here".to_owned())
            };
        };
        let loopback = Tool::program("ip").args(["link", "set", "lo", "up"]).run();
        if loopback.code != Some(0) {
            return Err(format!(
                "cannot set up the loopback interface: {}",
                loopback.stderr.trim()
            ));
        }
        let mut why = String::new();
        for driver in STORAGE_DRIVERS {
            match Daemon::start(&docker, directory, driver) {
                Ok(engine) => return Ok(engine),
                Err(reason) => why = reason,
            }
        }
        Err(format!("dockerd does not start here: {why}"))
    }

    /// Fails if the engine cannot run containers: an empty one must get far enough to report a
    /// missing program.
    pub(crate) fn check(&self) -> Result<(), String> {
        const EMPTY_ARCHIVE: [u8; 1024] = [0; 1024];
        const NO_SUCH_PROGRAM: i32 = 127;
        let name = "ottla:nothing";
        let import = self.docker(&["import", "-", name]);
        import.stdin(EMPTY_ARCHIVE).run();
        let ran = self.docker(&["run", "--rm", name, "/nothing"]).run();
        self.docker(&["image", "rm", "--force", name]).run();
        let message = ran.stderr.lines().next().unwrap_or_default();
        match ran.code {
            Some(NO_SUCH_PROGRAM) => Ok(()),
            _ => Err(format!("cannot run a container: {message}")),
        }
    }

    /// The client, with these arguments.
    pub(crate) fn docker(&self, arguments: &[&str]) -> Tool {
        self.client(&self.docker).args(arguments)
    }

    /// Another client program of the engine.
    pub(crate) fn client(&self, program: &Path) -> Tool {
        let tool = Tool::program(program);
        match &self.host {
            Some(host) => tool.env("DOCKER_HOST", host),
            None => tool,
        }
    }

    pub(crate) fn program(&self) -> &Path {
        &self.docker
    }

    /// The output of `docker inspect` with this template, for an image or a container.
    pub(crate) fn inspect(&self, kind: &str, name: &str, template: &str) -> String {
        let inspected = self.docker(&[kind, "inspect", "--format", template, name]);
        inspected.succeed().stdout.trim().to_owned()
    }

    fn is_there(&self) -> bool {
        self.docker(&["info"]).run().code == Some(0)
    }
}

/// A `dockerd` process, which is shut down at the end.
struct Daemon {
    process: ChildProcess,
}

impl Daemon {
    fn start(docker: &Path, directory: &Path, driver: &str) -> Result<TestEngine, String> {
        let within = |name: &str| directory.join(name);
        let host = format!("unix://{}", within("docker.sock").display());
        let mut command = Command::new("dockerd");
        command
            .args(["--storage-driver", driver, "--host", &host])
            .arg("--data-root")
            .arg(within("data"))
            .arg("--exec-root")
            .arg(within("run"))
            .arg("--pidfile")
            .arg(within("docker.pid"));
        let log = within(&format!("{driver}.log"));
        let process = ChildProcess::spawn(&mut command, &log)
            .map_err(|error| format!("cannot run dockerd: {error}"))?;
        let mut engine = TestEngine {
            docker: docker.to_path_buf(),
            host: Some(host),
            _own: None,
        };
        let mut daemon = Daemon { process };
        let outcome = wait::poll_at(POLL_INTERVAL, STARTS_WITHIN, || {
            match daemon.process.ended() {
                Some(_) => Some(false),
                None => engine.is_there().then_some(true),
            }
        });
        if outcome == Some(true) {
            engine._own = Some(daemon);
            return Ok(engine);
        }
        let log = daemon.process.log();
        Err(log
            .lines()
            .next_back()
            .unwrap_or("it logged nothing")
            .to_owned())
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        self.process.terminate();
        if self.process.wait(STOPS_WITHIN).is_none() {
            eprintln!("dockerd did not stop within {STOPS_WITHIN:?}");
        }
    }
}
