//! The rounds with one broker: load, kill, sometimes another kill during recovery, restart, check.

use std::num::NonZeroU32;
use std::time::Duration;

use ottla_platform::seed::Random;
use ottla_tests::client::{connect, create_topic, end_offsets};
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Tool};

use crate::faults::crash::check::Checker;
use crate::faults::crash::load::{AcknowledgementLog, ProducerLoad};

pub(crate) const TOPIC: &str = "crash";
pub(crate) const PARTITIONS: i32 = 3;
/// Small, so that crashes also happen while segments are rolled.
pub(crate) const SEGMENT: (&str, &str) = ("segment.bytes", "1048576");
/// The longest time of producing before the kill.
const PRODUCE_MS_MAX: u64 = 600;
/// The longest time of recovery before a second kill.
const RECOVER_MS_MAX: u64 = 60;

/// The parameters of a run.
pub(crate) struct CrashPlan {
    pub(crate) rounds: u64,
    pub(crate) seed: u64,
    /// The most records per second that a producer sends to a partition; unlimited if `None`.
    pub(crate) rate: Option<NonZeroU32>,
    pub(crate) with_java_consumers: bool,
    pub(crate) settings: BrokerSettings,
}

/// Runs all rounds with a new broker, and panics at the first violation.
pub(crate) fn run(kind: BrokerKind, plan: &CrashPlan) {
    println!(
        "{kind:?}, {} rounds, OTTLA_CRASH_SEED={}",
        plan.rounds, plan.seed
    );
    tokio::runtime::Runtime::new()
        .expect("a runtime can be started")
        .block_on(run_rounds(kind, plan));
}

async fn run_rounds(kind: BrokerKind, plan: &CrashPlan) {
    let mut random = Random::new(plan.seed);
    let broker = BrokerProcess::start(kind, plan.settings.clone());
    let mut broker = broker.unwrap_or_else(|reason| panic!("{reason}"));
    let client = connect(&broker).await;
    create_topic(&client, TOPIC, PARTITIONS, &[SEGMENT]).await;
    let book = AcknowledgementLog::default();
    let mut checker = Checker::new(TOPIC, PARTITIONS, plan.seed);
    // This load continues through all crashes; each round also has one of its own.
    let continuous_load = ProducerLoad::start(&client, TOPIC, PARTITIONS, plan, &book);
    for round in 1..=plan.rounds {
        let round_load = ProducerLoad::start(&client, TOPIC, PARTITIONS, plan, &book);
        let produced = pause(&mut random, PRODUCE_MS_MAX).await;
        let kills = crash(&mut broker, &mut random).await;
        round_load.finish().await;
        let acknowledged = book.copy();
        let ends = end_offsets(&client, TOPIC, PARTITIONS).await;
        checker.read_to(&client, &ends).await;
        checker.expect_acknowledged(&acknowledged);
        println!(
            "round {round}: killed {kills}x after {produced:?}, back in {:?}, ends {ends:?}",
            broker.start_took()
        );
    }
    continuous_load.finish().await;
    broker
        .restart()
        .unwrap_or_else(|reason| panic!("after a clean stop: {reason}"));
    let all = read_all(&client, plan, &book).await;
    if plan.with_java_consumers {
        compare_with_java(&broker, &all);
    }
}

/// Kills the broker, sometimes again during its recovery, and restarts it. Returns the number of
/// kills.
async fn crash(broker: &mut BrokerProcess, random: &mut Random) -> u32 {
    broker.kill();
    let again = random.chance(1, 3);
    if again {
        broker.spawn().unwrap_or_else(|reason| panic!("{reason}"));
        pause(random, RECOVER_MS_MAX).await;
        broker.kill();
    }
    // The producers keep running in the meantime.
    tokio::task::block_in_place(|| broker.start_again())
        .unwrap_or_else(|reason| panic!("{reason}"));
    1 + u32::from(again)
}

/// Reads everything from the beginning: records that were read in earlier rounds must still be
/// there.
pub(crate) async fn read_all(
    client: &ottla_client::Client,
    plan: &CrashPlan,
    book: &AcknowledgementLog,
) -> Checker {
    let ends = end_offsets(client, TOPIC, PARTITIONS).await;
    let mut checker = Checker::new(TOPIC, PARTITIONS, plan.seed);
    checker.read_to(client, &ends).await;
    checker.expect_acknowledged(&book.copy());
    let acknowledged: usize = book.copy().iter().map(Vec::len).sum();
    let found: i64 = ends.iter().sum();
    println!("{acknowledged} records acknowledged, {found} in the log, no violations");
    checker
}

fn compare_with_java(broker: &BrokerProcess, all: &Checker) {
    let java = tokio::task::block_in_place(|| {
        Tool::java("ReadBack")
            .args([&broker.bootstrap(), TOPIC])
            .succeed()
    });
    for (expected, actual) in all.summary().iter().zip(java.lines()) {
        for part in expected.split(' ').chain(["gaps=0"]) {
            assert!(
                actual.split(' ').any(|found| found == part),
                "{part}: {java}"
            );
        }
    }
    println!("the Java consumer has read the same:\n{}", java.stdout);
}

/// The exact moment of a kill does not matter, so there is no condition to wait for.
pub(crate) async fn pause(random: &mut Random, milliseconds_max: u64) -> Duration {
    let duration = Duration::from_millis(random.below(milliseconds_max));
    tokio::time::sleep(duration).await;
    duration
}
