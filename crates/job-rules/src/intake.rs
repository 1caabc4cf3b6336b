//! Carries out the command headers of a batch that is about to be appended to a waiting topic, or to a topic with expected
//! offsets.
//!
//! A delay becomes the record's timestamp, so that its due time never changes with a config. The commands are removed,
//! because a consumer that produces the record again would otherwise repeat them.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use ottla_protocol::Offset;
use ottla_protocol::partitioner::partition_for_key;
use ottla_protocol::records::commands::{DELAY, EXPECTED_KEY_OFFSET, EXPECTED_OFFSET};
use ottla_protocol::records::{
    Batch, BatchBuilder, BatchHeader, CheckError, CheckedBatch, RECORD_ERRORS_MAX, RecordError,
    RecordView,
};

use crate::retry::{ATTEMPT, ATTEMPT_OWNER, ORIGINAL_TIMESTAMP, RetryPolicy};

/// A batch is rewritten in memory, and a job reads its records from there.
const DECOMPRESSED_BYTES_MAX: usize = 64 << 20;
/// The most that a record takes beside its key, value and headers.
pub(crate) const RECORD_OVERHEAD_BYTES: usize = 32;
const HEADERS_MAX: usize = 10_000;

/// What a topic does with the records of one partition.
#[derive(Clone, Copy, Debug)]
pub struct IntakeRules<'a> {
    pub now_ms: i64,
    pub delay_max_ms: i64,
    pub retry: Option<RetryPolicy>,
    /// The value of [`ATTEMPT_OWNER`] for a retry topic.
    pub attempt_owner: &'a str,
    /// The partition and the number of partitions, if all records of a key must be in the same partition.
    pub keyed_partition: Option<(usize, usize)>,
    pub random: u64,
}

/// A condition for appending a batch.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ExpectedOffset {
    pub batch_index: i32,
    /// `None` stands for any record.
    pub key: Option<Vec<u8>>,
    /// No such record may come after this offset.
    pub offset: Offset,
}

/// What becomes of one record.
#[derive(Default)]
struct RecordChange {
    due_ms: Option<i64>,
    /// For a retry.
    failures: Option<i64>,
    expected: Option<Offset>,
    expected_of_key: Option<Offset>,
}

enum RecordProblem {
    Invalid(String),
    TooLate(String),
}

