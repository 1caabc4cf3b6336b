//! The gateway of one of three brokers reaches all leaders, also after one of them is killed.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};

use ottla_client::TopicPartition;
use ottla_protocol::Offset;
use ottla_tests::registry::RegistryClient;
use ottla_tests::{ClusterProcesses, Suite, standalone_cases, wait};
use serde_json::json;

use crate::product::gateway::run::{
    HttpConsumer, KafkaSide, NO_BODY, PATIENCE, each, in_format, settings, with_values,
};

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        all_that_is_acknowledged_is_consumed_though_a_leader_is_killed,
        no_record_is_stored_twice_when_its_leader_is_killed,
    );
}

fn all_that_is_acknowledged_is_consumed_though_a_leader_is_killed() {
    let settings = settings()
        .with("default.replication.factor", "3")
        .with("offsets.topic.replication.factor", "3");
    let mut cluster = ClusterProcesses::start(3, settings).unwrap();
    let all: Vec<_> = cluster.brokers().iter().map(RegistryClient::of).collect();
    KafkaSide::new(&cluster.bootstrap()).create("t", 3, &[]);
    wait::until("all brokers know the topic", PATIENCE, || {
        let knows = |it: &RegistryClient| it.send("GET /topics/t", NO_BODY).status == 200;
        all.iter().all(knows).then_some(())
    });
    // As a client should, it sends again what was not acknowledged.
    let post = |value: i64| {
        let records = json!([{"partition": value % 3, "value": value}]);
        let body = json!({"value_schema": r#""long""#, "records": records});
        wait::until("a record is acknowledged", PATIENCE, || {
            let response = in_format(&all[0], "avro").send("POST /topics/t", &body);
            assert!(matches!(response.status, 200 | 408 | 500), "{response:?}");
            (response.status == 200).then_some(())
        });
    };
    let consumer = HttpConsumer::new(&all[1], "g", &json!({"format": "avro"})).subscribed("t");
    let mut read = BTreeSet::new();
    let mut read_up_to = |end: i64| {
        wait::until("all records come", PATIENCE, || {
            let response = all[1].send(&consumer.line("GET /records"), NO_BODY);
            assert!(matches!(response.status, 200 | 500), "{response:?}");
            let records = Some(response.json()).filter(|it| it.is_array())?;
            read.extend(each(&records, "value").iter().filter_map(|it| it.as_i64()));
            read.iter().copied().eq(0..end).then_some(())
        });
    };
    (0..30).for_each(post);
    read_up_to(30);
    cluster.brokers()[2].kill();
    (30..60).for_each(post);
    read_up_to(60);
}

fn no_record_is_stored_twice_when_its_leader_is_killed() {
    const CLIENTS: usize = 16;
    let settings = settings().with("default.replication.factor", "3");
    let mut cluster = ClusterProcesses::start(3, settings).unwrap();
    let kafka = KafkaSide::new(&cluster.bootstrap());
    kafka.create("t", 1, &[]);
    let (admin, partition) = (kafka.client.admin(), TopicPartition::new("t", 0));
    let leader = wait::until("the topic has a leader", PATIENCE, || {
        kafka.runtime.block_on(admin.describe_topic("t")).ok()?;
        let view = kafka.client.view();
        let port = view.brokers.get(&view.leader("t", 0)?)?.address.port;
        cluster.brokers().iter().position(|it| it.port() == port)
    });
    let http = in_format(
        &RegistryClient::of(&cluster.brokers()[(leader + 1) % 3]),
        "json",
    );
    let (next, written, is_over) = (AtomicI32::new(0), AtomicI32::new(0), AtomicBool::new(false));
    let wait_for_more = || {
        let goal = written.load(Ordering::Relaxed) + 200;
        wait::poll(PATIENCE, || {
            (written.load(Ordering::Relaxed) >= goal).then_some(())
        })
    };
    std::thread::scope(|scope| {
        for _ in 0..CLIENTS {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    let body = with_values([next.fetch_add(1, Ordering::Relaxed)]);
                    let status = http.send("POST /topics/t", &body).status;
                    written.fetch_add(i32::from(status == 200), Ordering::Relaxed);
                }
            });
        }
        let before = wait_for_more();
        cluster.brokers()[leader].kill();
        let after = wait_for_more();
        is_over.store(true, Ordering::Relaxed);
        assert!(before.and(after).is_some(), "too few records are written");
    });
    let records = kafka.read("t");
    let values = BTreeSet::from_iter(records.iter().map(|it| &it.value));
    assert_eq!(records.len(), values.len(), "records are stored twice");
    assert!(values.len() >= written.into_inner() as usize);
    let read = kafka
        .runtime
        .block_on(admin.read_batches(&partition, Offset::ZERO))
        .unwrap();
    let producers = BTreeSet::from_iter(read.batches.iter().map(|it| it.header.producer_id));
    assert!(
        !producers.contains(&-1) && producers.len() <= CLIENTS,
        "{producers:?}"
    );
}
