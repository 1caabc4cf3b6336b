//! A run, from its seed to its result.

mod shortages;

use std::collections::BTreeMap;
use std::time::{Duration, UNIX_EPOCH};

use ottla_platform::seed::mix;
use ottla_platform::sim::set_seed;
use turmoil::{Builder, Sim};

use super::broker::{BROKERS, host_name, run_host};
use super::group_counts::GroupCounts;
use super::nemesis::{BrokerHandle, FaultScheduler, InjectedFault, LATENCY_MAX, kill_process};
use super::queue_counts::QueueCounts;
use super::shared::{RunPhase, RunState, partition_name};
use super::store::SharedStore;
use super::swarm::{RunConfig, Shortage};
use super::trace::{self, RunTrace, TraceScope};
use super::{links, recovery, replicas, workload};
use crate::history::{HistoryEvent, RunHistory};
use crate::oracle::judge;
use crate::oracle::replicas_agree::differences_between_replicas;

/// How long faults are injected.
const FAULTY_PHASE: Duration = Duration::from_secs(40);
/// The same in a run with only a group: six of its sessions.
const GROUP_FAULTY_PHASE: Duration = Duration::from_secs(9);
/// The same with only a queue or a tiered topic, whose seconds cost more.
const QUEUE_FAULTY_PHASE: Duration = Duration::from_secs(7);
/// The same with a topic that grows: two doublings.
const GROWTH_FAULTY_PHASE: Duration = Duration::from_secs(16);
/// The time that one step simulates. Messages arrive between steps; timers are exact with any.
const STEP: Duration = Duration::from_millis(1);
/// The same in a run with few clients, where most steps would find nothing to do.
pub(super) const SHORT_RUN_STEP: Duration = Duration::from_millis(5);
/// How long the replicas have to become identical after everything was read: longer than a leader
/// waits for the response of a broker that is gone, and than it takes to fill an empty disk.
const CONVERGENCE_MAX: Duration = Duration::from_secs(60);
/// How often the replicas are compared.
const CONVERGENCE_POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Of the store's faults during a restore.
const RESTORE_FAULT_RARITY: u64 = 80;
/// The time within which the cluster has to accept records.
const START_MAX: Duration = Duration::from_secs(60);
/// The longest simulated time of a run.
const RUN_MAX: Duration = Duration::from_secs(300);
/// The simulated start time of all runs: Sunday, 9 September 2001.
const EPOCH: Duration = Duration::from_secs(1_000_000_000);
/// The capacity for messages in flight on a connection, and for connections that wait to be
/// accepted.
const TCP_CAPACITY: usize = 4096;

/// The result of a run.
#[derive(Debug)]
pub struct RunReport {
    /// The violations, in words.
    pub violations: Vec<String>,
    pub simulated_time: Duration,
    pub fault_count: u32,
    /// The number of acknowledged records.
    pub acknowledged_records: usize,
    pub group: Option<GroupCounts>,
    pub queue: Option<QueueCounts>,
    pub trace: RunTrace,
}

/// What a run tests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum RunFocus {
    /// Whatever follows from its seed.
    #[default]
    Seeded,
    Transactions,
    /// The same as `Seeded`, with partitions that have two replicas and a witness.
    Witnesses,
    /// A consumer or streams group alone, in a short run.
    Groups,
    /// A share group alone, in a short run.
    Queue,
    /// A tiered topic and its clones alone, in a short run that ends with a restore.
    Tiered,
    /// Topics that are backed up to the object store, in a short run that ends with a restore.
    Backups,
    /// Lookups of keys in a compacted topic and in a tiered one, in a short run.
    Lookups,
    /// Copies of brokers, moves, lost majorities and stalled disks, in a short run.
    Recovery,
    /// Power cuts while records are only in write-ahead logs, in a short run.
    Power,
    /// A fault that stays while new clients work.
    Lasting,
    /// The balancer with a full disk and a broker that never returns.
    Placement,
    /// Delayed records, retries and expected offsets alone, in a short run.
    Jobs,
    /// A function and a push subscription alone, in a short run.
    Functions,
    /// A stateful function alone, in a short run.
    State,
    /// A capture with a failing object store, in a short run.
    Captures,
    /// Two linked clusters, with a failover or switchovers.
    Links,
    /// A topic that grows while a group reads it, in a short run.
    Growth,
    /// Tenants, schemas, transactions, compaction, tiering, a queue, jobs, a capture, growth and a link, all at once.
    Everything,
}

