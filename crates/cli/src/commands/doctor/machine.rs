//! Limits of this machine, and the disk of a log directory. What a system does not tell is `None`.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use ottla_platform::disk::{Disk, RealDisk};
use ottla_platform::{cgroup, process};
use serde::Serialize;

const SYNCS: usize = 100;
/// A default producer has five batches of 16 KiB in flight for a partition.
const DEFAULT_WINDOW_BYTES: f64 = 5.0 * 16.0 * 1024.0;
/// The time of a request apart from its sync, on a local network.
const ROUND_TRIP_MS: f64 = 0.3;
const SYNCING_MAX: Duration = Duration::from_secs(3);

#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct MachineFacts {
    pub(super) kernel: Option<String>,
    pub(super) processors: Option<usize>,
    pub(super) memory_bytes: Option<u64>,
    /// The limit of the container or the systemd unit.
    pub(super) memory_limit_bytes: Option<u64>,
    /// The hard limit, to which a broker raises its own.
    pub(super) open_files_max: Option<u64>,
    /// `ulimit -v`; `None` without a limit.
    pub(super) address_space_bytes_max: Option<u64>,
    pub(super) mappings_max: Option<u64>,
    pub(super) disk: Option<DiskFacts>,
    /// How far this clock is ahead of that of the metadata's leader.
    pub(super) clock_ahead_ms: Option<i64>,
}

#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct DiskFacts {
    pub(super) path: PathBuf,
    pub(super) file_system: Option<String>,
    pub(super) total_bytes: u64,
    pub(super) free_bytes: u64,
    pub(super) segments: u64,
    /// Whether any user of this machine can enter the directory and one of its logs.
    pub(super) is_open_to_others: bool,
    /// Of an append of 4 KiB with its sync.
    pub(super) sync_median_ms: Option<f64>,
    pub(super) sync_max_ms: Option<f64>,
    /// What that sync time allows for one partition.
    pub(super) default_producer_bytes_per_second: Option<u64>,
    /// Why syncs could not be measured.
    pub(super) sync_error: Option<String>,
}

/// `pid` is the process whose limits count, instead of this one.
pub(super) fn measure(log_dir: Option<&Path>, pid: Option<u32>) -> Result<MachineFacts, String> {
    let read = |path: &str| Some(fs::read_to_string(path).ok()?.trim().to_owned());
    let limits = match pid {
        Some(_) if !cfg!(target_os = "linux") => {
            return Err(
                "--pid works only on Linux; omit it to check the limits of this shell".to_owned(),
            );
        }
        Some(pid) => {
            read(&format!("/proc/{pid}/limits")).ok_or(format!("process {pid} does not exist"))?
        }
        None => read("/proc/self/limits").unwrap_or_default(),
    };
    let memory_kib = number_after(&read("/proc/meminfo").unwrap_or_default(), "MemTotal:", 0);
    let disk =
        log_dir.map(|path| disk(path).map_err(|error| format!("{}: {error}", path.display())));
    Ok(MachineFacts {
        kernel: read("/proc/sys/kernel/osrelease"),
        processors: std::thread::available_parallelism().ok().map(usize::from),
        memory_bytes: memory_kib.map(|kib| kib * 1024),
        memory_limit_bytes: cgroup::memory_limit(
            &pid.map_or("self".to_owned(), |it| it.to_string()),
            |path| fs::read_to_string(path).ok(),
        ),
        open_files_max: number_after(&limits, "Max open files", 1)
            .or_else(|| Some(process::raise_open_files())),
        address_space_bytes_max: number_after(&limits, "Max address space", 0),
        mappings_max: read("/proc/sys/vm/max_map_count").and_then(|text| text.parse().ok()),
        disk: disk.transpose()?,
        clock_ahead_ms: None,
    })
}

fn number_after(table: &str, name: &str, column: usize) -> Option<u64> {
    let line = table.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().nth(column)?.parse().ok()
}

