//! Measures jobs, expected offsets and tenants on three brokers with three replicas. Run manually, not by CI.
#![allow(
    clippy::print_stdout,
    reason = "a command line tool talks to its terminal"
)]

mod conditional;
mod delays;
mod functions;
mod state;
mod tenants;

use clap::Parser;
use ottla_client::admin::NewTopic;
use ottla_client::{Client, TopicPartition};
use ottla_protocol::Offset;
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_tests::client::connect_to;
use ottla_tests::process::kill_all_on_panic;
use ottla_tests::{BrokerSettings, ClusterProcesses};

/// Measures jobs, expected offsets and tenants.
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
    /// The CPU time for filtering JSON with a function, and with Kafka Streams on Apache Kafka
    Filter {
        /// How many records of 1 KiB are filtered
        #[arg(long, default_value_t = 2_000_000)]
        records: u64,
    },
    /// The latency through a function at 1,000 records a second, and that of producers while a function loops
    Function,
    /// The CPU time of a stateful function, against one without state and Kafka Streams, and its time to fail over
    State {
        /// How many records of 200 bytes each run has
        #[arg(long, default_value_t = 4_000_000)]
        records: u64,
    },
    /// The requests per second of a push subscription
    Push,
    /// The rate of a tenant against its limit, with the load on one broker and on three
    TenantRate,
    /// The latency of a quiet tenant while another one sends as fast as it can
    TenantNeighbor {
        /// The produce rate of the other tenant
        #[arg(long, default_value = "5M")]
        limit: String,
    },
}

#[tokio::main]
async fn main() {
    kill_all_on_panic();
    let start = async || {
        let starting =
            || ClusterProcesses::start(3, BrokerSettings::default()).expect("the brokers start");
        let cluster = tokio::task::block_in_place(starting);
        (connect_to(&cluster.bootstrap()).await, cluster)
    };
    match Measurement::parse() {
        Measurement::Lateness => delays::lateness(&start().await.0).await,
        Measurement::Pending { records } => {
            let (client, mut cluster) = start().await;
            delays::pending(&mut cluster, &client, records).await;
        }
        Measurement::Conditional => conditional::measure(&start().await.0).await,
        Measurement::Filter { records } => Box::pin(functions::filter(records)).await,
        Measurement::Function => Box::pin(functions::latency()).await,
        Measurement::State { records } => Box::pin(state::measure(records)).await,
        Measurement::Push => Box::pin(functions::push(300_000)).await,
        Measurement::TenantRate => tokio::task::block_in_place(tenants::rate),
        Measurement::TenantNeighbor { limit } => {
            tokio::task::block_in_place(|| tenants::neighbor(&limit))
        }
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
