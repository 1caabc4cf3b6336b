//! Reads and writes the records of a state machine on its partition. The records of one step are
//! one batch.

use ottla_protocol::records::{
    Batch, BatchBuilder, BatchError, Batches, CheckedBatch, Compression, CompressionError,
    NO_SEQUENCE, ProducerStamp,
};
use ottla_replication::{FetchIsolation, Partition};
use ottla_statemachine::{Offset, Replay};
use ottla_storage::{Log, ReadError, ReadSlices};

use super::machine::{BatchKind, LoggedStateMachine, UndecodableRecord};

/// Bytes of the log that are read at a time.
pub(crate) const READ_BYTES: usize = 1 << 20;
/// Limit for a decompressed batch; what this broker writes is not compressed.
pub(crate) const UNPACKED_BYTES_MAX: usize = 64 << 20;

/// Why a log cannot be replayed. The state machine cannot run without it.
#[derive(Debug, thiserror::Error)]
pub enum ShardLogError {
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The data is no valid batch.
    #[error("invalid record batch at offset {offset}: {source}")]
    Batch { offset: Offset, source: BatchError },
    /// The batch cannot be decompressed.
    #[error("cannot decompress the batch at offset {offset}: {source}")]
    Unpack {
        offset: Offset,
        source: CompressionError,
    },
    /// This version does not know the record.
    #[error("cannot decode the record at offset {offset}: {source}")]
    Record {
        offset: Offset,
        source: UndecodableRecord,
    },
    /// The replica has not finished copying the log from its leader, or the log is damaged.
    #[error(
        "the log begins at offset {start}, but has no complete snapshot of the state before it"
    )]
    NoSnapshot { start: Offset },
}

impl ShardLogError {
    /// Whether the data on disk is corrupt. Another replica may repair it.
    pub(crate) fn is_corruption(&self) -> bool {
        matches!(self, ShardLogError::Read(error) if error.is_corruption())
    }
}

/// Replays all committed records that can be read. A replay that has not begun, or whose next records were deleted,
/// continues from the newest snapshot, or stays as it is until there is one. Blocks.
pub(super) fn replay_committed<M: LoggedStateMachine>(
    partition: &Partition,
    replay: &mut Replay<M>,
) -> Result<(), ShardLogError> {
    if M::HAS_SNAPSHOTS && replay.next_offset() == Offset::ZERO
        || lacks_snapshot(partition.log(), replay)
    {
        let snapshot = M::read_snapshot(partition.log(), partition.watermarks().high_watermark);
        if snapshot.as_ref().is_err_and(ShardLogError::is_corruption) {
            partition.report_corruption();
        }
        match snapshot? {
            Some(snapshot) => *replay = snapshot,
            None if lacks_snapshot(partition.log(), replay) => return Ok(()),
            None => {}
        }
    }
    replay_log(replay, |from| {
        let read = partition.read(from, READ_BYTES, true, FetchIsolation::ReadUncommitted);
        read.map(|read| read.records)
    })
}

/// Whether the next records of a replay were deleted, so that it can only continue from a snapshot.
pub(super) fn lacks_snapshot<M: LoggedStateMachine>(log: &Log, replay: &Replay<M>) -> bool {
    M::HAS_SNAPSHOTS && replay.next_offset() < log.state().log_start_offset
}

/// The state by all records of a local log, committed or not. Blocks.
///
/// # Errors
/// The log cannot be read.
pub fn read_local_state<M: LoggedStateMachine>(
    log: &Log,
    empty: M::State,
) -> Result<Replay<M>, ShardLogError> {
    let end = log.state().log_end_offset;
    let snapshot = M::read_snapshot(log, end)?;
    let mut replay = snapshot.unwrap_or_else(|| Replay::new(empty, Offset::ZERO));
    if lacks_snapshot(log, &replay) {
        let start = log.state().log_start_offset;
        return Err(ShardLogError::NoSnapshot { start });
    }
    replay_log(&mut replay, |from| log.read(from, READ_BYTES, true, end))?;
    Ok(replay)
}

/// Replays what `read` returns from each offset on, until that is nothing.
fn replay_log<M: LoggedStateMachine>(
    replay: &mut Replay<M>,
    read: impl Fn(Offset) -> Result<ReadSlices, ReadError>,
) -> Result<(), ShardLogError> {
    loop {
        let from = replay.next_offset();
        let records = read(from)?;
        if records.next_offset <= from {
            return Ok(());
        }
        for slice in records.slices {
            for batch in Batches(slice.bytes) {
                let offset = replay.next_offset();
                let batch = batch.map_err(|source| ShardLogError::Batch { offset, source })?;
                load_batch(&batch, replay)?;
            }
        }
        replay.skip_to(records.next_offset);
    }
}

fn load_batch<M: LoggedStateMachine>(
    batch: &Batch,
    replay: &mut Replay<M>,
) -> Result<(), ShardLogError> {
    let offset = batch.header.base_offset;
    let envelope = match BatchKind::of(batch) {
        None => return Ok(()),
        Some(envelope @ BatchKind::EndTransaction { .. }) => {
            load_record(M::record_in_batch(None, envelope), offset, replay);
            return Ok(());
        }
        Some(envelope) => envelope,
    };
    let records = batch
        .records(UNPACKED_BYTES_MAX)
        .map_err(|source| ShardLogError::Unpack { offset, source })?;
    for entry in records {
        let entry = entry.map_err(|source| ShardLogError::Unpack { offset, source })?;
        let offset = entry.offset;
        let record = M::decode(entry.key.as_deref(), entry.value.as_deref())
            .map_err(|source| ShardLogError::Record { offset, source })?;
        load_record(M::record_in_batch(record, envelope), offset, replay);
    }
    Ok(())
}

fn load_record<M: LoggedStateMachine>(
    record: Option<M::Record>,
    offset: Offset,
    replay: &mut Replay<M>,
) {
    // A read starts with the whole batch that contains the requested offset.
    if offset < replay.next_offset() {
        return;
    }
    match record {
        Some(record) => replay.load(offset, &record),
        None => replay.skip_to(offset.next()),
    }
}

/// The batch with the records of one step.
pub(crate) fn batch_of_step<M: LoggedStateMachine>(
    records: &[M::Record],
    now_ms: i64,
) -> CheckedBatch {
    let envelope = records.first().map(M::batch_kind).unwrap_or_default();
    let mut builder = BatchBuilder::new(Compression::None);
    match envelope {
        BatchKind::Plain => {}
        BatchKind::Snapshot => builder = builder.with_control(),
        BatchKind::Transaction {
            producer_id,
            producer_epoch,
        } => {
            builder = builder.with_producer(ProducerStamp {
                producer_id,
                producer_epoch,
                base_sequence: NO_SEQUENCE,
                transactional: true,
            });
        }
        BatchKind::EndTransaction {
            producer_id,
            producer_epoch,
            marker,
        } => return CheckedBatch::trusted(marker.batch(producer_id, producer_epoch, now_ms)),
    }
    for record in records {
        let entry = M::encode(record);
        builder.push(now_ms, entry.key.as_deref(), entry.value.as_deref(), &[]);
    }
    CheckedBatch::trusted(
        builder
            .build()
            .expect("nothing is compressed, so nothing can fail"),
    )
}
