//! The state journal: state of each partition besides its frames. All partitions of a directory
//! share one file, so that many votes need only one sync.
//!
//! `state.journal` is appended to, and rewritten when it has become too long. The last record of a
//! partition is the valid one. Big-endian. The header:
//!
//! | at | bytes | field |
//! |---|---|---|
//! | 0 | 4 | magic `OTSJ` |
//! | 4 | 2 | version, 1 |
//! | 6 | 8 | generation: number of starts after an unclean shutdown; files saved by a clean shutdown in an older generation are invalid |
//! | 14 | 4 | CRC-32C of the 14 bytes before |
//!
//! Then records:
//!
//! | bytes | field |
//! |---|---|
//! | 4 | length of the body |
//! | 4 | CRC-32C of the body |
//! | 1 | body: kind, 1 state, 2 forgotten |
//! | 16 + 4 + 8 | topic id, partition, group id |
//! | ? 4 + n | state only: vote, length and bytes |
//! | ? 4 + 8 | committed: term and index |
//! | 8 | log start offset |
//! | 8 | durable index: all frames below it are durable |
//! | ? 8 | a truncation to this index has begun: the next start completes it |
//! | 1 | state only: 1 if a later vote may be lost |
//! | 8 | everything in the file below this position was synced before |
//!
//! The last two are missing in records of older versions, which ignore them.
//!
//! Votes are synced before they are acknowledged, truncations before they begin. The rest is synced
//! along with them and may be outdated after a crash, which is safe: the durable index is a lower
//! bound, and the committed index and log start offset are learned again.
//!
//! If the journal is missing, or something that was synced is unreadable, the last vote of any
//! partition may be lost. All partitions of the directory are marked with that, until their replicas
//! have dealt with it. A power failure can leave gaps only in what was not synced.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ottla_platform::disk::{Disk, DiskFile, OpenMode, is_resource_exhausted};
use ottla_protocol::Offset;
use uuid::Uuid;

use crate::codec::{MalformedData, get_bytes, get_option, put_bytes, put_option};
use crate::segment_snapshot::{get_log_id, put_log_id};
use crate::{LogId, LogIndex, PartitionIdentity, small_file};

const MAGIC: [u8; 6] = *b"OTSJ\0\x01";
const HEAD_LEN: usize = 18;
const STATE: u8 = 1;
const FORGOTTEN: u8 = 2;
const IDENTITY_LEN: usize = 28;
/// Longest record: the vote is the only field of variable length.
const BODY_MAX: usize = 1 + IDENTITY_LEN + 1 + 4 + crate::VOTE_BYTES_MAX + 1 + 12 + 8 + 8 + 9 + 9;
/// The journal is rewritten when it exceeds this size and four times the size of its valid records.
const REWRITE_BYTES: u64 = 1 << 20;
/// Unwritten records are kept in memory up to this size if there is no space; beyond it the journal
/// has to be rewritten.
const PENDING_BYTES_MAX: usize = 64 << 10;

/// State of a partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct JournaledState {
    pub(crate) vote: Option<Bytes>,
    pub(crate) committed: Option<LogId>,
    pub(crate) log_start_offset: Offset,
    pub(crate) durable_index: LogIndex,
    pub(crate) truncating_to: Option<LogIndex>,
    /// A later vote may have been lost.
    pub(crate) vote_may_be_stale: bool,
}

/// A state that was read under its log's lock, and reaches the journal after that lock was released.
#[derive(Debug, Clone)]
pub(crate) struct JournalUpdate {
    pub(crate) identity: PartitionIdentity,
    pub(crate) state: JournaledState,
    pub(crate) stamp: u64,
}

/// Orders the changes of a journal, so that an older state never replaces a newer vote or truncation.
#[derive(Debug, Clone, Default)]
pub(crate) struct JournalStamps(Arc<AtomicU64>);

impl JournalStamps {
    pub(crate) fn next(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed) + 1
    }
}