/// Simulates a cluster with this seed.
pub fn run(seed: u64, about: RunFocus, depth: TraceScope) -> RunReport {
    set_seed(mix(seed));
    let (mut report, trace) = trace::with_trace(depth, || {
        let swarm = match about {
            RunFocus::Seeded => RunConfig::from_seed(seed),
            RunFocus::Transactions => RunConfig::with_transactions(seed),
            RunFocus::Witnesses => RunConfig::with_witnesses(seed),
            RunFocus::Groups => RunConfig::with_only_group(seed),
            RunFocus::Tiered => RunConfig::with_tiering(seed),
            RunFocus::Backups => RunConfig::with_backups(seed),
            RunFocus::Lookups => RunConfig::with_lookups(seed),
            RunFocus::Queue => RunConfig::with_only_queue(seed),
            RunFocus::Jobs => RunConfig::with_jobs(seed),
            RunFocus::Functions => RunConfig::with_functions(seed),
            RunFocus::State => RunConfig::with_state(seed),
            RunFocus::Captures => RunConfig::with_captures(seed),
            RunFocus::Growth => RunConfig::with_growth(seed),
            RunFocus::Everything => RunConfig::with_everything(seed),
            RunFocus::Links => return links::run(seed),
            RunFocus::Recovery => return recovery::run(seed),
            RunFocus::Power => return recovery::run_power_cuts(seed),
            RunFocus::Lasting => return recovery::run_lasting_fault(seed),
            RunFocus::Placement => return recovery::run_placement(seed),
        };
        SimulationRun::new(seed, swarm).execute()
    });
    report.trace = trace;
    report
}

/// A network without hosts.
pub(super) fn simulation(seed: u64, step: Duration) -> Sim<'static> {
    Builder::new()
        .epoch(UNIX_EPOCH + EPOCH)
        .rng_seed(mix(seed ^ 1))
        .simulation_duration(RUN_MAX)
        .tick_duration(step)
        .min_message_latency(Duration::ZERO)
        .max_message_latency(LATENCY_MAX)
        .tcp_capacity(TCP_CAPACITY)
        .enable_random_order()
        .build()
}

struct SimulationRun {
    swarm: RunConfig,
    sim: Sim<'static>,
    shared: RunState,
    brokers: BTreeMap<i32, BrokerHandle>,
    nemesis: FaultScheduler,
    shortage: Option<Shortage>,
}

impl SimulationRun {
    fn new(seed: u64, swarm: RunConfig) -> SimulationRun {
        tracing::info!(?swarm, "A run starts");
        let mut sim = simulation(
            seed,
            if swarm.is_focused() {
                SHORT_RUN_STEP
            } else {
                STEP
            },
        );
        let store = SharedStore::default();
        let handle = |broker: i32| {
            let seed = mix(seed ^ (u64::from(broker.unsigned_abs()) << 8));
            BrokerHandle::new(seed, broker <= swarm.initial_brokers, store.clone())
        };
        let brokers: BTreeMap<i32, BrokerHandle> = (1..=BROKERS)
            .map(|broker| (broker, handle(broker)))
            .collect();
        for (broker, handle) in brokers.clone() {
            handle
                .disk
                .set_faults(|faults| faults.file_system_sync = swarm.has_whole_sync);
            let swarm = swarm.clone();
            sim.host(host_name(broker), move || {
                run_host(broker, swarm.clone(), handle.clone())
            });
        }
        let shared = RunState::new(&swarm);
        let clients = if swarm.has_everything {
            workload::start_everything(&mut sim, mix(seed ^ 4), &swarm, &shared, store)
        } else if swarm.has_lookups {
            sim.client("lookups", workload::run_lookups(shared.clone(), store));
            vec!["lookups".to_owned()]
        } else if swarm.has_backups {
            sim.client("backups", workload::run_backups(shared.clone(), store));
            vec!["backups".to_owned()]
        } else if swarm.is_tiered {
            let disks = brokers
                .iter()
                .map(|(id, it)| (*id, it.disk.clone()))
                .collect();
            sim.client(
                "tiered",
                workload::run_tiered(shared.clone(), swarm.clone(), store, disks),
            );
            vec!["tiered".to_owned()]
        } else if swarm.has_captures {
            sim.client("capture", workload::run_capture(shared.clone(), store));
            vec!["capture".to_owned()]
        } else {
            workload::start_clients(&mut sim, &swarm, &shared)
        };
        let nemesis = FaultScheduler::new(
            mix(seed ^ 2),
            &swarm,
            brokers.clone(),
            clients,
            shared.clone(),
        );
        SimulationRun {
            shortage: swarm.shortage(seed),
            swarm,
            sim,
            shared,
            brokers,
            nemesis,
        }
    }

    fn execute(mut self) -> RunReport {
        let mut broken = Vec::new();
        if let Err(error) = self.run_phases() {
            broken.push(format!("the run was aborted: {error}"));
        }
        let took = self.sim.elapsed();
        let mut history = self.shared.take_history();
        for (broker, BrokerHandle { disk, .. }) in &self.brokers {
            // Everything that was written counts, synced or not.
            kill_process(&mut self.sim, *broker, disk, false);
            // The clients of a tiered topic have looked at the disks themselves.
            if !self.swarm.is_tiered
                && let Err(error) = replicas::read_replicas(*broker, disk, &mut history)
            {
                broken.push(format!(
                    "{}: the logs cannot be read: {error}",
                    host_name(*broker)
                ));
            }
        }
        add_to_trace(&history);
        let damage = trace::take_corruption_reports();
        if !self.swarm.faults.contains(&InjectedFault::BitRot) {
            history.corruption_reports = damage;
        }
        if broken.is_empty() {
            broken.extend(judge(&history).iter().map(ToString::to_string));
        }
        RunReport {
            violations: broken,
            simulated_time: took,
            fault_count: self.nemesis.faults(),
            acknowledged_records: acknowledged(&history),
            group: GroupCounts::of(&history),
            queue: QueueCounts::of(&history),
            trace: RunTrace {
                events: 0,
                checksum: 0,
            },
        }
    }

