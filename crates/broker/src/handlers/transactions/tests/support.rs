//! A transactional client that sends single requests, by the rules of either level of `transaction.version`.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use ottla_protocol::ProducerEpoch;
use ottla_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use ottla_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_protocol::messages::{
    AddPartitionsToTxnRequest, EndTxnRequest, FetchRequest, FindCoordinatorRequest,
    InitProducerIdRequest, ProduceRequest,
};
use ottla_protocol::records::{Batches, ProducerStamp};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::node::testing::{
    TEST_TIMEOUT, TestClient, TestNode, error_name, keyed_batch, produce_request, text, topic_name,
};

/// Few partitions of the internal topics, so that tests are quick.
pub(super) const FEW_PARTITIONS: &[&str] = &[
    "transaction.state.log.num.partitions=3",
    "offsets.topic.num.partitions=3",
    "group.initial.rebalance.delay.ms=0",
];

/// A node with topic "t" of two partitions.
pub(super) async fn node_with_topic() -> (TestNode, TestClient) {
    let node = TestNode::start(FEW_PARTITIONS).await;
    let mut client = node.client().await;
    client.create("t", 2, &[]).await;
    (node, client)
}

/// The protocol that a client uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClientLevel {
    /// One epoch for all transactions; partitions are added before the first write to them.
    One,
    /// An epoch for each transaction; partitions are added by the first write.
    Two,
}

impl ClientLevel {
    pub(super) const BOTH: [ClientLevel; 2] = [ClientLevel::One, ClientLevel::Two];

    pub(super) fn produce_version(self) -> i16 {
        match self {
            ClientLevel::One => 11,
            ClientLevel::Two => 12,
        }
    }

    pub(super) fn end_version(self) -> i16 {
        match self {
            ClientLevel::One => 4,
            ClientLevel::Two => 5,
        }
    }
}

pub(crate) struct TransactionalWriter {
    pub(super) client: TestClient,
    pub(super) level: ClientLevel,
    pub(super) transactional_id: &'static str,
    pub(super) id: i64,
    pub(super) epoch: i16,
    /// Sequence of the next record, by partition.
    pub(super) sequences: BTreeMap<i32, i32>,
}

impl TransactionalWriter {
    /// A client that has found its coordinator and has its producer id and epoch.
    pub(crate) async fn begin(
        node: &TestNode,
        level: ClientLevel,
        transactional_id: &'static str,
    ) -> TransactionalWriter {
        TransactionalWriter::begin_with_timeout(node, level, transactional_id, 60_000).await
    }

    pub(super) async fn begin_with_timeout(
        node: &TestNode,
        level: ClientLevel,
        transactional_id: &'static str,
        timeout_ms: i32,
    ) -> TransactionalWriter {
        let mut client = node.client().await;
        let find = FindCoordinatorRequest::default()
            .with_key_type(1)
            .with_coordinator_keys(vec![text(transactional_id)]);
        let found = client.request(4, &find).await;
        assert_eq!(found.coordinators[0].error_code, 0, "{found:?}");
        let mut writer = TransactionalWriter {
            client,
            level,
            transactional_id,
            id: -1,
            epoch: -1,
            sequences: BTreeMap::new(),
        };
        writer.init(timeout_ms).await;
        writer
    }