/// The journal, open for appending.
#[derive(Debug)]
pub(crate) struct StateJournal {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    /// `None` in a directory that is offline.
    file: Option<Arc<dyn DiskFile>>,
    len: u64,
    saved: BTreeMap<PartitionIdentity, JournaledState>,
    pub(super) stamps: JournalStamps,
    /// The stamp of each partition's last change.
    changed_at: BTreeMap<PartitionIdentity, u64>,
    generation: u64,
    /// Records not yet written.
    pending: BytesMut,
    /// Everything below this position is certain to be synced.
    synced_len: u64,
    /// The file lacks records that are no longer pending: it has to be rewritten.
    needs_rewrite: bool,
}

impl StateJournal {
    pub(super) const FILE: &str = "state.journal";

    /// Reads the journal and rewrites it, synced, in the next generation unless the directory was
    /// shut down cleanly. `unknown` is the generation to use if it cannot be read: one that was
    /// never used. `partitions` lists those in the directory. The returned flag is set if votes of
    /// them may have been lost now.
    pub(crate) fn open(
        disk: Arc<dyn Disk>,
        directory: &Path,
        was_clean: bool,
        unknown: u64,
        partitions: impl FnOnce() -> io::Result<Vec<PartitionIdentity>>,
    ) -> io::Result<(StateJournal, bool)> {
        let path = directory.join(StateJournal::FILE);
        let file = small_file::read_available(&*disk, &path)?.unwrap_or_default();
        let (generation, mut saved, is_corrupt) = read_all(&file.bytes);
        // interrupted writes never leave unreadable data, or a journal without its header
        let is_incomplete = is_corrupt || file.lost_bytes > 0 || generation.is_none();
        let in_doubt = if is_incomplete {
            partitions()?
        } else {
            Vec::new()
        };
        for identity in &in_doubt {
            saved.entry(*identity).or_default().vote_may_be_stale = true;
        }
        let generation = match generation {
            Some(generation) => generation + u64::from(!was_clean),
            None => unknown,
        };
        let file = rewrite(&*disk, directory, generation, &saved)?;
        let len = file.len()?;
        let journal = StateJournal {
            len,
            synced_len: len,
            file: Some(file),
            saved,
            generation,
            ..StateJournal::without_file(disk, directory)
        };
        Ok((journal, !in_doubt.is_empty()))
    }

    /// An empty journal that cannot be written.
    pub(super) fn without_file(disk: Arc<dyn Disk>, directory: &Path) -> StateJournal {
        StateJournal {
            disk,
            directory: directory.to_owned(),
            file: None,
            len: 0,
            saved: BTreeMap::new(),
            stamps: JournalStamps::default(),
            changed_at: BTreeMap::new(),
            generation: 0,
            pending: BytesMut::new(),
            synced_len: 0,
            needs_rewrite: false,
        }
    }

    pub(crate) fn generation(&self) -> u64 {
        self.generation
    }

    pub(crate) fn get(&self, identity: &PartitionIdentity) -> Option<&JournaledState> {
        self.saved.get(identity)
    }

    pub(crate) fn log_count(&self) -> usize {
        self.saved.len()
    }

    /// Partitions in the journal.
    pub(crate) fn identities(&self) -> impl Iterator<Item = PartitionIdentity> + use<> {
        let known: Vec<PartitionIdentity> = self.saved.keys().copied().collect();
        known.into_iter()
    }

    /// Sets a partition's state, which the next [`StateJournal::write`] writes. The caller holds the log's lock, or the
    /// log is not open.
    pub(crate) fn set(&mut self, identity: PartitionIdentity, state: JournaledState) {
        let stamp = self.stamps.next();
        self.update(JournalUpdate {
            identity,
            state,
            stamp,
        });
    }

    /// Like [`StateJournal::set`], unless the partition has been changed since the state was read.
    pub(crate) fn update(&mut self, update: JournalUpdate) {
        let (identity, saved) = (update.identity, update.state);
        let changed_at = self.changed_at.entry(identity).or_default();
        *changed_at = update.stamp.max(*changed_at);
        if *changed_at == update.stamp && self.saved.get(&identity) != Some(&saved) {
            put_record(&mut self.pending, identity, Some(&saved), self.synced_len);
            self.saved.insert(identity, saved);
        }
    }

