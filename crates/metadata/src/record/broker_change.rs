//! `BrokerRegistrationChangeRecord` (17), version 2; the other versions differ in tagged fields.
//!
//! | field | type | tag |
//! |---|---|---|
//! | BrokerId | int32 | |
//! | BrokerEpoch | int64 | |
//! | Fenced | int8: 1 fence, -1 unfence, absent no change | 0 |
//! | InControlledShutdown | int8: 1 begins, absent no change | 1 |
//! | LogDirs | array of uuid, absent no change | 2 |
//! | vote | int8: 1 always, -1 never, 0 as needed, absent no change | 10000 |
//! | generation | two uint64, the number and the ID; absent no change | 10005 |

use ottla_protocol::BrokerEpoch;
use ottla_protocol::fields::{FieldReader, FieldWriter, tag_bytes};
use ottla_protocol::generation::Generation;
use ottla_protocol::types::NodeId;
use uuid::Uuid;

use super::MetadataDecodeError;
use super::frame::schema;
use super::register_broker::{
    GENERATION_TAG, VOTE_TAG, VoterPolicy, generation_tag, read_generation,
};

/// A change of a broker registration. `None` fields stay unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerRegistrationChangeRecord {
    pub broker_id: NodeId,
    /// The epoch of the registration that this changes; a record for another one is ignored.
    pub broker_epoch: BrokerEpoch,
    /// The new fenced state.
    pub fenced: Option<bool>,
    /// Whether it is shutting down.
    pub in_controlled_shutdown: Option<bool>,
    /// The new log directories.
    pub log_dirs: Option<Vec<Uuid>>,
    /// Whether it is to be a voter of the metadata partition.
    pub voter_policy: Option<VoterPolicy>,
    /// The new generation of its first log directory.
    pub generation: Option<Generation>,
}

schema!(BrokerRegistrationChangeRecord, key 17, reads 0..=3, writes 2);

const FENCED_TAG: u32 = 0;
const IN_CONTROLLED_SHUTDOWN_TAG: u32 = 1;
const LOG_DIRS_TAG: u32 = 2;

impl BrokerRegistrationChangeRecord {
    /// A record that changes nothing yet.
    pub(crate) fn unchanged(broker_id: NodeId, broker_epoch: BrokerEpoch) -> Self {
        Self {
            broker_id,
            broker_epoch,
            fenced: None,
            in_controlled_shutdown: None,
            log_dirs: None,
            voter_policy: None,
            generation: None,
        }
    }

    pub(super) fn size_bytes_max(&self) -> usize {
        70 + 16 * self.log_dirs.as_ref().map_or(0, Vec::len)
    }

    pub(super) fn write(&self, to: &mut FieldWriter) {
        to.i32(self.broker_id.0);
        to.i64(self.broker_epoch.0);
        let mut tags = Vec::new();
        if let Some(fenced) = self.fenced {
            tags.push((FENCED_TAG, tag_bytes(|to| to.i8(change_code(fenced)))));
        }
        if let Some(leaving) = self.in_controlled_shutdown {
            tags.push((
                IN_CONTROLLED_SHUTDOWN_TAG,
                tag_bytes(|to| to.i8(change_code(leaving))),
            ));
        }
        if let Some(ids) = &self.log_dirs {
            let bytes = tag_bytes(|to| to.array(ids, |to, id| to.uuid(*id)));
            tags.push((LOG_DIRS_TAG, bytes));
        }
        if let Some(vote) = self.voter_policy {
            tags.push((VOTE_TAG, tag_bytes(|to| to.i8(vote.code()))));
        }
        tags.extend(self.generation.map(generation_tag));
        to.tags(&tags);
    }

    pub(super) fn read(_: u32, from: &mut FieldReader<'_>) -> Result<Self, MetadataDecodeError> {
        let mut record = Self::unchanged(NodeId(from.i32()?), BrokerEpoch(from.i64()?));
        from.tags(|tag, from| {
            match tag {
                FENCED_TAG => record.fenced = change_of(from.i8()?),
                IN_CONTROLLED_SHUTDOWN_TAG => record.in_controlled_shutdown = change_of(from.i8()?),
                LOG_DIRS_TAG => record.log_dirs = Some(from.array(16, |from| from.uuid())?),
                VOTE_TAG => record.voter_policy = Some(VoterPolicy::from_code(from.i8()?)),
                GENERATION_TAG => record.generation = Some(read_generation(from)?),
                _ => {}
            }
            Ok(())
        })?;
        Ok(record)
    }
}

fn change_code(value: bool) -> i8 {
    if value { 1 } else { -1 }
}

fn change_of(code: i8) -> Option<bool> {
    match code {
        1.. => Some(true),
        0 => None,
        _ => Some(false),
    }
}
