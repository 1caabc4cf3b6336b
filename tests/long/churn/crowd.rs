//! A large classic group whose consumers join, leave and die at random.
//!
//! The consumers are Kafka's own, many in one JVM (`compat/java/Churn.java`), which also checks the
//! result: no partition has two owners in a generation, or none for longer than the timeouts
//! explain.

use std::time::Duration;

use clap::Args;
use ottla_tests::client::{connect, create_topic};
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Tool};

#[derive(Args)]
pub(crate) struct CrowdOptions {
    /// The number of consumers at a time
    #[arg(long, default_value_t = 100)]
    consumers: u32,
    #[arg(long, default_value_t = 120)]
    partitions: i32,
}

const TOPIC: &str = "churn";

pub(crate) fn run(
    kind: BrokerKind,
    options: &CrowdOptions,
    time: Duration,
    seed: u64,
) -> Result<(), String> {
    let broker = BrokerProcess::start(kind, BrokerSettings::default())?;
    let runtime = tokio::runtime::Runtime::new()
        .map_err(|error| format!("cannot start a runtime: {error}"))?;
    runtime.block_on(async {
        let client = connect(&broker).await;
        create_topic(&client, TOPIC, options.partitions, &[]).await;
    });
    let seconds = time.as_secs();
    let result = Tool::java("Churn")
        .args([&broker.bootstrap(), TOPIC])
        .args([
            options.partitions.to_string(),
            options.consumers.to_string(),
        ])
        .args([seconds.to_string(), seed.to_string()])
        .within(Duration::from_secs(seconds + 600))
        .run();
    print!("{}", result.stdout);
    let usage = broker.usage()?;
    println!(
        "the broker used {:.1} s of CPU and {} MiB of anonymous memory",
        usage.cpu.as_secs_f64(),
        usage.anonymous_bytes >> 20
    );
    if result.code == Some(0) {
        return Ok(());
    }
    Err(result.to_string())
}
