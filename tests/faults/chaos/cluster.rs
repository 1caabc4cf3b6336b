//! The cluster under test, with methods that inject and heal faults.

use std::net::TcpStream;
use std::path::PathBuf;
use std::time::Duration;

use ottla_client::Address;
use ottla_tests::broker::LaunchOptions;
use ottla_tests::s3::S3Server;
use ottla_tests::{BrokerProcess, BrokerSettings, ClusterProcesses, wait};

use crate::faults::chaos::disks::{BrokerDisks, data_directory};
use crate::faults::chaos::fail_points::FailPoints;
use crate::faults::chaos::fault::{BROKERS, ChaosFault, FaultSet};
use crate::faults::chaos::network::BrokerNetwork;
use crate::faults::chaos::plan::ChaosPlan;
use crate::faults::chaos::power::LoopDisks;
use crate::faults::chaos::rot::{DiskCorruption, wait_until_repaired};

/// How long a broker may keep running after its disk has failed.
const ENDS_WITHIN: Duration = Duration::from_secs(15);
/// The connect timeout of connections that only use up file descriptors.
const CONNECT_WITHIN: Duration = Duration::from_millis(100);
/// How long syncs are slow before a power cut.
const SLOW_BEFORE_POWER_CUT: Duration = Duration::from_millis(500);
/// The scrub interval of brokers in a run with bit rot.
const SCRUB_MS: &str = "3000";
/// A part of the broker's log line about a failed disk.
const DISK_FAILED: &str = "log directory failed";

/// Three brokers with their networks, disks and fail points.
pub(crate) struct ChaosCluster {
    cluster: ClusterProcesses,
    network: Option<BrokerNetwork>,
    disks: Option<BrokerDisks>,
    loop_disks: Option<LoopDisks>,
    fail_points: Option<FailPoints>,
    rot: Option<DiskCorruption>,
    store: Option<S3Server>,
    /// By broker: its expected state.
    states: [ExpectedState; BROKERS],
    /// How often a broker ended because its disk failed.
    disk_failure_count: u32,
    /// Connections that only use up file descriptors.
    idle: Vec<TcpStream>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ExpectedState {
    Runs,
    Paused,
    /// With the time after which it is killed again during recovery.
    Killed {
        again_after_ms: Option<u64>,
    },
    /// The broker may end by itself; `disk_failure_reports` is the number of log lines about failed
    /// disks before the fault.
    DiskFails {
        disk_failure_reports: usize,
    },
}

impl ChaosCluster {
    /// Starts the brokers with everything that the nemesis needs.
    pub(crate) fn start(plan: &ChaosPlan) -> Result<ChaosCluster, String> {
        let nemesis = plan.nemesis;
        let network = nemesis
            .needs_network_namespaces()
            .then(|| BrokerNetwork::create(BROKERS))
            .transpose()?;
        let loop_disks = (nemesis == FaultSet::PowerCut)
            .then(LoopDisks::create)
            .transpose()?;
        let disks = (nemesis.needs_file_systems() && loop_disks.is_none())
            .then(BrokerDisks::mount)
            .transpose()?;
        let fail_points = nemesis
            .needs_fail_points()
            .then(FailPoints::create)
            .transpose()?;
        let store = (nemesis == FaultSet::Store)
            .then(S3Server::start)
            .transpose()
            .map_err(|error| format!("MinIO does not start: {error}"))?;
        let common = store
            .as_ref()
            .map(S3Server::broker_settings)
            .unwrap_or_default();
        let places: Vec<LaunchOptions> = (0..BROKERS)
            .map(|broker| LaunchOptions {
                program: None,
                address: network.as_ref().map(|network| network.address(broker)),
                command_prefix: network
                    .as_ref()
                    .map_or_else(Vec::new, |network| network.command_prefix(broker)),
                environment: fail_points
                    .iter()
                    .map(|fail_points| fail_points.environment(broker))
                    .chain(common.launch.environment.clone())
                    .collect(),
                data: nemesis.needs_file_systems().then(|| data_directory(broker)),
                further_nodes: Vec::new(),
            })
            .collect();
        let rot = nemesis
            .has_bit_rot()
            .then(|| DiskCorruption::on_one_broker(plan.seed));
        let scrub_ms = rot.as_ref().map(|_| SCRUB_MS);
        let cluster = ClusterProcesses::start_with_settings(BROKERS, move |number| {
            let settings = BrokerSettings {
                launch: places[number - 1].clone(),
                ..common.clone()
            }
            // Early and small, so that the faults meet its checkpoints.
            .with("ottla.wal.start.after.syncs", "100")
            .with("ottla.wal.bytes", "4194304");
            match scrub_ms {
                Some(pause) => settings.with("ottla.scrub.interval.ms", pause),
                None => settings,
            }
        })?;
        if let Some(fail_points) = &fail_points {
            fail_points.require_support()?;
        }
        Ok(ChaosCluster {
            cluster,
            network,
            disks,
            loop_disks,
            fail_points,
            rot,
            store,
            states: [ExpectedState::Runs; BROKERS],
            disk_failure_count: 0,
            idle: Vec::new(),
        })
    }

