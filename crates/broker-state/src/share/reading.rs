//! How a fetch gets records of one share partition: it reads the log where there may be some, and offers the
//! batches. No lock is held during a read.

use std::hash::BuildHasher;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use ottla_platform::seed::Hashing;
use ottla_protocol::fetch::RecordSlices;
use ottla_protocol::frame_part::FramePart;
use ottla_protocol::records::{Batch, Batches, RecordView};
use ottla_protocol::{ErrorCode, Offset};
use ottla_replication::{FetchIsolation, Moment, Partition, PartitionWaiter, ReadData};
use ottla_share::partition::{
    AcquireMode, AcquiredRange, Acquisition, KeyHash, LockHolder, LogBatch,
};
use ottla_storage::ReadError;

use super::coordinator::ShareFailure;
use super::hosted::{HostedSharePartition, ShareWaiterRegistration};
use super::manager::ShareManager;
use super::sessions::SessionPartition;
use crate::context::BrokerContext;
use crate::limits::ORDERED_BATCH_RECORDS_MAX;
use crate::partitions::committed::CommittedFilter;

/// The reads of one pass over one partition, on a thread that must not block and on one that may.
const CACHED_READS_MAX: usize = 8;
const BLOCKING_READS_MAX: usize = 1_024;
const READ_BYTES_MAX: usize = 1 << 20;

/// What a fetch can still take.
pub struct FetchBudget {
    pub records: i64,
    pub bytes: usize,
    /// What it has. Its first batch may be larger than all that it asks for.
    pub bytes_taken: usize,
}

/// What one fetch has of one partition of its session.
pub struct FetchedRecords {
    partition: Arc<SessionPartition>,
    acquisition: Acquisition,
    slices: Vec<FramePart>,
    hosted: Option<Arc<HostedSharePartition>>,
    registration: Option<ShareWaiterRegistration>,
    /// When the pass that is to be continued found that it needs a lease.
    interrupted_at: Option<Moment>,
}

pub enum ReadInterruption {
    /// The pass has to go on with `may_block`.
    WouldBlock,
    /// Another broker may lead by now: the lease has to be renewed.
    NeedsLease(Partition),
    Failed(ErrorCode, Option<ShareFailure>),
}

impl From<ErrorCode> for ReadInterruption {
    fn from(code: ErrorCode) -> Self {
        Self::Failed(code, None)
    }
}

/// A batch, and where it is in a read.
struct LocatedBatch {
    batch: LogBatch,
    slice: usize,
    bytes: Range<usize>,
}

impl FetchBudget {
    pub fn is_spent(&self) -> bool {
        self.records <= 0 || self.bytes == 0 && self.bytes_taken > 0
    }
}

