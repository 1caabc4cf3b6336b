//! A broker with a topic that is written at a steady rate, and groups that read it side by side.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord};
use ottla_tests::client::{connect, create_topic, end_offsets};
use ottla_tests::group_member::{MemberKind, SESSION};
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, wait};
use tokio::runtime::Runtime;

use crate::churn::group::Group;

pub(crate) const TOPIC: &str = "input";
pub(crate) const PARTITIONS: i32 = 6;
/// Each partition gets one record in this time.
const RECORD_INTERVAL: Duration = Duration::from_millis(50);
/// How long a group that is done waits for the others.
const OTHERS_MAX: Duration = Duration::from_secs(600);

pub(crate) struct Stage {
    pub(crate) broker: BrokerProcess,
    pub(crate) client: Client,
    pub(crate) runtime: Runtime,
    /// The input ends when no group needs it any more.
    groups_at_work: AtomicUsize,
    has_input_ended: AtomicBool,
}

/// The summary line of a group, and what was wrong.
pub(crate) type Outcome = (String, Vec<String>);

/// Runs a test with a group of each kind, and prints a line for each.
pub(crate) fn run_side_by_side(
    broker: BrokerKind,
    kinds: &[MemberKind],
    test: impl Fn(&mut Group, MemberKind) -> Result<Outcome, String> + Sync,
) -> Result<(), String> {
    let mut stage = Stage::new(broker, kinds.len())?;
    let logs = tempfile::tempdir().map_err(|error| format!("cannot make a folder: {error}"))?;
    let run_group = |kind: MemberKind| {
        let outcome = test(&mut Group::new(&stage, kind.name(), logs.path()), kind);
        let (summary, wrong) = outcome.unwrap_or_else(|wrong| ("wrong=1".to_owned(), vec![wrong]));
        println!("{}: {summary}", kind.name());
        for one in wrong.iter().take(20) {
            eprintln!("{}: {one}", kind.name());
        }
        wrong.is_empty()
    };
    let good = std::thread::scope(|scope| {
        let spawn = |&kind| scope.spawn(move || run_group(kind));
        let groups: Vec<_> = kinds.iter().map(spawn).collect();
        stage.runtime.block_on(stage.write_input());
        let results = groups.into_iter().map(|group| group.join());
        results.filter(|result| matches!(result, Ok(true))).count()
    });
    if good == kinds.len() {
        return Ok(());
    }
    let (members, broker) = (logs.keep(), stage.broker.keep_directory());
    Err(format!(
        "the logs are in {} and {}",
        members.display(),
        broker.display()
    ))
}

impl Stage {
    fn new(kind: BrokerKind, groups: usize) -> Result<Stage, String> {
        let settings = BrokerSettings::default()
            .with_quick_groups()
            .with_group_sessions(SESSION)
            .with("group.streams.num.standby.replicas", "1");
        let broker = BrokerProcess::start(kind, settings)?;
        let runtime = Runtime::new().map_err(|error| format!("cannot start a runtime: {error}"))?;
        let client = runtime.block_on(connect(&broker));
        runtime.block_on(create_topic(&client, TOPIC, PARTITIONS, &[]));
        Ok(Stage {
            broker,
            client,
            runtime,
            groups_at_work: AtomicUsize::new(groups),
            has_input_ended: AtomicBool::new(false),
        })
    }

    async fn write_input(&self) {
        let producer = Producer::new(&self.client, ProducerConfig::default());
        let mut steps = tokio::time::interval(RECORD_INTERVAL);
        let mut sent = Vec::new();
        while self.groups_at_work.load(Ordering::SeqCst) > 0 {
            steps.tick().await;
            for partition in 0..PARTITIONS {
                let record = ProducerRecord {
                    topic: TOPIC,
                    partition: Some(partition),
                    value: Some(b"value"),
                    ..ProducerRecord::default()
                };
                sent.push(producer.send(record).await.expect("the record is valid"));
            }
        }
        for delivery in sent {
            delivery.wait().await.expect("the broker is not disturbed");
        }
        producer.close().await;
        self.has_input_ended.store(true, Ordering::SeqCst);
    }

    /// Each group calls this once, when it needs no more input.
    pub(crate) fn release_input(&self) {
        self.groups_at_work.fetch_sub(1, Ordering::SeqCst);
    }

    /// Waits until the input has ended, and returns its end offsets.
    pub(crate) fn final_ends(&self) -> Vec<i64> {
        let has_ended = || self.has_input_ended.load(Ordering::SeqCst).then_some(());
        wait::until("the other groups are done", OTHERS_MAX, has_ended);
        self.ends()
    }

    pub(crate) fn ends(&self) -> Vec<i64> {
        self.runtime
            .block_on(end_offsets(&self.client, TOPIC, PARTITIONS))
    }
}
