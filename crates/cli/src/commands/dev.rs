//! `ottla dev`: a local cluster whose brokers are child processes.
//!
//! A broker stops when its standard input ends, so none outlives this command, however the command ends.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use clap::Args;
use ottla_client::Address;
use ottla_platform::net;
use ottla_platform::work::blocking;
use tokio::time::{sleep, timeout};

use super::health;
use super::serve::StopSignals;
use crate::commands::apply;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;
use crate::version::unoptimized_warning;

const HOST: &str = "127.0.0.1";
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// The inter-broker ports follow the client ports at this distance.
const PEER_PORT_OFFSET: u16 = 100;
/// How much of a broker's log is shown if it exits.
const LOG_BYTES_MAX: u64 = 4096;
const LOG_LINES_MAX: usize = 5;

/// Run a local cluster for development, until you press Ctrl-C
///
/// The brokers listen on 127.0.0.1 only, without authentication. Each is a process of its own, so you can kill one to
/// see how your application handles a failure. The data is kept, and the next start continues with it. Delete the data
/// directory to start again from nothing.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla dev
  ottla dev --topic orders:6 --topic customers:3:3:compact
  ottla dev --apply cluster.toml --data /tmp/shop --port 19092 --http-port 19680")]
pub(crate) struct DevArgs {
    /// The number of brokers
    #[arg(long, value_name = "COUNT", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    brokers: u16,

    /// The first broker's port for clients; the others use the next ports, and inter-broker ports are 100 higher
    #[arg(long, value_name = "PORT", default_value_t = 9092, value_parser = clap::value_parser!(u16).range(1..=65_400))]
    port: u16,

    /// The first broker's HTTP port; the others use the next ports
    #[arg(long, value_name = "PORT", default_value_t = 9680, value_parser = clap::value_parser!(u16).range(1..=65_500))]
    http_port: u16,

    /// Keep the brokers' data and log files in this directory
    #[arg(long, value_name = "DIR", default_value = "./ottla-dev")]
    data: PathBuf,

    /// Create this topic at the first start; may be repeated
    #[arg(long, value_name = "NAME[:PARTITIONS[:REPLICAS[:compact]]]")]
    topic: Vec<String>,

    /// Apply this file or directory at the first start, as `ottla apply` does; may be repeated
    #[arg(long, value_name = "PATH")]
    apply: Vec<String>,

    /// Override a setting of all brokers; may be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
}

/// The ports of one broker.
#[derive(Clone, Copy)]
struct Ports {
    clients: u16,
    peers: u16,
    http: u16,
}

struct DevBroker {
    id: u16,
    ports: Ports,
    log: PathBuf,
    /// Where this start's lines begin in the log.
    log_start: u64,
    process: Child,
}

impl DevArgs {
    pub(crate) async fn run(mut self) -> Result<(), CommandError> {
        let mut signals = StopSignals::listen().map_err(CommandError::failed)?;
        self.check_ports().await?;
        self.check_directory()?;
        // Otherwise the brokers apply the files themselves, which needs no credentials.
        let has_schemas =
            apply::defines_schemas(&Vec::from_iter(self.apply.iter().map(PathBuf::from)))?;
        let files = if has_schemas {
            std::mem::take(&mut self.apply)
        } else {
            Vec::new()
        };
        let is_new = !self.directory(1).join("meta.properties").exists();
        if let Some(warning) = unoptimized_warning() {
            message!("{warning}.");
        }
        let mut brokers = Vec::new();
        let running = async {
            for id in 1..=self.brokers {
                brokers.push(self.start(id).map_err(|error| {
                    CommandError::Failed(format!(
                        "cannot start broker {id} in {}: {error}",
                        self.data.display()
                    ))
                })?);
            }
            wait_until_ready(&mut brokers).await?;
            if has_schemas && is_new {
                self.apply_files(&files).await?;
            }
            self.print(&brokers)?;
            report_exits(&mut brokers).await
        };
        let result = tokio::select! {
            result = running => result,
            _ = signals.next() => Ok(()),
        };
        tokio::select! {
            () = stop(&mut brokers) => {}
            // A broker that has ended meanwhile cannot be killed, which is as good.
            _ = signals.next() => brokers.iter_mut().for_each(|it| drop(it.process.kill())),
        }
        result
    }

