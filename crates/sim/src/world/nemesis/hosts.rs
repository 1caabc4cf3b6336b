//! Faults of hosts: processes that are killed, paused or slow, and faults of their disks and
//! clocks.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt;
use ottla_platform::memory::MemoryBudget;
use ottla_platform::sim::{HostConditions, SimDisk};
use parking_lot::Mutex;
use tokio::sync::Notify;
use turmoil::Sim;

use super::FaultScheduler;
use super::schedule::UndoFault;
use crate::world::broker::{BROKERS, host_name};
use crate::world::store::SharedStore;
use crate::world::trace;

/// The largest factor by which a slow host delays work.
const SLOWNESS_FACTOR_MAX: u64 = 60;
/// The largest error of a wall clock in either direction: shorter than the time for which groups
/// retain offsets.
const CLOCK_OFFSET_MS_MAX: u64 = 2 * 60 * 60 * 1000;
/// The most free space on a full disk.
const FREE_BYTES_MAX: u64 = 40_000;
/// The largest number of operations that a failing disk still completes.
const OPERATIONS_BEFORE_FAILURE_MAX: u64 = 40;
/// How long after its start a host loses power at the latest: during recovery, or just after it.
const AFTER_START_MS_MAX: u64 = 1_500;

/// Controls a broker and its host.
#[derive(Clone)]
pub(in crate::world) struct BrokerHandle {
    pub(in crate::world) disk: SimDisk,
    /// The same for all brokers.
    pub(in crate::world) store: SharedStore,
    /// Tells the node to shut down.
    pub(in crate::world) stop: Arc<Notify>,
    /// The simulated conditions of the host.
    pub(in crate::world) conditions: Arc<HostConditions>,
    /// Whether the broker has joined; a cluster that grows gets some brokers later.
    pub(in crate::world) has_joined: Arc<AtomicBool>,
    /// Whether the node may fail, because its disk has a fault.
    pub(in crate::world) is_failure_expected: Arc<AtomicBool>,
    /// Whether the node may fail to start, because its disk is full.
    pub(in crate::world) is_start_failure_expected: Arc<AtomicBool>,
    /// The memory budget of the node that has started last.
    pub(in crate::world) memory: Arc<Mutex<Option<MemoryBudget>>>,
}

impl BrokerHandle {
    pub(in crate::world) fn new(seed: u64, is_there: bool, store: SharedStore) -> BrokerHandle {
        BrokerHandle {
            disk: SimDisk::new(seed),
            stop: Arc::default(),
            store,
            conditions: Arc::default(),
            has_joined: Arc::new(AtomicBool::new(is_there)),
            is_failure_expected: Arc::default(),
            is_start_failure_expected: Arc::default(),
            memory: Arc::default(),
        }
    }
}

impl FaultScheduler {
    pub(super) fn kill_process(&self, sim: &mut Sim<'_>, broker: i32, loses_power: bool) {
        kill_process(sim, broker, &self.brokers[&broker].disk, loses_power);
        if loses_power && self.swarm.may_lose_acknowledged() {
            self.shared.unsynced_data_lost();
        }
    }

    /// Kills a host's process. The other hosts see the connections of some crashes closed, and of
    /// others not.
    pub(super) fn crash(&mut self, sim: &mut Sim<'_>, broker: i32, loses_power: bool) {
        if !self.faulty_brokers.insert(broker) {
            return;
        }
        let name = host_name(broker);
        tracing::info!(broker, loses_power, "Nemesis: the host crashes");
        let unnotified: Vec<String> = if self.random.chance(1, 2) {
            self.hosts_reachable_from(&name)
        } else {
            Vec::new()
        };
        for other in &unnotified {
            sim.partition(name.as_str(), other.as_str());
        }
        self.kill_process(sim, broker, loses_power);
        for other in &unnotified {
            sim.repair(name.as_str(), other.as_str());
        }
        self.undo_later(sim, UndoFault::Start(broker));
    }