impl IntakeRules<'_> {
    /// Returns the batch to append, and the conditions for appending it.
    ///
    /// # Errors
    /// Records are rejected, or the batch is too large to be rewritten.
    pub fn apply(
        &self,
        batch: CheckedBatch,
    ) -> Result<(CheckedBatch, Vec<ExpectedOffset>), CheckError> {
        let (mut rejected, mut expected) = (Vec::new(), Vec::new());
        let (mut is_changed, mut is_too_late) = (false, false);
        visit(batch.batch(), |batch_index, record| {
            match self.change(batch_index, &record) {
                Ok(change) => {
                    let conditions = [
                        (None, change.expected),
                        (record.key, change.expected_of_key),
                    ];
                    expected.extend(conditions.into_iter().filter_map(|(key, offset)| {
                        Some(ExpectedOffset {
                            batch_index,
                            offset: offset?,
                            key: key.map(<[u8]>::to_vec),
                        })
                    }));
                    is_changed |= change.due_ms.is_some();
                }
                Err(_) if rejected.len() == RECORD_ERRORS_MAX => {}
                Err(RecordProblem::Invalid(message)) => rejected.push(RecordError {
                    batch_index,
                    message,
                }),
                Err(RecordProblem::TooLate(message)) => {
                    is_too_late = true;
                    rejected.push(RecordError {
                        batch_index,
                        message,
                    });
                }
            }
        })?;
        if is_too_late {
            Err(CheckError::InvalidTimestamps(rejected))
        } else if !rejected.is_empty() {
            Err(CheckError::InvalidRecords(rejected))
        } else if is_changed || !expected.is_empty() {
            Ok((
                CheckedBatch::trusted(self.rewrite(batch.batch())?),
                expected,
            ))
        } else {
            Ok((batch, expected))
        }
    }

    fn change(&self, index: i32, record: &RecordView<'_>) -> Result<RecordChange, RecordProblem> {
        if let (Some(key), Some((partition, count))) = (record.key, self.keyed_partition)
            && partition_for_key(key, count) != partition
        {
            return Err(RecordProblem::Invalid(format!(
                "this key belongs in partition {} of the topic: use the partitioner of the Java client, which is \
                 partitioner=murmur2_random in librdkafka",
                partition_for_key(key, count)
            )));
        }
        if record.headers().nth(HEADERS_MAX).is_some() {
            return Err(RecordProblem::Invalid(format!(
                "a record in this topic can have at most {HEADERS_MAX} headers"
            )));
        }
        let mut change = RecordChange {
            expected: number(record, EXPECTED_OFFSET, -1)?.map(Offset),
            expected_of_key: number(record, EXPECTED_KEY_OFFSET, -1)?.map(Offset),
            ..RecordChange::default()
        };
        if change.expected_of_key.is_some() && record.key.is_none() {
            return Err(RecordProblem::Invalid(format!(
                "a record with the header {EXPECTED_KEY_OFFSET} must have a key"
            )));
        }
        let mut delay_ms = number(record, DELAY, 0)?;
        if let Some(too_long) = delay_ms.filter(|it| *it > self.delay_max_ms) {
            return Err(RecordProblem::TooLate(format!(
                "the header {DELAY} is {too_long}, which is more than ottla.forward.delay.max.ms={}",
                self.delay_max_ms
            )));
        }
        if let Some(retry) = self.retry {
            let earlier = number(record, ATTEMPT, 0)?.filter(|_| !self.is_of_other_group(record));
            let failures = earlier.unwrap_or(0).saturating_add(1);
            let random = self
                .random
                .wrapping_add(index.unsigned_abs().into())
                .wrapping_mul(0x9e37_79b9_7f4a_7c15)
                >> 32;
            let backoff_ms = delay_ms.unwrap_or_else(|| retry.delay_ms(failures, random));
            delay_ms = Some(if retry.is_exhausted(failures) {
                0
            } else {
                backoff_ms
            });
            change.failures = Some(failures);
        }
        change.due_ms = delay_ms.map(|it| self.now_ms.saturating_add(it));
        Ok(change)
    }

    /// Whether the attempts in the headers are those of an earlier consumer, which has passed them on to its output.
    fn is_of_other_group(&self, record: &RecordView<'_>) -> bool {
        let owner = record.last_header(ATTEMPT_OWNER.as_bytes());
        owner.is_some_and(|it| it != self.attempt_owner.as_bytes())
    }

    /// The new batch has the same producer, sequence and compression.
    fn rewrite(&self, batch: &Batch) -> Result<Batch, CheckError> {
        let codec = batch
            .header
            .attributes
            .compression()
            .expect("the batch has been checked");
        let mut builder = BatchBuilder::new(codec);
        visit(batch, |index, record| {
            let change = self.change(index, &record).unwrap_or_default();
            let is_first_failure = change.failures.is_some() && self.is_of_other_group(&record);
            let is_replaced = |name: &[u8]| {
                [DELAY, EXPECTED_OFFSET, EXPECTED_KEY_OFFSET]
                    .iter()
                    .any(|it| name == it.as_bytes())
                    || (change.failures.is_some()
                        && [ATTEMPT, ATTEMPT_OWNER]
                            .iter()
                            .any(|it| name == it.as_bytes()))
                    || (is_first_failure && name == ORIGINAL_TIMESTAMP.as_bytes())
            };
            let texts = change
                .failures
                .map(|it| [it.to_string(), record.timestamp.to_string()]);
            let mut headers = Vec::from_iter(record.headers().filter(|it| !is_replaced(it.0)));
            if let Some([failures, timestamp]) = &texts {
                if is_first_failure || record.last_header(ORIGINAL_TIMESTAMP.as_bytes()).is_none() {
                    headers.push((ORIGINAL_TIMESTAMP.as_bytes(), Some(timestamp.as_bytes())));
                }
                headers.push((ATTEMPT.as_bytes(), Some(failures.as_bytes())));
                headers.push((
                    ATTEMPT_OWNER.as_bytes(),
                    Some(self.attempt_owner.as_bytes()),
                ));
            }
            builder.push_with(
                change.due_ms.unwrap_or(record.timestamp),
                record.key,
                record.value,
                &headers,
            );
        })?;
        let built = builder
            .build()
            .map_err(|error| CheckError::CorruptRecords(error.to_string()))?;
        let header = BatchHeader {
            base_timestamp: built.header.base_timestamp,
            max_timestamp: built.header.max_timestamp,
            ..batch.header
        };
        Ok(Batch {
            header,
            payload: built.payload,
        }
        .with_length_and_crc())
    }
}

