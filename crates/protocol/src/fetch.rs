//! The Fetch response, versions 4 to 18, as the broker sends it.
//!
//! It is encoded by hand because it carries data: record batches stay slices of the
//! log, and only the fields between them are written.
//!
//! | field | type | versions |
//! |---|---|---|
//! | throttle_time_ms | int32 | 4+ |
//! | error_code, session_id | int16, int32 | 7+ |
//! | topics[]: topic | string | 4–12 |
//! | topics[]: topic_id | uuid | 13+ |
//! | partitions[]: partition_index, error_code, high_watermark, last_stable_offset | int32, int16, int64, int64 | 4+ |
//! | partitions[]: log_start_offset | int64 | 5+ |
//! | partitions[]: aborted_transactions[] | producer_id int64, first_offset int64; may be null | 4+ |
//! | partitions[]: preferred_read_replica | int32 | 11+ |
//! | partitions[]: records | bytes | 4+ |
//! | partitions[]: tags 0 diverging_epoch, 1 current_leader, 2 snapshot_id | | 12+ |
//! | tag 0 node_endpoints[] | | 16+ |
//! | tag 10000, the report of a [lookup](crate::extensions::lookup) | JSON | 12+ |
//!
//! From version 12 on lengths are compact and every struct ends with its tagged fields. A partition without
//! records has an empty byte array, never null: librdkafka takes null for a broken response.

use bytes::{BufMut, Bytes, BytesMut};

use crate::extensions::lookup::{LOOKUP_TAG, LookupReport};
use crate::frame_part::FramePart;
use crate::frame_writer::FrameWriter;
use crate::response::EncodeError;
use crate::types::{LeaderEpoch, Offset, TopicId};
use crate::wire::put_unsigned_varint;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct FetchResponse {
    /// How long the client is throttled for exceeding its quota.
    pub throttle_time_ms: i32,
    /// An error of the whole request.
    pub error_code: i16,
    /// The fetch session, 0 for none.
    pub session_id: i32,
    pub responses: Vec<FetchTopicResponse>,
    /// Endpoints of the leaders in `current_leader` of the partitions.
    pub node_endpoints: Vec<NodeEndpoint>,
    /// Only in the response to a lookup, which names no leaders.
    pub lookup: Option<Box<LookupReport>>,
}

impl FetchResponse {
    /// The size of all records. For a lookup, it includes a part of what the broker has read.
    pub fn records_bytes(&self) -> usize {
        let topics = self.responses.iter();
        let partitions = topics.flat_map(|topic| &topic.partitions);
        let returned: usize = partitions.map(|it| it.records.size_bytes()).sum();
        returned + self.lookup.as_ref().map_or(0, |it| it.charged_bytes())
    }
}

/// A topic in a [`FetchResponse`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FetchTopicResponse {
    /// Up to version 12.
    pub topic: String,
    /// From version 13.
    pub topic_id: TopicId,
    pub partitions: Vec<FetchPartitionResponse>,
}

/// A partition in a [`FetchResponse`].
#[derive(Clone, Debug, PartialEq)]
pub struct FetchPartitionResponse {
    pub partition_index: i32,
    pub error_code: i16,
    pub high_watermark: Offset,
    /// No transaction is open below this offset.
    pub last_stable_offset: Offset,
    pub log_start_offset: Offset,
    /// Aborted transactions whose records in this response have to be skipped; `None` unless the isolation
    /// level is read_committed.
    pub aborted_transactions: Option<Vec<FetchAbortedTransaction>>,
    /// The replica to fetch from instead; −1 for none.
    pub preferred_read_replica: i32,
    /// Where the follower's log diverges from this one, if it does.
    pub diverging_epoch: Option<EpochEndOffset>,
    /// The current leader, if the client fetched from another broker or with an old epoch.
    pub current_leader: Option<LeaderIdAndEpoch>,
    /// The snapshot to fetch instead.
    pub snapshot_id: Option<SnapshotId>,
    /// Whole record batches.
    pub records: RecordSlices,
}

impl Default for FetchPartitionResponse {
    fn default() -> Self {
        FetchPartitionResponse {
            partition_index: 0,
            error_code: 0,
            high_watermark: Offset::NONE,
            last_stable_offset: Offset::NONE,
            log_start_offset: Offset::NONE,
            aborted_transactions: None,
            preferred_read_replica: -1,
            diverging_epoch: None,
            current_leader: None,
            snapshot_id: None,
            records: RecordSlices::default(),
        }
    }
}

