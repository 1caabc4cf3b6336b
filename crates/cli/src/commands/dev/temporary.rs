//! `ottla dev --temporary`: a cluster for one test. The packages for Python and Node.js run this command.
//!
//! Standard output has one line of JSON when the cluster is ready, and one for each [command](super::control). A line describes
//! the cluster, or has only the field `error`. If the cluster cannot start, the reason is on standard error.

use std::ffi::OsString;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::process::parent_id;
use std::path::PathBuf;
use std::time::Duration;

use ottla_platform::net::{BoundAddress, ListenOptions};
use serde_json::{Value, json};
use tokio::time::sleep;
use uuid::Uuid;

use super::brokers::{ClusterPlan, DevBroker, HOST, Ports, address, wait_until_ready};
use super::control::{ControlCommand, read_commands};
use crate::commands::serve::StopSignals;
use crate::failure::CommandError;
use crate::output::Output;

const READY_WITHIN: Duration = Duration::from_secs(60);
const WATCH_INTERVAL: Duration = Duration::from_millis(100);
/// They remove the waits of groups, and make the internal topics quick to create. The user's settings override them.
const TEST_SETTINGS: [&str; 14] = [
    "group.initial.rebalance.delay.ms=0",
    "group.streams.initial.rebalance.delay.ms=0",
    "group.consumer.assignment.interval.ms=0",
    "group.share.assignment.interval.ms=0",
    "group.streams.assignment.interval.ms=0",
    "group.consumer.min.heartbeat.interval.ms=100",
    "group.consumer.heartbeat.interval.ms=100",
    "group.share.min.heartbeat.interval.ms=100",
    "group.share.heartbeat.interval.ms=100",
    "group.streams.min.heartbeat.interval.ms=100",
    "group.streams.heartbeat.interval.ms=100",
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
    "share.coordinator.state.topic.num.partitions=1",
];

pub(super) struct TemporaryOptions {
    pub(super) brokers: usize,
    pub(super) settings: Vec<String>,
    /// For `ottla apply`.
    pub(super) files: Vec<String>,
    pub(super) reads_commands: bool,
}

/// Dropping it kills the brokers, and deletes their directory.
struct TemporaryCluster {
    plan: ClusterPlan,
    brokers: Vec<DevBroker>,
    /// Linux gives a port to no other program while a socket is bound to it. These sockets do not listen, so the brokers can
    /// bind the same ports, and a killed broker keeps its ports.
    _reserved: Vec<BoundAddress>,
}

impl TemporaryOptions {
    pub(super) async fn run(self, signals: &mut StopSignals) -> Result<(), CommandError> {
        // A process gets another parent when its own ends.
        let parent = parent_id();
        let parent_ended = async {
            while parent_id() == parent {
                sleep(WATCH_INTERVAL).await;
            }
        };
        tokio::select! {
            result = self.serve() => result,
            _ = signals.next() => Ok(()),
            () = parent_ended => Ok(()),
        }
    }

    async fn serve(&self) -> Result<(), CommandError> {
        let mut cluster = TemporaryCluster::new(self).await?;
        for id in 1..=self.brokers {
            cluster.brokers.push(cluster.plan.start(id)?);
        }
        wait_until_ready(&mut Vec::from_iter(&mut cluster.brokers), READY_WITHIN).await?;
        if !self.files.is_empty() {
            cluster.brokers[0].apply(&self.files).await?;
        }
        print(&cluster.description())?;
        if !self.reads_commands {
            while !cluster.running().is_empty() {
                sleep(WATCH_INTERVAL).await;
            }
            return Err(CommandError::failed("all brokers have exited"));
        }
        let mut commands = read_commands(self.brokers).map_err(CommandError::failed)?;
        while let Some(command) = commands.recv().await {
            let result = match command {
                Ok(command) => cluster.execute(command).await,
                Err(error) => Err(CommandError::failed(error)),
            };
            match result {
                Ok(()) => print(&cluster.description())?,
                Err(CommandError::Failed(error)) => print(&json!({ "error": error }))?,
                Err(other) => return Err(other),
            }
        }
        Ok(())
    }
}

