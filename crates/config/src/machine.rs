//! What grows with the machine: the number of threads, and the defaults of the two buffers that grow with the throughput.

use std::path::Path;

use super::memory::BUDGET;
use super::providers::FileReader;
use super::raw_setting::SettingSource;
use super::settings::MergedSettings;

const WORKERS_PER_LANE: usize = 2;
const LANES_MAX: usize = 8;
const GROWING: [&str; 2] = [BUDGET, "ottla.wal.bytes"];
/// The defaults suit a broker with up to this many lanes and this much memory. Most of the memory is left to the page cache.
const LANES_PER_STEP: usize = 2;
const MEMORY_BYTES_PER_STEP: u64 = 8 << 30;

#[derive(Clone, Copy)]
pub(super) struct ThreadCounts {
    pub(super) workers: usize,
}

impl ThreadCounts {
    pub(super) fn new(settings: &MergedSettings, cores: usize) -> ThreadCounts {
        let workers = match settings.number("ottla.worker.threads") {
            // One core is left to the threads that write and sync logs. With a worker on it too, requests move between cores
            // more often than they are worked on: on two cores, that takes a third more CPU time per byte.
            0 => cores.saturating_sub(1).max(1),
            given => super::numbers::size(given),
        };
        ThreadCounts { workers }
    }

    pub(super) fn lanes(self) -> usize {
        (self.workers / WORKERS_PER_LANE).clamp(1, LANES_MAX)
    }
}

/// Raises the defaults on a machine that has both many cores and much memory. Explicit settings are kept.
pub(super) fn grow_budgets(
    settings: &mut MergedSettings,
    threads: ThreadCounts,
    files: FileReader,
) {
    let read = |path: &Path| String::from_utf8((files.read)(path).ok()?).ok();
    let of_cores = (threads.lanes() / LANES_PER_STEP) as u64;
    let memory_bytes = ottla_platform::cgroup::usable_memory(read).unwrap_or(0);
    let steps = of_cores.min(memory_bytes / MEMORY_BYTES_PER_STEP);
    for name in GROWING.into_iter().filter(|_| steps > 1) {
        let bytes = settings.number(name).unsigned_abs().saturating_mul(steps);
        if !settings.is_explicit(name) {
            settings.derive(name, &bytes.to_string(), &SettingSource::MachineSize);
        }
    }
}