    /// Removes a partition, likewise.
    pub(crate) fn remove(&mut self, identity: PartitionIdentity) {
        self.changed_at.insert(identity, self.stamps.next());
        if self.saved.remove(&identity).is_some() {
            put_record(&mut self.pending, identity, None, self.synced_len);
        }
    }

    /// Writes pending records. They are durable after [`StateJournal::sync`]. Records that cannot be
    /// written for lack of space are written by the next call.
    pub(crate) fn write(&mut self) -> io::Result<()> {
        let end = self.len + self.pending.len() as u64;
        let needed = self.saved.len() as u64 * (BODY_MAX as u64 / 2);
        if self.needs_rewrite || end > REWRITE_BYTES.max(needed * 4) {
            match self.rewrite() {
                // there may be space left at the end of the old file
                Err(error) if is_resource_exhausted(&error) && !self.needs_rewrite => {}
                result => return result,
            }
        }
        if self.pending.is_empty() {
            return Ok(());
        }
        let file = self.file.as_ref().ok_or(io::ErrorKind::NotConnected)?;
        if let Err(error) = file.write_all_at(&self.pending, self.len) {
            if self.pending.len() > PENDING_BYTES_MAX {
                // all of the state is in memory too
                self.pending.clear();
                self.needs_rewrite = true;
            }
            return Err(error);
        }
        self.len = end;
        self.pending.clear();
        Ok(())
    }

    fn rewrite(&mut self) -> io::Result<()> {
        let file = rewrite(&*self.disk, &self.directory, self.generation, &self.saved)?;
        self.len = self.file.insert(file).len()?;
        self.synced_len = self.len;
        self.needs_rewrite = false;
        self.pending.clear();
        self.changed_at.retain(|it, _| self.saved.contains_key(it));
        Ok(())
    }

    /// The file and its length, if part of it may not be synced. Report the sync to
    /// [`StateJournal::record_synced`].
    pub(crate) fn unsynced(&self) -> Option<(Arc<dyn DiskFile>, u64)> {
        let file = self.file.as_ref().filter(|_| self.synced_len < self.len)?;
        Some((Arc::clone(file), self.len))
    }

    /// The file was synced when it had this length.
    pub(crate) fn record_synced(&mut self, file: &Arc<dyn DiskFile>, len: u64) {
        // it may have been rewritten meanwhile
        if self.file.as_ref().is_some_and(|it| Arc::ptr_eq(it, file)) {
            self.synced_len = self.synced_len.max(len);
        }
    }

    /// Writes pending records and syncs them.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        self.write()?;
        if let Some((file, len)) = self.unsynced() {
            file.sync_data()?;
            self.record_synced(&file, len);
        }
        Ok(())
    }
}

fn rewrite(
    disk: &dyn Disk,
    directory: &Path,
    generation: u64,
    saved: &BTreeMap<PartitionIdentity, JournaledState>,
) -> io::Result<Arc<dyn DiskFile>> {
    let mut bytes = BytesMut::from(&MAGIC[..]);
    bytes.put_u64(generation);
    bytes.put_u32(crc32c::crc32c(&bytes));
    for (identity, saved) in saved {
        // the file is synced as a whole before it gets its name
        put_record(&mut bytes, *identity, Some(saved), u64::MAX);
    }
    let path = directory.join(StateJournal::FILE);
    small_file::replace(disk, &path, &bytes)?;
    disk.sync_dir(directory)?;
    let file = disk.open(&path, OpenMode::Write)?;
    // reserve space, so that votes can be saved on a full disk; an error is ignored, because they
    // may still fit
    let _ = file.allocate(bytes.len() as u64, REWRITE_BYTES);
    Ok(file)
}