impl TemporaryCluster {
    async fn new(options: &TemporaryOptions) -> Result<TemporaryCluster, CommandError> {
        let mut reserved = Vec::new();
        let mut reserve = async || {
            let bound = BoundAddress::bind(HOST, 0, ListenOptions::default()).await;
            let port = bound.and_then(|it| {
                let port = it.local_addr()?.port();
                reserved.push(it);
                Ok(port)
            });
            port.map_err(|error| {
                CommandError::Failed(format!("cannot find a free port on {HOST}: {error}"))
            })
        };
        let mut ports = Vec::new();
        for _ in 0..options.brokers {
            ports.push(Ports {
                clients: reserve().await?,
                // With a fixed port, a single broker would first wait for the calls of an earlier cluster.
                peers: if options.brokers > 1 {
                    reserve().await?
                } else {
                    0
                },
                http: reserve().await?,
            });
        }
        // Other systems do not let two sockets bind the same address.
        if !cfg!(target_os = "linux") {
            reserved.clear();
        }
        let defaults = TEST_SETTINGS.into_iter().map(str::to_owned);
        let variables = std::env::vars_os().map(|(name, _)| name);
        let plan = ClusterPlan {
            data: create_directory()?,
            ports,
            settings: defaults.chain(options.settings.iter().cloned()).collect(),
            hidden_variables: variables.filter(can_change_settings).collect(),
            peer_secret: ottla_config::generate_peer_secret(),
        };
        Ok(TemporaryCluster {
            plan,
            brokers: Vec::new(),
            _reserved: reserved,
        })
    }

    fn running(&mut self) -> Vec<&mut DevBroker> {
        let brokers = self.brokers.iter_mut();
        brokers
            .filter_map(|it| (!it.has_exited()).then_some(it))
            .collect()
    }

    fn has_majority(&mut self) -> bool {
        self.running().len() > self.plan.ports.len() / 2
    }

    async fn execute(&mut self, command: ControlCommand) -> Result<(), CommandError> {
        match command {
            ControlCommand::Kill(id) => {
                self.brokers[id - 1].kill();
                Ok(())
            }
            ControlCommand::Restart(id) => {
                self.brokers[id - 1].kill();
                self.brokers[id - 1] = self.plan.start(id)?;
                // No broker can become ready until the caller has restarted more of them.
                if !self.has_majority() {
                    return Ok(());
                }
                let brokers = self.brokers.iter_mut();
                let awaited =
                    brokers.filter_map(|it| (it.id == id || !it.has_exited()).then_some(it));
                wait_until_ready(&mut Vec::from_iter(awaited), READY_WITHIN).await
            }
            ControlCommand::Apply(file) => {
                if !self.has_majority() {
                    return Err(CommandError::Failed(format!(
                        "cannot apply {file}, because too few brokers are running: restart them first"
                    )));
                }
                self.running()[0].apply(&[file]).await
            }
        }
    }

    fn description(&mut self) -> Value {
        let brokers = Vec::from_iter(self.brokers.iter_mut().map(|it| {
            json!({
                "id": it.id,
                "address": address(it.ports.clients),
                "http_url": it.ports.http_url(),
                "pid": (!it.has_exited()).then(|| it.process.id()),
                "log": it.log.to_string_lossy(),
            })
        }));
        json!({
            "bootstrap_servers": self.plan.bootstrap_servers(),
            "schema_registry_url": self.plan.ports[0].http_url(),
            "directory": self.plan.data.to_string_lossy(),
            "brokers": brokers,
        })
    }
}

impl Drop for TemporaryCluster {
    fn drop(&mut self) {
        self.brokers.iter_mut().for_each(DevBroker::kill);
        match fs::remove_dir_all(&self.plan.data) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                message!("cannot delete {}: {error}", self.plan.data.display());
            }
            Ok(()) | Err(_) => {}
        }
    }
}

/// The variables of a test suite are meant for its clients, or for another cluster.
fn can_change_settings(name: &OsString) -> bool {
    let name = name.to_string_lossy();
    (name.starts_with("OTTLA_") || name.starts_with("KAFKA_") || name == "CLUSTER_ID")
        && name != "OTTLA_LOG"
}

fn create_directory() -> Result<PathBuf, CommandError> {
    let parent = std::env::temp_dir();
    let created = std::path::absolute(parent.join(format!("ottla-{}", Uuid::new_v4().simple())))
        .and_then(|it| DirBuilder::new().mode(0o700).create(&it).map(|()| it));
    created.map_err(|error| {
        CommandError::Failed(format!(
            "cannot create a directory in {}: {error}. Set TMPDIR to a directory that you can write to",
            parent.display()
        ))
    })
}

fn print(line: &Value) -> io::Result<()> {
    let mut output = Output::new();
    output.bytes(format!("{line}\n").as_bytes())?;
    output.finish()
}