    /// The bootstrap servers for clients.
    pub(crate) fn bootstrap(&self) -> String {
        self.cluster.bootstrap()
    }

    /// The address of each broker's client listener.
    pub(crate) fn addresses(&mut self) -> Vec<Address> {
        let of = |broker: &mut BrokerProcess| {
            let at = broker.address();
            Address::new(at.ip().to_string(), at.port())
        };
        self.cluster.brokers().iter_mut().map(of).collect()
    }

    pub(crate) fn inject(&mut self, fault: &ChaosFault) -> Result<(), String> {
        match fault {
            ChaosFault::Kill {
                brokers,
                again_after_ms,
            } => {
                let again_after_ms = *again_after_ms;
                for &broker in brokers {
                    self.cluster.brokers()[broker].kill();
                    self.states[broker] = ExpectedState::Killed { again_after_ms };
                }
            }
            ChaosFault::PowerCut {
                brokers,
                again_after_ms,
                sync_delay_ms,
            } => {
                for &broker in brokers {
                    self.set_fail_point(broker, "sync_delay_ms", sync_delay_ms)?;
                }
                std::thread::sleep(SLOW_BEFORE_POWER_CUT);
                self.crash(brokers)?;
                for &broker in brokers {
                    self.states[broker] = ExpectedState::Killed {
                        again_after_ms: *again_after_ms,
                    };
                }
            }
            ChaosFault::Pause { brokers } => {
                let running = |broker: &&usize| self.states[**broker] == ExpectedState::Runs;
                let brokers: Vec<usize> = brokers.iter().filter(running).copied().collect();
                for broker in brokers {
                    self.cluster.brokers()[broker].pause();
                    self.states[broker] = ExpectedState::Paused;
                }
            }
            ChaosFault::Cut(cut) => {
                let network = self.network.as_ref().ok_or("there is no network to cut")?;
                cut.links()
                    .into_iter()
                    .try_for_each(|link| network.cut(link))?;
            }
            ChaosFault::FullDisk {
                brokers,
                left_bytes,
            } => {
                let disks = self.disks.as_ref().ok_or("there are no disks to fill")?;
                let mut all = brokers.iter();
                all.try_for_each(|&broker| disks.fill(broker, *left_bytes))?;
            }
            ChaosFault::SlowDisk {
                brokers,
                sync_delay_ms,
            } => {
                for &broker in brokers {
                    self.set_fail_point(broker, "sync_delay_ms", sync_delay_ms)?;
                }
            }
            ChaosFault::FailingDisk { broker, writes } => {
                let name = if *writes { "write_fails" } else { "sync_fails" };
                self.set_fail_point(*broker, name, 1)?;
                if self.states[*broker] == ExpectedState::Runs {
                    let disk_failure_reports =
                        disk_failure_reports(&self.cluster.brokers()[*broker]);
                    self.states[*broker] = ExpectedState::DiskFails {
                        disk_failure_reports,
                    };
                }
            }
            ChaosFault::Rot { bits, seed } => {
                let rot = self.rot.as_mut().ok_or("there is no disk with bit rot")?;
                let data = self.cluster.brokers()[rot.broker].data_directory();
                rot.flip_bits(&data, *bits, *seed)?;
            }
            ChaosFault::Descriptors { brokers, left } => {
                for &broker in brokers {
                    if self.states[broker] == ExpectedState::Runs {
                        self.exhaust_descriptors(broker, *left)?;
                    }
                }
            }
            ChaosFault::Store(fault, percent) => {
                self.store
                    .as_ref()
                    .ok_or("there is no object store")?
                    .proxy()
                    .fault = Some((*fault, *percent))
            }
            ChaosFault::Clock { brokers, by_ms } => {
                for &broker in brokers {
                    self.set_fail_point(broker, "clock_offset_ms", by_ms)?;
                }
            }
        }
        Ok(())
    }

