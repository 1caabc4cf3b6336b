//! The records of tiered storage and clones, which Kafka does not have.
//!
//! | record | fields |
//! |---|---|
//! | `StoreStateRecord` (10005) | State int8: 0 unclaimed, 1 restoring, 2 claimed |
//! | `TopicOriginRecord` (10006) | TopicId uuid, IsRestored bool, Sources []uuid, EndOffsets []int64 |
//! | `StoreOwnershipRecord` (10010) | IsPaused bool, HasProof bool; with a proof: Generation int64, Id uuid, BrokerEpoch int64, HasPrevious bool; with that: Previous uuid |
//! | `StoreBackupsRecord` (10013) | None |

use ottla_protocol::fields::{FieldError, FieldReader, FieldWriter};
use ottla_protocol::{BrokerEpoch, Offset, TopicId};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::MetadataDecodeError;
use super::frame::schema;
use crate::image::TopicOrigin;

/// What the object store is to this cluster. It only advances.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum StoreState {
    Unclaimed,
    /// Nothing may be written to it or deleted from it yet.
    Restoring,
    /// The store has named this cluster as its owner. One that names none is another store.
    Claimed,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreStateRecord {
    pub state: StoreState,
}

/// In the batch that creates the topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicOriginRecord {
    pub topic_id: TopicId,
    pub origin: TopicOrigin,
}

/// Replaces the previous record of its type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreOwnershipRecord {
    /// Whether an operator has stopped all writes to the store.
    pub is_paused: bool,
    pub proof: Option<StoreProof>,
}

/// A value that is first committed in the metadata and then written to the store. A copy of the cluster that was made
/// earlier does not know it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoreProof {
    /// The number of the owner object that contains the proof.
    pub generation: u64,
    /// Random.
    pub id: Uuid,
    /// The newest broker registration when the proof was committed. Brokers that started later need a later proof.
    pub broker_epoch: BrokerEpoch,
    /// The ID that the store has until this proof is written; nil before the first proof. `None` after an adoption,
    /// so that the store that the cluster used before is no longer accepted.
    pub previous: Option<Uuid>,
}

/// The cluster has begun to back up topics. It precedes the first backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoreBackupsRecord;

schema!(StoreBackupsRecord, key 10_013, reads 0..=0, writes 0);
schema!(StoreOwnershipRecord, key 10_010, reads 0..=0, writes 0);
schema!(StoreStateRecord, key 10_005, reads 0..=0, writes 0);
schema!(TopicOriginRecord, key 10_006, reads 0..=0, writes 0);

impl StoreBackupsRecord {
    pub(super) fn size_bytes_max(&self) -> usize {
        8
    }

    pub(super) fn write(&self, to: &mut FieldWriter) {
        to.tags(&[]);
    }

    pub(super) fn read(_: u32, from: &mut FieldReader<'_>) -> Result<Self, MetadataDecodeError> {
        from.skip_tags()?;
        Ok(StoreBackupsRecord)
    }
}

impl StoreStateRecord {
    pub(super) fn size_bytes_max(&self) -> usize {
        12
    }

    pub(super) fn write(&self, to: &mut FieldWriter) {
        to.i8(self.state as i8);
        to.tags(&[]);
    }

    pub(super) fn read(_: u32, from: &mut FieldReader<'_>) -> Result<Self, MetadataDecodeError> {
        let state = match from.i8()? {
            0 => StoreState::Unclaimed,
            1 => StoreState::Restoring,
            2 => StoreState::Claimed,
            _ => return Err(FieldError::Truncated.into()),
        };
        from.skip_tags()?;
        Ok(Self { state })
    }
}

impl TopicOriginRecord {
    pub(super) fn size_bytes_max(&self) -> usize {
        40 + 16 * self.origin.sources.len() + 8 * self.origin.end_offsets.len()
    }

    pub(super) fn write(&self, to: &mut FieldWriter) {
        to.uuid(self.topic_id.0);
        to.bool(self.origin.is_restored);
        to.array(&self.origin.sources, |to, id| to.uuid(id.0));
        to.array(&self.origin.end_offsets, |to, offset| to.i64(offset.0));
        to.tags(&[]);
    }

    pub(super) fn read(_: u32, from: &mut FieldReader<'_>) -> Result<Self, MetadataDecodeError> {
        let topic_id = TopicId(from.uuid()?);
        let origin = TopicOrigin {
            is_restored: from.bool()?,
            sources: from.array(16, |from| from.uuid().map(TopicId))?,
            end_offsets: from.array(8, |from| from.i64().map(Offset))?,
        };
        from.skip_tags()?;
        Ok(Self { topic_id, origin })
    }
}

impl StoreOwnershipRecord {
    pub(super) fn size_bytes_max(&self) -> usize {
        64
    }

    pub(super) fn write(&self, to: &mut FieldWriter) {
        to.bool(self.is_paused);
        to.bool(self.proof.is_some());
        if let Some(proof) = &self.proof {
            to.i64(proof.generation.cast_signed());
            to.uuid(proof.id);
            to.i64(proof.broker_epoch.0);
            to.bool(proof.previous.is_some());
            if let Some(previous) = proof.previous {
                to.uuid(previous);
            }
        }
        to.tags(&[]);
    }

    pub(super) fn read(_: u32, from: &mut FieldReader<'_>) -> Result<Self, MetadataDecodeError> {
        let (is_paused, mut proof) = (from.bool()?, None);
        if from.bool()? {
            proof = Some(StoreProof {
                generation: from.i64()?.cast_unsigned(),
                id: from.uuid()?,
                broker_epoch: BrokerEpoch(from.i64()?),
                previous: from.bool()?.then(|| from.uuid()).transpose()?,
            });
        }
        from.skip_tags()?;
        Ok(Self { is_paused, proof })
    }
}
