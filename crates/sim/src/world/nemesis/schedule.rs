//! The schedule of faults. Each fault follows from the seed, lasts for a while, and is then undone.
//!
//! A link has at most one fault at a time, and a broker with a fault gets no other one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_platform::seed::Random;
use turmoil::Sim;

use super::fault::InjectedFault;
use super::hosts::BrokerHandle;
use super::rot::BitRotFault;
use crate::world::broker::BROKERS;
use crate::world::shared::RunState;
use crate::world::swarm::RunConfig;

/// The longest time that a fault lasts.
const FAULT_MS_MAX: u64 = 6_000;
/// In a run with only a group: how long a fault lasts at least, which is enough for an election, and
/// how much longer at most.
const AIMED_FAULT_MIN: Duration = Duration::from_millis(1_500);
const AIMED_FAULT_MORE_MS_MAX: u64 = 1_000;
/// When a disk is lost at the latest, so that the other brokers have time to fill the new one.
const DISK_LOST_MS_MAX: u64 = 20_000;
/// When a cluster that starts with one broker gets the others at the latest.
const JOINS_MS_MAX: u64 = 15_000;
/// The largest latency of a message, normally and while the network is slow.
pub(in crate::world) const LATENCY_MAX: Duration = Duration::from_millis(5);
const SLOW_LATENCY_MAX: Duration = Duration::from_millis(150);

pub(in crate::world) struct FaultScheduler {
    pub(super) random: Random,
    pub(super) swarm: RunConfig,
    pub(super) brokers: BTreeMap<i32, BrokerHandle>,
    pub(super) clients: Vec<String>,
    pub(super) shared: RunState,
    next_at: Duration,
    /// The active faults, with the time at which each is undone.
    pub(super) active_faults: Vec<(Duration, UndoFault)>,
    /// Brokers that have a fault or are not there yet.
    pub(super) faulty_brokers: BTreeSet<i32>,
    pub(super) faulty_links: BTreeSet<(String, String)>,
    /// Brokers where a sync failed: their page cache takes data for written that is not on the
    /// disk.
    pub(super) brokers_with_failed_sync: BTreeSet<i32>,
    /// The disk with bit rot.
    pub(super) rot: BitRotFault,
    /// When a broker loses its disk. That happens at most once in a run: two lost disks can lose
    /// committed records.
    pub(super) disk_lost_at: Option<Duration>,
    /// When the brokers join that are not there from the start.
    pub(super) brokers_join_at: Option<Duration>,
    /// How often each fault has occurred.
    counts: BTreeMap<String, u32>,
}

pub(super) enum UndoFault {
    Start(i32),
    CutPower(i32),
    Resume(i32, Vec<String>),
    RestoreSpeed(i32),
    FreeDiskSpace(i32),
    Repair(String, String),
    Release(String, String),
    RestoreLatency,
}

impl FaultScheduler {
    pub(in crate::world) fn new(
        seed: u64,
        swarm: &RunConfig,
        brokers: BTreeMap<i32, BrokerHandle>,
        clients: Vec<String>,
        shared: RunState,
    ) -> FaultScheduler {
        let mut random = Random::new(seed);
        let mut once = |happens: bool, ms_max| {
            let at = Duration::from_millis(random.below(ms_max));
            happens.then_some(at)
        };
        let disk_lost_at = once(
            swarm.loses_a_disk,
            DISK_LOST_MS_MAX / if swarm.is_focused() { 3 } else { 1 },
        );
        let grows_at = once(swarm.initial_brokers < BROKERS, JOINS_MS_MAX);
        let rot = BitRotFault::on_random_broker(&mut random);
        let absent = swarm.initial_brokers + 1..=BROKERS;
        FaultScheduler {
            random,
            swarm: swarm.clone(),
            brokers,
            clients,
            shared,
            next_at: Duration::ZERO,
            active_faults: Vec::new(),
            faulty_brokers: absent.collect(),
            faulty_links: BTreeSet::new(),
            brokers_with_failed_sync: BTreeSet::new(),
            rot,
            disk_lost_at,
            brokers_join_at: grows_at,
            counts: BTreeMap::new(),
        }
    }

    pub(in crate::world) fn faults(&self) -> u32 {
        self.counts.values().sum()
    }

    /// Undoes the faults that are over, and injects another when it is time. `faulty_for` is the
    /// time since the first fault could occur.
    pub(in crate::world) fn tick(&mut self, sim: &mut Sim<'_>, faulty_for: Duration) {
        let now = sim.elapsed();
        self.undo_what_is_over(sim);
        self.isolate_if_asked(sim);
        self.record_durable_lengths(now);
        if now >= self.next_at {
            if self.swarm.is_focused() {
                self.aim_at_coordinator(sim)
            } else {
                self.next_at = now + self.random_duration(self.swarm.pause_ms_max);
                let kinds = self.swarm.faults.len() as u64;
                let fault = self.swarm.faults[self.random.below(kinds) as usize];
                let broker = self.random_broker();
                self.inject_fault(sim, fault, broker);
            }
        }
        if self.disk_lost_at.is_some_and(|at| faulty_for >= at) {
            self.lose_disk(sim);
        }
        if self.brokers_join_at.is_some_and(|at| faulty_for >= at) {
            self.start_later_brokers();
        }
    }

    pub(in crate::world) fn undo_what_is_over(&mut self, sim: &mut Sim<'_>) {
        let now = sim.elapsed();
        let over = self
            .active_faults
            .extract_if(.., |(until, _)| *until <= now);
        for (_, undo) in over.collect::<Vec<_>>() {
            self.undo(sim, undo);
        }
    }