    /// Kills brokers at the same moment, and cuts the power of their disks if these allow it.
    fn crash(&mut self, brokers: &[usize]) -> Result<(), String> {
        let processes = self.cluster.brokers();
        // A kill waits for the process to end, while the others would go on syncing.
        brokers.iter().for_each(|&broker| processes[broker].pause());
        for &broker in brokers {
            processes[broker].kill();
            if let Some(disks) = &mut self.loop_disks {
                disks.cut_power(broker)?;
            }
        }
        Ok(())
    }

    /// Limits the file descriptors of a broker, and uses up the `left` remaining ones with
    /// connections.
    fn exhaust_descriptors(&mut self, broker: usize, left: u64) -> Result<(), String> {
        let broker = &self.cluster.brokers()[broker];
        let open = u64::try_from(broker.open_resources()?.files).expect("they are few");
        broker.limit_files(Some(open + left))?;
        let connect = |_| TcpStream::connect_timeout(&broker.address(), CONNECT_WITHIN).ok();
        self.idle.extend((0..left).filter_map(connect));
        Ok(())
    }

    fn set_fail_point(
        &mut self,
        broker: usize,
        name: &'static str,
        value: impl ToString,
    ) -> Result<(), String> {
        let fail_points = self
            .fail_points
            .as_mut()
            .ok_or("the program has no fail points")?;
        fail_points.set(broker, name, value)
    }

    /// Heals all faults and waits until all brokers respond. A broker that does not restart is an
    /// error.
    pub(crate) fn heal(&mut self) -> Result<(), String> {
        self.kill_brokers_with_failed_disk()?;
        self.idle.clear();
        if let Some(store) = &self.store {
            store.proxy().fault = None;
        }
        for (broker, state) in self.cluster.brokers().iter_mut().zip(&self.states) {
            if matches!(state, ExpectedState::Runs | ExpectedState::Paused)
                && broker.ended().is_none()
            {
                broker.limit_files(None)?;
            }
        }
        if let Some(network) = &self.network {
            network.heal()?;
        }
        if let Some(disks) = &self.disks {
            disks.free_space()?;
        }
        if let Some(fail_points) = &mut self.fail_points {
            fail_points.clear()?;
        }
        for (broker, state) in self.cluster.brokers().iter_mut().zip(&mut self.states) {
            if *state == ExpectedState::Paused {
                broker.unpause();
                *state = ExpectedState::Runs;
            }
        }
        self.resume()
    }

    /// Kills brokers with a failed disk. They should already have ended by themselves, at the first
    /// failed sync.
    fn kill_brokers_with_failed_disk(&mut self) -> Result<(), String> {
        for (broker, state) in self.cluster.brokers().iter_mut().zip(&mut self.states) {
            let ExpectedState::DiskFails {
                disk_failure_reports: before,
            } = *state
            else {
                continue;
            };
            // A broker that writes nothing, for example because it is cut off, does not notice that
            // its disk fails.
            let ended = wait::poll(ENDS_WITHIN, || broker.ended());
            if ended.is_some() && disk_failure_reports(broker) == before {
                return Err(format!(
                    "a broker whose disk failed ended without logging that:\n{}",
                    broker.log_tail()
                ));
            }
            self.disk_failure_count += u32::from(ended.is_some());
            broker.kill();
            *state = ExpectedState::Killed {
                again_after_ms: None,
            };
        }
        Ok(())
    }

