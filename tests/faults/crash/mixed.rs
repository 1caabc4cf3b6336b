//! A rolling upgrade of three brokers under load with `acks=all`, from the program in
//! `OTTLA_RELEASED_BIN` to the program under test.
//!
//! After the first and after the second broker is upgraded, each of the three is killed while it
//! leads a partition. The other two must then acknowledge records without it, so each version has to
//! take over from the other and replicate to it. The cluster can then return to the release, again one broker at a time.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use ottla_client::Client;
use ottla_protocol::NodeId;
use ottla_tests::client::{connect_to, end_offsets};
use ottla_tests::wait::until;
use ottla_tests::{BrokerProcess, ClusterProcesses};
use tokio::task::block_in_place;

use crate::faults::crash::cluster::{BROKERS, create_topic, wait_until_in_sync};
use crate::faults::crash::load::{AcknowledgementLog, ProducerLoad};
use crate::faults::crash::run::{CrashPlan, PARTITIONS, TOPIC, read_all};
use crate::product::common::run::ottla_at;

/// The number of records that each partition acknowledges between two steps. It exceeds the number
/// in flight, so some of them are sent after the first step.
const RECORDS_PER_STEP: usize = 1_000;
const STEP_WITHIN: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Runs the upgrade, and panics at the first violation.
pub(crate) fn run(plan: &CrashPlan, released: PathBuf, rolls_back: bool) {
    println!("rolling upgrade, OTTLA_CRASH_SEED={}", plan.seed);
    tokio::runtime::Runtime::new()
        .expect("a runtime can be started")
        .block_on(upgrade(plan, released, rolls_back));
}

async fn upgrade(plan: &CrashPlan, released: PathBuf, rolls_back: bool) {
    let mut settings = plan.settings.clone();
    settings.launch.program = Some(released.clone());
    let cluster = ClusterProcesses::start(BROKERS, settings);
    let mut cluster = cluster.unwrap_or_else(|reason| panic!("{reason}"));
    let client = connect_to(&cluster.bootstrap()).await;
    create_topic(&client).await;
    let book = AcknowledgementLog::default();
    let load = ProducerLoad::start(&client, TOPIC, PARTITIONS, plan, &book);
    for upgraded in 1..=BROKERS {
        wait_for_acknowledgements(&book, RECORDS_PER_STEP).await;
        let broker = &mut cluster.brokers()[upgraded - 1];
        broker.set_program(None);
        block_in_place(|| broker.restart()).unwrap_or_else(|reason| panic!("{reason}"));
        wait_until_in_sync(&client).await;
        println!("{} released and {upgraded} new", BROKERS - upgraded);
        if upgraded == BROKERS {
            break;
        }
        for (id, broker) in (1..).zip(cluster.brokers()) {
            let is_new = usize::try_from(id).is_ok_and(|id| id <= upgraded);
            let version = if is_new { "new" } else { "released" };
            let report = kill_leader(&client, &book, NodeId(id), broker).await;
            println!("  killed broker {id} ({version}), {report}");
        }
    }
    wait_for_acknowledgements(&book, RECORDS_PER_STEP).await;
    for (id, broker) in (1..).zip(cluster.brokers()).filter(|_| rolls_back) {
        broker.set_program(Some(released.clone()));
        block_in_place(|| broker.restart()).unwrap_or_else(|reason| panic!("{reason}"));
        wait_until_in_sync(&client).await;
        wait_for_acknowledgements(&book, RECORDS_PER_STEP).await;
        println!("broker {id} has returned to the release");
    }
    load.finish().await;
    let ends = end_offsets(&client, TOPIC, PARTITIONS).await;
    read_all(&client, plan, &book).await;
    let acknowledged: usize = book.copy().iter().map(Vec::len).sum();
    assert_eq!(i64::try_from(acknowledged), Ok(ends.iter().sum()));
    if !rolls_back {
        block_in_place(|| expect_refusal(&mut cluster, released));
    }
}

/// The release would run a stateful function without its state, so it must not start any more.
fn expect_refusal(cluster: &mut ClusterProcesses, released: PathBuf) {
    let at = cluster.bootstrap();
    for line in [
        "topic create amounts",
        "function create sum --topic amounts --to sums --stateful --jq .value+=(.previous//0)",
    ] {
        ottla_at(&at, line).succeed();
    }
    let broker = &mut cluster.brokers()[0];
    until("the format is raised", STEP_WITHIN, || {
        broker.log().contains("Raised the format").then_some(())
    });
    broker.set_program(Some(released));
    let refusal = broker.restart().expect_err("the release does not start");
    let text = format!("{refusal}\n{}", broker.log());
    assert!(text.contains("written by a newer version"), "{text}");
    println!("with a stateful function, the release refuses the log directory");
    broker.kill(); // It has ended, but must be waited for.
    broker.set_program(None);
    broker.start_again().expect("the new program starts");
}

/// Kills a broker while it leads a partition, and starts it again after the others have taken over.
/// Returns a description of what happened.
async fn kill_leader(
    client: &Client,
    book: &AcknowledgementLog,
    id: NodeId,
    broker: &mut BrokerProcess,
) -> String {
    let partitions = make_leader(client, book, id).await;
    let quorum = client.admin().describe_quorum().await;
    let controller = quorum.expect("the metadata has a leader").leader;
    book.reset_longest_wait();
    broker.kill();
    let acknowledged = wait_for_acknowledgements(book, RECORDS_PER_STEP).await;
    let longest = book.longest_wait();
    block_in_place(|| broker.start_again()).unwrap_or_else(|reason| panic!("{reason}"));
    wait_until_in_sync(client).await;
    let also = if controller == id {
        " and controller"
    } else {
        ""
    };
    format!(
        "leader of partitions {partitions:?}{also}: longest time without an acknowledgement \
         {longest:?}, {acknowledged} records acknowledged so far"
    )
}

/// Elects the preferred leaders until this broker leads under load. Returns its partitions.
async fn make_leader(client: &Client, book: &AcknowledgementLog, id: NodeId) -> Vec<usize> {
    let began = Instant::now();
    loop {
        let elected = client.admin().elect_preferred_leaders().await;
        wait_for_acknowledgements(book, RECORDS_PER_STEP).await;
        let topic = client.admin().describe_topic(TOPIC).await;
        let partitions = topic.iter().flat_map(|it| it.partitions.iter().enumerate());
        let led = partitions.filter(|(_, partition)| partition.leader == Some(id));
        let led: Vec<usize> = led.map(|(index, _)| index).collect();
        if !led.is_empty() {
            return led;
        }
        assert!(
            began.elapsed() < STEP_WITHIN,
            "broker {id} leads no partition: {elected:?}, {topic:?}"
        );
    }
}

/// Waits until each partition has acknowledged this number of records from the newest load. Returns the total so far.
pub(crate) async fn wait_for_acknowledgements(book: &AcknowledgementLog, records: usize) -> usize {
    let (began, before) = (Instant::now(), book.counts());
    loop {
        let counts = book.counts();
        let mut pairs = counts
            .iter()
            .zip(&before)
            .rev()
            .take(PARTITIONS.unsigned_abs() as usize);
        if pairs.all(|(now, before)| now - before >= records) {
            return counts.iter().sum();
        }
        assert!(
            began.elapsed() < STEP_WITHIN,
            "the acknowledgements by partition only went from {before:?} to {counts:?}"
        );
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
