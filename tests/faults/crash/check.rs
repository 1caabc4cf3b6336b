//! Reads a topic and checks it: offsets without gaps, intact records, the records of each task once
//! and in order, and every acknowledged record at the offset of its acknowledgement.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_client::consumer::{Consumer, ConsumerConfig, OffsetResetPolicy, StartFrom};
use ottla_client::{Client, TopicPartition};
use ottla_protocol::Offset;

use crate::faults::crash::load::Acknowledged;
use crate::faults::crash::value;

/// The time limit for the next records.
const NEXT_RECORDS_MAX: Duration = Duration::from_secs(60);

/// The state of the check: everything that has been read so far.
pub(crate) struct Checker {
    topic: &'static str,
    seed: u64,
    partitions: Vec<CheckedPartition>,
    /// By task: the offset of each record, by sequence number.
    found: BTreeMap<u64, Vec<i64>>,
}

#[derive(Clone, Default)]
struct CheckedPartition {
    next_offset: i64,
    crc32c: u32,
}

impl Checker {
    pub(crate) fn new(topic: &'static str, partitions: i32, seed: u64) -> Checker {
        let count = usize::try_from(partitions).expect("there are some partitions");
        Checker {
            topic,
            seed,
            partitions: vec![CheckedPartition::default(); count],
            found: BTreeMap::new(),
        }
    }

    /// Reads up to these end offsets and checks each record.
    pub(crate) async fn read_to(&mut self, client: &Client, ends: &[i64]) {
        for (index, &end) in ends.iter().enumerate() {
            let next = self.partitions[index].next_offset;
            assert!(
                end >= next,
                "{}-{index} ends at {end}, but had reached {next} before",
                self.topic
            );
            if end > next {
                self.read_partition(client, index, end).await;
            }
        }
    }

    async fn read_partition(&mut self, client: &Client, index: usize, end: i64) {
        let number = i32::try_from(index).expect("there are few partitions");
        let partition = TopicPartition::new(self.topic, number);
        let start = StartFrom::Offset(Offset(self.partitions[index].next_offset));
        let config = ConsumerConfig {
            offset_reset: OffsetResetPolicy::Fail,
            ..ConsumerConfig::default()
        };
        let mut consumer = Consumer::new(client, config, [(partition.clone(), start)]);
        while self.partitions[index].next_offset < end {
            let fetched = tokio::time::timeout(NEXT_RECORDS_MAX, consumer.next())
                .await
                .unwrap_or_else(|_| panic!("{partition}: no records for {NEXT_RECORDS_MAX:?}"))
                .unwrap_or_else(|error| panic!("{partition}: {error}"));
            for record in fetched.records() {
                let record = record.unwrap_or_else(|error| panic!("{partition}: {error}"));
                self.take(index, record.offset.0, record.value.as_deref());
            }
        }
    }

    fn take(&mut self, index: usize, offset: i64, value: Option<&[u8]>) {
        let place = format!("{}-{index} at {offset}", self.topic);
        let partition = &mut self.partitions[index];
        assert_eq!(
            offset, partition.next_offset,
            "{place}: a gap or a step back"
        );
        partition.next_offset += 1;
        let value = value.unwrap_or_else(|| panic!("{place}: no value"));
        partition.crc32c = crc32c::crc32c_append(partition.crc32c, value);
        let identity = value::decode(self.seed, value)
            .unwrap_or_else(|| panic!("{place}: the record was never sent"));
        let channel = self.found.entry(identity.channel).or_default();
        let expected = u64::try_from(channel.len()).expect("it fits");
        assert_eq!(
            identity.sequence, expected,
            "{place}: channel {} lost, repeated or reordered records",
            identity.channel
        );
        channel.push(offset);
    }

    /// Checks that every acknowledged record was read, at the offset of its acknowledgement.
    pub(crate) fn expect_acknowledged(&self, acknowledged: &[Acknowledged]) {
        for (channel, acknowledged_offset) in (0..).zip(acknowledged) {
            let found = self.found.get(&channel).map_or(&[][..], Vec::as_slice);
            assert!(
                found.len() >= acknowledged_offset.len(),
                "channel {channel}: {} records were acknowledged, but only {} are in the log",
                acknowledged_offset.len(),
                found.len()
            );
            for (sequence, (acknowledged_offset, found)) in
                acknowledged_offset.iter().zip(found).enumerate()
            {
                assert!(
                    acknowledged_offset
                        .is_none_or(|acknowledged_offset| acknowledged_offset == *found),
                    "channel {channel}, record {sequence}: acknowledged at {acknowledged_offset:?}, found at {found}"
                );
            }
        }
    }

    /// The same lines as `ReadBack` prints, without the fields that only it has.
    pub(crate) fn summary(&self) -> Vec<String> {
        let line = |(index, partition): (usize, &CheckedPartition)| {
            let CheckedPartition {
                next_offset,
                crc32c,
            } = partition;
            format!(
                "partition={index} first=0 next={next_offset} records={next_offset} crc32c={crc32c:08x}"
            )
        };
        self.partitions.iter().enumerate().map(line).collect()
    }
}