/// Finds a record whose condition an earlier record of the same batch violates.
///
/// # Errors
/// The batch cannot be read.
pub fn conflict_in_batch(
    batch: &Batch,
    expected: &[ExpectedOffset],
) -> Result<Option<i32>, CheckError> {
    let later = || expected.iter().filter(|it| it.batch_index > 0);
    if later().next().is_none() {
        return Ok(None);
    }
    let mut conflict = later().find(|it| it.key.is_none()).map(|it| it.batch_index);
    let keys = BTreeSet::from_iter(later().filter_map(|it| it.key.as_deref()));
    let indexes = BTreeSet::from_iter(later().map(|it| it.batch_index));
    let mut seen = BTreeSet::new();
    visit(batch, |index, record| {
        let is_repeated = record
            .key
            .and_then(|it| keys.get(it))
            .is_some_and(|it| !seen.insert(*it));
        if is_repeated && indexes.contains(&index) {
            conflict.get_or_insert(index);
        }
    })?;
    Ok(conflict)
}

fn visit(batch: &Batch, mut each: impl FnMut(i32, RecordView<'_>)) -> Result<(), CheckError> {
    let mut bytes = 0;
    let flow = batch.visit_records(DECOMPRESSED_BYTES_MAX, |index, record| {
        bytes += record.size_bytes() + RECORD_OVERHEAD_BYTES;
        if bytes > DECOMPRESSED_BYTES_MAX {
            return ControlFlow::Break(());
        }
        each(index, record);
        ControlFlow::Continue(())
    });
    match flow.map_err(|error| CheckError::CorruptRecords(error.to_string()))? {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(()) => Err(CheckError::InvalidRecord(
            "a batch for this topic can hold at most 64 MiB before compression: lower the producer's batch.size",
        )),
    }
}

/// The value of a header. If a header is repeated, the last one counts.
fn number(record: &RecordView<'_>, name: &str, least: i64) -> Result<Option<i64>, RecordProblem> {
    let Some((_, value)) = record.headers().filter(|it| it.0 == name.as_bytes()).last() else {
        return Ok(None);
    };
    let number = value.and_then(|it| str::from_utf8(it).ok()?.trim().parse().ok());
    number.filter(|it| *it >= least).map(Some).ok_or_else(|| {
        RecordProblem::Invalid(format!(
            "the header {name} must be a whole number of at least {least}, written as text"
        ))
    })
}

#[cfg(test)]
mod tests {
    use ottla_protocol::ProducerEpoch;
    use ottla_protocol::records::{Compression, ProducerStamp, Record};

    use super::*;

    const RULES: IntakeRules<'_> = IntakeRules {
        attempt_owner: "a",
        now_ms: 1000,
        delay_max_ms: 500,
        retry: None,
        keyed_partition: None,
        random: 0,
    };

    fn apply(
        rules: IntakeRules<'_>,
        headers: &[(&str, &str)],
    ) -> Result<(Record, Vec<ExpectedOffset>), CheckError> {
        let stamp = ProducerStamp {
            producer_id: 7,
            producer_epoch: ProducerEpoch(1),
            base_sequence: 5,
            transactional: true,
        };
        let mut builder = BatchBuilder::new(Compression::Lz4).with_producer(stamp);
        builder.push(
            10,
            Some(b"k"),
            Some(b"v"),
            &Vec::from_iter(headers.iter().map(|it| (it.0, Some(it.1.as_bytes())))),
        );
        let sent = builder.build().unwrap();
        let (batch, expected) = rules.apply(CheckedBatch::trusted(sent.clone()))?;
        let batch = batch.into_batch();
        batch.verify_crc().unwrap();
        assert_eq!(
            (batch.header.attributes, batch.header.base_sequence),
            (sent.header.attributes, 5)
        );
        let record = batch.records(1 << 20).unwrap().next().unwrap().unwrap();
        assert_eq!(batch.header.max_timestamp, record.timestamp);
        Ok((record, expected))
    }

    fn headers_of(record: &Record) -> String {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Vec::from_iter(
            record
                .headers
                .iter()
                .map(|it| format!("{}={}", text(&it.key), text(it.value.as_ref().unwrap()))),
        )
        .join(" ")
    }

    fn message(error: CheckError) -> String {
        match error {
            CheckError::InvalidRecords(records) | CheckError::InvalidTimestamps(records) => {
                records[0].message.clone()
            }
            other => panic!("{other}"),
        }
    }

    #[test]
    fn commands_are_carried_out_and_removed() {
        let (record, expected) = apply(
            RULES,
            &[(DELAY, " 200"), ("a", "b"), (EXPECTED_KEY_OFFSET, "-1")],
        )
        .unwrap();
        assert_eq!((record.timestamp, &*headers_of(&record)), (1200, "a=b"));
        assert_eq!(
            expected,
            [ExpectedOffset {
                batch_index: 0,
                key: Some(b"k".to_vec()),
                offset: Offset(-1)
            }]
        );
        assert_eq!(apply(RULES, &[]).unwrap().0.timestamp, 10);
    }

    #[test]
    fn a_malformed_command_is_named() {
        for (name, value) in [
            (DELAY, "5s"),
            (DELAY, "-1"),
            (DELAY, "501"),
            (EXPECTED_OFFSET, "-2"),
            (EXPECTED_KEY_OFFSET, ""),
        ] {
            assert!(
                message(apply(RULES, &[(name, value)]).unwrap_err()).contains(name),
                "{name}={value}"
            );
        }
    }

    #[test]
    fn a_key_must_be_in_the_partition_of_the_java_client() {
        let partition = partition_for_key(b"k", 3);
        let in_partition = |it| {
            apply(
                IntakeRules {
                    keyed_partition: Some((it, 3)),
                    ..RULES
                },
                &[],
            )
        };
        assert!(in_partition(partition).is_ok());
        assert!(message(in_partition((partition + 1) % 3).unwrap_err()).contains("murmur2_random"));
    }

    #[test]
    fn a_retry_replaces_its_headers_and_the_last_attempt_is_due_at_once() {
        let rules = IntakeRules {
            retry: Some(RetryPolicy {
                attempts: 3,
                backoff_ms: 70,
                backoff_max_ms: 70,
            }),
            ..RULES
        };
        let first = apply(rules, &[]).unwrap().0;
        assert_eq!(
            (first.timestamp, &*headers_of(&first)),
            (
                1070,
                "ottla-timestamp=10 ottla-attempt=1 ottla-attempt-of=a"
            )
        );
        let second = apply(
            rules,
            &[(ORIGINAL_TIMESTAMP, "3"), (ATTEMPT, "1"), (DELAY, "5")],
        )
        .unwrap()
        .0;
        assert_eq!(
            (second.timestamp, &*headers_of(&second)),
            (1005, "ottla-timestamp=3 ottla-attempt=2 ottla-attempt-of=a")
        );
        assert_eq!(apply(rules, &[(ATTEMPT, "2")]).unwrap().0.timestamp, 1000);
        let of_other = [
            (ORIGINAL_TIMESTAMP, "3"),
            (ATTEMPT, "2"),
            (ATTEMPT_OWNER, "b"),
        ];
        assert_eq!(apply(rules, &of_other).unwrap().0, first);
    }

    #[test]
    fn a_condition_conflicts_with_an_earlier_record_of_its_key_or_partition_in_the_batch() {
        let conflict = |records: &[(&str, &str)]| {
            let mut builder = BatchBuilder::new(Compression::None);
            for (key, header) in records {
                builder.push(
                    1,
                    Some(key.as_bytes()),
                    None,
                    &[(*header, Some(&b"-1"[..]))],
                );
            }
            let (batch, expected) = RULES
                .apply(CheckedBatch::trusted(builder.build().unwrap()))
                .unwrap();
            conflict_in_batch(batch.batch(), &expected).unwrap()
        };
        let (of_key, of_partition) = (EXPECTED_KEY_OFFSET, EXPECTED_OFFSET);
        assert_eq!(conflict(&[("a", of_key), ("a", of_key)]), Some(1));
        assert_eq!(
            conflict(&[("a", "none"), ("b", of_key), ("a", of_key)]),
            Some(2)
        );
        assert_eq!(conflict(&[("a", "none"), ("b", of_partition)]), Some(1));
        assert_eq!(
            conflict(&[("a", of_key), ("b", of_key), ("a", "none")]),
            None
        );
        assert_eq!(conflict(&[("a", of_partition), ("b", of_key)]), None);
    }
}
