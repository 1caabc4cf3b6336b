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
pub(super) const REPLICAS: &str = "ottla.replicas.max";
pub(super) const PARTITIONS: &str = "ottla.cluster.partitions.max";
pub(super) const TRANSACTIONS: &str = "ottla.transactions.memory.bytes";
pub(super) const OFFSETS: &str = "ottla.offsets.memory.bytes";
pub(super) const PRODUCERS: &str = "ottla.producers.memory.bytes";
pub(super) const CLEANER_BATCH: &str = "ottla.cleaner.batch.bytes.max";
pub(super) const READER_RECORD: &str = "ottla.reader.record.bytes.max";
/// Each of these defaults is at most the memory limit divided by this, however high the limit is. A replica takes about
/// half of its divisor, and the rest is left for the budget.
const CAPS: [(&str, u64); 8] = [
    (REPLICAS, 200 << 10),
    (PARTITIONS, 2 << 10),
    (TRANSACTIONS, 8),
    (OFFSETS, 4),
    (CLEANER_BATCH, 4),
    (READER_RECORD, 32),
    (PRODUCERS, 8),
    ("ottla.schemas.bytes.max", 4),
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
    let bytes = cgroup::memory_limit("self", read).unwrap_or(u64::MAX);
    for (name, divisor) in CAPS {
        let cap = bytes.max(SMALLEST_BYTES) / divisor;
        if !settings.is_explicit(name) && cap < settings.number(name).unsigned_abs() {
            settings.derive(name, &cap.to_string(), &SettingSource::MemoryLimit);
        }
    }
    if bytes >= FULL_BYTES {
        return MemoryLimit::default();
    }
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
