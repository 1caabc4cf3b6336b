//! Starts the brokers of a local cluster, and waits for them.
//!
//! A broker stops when its standard input ends, so none outlives this command, however the command ends.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use ottla_client::Address;
use ottla_security::secret::Secret;
use tokio::time::{sleep, timeout};

use crate::commands::health;
use crate::failure::CommandError;

pub(super) const HOST: &str = "127.0.0.1";
const READY_POLL_INTERVAL: Duration = Duration::from_millis(5);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// How much of a broker's log is shown if it does not start.
const LOG_BYTES_MAX: u64 = 4096;
const LOG_LINES_MAX: usize = 5;
/// The program begins its final error message with this.
const ERROR_PREFIX: &str = "ottla: ";

/// The ports of one broker.
#[derive(Clone, Copy)]
pub(super) struct Ports {
    pub(super) clients: u16,
    /// With 0, the broker chooses a port, and joins no other broker.
    pub(super) peers: u16,
    pub(super) http: u16,
}

/// What is needed to start each broker of a cluster.
pub(super) struct ClusterPlan {
    pub(super) data: PathBuf,
    /// In the order of the brokers' IDs, which begin with 1.
    pub(super) ports: Vec<Ports>,
    /// Each is `KEY=VALUE`.
    pub(super) settings: Vec<String>,
    /// The environment variables that the brokers do not inherit.
    pub(super) hidden_variables: Vec<OsString>,
    /// The brokers need it if the settings enable authentication or ACLs.
    pub(super) peer_secret: Secret,
}

pub(super) struct DevBroker {
    pub(super) id: usize,
    pub(super) ports: Ports,
    pub(super) log: PathBuf,
    /// Where this start's lines begin in the log.
    log_start: u64,
    pub(super) process: Child,
}

pub(super) fn address(port: u16) -> String {
    format!("{HOST}:{port}")
}

impl Ports {
    pub(super) fn http_url(self) -> String {
        format!("http://{}", address(self.http))
    }
}

impl ClusterPlan {
    pub(super) fn directory(&self, id: usize) -> PathBuf {
        self.data.join(format!("broker-{id}"))
    }

    pub(super) fn bootstrap_servers(&self) -> String {
        Vec::from_iter(self.ports.iter().map(|it| address(it.clients))).join(",")
    }

    pub(super) fn start(&self, id: usize) -> Result<DevBroker, CommandError> {
        if self.data.to_string_lossy().contains(',') {
            return Err(CommandError::Failed(format!(
                "cannot keep data in {}, because log.dirs takes a comma to separate directories: choose a path without one, \
                 with --data or, for a temporary cluster, with TMPDIR",
                self.data.display()
            )));
        }
        self.spawn(id).map_err(|error| {
            CommandError::Failed(format!(
                "cannot start broker {id} in {}: {error}",
                self.data.display()
            ))
        })
    }

    fn spawn(&self, id: usize) -> io::Result<DevBroker> {
        fs::create_dir_all(&self.data)?;
        let (ports, log) = (self.ports[id - 1], self.directory(id).with_extension("log"));
        let file = File::options().create(true).append(true).open(&log)?;
        let log_start = file.metadata()?.len();
        let seeds = Vec::from_iter(self.ports.iter().map(|it| address(it.peers)));
        let mut command = Command::new(std::env::current_exe()?);
        for name in &self.hidden_variables {
            command.env_remove(name);
        }
        let process = command
            .env("OTTLA_PEER_SECRET", self.peer_secret.expose())
            .args(["serve", "--stop-at-end-of-input"])
            .args(["--node-id", &id.to_string()])
            .args(["--listen", &address(ports.clients)])
            .args(["--advertise", &address(ports.clients)])
            .args(["--peer-listen", &address(ports.peers)])
            .args((ports.peers != 0).then(|| format!("--join={}", seeds.join(","))))
            .args(["--http", &address(ports.http), "--data"])
            .arg(self.directory(id))
            .args(self.settings.iter().map(|it| format!("--set={it}")))
            .stdin(Stdio::piped())
            .stdout(file.try_clone()?)
            .stderr(file)
            // Ctrl-C reaches only this command. A broker would take the end of its input for a second signal.
            .process_group(0)
            .spawn()?;
        Ok(DevBroker {
            id,
            ports,
            log,
            log_start,
            process,
        })
    }
}

