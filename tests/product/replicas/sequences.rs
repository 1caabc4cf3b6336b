//! A transactional producer that keeps its epoch after an abort, as librdkafka does, on three brokers.

use std::time::Duration;

use ottla_client::transaction::TransactionalProducer;
use ottla_client::{BrokerConnection, Client};
use ottla_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use ottla_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_protocol::messages::{
    AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest, ProduceRequest, StrBytes,
};
use ottla_protocol::records::{BatchBuilder, Compression, ProducerStamp};
use ottla_protocol::{ErrorCode, NodeId, ProducerEpoch};
use ottla_tests::client::connect_to;
use ottla_tests::wait::until;
use ottla_tests::{BrokerSettings, ClusterProcesses, Suite, standalone_cases};
use tokio::runtime::Runtime;
use tokio::time::{Instant, sleep};

use super::witnesses::leader;
use crate::product::common::run::{SETTLED_WITHIN, ottla_at, wait_for_in_sync};

const ID: StrBytes = StrBytes::from_static_str("teller");
const TOPIC: StrBytes = StrBytes::from_static_str("t");

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        a_new_record_with_the_sequence_of_an_aborted_one_is_not_acknowledged
    );
}

fn a_new_record_with_the_sequence_of_an_aborted_one_is_not_acknowledged() {
    let settings = BrokerSettings::quick().with("broker.session.timeout.ms", "2000");
    let mut cluster = ClusterProcesses::start(3, settings).expect("three brokers form a cluster");
    let (at, runtime) = (cluster.bootstrap(), Runtime::new().expect("a runtime"));
    ottla_at(&at, "topic create t --partitions 1").succeed();
    wait_for_in_sync(&at, "t", 3);
    let mut producer = Teller {
        client: runtime.block_on(connect_to(&at)),
        id: -1,
        epoch: -1,
    };
    runtime.block_on(async {
        // This creates the topic of the transaction coordinators.
        let other = TransactionalProducer::init(&producer.client, "other", "other", 60_000).await;
        other.expect("there is a coordinator");
        producer.raise_epoch().await;
        assert_eq!(producer.write("aborted").await, ErrorCode::None);
        assert_eq!(producer.write("aborted").await, ErrorCode::None, "a retry");
        producer.end(false).await;
    });
    let expect_rejection = |when: &str| {
        let code = runtime.block_on(producer.write("lost"));
        assert_eq!(code, ErrorCode::UnknownProducerId, "{when}");
    };
    expect_rejection("after the abort");
    let first = until("there is a leader", SETTLED_WITHIN, || leader(&at));
    cluster.brokers()[first as usize - 1].kill();
    expect_rejection("with another leader");
    cluster.brokers().iter_mut().for_each(|it| it.kill());
    cluster.start_all().expect("the brokers start again");
    expect_rejection("after a restart");

    // This is what librdkafka and Java do after that error.
    runtime.block_on(async {
        producer.end(false).await;
        producer.raise_epoch().await;
        assert_eq!(producer.write("committed").await, ErrorCode::None);
        producer.end(true).await;
    });
    let consume = "consume t --from earliest --exit-at-end --isolation read_committed";
    let read = until("the commit is visible", SETTLED_WITHIN, || {
        Some(ottla_at(&at, consume).succeed().stdout).filter(|it| !it.is_empty())
    });
    assert_eq!(read, "committed\n");
}

/// It uses the versions of the requests from before KIP-890, and always sends sequence 0.
struct Teller {
    client: Client,
    id: i64,
    epoch: i16,
}

impl Teller {
    async fn raise_epoch(&mut self) {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(ID.into()))
            .with_transaction_timeout_ms(900_000)
            .with_producer_id(self.id.into())
            .with_producer_epoch(self.epoch);
        let mut granted = (-1, -1);
        let code = self.ask(async |broker| {
            let response = broker.call_with_version(&request, 4).await.ok()?;
            granted = (response.producer_id.0, response.producer_epoch);
            Some(response.error_code)
        });
        assert_eq!(code.await, ErrorCode::None);
        (self.id, self.epoch) = granted;
    }

    async fn write(&self, value: &str) -> ErrorCode {
        let added = AddPartitionsToTxnTopic::default()
            .with_name(TOPIC.into())
            .with_partitions(vec![0]);
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(ID.into())
            .with_v3_and_below_producer_id(self.id.into())
            .with_v3_and_below_producer_epoch(self.epoch)
            .with_v3_and_below_topics(vec![added]);
        let code = self.ask(async |broker| {
            let response = broker.call_with_version(&request, 3).await.ok()?;
            let topic = response.results_by_topic_v3_and_below.first()?;
            Some(topic.results_by_partition.first()?.partition_error_code)
        });
        assert_eq!(code.await, ErrorCode::None);

        let mut batch = BatchBuilder::new(Compression::None).with_producer(ProducerStamp {
            producer_id: self.id,
            producer_epoch: ProducerEpoch(self.epoch),
            base_sequence: 0,
            transactional: true,
        });
        batch.push(0, None, Some(value.as_bytes()), &[]);
        let batch = batch.build().expect("nothing is compressed").to_bytes();
        let partition = PartitionProduceData::default().with_records(Some(batch));
        let topic = TopicProduceData::default()
            .with_name(TOPIC.into())
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default()
            .with_transactional_id(Some(ID.into()))
            .with_acks(-1)
            .with_timeout_ms(5_000)
            .with_topic_data(vec![topic]);
        self.ask(async |broker| {
            let response = broker.call_with_version(&request, 9).await.ok()?;
            let topic = response.responses.first()?;
            Some(topic.partition_responses.first()?.error_code)
        })
        .await
    }

    async fn end(&self, commits: bool) {
        let request = EndTxnRequest::default()
            .with_transactional_id(ID.into())
            .with_producer_id(self.id.into())
            .with_producer_epoch(self.epoch)
            .with_committed(commits);
        let code = self
            .ask(async |broker| Some(broker.call_with_version(&request, 3).await.ok()?.error_code));
        assert_eq!(code.await, ErrorCode::None);
    }

    /// Sends a request to each broker in turn, until the leader or coordinator gives a final response.
    async fn ask(&self, mut call: impl AsyncFnMut(BrokerConnection) -> Option<i16>) -> ErrorCode {
        let deadline = Instant::now() + SETTLED_WITHIN;
        loop {
            for node in (1..=3).map(NodeId) {
                if let Ok(broker) = self.client.connection(node).await
                    && let Some(code) = call(broker).await.map(ErrorCode::from_code)
                    && !code.retriable()
                {
                    return code;
                }
            }
            assert!(Instant::now() < deadline, "no broker has responded");
            sleep(Duration::from_millis(20)).await;
        }
    }
}
