//! Bit rot: bits on the disk of a running broker flip. Only one disk of a run has it: data that is
//! corrupt on a majority of replicas is lost.
//!
//! Only data that is certainly on the disk is corrupted, in closed segments that are some time old:
//! recovery could take the latest data for a write that a crash has interrupted.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use ottla_platform::seed::Random;
use ottla_protocol::Offset;
use ottla_protocol::records::{Batch, BatchError};
use ottla_tests::wait;

use crate::faults::chaos::fault::BROKERS;
use crate::faults::chaos::topics;

/// A segment that was not modified for this long is completely on the disk.
const OLD_AFTER: Duration = Duration::from_secs(10);
/// How long after the end of all faults everything has to be repaired.
const REPAIRED_WITHIN: Duration = Duration::from_secs(60);

pub(crate) struct DiskCorruption {
    /// The index of the broker with this disk.
    pub(crate) broker: usize,
    /// The number of flipped bits.
    pub(crate) flips: u32,
}

impl DiskCorruption {
    pub(crate) fn on_one_broker(seed: u64) -> DiskCorruption {
        DiskCorruption {
            broker: (seed % BROKERS as u64) as usize,
            flips: 0,
        }
    }

    /// Flips up to `bits` bits in the data directory of the broker, as far as there are old segments.
    pub(crate) fn flip_bits(&mut self, data: &Path, bits: u32, seed: u64) -> Result<(), String> {
        let mut random = Random::new(seed);
        let closed = closed_segments(data);
        let is_old = |closed: &&ClosedSegment| {
            let changed = fs::metadata(&closed.log)
                .and_then(|metadata| metadata.modified())
                .ok();
            let age = changed.and_then(|changed| changed.elapsed().ok());
            age.is_some_and(|age| age > OLD_AFTER)
        };
        let old: Vec<&ClosedSegment> = closed.iter().filter(is_old).collect();
        for _ in 0..bits.min(u32::try_from(old.len()).unwrap_or(u32::MAX)) {
            let log = &old[random.below(old.len() as u64) as usize].log;
            match flip_one(log, &mut random) {
                Ok(()) => self.flips += 1,
                // The segment was deleted or rewritten in the meantime.
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                Err(error) => return Err(format!("cannot corrupt {}: {error}", log.display())),
            }
        }
        Ok(())
    }
}

fn flip_one(log: &Path, random: &mut Random) -> std::io::Result<()> {
    let file = File::options().read(true).write(true).open(log)?;
    let at = random.below(file.metadata()?.len().max(1));
    let mut byte = [0];
    file.read_exact_at(&mut byte, at)?;
    byte[0] ^= 1 << random.below(8);
    file.write_all_at(&byte, at)
}

/// A partition that has corrupt data, or data that differs between brokers.
pub(crate) struct CorruptPartition {
    partition: String,
    /// A description of the problem.
    pub(crate) description: String,
}

impl CorruptPartition {
    /// Copies the broker's files of the partition, for an analysis.
    pub(crate) fn copy_files(&self, data: &Path, kept: &Path) -> std::io::Result<()> {
        let kept = kept.join(&self.partition);
        fs::create_dir_all(&kept)?;
        for file in fs::read_dir(data.join(&self.partition))? {
            let file = file?;
            fs::copy(file.path(), kept.join(file.file_name()))?;
        }
        Ok(())
    }
}

/// Waits until closed segments have no corrupt data on any broker, and compares them between
/// brokers.
pub(crate) fn wait_until_repaired(brokers: &[PathBuf]) -> Result<(), CorruptPartition> {
    let mut why = None;
    let done = wait::poll(REPAIRED_WITHIN, || {
        let read = brokers.iter().map(|data| checksums(data));
        let read = read.collect::<Result<Vec<_>, _>>();
        read.and_then(|all| compare(&all))
            .map_err(|corrupt| why = Some(corrupt))
            .ok()
    });
    match (done, why) {
        (None, Some(corrupt)) => Err(corrupt),
        _ => Ok(()),
    }
}

/// The checksum of each batch in closed segments, by partition and base offset.
type Checksums = BTreeMap<(String, i64), u32>;

fn compare(brokers: &[Checksums]) -> Result<(), CorruptPartition> {
    for (number, one) in (1..).zip(brokers) {
        for ((partition, offset), checksum) in one {
            let key = (partition.clone(), *offset);
            let others = brokers.iter().filter_map(|other| other.get(&key));
            if others.into_iter().any(|other| other != checksum) {
                let words =
                    format!("broker {number} has other bytes at offset {offset} of {partition}");
                let partition = partition.clone();
                return Err(CorruptPartition {
                    partition,
                    description: words,
                });
            }
        }
    }
    Ok(())
}

fn checksums(data: &Path) -> Result<Checksums, CorruptPartition> {
    let mut found = Checksums::new();
    for segment in closed_segments(data) {
        let log = &segment.log;
        let partition = log.parent().and_then(Path::file_name);
        let partition = partition.unwrap_or_default().to_string_lossy().into_owned();
        let Ok(bytes) = fs::read(log) else {
            // The segment was deleted in the meantime.
            continue;
        };
        let batches = batches(bytes).map_err(|error| CorruptPartition {
            partition: partition.clone(),
            description: format!("{}: {error}", log.display()),
        })?;
        // Batches above the end of the segment are left from a former leader; they are truncated at
        // the next start.
        let is_current = |batch: &&Batch| batch.header.base_offset < Offset(segment.end);
        for batch in batches.iter().filter(is_current) {
            let header = batch.header;
            // An entry of Raft's own may have the same offset as a batch.
            if header.record_count > 0 {
                found.insert((partition.clone(), header.base_offset.0), header.crc);
            }
        }
    }
    Ok(found)
}

/// All batches; an error if one is corrupt.
fn batches(bytes: Vec<u8>) -> Result<Vec<Batch>, BatchError> {
    let mut rest = Bytes::from(bytes);
    let mut batches = Vec::new();
    while !rest.is_empty() {
        let batch = Batch::split_from(&mut rest)?;
        batch.verify_crc()?;
        batches.push(batch);
    }
    Ok(batches)
}

/// A segment to which no more records are appended.
struct ClosedSegment {
    log: PathBuf,
    /// The base offset of the next segment.
    end: i64,
}

/// The segments of all partitions, without the last one of each.
fn closed_segments(data: &Path) -> Vec<ClosedSegment> {
    let mut closed = Vec::new();
    for partition in topics::all() {
        let directory = data.join(format!("{}-{}", partition.topic, partition.partition));
        let files = fs::read_dir(directory).into_iter().flatten().flatten();
        let base_offset_of = |log: &Path| log.file_stem()?.to_str()?.parse().ok();
        let logs = files.filter_map(|file| {
            let log = file.path();
            let is_log = log.extension().is_some_and(|extension| extension == "log");
            is_log.then_some((base_offset_of(&log)?, log))
        });
        let mut logs: Vec<(i64, PathBuf)> = logs.collect();
        logs.sort();
        let ends: Vec<i64> = logs
            .iter()
            .skip(1)
            .map(|(base_offset_of, _)| *base_offset_of)
            .collect();
        let all = logs.into_iter().zip(ends);
        closed.extend(all.map(|((_, log), end)| ClosedSegment { log, end }));
    }
    closed
}
