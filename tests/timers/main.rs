//! Measures delayed delivery and expected offsets on three brokers with three replicas. Run manually, not by CI.
#![allow(
    clippy::print_stdout,
    reason = "a command line tool talks to its terminal"
)]

mod conditional;
mod delays;

use clap::Parser;
use ottla_client::admin::NewTopic;
use ottla_client::{Client, TopicPartition};
use ottla_protocol::Offset;
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_tests::client::connect_to;
use ottla_tests::process::kill_all_on_panic;
use ottla_tests::{BrokerSettings, ClusterProcesses};

/// Measures delayed delivery and expected offsets.
#[derive(Parser)]
enum Measurement {
    /// How late records arrive when 1,000 are due each second
    Lateness,
    /// The memory for pending records in one partition, and the first delivery after its leader is killed
    Pending {
        /// How many records are pending
        #[arg(long, default_value_t = 10_000_000)]
        records: u64,
    },
    /// Appends with an expected offset, beside appends to an ordinary topic
    Conditional,
}

#[tokio::main]
async fn main() {
    kill_all_on_panic();
    let measurement = Measurement::parse();
    let start =
        || ClusterProcesses::start(3, BrokerSettings::default()).expect("the brokers start");
    let mut cluster = tokio::task::block_in_place(start);
    let client = connect_to(&cluster.bootstrap()).await;
    match measurement {
        Measurement::Lateness => delays::lateness(&client).await,
        Measurement::Pending { records } => delays::pending(&mut cluster, &client, records).await,
        Measurement::Conditional => conditional::measure(&client).await,
    }
}

/// Creates a topic with one partition.
async fn create(client: &Client, name: &str, configs: &[(&str, &str)]) -> TopicPartition {
    let topic = NewTopic {
        name: name.to_owned(),
        partitions: Some(1),
        replication_factor: Some(3),
        configs: configs
            .iter()
            .map(|it| (it.0.to_owned(), it.1.to_owned()))
            .collect(),
        ..NewTopic::default()
    };
    let created = client.admin().create_topics(&[topic], false).await;
    created
        .and_then(|mut it| it.remove(0))
        .expect("the topic is created");
    TopicPartition::new(name, 0)
}

async fn append(
    client: &Client,
    partition: &TopicPartition,
    fill: impl FnOnce(&mut BatchBuilder),
) -> Offset {
    let mut builder = BatchBuilder::new(Compression::None);
    fill(&mut builder);
    let batch = builder.build().expect("it is not compressed");
    client
        .admin()
        .append_batch(partition, &batch)
        .await
        .expect("the batch is appended")
}
