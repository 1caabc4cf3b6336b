//! The output of one transaction of a function, in batches that its topics accept.

use std::borrow::Cow;
use std::collections::BTreeMap;

use bytes::Bytes;
use ottla_protocol::Offset;
use ottla_protocol::records::{BatchBuilder, Compression, HEADER_LEN, Record, RecordHeader};
use ottla_share::batches::FailureKind;
use ottla_share::dead_letter as letter;

use super::frames::record_bytes;
use super::key_claims::{GuardedTopics, KeyClaims};
use crate::placement::TargetPartitions;
use crate::redriven::note_timestamp;
use crate::repeats::ResultWriter;

/// A lookup reads a whole batch.
const STATE_BATCH_BYTES: usize = 64 << 10;

/// A topic that the function writes to.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct OutputTopic {
    pub name: String,
    pub partitions: TargetPartitions,
    pub batch_bytes_max: usize,
    /// It is set if a function without state writes the topic, and its records reach a stateful function.
    pub writer: Option<ResultWriter>,
    /// By partition, the offset of the source below which it already has the results.
    pub written_below: BTreeMap<usize, Offset>,
}

/// Where the results of one partition go.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct FunctionRoutes {
    pub group: String,
    pub source: String,
    /// The topic that the records are read from, which is the source or the redrive topic.
    pub input: String,
    /// Its ID as text.
    pub input_id: String,
    /// When the function has read its position. Letters are written exactly once, so a second one about a record comes from a
    /// replay. This time keeps it from counting as a repetition of the first, which may have been discarded.
    pub opened_ms: i64,
    pub partition: usize,
    /// In the order of the function's definition.
    pub targets: Vec<OutputTopic>,
    pub dead: Option<OutputTopic>,
    /// It is set if the source or a topic that the results reach is compacted.
    pub guarded: Option<GuardedTopics>,
    /// Each result stays in the partition of its record, and is looked up later.
    pub is_stateful: bool,
}

#[derive(Debug)]
pub struct ResultBatch {
    pub builder: BatchBuilder,
    /// The offset in the source from which each record comes.
    pub offsets: Vec<Offset>,
}

#[derive(Debug, Default)]
pub struct FunctionOutput {
    /// By the index of the target, or `None` for dead letters, and by partition. The batches must be sent in order.
    pub batches: BTreeMap<(Option<usize>, usize), Vec<ResultBatch>>,
    pub bytes: usize,
    pub claims: KeyClaims,
    pub ends_with_tombstone: bool,
    /// That of the source's records.
    pub compression: Option<Compression>,
}

impl FunctionRoutes {
    /// # Panics
    /// There is no such topic.
    pub fn topic(&self, target: Option<usize>) -> &OutputTopic {
        target
            .map_or(self.dead.as_ref(), |it| self.targets.get(it))
            .expect("the output has only topics of the routes")
    }

    fn partition_in(&self, topic: &OutputTopic, key: Option<&Bytes>, original: &Record) -> usize {
        let is_same = key == original.key.as_ref();
        let key = key.map(|it| &it[..]);
        if self.is_stateful {
            self.partition
        } else if is_same {
            topic.partitions.for_same_key(key, self.partition)
        } else {
            topic.partitions.for_new_key(key, self.partition)
        }
    }
}

impl FunctionOutput {
    pub fn add_result(
        &mut self,
        routes: &FunctionRoutes,
        original: &Record,
        (target, result): (usize, &Record),
    ) {
        let mut result = Cow::Borrowed(result);
        if let Some(writer) = &routes.targets[target].writer {
            writer.stamp(original, result.to_mut());
        }
        self.add(routes, Some(target), original, &result);
    }

    /// # Panics
    /// The routes have no dead-letter topic.
    pub fn add_dead_letter(
        &mut self,
        routes: &FunctionRoutes,
        original: &Record,
        reason: &str,
        now_ms: i64,
    ) {
        let own = letter::LetterHeaders {
            topic: &routes.input,
            partition: &routes.partition,
            offset: original.offset,
            group: &routes.group,
            delivery_count: 1,
            cause: FailureKind::Rejected,
            reason,
            source: &format!("{}:{}", routes.input_id, routes.opened_ms),
        };
        let mut copy = original.clone();
        note_timestamp(&mut copy, &routes.input);
        copy.timestamp = now_ms;
        copy.headers
            .retain(|it| !letter::HEADERS.iter().any(|name| it.key == name.as_bytes()));
        copy.headers
            .extend(own.entries().map(|(name, value)| RecordHeader {
                key: name.into(),
                value: Some(value.into()),
            }));
        self.add(routes, None, original, &copy);
    }

