//! Bit rot: a disk that flips bits of its data or loses sectors. Only one disk of a run does so:
//! data that is corrupt on a majority of replicas is lost.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ottla_platform::disk::{Disk, OpenMode};
use ottla_platform::seed::Random;
use ottla_platform::sim::SimDisk;
use turmoil::Sim;

use super::FaultScheduler;
use super::schedule::UndoFault;
use crate::world::broker::{BROKERS, DATA_DIR};
use crate::world::shared::{PARTITIONS, partition_name};

/// After this time in a process without faults, the records that were written before are known to
/// be on the disk. Recovery may take later ones for a write that the crash interrupted.
const DURABLE_AFTER: Duration = Duration::from_secs(4);

/// The extensions of files that can be rebuilt from logs.
const DERIVED_FILES: [&str; 5] = ["index", "timeindex", "txnindex", "raftindex", "boundary"];

const WAL_ROUNDS_AIMED_AT: usize = 20;
/// The headers of a round, of a record and of a frame.
pub(in crate::world) const WAL_ROUND_BYTES_MIN: u64 = 137;

pub(super) struct BitRotFault {
    broker: i32,
    recorded_at: Duration,
    /// The lengths of files when they were last recorded, with no fault since.
    latest: BTreeMap<PathBuf, u64>,
    /// The lengths up to which files are known to be on the disk.
    durable: BTreeMap<PathBuf, u64>,
}

impl BitRotFault {
    pub(super) fn on_random_broker(random: &mut Random) -> BitRotFault {
        BitRotFault {
            broker: random.below(BROKERS.unsigned_abs().into()) as i32 + 1,
            recorded_at: Duration::ZERO,
            latest: BTreeMap::new(),
            durable: BTreeMap::new(),
        }
    }
}

impl FaultScheduler {
    /// Periodically records how much data the disk with bit rot has.
    pub(super) fn record_durable_lengths(&mut self, now: Duration) {
        if self.faulty_brokers.contains(&self.rot.broker) {
            self.rot.recorded_at = now;
            self.rot.latest.clear();
        } else if now >= self.rot.recorded_at + DURABLE_AFTER {
            self.rot.recorded_at = now;
            let current = log_lengths(&self.brokers[&self.rot.broker].disk);
            let durable = std::mem::replace(&mut self.rot.latest, current);
            self.rot.durable.extend(durable);
        }
    }

    /// Kills a host's process, and flips a bit in a file that its disk has had for a while, or
    /// loses the sector.
    pub(super) fn corrupt_disk(&mut self, sim: &mut Sim<'_>) {
        let broker = self.rot.broker;
        if self.faulty_brokers.insert(broker) {
            self.kill_process(sim, broker, false);
            let disk = self.brokers[&broker].disk.clone();
            match self.choose_byte(&disk) {
                Some((path, byte)) if self.random.chance(1, 3) => {
                    tracing::info!(broker, path = %path.display(), byte, "Nemesis: the disk loses a sector");
                    disk.lose_sector(&path, byte).expect("the file is there");
                }
                Some((path, byte)) => {
                    let bit = self.random.below(8) as u32;
                    tracing::info!(broker, path = %path.display(), byte, bit, "Nemesis: a bit on the disk flips");
                    disk.flip_bit(&path, byte, bit).expect("the file is there");
                }
                None => tracing::info!(
                    broker,
                    "Nemesis: the disk has no old data yet whose bits could flip"
                ),
            }
            self.undo_later(sim, UndoFault::Start(broker));
        }
    }

    fn choose_byte(&mut self, disk: &SimDisk) -> Option<(PathBuf, u64)> {
        // With a witness, a record may be on this disk alone.
        let rounds = acknowledged_wal_rounds(disk);
        if !rounds.is_empty() && !self.shared.has_witnesses() && self.random.chance(1, 3) {
            // The newest rounds have records that no other copy on this disk has.
            let newest = &rounds[rounds.len().saturating_sub(WAL_ROUNDS_AIMED_AT)..];
            let (path, start) = &newest[self.random.below(newest.len() as u64) as usize];
            return Some((path.clone(), start + self.random.below(WAL_ROUND_BYTES_MIN)));
        }
        let partition = self.random.below(PARTITIONS.unsigned_abs().into()) as i32;
        let partition = if self.shared.has_witnesses() {
            0
        } else {
            partition
        };
        let directory = Path::new(DATA_DIR).join(partition_name(partition));
        if self.random.chance(1, 3) {
            self.choose_byte_of_derived_file(disk, &directory)
        } else {
            self.choose_log_byte(disk, &directory)
        }
    }

