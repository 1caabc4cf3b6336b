//! What the records of consumer groups (KIP-848) have beside the fields in `modern.rs`.
//!
//! | record | fields |
//! |---|---|
//! | group epoch (3) | int32 epoch; int64 metadata hash in tag 0 |
//! | member (5) | topics, nullable regular expression, int32 rebalance timeout, nullable assignor; in tag 0 a nullable struct: int32 session timeout, protocols |
//! | units (7, 8) | array of topic id and partitions; assignment epochs in tag 0 |
//! | regular expression (16) | in the key: the expression; topics, int64 version, int64 timestamp |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_protocol::fields::{FieldError, FieldReader, FieldWriter, tag_bytes};
use ottla_protocol::types::TopicId;

use super::modern::{
    read_by_key, read_number_and_tag, read_strings, write_by_key, write_number_and_tag,
    write_strings,
};
use super::{GroupEpochValue, GroupRecord, MemberValue, ModernRecord, ModernSchema};
use crate::common::assignment::TopicIdPartition;
use crate::common::subscriptions::Subscription;
use crate::volatile::MemberProtocol;

/// Stands for consumer groups in what they share with streams groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConsumerProtocol;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsumerDetails {
    /// The assignor that the member prefers.
    pub assignor: Option<String>,
    /// Set if the member uses the classic protocol.
    pub classic: Option<ClassicMembership>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicMembership {
    pub session_timeout_ms: i32,
    /// In order of preference.
    pub protocols: Vec<MemberProtocol>,
}

/// The topics that a regular expression matched.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolvedPattern {
    pub topics: BTreeSet<String>,
    /// Kafka's version of the metadata that it was matched against; 0 from here, so that Kafka would
    /// match it again.
    pub version: i64,
    pub timestamp_ms: i64,
}

impl ModernSchema for ConsumerProtocol {
    const TYPES: [i16; 6] = [3, 5, 6, 7, 8, 16];
    const STABLE_STATE: i8 = 0;

    type Unit = TopicIdPartition;
    type EpochDetails = ();
    type MemberDetails = ConsumerDetails;
    type SourceKey = String;
    type Source = ResolvedPattern;

    fn wrap(group_id: String, record: ModernRecord<Self>) -> GroupRecord {
        GroupRecord::Consumer { group_id, record }
    }

    fn write_epoch(value: &GroupEpochValue<Self>, to: &mut FieldWriter) {
        write_number_and_tag((value.epoch, value.metadata_hash), to);
    }

    fn read_epoch(from: &mut FieldReader<'_>) -> Result<GroupEpochValue<Self>, FieldError> {
        let (epoch, metadata_hash) = read_number_and_tag(from)?;
        Ok(GroupEpochValue {
            epoch,
            metadata_hash,
            details: (),
        })
    }

    fn write_member(value: &MemberValue<Self>, to: &mut FieldWriter) {
        write_strings(&value.subscription.topics, to);
        to.string(&value.subscription.pattern);
        to.i32(value.rebalance_timeout_ms);
        to.nullable_string(value.details.assignor.as_deref());
        // A missing tag would not mean null, but a struct of defaults.
        let classic = tag_bytes(|to| {
            to.bool(value.details.classic.is_some());
            value.details.classic.iter().for_each(|it| it.write(to));
        });
        to.tags(&[(0, classic)]);
    }

    fn read_member(
        value: &mut MemberValue<Self>,
        from: &mut FieldReader<'_>,
    ) -> Result<(), FieldError> {
        value.subscription = Arc::new(Subscription {
            topics: read_strings(from)?,
            pattern: from.nullable_string()?.unwrap_or_default(),
        });
        value.rebalance_timeout_ms = from.i32()?;
        value.details.assignor = from.nullable_string()?;
        from.tags(|tag, from| {
            if tag == 0 && from.i8()? > 0 {
                value.details.classic = Some(ClassicMembership::read(from)?);
            }
            Ok(())
        })
    }

    fn write_units(units: &[(&Self::Unit, Option<i32>)], to: &mut FieldWriter) {
        write_by_key(units, to, |to, topic_id| to.uuid(topic_id.0));
    }

    fn read_units(
        default_epoch: i32,
        from: &mut FieldReader<'_>,
    ) -> Result<BTreeMap<Self::Unit, i32>, FieldError> {
        read_by_key(default_epoch, from, |from| from.uuid().map(TopicId))
    }

    fn write_source_key(pattern: &String, to: &mut FieldWriter) {
        to.old_string(pattern);
    }

    fn read_source_key(from: &mut FieldReader<'_>) -> Result<String, FieldError> {
        from.old_string()
    }

    fn write_source(value: &ResolvedPattern, to: &mut FieldWriter) {
        write_strings(&value.topics, to);
        to.i64(value.version);
        to.i64(value.timestamp_ms);
        to.tags(&[]);
    }

    fn read_source(from: &mut FieldReader<'_>) -> Result<ResolvedPattern, FieldError> {
        let value = ResolvedPattern {
            topics: read_strings(from)?,
            version: from.i64()?,
            timestamp_ms: from.i64()?,
        };
        from.skip_tags()?;
        Ok(value)
    }
}

impl ClassicMembership {
    fn write(&self, to: &mut FieldWriter) {
        to.i32(self.session_timeout_ms);
        to.array(&self.protocols, |to, protocol| {
            to.string(&protocol.name);
            to.bytes(&protocol.metadata);
            to.tags(&[]);
        });
        to.tags(&[]);
    }

    fn read(from: &mut FieldReader<'_>) -> Result<Self, FieldError> {
        let session_timeout_ms = from.i32()?;
        let protocols = from.array(3, |from| {
            let (name, metadata) = (from.string()?, from.bytes()?.into());
            from.skip_tags()?;
            Ok(MemberProtocol { name, metadata })
        })?;
        from.skip_tags()?;
        Ok(Self {
            session_timeout_ms,
            protocols,
        })
    }
}
