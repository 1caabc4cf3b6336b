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
pub(crate) struct NewestRecord {
    pub(crate) offset: Offset,
    pub(crate) timestamp: i64,
}

#[derive(Default)]
pub(crate) struct WatchedKeys {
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
    /// Has the next [`read`](Self::read) look for a key from this offset on.
    pub(crate) fn watch(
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

    /// Reads what has been written since the last call.
    pub(crate) async fn read(
        &mut self,
        client: &Client,
        decompressed_bytes_max: usize,
    ) -> Result<(), LetterError> {
        for (partition, watched) in &mut self.partitions {
            let topic = if_exists(client.admin().describe_topic(&partition.topic).await)?;
            if topic.is_none_or(|it| it.partitions.len() <= partition.partition as usize) {
                continue;
            }
            let end = offset_of(client, partition, OffsetSpec::Latest).await?;
            let mut reader = PartitionReader::new(
                client,
                partition.clone(),
                watched.next,
                decompressed_bytes_max,
            );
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
        Ok(())
    }

    pub(crate) fn newest(&self, partition: &TopicPartition, key: &[u8]) -> Option<NewestRecord> {
        *self.partitions.get(partition)?.newest.get(&hash_of(key))?
    }
}