    fn ports(&self, id: u16) -> Ports {
        let clients = self.port + id - 1;
        Ports {
            clients,
            peers: clients + PEER_PORT_OFFSET,
            http: self.http_port + id - 1,
        }
    }

    fn directory(&self, id: u16) -> PathBuf {
        self.data.join(format!("broker-{id}"))
    }

    /// Otherwise another program on one of the ports could be mistaken for a broker of this cluster.
    async fn check_ports(&self) -> Result<(), CommandError> {
        let mut bound = Vec::new();
        for it in (1..=self.brokers).map(|id| self.ports(id)) {
            for (port, flag) in [
                (it.clients, "--port"),
                (it.peers, "--port"),
                (it.http, "--http-port"),
            ] {
                bound.push(net::Listener::bind(HOST, port).await.map_err(|error| {
                    CommandError::Failed(format!(
                        "cannot listen on port {port}: {error}. Stop the program that uses it, or choose other ports \
                         with {flag}"
                    ))
                })?);
            }
        }
        Ok(())
    }

    fn check_directory(&self) -> Result<(), CommandError> {
        let last = (1..=9).rfind(|id| self.directory(*id).join("meta.properties").exists());
        match last {
            Some(last) if last > self.brokers => Err(CommandError::Usage(format!(
                "{} holds a cluster of {last} brokers: use --brokers {last}, or another --data directory",
                self.data.display()
            ))),
            Some(_) if !self.topic.is_empty() || !self.apply.is_empty() => {
                message!(
                    "the cluster already exists, and --topic and --apply take effect only at its first start"
                );
                Ok(())
            }
            Some(_) | None => Ok(()),
        }
    }

    fn start(&self, id: u16) -> io::Result<DevBroker> {
        fs::create_dir_all(&self.data)?;
        let (ports, log) = (self.ports(id), self.directory(id).with_extension("log"));
        let file = File::options().create(true).append(true).open(&log)?;
        let log_start = file.metadata()?.len();
        let seeds = Vec::from_iter((1..=self.brokers).map(|it| address(self.ports(it).peers)));
        let initial = [("topics", &self.topic), ("definitions", &self.apply)].into_iter();
        let initial = initial.filter(|(_, values)| !values.is_empty());
        let initial =
            initial.map(|(name, values)| format!("ottla.initial.{name}={}", values.join(",")));
        let settings = initial.chain(self.set.iter().cloned());
        let process = Command::new(std::env::current_exe()?)
            .args([
                "serve",
                "--stop-at-end-of-input",
                "--node-id",
                &id.to_string(),
            ])
            .args([
                "--listen",
                &address(ports.clients),
                "--advertise",
                &address(ports.clients),
            ])
            .args([
                "--peer-listen",
                &address(ports.peers),
                "--join",
                &seeds.join(","),
            ])
            .args(["--http", &address(ports.http), "--data"])
            .arg(self.directory(id))
            .args(settings.map(|it| format!("--set={it}")))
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

    /// The command gets none of the user's variables, which could name another cluster.
    async fn apply_files(&self, files: &[String]) -> Result<(), CommandError> {
        let mut command = Command::new(std::env::current_exe().map_err(CommandError::failed)?);
        let registry = format!("http://{}", address(self.http_port));
        command
            .args([
                "apply",
                "--yes",
                "-b",
                &address(self.port),
                "--registry",
                &registry,
                "--",
            ])
            .args(files);
        command
            .env_clear()
            .stdin(Stdio::null())
            .stdout(Stdio::null());
        match blocking(move || command.status()).await {
            Ok(Ok(status)) if status.success() => Ok(()),
            _ => Err(CommandError::failed(format!(
                "the files of --apply were not applied: correct them, remove {}, and start again",
                self.data.display()
            ))),
        }
    }

    fn print(&self, brokers: &[DevBroker]) -> io::Result<()> {
        let servers = Vec::from_iter(brokers.iter().map(|it| address(it.ports.clients)));
        let http = address(self.http_port);
        let mut output = Output::new();
        output.line(&format!("Bootstrap servers  {}", servers.join(",")))?;
        output.line(&format!("Console            http://{http}/ui/"))?;
        output.line(&format!("Schema registry    http://{http}"))?;
        for DevBroker {
            id, process, log, ..
        } in brokers
        {
            output.line(&format!(
                "Broker {id}           process {}, log {}",
                process.id(),
                log.display()
            ))?;
        }
        output.finish()?;
        message!("The cluster is ready. Press Ctrl-C to stop it.");
        Ok(())
    }
}

fn address(port: u16) -> String {
    format!("{HOST}:{port}")
}

impl DevBroker {
    fn has_exited(&mut self) -> bool {
        !matches!(self.process.try_wait(), Ok(None))
    }

