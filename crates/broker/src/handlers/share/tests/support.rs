//! Share group "g" on partition 0 of topic "t", and consumers that send single requests.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_protocol::TopicId;
use ottla_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use ottla_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use ottla_protocol::messages::share_acknowledge::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch,
};
use ottla_protocol::messages::share_offsets::ShareOffsetsGroupQuery;
use ottla_protocol::messages::{
    AlterShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequest, FetchRequest,
    FindCoordinatorRequest, IncrementalAlterConfigsRequest, ShareAcknowledgeRequest,
    ShareFetchRequest, ShareFetchResponse,
};
use ottla_protocol::records::Batches;
use ottla_share::partition::AcknowledgeType;

use crate::node::test_cluster::wait_until;
use crate::node::testing::{TestClient, TestNode, error_name, keyed_batch, text, topic_name};

pub(super) const TOPIC: i8 = 2;
pub(super) const GROUP: i8 = 32;

const SETTINGS: &[&str] = &[
    "group.share.min.record.lock.duration.ms=1000",
    "offsets.topic.num.partitions=1",
    "ottla.group.lag.interval.ms=100",
    "share.coordinator.state.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
];

pub(super) struct TestQueue {
    pub(super) node: TestNode,
    pub(super) admin: TestClient,
    topic_id: TopicId,
}

pub(super) struct TestWorker {
    client: TestClient,
    member: &'static str,
    epoch: i32,
    topic_id: TopicId,
}

/// The headers of a dead letter, and its value as "value".
pub(super) type LetterFields = BTreeMap<String, String>;

impl TestQueue {
    /// The group starts at offset 0.
    pub(super) async fn start(settings: &[&str], configs: &[(&str, &str)]) -> Self {
        let node = TestNode::start(&[SETTINGS, settings].concat()).await;
        let mut admin = node.client().await;
        let topic_id = TopicId(admin.create("t", 1, &[]).await);
        let request = FindCoordinatorRequest::default().with_key(text("g"));
        assert_eq!(admin.request(3, &request).await.error_code, 0);
        let mut queue = Self {
            node,
            admin,
            topic_id,
        };
        queue.configure((GROUP, "g"), configs).await;
        queue.reset().await;
        queue
    }

    pub(super) async fn restart(self) -> Self {
        let node = self.node.restart().await;
        Self {
            admin: node.client().await,
            node,
            topic_id: self.topic_id,
        }
    }

    pub(super) async fn configure(&mut self, (kind, name): (i8, &str), configs: &[(&str, &str)]) {
        let configs = configs.iter().map(|(key, value)| {
            AlterableConfig::default()
                .with_name(text(key))
                .with_value(Some(text(value)))
        });
        let resource = AlterConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(text(name))
            .with_configs(configs.collect());
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        let response = self.admin.request(1, &request).await;
        assert_eq!(response.responses[0].error_code, 0, "{response:?}");
    }

    /// Sets the start offset to 0.
    pub(super) async fn reset(&mut self) {
        let topic = AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(topic_name("t"))
            .with_partitions(vec![AlterShareGroupOffsetsRequestPartition::default()]);
        let request = AlterShareGroupOffsetsRequest::default()
            .with_group_id(text("g").into())
            .with_topics(vec![topic]);
        wait_until("the offset is set", async || {
            let response = self.admin.request(0, &request).await;
            response.error_code == 0 && response.responses[0].partitions[0].error_code == 0
        })
        .await;
    }

    /// One batch. What is before a colon in a value is its key.
    pub(super) async fn produce(&mut self, values: &[&str]) {
        let records = values
            .iter()
            .map(|it| (it.split_once(':').map(|it| it.0), *it));
        let batch = keyed_batch(&records.collect::<Vec<_>>(), None);
        assert_eq!(self.admin.produce("t", 0, batch).await.error_code, 0);
    }

    pub(super) async fn worker(&self, member: &'static str) -> TestWorker {
        TestWorker {
            client: self.node.client().await,
            member,
            epoch: 0,
            topic_id: self.topic_id,
        }
    }

    /// Waits until this start offset and lag are stored.
    pub(super) async fn wait_for_progress(&mut self, expected: (i64, i64)) {
        let query = ShareOffsetsGroupQuery {
            group_id: text("g").into(),
            topics: None,
            ..Default::default()
        };
        let request = DescribeShareGroupOffsetsRequest {
            groups: vec![query],
            ..Default::default()
        };
        wait_until(
            &format!("start offset and lag are {expected:?}"),
            async || {
                let response = self.admin.request(1, &request).await;
                let mut partitions = response.groups[0]
                    .topics
                    .iter()
                    .flat_map(|it| &it.partitions);
                partitions.any(|it| (it.start_offset, it.lag) == expected)
            },
        )
        .await;
    }

