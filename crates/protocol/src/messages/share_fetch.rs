//! ShareFetch (KIP-932), versions 1 and 2.
//!
//! The fields are declared in wire order. Version 2 adds the acquire mode (KIP-1206) and the renewal of locks
//! (KIP-1222). The broker sends the records of a response as slices of the log, without a copy.

use anyhow::{Result, ensure};
use kafka_protocol::protocol::StrBytes;
use kafka_protocol::protocol::buf::{ByteBuf, ByteBufMut};

use super::declare::{FieldCodec, NullableCodec, declare_api, declare_structs};
use super::encoding::Encoding::Flexible;
pub use super::share_acknowledge::{AcknowledgeTopic, ShareLeader, ShareNodeEndpoint};
use crate::TopicId;
use crate::fetch::RecordSlices;
use crate::frame_writer::FrameWriter;

declare_api!(78, ShareFetchRequest => ShareFetchResponse, 1..=2);

declare_structs! {
    pub struct ShareFetchRequest {
        pub group_id: Option<StrBytes>,
        pub member_id: Option<StrBytes> = Some(StrBytes::new()),
        /// 0 opens a session, −1 closes it.
        pub share_session_epoch: i32,
        pub max_wait_ms: i32,
        pub min_bytes: i32,
        pub max_bytes: i32 = i32::MAX,
        pub max_records: i32,
        /// The size of acquired ranges that the client would like.
        pub batch_size: i32,
        /// 0 batch optimized, 1 record limit.
        pub share_acquire_mode: i8; versions 2..,
        pub is_renew_ack: bool; versions 2..,
        /// Partitions that are added to the session, or have acknowledgements.
        pub topics: Vec<AcknowledgeTopic>,
        pub forgotten_topics_data: Vec<ForgottenShareTopic>,
    }

    pub struct ForgottenShareTopic {
        pub topic_id: TopicId,
        pub partitions: Vec<i32>,
    }

    pub struct ShareFetchResponse {
        /// How long the client is throttled.
        pub throttle_time_ms: i32,
        pub error_code: i16,
        pub error_message: Option<StrBytes>,
        pub acquisition_lock_timeout_ms: i32,
        pub responses: Vec<ShareFetchedTopic>,
        /// Of the leaders that partitions name.
        pub node_endpoints: Vec<ShareNodeEndpoint>,
    }

    pub struct ShareFetchedTopic {
        pub topic_id: TopicId,
        pub partitions: Vec<ShareFetchedPartition>,
    }

    pub struct ShareFetchedPartition {
        pub partition_index: i32,
        pub error_code: i16,
        pub error_message: Option<StrBytes>,
        pub acknowledge_error_code: i16,
        pub acknowledge_error_message: Option<StrBytes>,
        pub current_leader: ShareLeader,
        /// Whole batches, of which only the acquired records count.
        pub records: Option<RecordSlices> = Some(RecordSlices::default()),
        pub acquired_records: Vec<AcquiredRecords>,
    }

    pub struct AcquiredRecords {
        pub first_offset: i64,
        pub last_offset: i64,
        pub delivery_count: i16,
    }
}

impl NullableCodec for RecordSlices {
    fn put_nullable<B: ByteBufMut>(value: Option<&Self>, buffer: &mut B, _: i16) -> Result<()> {
        put_length(value, buffer)?;
        let slices = value.into_iter().flat_map(|it| &it.0);
        slices.for_each(|slice| buffer.put_slice(&slice.bytes));
        Ok(())
    }

    fn get_nullable<B: ByteBuf>(buffer: &mut B, _: i16) -> Result<Option<Self>> {
        let Some(length) = Flexible.nullable_count(buffer)? else {
            return Ok(None);
        };
        ensure!(length <= buffer.remaining(), "the records are truncated");
        Ok(Some(buffer.copy_to_bytes(length).into()))
    }
}

fn put_length<B: ByteBufMut>(records: Option<&RecordSlices>, buffer: &mut B) -> Result<()> {
    match records {
        Some(records) => Flexible.put_count(buffer, records.size_bytes())?,
        None => Flexible.put_null_array(buffer),
    }
    Ok(())
}

impl ShareFetchResponse {
    /// The size of all records.
    pub fn records_bytes(&self) -> usize {
        let partitions = self.responses.iter().flat_map(|topic| &topic.partitions);
        let records = partitions.filter_map(|it| it.records.as_ref());
        records.map(RecordSlices::size_bytes).sum()
    }

    /// Writes the same bytes as `encode`, but leaves the records where they are.
    pub(crate) fn write_sliced(self, frame: &mut FrameWriter, version: i16) -> Result<()> {
        let to = frame.buffer();
        self.throttle_time_ms.put(to, version)?;
        self.error_code.put(to, version)?;
        self.error_message.put(to, version)?;
        self.acquisition_lock_timeout_ms.put(to, version)?;
        Flexible.put_count(to, self.responses.len())?;
        for topic in self.responses {
            topic.topic_id.put(frame.buffer(), version)?;
            Flexible.put_count(frame.buffer(), topic.partitions.len())?;
            for partition in topic.partitions {
                partition.write_sliced(frame, version)?;
            }
            Flexible.put_tagged_fields(frame.buffer(), &topic.unknown_tagged_fields)?;
        }
        self.node_endpoints.put(frame.buffer(), version)?;
        Flexible.put_tagged_fields(frame.buffer(), &self.unknown_tagged_fields)
    }
}

impl ShareFetchedPartition {
    fn write_sliced(self, frame: &mut FrameWriter, version: i16) -> Result<()> {
        let to = frame.buffer();
        self.partition_index.put(to, version)?;
        self.error_code.put(to, version)?;
        self.error_message.put(to, version)?;
        self.acknowledge_error_code.put(to, version)?;
        self.acknowledge_error_message.put(to, version)?;
        self.current_leader.put(to, version)?;
        put_length(self.records.as_ref(), to)?;
        for slice in self.records.into_iter().flat_map(|it| it.0) {
            frame.insert(slice);
        }
        self.acquired_records.put(frame.buffer(), version)?;
        Flexible.put_tagged_fields(frame.buffer(), &self.unknown_tagged_fields)
    }
}
