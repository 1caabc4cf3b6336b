//! Fifteen brokers in three racks under load with `acks=all`: a rolling upgrade from the program in `OTTLA_RELEASED_BIN`, the
//! loss of a rack, and a decommission.

use std::path::PathBuf;
use std::time::Duration;

use ottla_client::Client;
use ottla_protocol::NodeId;
use ottla_tests::ClusterProcesses;
use ottla_tests::client::{connect_to, end_offsets};
use ottla_tests::wait::until;
use tokio::runtime::Runtime;

use crate::faults::crash::check::Checker;
use crate::faults::crash::load::{AcknowledgementLog, ProducerLoad};
use crate::faults::crash::run::{CrashPlan, TOPIC};
use crate::product::common::run::ottla_at;

const RACK_SIZE: usize = 5;
const BROKERS: usize = 3 * RACK_SIZE;
const PARTITIONS: i32 = 45;
const STEP_WITHIN: Duration = Duration::from_secs(120);

struct LoadedCluster {
    runtime: Runtime,
    client: Client,
    book: AcknowledgementLog,
}

/// Panics at the first violation.
pub(crate) fn run(plan: &CrashPlan, released: PathBuf) {
    let mut settings = plan.settings.clone();
    settings.launch.program = Some(released);
    // Brokers with different numbers of threads have different numbers of connections to each other.
    let of_broker = move |id: usize| {
        let (rack, threads) = ((id - 1) / RACK_SIZE, 1 + id % 2 * 3);
        let settings = settings
            .clone()
            .with("broker.rack", &format!("rack-{rack}"));
        settings.with("ottla.worker.threads", &threads.to_string())
    };
    let mut cluster = ClusterProcesses::start_with_settings(BROKERS, of_broker).unwrap();
    let (bootstrap, runtime) = (cluster.bootstrap(), Runtime::new().unwrap());
    let run = |line: &str| ottla_at(&bootstrap, line).succeed();
    run(&format!("topic create {TOPIC} -p {PARTITIONS} -r 3"));
    let loaded = LoadedCluster {
        client: runtime.block_on(connect_to(&bootstrap)),
        book: AcknowledgementLog::default(),
        runtime,
    };
    let (client, book) = (&loaded.client, &loaded.book);
    let starting = async { ProducerLoad::start(client, TOPIC, PARTITIONS, plan, book) };
    let load = loaded.runtime.block_on(starting);

    for broker in cluster.brokers() {
        broker.set_program(None);
        broker.restart().unwrap();
        loaded.wait_until_in_sync();
    }
    loaded.end_step("all brokers are upgraded");

    until("no rack has most voters", STEP_WITHIN, || {
        let quorum = loaded.runtime.block_on(client.admin().describe_quorum());
        let voters = quorum.ok()?.voters;
        let in_first = voters.iter().filter(|it| it.node.0 as usize <= RACK_SIZE);
        (in_first.count() * 2 < voters.len()).then_some(())
    });
    cluster.brokers()[..RACK_SIZE]
        .iter_mut()
        .for_each(|it| it.kill());
    run("topic create without-a-rack -p 1 -r 2");
    loaded.end_step("the first rack is lost");

    for broker in &mut cluster.brokers()[..RACK_SIZE] {
        broker.start_again().unwrap();
    }
    loaded.wait_until_in_sync();
    run(&format!("cluster decommission {BROKERS} --yes"));
    cluster.brokers()[BROKERS - 1].kill();
    loaded.wait_until_in_sync();
    loaded.end_step("the rack is back, and the last broker is decommissioned");

    loaded.runtime.block_on(async {
        load.finish().await;
        let ends = end_offsets(client, TOPIC, PARTITIONS).await;
        let mut checker = Checker::new(TOPIC, PARTITIONS, plan.seed);
        checker.read_to(client, &ends).await;
        checker.expect_acknowledged(&book.copy());
        let (acknowledged, found) = (
            book.counts().iter().sum::<usize>(),
            ends.iter().sum::<i64>(),
        );
        println!("{acknowledged} records acknowledged, {found} in the log, no violations");
        let topic = client.admin().describe_topic(TOPIC).await.unwrap();
        let last = NodeId(BROKERS.try_into().unwrap());
        assert!(
            topic
                .partitions
                .iter()
                .all(|it| !it.replicas.contains(&last))
        );
    });
}

impl LoadedCluster {
    fn wait_until_in_sync(&self) {
        until("all replicas are in sync", STEP_WITHIN, || {
            let topic = self
                .runtime
                .block_on(self.client.admin().describe_topic(TOPIC));
            let is_whole = topic
                .ok()?
                .partitions
                .iter()
                .all(|it| it.in_sync.len() == 3);
            is_whole.then_some(())
        });
    }

    /// Waits until every partition has acknowledged records that were sent from now on.
    fn end_step(&self, what: &str) {
        let before = self.book.counts();
        until(what, STEP_WITHIN, || {
            let counts = self.book.counts();
            counts
                .iter()
                .zip(&before)
                .all(|it| it.0 - it.1 >= 1_000)
                .then_some(())
        });
        println!(
            "{what}: longest time without an acknowledgement {:?}",
            self.book.longest_wait()
        );
        self.book.reset_longest_wait();
    }
}
