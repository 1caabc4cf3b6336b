//! Applies a log up to its last gap before its group starts.
//!
//! At a start, openraft searches the entries that are not applied for memberships, 64 indexes at a time. A replica that
//! crashed just after it copied a compacted log would therefore need time for the log's whole history. But compaction
//! removes only committed entries, so everything up to a gap is committed. A gap of one index does not count, because
//! a witness has such gaps in place of uncommitted batches.

use std::io;

use ottla_platform::work::blocking;
use ottla_storage::{EntryKind, EntryMeta, Log, LogId, LogIndex, RaftOnly};

use crate::state_machine::apply_to_log;

/// So many indexes that are not applied are left to openraft. The simulator's logs are short.
const UNAPPLIED_MAX: u64 = if cfg!(ottla_sim) { 8 } else { 64 << 10 };
/// Indexes whose headers are read at once.
const READ_INDEXES: u64 = if cfg!(ottla_sim) { 16 } else { 4 << 10 };

/// Does nothing unless many indexes are not applied.
///
/// # Errors
/// The runtime is shutting down.
pub(crate) async fn apply_through_gaps(log: &Log) -> io::Result<()> {
    let state = log.state();
    let applied = log.read_committed().min(state.last).max(state.purged);
    let start = applied.map_or(LogIndex::ZERO, |id| id.index.next());
    if start + UNAPPLIED_MAX >= state.next_index {
        return Ok(());
    }
    let log = log.clone();
    // openraft's own search meets a read error again, and the log store handles it then.
    blocking(move || drop(apply_from(&log, start))).await
}

fn apply_from(log: &Log, mut start: LogIndex) -> io::Result<()> {
    let end = log.state().next_index;
    let mut since_gap = Vec::new();
    while start < end {
        let entries = read_headers(log, start, end)?;
        start = entries.last().map_or(end, EntryMeta::next_index);
        for entry in entries {
            if entry.index_count > 1 {
                since_gap.drain(..).for_each(|it| apply_to_log(log, &it));
                let index = entry.next_index() - 1;
                log.raise_committed(LogId { index, ..entry.id });
            } else if changes_log(&entry) {
                since_gap.push(entry);
            }
        }
    }
    Ok(())
}

/// Some headers from `start` on. The last one is not clipped, however long it is.
fn read_headers(log: &Log, start: LogIndex, end: LogIndex) -> io::Result<Vec<EntryMeta>> {
    let mut entries = log.entries(start..start + READ_INDEXES)?;
    if let Some(last) = entries.pop_if(|it| it.kind == EntryKind::RaftOnly(RaftOnly::Gap)) {
        let whole = log.frames(last.id.index, end, 0)?;
        entries.extend(whole.into_iter().map(|(meta, _)| meta));
    }
    Ok(entries)
}

/// Whether an entry may have an effect when it is applied.
fn changes_log(entry: &EntryMeta) -> bool {
    matches!(&entry.kind, EntryKind::RaftOnly(it) if !matches!(it, RaftOnly::Gap | RaftOnly::RejectedEntry))
}