impl FetchedRecords {
    pub fn new(
        partition: Arc<SessionPartition>,
        holder: Arc<LockHolder>,
        mode: AcquireMode,
    ) -> Self {
        Self {
            partition,
            acquisition: Acquisition::new(holder, mode),
            slices: Vec::new(),
            hosted: None,
            registration: None,
            interrupted_at: None,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.slices.is_empty()
    }

    /// Whether what it has is to be delivered without waiting for more.
    pub fn is_complete(&self) -> bool {
        self.acquisition.is_complete()
    }

    pub fn into_parts(self) -> (RecordSlices, Vec<AcquiredRange>) {
        (RecordSlices(self.slices), self.acquisition.ranges)
    }

    /// Acquires what is available now. The waiter is woken when there may be more.
    ///
    /// # Errors
    /// What was acquired until then is kept.
    pub fn acquire(
        &mut self,
        (broker, group_id): (&Arc<BrokerContext>, &str),
        budget: &mut FetchBudget,
        waiter: Option<&Arc<PartitionWaiter>>,
        may_block: bool,
    ) -> Result<(), ReadInterruption> {
        let Some((hosted, isolation)) = self.find(broker, group_id, waiter)? else {
            return Ok(());
        };
        let confirmed_at = self.interrupted_at.take();
        self.acquisition.begin_pass(budget.records);
        let mut least_bytes = 1;
        for _ in 0..if may_block {
            BLOCKING_READS_MAX
        } else {
            CACHED_READS_MAX
        } {
            let Some((from, keys_from)) = self
                .next_read(broker, &hosted, isolation)
                .filter(|_| !budget.is_spent())
            else {
                return Ok(());
            };
            let wanted = usize::try_from(budget.records).unwrap_or(0);
            let bytes = wanted.saturating_mul(hosted.record_bytes.load(Ordering::Relaxed));
            let bytes = bytes.min(budget.bytes).max(least_bytes).min(READ_BYTES_MAX);
            let read = if may_block {
                Partition::read
            } else {
                Partition::read_cached
            };
            let data = match read(&hosted.log, from, bytes, true, isolation) {
                Ok(data) => data,
                // The log start has just moved.
                Err(ReadError::OffsetOutOfRange { .. }) => continue,
                Err(ReadError::Io(_)) if may_block => {
                    return Err(ErrorCode::KafkaStorageError.into());
                }
                Err(ReadError::Io(_)) => break,
                Err(ReadError::Remote) => {
                    match broker.read_remote(&hosted.log, from, bytes, true, isolation) {
                        Ok(data) if data.records.slices.is_empty() => return Ok(()),
                        read => read.map_err(|_| ErrorCode::KafkaStorageError)?,
                    }
                }
            };
            let keys = keys_from.map(|from| (from, &broker.share.manager.hashing));
            let batches = locate(&data, from, keys, may_block)?;
            let offsets = usize::try_from(data.records.next_offset - data.records.first_offset);
            let record_bytes = data
                .records
                .size_bytes
                .div_ceil(offsets.unwrap_or(0).max(1));
            hosted.record_bytes.store(record_bytes, Ordering::Relaxed);
            // After the read, which may have taken long: a new leader may have had these records accepted.
            // On a slow network no lease lasts until now, so the fetch takes effect when it asked for the confirmation.
            let moment = confirmed_at.unwrap_or_else(|| hosted.log.now());
            if !hosted.log.was_leader_at(moment) {
                self.interrupted_at = Some(moment);
                return Err(ReadInterruption::NeedsLease(hosted.log.clone()));
            }
            if hosted.log.leading_epoch() != Some(hosted.leader_epoch) || batches.is_empty() {
                return Ok(());
            }
            data.count_as_fetched();
            self.offer(&hosted, &data.records.slices, batches, budget);
            least_bytes = data.records.size_bytes * 2;
        }
        if may_block {
            Ok(())
        } else {
            self.interrupted_at = confirmed_at;
            Err(ReadInterruption::WouldBlock)
        }
    }

    /// The share partition, if it delivers to this session now.
    fn find(
        &mut self,
        broker: &Arc<BrokerContext>,
        group_id: &str,
        waiter: Option<&Arc<PartitionWaiter>>,
    ) -> Result<Option<(Arc<HostedSharePartition>, FetchIsolation)>, ReadInterruption> {
        if let Some(ended) = self.hosted.take_if(|it| it.has_ended()) {
            self.registration = None;
            if let Some((code, failure)) = ended.lasting_failure() {
                return Err(ReadInterruption::Failed(code, Some(failure)));
            }
            // Its locks are gone.
            if !self.is_empty() {
                return Err(ErrorCode::NotLeaderOrFollower.into());
            }
        }
        let (hosted, version) = {
            let mut joined = self.partition.joined.lock();
            match joined.as_ref().filter(|(hosted, _)| !hosted.has_ended()) {
                Some(joined) => joined.clone(),
                None => {
                    let hosted = ShareManager::host(broker, group_id, self.partition.id)?;
                    let version = hosted.join();
                    joined.insert((hosted, version)).clone()
                }
            }
        };
        self.hosted = Some(Arc::clone(&hosted));
        if let Some(waiter) = waiter.filter(|_| self.registration.is_none()) {
            self.registration = Some(hosted.register(waiter));
            if hosted.has_ended() {
                waiter.wake();
            }
        }
        if !hosted.log.can_serve_as_leader() {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        let is_joined = hosted.is_saved(version);
        let mut state = hosted.state.lock();
        state.used_at = hosted.time.now();
        let isolation = (is_joined && !state.is_stalled).then_some(state.isolation);
        drop(state);
        Ok(isolation.map(|isolation| (hosted, isolation)))
    }

    /// Where to read, and from where on the keys of records are needed.
    fn next_read(
        &mut self,
        broker: &BrokerContext,
        hosted: &HostedSharePartition,
        isolation: FetchIsolation,
    ) -> Option<(Offset, Option<Offset>)> {
        let (watermarks, mut expired) = (hosted.log.watermarks(), 0);
        let next = hosted.change(|partition, _| {
            if partition.start_offset() < watermarks.log_start_offset {
                expired = partition.pass_log_start(watermarks.log_start_offset);
            }
            let from =
                partition.next_read(&mut self.acquisition, watermarks.readable_end(isolation))?;
            Some((from, partition.keys_needed_from()))
        });
        if expired > 0 {
            broker.note_expired_pushes(
                &hosted.key.group_id,
                self.partition.id,
                expired.unsigned_abs(),
            );
        }
        next.flatten()
    }

    fn offer(
        &mut self,
        hosted: &HostedSharePartition,
        slices: &[FramePart],
        batches: Vec<LocatedBatch>,
        budget: &mut FetchBudget,
    ) {
        let mut taken: Vec<(usize, Range<usize>)> = Vec::new();
        hosted.change(|partition, now| {
            for LocatedBatch {
                batch,
                slice,
                bytes,
            } in batches
            {
                if bytes.len() > budget.bytes && budget.bytes_taken > 0 {
                    budget.bytes = 0;
                    return;
                }
                match partition.offer(&mut self.acquisition, &batch, now) {
                    None => return,
                    Some(false) => continue,
                    Some(true) => {}
                }
                budget.bytes = budget.bytes.saturating_sub(bytes.len());
                budget.bytes_taken += bytes.len();
                match taken.last_mut() {
                    Some((last, range)) if (*last, range.end) == (slice, bytes.start) => {
                        range.end = bytes.end
                    }
                    _ => taken.push((slice, bytes)),
                }
            }
        });
        budget.records = self.acquisition.wanted;
        self.slices.extend(taken.into_iter().map(|(slice, bytes)| {
            let mut part = slices[slice].clone();
            part.bytes.truncate(bytes.end);
            part.advance(bytes.start);
            part
        }));
    }
}

/// The batches of a read, and a skipped one for what compaction has removed after them.
fn locate(
    data: &ReadData,
    from: Offset,
    keys: Option<(Offset, &Hashing)>,
    may_block: bool,
) -> Result<Vec<LocatedBatch>, ReadInterruption> {
    let mut filter = CommittedFilter::new(data);
    let (mut located, mut end) = (Vec::new(), from);
    for (slice, part) in data.records.slices.iter().enumerate() {
        let mut at = 0;
        for batch in Batches(part.bytes.clone()) {
            let batch = batch.map_err(|_| ErrorCode::KafkaStorageError)?;
            let header = &batch.header;
            end = header.next_offset();
            let is_skipped = !filter.is_visible(header);
            let keys = match keys.filter(|(from, _)| !is_skipped && end > *from) {
                Some(_) if !may_block => return Err(ReadInterruption::WouldBlock),
                Some((_, hashing)) => keys_of(&batch, hashing),
                None => Vec::new(),
            };
            let offsets = header.base_offset..end;
            let bytes = at..at + batch.size_bytes();
            at = bytes.end;
            let batch = LogBatch {
                offsets,
                is_skipped,
                keys,
            };
            located.push(LocatedBatch {
                batch,
                slice,
                bytes,
            });
        }
    }
    if end < data.records.next_offset {
        let batch = LogBatch {
            offsets: end..data.records.next_offset,
            is_skipped: true,
            keys: Vec::new(),
        };
        located.push(LocatedBatch {
            batch,
            slice: 0,
            bytes: 0..0,
        });
    }
    Ok(located)
}

/// The records of a batch that has too many, or that cannot be read, go out as if they had no keys.
fn keys_of(batch: &Batch, hashing: &Hashing) -> Vec<(Offset, Option<KeyHash>)> {
    let (header, mut keys) = (&batch.header, Vec::new());
    let add = |record: RecordView<'_>| {
        keys.push((
            record.offset,
            record.key.map(|it| KeyHash(hashing.hash_one(it))),
        ));
        ControlFlow::<()>::Continue(())
    };
    if header.record_count <= ORDERED_BATCH_RECORDS_MAX && batch.visit_keys(add).is_ok() {
        return keys;
    }
    let offsets = header.base_offset.0..header.next_offset().0;
    offsets.map(|offset| (Offset(offset), None)).collect()
}
