//! Hides the aborted transactions of jobs from consumers that use `read_uncommitted`. A job repeats what it has aborted,
//! so these consumers would otherwise get duplicates.

use std::io;
use std::sync::atomic::{AtomicU8, Ordering};

use ottla_platform::planted::PlantedBug;
use ottla_protocol::Offset;
use ottla_protocol::extensions::jobs::is_job_producer;
use ottla_protocol::frame_part::FramePart;
use ottla_protocol::records::Batches;

use super::handle::Log;
use super::types::ReadSlices;
use crate::CompletedTransaction;

const UNKNOWN: u8 = 0;
const NONE: u8 = 1;
const SOME: u8 = 2;

/// Spares the reads of all other logs a look at their transaction indexes.
#[derive(Default)]
pub(crate) struct JobAborts(AtomicU8);

impl JobAborts {
    pub(super) fn note(&self) {
        self.0.store(SOME, Ordering::Release);
    }
}

impl Log {
    /// Removes the aborted batches of jobs from the result of a read.
    ///
    /// # Errors
    /// The disk fails, or the call would block although it must not.
    pub fn hide_job_aborts(&self, read: ReadSlices, may_block: bool) -> io::Result<ReadSlices> {
        if read.slices.is_empty()
            || PlantedBug::JobOutputVisible.is_active()
            || !self.has_job_aborts(may_block)?
        {
            return Ok(read);
        }
        let aborted = self.shared.aborted(read.first_offset, read.next_offset)?;
        Ok(read.without_job_aborts(aborted.iter().map(|it| &it.transaction)))
    }

    fn has_job_aborts(&self, may_block: bool) -> io::Result<bool> {
        let known = &self.shared.job_aborts.0;
        if known.load(Ordering::Acquire) == UNKNOWN {
            let (first, has_files) = {
                let segments = &self.shared.inner.lock().segments;
                (segments[0].header.base_offset, segments.len() > 1)
            };
            if has_files && !may_block {
                return Err(io::ErrorKind::WouldBlock.into());
            }
            let all = self.shared.aborted(first, Offset::MAX)?;
            let has_some = all
                .iter()
                .any(|it| is_job_producer(it.transaction.producer_id));
            known.fetch_max(if has_some { SOME } else { NONE }, Ordering::AcqRel);
        }
        Ok(known.load(Ordering::Acquire) == SOME)
    }
}

impl ReadSlices {
    /// Leaves out the batches of those aborted transactions that belong to jobs. The last batch stays without its records,
    /// as it would after compaction, so that the consumer advances.
    #[must_use]
    pub fn without_job_aborts<'a>(
        self,
        aborted: impl Iterator<Item = &'a CompletedTransaction>,
    ) -> ReadSlices {
        let aborted = Vec::from_iter(aborted.filter(|it| is_job_producer(it.producer_id)));
        if aborted.is_empty() {
            return self;
        }
        let (mut slices, mut last_hidden) = (Vec::<FramePart>::new(), None);
        for part in &self.slices {
            let (mut start, mut end) = (0, 0);
            for batch in Batches(part.bytes.clone()).map_while(Result::ok) {
                end += batch.size_bytes();
                last_hidden = aborted
                    .iter()
                    .any(|it| it.contains(&batch.header))
                    .then_some(batch);
                if let Some(hidden) = &last_hidden {
                    slices.push(part.bytes.slice(start..end - hidden.size_bytes()).into());
                    start = end;
                }
            }
            slices.push(part.bytes.slice(start..).into());
        }
        slices.extend(last_hidden.map(|it| it.without_records().to_bytes().into()));
        slices.retain(|it| !it.bytes.is_empty());
        ReadSlices {
            size_bytes: slices.iter().map(|it| it.bytes.len()).sum(),
            slices,
            ..self
        }
    }
}
