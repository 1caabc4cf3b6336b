//! Writes the frames in the WAL to their segments, before the logs of a directory are opened. A crash may interrupt
//! this at any point, because the WAL is removed only afterwards.
//!
//! The recovery of each log follows as usual. It truncates frames behind a hole, which were never acknowledged.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ottla_platform::disk::{Disk, DiskFile, OpenMode};
use ottla_platform::planted::PlantedBug;

use super::files;
use super::format::{Record, WalContent};
use crate::dir::{DirShared, DirectoryMeta, PartitionDirectory, partition_directories};
use crate::log::mark_lost_in_wal;
use crate::segment::SegmentFileKind;
use crate::{LogIndex, PartitionIdentity};

/// Most files that are kept open until they are synced.
const UNSYNCED_FILES_MAX: usize = 256;

/// The records of each log, in the order in which they were written.
pub(crate) type RecordsByLog = BTreeMap<PartitionIdentity, Vec<Record>>;

/// The valid records of a directory's WAL, if it has one, and whether acknowledged ones may be missing.
pub(crate) fn read(disk: &dyn Disk, directory: &Path) -> io::Result<(RecordsByLog, bool)> {
    let content = if DirectoryMeta::has_wal(disk, directory)? {
        files::read(disk, directory)?
    } else {
        WalContent::default()
    };
    let mut logs = RecordsByLog::new();
    for record in content.records {
        logs.entry(record.header.identity).or_default().push(record);
    }
    let is_damaged = content.is_damaged && !PlantedBug::WalDamageIgnored.is_active();
    Ok((logs, is_damaged))
}

/// Replays and removes the WAL that an earlier process has left, if there is one.
pub(crate) fn run(dir: &DirShared) -> io::Result<()> {
    let (logs, is_damaged) = read(&*dir.disk, &dir.path)?;
    if !logs.is_empty() || is_damaged {
        let directories = partition_directories(&*dir.disk, &dir.path)?;
        if is_damaged {
            report_damage(dir, &directories)?;
        }
        write_all(dir, &logs, &directories, is_damaged).map_err(|error| {
            let text = format!("cannot replay the write-ahead log: {error}");
            io::Error::new(error.kind(), text)
        })?;
    }
    files::remove(dir)
}

/// Marks every log that may have had records in the damaged part.
fn report_damage(dir: &DirShared, directories: &[PartitionDirectory]) -> io::Result<()> {
    tracing::error!(
        directory = %dir.path.display(),
        "The write-ahead log (wal.0 and wal.1) is corrupt or missing, so records that were acknowledged in the \
         seconds before the last crash may be missing on this broker. Its replicas do not vote until they have \
         caught up with their leaders. Check the disk"
    );
    let may_use_wal = |it: &&PartitionDirectory| it.identity.is_none_or(|it| !it.is_metadata());
    let mut affected = directories.iter().filter(may_use_wal);
    affected.try_for_each(|it| mark_lost_in_wal(&*dir.disk, &dir.path.join(&it.name)))
}

fn write_all(
    dir: &DirShared,
    logs: &RecordsByLog,
    directories: &[PartitionDirectory],
    is_damaged: bool,
) -> io::Result<()> {
    let path = |it: &PartitionDirectory| Some((it.identity?, dir.path.join(&it.name)));
    let paths: BTreeMap<PartitionIdentity, PathBuf> = directories.iter().filter_map(path).collect();
    let mut unsynced = Vec::new();
    for (identity, records) in logs {
        let path = paths.get(identity);
        if let Some(last) = records.last().filter(|_| is_damaged || path.is_none()) {
            expect_frames_below(dir, *identity, last.header.next_index);
        }
        let Some(path) = path else {
            continue;
        };
        for of_segment in records.chunk_by(|a, b| a.header.base_offset == b.header.base_offset) {
            unsynced.extend(write_segment(dir, path, of_segment)?);
        }
        if unsynced.len() >= UNSYNCED_FILES_MAX {
            dir.sync_together(&std::mem::take(&mut unsynced), &[])?;
        }
    }
    dir.sync_together(&unsynced, &[])?;
    dir.sync_journal()?;
    let records = logs.values().flatten();
    tracing::info!(
        directory = %dir.path.display(),
        partitions = logs.len(),
        bytes = records.map(|it| it.frames.len()).sum::<usize>(),
        "Replayed the write-ahead log"
    );
    Ok(())
}

/// Makes the recovery of a log report corruption if it ends before an index, instead of truncating it at a hole.
/// A log that the journal does not know has been deleted.
fn expect_frames_below(dir: &DirShared, identity: PartitionIdentity, next_index: LogIndex) {
    let mut journal = dir.journal.lock();
    if let Some(mut saved) = journal.get(&identity).cloned() {
        saved.durable_index = saved.durable_index.max(next_index);
        journal.set(identity, saved);
    }
}

/// Writes records of one segment. Returns its file, unless it was purged or its creation was interrupted.
fn write_segment(
    dir: &DirShared,
    directory: &Path,
    records: &[Record],
) -> io::Result<Option<Arc<dyn DiskFile>>> {
    let base_offset = records[0].header.base_offset;
    let files = dir.segment_files(directory.into(), base_offset);
    let file = match dir
        .disk
        .open(&files.path(SegmentFileKind::Log), OpenMode::Write)
    {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened?,
    };
    let are_adjacent = |a: &Record, b: &Record| {
        a.header.position.checked_add(a.header.len) == Some(b.header.position)
    };
    for adjacent in records.chunk_by(are_adjacent) {
        let mut slices: Vec<_> = adjacent.iter().map(|it| IoSlice::new(&it.frames)).collect();
        file.write_vectored_at(&mut slices, adjacent[0].header.position.into())?;
    }
    Ok(Some(file))
}
