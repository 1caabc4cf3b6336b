//! Disks that stay full for a long time, at each level of the reserve, on one or several brokers at once.

use std::sync::atomic::Ordering;

use turmoil::Sim;

use super::schedule::FaultScheduler;
use crate::world::broker::BROKERS;

/// The free space of a disk that rejects the records of clients, of leaders too, of internal topics too, and everything.
const FREE_BYTES: [u64; 4] = [48 << 20, 20 << 20, 2 << 20, 0];

impl FaultScheduler {
    /// Fills the disks of one or more brokers, and returns those brokers.
    pub(in crate::world) fn fill_disks(&mut self) -> Vec<i32> {
        let first = self.random_broker();
        let count = [1, 1, 2, 3][self.random.below(4) as usize];
        let full = Vec::from_iter((0..count).map(|n| (first + n - 1) % BROKERS + 1));
        for broker in &full {
            let free_bytes = FREE_BYTES[self.random.below(FREE_BYTES.len() as u64) as usize];
            tracing::info!(broker, free_bytes, "Nemesis: the disk stays full");
            self.leave_free(*broker, Some(free_bytes));
        }
        self.count_fault("FullDisks");
        full
    }

    /// Kills a broker, takes the last byte of its disk, and starts it. It has to be able to start.
    pub(in crate::world) fn restart_without_space(&mut self, sim: &mut Sim<'_>, broker: i32) {
        tracing::info!(broker, "Nemesis: the broker restarts without a free byte");
        self.kill_process(sim, broker, false);
        self.leave_free(broker, Some(0));
        let handle = &self.brokers[&broker];
        handle.memory.lock().take();
        handle
            .is_start_failure_expected
            .store(false, Ordering::Relaxed);
        self.start(sim, broker);
    }

    /// Gives all disks space again, and restarts nothing.
    pub(in crate::world) fn enlarge_disks(&self) {
        tracing::info!("Nemesis: all disks have free space again");
        (1..=BROKERS).for_each(|broker| self.leave_free(broker, None));
    }

    fn leave_free(&self, broker: i32, free_bytes: Option<u64>) {
        let disk = &self.brokers[&broker].disk;
        let capacity_bytes = free_bytes.map(|free| disk.used_bytes() + free);
        disk.set_faults(|faults| faults.capacity_bytes = capacity_bytes);
    }
}