    pub(in crate::world) fn heal(&mut self, sim: &mut Sim<'_>) {
        self.brokers[&1].store.lock().fault_rarity = None;
        // Undoing one fault may cause another.
        while let Some((_, undo)) = self.active_faults.pop() {
            self.undo(sim, undo);
        }
        for BrokerHandle { conditions, .. } in self.brokers.values() {
            conditions.set_clock_offset_ms(0);
        }
        if self.brokers_join_at.is_some() {
            self.start_later_brokers();
        }
    }

    /// Cuts off the broker that the object store or a client has named.
    pub(in crate::world) fn isolate_if_asked(&mut self, sim: &mut Sim<'_>) {
        let now = sim.elapsed();
        let asked = self.brokers[&1]
            .store
            .lock()
            .to_isolate
            .take_if(|it| it.0 <= now);
        if let Some((_, broker)) = asked.filter(|_| self.active_faults.is_empty()) {
            self.inject_fault(sim, InjectedFault::IsolateFromBrokers, broker);
        }
    }

    /// The first fault deposes the coordinator, some time after the group has got members, and no
    /// other disturbs that election. Of the later ones, half do the same.
    fn aim_at_coordinator(&mut self, sim: &mut Sim<'_>) {
        let Some(coordinator) = self.shared.coordinator() else {
            return;
        };
        let is_waiting = self.next_at.is_zero();
        let pause = self.random_duration(self.swarm.pause_ms_max);
        if is_waiting {
            // A tiered topic needs some segments first.
            self.next_at = sim.elapsed()
                + if self.swarm.is_tiered {
                    pause
                } else {
                    pause / 2
                };
            return;
        }
        let is_first = self.counts.is_empty();
        self.next_at = sim.elapsed() + pause + AIMED_FAULT_MIN * u32::from(is_first);
        let (kinds, broker) = if is_first || self.random.chance(1, 2) {
            (InjectedFault::DEPOSING.to_vec(), coordinator)
        } else {
            (self.swarm.faults.clone(), self.random_broker())
        };
        let fault = kinds[self.random.below(kinds.len() as u64) as usize];
        self.inject_fault(sim, fault, broker);
    }

    fn inject_fault(&mut self, sim: &mut Sim<'_>, fault: InjectedFault, broker: i32) {
        let others = (1..=BROKERS).filter(|other| *other != broker);
        match fault {
            InjectedFault::Crash => self.crash(sim, broker, false),
            InjectedFault::PowerCut => self.crash(sim, broker, true),
            InjectedFault::PowerCutOfTwo => others.for_each(|broker| self.crash(sim, broker, true)),
            InjectedFault::PowerCutOfAll => {
                (1..=BROKERS).for_each(|broker| self.crash(sim, broker, true));
            }
            InjectedFault::CrashThenPowerCut => self.crash_then_cut_power(sim, broker),
            InjectedFault::Stop => self.stop(sim, broker),
            InjectedFault::Pause => self.pause(sim, broker),
            InjectedFault::SlowHost => self.slow_host(sim, broker),
            InjectedFault::CutLink => self.cut_random_link(sim, broker),
            InjectedFault::CutLinkOneWay => self.cut_random_link_one_way(sim, broker),
            InjectedFault::Isolate => self.isolate(sim, broker, true),
            InjectedFault::IsolateFromBrokers => self.isolate(sim, broker, false),
            InjectedFault::HoldLink => self.hold_random_link(sim, broker),
            InjectedFault::SlowNetwork => {
                sim.set_max_message_latency(SLOW_LATENCY_MAX);
                self.undo_later(sim, UndoFault::RestoreLatency);
            }
            InjectedFault::ClockJump => self.clock_jump(broker),
            InjectedFault::FullDisk => self.full_disk(sim, broker),
            InjectedFault::SyncFails => self.fail_disk(sim, broker, true),
            InjectedFault::WriteFails => self.fail_disk(sim, broker, false),
            InjectedFault::BitRot => self.corrupt_disk(sim),
        }
        self.count_fault(&format!("{fault:?}"));
    }

    fn undo(&mut self, sim: &mut Sim<'_>, undo: UndoFault) {
        match undo {
            UndoFault::Start(broker) => self.start(sim, broker),
            UndoFault::CutPower(broker) => self.cut_power(sim, broker),
            UndoFault::Resume(broker, held) => self.resume(sim, broker, held),
            UndoFault::RestoreSpeed(broker) => self.restore_speed(broker),
            UndoFault::FreeDiskSpace(broker) => self.free_disk_space(sim, broker),
            UndoFault::Repair(one, other) => self.repair_link(sim, one, other),
            UndoFault::Release(one, other) => self.release_link(sim, one, other),
            UndoFault::RestoreLatency => {
                tracing::info!("Nemesis: the network has its normal latency again");
                sim.set_max_message_latency(LATENCY_MAX);
            }
        }
    }

    pub(super) fn count_fault(&mut self, what: &str) {
        tracing::info!(fault = what, "Nemesis: a fault is injected");
        *self.counts.entry(what.to_owned()).or_default() += 1;
    }

    pub(super) fn undo_later(&mut self, sim: &Sim<'_>, undo: UndoFault) {
        let lasts = if self.swarm.is_focused() {
            AIMED_FAULT_MIN + self.random_duration(AIMED_FAULT_MORE_MS_MAX)
        } else {
            self.random_duration(FAULT_MS_MAX)
        };
        self.active_faults.push((sim.elapsed() + lasts, undo));
    }

    pub(super) fn random_duration(&mut self, ms_max: u64) -> Duration {
        Duration::from_millis(1 + self.random.below(ms_max))
    }

    pub(super) fn random_broker(&mut self) -> i32 {
        let number = self.random.below(BROKERS.unsigned_abs().into());
        1 + i32::try_from(number).expect("a few")
    }
}