    /// Runs the phases, one after the other.
    fn run_phases(&mut self) -> turmoil::Result {
        while self.shared.phase() == RunPhase::Starting {
            self.step()?;
            if self.sim.elapsed() > START_MAX {
                return Err("the cluster accepts no records".into());
            }
        }
        tracing::info!("Faults are injected from now on");
        let began = self.sim.elapsed();
        let faulty_phase = if !self.swarm.is_focused() {
            FAULTY_PHASE
        } else if self.swarm.has_growth {
            GROWTH_FAULTY_PHASE
        } else if self.swarm.queue.is_some() || self.swarm.is_tiered {
            QUEUE_FAULTY_PHASE
        } else {
            GROUP_FAULTY_PHASE
        };
        while self.sim.elapsed() < began + faulty_phase {
            let faulty_for = self.sim.elapsed() - began;
            self.nemesis.tick(&mut self.sim, faulty_for);
            self.step()?;
        }
        match self.shortage {
            Some(Shortage::SlowLinks) => self.run_with_slow_links()?,
            Some(Shortage::FullDisks) => self.run_with_full_disks()?,
            None => {}
        }
        tracing::info!("All faults are healed from now on");
        self.nemesis.heal(&mut self.sim);
        self.shared.enter(RunPhase::Healed);
        if self.swarm.is_tiered {
            return self.run_restore();
        }
        while !self.step()? {}
        let end = self.sim.elapsed() + CONVERGENCE_MAX;
        while self.sim.elapsed() < end && !self.has_converged() {
            let look = self.sim.elapsed() + CONVERGENCE_POLL_INTERVAL;
            while self.sim.elapsed() < look {
                self.step()?;
            }
        }
        if self.swarm.memory_budget_bytes.is_some() {
            self.expect_memory_released()?;
        }
        Ok(())
    }

    /// Takes all disks when the clients ask for it, and runs until they are done.
    fn run_restore(&mut self) -> turmoil::Result {
        let store = self.brokers[&1].store.clone();
        while store.lock().lost_cluster.is_none() {
            if self.step()? {
                return Ok(());
            }
        }
        store.lock().fault_rarity = Some(RESTORE_FAULT_RARITY);
        self.nemesis.lose_all_disks(&mut self.sim);
        while !self.step()? {
            self.nemesis.undo_what_is_over(&mut self.sim);
            if self.swarm.has_backups {
                self.nemesis.isolate_if_asked(&mut self.sim);
            }
        }
        Ok(())
    }

    /// Whether all brokers have identical replicas with everything that clients know to be
    /// committed. A replica may first have to truncate records that the others have lost.
    fn has_converged(&self) -> bool {
        let mut found = RunHistory::default();
        for (broker, BrokerHandle { disk, .. }) in &self.brokers {
            if replicas::read_replicas(*broker, &disk.copy(), &mut found).is_err() {
                return false;
            }
        }
        found.committed = self.shared.all_committed();
        let kept_to = self.shared.compacted_end();
        if found
            .compacted_replicas
            .iter()
            .any(|table| table.end_offset < kept_to)
        {
            return false;
        }
        let has_all_replicas = |partition: &String| {
            let has_witness = self.swarm.has_witnesses && *partition != partition_name(0);
            let replicas = found.replicas.get(partition);
            replicas
                .is_some_and(|replicas| replicas.len() as i32 == BROKERS - i32::from(has_witness))
        };
        found.committed.keys().all(has_all_replicas)
            && differences_between_replicas(&found).is_empty()
    }

    /// Simulates one step. Returns whether all clients are done.
    fn step(&mut self) -> turmoil::Result<bool> {
        trace::set_time(self.sim.elapsed());
        self.sim.step()
    }
}

/// Adds what the disks hold at the end to the trace.
fn add_to_trace(history: &RunHistory) {
    for replica in history.replicas.values().flatten() {
        for entry in replica.entries.values() {
            trace::add(&crc32c::crc32c(&entry.bytes).to_be_bytes());
        }
    }
}

fn acknowledged(history: &RunHistory) -> usize {
    let is_acknowledged =
        |event: &&HistoryEvent| matches!(event, HistoryEvent::Acknowledged { .. });
    let tiered: usize = history
        .tiering
        .topics
        .values()
        .map(|it| it.acknowledged.len())
        .sum();
    history.events.iter().filter(is_acknowledged).count()
        + tiered
        + history.backups.written.len()
        + history.jobs.scheduled.len()
        + history.jobs.accepted.len()
        + history.functions.inputs.len()
        + history
            .functions
            .applied
            .values()
            .map(Vec::len)
            .sum::<usize>()
        + history.capture.inputs.len()
        + history.growth.written.len()
}
