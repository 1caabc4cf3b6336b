//! Collects the entries of the next runs, from the log or from records that the caller reads in the object store.

use std::io;
use std::ops::ControlFlow;

use ottla_protocol::Offset;
use ottla_protocol::records::{Batch, RecordView};

use super::file::{RunEntry, RunKind, RunSource};
use crate::{KeyHash, Log};

/// The entries are sorted in memory.
const ENTRIES_MAX: usize = if cfg!(ottla_sim) { 64 } else { 1 << 18 };
/// A draft ends after this many bytes of records, so that a large log does not delay the others.
pub const DRAFT_BYTES_MAX: u64 = 64 << 20;

/// The records from `from` up to `next`. One draft serves both kinds of runs by key.
pub struct RunDraft {
    kind: RunKind,
    from: Offset,
    /// The offset of the next record to add.
    pub next: Offset,
    entries: Vec<RunEntry>,
    last: Option<Offset>,
    read_bytes: u64,
}

impl RunDraft {
    pub(super) fn new(kind: RunKind, from: Offset) -> RunDraft {
        RunDraft {
            kind,
            from,
            next: from,
            entries: Vec::new(),
            last: None,
            read_bytes: 0,
        }
    }

    pub fn is_full(&self) -> bool {
        self.entries.len() >= ENTRIES_MAX || self.read_bytes >= DRAFT_BYTES_MAX
    }

    /// Breaks instead of adding the record if the draft is full.
    pub(super) fn add(&mut self, record: RecordView<'_>) -> ControlFlow<()> {
        if self.is_full() {
            return ControlFlow::Break(());
        }
        let key = match self.kind {
            RunKind::Due => Some([record.timestamp, 0]),
            RunKind::Keys | RunKind::History => record.key.map(|it| KeyHash::of(it).0),
        };
        self.entries.extend(key.map(|key| RunEntry {
            key,
            offset: record.offset,
        }));
        self.last = Some(record.offset);
        self.read_bytes += record.size_bytes() as u64;
        ControlFlow::Continue(())
    }

    /// Adds the committed batches from [`next`](Self::next) up to `end`, as far as they fit. Blocks.
    ///
    /// # Errors
    /// A batch is corrupt.
    pub fn add_batches(&mut self, batches: &[Batch], end: Offset) -> io::Result<()> {
        let from = self.next;
        for batch in batches {
            let flow = batch.visit_keys(|record| {
                if record.offset < from {
                    return ControlFlow::Continue(());
                }
                self.add(record).map_break(|()| record.offset)
            });
            if let ControlFlow::Break(offset) = flow.map_err(io::Error::other)? {
                self.next = offset;
                return Ok(());
            }
        }
        self.next = end;
        Ok(())
    }
}

impl Log {
    /// The next run by key, if its first records are only in the object store. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn draft_remote_run(&self) -> io::Result<Option<RunDraft>> {
        let from = self.shared.drafted_to(RunKind::Keys)?;
        let is_remote =
            |it: &Offset| *it < self.first_local_offset() && !self.shared.identity.is_witness();
        Ok(from
            .filter(is_remote)
            .map(|it| RunDraft::new(RunKind::Keys, it)))
    }

    /// Writes the runs of such a draft. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub fn write_remote_run(&self, draft: RunDraft) -> io::Result<()> {
        let _cutting = self.shared.run_sets.of(draft.kind).cutting.lock();
        self.write_draft(draft)
    }

    /// Extends each kind of runs that ends within the draft. The caller holds the lock for cutting.
    pub(super) fn write_draft(&self, mut draft: RunDraft) -> io::Result<()> {
        let log = &*self.shared;
        draft.entries.extend(
            draft
                .last
                .filter(|_| draft.kind == RunKind::Keys)
                .map(|offset| RunEntry {
                    key: KeyHash::ANY.0,
                    offset,
                }),
        );
        draft.entries.sort_unstable();
        for kind in log.kinds_drafted_with(draft.kind) {
            let (_, from) = log.runs(kind)?;
            if !(draft.from..draft.next).contains(&from) {
                continue;
            }
            let source = RunSource {
                group_id: log.identity.group_id,
                offsets: from..draft.next,
                last_epoch: self.epoch_for_offset(Offset(draft.next.0 - 1)),
            };
            let entries = draft.entries.iter().filter(|it| it.offset >= from);
            log.write_run(kind, source, entries.copied().map(Ok))?;
            if kind == RunKind::Keys
                && let Some(heads) = &mut log.inner.lock().key_heads
            {
                heads.note_runs_end(draft.next);
            }
        }
        Ok(())
    }
}
