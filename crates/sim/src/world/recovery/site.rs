//! The hosts of a run, and what an operator can do with them. Broker N starts on the host `bN`; `cN` is a spare.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use ottla_broker::node::Node;
use ottla_config::Config;
use ottla_platform::disk::Disk;
use ottla_platform::seed::{Random, mix};
use ottla_platform::sim::SimDisk;
use parking_lot::Mutex;
use tokio::time::sleep;
use turmoil::Sim;

use super::clients::{self, Observed, VALUE_PREFIX};
use crate::history::RecordValue;
use crate::recovery_history::{CompletedStart, DirectoryKind};
use crate::world::broker::{DATA_DIR, config_of, node_options};
use crate::world::nemesis::BrokerHandle;
use crate::world::store::SharedStore;
use crate::world::{swarm, trace};

pub(super) type Outcome<T = ()> = Result<T, Box<dyn Error>>;

/// The time limit for anything that the cluster has to do.
const WAIT_MAX: Duration = Duration::from_secs(60);

/// What a host runs at its next start.
#[derive(Clone)]
pub(super) struct Installation {
    pub(super) broker: i32,
    pub(super) handle: BrokerHandle,
    pub(super) seeds: Vec<String>,
    pub(super) directory: DirectoryKind,
    pub(super) settings: Vec<String>,
}

impl Installation {
    pub(super) fn config(&self, host: &str) -> Config {
        let set = [
            "offsets.topic.num.partitions=1",
            "broker.session.timeout.ms=3000",
        ];
        let set = set.map(str::to_owned).into_iter();
        let set = set.chain(self.settings.clone()).collect();
        config_of(self.broker, host, &self.seeds, set)
    }

    /// The same on a copy of the disk.
    pub(super) fn copy(&self) -> Installation {
        let mut handle = BrokerHandle::new(0, true, SharedStore::default());
        handle.disk = self.handle.disk.copy();
        Installation {
            handle,
            ..self.clone()
        }
    }
}

pub(super) struct Site {
    pub(super) sim: Sim<'static>,
    pub(super) random: Random,
    pub(super) observed: Observed,
    pub(super) fault_count: u32,
    /// Whether a broker may rightly report corrupt data.
    pub(super) has_corrupt_disk: bool,
    installations: Arc<Mutex<BTreeMap<String, Installation>>>,
    client_count: u32,
}

impl Site {
    /// A site with so many brokers, which are starting.
    pub(super) fn new(sim: Sim<'static>, seed: u64, brokers: i32) -> Site {
        Site::with_settings(sim, seed, brokers, |_| Vec::new())
    }

    /// The same, with further settings for each broker.
    pub(super) fn with_settings(
        mut sim: Sim<'static>,
        seed: u64,
        brokers: i32,
        settings_of: impl Fn(i32) -> Vec<String>,
    ) -> Site {
        let hosts: Vec<String> = (1..=brokers).map(|it| format!("b{it}")).collect();
        let installation = |(broker, host): (i32, &String)| {
            let mut settings = settings_of(broker);
            settings.extend(
                swarm::metadata_settings(seed)
                    .iter()
                    .map(|it| (*it).to_owned()),
            );
            let seed = mix(seed ^ (u64::from(broker.unsigned_abs()) << 8));
            let installation = Installation {
                broker,
                handle: BrokerHandle::new(seed, true, SharedStore::default()),
                seeds: hosts.clone(),
                directory: DirectoryKind::Current,
                settings,
            };
            (host.clone(), installation)
        };
        let installations: BTreeMap<_, _> = (1..).zip(&hosts).map(installation).collect();
        let (installations, observed) = (Arc::new(Mutex::new(installations)), Observed::default());
        observed.lock().bootstrap.clone_from(&hosts);
        for host in hosts
            .into_iter()
            .chain((1..=brokers).map(|it| format!("c{it}")))
        {
            let (installations, observed) = (Arc::clone(&installations), Arc::clone(&observed));
            sim.host(host.clone(), move || {
                let installation = installations.lock().get(&host).cloned();
                run_host(host.clone(), installation, Arc::clone(&observed))
            });
        }
        sim.client("writer", clients::write(Arc::clone(&observed)));
        Site {
            sim,
            random: Random::new(mix(seed ^ 2)),
            observed,
            fault_count: 0,
            has_corrupt_disk: false,
            installations,
            client_count: 0,
        }
    }

    pub(super) fn installation(&self, host: &str) -> Installation {
        self.installations.lock()[host].clone()
    }

    /// Starts a stopped host with another disk or other settings.
    pub(super) fn install(&mut self, host: &str, installation: Installation) {
        self.installations
            .lock()
            .insert(host.to_owned(), installation);
        self.start(host);
    }

    pub(super) fn start(&mut self, host: &str) {
        tracing::info!(host, "Operator: the broker starts");
        // A stop request that the node did not receive in time must not stop it after the restart.
        let _ = self
            .installation(host)
            .handle
            .stop
            .notified()
            .now_or_never();
        self.sim.bounce(host);
    }

    /// Starts a stopped host with an empty disk.
    pub(super) fn replace_disk(&mut self, host: &str, seeds: Vec<String>) {
        let (old, directory) = (self.installation(host).copy(), DirectoryKind::Current);
        old.handle.disk.replace();
        self.install(
            host,
            Installation {
                seeds,
                directory,
                ..old
            },
        );
    }

    /// Kills a broker, or cuts its power.
    pub(super) fn kill(&mut self, host: &str) {
        let loses_power = self.random.chance(1, 2);
        self.end_process(host, loses_power);
    }

    pub(super) fn cut_power(&mut self, host: &str) {
        self.end_process(host, true);
    }

