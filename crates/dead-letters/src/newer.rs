//! Finds out whether the key of a dead letter has a newer record. A redrive would then bring an old value back.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher};

use ottla_client::{Client, OffsetSpec, TopicPartition};
use ottla_protocol::Offset;

use crate::error::LetterError;
use crate::reader::{PartitionReader, if_exists, offset_of};

/// The most keys that one redrive watches. Each takes about 50 bytes.
const KEYS_MAX: usize = 1 << 20;

/// The newest record of a key in one partition.
#[derive(Clone, Copy, Debug)]
pub struct NewestRecord {
    pub offset: Offset,
    pub timestamp: i64,
}

/// The newest records of some keys, as far as their partitions have been read.
#[derive(Default)]
pub struct WatchedKeys {
    partitions: BTreeMap<TopicPartition, WatchedPartition>,
    count: usize,
}

struct WatchedPartition {
    /// Where the next reading begins.
    next: Offset,
    /// By the hash of the key.
    newest: BTreeMap<u64, Option<NewestRecord>>,
}

fn hash_of(key: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(key);
    hasher.finish()
}

impl WatchedKeys {
    /// An offset below which the partition has no record with this timestamp or a later one, and will never have one.
    ///
    /// # Errors
    /// The partition's offsets cannot be looked up.
    pub async fn offset_at(
        client: &Client,
        partition: &TopicPartition,
        timestamp: i64,
    ) -> Result<Offset, LetterError> {
        let end = offset_of(client, partition, OffsetSpec::Latest).await?;
        let found = offset_of(client, partition, OffsetSpec::Timestamp(timestamp.max(0))).await?;
        Ok(if found < Offset::ZERO {
            end
        } else {
            found.min(end)
        })
    }

    /// Has the next [`read_before`](Self::read_before) look for a key from this offset on.
    ///
    /// # Errors
    /// There are too many keys.
    pub fn watch(
        &mut self,
        partition: TopicPartition,
        key: &[u8],
        from: Offset,
    ) -> Result<(), LetterError> {
        let watched = self
            .partitions
            .entry(partition)
            .or_insert(WatchedPartition {
                next: from,
                newest: BTreeMap::new(),
            });
        watched.next = watched.next.min(from);
        self.count += usize::from(watched.newest.insert(hash_of(key), None).is_none());
        if self.count > KEYS_MAX {
            return Err(LetterError::Usage(format!(
                "the dead letters have more than {KEYS_MAX} keys to compare with a compacted topic: redrive them in \
                 parts with --limit"
            )));
        }
        Ok(())
    }

    /// Reads what has been written since the last call, up to `end_max` if there is one. Returns false if the partitions
    /// cannot be read that far yet.
    ///
    /// # Errors
    /// A partition cannot be read.
    pub async fn read_before(
        &mut self,
        client: &Client,
        end_max: Option<Offset>,
    ) -> Result<bool, LetterError> {
        let mut is_complete = true;
        for (partition, watched) in &mut self.partitions {
            let topic = if_exists(client.admin().describe_topic(&partition.topic).await)?;
            if topic.is_none_or(|it| it.partitions.len() <= partition.partition as usize) {
                continue;
            }
            let end = offset_of(client, partition, OffsetSpec::Latest).await?;
            is_complete &= end_max.is_none_or(|it| it <= end);
            let end = end_max.map_or(end, |it| it.min(end));
            let mut reader = PartitionReader::new(client, partition.clone(), watched.next);
            while let Some(record) = reader.next_before(end).await? {
                if let Some(newest) = record
                    .key
                    .and_then(|it| watched.newest.get_mut(&hash_of(&it)))
                {
                    *newest = Some(NewestRecord {
                        offset: record.offset,
                        timestamp: record.timestamp,
                    });
                }
            }
            watched.next = watched.next.max(end);
        }
        Ok(is_complete)
    }

    pub fn newest(&self, partition: &TopicPartition, key: &[u8]) -> Option<NewestRecord> {
        *self.partitions.get(partition)?.newest.get(&hash_of(key))?
    }
}