/// A transaction whose records consumers with `read_committed` discard.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct FetchAbortedTransaction {
    pub producer_id: i64,
    pub first_offset: Offset,
}

/// A leader epoch and its end offset.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct EpochEndOffset {
    /// The largest epoch that is in both logs.
    pub epoch: LeaderEpoch,
    /// The end offset of the epoch in this log.
    pub end_offset: Offset,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct LeaderIdAndEpoch {
    /// −1 if unknown.
    pub leader_id: i32,
    pub leader_epoch: LeaderEpoch,
}

/// The id of a snapshot.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SnapshotId {
    /// The offset after its last record.
    pub end_offset: Offset,
    pub epoch: LeaderEpoch,
}

/// The address of a node.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct NodeEndpoint {
    pub node_id: i32,
    pub host: String,
    pub port: i32,
    pub rack: Option<String>,
}

/// Complete record batches, as consecutive slices of the log.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct RecordSlices(pub Vec<FramePart>);

impl RecordSlices {
    /// Bytes of all slices.
    pub fn size_bytes(&self) -> usize {
        self.0.iter().map(FramePart::len).sum()
    }
}

impl From<Bytes> for RecordSlices {
    fn from(slice: Bytes) -> Self {
        RecordSlices(vec![slice.into()])
    }
}

impl FetchResponse {
    /// Writes the body after the header in `frame`.
    pub(crate) fn encode(self, frame: &mut FrameWriter, version: i16) -> Result<(), EncodeError> {
        frame.buffer().reserve(self.head_bytes_expected());
        let mut writer = FetchResponseWriter {
            frame,
            version,
            flexible: version >= 12,
        };
        writer.buffer().put_i32(self.throttle_time_ms);
        if version >= 7 {
            writer.buffer().put_i16(self.error_code);
            writer.buffer().put_i32(self.session_id);
        }
        writer.count(self.responses.len())?;
        for topic in self.responses {
            writer.topic(topic)?;
        }
        if let Some(report) = self.lookup.filter(|_| writer.flexible) {
            let json = serde_json::to_vec(&report).expect("a report has only numbers and text");
            for number in [1, LOOKUP_TAG.unsigned_abs(), json.len() as u32] {
                put_unsigned_varint(writer.buffer(), number);
            }
            writer.buffer().put_slice(&json);
        } else if version >= 16 && !self.node_endpoints.is_empty() {
            writer.node_endpoints(&self.node_endpoints)?;
        } else {
            writer.no_tagged_fields();
        }
        Ok(())
    }

    /// An estimate of the bytes written between slices, so that the buffer rarely has to grow.
    fn head_bytes_expected(&self) -> usize {
        const PARTITION_BYTES: usize = 64;
        const TOPIC_BYTES: usize = 32;
        let topic_bytes = |topic: &FetchTopicResponse| {
            topic.partitions.len() * PARTITION_BYTES + topic.topic.len() + TOPIC_BYTES
        };
        self.responses.iter().map(topic_bytes).sum()
    }
}

struct FetchResponseWriter<'a> {
    frame: &'a mut FrameWriter,
    version: i16,
    flexible: bool,
}

