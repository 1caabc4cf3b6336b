//! Each client sends one request at a time, for a random key or offset.

use std::time::{Duration, Instant};

use futures::future::join_all;
use ottla_client::Client;
use ottla_client::consumer::{ConsumerConfig, FetchOutcome, KeyLookup};
use ottla_platform::seed::Random;
use ottla_protocol::Offset;

use crate::load::{RECORDS_PER_KEY, Table, key};

const ROUND: Duration = Duration::from_secs(3);

pub(crate) struct Figures {
    /// In requests per second.
    pub(crate) rate: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
}

/// The floor: a Fetch of the one batch at an offset, whose records the client does not read.
pub(crate) async fn fetches(clients: &[Client], table: &Table) -> Figures {
    let config = ConsumerConfig {
        partition_bytes_max: 1,
        check_crcs: false,
        ..ConsumerConfig::default()
    };
    measure(clients, table.records(), async |client, offset| {
        let leader = client.view().leader(&table.partition.topic, 0);
        let asked = vec![(table.partition.clone(), Offset(offset as i64))];
        let outcome = client
            .fetch_once(leader, &config, asked)
            .await
            .remove(0)
            .outcome;
        let FetchOutcome::Records(fetched) = outcome else {
            panic!("the fetch at offset {offset} has no records: {outcome:?}");
        };
        assert_eq!(fetched.batches().len(), 1);
    })
    .await
}

pub(crate) async fn newest(clients: &[Client], table: &Table) -> Figures {
    measure(clients, table.keys, async |client, number| {
        let lookup = KeyLookup::of(key(number));
        let page = client.look_up_in(&table.partition, &lookup).await;
        assert_eq!(page.expect("the lookup succeeds").records.len(), 1);
    })
    .await
}

pub(crate) async fn histories(client: &Client, table: &Table) -> Figures {
    measure(
        std::slice::from_ref(client),
        table.keys,
        async |client, number| {
            let lookup = KeyLookup {
                is_history: true,
                ..KeyLookup::of(key(number))
            };
            let page = client.look_up_in(&table.partition, &lookup).await;
            let records = page.expect("the lookup succeeds").records;
            assert_eq!(records.len() as u64, RECORDS_PER_KEY);
        },
    )
    .await
}

/// `request` gets a random number below `bound`.
async fn measure(clients: &[Client], bound: u64, request: impl AsyncFn(&Client, u64)) -> Figures {
    let (begun, request) = (Instant::now(), &request);
    let loops = clients.iter().zip(0..).map(|(client, number)| async move {
        let (mut random, mut times) = (
            Random::new(ottla_platform::clock::system().now_ms() as u64 * 100 + number),
            Vec::new(),
        );
        while begun.elapsed() < ROUND {
            let sent = Instant::now();
            request(client, random.below(bound)).await;
            times.push(sent.elapsed());
        }
        times
    });
    let mut times = join_all(loops).await.concat();
    let rate = times.len() as f64 / begun.elapsed().as_secs_f64();
    times.sort_unstable();
    let [p50_ms, p99_ms] = [50, 99].map(|it| times[times.len() * it / 100].as_secs_f64() * 1e3);
    Figures {
        rate,
        p50_ms,
        p99_ms,
    }
}