    pub(super) async fn wait_for_metric(&self, series: &str, holds: impl Fn(f64) -> bool) {
        wait_until(series, async || {
            let page = self.node.metrics();
            let value = page
                .lines()
                .find_map(|it| it.strip_prefix(series)?.strip_prefix(' ')?.parse().ok());
            value.is_some_and(&holds)
        })
        .await;
    }

    /// All that is in topic "dlq.t".
    pub(super) async fn letters(&mut self) -> Vec<LetterFields> {
        let topic = FetchTopic::default()
            .with_topic(topic_name("dlq.t"))
            .with_partitions(vec![
                FetchPartition::default().with_partition_max_bytes(1 << 20),
            ]);
        let request = FetchRequest::default().with_topics(vec![topic]);
        let mut response = self.admin.request(12, &request).await;
        let bytes = response.responses[0].partitions.remove(0).records.unwrap();
        let lossy = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let mut letters = Vec::new();
        for batch in Batches(bytes) {
            for record in batch.unwrap().records(1 << 20).unwrap().map(Result::unwrap) {
                let headers = record
                    .headers
                    .iter()
                    .map(|it| (lossy(&it.key), lossy(it.value.as_ref().unwrap())));
                let value = record
                    .value
                    .as_ref()
                    .map(|it| ("value".to_owned(), lossy(it)));
                letters.push(headers.chain(value).collect());
            }
        }
        letters
    }
}

impl TestWorker {
    pub(super) async fn try_fetch(
        &mut self,
        max_records: i32,
        wait: Duration,
    ) -> ShareFetchResponse {
        let request = ShareFetchRequest {
            group_id: Some(text("g")),
            member_id: Some(text(self.member)),
            share_session_epoch: self.epoch,
            max_wait_ms: wait.as_millis() as i32,
            min_bytes: 1,
            max_records,
            share_acquire_mode: 1,
            topics: self.topics(Vec::new()),
            ..Default::default()
        };
        let response = self.client.request(2, &request).await;
        self.epoch += i32::from(response.error_code == 0);
        response
    }

    /// The offsets that it acquires, with their delivery counts.
    async fn fetch_within(&mut self, wait: Duration) -> Vec<(i64, i16)> {
        let response = self.try_fetch(500, wait).await;
        assert_eq!(response.error_code, 0, "{response:?}");
        let partitions = response.responses.iter().flat_map(|it| &it.partitions);
        assert!(
            partitions.clone().all(|it| it.error_code == 0),
            "{response:?}"
        );
        let ranges = partitions.flat_map(|it| &it.acquired_records);
        let each = ranges.flat_map(|it| {
            (it.first_offset..=it.last_offset).map(|offset| (offset, it.delivery_count))
        });
        each.collect()
    }

    pub(super) async fn fetch(&mut self) -> Vec<(i64, i16)> {
        self.fetch_within(Duration::from_secs(20)).await
    }

    pub(super) async fn assert_gets_nothing(&mut self) {
        assert_eq!(self.fetch_within(Duration::from_millis(100)).await, []);
    }

    /// Returns the name of the error code.
    pub(super) async fn try_acknowledge(
        &mut self,
        offsets: &[i64],
        kind: AcknowledgeType,
    ) -> &'static str {
        let batches = offsets.iter().map(|&offset| AcknowledgementBatch {
            first_offset: offset,
            last_offset: offset,
            acknowledge_types: vec![kind as i8],
            ..Default::default()
        });
        let request = ShareAcknowledgeRequest {
            group_id: Some(text("g")),
            member_id: Some(text(self.member)),
            share_session_epoch: self.epoch,
            is_renew_ack: kind == AcknowledgeType::Renew,
            topics: self.topics(batches.collect()),
            ..Default::default()
        };
        self.epoch += 1;
        let response = self.client.request(2, &request).await;
        assert_eq!(response.error_code, 0, "{response:?}");
        error_name(response.responses[0].partitions[0].error_code)
    }

    pub(super) async fn acknowledge(&mut self, offsets: &[i64], kind: AcknowledgeType) {
        assert_eq!(self.try_acknowledge(offsets, kind).await, "NONE");
    }

    fn topics(&self, acknowledgement_batches: Vec<AcknowledgementBatch>) -> Vec<AcknowledgeTopic> {
        let partition = AcknowledgePartition {
            acknowledgement_batches,
            ..Default::default()
        };
        vec![AcknowledgeTopic {
            topic_id: self.topic_id,
            partitions: vec![partition],
            ..Default::default()
        }]
    }
}
