//! A transactional producer for one partition, which gets a new epoch with each transaction
//! (KIP-890, transactions V2). It retries after retriable errors; any other error fails the test.

use std::time::Duration;

use bytes::Bytes;
use ottla_client::{BrokerConnection, Client};
use ottla_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_protocol::messages::{
    EndTxnRequest, FindCoordinatorRequest, InitProducerIdRequest, ProduceRequest, StrBytes,
};
use ottla_protocol::records::{BatchBuilder, Compression, ProducerStamp};
use ottla_protocol::{ErrorCode, ProducerEpoch};
use tokio::time::{Instant, sleep};

const FIND_VERSION: i16 = 3;
const INIT_VERSION: i16 = 4;
const PRODUCE_VERSION: i16 = 12;
const END_VERSION: i16 = 5;
/// FindCoordinator's key type for transactional ids.
const TRANSACTION: i8 = 1;
/// The pause before a retry: that of the Java client.
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// How long the coordinator may take to become available.
const COORDINATOR_MAX: Duration = Duration::from_secs(30);
/// The longest timeout that brokers allow by default: open transactions stay open during a test.
const TIMEOUT_MS: i32 = 900_000;

pub struct TestTransactionalProducer {
    connection: BrokerConnection,
    transactional_id: String,
    topic: String,
    partition: i32,
    id: i64,
    epoch: i16,
    /// The key of the records.
    pub key: Option<String>,
}

impl TestTransactionalProducer {
    /// Initialises the producer on a cluster of one broker. An open transaction with this
    /// transactional id is aborted.
    pub async fn begin(
        client: &Client,
        transactional_id: &str,
        topic: &str,
        partition: i32,
    ) -> TestTransactionalProducer {
        let view = client.view();
        let broker = view.brokers.keys().next().expect("there is a broker");
        let connection = client.with_own_connections().connection(*broker).await;
        let mut producer = TestTransactionalProducer {
            connection: connection.expect("the broker is there"),
            transactional_id: transactional_id.to_owned(),
            topic: topic.to_owned(),
            partition,
            id: -1,
            epoch: -1,
            key: None,
        };
        let deadline = Instant::now() + COORDINATOR_MAX;
        while !producer.init().await {
            assert!(Instant::now() < deadline, "no transaction coordinator");
            sleep(RETRY_DELAY).await;
        }
        producer
    }

    async fn init(&mut self) -> bool {
        let find = FindCoordinatorRequest::default()
            .with_key_type(TRANSACTION)
            .with_key(text(&self.transactional_id));
        let response = self.connection.call_with_version(&find, FIND_VERSION).await;
        if response.expect("a response").error_code != 0 {
            return false;
        }
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(text(&self.transactional_id).into()))
            .with_transaction_timeout_ms(TIMEOUT_MS)
            .with_producer_id((-1).into())
            .with_producer_epoch(-1);
        let response = self
            .connection
            .call_with_version(&request, INIT_VERSION)
            .await;
        let response = response.expect("a response");
        (self.id, self.epoch) = (response.producer_id.0, response.producer_epoch);
        response.error_code == 0
    }

    /// Writes the only batch of a transaction: this number of records, all with this value.
    pub async fn write(&self, records: i32, value: &[u8]) {
        let partition = PartitionProduceData::default()
            .with_index(self.partition)
            .with_records(Some(self.batch(records, value)));
        let topic = TopicProduceData::default()
            .with_name(text(&self.topic).into())
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default()
            .with_transactional_id(Some(text(&self.transactional_id).into()))
            .with_acks(-1)
            .with_timeout_ms(30_000)
            .with_topic_data(vec![topic]);
        loop {
            let response = self
                .connection
                .call_with_version(&request, PRODUCE_VERSION)
                .await;
            let response = response.expect("a response");
            if is_done(response.responses[0].partition_responses[0].error_code) {
                return;
            }
            sleep(RETRY_DELAY).await;
        }
    }

    fn batch(&self, records: i32, value: &[u8]) -> Bytes {
        let stamp = ProducerStamp {
            producer_id: self.id,
            producer_epoch: ProducerEpoch(self.epoch),
            base_sequence: 0,
            transactional: true,
        };
        let mut builder = BatchBuilder::new(Compression::None).with_producer(stamp);
        for _ in 0..records {
            builder.push(0, self.key.as_deref().map(str::as_bytes), Some(value), &[]);
        }
        let batch = builder.build().expect("nothing is compressed");
        batch.to_bytes()
    }

    /// Ends the transaction. The next one can then begin.
    pub async fn end(&mut self, commits: bool) {
        let request = EndTxnRequest::default()
            .with_transactional_id(text(&self.transactional_id).into())
            .with_producer_id(self.id.into())
            .with_producer_epoch(self.epoch)
            .with_committed(commits);
        loop {
            let response = self
                .connection
                .call_with_version(&request, END_VERSION)
                .await;
            let response = response.expect("a response");
            if is_done(response.error_code) {
                (self.id, self.epoch) = (response.producer_id.0, response.producer_epoch);
                return;
            }
            sleep(RETRY_DELAY).await;
        }
    }
}

/// Whether the request has succeeded; otherwise it has to be retried.
fn is_done(code: i16) -> bool {
    let code = ErrorCode::from_code(code);
    let is_retriable = code.retriable();
    assert!(
        is_retriable || code == ErrorCode::None,
        "a transactional request was rejected: {code:?}"
    );
    !is_retriable
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}