    /// A byte of the latest of the segments that have old data, which recovery may read, or of any
    /// other.
    fn choose_log_byte(&mut self, disk: &SimDisk, directory: &Path) -> Option<(PathBuf, u64)> {
        let durable = |path: PathBuf| {
            let length = disk.open(&path, OpenMode::Read).ok()?.len().ok()?;
            let durable = *self.rot.durable.get(&path)?;
            Some((path, durable.min(length))).filter(|(_, durable)| *durable > 0)
        };
        let logs = files_in(disk, directory, &["log"]).into_iter();
        let mut logs: Vec<(PathBuf, u64)> = logs.filter_map(durable).collect();
        logs.sort();
        let last = logs.len().checked_sub(1)?;
        let (path, durable) = if self.random.chance(1, 2) {
            logs.swap_remove(last)
        } else {
            logs.swap_remove(self.random.below(logs.len() as u64) as usize)
        };
        Some((path, self.random.below(durable)))
    }

    /// A byte of an index or a segment snapshot: they can be rebuilt from logs, however old they
    /// are.
    fn choose_byte_of_derived_file(
        &mut self,
        disk: &SimDisk,
        directory: &Path,
    ) -> Option<(PathBuf, u64)> {
        let mut files = files_in(disk, directory, &DERIVED_FILES);
        files.sort();
        let length = |path: &PathBuf| disk.open(path, OpenMode::Read).ok()?.len().ok();
        files.retain(|path| length(path).is_some_and(|length| length > 0));
        if files.is_empty() {
            return None;
        }
        let path = files.swap_remove(self.random.below(files.len() as u64) as usize);
        let byte = self.random.below(length(&path)?);
        Some((path, byte))
    }
}

/// The positions of the rounds in the write-ahead log, oldest first, without those that overlap the last valid one or follow it:
/// damage there looks like a write that the crash interrupted. A round begins at a sector, with a checksum, the file's salt and its number.
pub(in crate::world) fn acknowledged_wal_rounds(disk: &SimDisk) -> Vec<(PathBuf, u64)> {
    let mut rounds = BTreeMap::new();
    for path in ["wal.0", "wal.1"].map(|name| Path::new(DATA_DIR).join(name)) {
        let bytes = disk.contents(&path).unwrap_or_default();
        let salt = bytes.get(18..26).filter(|salt| *salt != [0; 8]);
        for (sector, position) in bytes.as_chunks::<512>().0.iter().zip((0..).step_by(512)) {
            if Some(&sector[4..12]) == salt {
                rounds.insert(sector[12..20].to_vec(), (path.clone(), position));
            }
        }
    }
    let count = rounds
        .len()
        .saturating_sub(2 * ottla_storage::WAL_ROUNDS_MAX);
    rounds.into_values().take(count).collect()
}

fn files_in(disk: &SimDisk, directory: &Path, extensions: &[&str]) -> Vec<PathBuf> {
    let files = disk.read_dir(directory).unwrap_or_default().into_iter();
    let paths = files.map(|file| directory.join(file.name));
    let is_one = |path: &PathBuf| {
        let extension = path.extension().and_then(|extension| extension.to_str());
        extension.is_some_and(|extension| extensions.contains(&extension))
    };
    paths.filter(is_one).collect()
}

/// The lengths of the logs of all partitions; empty while the disk is off.
fn log_lengths(disk: &SimDisk) -> BTreeMap<PathBuf, u64> {
    let directories =
        (0..PARTITIONS).map(|partition| Path::new(DATA_DIR).join(partition_name(partition)));
    let logs = directories.flat_map(|directory| files_in(disk, &directory, &["log"]));
    let length = |path: PathBuf| {
        let file = disk.open(&path, OpenMode::Read).ok()?;
        Some((path, file.len().ok()?))
    };
    logs.filter_map(length).collect()
}