    async fn is_ready(&self) -> bool {
        let address = Address::new(HOST, self.ports.http);
        timeout(PROBE_TIMEOUT, health::is_ready(&address)).await == Ok(true)
    }
}

async fn wait_until_ready(brokers: &mut [DevBroker]) -> Result<(), CommandError> {
    message!("Starting {}", counted(brokers.len(), "broker"));
    let (mut ready, mut reported) = (0, Instant::now());
    while ready < brokers.len() {
        if let Some(broker) = brokers
            .iter_mut()
            .find_map(|it| it.has_exited().then_some(&*it))
        {
            let lines = last_lines(&broker.log, broker.log_start).unwrap_or_default();
            let (id, log) = (broker.id, broker.log.display());
            return Err(CommandError::Failed(format!(
                "broker {id} did not start; {log} ends with:\n{lines}"
            )));
        }
        let broker = &brokers[ready];
        if broker.is_ready().await {
            ready += 1;
            continue;
        }
        if reported.elapsed() > PROGRESS_INTERVAL {
            reported = Instant::now();
            message!(
                "Waiting for broker {}; see {}",
                broker.id,
                broker.log.display()
            );
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

fn last_lines(log: &Path, start: u64) -> io::Result<String> {
    let (mut file, mut bytes) = (File::open(log)?, Vec::new());
    let start = start.max(file.metadata()?.len().saturating_sub(LOG_BYTES_MAX));
    file.seek(SeekFrom::Start(start))?;
    file.take(LOG_BYTES_MAX).read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);
    let lines = Vec::from_iter(text.lines());
    Ok(lines[lines.len().saturating_sub(LOG_LINES_MAX)..].join("\n"))
}

/// The other brokers keep running when one exits.
async fn report_exits(brokers: &mut Vec<DevBroker>) -> Result<(), CommandError> {
    while !brokers.is_empty() {
        sleep(POLL_INTERVAL * 4).await;
        for DevBroker { id, log, .. } in brokers.extract_if(.., DevBroker::has_exited) {
            message!(
                "Broker {id} has exited; see {}. The next `ottla dev` starts it again.",
                log.display()
            );
        }
    }
    Err(CommandError::failed("all brokers have exited"))
}

async fn stop(brokers: &mut [DevBroker]) {
    if !brokers.iter_mut().all(DevBroker::has_exited) {
        message!("Stopping the brokers; press Ctrl-C again to kill them");
    }
    brokers
        .iter_mut()
        .for_each(|it| drop(it.process.stdin.take()));
    while !brokers.iter_mut().all(DevBroker::has_exited) {
        sleep(POLL_INTERVAL).await;
    }
}
