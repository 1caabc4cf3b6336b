//! Writes and reads records with all their fields, from code that is not async.

use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord};
use ottla_protocol::records::Record;
use ottla_tests::client::{connect_to, read_from};
use tokio::runtime::Runtime;

pub(crate) struct RecordAccess {
    pub(crate) client: Client,
    pub(crate) runtime: Runtime,
}

impl RecordAccess {
    pub(crate) fn at(bootstrap: &str) -> RecordAccess {
        let runtime = Runtime::new().expect("a runtime starts");
        RecordAccess {
            client: runtime.block_on(connect_to(bootstrap)),
            runtime,
        }
    }

    /// `settings` are the producer's.
    pub(crate) fn write<'a>(
        &self,
        settings: &[(&str, &str)],
        records: impl IntoIterator<Item = ProducerRecord<'a>>,
    ) {
        let mut config = ProducerConfig::default();
        for (name, value) in settings {
            assert_eq!(config.set(name, value).ok(), Some(true), "{name}");
        }
        self.runtime.block_on(async {
            let producer = Producer::new(&self.client, config);
            let mut deliveries = Vec::new();
            for record in records {
                deliveries.push(producer.send(record).await.expect("it is accepted"));
            }
            for delivery in deliveries {
                delivery.wait().await.expect("it is delivered");
            }
        });
    }

    /// Of partitions that begin at 0.
    pub(crate) fn read(&self, topic: &str, partitions: usize) -> Vec<Vec<Record>> {
        self.runtime
            .block_on(read_from(&self.client, topic, &vec![0; partitions]))
    }
}
