//! A member of a share group on a single broker, with hand-written requests: Ottla's client has none.

use std::ops::RangeInclusive;
use std::time::Duration;

use ottla_client::{Address, BrokerConnection, ConnectionOptions, ConnectionSecurity};
use ottla_protocol::TopicId;
use ottla_protocol::messages::share_acknowledge::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch,
};
use ottla_protocol::messages::{
    ApiRequest, FindCoordinatorRequest, ShareAcknowledgeRequest, ShareFetchRequest,
    ShareGroupHeartbeatRequest, StrBytes,
};
use tokio::runtime::Runtime;

use crate::{BrokerProcess, wait};

const PATIENCE: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// Kafka's clients choose a UUID in base64, and brokers have depended on that.
const MEMBER_ID: &str = "b3R0bGEtYnktaGFuZC0tLQ";

/// The numbers are those on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShareAnswer {
    Accept = 1,
    Release = 2,
    Reject = 3,
}

/// The only member of its group. It sends no heartbeats after it has joined.
pub struct ShareMember {
    connection: BrokerConnection,
    runtime: Runtime,
    group: StrBytes,
    topic_id: TopicId,
    partitions: Vec<i32>,
    session_epoch: i32,
}

impl ShareMember {
    /// Joins, and waits for the partitions of the topic.
    pub fn join(broker: &BrokerProcess, group: &str, topic: &str) -> ShareMember {
        let options = ConnectionOptions {
            client_id: "by-hand".to_owned(),
            connect_timeout: PATIENCE,
            request_timeout: PATIENCE,
            response_bytes_max: 64 << 20,
            security: ConnectionSecurity::default(),
        };
        let runtime = Runtime::new().expect("a runtime starts");
        let address = Address::new("127.0.0.1", broker.port());
        let connection = runtime.block_on(BrokerConnection::connect(&address, options));
        let mut member = ShareMember {
            connection: connection.expect("the broker answers"),
            runtime,
            group: StrBytes::from_string(group.to_owned()),
            topic_id: TopicId::default(),
            partitions: Vec::new(),
            session_epoch: 0,
        };
        // This creates the topic of the coordinators.
        member.call(
            &FindCoordinatorRequest::default().with_coordinator_keys(vec![member.group.clone()]),
        );
        let topics = vec![StrBytes::from_string(topic.to_owned()).into()];
        let mut heartbeat = member.heartbeat().with_subscribed_topic_names(Some(topics));
        let assigned = wait::poll_at(RETRY_INTERVAL, PATIENCE, || {
            let response = member.call(&heartbeat);
            if response.error_code == 0 {
                heartbeat.member_epoch = response.member_epoch;
            }
            response.assignment?.topic_partitions.pop()
        });
        let assigned = assigned.expect("the member gets partitions");
        (member.topic_id, member.partitions) = (TopicId(assigned.topic_id), assigned.partitions);
        member
    }

    /// Answers this many deliveries, each by its offset.
    pub fn answer(&mut self, count: i64, answer: impl Fn(i64) -> ShareAnswer) {
        let mut answered = 0;
        while answered < count {
            for (partition, offsets) in wait::until("records", PATIENCE, || {
                Some(self.fetch()).filter(|it| !it.is_empty())
            }) {
                answered += offsets.end() - offsets.start() + 1;
                let batch = AcknowledgementBatch {
                    first_offset: *offsets.start(),
                    last_offset: *offsets.end(),
                    acknowledge_types: offsets.map(|it| answer(it) as i8).collect(),
                    ..AcknowledgementBatch::default()
                };
                self.acknowledge(partition, batch);
            }
        }
        assert_eq!(answered, count, "deliveries");
    }

    pub fn leave(self) {
        assert_eq!(
            self.call(&self.heartbeat().with_member_epoch(-1))
                .error_code,
            0
        );
    }

    fn fetch(&mut self) -> Vec<(i32, RangeInclusive<i64>)> {
        let partitions = self.partitions.iter().map(|it| (*it, Vec::new()));
        let response = self.call(&ShareFetchRequest {
            group_id: Some(self.group.clone()),
            member_id: Some(StrBytes::from_static_str(MEMBER_ID)),
            share_session_epoch: self.session_epoch,
            max_wait_ms: 100,
            min_bytes: 1,
            max_bytes: 8 << 20,
            max_records: 2000,
            batch_size: 2000,
            topics: self.topics(partitions),
            ..ShareFetchRequest::default()
        });
        assert_eq!(response.error_code, 0, "{response:?}");
        self.session_epoch += 1;
        let partitions = response.responses.iter().flat_map(|it| &it.partitions);
        let acquired = partitions.flat_map(|partition| {
            let ranges = partition.acquired_records.iter();
            ranges.map(|it| (partition.partition_index, it.first_offset..=it.last_offset))
        });
        acquired.collect()
    }

    fn acknowledge(&mut self, partition: i32, batch: AcknowledgementBatch) {
        let response = self.call(&ShareAcknowledgeRequest {
            group_id: Some(self.group.clone()),
            member_id: Some(StrBytes::from_static_str(MEMBER_ID)),
            share_session_epoch: self.session_epoch,
            topics: self.topics([(partition, vec![batch])].into_iter()),
            ..ShareAcknowledgeRequest::default()
        });
        self.session_epoch += 1;
        let mut partitions = response.responses.iter().flat_map(|it| &it.partitions);
        assert!(
            response.error_code == 0 && partitions.all(|it| it.error_code == 0),
            "{response:?}"
        );
    }

    fn topics(
        &self,
        partitions: impl Iterator<Item = (i32, Vec<AcknowledgementBatch>)>,
    ) -> Vec<AcknowledgeTopic> {
        let partition = |(partition_index, acknowledgement_batches)| AcknowledgePartition {
            partition_index,
            acknowledgement_batches,
            ..AcknowledgePartition::default()
        };
        vec![AcknowledgeTopic {
            topic_id: self.topic_id,
            partitions: partitions.map(partition).collect(),
            ..AcknowledgeTopic::default()
        }]
    }

    fn heartbeat(&self) -> ShareGroupHeartbeatRequest {
        ShareGroupHeartbeatRequest::default()
            .with_group_id(self.group.clone().into())
            .with_member_id(StrBytes::from_static_str(MEMBER_ID))
    }

    fn call<R: ApiRequest>(&self, request: &R) -> R::Response {
        self.runtime
            .block_on(self.connection.call(request))
            .expect("the broker answers")
    }
}