    fn add(
        &mut self,
        routes: &FunctionRoutes,
        target: Option<usize>,
        original: &Record,
        record: &Record,
    ) {
        let (topic, bytes) = (routes.topic(target), record_bytes(record));
        let partition = routes.partition_in(topic, record.key.as_ref(), original);
        let written_below = topic.written_below.get(&partition);
        if written_below.is_some_and(|it| original.offset < *it) {
            return;
        }
        if let Some((topics, target)) = routes.guarded.as_ref().zip(target) {
            self.claims
                .add(topics, original, (target, partition), record);
        }
        // Data that cannot be compressed grows a little in a codec.
        let is_compressed = self.compression.is_some_and(|it| it != Compression::None);
        let growth = usize::from(is_compressed) * (topic.batch_bytes_max / 64 + 64);
        let (batches, room) = (
            self.batches.entry((target, partition)).or_default(),
            topic.batch_bytes_max.saturating_sub(HEADER_LEN + growth),
        );
        let wanted_bytes = if routes.is_stateful {
            room.min(STATE_BATCH_BYTES)
        } else {
            room
        };
        if batches
            .last()
            .is_none_or(|it| it.builder.uncompressed_size_bytes() + bytes > wanted_bytes)
        {
            // The producer of a large record may have compressed it too. All clients can read gzip.
            let compression = match self.compression.unwrap_or(Compression::None) {
                Compression::None if bytes > room => Compression::Gzip,
                codec => codec,
            };
            batches.push(ResultBatch {
                builder: BatchBuilder::new(compression),
                offsets: Vec::new(),
            });
        }
        let batch = batches.last_mut().expect("one has just been added");
        let headers = Vec::from_iter(
            record
                .headers
                .iter()
                .map(|it| (&it.key, it.value.as_deref())),
        );
        batch.builder.push_with(
            record.timestamp,
            record.key.as_deref(),
            record.value.as_deref(),
            &headers,
        );
        batch.offsets.push(original.offset);
        self.bytes += bytes;
        self.ends_with_tombstone = record.value.is_none();
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::partitioner::partition_for_key;

    use super::*;

    fn routes() -> FunctionRoutes {
        let topic = |count| OutputTopic {
            name: "out".to_owned(),
            partitions: TargetPartitions {
                count,
                base: (count == 60).then_some(60),
            },
            batch_bytes_max: 1000,
            writer: None,
            written_below: BTreeMap::new(),
        };
        FunctionRoutes {
            group: "ottla.job.f".to_owned(),
            source: "in".to_owned(),
            input: "in".to_owned(),
            input_id: "id".to_owned(),
            opened_ms: 0,
            partition: 59,
            targets: vec![topic(60), topic(40)],
            guarded: None,
            is_stateful: false,
            dead: Some(topic(1)),
        }
    }

    fn record(key: Option<&'static str>, bytes: usize) -> Record {
        let (key, value) = (key.map(Bytes::from), Some(vec![7; bytes].into()));
        Record {
            offset: Offset(9),
            timestamp: 1,
            key,
            value,
            headers: Vec::new(),
        }
    }

    #[test]
    fn a_result_keeps_its_partition_unless_its_key_or_the_number_of_partitions_differs() {
        let (routes, original) = (routes(), record(Some("k"), 1));
        let partition = |target: usize, key| {
            routes.partition_in(
                &routes.targets[target],
                record(key, 1).key.as_ref(),
                &original,
            )
        };
        assert_eq!(partition(0, Some("k")), 59);
        assert_eq!(partition(0, Some("other")), partition_for_key(b"other", 60));
        assert_eq!(partition(1, Some("k")), partition_for_key(b"k", 40));
        assert_eq!(partition(1, None), 19);
    }

    #[test]
    fn batches_fit_their_topic_and_a_large_record_is_compressed_by_itself() {
        let mut output = FunctionOutput::default();
        for bytes in [300, 300, 300, 5000, 10] {
            output.add_result(&routes(), &record(None, 1), (0, &record(None, bytes)));
        }
        let batches = output.batches.remove(&(Some(0), 59)).unwrap();
        assert_eq!(
            Vec::from_iter(batches.iter().map(|it| it.offsets.len())),
            [2, 1, 1, 1]
        );
        assert!(
            batches
                .into_iter()
                .all(|it| it.builder.build().unwrap().size_bytes() <= 1000)
        );
    }

    #[test]
    fn a_dead_letter_has_the_record_and_the_reason() {
        let mut output = FunctionOutput::default();
        output.add_dead_letter(&routes(), &record(Some("k"), 3), "no", 77);
        let batch = output
            .batches
            .remove(&(None, 0))
            .unwrap()
            .remove(0)
            .builder
            .build()
            .unwrap();
        let written = batch.records(1 << 20).unwrap().next().unwrap().unwrap();
        let header = |name: &str| {
            written
                .headers
                .iter()
                .find(|it| it.key == name.as_bytes())
                .unwrap()
                .value
                .clone()
                .unwrap()
        };
        assert_eq!(
            [letter::OFFSET, letter::GROUP, letter::REASON].map(header),
            ["9", "ottla.job.f", "no"]
        );
        assert_eq!(written.key.unwrap(), "k");
    }
}
