//! Partitions with two replicas and a witness, on three brokers.

use std::time::{Duration, Instant};

use ottla_client::admin::PartitionReassignment;
use ottla_client::producer::{Producer, ProducerConfig, ProducerRecord};
use ottla_protocol::NodeId;
use ottla_tests::client::connect_to;
use ottla_tests::wait::{poll_at, until};
use ottla_tests::{BrokerProcess, BrokerSettings, ClusterProcesses, Suite};
use tokio::runtime::Runtime;

use crate::product::common::run::{
    SETTLED_WITHIN, expect_numbers, json_lines, ottla_at, partitions_of, produce_numbers,
    wait_for_in_sync,
};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("two_replicas_go_on_whichever_broker_is_killed", any_broker)
        .case(
            "a_replica_that_missed_records_does_not_lead_by_the_vote_of_a_witness",
            behind,
        )
        .case(
            "a_witness_does_not_count_for_min_insync_replicas",
            min_in_sync,
        )
        .case(
            "a_dead_replica_is_replaced_by_one_on_the_broker_of_the_witness",
            replaced,
        )
        .case(
            "a_lost_disk_of_a_replica_or_a_witness_is_filled_again",
            lost_disks,
        );
}

/// Three brokers, and the topic `t` on brokers 1 and 2 with its witness.
pub(crate) fn start(configs: &str) -> (ClusterProcesses, String) {
    let settings = BrokerSettings::quick()
        .with("broker.session.timeout.ms", "2000")
        .with("log.retention.check.interval.ms", "500");
    let cluster = ClusterProcesses::start(3, settings).expect("three brokers form a cluster");
    let at = cluster.bootstrap();
    ottla_at(
        &at,
        format!("topic create t --replica-assignment 1:2 {configs}").trim_end(),
    )
    .succeed();
    wait_for_witness(&at, 3);
    (cluster, at)
}

pub(crate) fn wait_for_witness(at: &str, broker: u32) {
    until("the witness votes", SETTLED_WITHIN, || {
        let report = json_lines(&ottla_at(at, "cluster balance --json").run()).pop()?;
        (report["brokers"][broker.to_string()]["witnesses"] == 1).then_some(())
    });
}

pub(crate) fn leader(at: &str) -> Option<u64> {
    partitions_of(at, "t").first()?["leader"].as_u64()
}

/// The sizes of the segments in the directory of a broker's witness.
fn witness_segments(broker: &BrokerProcess) -> Vec<u64> {
    let entries = |path| std::fs::read_dir(path).into_iter().flatten().flatten();
    let directories = entries(broker.data_directory())
        .filter(|it| it.file_name().to_string_lossy().ends_with("-witness"));
    let segments = directories
        .flat_map(|it| entries(it.path()))
        .filter(|it| it.path().extension().is_some_and(|it| it == "log"));
    segments
        .filter_map(|it| Some(it.metadata().ok()?.len()))
        .collect()
}

#[allow(clippy::print_stdout, reason = "the times are figures of the manual")]
fn any_broker(_: &BrokerProcess) {
    let (mut cluster, at) = start("");
    let runtime = Runtime::new().expect("a runtime");
    let producer = runtime
        .block_on(async { Producer::new(&connect_to(&at).await, ProducerConfig::default()) });
    let mut next = 0_u32;
    let mut write = || {
        let value = next.to_string();
        next += 1;
        runtime.block_on(async {
            let record = ProducerRecord {
                topic: "t",
                value: Some(value.as_bytes()),
                ..ProducerRecord::default()
            };
            producer
                .send(record)
                .await
                .expect("it is accepted")
                .wait()
                .await
                .expect("it is acknowledged");
        });
    };
    for role in ["leader", "follower", "witness"].repeat(2) {
        (0..20).for_each(|_| write());
        let leader = until("there is a leader", SETTLED_WITHIN, || leader(&at)) as usize - 1;
        let victim = &mut cluster.brokers()[match role {
            "leader" => leader,
            "follower" => 1 - leader,
            _ => 2,
        }];
        let killed = Instant::now();
        victim.kill();
        write();
        println!(
            "killed={role} next_acknowledged_ms={}",
            killed.elapsed().as_millis()
        );
        (0..20).for_each(|_| write());
        victim.start_again().expect("it starts");
        wait_for_in_sync(&at, "t", 2);
        // A replica that was just opened does not vote for the time of a lease.
        std::thread::sleep(Duration::from_secs(1));
    }
    expect_numbers(&at, "t", 0..next);
    until(
        "the witness has deleted what is committed",
        SETTLED_WITHIN,
        || (witness_segments(&cluster.brokers()[2]).iter().sum::<u64>() < 1_000).then_some(()),
    );
    assert_ne!(witness_segments(&cluster.brokers()[2]).len(), 0);
}

