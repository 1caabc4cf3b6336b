//! What the records of share groups (KIP-932) have beside the fields in `modern.rs`.
//!
//! | record | fields |
//! |---|---|
//! | member (10) | topics |
//! | group epoch (11) | int32 epoch, int64 metadata hash |
//! | units (13, 14) | array of topic id and partitions |
//! | state partitions (15) | arrays of initializing and of initialized topics: id, name, partitions; array of deleting topics: id, name |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_protocol::fields::{FieldError, FieldReader, FieldWriter};
use ottla_protocol::types::TopicId;

use super::modern::{read_by_key, read_strings, write_by_key, write_strings};
use super::{GroupEpochValue, GroupRecord, MemberValue, ModernRecord, ModernSchema};
use crate::common::assignment::TopicIdPartition;
use crate::common::subscriptions::Subscription;

const TOPIC_BYTES_MIN: usize = 18;

/// Stands for share groups in what they have in common with the other types.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShareProtocol;

/// The partitions for which the share coordinators have a state of the group, or may have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatePartitions {
    pub initializing: BTreeMap<TopicId, NamedPartitions>,
    /// Only these are assigned.
    pub initialized: BTreeMap<TopicId, NamedPartitions>,
    /// With their names.
    pub deleting: BTreeMap<TopicId, String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NamedPartitions {
    pub topic: String,
    pub partitions: BTreeSet<i32>,
}

impl StatePartitions {
    pub(crate) fn forget(&mut self, topic_id: TopicId) {
        self.initializing.remove(&topic_id);
        self.initialized.remove(&topic_id);
        self.deleting.remove(&topic_id);
    }
}

impl ModernSchema for ShareProtocol {
    const TYPES: [i16; 6] = [11, 10, 12, 13, 14, 15];
    const STABLE_STATE: i8 = 0;
    const IS_EXCLUSIVE: bool = false;

    type Unit = TopicIdPartition;
    type EpochDetails = ();
    type MemberDetails = ();
    type SourceKey = ();
    type Source = StatePartitions;

    fn wrap(group_id: String, record: ModernRecord<Self>) -> GroupRecord {
        GroupRecord::Share { group_id, record }
    }

    fn write_epoch(value: &GroupEpochValue<Self>, to: &mut FieldWriter) {
        to.i32(value.epoch);
        to.i64(value.metadata_hash);
        to.tags(&[]);
    }

    fn read_epoch(from: &mut FieldReader<'_>) -> Result<GroupEpochValue<Self>, FieldError> {
        let value = GroupEpochValue {
            epoch: from.i32()?,
            metadata_hash: from.i64()?,
            details: (),
        };
        from.skip_tags()?;
        Ok(value)
    }

    fn write_member(value: &MemberValue<Self>, to: &mut FieldWriter) {
        write_strings(&value.subscription.topics, to);
        to.tags(&[]);
    }

    fn read_member(
        value: &mut MemberValue<Self>,
        from: &mut FieldReader<'_>,
    ) -> Result<(), FieldError> {
        value.subscription = Arc::new(Subscription {
            topics: read_strings(from)?,
            pattern: String::new(),
        });
        from.skip_tags()
    }

    fn write_units(units: &[(&Self::Unit, Option<i32>)], to: &mut FieldWriter) {
        let without_epochs: Vec<_> = units.iter().map(|(unit, _)| (*unit, None)).collect();
        write_by_key(&without_epochs, to, |to, topic_id| to.uuid(topic_id.0));
    }

    fn read_units(
        default_epoch: i32,
        from: &mut FieldReader<'_>,
    ) -> Result<BTreeMap<Self::Unit, i32>, FieldError> {
        read_by_key(default_epoch, from, |from| from.uuid().map(TopicId))
    }

    fn write_source_key((): &(), _: &mut FieldWriter) {}

    fn read_source_key(_: &mut FieldReader<'_>) -> Result<(), FieldError> {
        Ok(())
    }

    fn write_source(value: &StatePartitions, to: &mut FieldWriter) {
        for topics in [&value.initializing, &value.initialized] {
            to.array(&Vec::from_iter(topics), |to, (id, named)| {
                to.uuid(id.0);
                to.string(&named.topic);
                to.array(&Vec::from_iter(&named.partitions), |to, it| to.i32(**it));
                to.tags(&[]);
            });
        }
        to.array(&Vec::from_iter(&value.deleting), |to, (id, name)| {
            to.uuid(id.0);
            to.string(name);
            to.tags(&[]);
        });
        to.tags(&[]);
    }

    fn read_source(from: &mut FieldReader<'_>) -> Result<StatePartitions, FieldError> {
        let named = |topic, from: &mut FieldReader<'_>| {
            let partitions = from.array(4, FieldReader::i32)?.into_iter().collect();
            Ok(NamedPartitions { topic, partitions })
        };
        let value = StatePartitions {
            initializing: read_topics(from, named)?,
            initialized: read_topics(from, named)?,
            deleting: read_topics(from, |name, _| Ok(name))?,
        };
        from.skip_tags()?;
        Ok(value)
    }
}

/// `read_rest` gets the name, and reads the fields after it.
fn read_topics<T>(
    from: &mut FieldReader<'_>,
    read_rest: impl Fn(String, &mut FieldReader<'_>) -> Result<T, FieldError>,
) -> Result<BTreeMap<TopicId, T>, FieldError> {
    let topics = from.array(TOPIC_BYTES_MIN, |from| {
        let topic = (TopicId(from.uuid()?), read_rest(from.string()?, from)?);
        from.skip_tags()?;
        Ok(topic)
    })?;
    Ok(topics.into_iter().collect())
}
