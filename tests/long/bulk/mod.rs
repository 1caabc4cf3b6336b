//! Bulk tests: produce much data and read it back. Run manually, not by CI.
//!
//! `bulk java` fills a topic with Kafka's producer-perf-test and counts the records with the Java
//! consumer; `bulk client` fills it with Ottla's client and payloads that follow from a seed, and
//! the Java consumer has to compute the same checksum for each partition as the producer.

mod by_client;
mod by_java;
mod read_back;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::{Args, Subcommand, ValueEnum};
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings};

#[derive(Subcommand)]
pub(crate) enum Generator {
    /// Kafka's producer-perf-test; the Java consumer counts the records
    Java(BulkOptions),
    /// Ottla's client with seeded payloads; the Java consumer compares the checksums
    Client(BulkOptions),
}

#[derive(Args)]
pub(crate) struct BulkOptions {
    /// How much to produce, in GiB
    #[arg(long, default_value_t = 10.0)]
    gib: f64,
    /// Bytes of each record's value
    #[arg(long, default_value_t = 1024)]
    record_bytes: usize,
    #[arg(long, default_value_t = 4)]
    partitions: i32,
    /// The broker under test
    #[arg(long, value_enum, default_value_t = BrokerChoice::Ottla)]
    broker: BrokerChoice,
    /// Broker settings under Kafka's names, such as ottla.flush=async
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = key_and_value)]
    settings: Vec<(String, String)>,
    /// Producer settings under Kafka's names, such as acks=1 or compression.type=lz4
    #[arg(long = "producer", value_name = "KEY=VALUE", value_parser = key_and_value)]
    producer: Vec<(String, String)>,
    /// The folder for the data; the system's temporary folder by default
    #[arg(long)]
    folder: Option<PathBuf>,
    /// Seed of the payloads
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

#[derive(Clone, Copy, ValueEnum)]
enum BrokerChoice {
    Ottla,
    Kafka,
}

const TOPIC: &str = "bulk";
const GIB: f64 = (1_u64 << 30) as f64;

pub(crate) fn run(generator: &Generator) -> Result<(), String> {
    match generator {
        Generator::Java(options) => by_java::prove(options),
        Generator::Client(options) => by_client::prove(options),
    }
}

impl BulkOptions {
    /// The number of records for the requested amount of data.
    fn record_count(&self) -> u64 {
        let bytes_per_record = u32::try_from(self.record_bytes).map_or(f64::MAX, f64::from);
        // Rounding is harmless: the test uses the resulting number throughout.
        (self.gib * GIB / bytes_per_record).ceil() as u64
    }

    fn start_broker(&self) -> Result<BrokerProcess, String> {
        let kind = match self.broker {
            BrokerChoice::Ottla => BrokerKind::Ottla,
            BrokerChoice::Kafka => BrokerKind::Kafka,
        };
        let settings = BrokerSettings {
            configs: self.settings.clone(),
            parent_directory: self.folder.clone(),
            ..BrokerSettings::default()
        };
        let broker = BrokerProcess::start(kind, settings)?;
        println!("{kind:?} responded after {:?}", broker.start_took());
        Ok(broker)
    }
}

/// Runs a part of the test and prints its cost.
fn print_cost<T>(
    what: &str,
    broker: &BrokerProcess,
    gib: f64,
    part: impl FnOnce() -> T,
) -> Result<T, String> {
    let (before, begun) = (broker.usage()?, Instant::now());
    let outcome = part();
    let (after, elapsed) = (broker.usage()?, begun.elapsed());
    let cpu = after.cpu.saturating_sub(before.cpu);
    println!(
        "{what}: {:.1} s, {:.0} MiB/s, {:.2} broker CPU s/GiB, resident {} MiB of which {} MiB anonymous",
        elapsed.as_secs_f64(),
        gib * 1024.0 / elapsed.as_secs_f64(),
        cpu.as_secs_f64() / gib,
        after.resident_bytes >> 20,
        after.anonymous_bytes >> 20,
    );
    Ok(outcome)
}

/// Longer than ten GiB take on a slow machine.
const WITHIN: Duration = Duration::from_secs(3 * 3600);

fn key_and_value(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("it has the form KEY=VALUE")?;
    Ok((key.to_owned(), value.to_owned()))
}
