//! The batches of one transaction: the copies of due records for the target, and the dead letters.

use std::collections::BTreeMap;

use ottla_protocol::Offset;
use ottla_protocol::records::{BatchBuilder, Compression, RecordView};
use ottla_share::batches::FailureKind;
use ottla_share::dead_letter as letter;

use crate::function::resume::{HEADER, SourceStamp};
use crate::intake::RECORD_OVERHEAD_BYTES;
use crate::placement::TargetPartitions;
use crate::repeats::ResultWriter;
use crate::retry::{ATTEMPT, RETURN_TO, RetryPolicy};

/// Where the records of one partition go.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Routes {
    pub source: String,
    /// As text.
    pub source_id: String,
    pub partition: usize,
    pub target: RoutedTopic,
    pub dead: Option<RoutedTopic>,
    /// The group that the dead letters belong to.
    pub group: String,
    pub retry: Option<RetryPolicy>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RoutedTopic {
    pub name: String,
    pub partitions: TargetPartitions,
}

/// A record that is due.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DueRecord {
    pub offset: Offset,
    pub timestamp: i64,
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
    pub headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    /// That of its batch.
    pub compression: Compression,
}

/// The records for one partition.
#[derive(Debug)]
pub struct OutputBatch {
    pub builder: BatchBuilder,
    /// The offset of each record in the source.
    pub offsets: Vec<Offset>,
    pub has_dead_letters: bool,
}

#[derive(Debug)]
pub struct Output {
    compression: Compression,
    /// By topic and partition.
    pub batches: BTreeMap<(String, usize), OutputBatch>,
}

impl DueRecord {
    pub fn copy_of(record: &RecordView<'_>) -> DueRecord {
        let headers = record
            .headers()
            .map(|(name, value)| (name.to_vec(), value.map(<[u8]>::to_vec)));
        DueRecord {
            offset: record.offset,
            timestamp: record.timestamp,
            key: record.key.map(<[u8]>::to_vec),
            value: record.value.map(<[u8]>::to_vec),
            headers: headers.collect(),
            compression: record.compression,
        }
    }

    /// At least the size of its copy in a batch.
    pub fn size_of(record: &RecordView<'_>) -> usize {
        record.size_bytes() + RECORD_OVERHEAD_BYTES
    }

    pub fn stamp(&self) -> SourceStamp {
        let parts = [self.key.as_deref(), self.value.as_deref()];
        SourceStamp::of_parts(self.offset, self.timestamp, parts)
    }

    fn header(&self, name: &str) -> Option<&str> {
        let (_, value) = self.headers.iter().rfind(|it| it.0 == name.as_bytes())?;
        str::from_utf8(value.as_ref()?).ok()
    }

    fn failures(&self) -> i64 {
        self.header(ATTEMPT)
            .and_then(|it| it.parse().ok())
            .unwrap_or(0)
    }
}

impl Routes {
    pub fn partition_in(&self, topic: &RoutedTopic, record: &DueRecord) -> usize {
        topic
            .partitions
            .for_same_key(record.key.as_deref(), self.partition)
    }

    /// Whether the record goes to the dead-letter topic without an attempt to forward it.
    pub fn is_exhausted(&self, record: &DueRecord) -> bool {
        self.retry
            .is_some_and(|it| it.is_exhausted(record.failures()))
    }
}

/// The codec for the copies of records that had these codecs. A producer that compresses leaves small batches uncompressed.
pub fn codec_for_copies(codecs: impl IntoIterator<Item = Compression>) -> Compression {
    let compressed = codecs.into_iter().find(|it| *it != Compression::None);
    compressed.unwrap_or(Compression::None)
}

impl Output {
    pub fn new(compression: Compression) -> Output {
        Output {
            compression,
            batches: BTreeMap::new(),
        }
    }

    /// There is a `writer` if the copy reaches a stateful function.
    pub fn add_copy(&mut self, routes: &Routes, record: &DueRecord, writer: Option<&ResultWriter>) {
        let stamp = writer.map(|it| it.text_for(record.stamp()));
        let mut headers =
            Vec::from_iter(record.headers.iter().map(|it| (&it.0[..], it.1.as_deref())));
        if let Some(stamp) = &stamp {
            headers.retain(|it| it.0 != HEADER.as_bytes());
            headers.push((HEADER.as_bytes(), Some(stamp.as_bytes())));
        }
        self.add(routes, &routes.target, record, record.timestamp, &headers);
    }