    /// Restarts the brokers that do not run.
    fn resume(&mut self) -> Result<(), String> {
        let dead = |state: &ExpectedState| matches!(state, ExpectedState::Killed { .. });
        let dead: Vec<bool> = self.states.iter().map(dead).collect();
        let brokers = self.cluster.brokers();
        let spawn = |brokers: &mut [BrokerProcess], which: &[bool]| {
            let mut each = brokers.iter_mut().zip(which).filter(|(_, which)| **which);
            each.try_for_each(|(broker, _)| broker.spawn().map(|_| ()))
        };
        spawn(brokers, &dead)?;
        let again_after_ms = |state: &ExpectedState| match state {
            ExpectedState::Killed { again_after_ms } => *again_after_ms,
            ExpectedState::Runs | ExpectedState::Paused | ExpectedState::DiskFails { .. } => None,
        };
        let again: Vec<Option<u64>> = self.states.iter().map(again_after_ms).collect();
        if let Some(recovered_ms) = again.iter().flatten().max() {
            // The exact moment of the kill does not matter, so there is no condition to wait for.
            std::thread::sleep(Duration::from_millis(*recovered_ms));
            let which: Vec<bool> = again.iter().map(Option::is_some).collect();
            let crashing: Vec<usize> = (0..BROKERS).filter(|&broker| which[broker]).collect();
            self.crash(&crashing)?;
            spawn(self.cluster.brokers(), &which)?;
        }
        for (broker, state) in self.cluster.brokers().iter_mut().zip(&mut self.states) {
            if matches!(state, ExpectedState::Killed { .. }) {
                broker.wait_until_responding()?;
                *state = ExpectedState::Runs;
            }
        }
        Ok(())
    }

    /// Brokers that ended by themselves, with the end of their logs.
    pub(crate) fn unexpected_ends(&mut self) -> Vec<String> {
        let mut deaths = Vec::new();
        for (number, broker) in (1..).zip(self.cluster.brokers()) {
            if matches!(self.states[number - 1], ExpectedState::DiskFails { .. }) {
                continue;
            }
            if let Some(status) = broker.ended() {
                let log = broker.log_tail();
                deaths.push(format!("broker {number} ended with {status}:\n{log}"));
            }
        }
        deaths
    }

    /// Waits until all data that was corrupted by bit rot is repaired.
    pub(crate) fn wait_until_repaired(&mut self) -> Result<(), String> {
        if self.rot.is_none() {
            return Ok(());
        }
        let brokers = self.cluster.brokers().iter();
        let data: Vec<PathBuf> = brokers.map(|broker| broker.data_directory()).collect();
        wait_until_repaired(&data).map_err(|spoiled| {
            for (broker, data) in self.cluster.brokers().iter_mut().zip(&data) {
                if let Err(error) = spoiled.copy_files(data, broker.keep_directory()) {
                    println!("cannot keep {}: {error}", data.display());
                }
            }
            spoiled.description
        })
    }

    /// Prints what the object store has seen; an error if the run has proven nothing about it.
    pub(crate) fn report_store(&mut self) -> Result<(), String> {
        let Some(store) = &self.store else {
            return Ok(());
        };
        let brokers = self.cluster.brokers();
        let sum = |name| {
            brokers
                .iter()
                .map(|it| ottla_tests::metrics_page::metric(it, name))
                .sum::<Result<f64, _>>()
        };
        let (segments, bytes, fetched) = (
            sum("ottla_remote_segments")?,
            sum("ottla_remote_size_bytes")?,
            sum("ottla_remote_fetched_bytes_total")?,
        );
        let proxy = store.proxy();
        println!(
            "store: requests={} faulty={} segments={segments} bytes={bytes} fetched_bytes={fetched}",
            proxy.requests, proxy.faulty_requests
        );
        (fetched > bytes / 2.0)
            .then_some(())
            .ok_or_else(|| "the records were not read from the object store".to_owned())
    }

    pub(crate) fn report_power_cuts(&self) -> Result<(), String> {
        self.loop_disks.as_ref().map_or(Ok(()), LoopDisks::report)
    }

    /// The number of flipped bits, in a run with bit rot.
    pub(crate) fn flipped_bits(&self) -> Option<u32> {
        self.rot.as_ref().map(|rot| rot.flips)
    }

    pub(crate) fn ended_by_disk(&self) -> u32 {
        self.disk_failure_count
    }

    /// Keeps the brokers' directories, with their logs, after the test. Returns their paths.
    pub(crate) fn keep_directories(&mut self) -> Vec<String> {
        let brokers = self.cluster.brokers().iter_mut();
        brokers
            .map(|broker| broker.keep_directory().display().to_string())
            .collect()
    }
}

/// How often a broker has logged that its disk failed.
fn disk_failure_reports(broker: &BrokerProcess) -> usize {
    broker.log().matches(DISK_FAILED).count()
}