impl DevBroker {
    pub(super) fn has_exited(&mut self) -> bool {
        !matches!(self.process.try_wait(), Ok(None))
    }

    /// Returns when the process has ended.
    pub(super) fn kill(&mut self) {
        // A broker that has ended meanwhile cannot be killed, which is as good.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }

    /// Whether it serves clients, and tells them of at least this many brokers.
    async fn is_ready(&self, brokers: usize) -> bool {
        let probe = async {
            let clients = Address::new(HOST, self.ports.clients);
            // A listener that requires authentication lists nothing, so only its readiness counts.
            health::is_ready(&Address::new(HOST, self.ports.http)).await
                && (brokers == 1
                    || health::listed_brokers(&clients, PROBE_TIMEOUT / 2)
                        .await
                        .is_none_or(|it| it >= brokers))
        };
        timeout(PROBE_TIMEOUT, probe).await == Ok(true)
    }

    /// Its error message, or else the last lines of its log.
    fn last_words(&self) -> String {
        let text = end_of_log(&self.log, self.log_start).unwrap_or_default();
        let lines = Vec::from_iter(text.lines());
        match lines.iter().rposition(|it| it.starts_with(ERROR_PREFIX)) {
            Some(first) => lines[first..].join("\n")[ERROR_PREFIX.len()..].to_owned(),
            None => format!(
                "its log ends with:\n{}",
                lines[lines.len().saturating_sub(LOG_LINES_MAX)..].join("\n")
            ),
        }
    }

    /// Runs `ottla apply` against this broker. The command gets none of the user's variables, which could name another cluster.
    pub(super) async fn apply(&self, files: &[String]) -> Result<(), CommandError> {
        let failed = |error| CommandError::Failed(format!("cannot run ottla apply: {error}"));
        let output = tokio::process::Command::new(std::env::current_exe().map_err(failed)?)
            .args(["apply", "--yes", "-b", &address(self.ports.clients)])
            .args(["--registry", &self.ports.http_url(), "--"])
            .args(files)
            .env_clear()
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .output()
            .await
            .map_err(failed)?;
        if output.status.success() {
            return Ok(());
        }
        let errors = String::from_utf8_lossy(&output.stderr);
        let lines = errors
            .lines()
            .map(|it| it.strip_prefix(ERROR_PREFIX).unwrap_or(it));
        Err(CommandError::Failed(format!(
            "cannot apply {}: {}",
            files.join(", "),
            Vec::from_iter(lines).join("\n")
        )))
    }
}

/// Fails as soon as one of the brokers exits, or when `limit` has passed.
pub(super) async fn wait_until_ready(
    brokers: &mut [&mut DevBroker],
    limit: Duration,
) -> Result<(), CommandError> {
    let (begun, mut reported, mut ready) = (Instant::now(), Instant::now(), 0);
    while ready < brokers.len() {
        for broker in brokers.iter_mut() {
            if broker.has_exited() {
                return Err(CommandError::Failed(format!(
                    "broker {} did not start: {}",
                    broker.id,
                    broker.last_words()
                )));
            }
        }
        let broker = &brokers[ready];
        if broker.is_ready(brokers.len()).await {
            ready += 1;
            continue;
        }
        if begun.elapsed() > limit {
            return Err(CommandError::Failed(format!(
                "broker {} is not ready after {} seconds; {}",
                broker.id,
                limit.as_secs(),
                broker.last_words()
            )));
        }
        if reported.elapsed() > PROGRESS_INTERVAL {
            reported = Instant::now();
            message!(
                "Waiting for broker {}; see {}",
                broker.id,
                broker.log.display()
            );
        }
        // A start that takes long is asked less often.
        sleep(READY_POLL_INTERVAL.max(begun.elapsed().min(PROGRESS_INTERVAL) / 20)).await;
    }
    Ok(())
}

fn end_of_log(log: &Path, start: u64) -> io::Result<String> {
    let (mut file, mut bytes) = (File::open(log)?, Vec::new());
    let start = start.max(file.metadata()?.len().saturating_sub(LOG_BYTES_MAX));
    file.seek(SeekFrom::Start(start))?;
    file.take(LOG_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
