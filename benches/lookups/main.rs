//! Measures lookups by key on one broker, against plain fetches and produce requests. Run manually, not by CI.
#![allow(
    clippy::print_stdout,
    reason = "a command line tool talks to its terminal"
)]

mod load;
mod reading;

use std::time::{Duration, Instant};

use clap::{Parser, ValueEnum};
use load::Table;
use ottla_client::consumer::KeyLookup;
use ottla_client::{Client, IfMissing};
use ottla_tests::client::connect;
use ottla_tests::process::kill_all_on_panic;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings};

const MIB: f64 = (1 << 20) as f64;
const ROUNDS: usize = 3;

/// Measures lookups by key. Each key has ten records of 200 bytes, in batches of 16 KiB.
#[derive(Parser)]
struct Options {
    measurement: Measurement,
    /// The number of keys in the large topic; the small one has a tenth of them
    #[arg(long, default_value_t = 1_000_000)]
    keys: u64,
}

#[derive(Clone, Copy, ValueEnum)]
enum Measurement {
    /// The rate, CPU time and memory of producing with an index and without
    Producing,
    /// Lookups beside fetches and a scan. If the system evicts idle pages from its cache, set TMPDIR to /dev/shm
    Reading,
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    kill_all_on_panic();
    let Options { measurement, keys } = Options::parse();
    match measurement {
        Measurement::Producing => compare_producing(keys).await,
        Measurement::Reading => read(keys).await,
    }
}

async fn compare_producing(keys: u64) {
    let mut memory = Vec::new();
    for round in 1..=ROUNDS {
        let (plain, indexed) = (produce(keys, "none").await, produce(keys, "history").await);
        println!(
            "producing, round {round}: {:.0} MiB/s without an index and {:.0} with history, {:.2} times; \
             {:.2} and {:.2} s of the broker's CPU time; the index was complete {:.1} s after the last record",
            plain.rate,
            indexed.rate,
            indexed.rate / plain.rate,
            plain.cpu.as_secs_f64(),
            indexed.cpu.as_secs_f64(),
            indexed.index_delay.as_secs_f64()
        );
        memory.push([plain.peak_bytes, indexed.peak_bytes].map(|it| it as f64 / MIB));
    }
    for [plain, indexed] in memory {
        println!(
            "the most anonymous memory while producing: {plain:.1} MiB without an index and {indexed:.1} with history"
        );
    }
}

struct Produced {
    /// In MiB per second.
    rate: f64,
    /// Until the index is complete.
    cpu: Duration,
    index_delay: Duration,
    peak_bytes: u64,
}

async fn start() -> (BrokerProcess, Client) {
    let broker = BrokerProcess::start(BrokerKind::Ottla, BrokerSettings::default());
    let broker = broker.expect("the broker starts");
    let client = connect(&broker).await;
    (broker, client)
}

/// Runs the work, and returns the most anonymous memory that the broker had meanwhile.
async fn with_peak<T>(broker: &BrokerProcess, work: impl Future<Output = T>) -> (T, u64) {
    let mut peak = 0;
    let sampling = async {
        loop {
            peak = peak.max(broker.usage().expect("it runs").anonymous_bytes);
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let result = tokio::select! {
        result = work => result,
        () = sampling => unreachable!("the samples do not end"),
    };
    (result, peak)
}

async fn produce(keys: u64, index: &str) -> Produced {
    let (broker, client) = start().await;
    let table = Table::create(&client, "events", keys, index).await;
    ottla_benches::memory::touch_free_memory(table.bytes());
    let work = async {
        let begun = Instant::now();
        table.fill(&client).await;
        let filled = begun.elapsed();
        if index != "none" {
            table.wait_for_index(&client).await;
        }
        (filled, begun.elapsed() - filled)
    };
    let ((filled, index_delay), peak_bytes) = with_peak(&broker, work).await;
    Produced {
        rate: table.bytes() as f64 / MIB / filled.as_secs_f64(),
        cpu: broker.usage().expect("it runs").cpu,
        index_delay,
        peak_bytes,
    }
}

async fn read(keys: u64) {
    let (broker, client) = start().await;
    let large = Table::create(&client, "large", keys, "history").await;
    let small = Table::create(&client, "small", keys / 10, "history").await;
    for table in [&large, &small] {
        table.fill(&client).await;
        table.wait_for_index(&client).await;
    }
    let mut clients = Vec::new();
    for _ in 0..16 {
        let client = connect(&broker).await;
        let known = client.topic(&large.partition.topic, IfMissing::Fail).await;
        known.expect("the topic exists");
        clients.push(client);
    }
    for round in 0..=ROUNDS {
        let (floor, fetch_bytes) = with_peak(&broker, reading::fetches(&clients, &large)).await;
        let (newest, lookup_bytes) = with_peak(&broker, reading::newest(&clients, &large)).await;
        let long = reading::histories(&client, &large).await;
        let short = reading::histories(&client, &small).await;
        if round == 0 {
            continue;
        }
        println!(
            "newest record, round {round}: {:.0} fetches/s and {:.0} lookups/s, {:.2} times; p99 {:.2} and {:.2} ms; \
             anonymous memory {:.1} and {:.1} MiB",
            floor.rate,
            newest.rate,
            newest.rate / floor.rate,
            floor.p99_ms,
            newest.p99_ms,
            fetch_bytes as f64 / MIB,
            lookup_bytes as f64 / MIB
        );
        println!(
            "history, round {round}: p50 {:.3} ms with {} records and {:.3} ms with {}, {:.2} times",
            long.p50_ms,
            large.records(),
            short.p50_ms,
            small.records(),
            long.p50_ms / short.p50_ms
        );
    }
    let lookup = KeyLookup {
        is_history: true,
        ..KeyLookup::of(load::key(keys / 2))
    };
    let begun = Instant::now();
    let scanned = client.scan_for_key(&large.partition, &lookup, drop).await;
    let took = begun.elapsed();
    let found = client.look_up_in(&large.partition, &lookup).await;
    assert_eq!(
        scanned.expect("the scan succeeds").records,
        found.expect("the lookup succeeds").records
    );
    println!("a scan for one history: {:.2} s", took.as_secs_f64());
}
