//! Describes the machine that the figures were measured on.

use std::path::Path;

use ottla_tests::compat::Toolchain;

use crate::options::VersusOptions;

/// The machine and its system.
pub(crate) fn name() -> String {
    let processor = first_value("/proc/cpuinfo", "model name");
    let memory = first_value("/proc/meminfo", "MemTotal");
    let setting = |name| std::fs::read_to_string(format!("/proc/sys/{name}")).unwrap_or_default();
    let cores = std::thread::available_parallelism().map_or(0, std::num::NonZero::get);
    format!(
        "{cores} cores of {processor}, {memory} memory, Linux {}, TCP congestion control {}",
        setting("kernel/osrelease").trim(),
        // One that paces, as bbr does, sets a timer for each large packet.
        setting("net/ipv4/tcp_congestion_control").trim(),
    )
}

/// A few lines with the machine, the versions and the load.
pub(crate) fn description(options: &VersusOptions) -> String {
    let kafka = Toolchain::find().map_or_else(
        |_| "no Kafka".to_owned(),
        |toolchain| format!("Apache Kafka {}", toolchain.server_version()),
    );
    format!(
        "{machine}; {kafka}\n\
         medians of {rounds} rounds, the load generator on the same cores; acks=all, idempotent, 1 KiB records in \
         batches of 64 KiB to 6 partitions unless said otherwise; what several brokers use is that of all",
        machine = name(),
        rounds = options.rounds,
    )
}

/// The value after the first `key:` in a file.
fn first_value(path: &str, key: &str) -> String {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let line = text.lines().find(|line| line.starts_with(key));
    line.and_then(|line| line.split_once(':'))
        .map_or("unknown", |(_, value)| value.trim())
        .to_owned()
}

/// What a device has written since it appeared.
#[derive(Clone, Copy)]
pub(crate) struct DiskWrites {
    pub(crate) bytes: u64,
    pub(crate) requests: u64,
}

/// Syncs the file system of a directory, and returns the writes of its device; `None` if it is not on a block device.
pub(crate) fn disk_writes(directory: &Path) -> Option<DiskWrites> {
    const SECTOR_BYTES: u64 = 512;
    const WRITE_REQUESTS_FIELD: usize = 4;
    const WRITTEN_SECTORS_FIELD: usize = 6;
    rustix::fs::syncfs(std::fs::File::open(directory).ok()?).ok()?;
    let device = rustix::fs::stat(directory).ok()?.st_dev;
    let (major, minor) = (rustix::fs::major(device), rustix::fs::minor(device));
    let counters = std::fs::read_to_string(format!("/sys/dev/block/{major}:{minor}/stat")).ok()?;
    let field = |number| counters.split_whitespace().nth(number)?.parse::<u64>().ok();
    Some(DiskWrites {
        bytes: field(WRITTEN_SECTORS_FIELD)? * SECTOR_BYTES,
        requests: field(WRITE_REQUESTS_FIELD)?,
    })
}
