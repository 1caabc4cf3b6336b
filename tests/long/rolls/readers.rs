//! Consumers while old segments are deleted: one that stays at the end of the log, and others that
//! read from the start again and again.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ottla_client::consumer::{
    Consumer, ConsumerConfig, ConsumerError, OffsetResetPolicy, StartFrom,
};
use ottla_client::{Client, TopicPartition};
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// The number of consumers that read from the start.
const START_READERS: usize = 3;
/// The number of records that these consumers read before they start again.
const RECORDS_PER_PASS: u64 = 5_000;
/// How often an idle consumer checks whether it has to stop.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) struct RollsReaders {
    ends: Arc<AtomicBool>,
    tail_reader: JoinHandle<ReaderTotals>,
    start_readers: Vec<JoinHandle<ReaderTotals>>,
}

/// The totals of a consumer.
#[derive(Default)]
pub(crate) struct ReaderTotals {
    records: u64,
    passes: u64,
    /// How often the next records were deleted before the consumer fetched them.
    out_of_range_count: u64,
}

impl RollsReaders {
    pub(crate) fn start(client: &Client, topic: &str) -> RollsReaders {
        let ends = Arc::new(AtomicBool::new(false));
        let start = |per_pass| {
            let partition = TopicPartition::new(topic, 0);
            tokio::spawn(read(client.clone(), partition, per_pass, Arc::clone(&ends)))
        };
        RollsReaders {
            tail_reader: start(u64::MAX),
            start_readers: (0..START_READERS)
                .map(|_| start(RECORDS_PER_PASS))
                .collect(),
            ends,
        }
    }

    /// Stops the consumers. Panics at the first violation.
    pub(crate) async fn end(self) -> String {
        self.ends.store(true, Ordering::Relaxed);
        let tail_reader = seen(self.tail_reader).await;
        assert!(
            tail_reader.records > 0,
            "the consumer at the end received no records"
        );
        let mut text = format!("the consumer at the end: {tail_reader}");
        for start_reader in self.start_readers {
            let start_reader = seen(start_reader).await;
            assert!(
                start_reader.passes > 0,
                "a consumer from the start completed no pass"
            );
            text.push_str(&format!("\na consumer from the start: {start_reader}"));
        }
        text
    }
}

async fn seen(reader: JoinHandle<ReaderTotals>) -> ReaderTotals {
    reader
        .await
        .unwrap_or_else(|error| panic!("a consumer: {error}"))
}

async fn read(
    client: Client,
    partition: TopicPartition,
    per_pass: u64,
    ends: Arc<AtomicBool>,
) -> ReaderTotals {
    let mut seen = ReaderTotals::default();
    while !ends.load(Ordering::Relaxed) {
        let config = ConsumerConfig {
            offset_reset: OffsetResetPolicy::Fail,
            ..ConsumerConfig::default()
        };
        let mut consumer =
            Consumer::new(&client, config, [(partition.clone(), StartFrom::Earliest)]);
        let (mut read, mut expected) = (0, None);
        while read < per_pass && !ends.load(Ordering::Relaxed) {
            let Ok(next) = timeout(POLL_INTERVAL, consumer.next()).await else {
                continue;
            };
            let fetched = match next {
                Ok(fetched) => fetched,
                Err(ConsumerError::OutOfRange { .. }) => {
                    seen.out_of_range_count += 1;
                    break;
                }
                Err(error) => panic!("{error}"),
            };
            for record in fetched.records() {
                let record = record.unwrap_or_else(|error| panic!("{error}"));
                let value = record.value.as_deref().unwrap_or_default();
                assert!(
                    value.starts_with(&record.offset.0.to_be_bytes()),
                    "offset {}",
                    record.offset
                );
                assert_eq!(record.offset, expected.unwrap_or(record.offset));
                expected = Some(record.offset + 1);
                read += 1;
            }
        }
        seen.records += read;
        seen.passes += u64::from(read >= per_pass);
    }
    seen
}

impl fmt::Display for ReaderTotals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ReaderTotals {
            records,
            passes,
            out_of_range_count,
        } = self;
        write!(
            f,
            "{records} records in order, {passes} passes, the next records deleted {out_of_range_count} times"
        )
    }
}