fn put_record(
    to: &mut BytesMut,
    identity: PartitionIdentity,
    saved: Option<&JournaledState>,
    synced_len: u64,
) {
    let mut body = BytesMut::with_capacity(BODY_MAX);
    body.put_u8(if saved.is_some() { STATE } else { FORGOTTEN });
    body.put_u128(identity.topic_id.as_u128());
    body.put_i32(identity.partition);
    body.put_u64(identity.group_id);
    if let Some(saved) = saved {
        put_option(&mut body, saved.vote.as_ref(), |to, vote| {
            put_bytes(to, vote)
        });
        put_option(&mut body, saved.committed, put_log_id);
        body.put_i64(saved.log_start_offset.0);
        body.put_u64(saved.durable_index.0);
        put_option(&mut body, saved.truncating_to, |to, index| {
            to.put_u64(index.0)
        });
        body.put_u8(u8::from(saved.vote_may_be_stale));
    }
    body.put_u64(synced_len);
    to.put_u32(body.len() as u32);
    to.put_u32(crc32c::crc32c(&body));
    to.put_slice(&body);
}

/// The generation, all readable records, and whether something is unreadable that was synced before
/// a readable record was written.
fn read_all(
    bytes: &[u8],
) -> (
    Option<u64>,
    BTreeMap<PartitionIdentity, JournaledState>,
    bool,
) {
    let mut saved = BTreeMap::new();
    let generation = read_head(bytes);
    // the position of the first unreadable byte
    let mut gap = (generation.is_none() && !bytes.is_empty()).then_some(0);
    let mut is_corrupt = false;
    let mut rest = match gap {
        Some(_) => bytes,
        None => &bytes[HEAD_LEN.min(bytes.len())..],
    };
    while !rest.is_empty() {
        let mut after = rest;
        let Ok((identity, record, synced_len)) = read_record(&mut after) else {
            // search for a readable record at every byte
            gap.get_or_insert((bytes.len() - rest.len()) as u64);
            rest = &rest[1..];
            continue;
        };
        is_corrupt |= gap.is_some_and(|gap| gap < synced_len);
        match record {
            Some(record) => saved.insert(identity, record),
            None => saved.remove(&identity),
        };
        rest = after;
    }
    (generation, saved, is_corrupt)
}

fn read_head(bytes: &[u8]) -> Option<u64> {
    let (head, crc) = bytes.get(..HEAD_LEN)?.split_at(HEAD_LEN - 4);
    let is_valid = crc32c::crc32c(head).to_be_bytes() == *crc;
    let generation = head.strip_prefix(&MAGIC)?.first_chunk()?;
    is_valid.then_some(u64::from_be_bytes(*generation))
}

/// Also returns up to which position the journal was synced before.
fn read_record(
    from: &mut &[u8],
) -> Result<(PartitionIdentity, Option<JournaledState>, u64), MalformedData> {
    let len = from.try_get_u32()? as usize;
    let crc = from.try_get_u32()?;
    let (mut body, rest) = from.split_at_checked(len).ok_or(MalformedData)?;
    if len > BODY_MAX || crc32c::crc32c(body) != crc {
        return Err(MalformedData);
    }
    *from = rest;
    let kind = body.try_get_u8()?;
    let identity = PartitionIdentity {
        topic_id: Uuid::from_u128(body.try_get_u128()?),
        partition: body.try_get_i32()?,
        group_id: body.try_get_u64()?,
    };
    let saved = match kind {
        STATE => Some(JournaledState {
            vote: get_option(&mut body, get_bytes)?,
            committed: get_option(&mut body, get_log_id)?,
            log_start_offset: Offset(body.try_get_i64()?),
            durable_index: LogIndex(body.try_get_u64()?),
            truncating_to: get_option(&mut body, |from| Ok(LogIndex(from.try_get_u64()?)))?,
            vote_may_be_stale: body.try_get_u8().is_ok_and(|flag| flag == 1),
        }),
        FORGOTTEN => None,
        _ => return Err(MalformedData),
    };
    let synced_len = body.try_get_u64().unwrap_or(u64::MAX);
    Ok((identity, saved, synced_len))
}

#[cfg(test)]
mod tests;
