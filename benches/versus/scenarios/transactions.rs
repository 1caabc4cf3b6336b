//! Producers that commit after a hundred records.

use std::time::Duration;

use futures::future::join_all;
use ottla_client::Client;

use super::common_figures::add_latencies;
use crate::brokers::ContenderBrokers;
use crate::figures::{Figure, MeasuredFigures, higher_is_better, lower_is_better};
use crate::latencies::Latencies;
use crate::load::topics::{TOPIC, WARM_UP, create};
use crate::load::transactions::{TransactionLoad, commit};

const RECORDS_PER_SECOND: Figure = higher_is_better("records/s");
const TRANSACTION_CPU: Figure = lower_is_better("CPU µs/transaction");

const PRODUCERS: i32 = 4;
const TRANSACTIONS: u32 = 1_000;
const RECORDS: i32 = 100;

/// Measures the producers; `every` is the interval between transactions, without a pause if it is
/// `None`.
pub(crate) async fn measure(
    brokers: &ContenderBrokers,
    every: Option<Duration>,
) -> Result<MeasuredFigures, String> {
    let client = brokers.connect().await;
    for topic in [WARM_UP, TOPIC] {
        create(&client, topic, PRODUCERS, &[]).await;
    }
    let value = [b'v'; 1_000];
    let work = TransactionLoad {
        transactions: TRANSACTIONS,
        records: RECORDS,
        value: &value,
        every,
    };
    let warm_up = TransactionLoad {
        transactions: TRANSACTIONS / 5,
        ..work
    };
    let step = async || {
        commit_all(&client, WARM_UP, warm_up).await;
        Ok(warm_up.transactions.into())
    };
    brokers.warm_up(step).await?;
    let load = async { Ok(commit_all(&client, TOPIC, work).await) };
    let (mut latencies, watched) = brokers.measure(load).await?;
    Client::close(&client);
    let transactions = f64::from(TRANSACTIONS) * f64::from(PRODUCERS);
    let records = transactions * f64::from(RECORDS);
    let mut turn = vec![
        (RECORDS_PER_SECOND, records / watched.elapsed.as_secs_f64()),
        (
            TRANSACTION_CPU,
            watched.cpu.as_secs_f64() * 1e6 / transactions,
        ),
    ];
    add_latencies(&mut turn, &mut latencies);
    Ok(turn)
}

/// The latencies of all commits.
async fn commit_all(client: &Client, topic: &str, work: TransactionLoad<'_>) -> Latencies {
    let producing = (0..PRODUCERS).map(|partition| commit(client, (topic, partition), work));
    let mut all = Latencies::default();
    for latencies in join_all(producing).await {
        all.merge(latencies);
    }
    all
}
