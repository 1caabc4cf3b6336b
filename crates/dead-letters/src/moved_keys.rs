//! Finds the other partitions of a topic in which the key of a dead letter can have a newer record.
//!
//! A doubling orders a parent before its children. So does a key's move to the partition that every partitioner now chooses.
//! Between any other partitions, timestamps decide, and a record whose timestamp is not known counts as the older one.

use std::collections::BTreeMap;

use ottla_client::consumer::KeyLayout;
use ottla_client::{Client, TopicPartition};
use ottla_protocol::Offset;
use ottla_protocol::partitioner::key_hashes;

use crate::error::LetterError;
use crate::newer::{NewestRecord, WatchedKeys};

/// A record as it was first written.
pub(crate) struct OriginalRecord<'a> {
    pub(crate) partition: &'a TopicPartition,
    pub(crate) key: &'a [u8],
    pub(crate) timestamp: Option<i64>,
}

#[derive(Default)]
pub(crate) struct MovedKeys {
    /// By topic.
    layouts: BTreeMap<String, KeyLayout>,
    /// By partition, the earliest timestamp from which it is watched, and the offset of that time.
    starts: BTreeMap<TopicPartition, (i64, Offset)>,
}

impl MovedKeys {
    /// Has `watched` look for the key in the other partitions. The topic must exist.
    pub(crate) async fn watch(
        &mut self,
        client: &Client,
        record: &OriginalRecord<'_>,
        watched: &mut WatchedKeys,
    ) -> Result<(), LetterError> {
        let topic = &*record.partition.topic;
        if !self.layouts.contains_key(topic) {
            let first = TopicPartition::new(topic, 0);
            let layout = client.key_layout(&first).await;
            let layout = layout.map_err(LetterError::failed)?;
            if !layout.held_partitions.is_empty() {
                return Err(LetterError::failed(format!(
                    "topic {topic} is growing, so its newest records cannot be compared with the dead letters yet: try again \
                     when `ottla topic describe {topic}` shows no held partitions"
                )));
            }
            self.layouts.insert(topic.to_owned(), layout);
        }
        for (partition, newer_from) in self.places(record) {
            let from = match (newer_from, self.starts.get(&partition)) {
                (None, _) => Offset::ZERO,
                (Some(timestamp), Some(&(earliest, offset))) if earliest <= timestamp => offset,
                (Some(timestamp), _) => {
                    let offset = WatchedKeys::offset_at(client, &partition, timestamp).await?;
                    self.starts.insert(partition.clone(), (timestamp, offset));
                    offset
                }
            };
            watched.watch(partition, record.key, from)?;
        }
        Ok(())
    }

    /// A newer record that `watched` has found in another partition.
    pub(crate) fn newer(
        &self,
        record: &OriginalRecord<'_>,
        watched: &WatchedKeys,
    ) -> Option<(TopicPartition, NewestRecord)> {
        let mut places = self.places(record).into_iter();
        places.find_map(|(partition, newer_from)| {
            let newest = watched.newest(&partition, record.key)?;
            let is_newer = newer_from.is_none_or(|it| newest.timestamp >= it);
            is_newer.then_some((partition, newest))
        })
    }

    /// Each partition comes with the timestamp from which its records are newer, unless all of them are.
    fn places(&self, record: &OriginalRecord<'_>) -> Vec<(TopicPartition, Option<i64>)> {
        let (topic, own) = (&record.partition.topic, record.partition.partition);
        let Some(layout) = self.layouts.get(&**topic) else {
            return Vec::new();
        };
        let (counts, partitions) = (&layout.order.counts, layout.order.partitions);
        let homes = key_hashes(record.key).map(|it| (it as usize % partitions.max(1)) as i32);
        let others = (0..).take(partitions).filter(|it| {
            let may_have_key = layout.may_have_moved_keys || homes.contains(it);
            may_have_key && *it != own && !counts.is_ancestor(*it, own)
        });
        let place = |number| {
            let is_later =
                counts.is_ancestor(own, number) || !homes.contains(&own) && homes.contains(&number);
            let newer_from = record.timestamp.filter(|_| !is_later);
            (TopicPartition::new(topic.clone(), number), newer_from)
        };
        others.map(place).collect()
    }
}
