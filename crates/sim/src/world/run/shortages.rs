//! The phases of a run in which a resource is short for a long time, and the checks that the cluster copes and recovers.

use std::time::Duration;

use super::SimulationRun;
use crate::world::broker::host_name;
use crate::world::nemesis::FaultScheduler;

/// The time for which a cluster may still live on what it had before a shortage began.
const SETTLING: Duration = Duration::from_secs(5);
/// The time within which a cluster has to do what a check waits for.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// How long other faults are injected while the links are slow.
const SLOW_LINKS_FAULTY_PHASE: Duration = Duration::from_secs(15);

impl SimulationRun {
    /// Checks that the cluster recovers from the faults and takes records while its links are slow, and then injects more faults.
    pub(super) fn run_with_slow_links(&mut self) -> turmoil::Result {
        self.nemesis.heal(&mut self.sim);
        self.nemesis.slow_down_links(&self.sim);
        self.run_for(SETTLING)?;
        self.expect_records("while the links are slow")?;
        let end = self.sim.elapsed() + SLOW_LINKS_FAULTY_PHASE;
        while self.sim.elapsed() < end {
            // It is too late for a disk to be lost.
            self.nemesis.tick(&mut self.sim, Duration::ZERO);
            self.step()?;
        }
        FaultScheduler::restore_links(&self.sim);
        Ok(())
    }

    /// Checks that one full disk stops no partition, that a broker starts without a free byte, and that writes resume
    /// without a restart.
    pub(super) fn run_with_full_disks(&mut self) -> turmoil::Result {
        self.nemesis.heal(&mut self.sim);
        self.run_for(SETTLING)?;
        self.expect_records("after the faults")?;
        // A broker that has lost its disk can only return after its session has expired.
        self.run_until("a broker does not start after the faults", |run| {
            run.brokers.values().all(|it| it.memory.lock().is_some())
        })?;
        self.run_for(SETTLING)?;
        let full = self.nemesis.fill_disks();
        self.run_for(SETTLING)?;
        if full.len() == 1 && self.swarm.has_three_copies() {
            self.expect_records("although only one disk is full")?;
        }
        let broker = full[0];
        self.nemesis.restart_without_space(&mut self.sim, broker);
        // A start ends with the broker's registration, for which the controller needs space too.
        if full.len() == 1 {
            let failure = format!("{} does not start on a full disk", host_name(broker));
            self.run_until(&failure, |run| run.brokers[&broker].memory.lock().is_some())?;
        }
        self.run_for(SETTLING)?;
        self.nemesis.enlarge_disks();
        self.expect_records("after the disks have got space again")
    }

    /// Checks that each broker gets back all the memory that it has charged for records, after the clients have finished.
    pub(super) fn expect_memory_released(&mut self) -> turmoil::Result {
        for (broker, handle) in self.brokers.clone() {
            let failure = format!("{} does not release its memory budget", host_name(broker));
            self.run_until(&failure, |_| {
                handle.memory.lock().as_ref().is_some_and(|it| {
                    let accounts = [&it.unwritten, &it.replication, &it.responses];
                    accounts.iter().all(|account| account.used_bytes() == 0)
                })
            })?;
        }
        Ok(())
    }

    /// Runs until every partition has acknowledged another record.
    fn expect_records(&mut self, situation: &str) -> turmoil::Result {
        let before = self.shared.acknowledged_counts();
        let failure = format!("a partition accepts no records {situation}");
        self.run_until(&failure, |run| {
            let counts = run.shared.acknowledged_counts();
            counts.iter().zip(&before).all(|(now, before)| now > before)
        })
    }

    fn run_until(&mut self, failure: &str, is_done: impl Fn(&Self) -> bool) -> turmoil::Result {
        let end = self.sim.elapsed() + WAIT_MAX;
        while !is_done(self) {
            self.step()?;
            if self.sim.elapsed() > end {
                return Err(failure.into());
            }
        }
        Ok(())
    }

    fn run_for(&mut self, time: Duration) -> turmoil::Result {
        let end = self.sim.elapsed() + time;
        while self.sim.elapsed() < end {
            self.step()?;
        }
        Ok(())
    }
}
