//! Fits the broker's buffers and caches to the memory limit of its container.
//!
//! The defaults are meant for 2 GiB or more. Under a lower limit, they shrink in proportion. Explicit settings are kept.

use ottla_platform::cgroup;

use super::providers::FileReader;
use super::raw_setting::SettingSource;
use super::report::ConfigReport;
use super::settings::MergedSettings;

const MIB: u64 = 1 << 20;
const FULL_BYTES: u64 = 2048 * MIB;
/// The budgets do not shrink further below this limit.
const SMALLEST_BYTES: u64 = 256 * MIB;
pub(super) const BUDGET: &str = "ottla.memory.budget.bytes";
const WORKERS: &str = "ottla.functions.workers.max";
const BUDGETS: [&str; 5] = [
    BUDGET,
    "ottla.capture.memory.bytes",
    "log.cleaner.dedupe.buffer.size",
    "ottla.remote.cache.bytes",
    "ottla.wal.bytes",
];

/// The limit to which budgets are fitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryLimit(u64);

impl Default for MemoryLimit {
    fn default() -> MemoryLimit {
        MemoryLimit(FULL_BYTES)
    }
}

impl MemoryLimit {
    /// The size of a buffer that has `default_bytes` without a limit, in whole MiB.
    pub fn fit(self, default_bytes: usize) -> usize {
        let mib = default_bytes as u64 / MIB * self.0 / FULL_BYTES;
        usize::try_from(mib * MIB).expect("it is at most the default")
    }
}

pub(super) fn fit_budgets(
    settings: &mut MergedSettings,
    files: FileReader,
    report: &mut ConfigReport,
) -> MemoryLimit {
    let read = |path: &_| String::from_utf8((files.read)(path).ok()?).ok();
    let Some(bytes) = cgroup::memory_limit("self", read).filter(|it| *it < FULL_BYTES) else {
        return MemoryLimit::default();
    };
    let (limit, mib) = (MemoryLimit(bytes.max(SMALLEST_BYTES)), bytes / MIB);
    let size = |name| usize::try_from(settings.number(name)).unwrap_or_default();
    let fitted = BUDGETS.map(|name| (name, limit.fit(size(name).min(FULL_BYTES as usize))));
    for (name, bytes) in fitted {
        if !settings.is_explicit(name) {
            settings.derive(name, &bytes.to_string(), &SettingSource::MemoryLimit);
        }
    }
    let workers = settings.number(WORKERS).unsigned_abs();
    if !settings.is_explicit(WORKERS) {
        settings.derive(
            WORKERS,
            &(workers * limit.0 / FULL_BYTES).to_string(),
            &SettingSource::MemoryLimit,
        );
    } else if workers.saturating_mul(
        settings
            .number("ottla.functions.memory.bytes")
            .unsigned_abs(),
    ) > bytes / 2
    {
        report.warn(format!(
            "The workers of functions may use more than half of the memory limit of {mib} MiB. Lower {WORKERS} or \
             ottla.functions.memory.bytes"
        ));
    }
    report.note(format!(
        "Buffers and caches without an explicit setting are reduced to fit the memory limit of {mib} MiB"
    ));
    if bytes < SMALLEST_BYTES {
        report.warn(format!(
            "The memory limit of {mib} MiB is too low for a broker under load, which may be killed. Raise it to at \
             least {} MiB",
            SMALLEST_BYTES / MIB
        ));
    }
    limit
}
