//! The records of `__share_group_state`, in Kafka's format.
//!
//! A key is an int16 type, then group id, topic id and partition, not flexible. A value is the int16
//! version 0 and flexible fields.
//!
//! | type | value |
//! |---|---|
//! | 0, snapshot | int32 snapshot, state and leader epoch; int64 start offset, create and write timestamp; batches |
//! | 1, update | int32 snapshot and leader epoch; int64 start offset; batches |
//!
//! Both have the number of finished records behind the start offset in tag 0. A batch is int64 first and
//! last offset, int8 state and int16 delivery count; our own tag 10,000, which Kafka skips, has its last
//! failure: int8 kind, int64 time. A snapshot without a value deletes the share partition.

use ottla_protocol::fields::{FieldError, FieldReader, FieldWriter, tag_bytes};
use ottla_protocol::records::RecordBytes;
use ottla_protocol::{LeaderEpoch, Offset, TopicId};
use serde::{Deserialize, Serialize};

use crate::batches::{FailureKind, LastFailure, StateBatch};
use crate::key::SharePartitionKey;

const SNAPSHOT_TYPE: i16 = 0;
const UPDATE_TYPE: i16 = 1;
const VERSION: i16 = 0;
const FAILURE_TAG: u32 = 10_000;
const BATCH_BYTES_MIN: usize = 20;
const BATCH_BYTES_MAX: usize = 32;
/// Of key, value and the record's frame, without group id and batches.
const FIXED_BYTES_MAX: usize = 128;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareStateRecord {
    pub key: SharePartitionKey,
    pub change: ShareStateChange,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShareStateChange {
    Snapshot(ShareSnapshot),
    Update {
        snapshot_epoch: i32,
        leader_epoch: LeaderEpoch,
        progress: ShareProgress,
    },
    Tombstone,
}

/// The whole state of a share partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareSnapshot {
    /// Counts the snapshots.
    pub snapshot_epoch: i32,
    /// The group epoch at which the start offset was last set from outside.
    pub state_epoch: i32,
    /// Of the last leader that has read the state. Earlier ones cannot write.
    pub leader_epoch: LeaderEpoch,
    /// When the start offset was last set from outside.
    pub created_ms: i64,
    pub written_ms: i64,
    pub progress: ShareProgress,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareProgress {
    /// All records below are finished. −1 until a leader has applied `share.auto.offset.reset`.
    pub start_offset: Offset,
    /// How many records from there on are finished; −1 if that is not known.
    pub finished_count: i32,
    pub batches: Vec<StateBatch>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShareRecordDecodeError {
    #[error(transparent)]
    Field(#[from] FieldError),
    #[error(
        "a record in __share_group_state has an unknown version ({0}): it may have been written by a \
         newer version of Ottla"
    )]
    Version(i16),
}

impl ShareStateRecord {
    /// An upper bound of its size in a batch.
    pub fn size_bytes_max(&self) -> usize {
        let batches = match &self.change {
            ShareStateChange::Snapshot(ShareSnapshot { progress, .. })
            | ShareStateChange::Update { progress, .. } => progress.batches.len(),
            ShareStateChange::Tombstone => 0,
        };
        FIXED_BYTES_MAX + self.key.group_id.len() + batches * BATCH_BYTES_MAX
    }
}

pub fn encode(record: &ShareStateRecord) -> RecordBytes {
    let mut to = FieldWriter::with_capacity(record.size_bytes_max());
    to.i16(VERSION);
    let mut record_type = SNAPSHOT_TYPE;
    match &record.change {
        ShareStateChange::Snapshot(snapshot) => {
            to.i32(snapshot.snapshot_epoch);
            to.i32(snapshot.state_epoch);
            to.i32(snapshot.leader_epoch.0);
            to.i64(snapshot.progress.start_offset.0);
            to.i64(snapshot.created_ms);
            to.i64(snapshot.written_ms);
            write_batches(&snapshot.progress, &mut to);
        }
        ShareStateChange::Update {
            snapshot_epoch,
            leader_epoch,
            progress,
        } => {
            record_type = UPDATE_TYPE;
            to.i32(*snapshot_epoch);
            to.i32(leader_epoch.0);
            to.i64(progress.start_offset.0);
            write_batches(progress, &mut to);
        }
        ShareStateChange::Tombstone => {}
    }
    let mut key = FieldWriter::with_capacity(24 + record.key.group_id.len());
    key.i16(record_type);
    key.old_string(&record.key.group_id);
    key.uuid(record.key.topic_id.0);
    key.i32(record.key.partition);
    RecordBytes {
        key: Some(key.into_bytes()),
        value: (record.change != ShareStateChange::Tombstone).then(|| to.into_bytes()),
    }
}

fn write_batches(progress: &ShareProgress, to: &mut FieldWriter) {
    to.array(&progress.batches, |to, batch| {
        to.i64(batch.first.0);
        to.i64(batch.last().0);
        to.i8(batch.state as i8);
        to.i16(batch.delivery_count);
        let failure = batch.failure.map(|failure| {
            let bytes = tag_bytes(|to| {
                to.i8(failure.kind as i8);
                to.i64(failure.at_ms);
            });
            (FAILURE_TAG, bytes)
        });
        to.tags(failure.as_slice());
    });
    match progress.finished_count {
        -1 => to.tags(&[]),
        count => to.tags(&[(0, tag_bytes(|to| to.i32(count)))]),
    }
}

/// `None` for a type that is not known, which is skipped as in Kafka.
pub fn decode(
    key: Option<&[u8]>,
    value: Option<&[u8]>,
) -> Result<Option<ShareStateRecord>, ShareRecordDecodeError> {
    let mut from = FieldReader::new(key.unwrap_or_default());
    let record_type = from.i16()?;
    if record_type != SNAPSHOT_TYPE && (record_type != UPDATE_TYPE || value.is_none()) {
        return Ok(None);
    }
    let key = SharePartitionKey {
        group_id: from.old_string()?,
        topic_id: TopicId(from.uuid()?),
        partition: from.i32()?,
    };
    from.finish()?;
    let change = value.map(|value| read_change(record_type, FieldReader::new(value)));
    let change = change.transpose()?.unwrap_or(ShareStateChange::Tombstone);
    Ok(Some(ShareStateRecord { key, change }))
}

fn read_change(
    record_type: i16,
    mut from: FieldReader<'_>,
) -> Result<ShareStateChange, ShareRecordDecodeError> {
    let version = from.i16()?;
    if version != VERSION {
        return Err(ShareRecordDecodeError::Version(version));
    }
    let snapshot_epoch = from.i32()?;
    let change = if record_type == UPDATE_TYPE {
        ShareStateChange::Update {
            snapshot_epoch,
            leader_epoch: LeaderEpoch(from.i32()?),
            progress: read_batches(from.i64()?, &mut from)?,
        }
    } else {
        let (state_epoch, leader_epoch, start_offset) = (from.i32()?, from.i32()?, from.i64()?);
        ShareStateChange::Snapshot(ShareSnapshot {
            snapshot_epoch,
            state_epoch,
            leader_epoch: LeaderEpoch(leader_epoch),
            created_ms: from.i64()?,
            written_ms: from.i64()?,
            progress: read_batches(start_offset, &mut from)?,
        })
    };
    from.finish()?;
    Ok(change)
}

/// The records of a batch that makes no sense are available: none is lost.
fn read_batches(
    start_offset: i64,
    from: &mut FieldReader<'_>,
) -> Result<ShareProgress, FieldError> {
    let batches = from.array(BATCH_BYTES_MIN, |from| {
        let batch = StateBatch::from_fields(from.i64()?, from.i64()?, from.i8()?, from.i16()?);
        let mut failure = None;
        from.tags(|tag, from| {
            if tag == FAILURE_TAG {
                let (code, at_ms) = (from.i8()?, from.i64()?);
                let kind = FailureKind::ALL.into_iter().find(|it| *it as i8 == code);
                failure = kind.map(|kind| LastFailure { at_ms, kind });
            }
            Ok(())
        })?;
        Ok(batch.map(|batch| StateBatch { failure, ..batch }))
    })?;
    let mut finished_count = -1;
    from.tags(|tag, from| {
        if tag == 0 {
            finished_count = from.i32()?;
        }
        Ok(())
    })?;
    Ok(ShareProgress {
        start_offset: Offset(start_offset),
        finished_count,
        batches: batches.into_iter().flatten().collect(),
    })
}
