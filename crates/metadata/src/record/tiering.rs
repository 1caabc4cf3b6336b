//! The records of tiered storage and clones, which Kafka does not have.
//!
//! | record | fields |
//! |---|---|
//! | `StoreStateRecord` (10005) | State int8: 0 unclaimed, 1 restoring, 2 claimed |
//! | `TopicOriginRecord` (10006) | TopicId uuid, IsRestored bool, Sources []uuid, EndOffsets []int64 |

use ottla_protocol::fields::{FieldError, FieldReader, FieldWriter};
use ottla_protocol::{Offset, TopicId};
use serde::{Deserialize, Serialize};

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

schema!(StoreStateRecord, key 10_005, reads 0..=0, writes 0);
schema!(TopicOriginRecord, key 10_006, reads 0..=0, writes 0);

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