impl FetchResponseWriter<'_> {
    fn topic(&mut self, topic: FetchTopicResponse) -> Result<(), EncodeError> {
        if self.version >= 13 {
            self.buffer().put_slice(topic.topic_id.0.as_bytes());
        } else {
            self.string(&topic.topic)?;
        }
        self.count(topic.partitions.len())?;
        for partition in topic.partitions {
            self.partition(partition)?;
        }
        self.no_tagged_fields();
        Ok(())
    }

    fn partition(&mut self, partition: FetchPartitionResponse) -> Result<(), EncodeError> {
        self.buffer().put_i32(partition.partition_index);
        self.buffer().put_i16(partition.error_code);
        self.buffer().put_i64(partition.high_watermark.0);
        self.buffer().put_i64(partition.last_stable_offset.0);
        if self.version >= 5 {
            self.buffer().put_i64(partition.log_start_offset.0);
        }
        self.aborted_transactions(partition.aborted_transactions.as_deref())?;
        if self.version >= 11 {
            self.buffer().put_i32(partition.preferred_read_replica);
        }
        self.count(partition.records.size_bytes())?;
        for slice in partition.records.0 {
            self.frame.insert(slice);
        }
        if self.flexible {
            self.partition_tags(
                partition.diverging_epoch,
                partition.current_leader,
                partition.snapshot_id,
            );
        }
        Ok(())
    }

    fn aborted_transactions(
        &mut self,
        aborted: Option<&[FetchAbortedTransaction]>,
    ) -> Result<(), EncodeError> {
        let Some(aborted) = aborted else {
            self.null_count();
            return Ok(());
        };
        self.count(aborted.len())?;
        for transaction in aborted {
            self.buffer().put_i64(transaction.producer_id);
            self.buffer().put_i64(transaction.first_offset.0);
            self.no_tagged_fields();
        }
        Ok(())
    }

    /// Each is a tag, the size of the value, the struct's fields and its own, empty, tagged fields.
    fn partition_tags(
        &mut self,
        diverging_epoch: Option<EpochEndOffset>,
        current_leader: Option<LeaderIdAndEpoch>,
        snapshot_id: Option<SnapshotId>,
    ) {
        let count = [
            diverging_epoch.is_some(),
            current_leader.is_some(),
            snapshot_id.is_some(),
        ];
        let buffer = self.buffer();
        buffer.put_u8(count.into_iter().map(u8::from).sum());
        if let Some(EpochEndOffset { epoch, end_offset }) = diverging_epoch {
            buffer.put_slice(&[0, 13]);
            buffer.put_i32(epoch.0);
            buffer.put_i64(end_offset.0);
            buffer.put_u8(0);
        }
        if let Some(LeaderIdAndEpoch {
            leader_id,
            leader_epoch,
        }) = current_leader
        {
            buffer.put_slice(&[1, 9]);
            buffer.put_i32(leader_id);
            buffer.put_i32(leader_epoch.0);
            buffer.put_u8(0);
        }
        if let Some(SnapshotId { end_offset, epoch }) = snapshot_id {
            buffer.put_slice(&[2, 13]);
            buffer.put_i64(end_offset.0);
            buffer.put_i32(epoch.0);
            buffer.put_u8(0);
        }
    }

    /// The only tagged field of the response itself. It is preceded by its size, so it is written to a
    /// separate buffer first.
    fn node_endpoints(&mut self, endpoints: &[NodeEndpoint]) -> Result<(), EncodeError> {
        let mut value = BytesMut::new();
        put_count(&mut value, true, endpoints.len())?;
        for endpoint in endpoints {
            value.put_i32(endpoint.node_id);
            put_count(&mut value, true, endpoint.host.len())?;
            value.put_slice(endpoint.host.as_bytes());
            value.put_i32(endpoint.port);
            match &endpoint.rack {
                Some(rack) => {
                    put_count(&mut value, true, rack.len())?;
                    value.put_slice(rack.as_bytes());
                }
                None => value.put_u8(0),
            }
            value.put_u8(0);
        }
        let size_bytes =
            u32::try_from(value.len()).map_err(|_| EncodeError::TooLong { count: value.len() })?;
        let buffer = self.buffer();
        buffer.put_slice(&[1, 0]);
        put_unsigned_varint(buffer, size_bytes);
        buffer.put_slice(&value);
        Ok(())
    }

    fn buffer(&mut self) -> &mut BytesMut {
        self.frame.buffer()
    }

    fn count(&mut self, count: usize) -> Result<(), EncodeError> {
        let flexible = self.flexible;
        put_count(self.buffer(), flexible, count)
    }

    fn null_count(&mut self) {
        if self.flexible {
            self.buffer().put_u8(0);
        } else {
            self.buffer().put_i32(-1);
        }
    }

    fn string(&mut self, text: &str) -> Result<(), EncodeError> {
        if self.flexible {
            self.count(text.len())?;
        } else {
            let length = i16::try_from(text.len())
                .map_err(|_| EncodeError::TooLong { count: text.len() })?;
            self.buffer().put_i16(length);
        }
        self.buffer().put_slice(text.as_bytes());
        Ok(())
    }

    fn no_tagged_fields(&mut self) {
        if self.flexible {
            self.buffer().put_u8(0);
        }
    }
}

fn put_count(buffer: &mut BytesMut, compact: bool, count: usize) -> Result<(), EncodeError> {
    let checked = i32::try_from(count).map_err(|_| EncodeError::TooLong { count })?;
    if compact {
        put_unsigned_varint(buffer, checked.unsigned_abs() + 1);
    } else {
        buffer.put_i32(checked);
    }
    Ok(())
}
