//! The *embedded protocol* of classic consumers: what they send when they join, and what they get
//! when they sync. Nothing in it is flexible.
//!
//! | subscription | type | versions |
//! |---|---|---|
//! | version | int16 | |
//! | topics | array of string | all |
//! | user data | nullable bytes | all |
//! | owned partitions | array of topic and array of int32 | 1 and later |
//! | generation | int32 | 2 and later |
//! | rack | nullable string | 3 and later |
//!
//! | assignment | type |
//! |---|---|
//! | version | int16 |
//! | partitions | array of topic and array of int32 |
//! | user data | nullable bytes |
//!
//! Later versions only add fields at the end, which are skipped.

use std::collections::BTreeSet;

use bytes::Bytes;
use ottla_protocol::fields::{FieldError, FieldReader, FieldWriter};

use super::assignment::{PartitionSet, group_by_key};
use super::topics::TopicCatalog;

/// The protocol type of consumers: the only members whose metadata the coordinator parses.
pub const CONSUMER_PROTOCOL_TYPE: &str = "consumer";

const VERSION_MAX: i16 = 3;

/// A `ConsumerProtocolSubscription`. Partitions that do not exist are left out.
#[derive(Debug)]
pub(crate) struct EmbeddedSubscription {
    pub(crate) topics: BTreeSet<String>,
    pub(crate) owned: PartitionSet,
    pub(crate) rack: Option<String>,
}

/// A `ConsumerProtocolAssignment`. Partitions that do not exist are left out.
#[derive(Debug, Default)]
pub(crate) struct EmbeddedAssignment {
    pub(crate) partitions: PartitionSet,
    pub(crate) has_user_data: bool,
}

/// The topics of a subscription: all that a classic group needs of it.
pub fn subscribed_topics(metadata: &[u8]) -> Result<BTreeSet<String>, FieldError> {
    let mut from = FieldReader::new(metadata);
    let _version = from.i16()?;
    read_topics(&mut from)
}

impl EmbeddedSubscription {
    pub(crate) fn read(metadata: &[u8], catalog: &TopicCatalog) -> Result<Self, FieldError> {
        let mut from = FieldReader::new(metadata);
        let version = read_version(&mut from)?;
        let mut subscription = Self {
            topics: read_topics(&mut from)?,
            owned: PartitionSet::new(),
            rack: None,
        };
        if version >= 1 {
            subscription.owned = read_partitions(&mut from, catalog)?;
        }
        if version >= 2 {
            let _generation = from.i32()?;
        }
        if version >= 3 {
            subscription.rack = from.old_nullable_string()?.filter(|it| !it.is_empty());
        }
        Ok(subscription)
    }
}

impl EmbeddedAssignment {
    /// No bytes at all are an empty assignment: the leader did not name the member.
    pub(crate) fn read(assignment: &[u8], catalog: &TopicCatalog) -> Result<Self, FieldError> {
        if assignment.is_empty() {
            return Ok(Self::default());
        }
        let mut from = FieldReader::new(assignment);
        read_version(&mut from)?;
        Ok(Self {
            partitions: read_partitions(&mut from, catalog)?,
            has_user_data: from.old_nullable_bytes()?.is_some_and(|it| !it.is_empty()),
        })
    }
}

/// The assignment for a member, in the version of its subscription.
pub(crate) fn write_assignment(
    partitions: &PartitionSet,
    subscription: &[u8],
    catalog: &TopicCatalog,
) -> Bytes {
    let version = read_version(&mut FieldReader::new(subscription)).unwrap_or(0);
    let topics = group_by_key(partitions).into_iter();
    let topics: Vec<(&str, Vec<i32>)> = topics
        .filter_map(|(id, numbers)| Some((&*catalog.by_id(id)?.name, numbers)))
        .collect();
    let mut to = FieldWriter::with_capacity(64);
    to.i16(version.min(VERSION_MAX));
    to.old_array(&topics, |to, (name, numbers)| {
        to.old_string(name);
        to.old_array(numbers, |to, number| to.i32(*number));
    });
    // No user data.
    to.i32(-1);
    to.into_bytes().into()
}

fn read_version(from: &mut FieldReader<'_>) -> Result<i16, FieldError> {
    Some(from.i16()?)
        .filter(|version| *version >= 0)
        .ok_or(FieldError::Negative)
}

/// Reads the user data too, which is skipped.
fn read_topics(from: &mut FieldReader<'_>) -> Result<BTreeSet<String>, FieldError> {
    let topics = from.old_array(2, |from| from.old_string())?;
    from.old_nullable_bytes()?;
    Ok(topics.into_iter().collect())
}

fn read_partitions(
    from: &mut FieldReader<'_>,
    catalog: &TopicCatalog,
) -> Result<PartitionSet, FieldError> {
    let mut partitions = PartitionSet::new();
    from.old_array(6, |from| {
        let topic = catalog.by_name(&from.old_string()?);
        let numbers = from.old_array(4, FieldReader::i32)?;
        if let Some(topic) = topic {
            let numbers = numbers.into_iter();
            let existing = numbers.filter(|number| (0..topic.partition_count).contains(number));
            partitions.extend(existing.map(|number| (topic.id, number)));
        }
        Ok(())
    })?;
    Ok(partitions)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topics(metadata: &[u8]) -> Option<Vec<String>> {
        let topics = subscribed_topics(metadata).ok()?;
        Some(topics.into_iter().collect())
    }

    #[test]
    fn topics_are_read_from_any_version() {
        let named = [
            0, 0, 0, 0, 0, 2, 0, 1, b'b', 0, 1, b'a', 0xff, 0xff, 0xff, 0xff,
        ];
        assert_eq!(topics(&named), Some(vec!["a".to_owned(), "b".to_owned()]));
        let mut later = named;
        later[1] = 3;
        let mut later = later.to_vec();
        later.extend([0, 0, 0, 0, 0, 0, 0, 5, 0xff, 0xff]);
        assert_eq!(topics(&later), topics(&named));
        assert_eq!(topics(&[0, 1, 0, 0, 0, 0, 0, 0, 0, 1, 9]), Some(vec![]));
    }

    #[test]
    fn an_invalid_subscription_is_an_error() {
        for metadata in [
            &[][..],
            &[0],
            &[0, 0, 0, 0, 0, 1, 0, 5, b'a'],
            &[0, 0, 0xff, 0xff, 0xff, 0xff],
            &[0, 0, 0x7f, 0xff, 0xff, 0xff, 0, 0],
            &[0, 0, 0, 0, 0, 0],
        ] {
            assert_eq!(topics(metadata), None, "{metadata:?}");
        }
    }
}