    /// Kills a process that restarts at once, and whose host loses power soon after.
    pub(super) fn crash_then_cut_power(&mut self, sim: &mut Sim<'_>, broker: i32) {
        if !self.faulty_brokers.insert(broker) {
            return;
        }
        tracing::info!(
            broker,
            "Nemesis: the process is killed and restarts; its host will lose power soon"
        );
        self.kill_process(sim, broker, false);
        self.brokers[&broker].disk.restart_process();
        sim.bounce(host_name(broker));
        let until = sim.elapsed() + self.random_duration(AFTER_START_MS_MAX);
        self.active_faults
            .push((until, UndoFault::CutPower(broker)));
    }

    /// The power cut after a crash and a restart.
    pub(super) fn cut_power(&mut self, sim: &mut Sim<'_>, broker: i32) {
        self.faulty_brokers.remove(&broker);
        self.crash(sim, broker, true);
    }

    /// Shuts a node down in order; it is killed if that takes too long.
    pub(super) fn stop(&mut self, sim: &mut Sim<'_>, broker: i32) {
        if self.faulty_brokers.insert(broker) {
            tracing::info!(broker, "Nemesis: the broker shuts down");
            self.brokers[&broker].stop.notify_one();
            self.undo_later(sim, UndoFault::Start(broker));
        }
    }

    /// Restarts a host, after killing its process if it is still running.
    pub(super) fn start(&mut self, sim: &mut Sim<'_>, broker: i32) {
        tracing::info!(broker, "Nemesis: the broker starts");
        self.faulty_brokers.remove(&broker);
        let loses_power = self.brokers_with_failed_sync.remove(&broker);
        if loses_power || sim.is_host_running(host_name(broker)) {
            self.kill_process(sim, broker, loses_power);
        }
        let handle = &self.brokers[&broker];
        // A stop request that the node did not receive in time must not stop it after the restart.
        let _ = handle.stop.notified().now_or_never();
        handle.is_failure_expected.store(false, Ordering::Relaxed);
        handle.disk.restart_process();
        sim.bounce(host_name(broker));
    }

    /// Kills a host's process and replaces its disk with an empty one.
    pub(super) fn lose_disk(&mut self, sim: &mut Sim<'_>) {
        let broker = self.random_broker();
        if self.faulty_brokers.insert(broker) {
            self.disk_lost_at = None;
            self.count_fault("LostDisk");
            tracing::info!(broker, "Nemesis: the broker loses its disk");
            self.kill_process(sim, broker, false);
            self.brokers[&broker].disk.replace();
            self.brokers[&broker].memory.lock().take();
            self.undo_later(sim, UndoFault::Start(broker));
        }
    }

    /// Restarts all brokers with empty disks. In half of the runs, one loses power while they restore the cluster.
    pub(in crate::world) fn lose_all_disks(&mut self, sim: &mut Sim<'_>) {
        self.count_fault("AllDisksLost");
        (1..=BROKERS).for_each(|broker| self.kill_process(sim, broker, false));
        for broker in 1..=BROKERS {
            self.brokers[&broker].disk.replace();
            self.start(sim, broker);
        }
        if self.random.chance(1, 2) {
            let (after, broker) = (self.random_duration(2_000), self.random_broker());
            self.active_faults
                .push((sim.elapsed() + after, UndoFault::CutPower(broker)));
        }
    }

    /// Starts the brokers that join the cluster later.
    pub(super) fn start_later_brokers(&mut self) {
        self.brokers_join_at = None;
        self.count_fault("Growth");
        for broker in self.swarm.initial_brokers + 1..=BROKERS {
            self.faulty_brokers.remove(&broker);
            self.brokers[&broker]
                .has_joined
                .store(true, Ordering::Relaxed);
        }
    }

    /// Pauses a process: nothing that it sends arrives, it receives nothing, and its threads do not
    /// run.
    pub(super) fn pause(&mut self, sim: &mut Sim<'_>, broker: i32) {
        if self.faulty_brokers.insert(broker) {
            tracing::info!(broker, "Nemesis: the process is paused");
            self.brokers[&broker].conditions.set_stopped(true);
            let others = self.hosts_reachable_from(&host_name(broker));
            for other in &others {
                self.hold_link(sim, host_name(broker), other.clone());
            }
            self.undo_later(sim, UndoFault::Resume(broker, others));
        }
    }

    pub(super) fn resume(&mut self, sim: &mut Sim<'_>, broker: i32, held: Vec<String>) {
        tracing::info!(broker, "Nemesis: the process resumes");
        self.faulty_brokers.remove(&broker);
        self.brokers[&broker].conditions.set_stopped(false);
        for other in held {
            self.release_link(sim, host_name(broker), other);
        }
    }

