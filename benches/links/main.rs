//! Measures a link that copies from Apache Kafka, beside MirrorMaker 2. Run manually, not by CI.
#![allow(
    clippy::print_stdout,
    reason = "a command line tool talks to its terminal"
)]

mod copiers;
mod load;

use std::time::Duration;

use clap::Parser;
use copiers::Copier;
use ottla_client::Client;
use ottla_tests::client::{connect, create_topic, end_offsets};
use ottla_tests::process::kill_all_on_panic;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings};
use tokio::time::{Instant, sleep};

const TOPIC: &str = "measured";
const PARTITIONS: i32 = 6;
/// Of 1 KiB, so that a backlog is 1 GiB.
const RECORDS: i64 = 1 << 20;
const WARM_UP_ROUNDS: usize = 2;

/// Measures a link that copies from Apache Kafka.
#[derive(Parser)]
enum Measurement {
    /// The speed and the CPU time for a backlog of 1 GiB, and the lag at 5,000 records per second, beside MirrorMaker 2
    Copy {
        /// How often each is measured after the warm-up
        #[arg(long, default_value_t = 5)]
        rounds: usize,
    },
    /// The memory for a backlog of 2 GiB in 1,000 partitions, with three values of --buffer
    Memory,
}

#[tokio::main]
async fn main() {
    kill_all_on_panic();
    let measurement = Measurement::parse();
    let source = start(BrokerKind::Kafka);
    let client = connect(&source).await;
    match measurement {
        Measurement::Copy { rounds } => copy(&source, &client, rounds).await,
        Measurement::Memory => memory(&source, &client).await,
    }
}

fn start(kind: BrokerKind) -> BrokerProcess {
    let settings = BrokerSettings::default().with("auto.create.topics.enable", "false");
    BrokerProcess::start(kind, settings).expect("the broker starts")
}

async fn copy(source: &BrokerProcess, client: &Client, rounds: usize) {
    create_topic(client, TOPIC, PARTITIONS, &[]).await;
    let copiers = [
        Copier::mirror_maker(source).await,
        Copier::link(source, "").await,
    ];
    for round in 1..=WARM_UP_ROUNDS + rounds {
        load::fill(client, PARTITIONS, RECORDS).await;
        let ends = end_offsets(client, TOPIC, PARTITIONS).await;
        let mut figures = Vec::new();
        for copier in &copiers {
            // Each begins without the dirty pages of the one before.
            rustix::fs::sync();
            let (began, cpu) = (Instant::now(), copier.usage().cpu);
            copier.set_paused(false);
            copier.wait_for(&ends).await;
            figures.push((
                1024.0 / began.elapsed().as_secs_f64(),
                (copier.usage().cpu - cpu).as_secs_f64(),
            ));
            copier.set_paused(true);
        }
        let ((old_speed, old_cpu), (speed, cpu)) = (figures[0], figures[1]);
        println!(
            "{}: MirrorMaker 2 {old_speed:.0} MiB/s and {old_cpu:.2} CPU s/GiB; link {speed:.0} MiB/s ({:.2}×) and {cpu:.2} CPU s/GiB ({:.2}×)",
            if round > WARM_UP_ROUNDS {
                "measured"
            } else {
                "warm-up"
            },
            speed / old_speed,
            cpu / old_cpu
        );
    }
    for copier in &copiers {
        copier.set_paused(false);
        let ends = end_offsets(client, TOPIC, PARTITIONS).await;
        copier.wait_for(&ends).await;
        rustix::fs::sync();
        let [median, p99, most] = load::lag_ms(client, &copier.client, &ends).await;
        println!(
            "{}, from the producer to a consumer of the copy: p50 {median} ms, p99 {p99} ms, most {most} ms",
            copier.name()
        );
        copier.set_paused(true);
    }
}

async fn memory(source: &BrokerProcess, client: &Client) {
    const MANY: i32 = 1_000;
    create_topic(client, TOPIC, MANY, &[]).await;
    let mut links = Vec::new();
    for options in ["--buffer 4M", "", "--buffer 256M"] {
        links.push((options, Copier::link(source, options).await));
    }
    load::fill(client, MANY, 2 * RECORDS).await;
    let ends = end_offsets(client, TOPIC, MANY).await;
    for (options, link) in links {
        let (before, began) = (link.usage().anonymous_bytes, Instant::now());
        let mut peak = before;
        link.set_paused(false);
        let watching = async {
            loop {
                peak = peak.max(link.usage().anonymous_bytes);
                sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::select! { () = link.wait_for(&ends) => {}, () = watching => {} }
        let speed = 2048.0 / began.elapsed().as_secs_f64();
        println!(
            "options {options:?}: anonymous memory {} MiB before, and at most {} MiB; {speed:.0} MiB/s",
            before >> 20,
            peak >> 20
        );
    }
}