    /// `rejection` is the target's error. Without one, the record has used up its attempts.
    pub fn add_dead_letter(
        &mut self,
        routes: &Routes,
        dead: &RoutedTopic,
        record: &DueRecord,
        rejection: Option<&str>,
        now_ms: i64,
    ) {
        let (cause, reason) = match rejection {
            Some(error) => (FailureKind::Rejected, error),
            None => (
                FailureKind::Released,
                record
                    .header(letter::REASON)
                    .unwrap_or(letter::DELIVERY_LIMIT_MESSAGE),
            ),
        };
        let own = letter::LetterHeaders {
            topic: &routes.source,
            partition: &routes.partition,
            offset: record.offset,
            group: &routes.group,
            delivery_count: record.failures().max(1),
            cause,
            reason,
            source: &format!("{}:0", routes.source_id),
        };
        let mut added = Vec::from(own.entries());
        added.push((RETURN_TO, routes.target.name.clone()));
        let kept = record
            .headers
            .iter()
            .filter(|it| !added.iter().any(|(name, _)| it.0 == name.as_bytes()));
        let kept = kept.map(|it| (&it.0[..], it.1.as_deref()));
        let headers = Vec::from_iter(
            kept.chain(
                added
                    .iter()
                    .map(|it| (it.0.as_bytes(), Some(it.1.as_bytes()))),
            ),
        );
        self.add(routes, dead, record, now_ms, &headers)
            .has_dead_letters = true;
    }

    fn add(
        &mut self,
        routes: &Routes,
        topic: &RoutedTopic,
        record: &DueRecord,
        timestamp: i64,
        headers: &[(&[u8], Option<&[u8]>)],
    ) -> &mut OutputBatch {
        let partition = routes.partition_in(topic, record);
        let batch = self
            .batches
            .entry((topic.name.clone(), partition))
            .or_insert_with(|| OutputBatch {
                builder: BatchBuilder::new(self.compression),
                offsets: Vec::new(),
                has_dead_letters: false,
            });
        batch.builder.push_with(
            timestamp,
            record.key.as_deref(),
            record.value.as_deref(),
            headers,
        );
        batch.offsets.push(record.offset);
        batch
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic(name: &str, partitions: usize) -> RoutedTopic {
        RoutedTopic {
            name: name.to_owned(),
            partitions: TargetPartitions {
                count: partitions,
                base: None,
            },
        }
    }

    fn routes(partitions: usize) -> Routes {
        Routes {
            source: "retry".to_owned(),
            source_id: "id".to_owned(),
            partition: 5,
            target: topic("again", partitions),
            dead: Some(topic("dead", 1)),
            group: "billing".to_owned(),
            retry: Some(RetryPolicy {
                attempts: 2,
                backoff_ms: 0,
                backoff_max_ms: 0,
            }),
        }
    }

    #[test]
    fn a_dead_letter_has_each_header_once_and_keeps_the_consumers_reason() {
        let headers = [
            (ATTEMPT, "2"),
            (letter::REASON, "timeout"),
            (letter::GROUP, "other"),
        ];
        let headers = headers
            .map(|(name, value)| (name.into(), Some(value.into())))
            .into();
        let (record, routes) = (
            DueRecord {
                offset: Offset(9),
                timestamp: 1,
                key: None,
                value: None,
                headers,
                compression: Compression::None,
            },
            routes(6),
        );
        assert!(routes.is_exhausted(&record));
        let mut output = Output::new(Compression::None);
        output.add_dead_letter(&routes, &topic("dead", 1), &record, None, 77);
        let batch = output
            .batches
            .remove(&("dead".to_owned(), 0))
            .unwrap()
            .builder
            .build()
            .unwrap();
        let written = batch.records(1 << 20).unwrap().next().unwrap().unwrap();
        let values = |name: &str| {
            Vec::from_iter(
                written
                    .headers
                    .iter()
                    .filter(|it| it.key == name.as_bytes())
                    .flat_map(|it| it.value.clone()),
            )
        };
        assert_eq!(values(letter::REASON), ["timeout"]);
        assert_eq!(values(letter::GROUP), ["billing"]);
        assert_eq!(values(RETURN_TO), ["again"]);
    }
}