    /// Gets the producer id and epoch; retries while a previous transaction is being ended.
    async fn init(&mut self, timeout_ms: i32) {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(text(self.transactional_id).into()))
            .with_transaction_timeout_ms(timeout_ms)
            .with_producer_id((-1).into())
            .with_producer_epoch(-1);
        let deadline = Instant::now() + TEST_TIMEOUT;
        loop {
            let response = self.client.request(4, &request).await;
            match error_name(response.error_code) {
                "NONE" => {
                    (self.id, self.epoch) = (response.producer_id.0, response.producer_epoch);
                    return;
                }
                "CONCURRENT_TRANSACTIONS" if Instant::now() < deadline => {
                    sleep(Duration::from_millis(10)).await;
                }
                other => panic!("{other}"),
            }
        }
    }

    fn batch(&self, partition: i32, values: &[&str]) -> Bytes {
        let stamp = ProducerStamp {
            producer_id: self.id,
            producer_epoch: ProducerEpoch(self.epoch),
            base_sequence: self.sequences.get(&partition).copied().unwrap_or(0),
            transactional: true,
        };
        let values: Vec<_> = values.iter().map(|&value| (None, value)).collect();
        keyed_batch(&values, Some(stamp))
    }

    pub(super) fn produce_request(
        &self,
        topic: &str,
        partition: i32,
        values: &[&str],
    ) -> ProduceRequest {
        let records = Some(self.batch(partition, values));
        let id = Some(text(self.transactional_id).into());
        produce_request(-1, topic, Uuid::nil(), partition, records).with_transactional_id(id)
    }

    /// Writes to a partition of topic "t", which is added first if the client has to; returns the name of the error
    /// code.
    pub(crate) async fn write(&mut self, partition: i32, values: &[&str]) -> &'static str {
        if self.level == ClientLevel::One {
            let added = self.add(partition).await;
            if added != "NONE" {
                return added;
            }
        }
        self.write_unadded(partition, values).await
    }

    /// Writes without adding the partition.
    pub(super) async fn write_unadded(&mut self, partition: i32, values: &[&str]) -> &'static str {
        let request = self.produce_request("t", partition, values);
        let response = self
            .client
            .request(self.level.produce_version(), &request)
            .await;
        let response = error_name(response.responses[0].partition_responses[0].error_code);
        if response == "NONE" {
            *self.sequences.entry(partition).or_default() += values.len() as i32;
        }
        response
    }

    /// Adds a partition like clients of level one, once the previous transaction is complete.
    pub(super) async fn add(&mut self, partition: i32) -> &'static str {
        self.add_partition_of("t", partition).await
    }

    pub(super) async fn add_partition_of(&mut self, topic: &str, partition: i32) -> &'static str {
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(topic_name(topic))
            .with_partitions(vec![partition]);
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(text(self.transactional_id).into())
            .with_v3_and_below_producer_id(self.id.into())
            .with_v3_and_below_producer_epoch(self.epoch)
            .with_v3_and_below_topics(vec![topic]);
        let deadline = Instant::now() + TEST_TIMEOUT;
        loop {
            let response = self.client.request(3, &request).await;
            let topic = &response.results_by_topic_v3_and_below[0];
            let response = error_name(topic.results_by_partition[0].partition_error_code);
            if response != "CONCURRENT_TRANSACTIONS" || Instant::now() > deadline {
                return response;
            }
            sleep(Duration::from_millis(10)).await;
        }
    }

    /// Commits or aborts; returns the name of the error code.
    pub(crate) async fn end(&mut self, commits: bool) -> &'static str {
        let request = self.end_request(commits);
        let response = self
            .client
            .request(self.level.end_version(), &request)
            .await;
        let name = error_name(response.error_code);
        if name == "NONE" && self.level == ClientLevel::Two {
            (self.id, self.epoch) = (response.producer_id.0, response.producer_epoch);
            self.sequences.clear();
        }
        name
    }

    pub(super) fn end_request(&self, commits: bool) -> EndTxnRequest {
        EndTxnRequest::default()
            .with_transactional_id(text(self.transactional_id).into())
            .with_producer_id(self.id.into())
            .with_producer_epoch(self.epoch)
            .with_committed(commits)
    }
}

/// A consumer's view of a partition of topic "t".
#[derive(Debug, Default, PartialEq)]
pub(super) struct VisibleRecords {
    pub(super) values: Vec<String>,
    /// Producer id and first offset of aborted transactions.
    pub(super) aborted: Vec<(i64, i64)>,
    pub(super) last_stable_offset: i64,
    pub(super) high_watermark: i64,
}

/// Reads everything from offset 0 with one request; markers are not in `values`.
pub(super) async fn read(
    client: &mut TestClient,
    partition: i32,
    committed_only: bool,
) -> VisibleRecords {
    let fetch_partition = FetchPartition::default()
        .with_partition(partition)
        .with_partition_max_bytes(1 << 20);
    let topic = FetchTopic::default()
        .with_topic(topic_name("t"))
        .with_partitions(vec![fetch_partition]);
    let request = FetchRequest::default()
        .with_replica_id((-1).into())
        .with_max_bytes(1 << 20)
        .with_isolation_level(committed_only.into())
        .with_session_epoch(-1)
        .with_topics(vec![topic]);
    let response = client.request(11, &request).await;
    let response = &response.responses[0].partitions[0];
    assert_eq!(error_name(response.error_code), "NONE");
    let mut seen = VisibleRecords {
        last_stable_offset: response.last_stable_offset,
        high_watermark: response.high_watermark,
        ..VisibleRecords::default()
    };
    for aborted in response.aborted_transactions.iter().flatten() {
        seen.aborted
            .push((aborted.producer_id.0, aborted.first_offset));
    }
    for batch in Batches(response.records.clone().unwrap_or_default()) {
        let batch = batch.unwrap();
        if batch.header.attributes.is_control() {
            continue;
        }
        for record in batch.records(1 << 20).unwrap() {
            let value = record.unwrap().value.unwrap();
            seen.values.push(String::from_utf8(value.to_vec()).unwrap());
        }
    }
    seen
}

/// Reads until no transaction is open: markers are written after the response to the end of a transaction.
pub(super) async fn read_stable(client: &mut TestClient, partition: i32) -> VisibleRecords {
    let deadline = Instant::now() + TEST_TIMEOUT;
    loop {
        let seen = read(client, partition, true).await;
        if seen.last_stable_offset == seen.high_watermark {
            return seen;
        }
        assert!(Instant::now() < deadline, "{seen:?}");
        sleep(Duration::from_millis(10)).await;
    }
}