fn behind(_: &BrokerProcess) {
    let (mut cluster, at) = start("");
    produce_numbers(&at, "t", 0..10);
    cluster.brokers()[1].kill();
    produce_numbers(&at, "t", 10..20);
    cluster.brokers()[0].kill();
    cluster.brokers()[1].start_again().expect("it starts");
    until(
        "the partition is known to have no leader",
        SETTLED_WITHIN,
        || {
            let partitions = partitions_of(&at, "t");
            partitions.first()?["leader"]
                .as_u64()
                .is_none()
                .then_some(())
        },
    );
    // Elections that fail leave no trace, so this watches for the time of several.
    let elected = poll_at(Duration::from_millis(200), Duration::from_secs(2), || {
        leader(&at)
    });
    assert_eq!(elected, None);
    cluster.brokers()[0].start_again().expect("it starts");
    wait_for_in_sync(&at, "t", 2);
    expect_numbers(&at, "t", 0..20);
}

fn min_in_sync(_: &BrokerProcess) {
    let (mut cluster, at) = start("--config min.insync.replicas=2");
    produce_numbers(&at, "t", 0..10);
    let follower = 2 - until("there is a leader", SETTLED_WITHIN, || leader(&at)) as usize;
    cluster.brokers()[follower].kill();
    wait_for_in_sync(&at, "t", 1);
    let rejected = ottla_at(
        &at,
        "produce t -X delivery.timeout.ms=2000 -X request.timeout.ms=1000",
    )
    .stdin("x\n")
    .fail();
    rejected.expect_error_text("NOT_ENOUGH_REPLICAS");
    expect_numbers(&at, "t", 0..10);
}

fn replaced(_: &BrokerProcess) {
    let (mut cluster, at) = start("");
    produce_numbers(&at, "t", 0..500);
    cluster.brokers()[1].kill();
    produce_numbers(&at, "t", 500..600);
    Runtime::new().expect("a runtime").block_on(async {
        let to_witness = PartitionReassignment {
            topic: "t".into(),
            partition: 0,
            replicas: vec![NodeId(1), NodeId(3)],
        };
        let outcomes = connect_to(&at)
            .await
            .admin()
            .reassign(&[to_witness])
            .await
            .expect("it is answered");
        assert!(outcomes.iter().all(Result::is_ok), "{outcomes:?}");
    });
    wait_for_in_sync(&at, "t", 2);
    cluster.brokers()[1].start_again().expect("it starts");
    wait_for_witness(&at, 2);
    assert_eq!(witness_segments(&cluster.brokers()[2]).len(), 0);
    // Broker 3 has the records, not the gaps of its witness.
    cluster.brokers()[0].kill();
    until("broker 3 leads", SETTLED_WITHIN, || {
        leader(&at).filter(|it| *it == 3)
    });
    expect_numbers(&at, "t", 0..600);
}

fn lost_disks(_: &BrokerProcess) {
    let (mut cluster, at) = start("");
    for (round, index) in (0..).zip([0, 2, 1]) {
        produce_numbers(&at, "t", round * 100..(round + 1) * 100);
        cluster.brokers()[index].kill();
        cluster.empty_disk(index).expect("it is emptied");
        cluster.brokers()[index]
            .start_again()
            .expect("it joins again");
        until("it has a log again", SETTLED_WITHIN, || {
            let broker = &cluster.brokers()[index];
            (broker.partition_directory("t", 0).exists() || !witness_segments(broker).is_empty())
                .then_some(())
        });
        wait_for_in_sync(&at, "t", 2);
        wait_for_witness(&at, 3);
        until("three brokers vote on the metadata", SETTLED_WITHIN, || {
            (ottla_at(&at, "cluster health").run().code == Some(0)).then_some(())
        });
    }
    expect_numbers(&at, "t", 0..300);
}
