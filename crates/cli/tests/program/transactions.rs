//! Transactions. The command line has no transactional producer, so this test uses the client library.

use ottla_client::transaction::TransactionalProducer;
use ottla_client::{Address, Client, ClientConfig, TopicPartition};
use ottla_protocol::records::{BatchBuilder, Compression};

use crate::broker::Broker;
use crate::command::{TIMEOUT, until};

#[tokio::test]
async fn read_committed_shows_only_committed_transactions() {
    let broker = Broker::start();
    broker.ottla("topic create ledger").succeed();
    let address = Address::new("127.0.0.1", broker.address.port());
    let client = &Client::connect(ClientConfig::new(vec![address]))
        .await
        .unwrap();
    let timeout_ms = TIMEOUT.as_millis().try_into().unwrap();

    for (value, commits) in [("first", true), ("aborted", false), ("second", true)] {
        // Initializing waits until the previous transaction is complete.
        let producer = TransactionalProducer::init(client, "teller", "tellers", timeout_ms).await;
        let mut producer = producer.unwrap();
        let mut batch = BatchBuilder::new(Compression::None).with_producer(producer.stamp());
        batch.push(0, None, Some(value.as_bytes()), &[]);
        let partition = TopicPartition::new("ledger", 0);
        producer
            .append(client, &partition, &batch.build().unwrap())
            .await
            .unwrap();
        producer.end(client, commits).await.unwrap();
    }

    assert_eq!(broker.consume("ledger"), "first\naborted\nsecond\n");
    let committed = until("the last commit is visible", || {
        let consume = "consume ledger --from earliest --exit-at-end --isolation read_committed";
        Some(broker.ottla(consume).succeed().stdout).filter(|it| it.contains("second"))
    });
    assert_eq!(committed, "first\nsecond\n");
}