    fn end_process(&mut self, host: &str, loses_power: bool) {
        let disk = self.installation(host).handle.disk;
        tracing::info!(host, loses_power, "Operator: the broker is killed");
        self.fault_count += 1;
        disk.cut_power();
        trace::ignoring_logs(|| self.sim.crash(host));
        if loses_power {
            disk.power_on()
        } else {
            disk.restart_process()
        }
    }

    /// Stops a broker cleanly in half of the cases.
    pub(super) fn stop(&mut self, host: &str) -> Outcome {
        if self.random.chance(1, 2) {
            return self.shut_down(host);
        }
        self.kill(host);
        Ok(())
    }

    pub(super) fn shut_down(&mut self, host: &str) -> Outcome {
        self.installation(host).handle.stop.notify_one();
        self.wait_until("a broker shuts down", |site| {
            !site.sim.is_host_running(host)
        })?;
        self.kill(host);
        Ok(())
    }

    /// Waits until a host has completed a start after this call.
    pub(super) fn wait_for_start(&mut self, host: &str) -> Outcome {
        let earlier = self.observed.lock().history.starts.len();
        self.wait_until(&format!("{host} starts"), |site| {
            site.observed.lock().history.starts[earlier..]
                .iter()
                .any(|it| it.host == host)
        })
    }

    /// Waits until each partition has acknowledged a record that was sent after this call.
    pub(super) fn wait_for_writes(&mut self) -> Outcome {
        let next = self.observed.lock().next_value;
        self.wait_until("every partition acknowledges records", |site| {
            site.observed.lock().has_progressed_since(next)
        })
    }

    pub(super) fn wait_until(
        &mut self,
        what: &str,
        mut is_met: impl FnMut(&mut Site) -> bool,
    ) -> Outcome {
        let deadline = self.sim.elapsed() + WAIT_MAX;
        while !is_met(self) {
            if self.sim.elapsed() > deadline {
                return Err(format!("not within {} s: {what}", WAIT_MAX.as_secs()).into());
            }
            trace::set_time(self.sim.elapsed());
            self.sim.step()?;
        }
        Ok(())
    }

    /// Lets a random time between these two pass.
    pub(super) fn pause(&mut self, min_ms: u64, max_ms: u64) -> Outcome {
        let end = self.sim.elapsed()
            + Duration::from_millis(min_ms + self.random.below(max_ms - min_ms + 1));
        self.wait_until("time passes", |site| site.sim.elapsed() >= end)
    }

    /// Starts a client on a host of its own. The slot receives its result.
    pub(super) fn spawn<T: 'static>(
        &mut self,
        work: impl Future<Output = T> + 'static,
    ) -> Arc<Mutex<Option<T>>> {
        let slot = Arc::new(Mutex::new(None));
        let result = Arc::clone(&slot);
        self.client_count += 1;
        self.sim
            .client(format!("client{}", self.client_count), async move {
                let done = work.await;
                *result.lock() = Some(done);
                Ok(())
            });
        slot
    }

    /// Runs a client until it is done.
    pub(super) fn run<T: 'static>(
        &mut self,
        what: &str,
        work: impl Future<Output = T> + 'static,
    ) -> Outcome<T> {
        let slot = self.spawn(work);
        self.wait_until(what, |_| slot.lock().is_some())?;
        Ok(slot.lock().take().expect("it is done"))
    }

    /// The records in the files of a host's partition directories whose names end with this text.
    pub(super) fn records_on(&self, host: &str, ending: &str) -> Outcome<BTreeSet<RecordValue>> {
        let mut values = BTreeSet::new();
        let disk = self.installation(host).handle.disk.copy();
        let entries = disk.read_dir(Path::new(DATA_DIR))?;
        for entry in entries
            .iter()
            .filter(|it| it.is_dir && it.name.ends_with(ending))
        {
            add_records(&disk, &Path::new(DATA_DIR).join(&entry.name), &mut values)?;
        }
        Ok(values)
    }
}

/// Finds records by their text, so that it does not depend on the code under test.
fn add_records(disk: &SimDisk, directory: &Path, values: &mut BTreeSet<RecordValue>) -> Outcome {
    for file in disk.read_dir(directory)?.iter().filter(|it| !it.is_dir) {
        let bytes = disk.contents(&directory.join(&file.name))?;
        let text = String::from_utf8_lossy(&bytes);
        let found = text.split(VALUE_PREFIX).skip(1);
        values.extend(found.filter_map(|it| it.split_once(':')?.0.parse::<RecordValue>().ok()));
    }
    Ok(())
}

/// Runs a broker as a supervisor would. Only one on a current directory has to keep running.
async fn run_host(
    host: String,
    installation: Option<Installation>,
    observed: Observed,
) -> turmoil::Result {
    let Some(installation) = installation else {
        return Ok(());
    };
    let (handle, directory) = (&installation.handle, installation.directory);
    // A host starts at the beginning of a step, so that its clock is right.
    sleep(Duration::from_millis(1)).await;
    handle.conditions.apply_here();
    let reason = match Node::start(node_options(installation.config(&host), handle)).await {
        Ok(node) => {
            let (host, cluster_id) = (host.clone(), node.cluster_id());
            observed.lock().history.starts.push(CompletedStart {
                host,
                directory,
                cluster_id,
            });
            tokio::select! {
                reason = node.failed() => reason,
                () = handle.stop.notified() => return Ok(node.shutdown().await?),
            }
        }
        Err(error) => error.to_string(),
    };
    tracing::info!(reason, "Broker stopped");
    if directory == DirectoryKind::Current && !reason.contains("has founded a new cluster") {
        return Err(format!("{host} failed: {reason}").into());
    }
    Ok(())
}