fn disk(path: &Path) -> io::Result<DiskFacts> {
    let path = fs::canonicalize(path)?;
    let directories = fs::read_dir(&path)?
        .flatten()
        .filter_map(|entry| fs::read_dir(entry.path()).ok());
    let is_segment = |file: &fs::DirEntry| file.path().extension().is_some_and(|it| it == "log");
    let syncs = sync_times(&path);
    let ms = |pick: fn(&[Duration]) -> Duration| {
        syncs
            .as_ref()
            .ok()
            .map(|it| pick(it).as_secs_f64() * 1000.0)
    };
    let sync_median_ms = ms(|sorted| sorted[sorted.len() / 2]);
    let rate = |sync_ms| (DEFAULT_WINDOW_BYTES * 1000.0 / (sync_ms + ROUND_TRIP_MS)) as u64;
    Ok(DiskFacts {
        file_system: file_system(
            &fs::read_to_string("/proc/self/mounts").unwrap_or_default(),
            &path,
        ),
        total_bytes: RealDisk.total_bytes(&path)?,
        free_bytes: RealDisk.free_bytes(&path)?,
        segments: directories.flatten().flatten().filter(is_segment).count() as u64,
        is_open_to_others: is_open_to_others(&path),
        sync_median_ms,
        default_producer_bytes_per_second: sync_median_ms.map(rate),
        sync_max_ms: ms(|sorted| sorted[sorted.len() - 1]),
        sync_error: syncs.as_ref().err().map(ToString::to_string),
        path,
    })
}

fn is_open_to_others(log_dir: &Path) -> bool {
    let is_open =
        |path: &Path| fs::metadata(path).is_ok_and(|it| it.is_dir() && it.mode() & 0o001 != 0);
    let is_readable = |path: &Path| fs::metadata(path).is_ok_and(|it| it.mode() & 0o004 != 0);
    let mut entries = fs::read_dir(log_dir).into_iter().flatten().flatten();
    log_dir.ancestors().all(is_open)
        && entries.any(|it| is_open(&it.path()) || is_readable(&it.path()))
}

/// Sorted, and at least one.
fn sync_times(directory: &Path) -> io::Result<Vec<Duration>> {
    let path = directory.join(format!(".ottla-doctor-{}", std::process::id()));
    let mut file = File::create_new(&path)?;
    // At once, so that an interruption leaves nothing behind.
    fs::remove_file(&path)?;
    let (started, mut times) = (Instant::now(), Vec::new());
    while times.is_empty() || (times.len() < SYNCS && started.elapsed() < SYNCING_MAX) {
        let begun = Instant::now();
        file.write_all(&[0x55; 4096])?;
        file.sync_data()?;
        times.push(begun.elapsed());
    }
    times.sort();
    Ok(times)
}

/// The type of the innermost mount around a path; of two at one place, the later.
fn file_system(mounts: &str, path: &Path) -> Option<String> {
    let around = mounts.lines().filter_map(|line| {
        let mut fields = line.split(' ').skip(1);
        let (point, kind) = (fields.next()?.replace("\\040", " "), fields.next()?);
        path.starts_with(&point).then_some((point.len(), kind))
    });
    around
        .max_by_key(|(depth, _)| *depth)
        .map(|(_, kind)| kind.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_innermost_and_latest_mount_counts() {
        let mounts = "/dev/a / ext4 rw 0 0\n/dev/b /my\\040data xfs rw 0 0\nnone /my\\040data tmpfs rw 0 0\n";
        let of = |path: &str| file_system(mounts, Path::new(path)).unwrap();
        assert_eq!(
            (of("/my data/logs"), of("/my data2")),
            ("tmpfs".into(), "ext4".into())
        );
    }

    #[test]
    fn a_limit_is_a_number_or_none() {
        let limits =
            "Max open files   1024   4096   files\nMax address space  unlimited  unlimited  bytes";
        assert_eq!(number_after(limits, "Max open files", 1), Some(4096));
        assert_eq!(number_after(limits, "Max address space", 0), None);
    }
}