    pub(super) fn slow_host(&mut self, sim: &mut Sim<'_>, broker: i32) {
        if self.faulty_brokers.insert(broker) {
            let factor = 2 + self.random.below(SLOWNESS_FACTOR_MAX) as u32;
            tracing::info!(broker, factor, "Nemesis: the host is slow");
            self.brokers[&broker].conditions.set_slowness(factor);
            self.undo_later(sim, UndoFault::RestoreSpeed(broker));
        }
    }

    pub(super) fn restore_speed(&mut self, broker: i32) {
        tracing::info!(broker, "Nemesis: the host has its normal speed again");
        self.faulty_brokers.remove(&broker);
        self.brokers[&broker].conditions.set_slowness(1);
    }

    /// Sets a wall clock wrong until the next jump.
    pub(super) fn clock_jump(&mut self, broker: i32) {
        let far = self.random.chance(1, 2);
        let max = if far { CLOCK_OFFSET_MS_MAX } else { 2_000 };
        let offset_ms = self.random.below(2 * max) as i64 - max as i64;
        tracing::info!(broker, offset_ms, "Nemesis: the wall clock jumps");
        self.brokers[&broker]
            .conditions
            .set_clock_offset_ms(offset_ms);
    }

    /// Leaves little or no free space on a disk.
    pub(super) fn full_disk(&mut self, sim: &mut Sim<'_>, broker: i32) {
        if self.faulty_brokers.insert(broker) {
            let free_bytes = if self.random.chance(1, 3) {
                0
            } else {
                self.random.below(FREE_BYTES_MAX)
            };
            tracing::info!(broker, free_bytes, "Nemesis: the disk is full");
            let handle = &self.brokers[&broker];
            handle
                .is_start_failure_expected
                .store(true, Ordering::Relaxed);
            let capacity_bytes = Some(handle.disk.used_bytes() + free_bytes);
            let disk = &handle.disk;
            disk.set_faults(|faults| faults.capacity_bytes = capacity_bytes);
            self.undo_later(sim, UndoFault::FreeDiskSpace(broker));
        }
    }

    pub(super) fn free_disk_space(&mut self, sim: &mut Sim<'_>, broker: i32) {
        tracing::info!(broker, "Nemesis: the disk has free space again");
        let handle = &self.brokers[&broker];
        handle
            .is_start_failure_expected
            .store(false, Ordering::Relaxed);
        handle
            .disk
            .set_faults(|faults| faults.capacity_bytes = None);
        if sim.is_host_running(host_name(broker)) {
            _ = self.faulty_brokers.remove(&broker)
        } else {
            self.start(sim, broker)
        }
    }

    /// Makes syncs or writes fail after a few more operations, which ends the node; its host is
    /// restarted later.
    pub(super) fn fail_disk(&mut self, sim: &mut Sim<'_>, broker: i32, at_sync: bool) {
        if self.faulty_brokers.insert(broker) {
            tracing::info!(broker, at_sync, "Nemesis: the disk starts to fail");
            let operations = Some(self.random.below(OPERATIONS_BEFORE_FAILURE_MAX));
            if at_sync {
                self.brokers_with_failed_sync.insert(broker);
            }
            let handle = &self.brokers[&broker];
            handle.is_failure_expected.store(true, Ordering::Relaxed);
            handle.disk.set_faults(|faults| {
                if at_sync {
                    faults.sync_fails_after = operations
                } else {
                    faults.write_fails_after = operations
                }
            });
            self.undo_later(sim, UndoFault::Start(broker));
        }
    }
}

/// Kills a host's process; if its power is cut, its disk also loses everything that was not synced.
pub(in crate::world) fn kill_process(
    sim: &mut Sim<'_>,
    broker: i32,
    disk: &SimDisk,
    loses_power: bool,
) {
    disk.cut_power();
    // The order in which a runtime drops its tasks does not follow from the seed, so the log lines
    // of that moment stay out of the trace.
    trace::ignoring_logs(|| sim.crash(host_name(broker)));
    if loses_power {
        disk.power_on()
    } else {
        disk.restart_process()
    }
}
