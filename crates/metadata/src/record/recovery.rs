//! `RecoveryRecord` (10007), which Kafka does not have. It is written with every decision of a disaster recovery, so that
//! an older program stops instead of skipping the decision.
//!
//! | field | type |
//! |---|---|
//! | RevokedDirectories | array of uuid |
//! | CopiedAt | int64, 0 if the record does not mark a copy |

use ottla_protocol::BrokerEpoch;
use ottla_protocol::fields::{FieldReader, FieldWriter};
use uuid::Uuid;

use super::MetadataDecodeError;
use super::frame::schema;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoveryRecord {
    /// Log directories that an operator has declared lost. They can never join the cluster again.
    pub revoked_directories: Vec<Uuid>,
    /// Registrations with a lower epoch belong to the cluster from which this one was copied.
    pub copied_at: BrokerEpoch,
}

schema!(RecoveryRecord, key 10_007, reads 0..=0, writes 0);

impl Default for RecoveryRecord {
    fn default() -> Self {
        Self {
            revoked_directories: Vec::new(),
            copied_at: BrokerEpoch(0),
        }
    }
}

impl RecoveryRecord {
    pub(super) fn size_bytes_max(&self) -> usize {
        24 + 16 * self.revoked_directories.len()
    }

    pub(super) fn write(&self, to: &mut FieldWriter) {
        to.array(&self.revoked_directories, |to, id| to.uuid(*id));
        to.i64(self.copied_at.0);
        to.tags(&[]);
    }

    pub(super) fn read(_: u32, from: &mut FieldReader<'_>) -> Result<Self, MetadataDecodeError> {
        let record = Self {
            revoked_directories: from.array(16, |from| from.uuid())?,
            copied_at: BrokerEpoch(from.i64()?),
        };
        from.skip_tags()?;
        Ok(record)
    }
}
