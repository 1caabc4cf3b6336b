//! Finds the newest record of a key: in the leader's [`KeyHeads`] for recent records, and in the runs for older ones.
//!
//! A conditional append takes two steps. The lookup may wait for the disk, and is made before the batch is proposed. The
//! append then checks the heads, which have all records since.

use std::io;
use std::ops::ControlFlow;

use ottla_platform::planted::PlantedBug;
use ottla_protocol::records::{Batch, BatchHeader, RecordParts};
use ottla_protocol::{LeaderEpoch, Offset};

use super::handle::Log;
use super::shared::LogInner;
use crate::append_outcome::Rejection;
use crate::key_heads::{Expectation, ExpectedOffsets, KeyHash, KeyHeads};
use crate::runs::RunKind;

const READ_BYTES: usize = 1 << 20;

impl Log {
    /// Like [`look_up`](Self::look_up), if that needs no disk. Returns whether it is done.
    pub fn look_up_in_memory(&self, expected: &mut ExpectedOffsets) -> bool {
        self.look_up_in_heads(expected) == Some(true)
    }

    /// Fills in [`Expectation::later`]. Only a leader may call it. Blocks.
    ///
    /// # Errors
    /// The disk fails, the leader has changed, or an open transaction keeps too many keys out of the runs.
    pub fn look_up(&self, expected: &mut ExpectedOffsets, stable_end: Offset) -> io::Result<()> {
        let is_done = match self.look_up_in_heads(expected) {
            Some(is_done) => is_done,
            None => {
                self.load_key_heads(stable_end)?;
                self.look_up_in_heads(expected).ok_or_else(interrupted)?
            }
        };
        if is_done {
            return Ok(());
        }
        self.shared.dir.retry_reads(|| {
            let (mut runs, mut end) = self.shared.runs(RunKind::Keys)?;
            while Some(end) < expected.looked_up_below {
                // A damaged run was deleted, or the runs have been switched off and on.
                self.shared.inner.lock().key_heads = None;
                self.load_key_heads(stable_end)?;
                self.look_up_in_heads(expected).ok_or_else(interrupted)?;
                (runs, end) = self.shared.runs(RunKind::Keys)?;
            }
            for it in expected.all.iter_mut().filter(|it| it.later.is_none()) {
                for run in runs
                    .iter()
                    .rev()
                    .take_while(|run| run.end() > it.offset.saturating_add(1))
                {
                    if let Some(found) = run.find(&*self.shared.dir.disk, it.key.0)? {
                        it.later =
                            (found > it.offset && self.still_has(it, found)?).then_some(found);
                        break;
                    }
                }
            }
            Ok(())
        })
    }

    /// The number of keys in memory.
    pub fn key_heads_count(&self) -> usize {
        self.shared
            .inner
            .lock()
            .key_heads
            .as_ref()
            .map_or(0, |it| it.len())
    }

    /// Returns false if the runs are needed, and `None` if the heads must be loaded.
    fn look_up_in_heads(&self, expected: &mut ExpectedOffsets) -> Option<bool> {
        let inner = self.shared.inner.lock();
        let heads = inner.current_key_heads().filter(|it| it.is_complete())?;
        expected.looked_up_below = Some(heads.runs_end);
        let mut is_done = true;
        for it in &mut expected.all {
            let newest = heads.newest(it.key);
            it.later = newest.filter(|newest| *newest > it.offset);
            is_done &= newest.is_some() || it.offset.saturating_add(1) >= heads.runs_end;
        }
        Some(is_done || PlantedBug::KeyRunsIgnored.is_active())
    }

    /// A key whose tombstone has been compacted away is a new key.
    fn still_has(&self, expectation: &Expectation, offset: Offset) -> io::Result<bool> {
        let mut exists = expectation.key == KeyHash::ANY
            || !self.is_compacted()
            || self.shared.inner.lock().config.is_waiting;
        if !exists {
            self.visit_at(&[offset], RecordParts::WithoutValue, |_| {
                exists = true;
                ControlFlow::Break(())
            })?;
        }
        Ok(exists)
    }

    /// Appends go on meanwhile: new heads follow them, and are joined with those of the earlier records at the end.
    fn load_key_heads(&self, stable_end: Offset) -> io::Result<()> {
        let _loading = self.shared.key_heads_lock.lock();
        if self
            .shared
            .inner
            .lock()
            .current_key_heads()
            .is_some_and(KeyHeads::is_complete)
        {
            return Ok(());
        }
        while self.cut_run(RunKind::Keys, stable_end)? {}
        let (_, from) = self.shared.runs(RunKind::Keys)?;
        let (term, end) = {
            let inner = &mut *self.shared.inner.lock();
            let (term, end) = (inner.last_term(), inner.derived.next_offset);
            inner.key_heads = Some(Box::new(KeyHeads::starting_at(term, end)));
            (term, end)
        };
        let mut earlier = KeyHeads::starting_at(term, from);
        while let Some(batches) = self.read_batches(earlier.end, READ_BYTES, end)? {
            if !batches.iter().all(|it| earlier.add(it)) {
                return Err(io::Error::other(
                    "too many keys have been written since the oldest open transaction began",
                ));
            }
        }
        let inner = &mut *self.shared.inner.lock();
        inner.current_key_heads().ok_or_else(interrupted)?;
        inner
            .key_heads
            .as_mut()
            .ok_or_else(interrupted)?
            .complete(earlier);
        Ok(())
    }
}

fn interrupted() -> io::Error {
    io::Error::new(
        io::ErrorKind::Interrupted,
        "the partition's leader has changed",
    )
}

impl LogInner {
    fn last_term(&self) -> LeaderEpoch {
        self.derived.last.map_or(LeaderEpoch::UNKNOWN, |it| it.term)
    }

    /// A leader only appends, so heads with the log's term and end have seen all of it.
    fn current_key_heads(&self) -> Option<&KeyHeads> {
        self.key_heads
            .as_deref()
            .filter(|it| (it.term, it.end) == (self.last_term(), self.derived.next_offset))
    }

    pub(super) fn check_expected(&self, expected: &ExpectedOffsets) -> Result<(), Rejection> {
        self.current_key_heads()
            .ok_or(Rejection::ConditionFailed)?
            .check(expected, self.log_start_offset)
    }

    /// Called before the leader appends a batch with this header.
    pub(super) fn add_to_key_heads(&mut self, header: BatchHeader, batch: &Batch) {
        if self.key_heads.is_none() {
            return;
        }
        let is_current = self.config.has_key_index && self.current_key_heads().is_some();
        self.key_heads.take_if(|it| {
            !is_current
                || !it.add(&Batch {
                    header,
                    payload: batch.payload.clone(),
                })
        });
    }
}
