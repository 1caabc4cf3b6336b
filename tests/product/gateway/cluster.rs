//! The gateway of one of three brokers reaches all leaders, also after one of them is killed.

use std::collections::BTreeSet;

use ottla_tests::registry::RegistryClient;
use ottla_tests::{ClusterProcesses, Suite, standalone_cases, wait};
use serde_json::json;

use crate::product::gateway::run::{
    HttpConsumer, KafkaSide, NO_BODY, PATIENCE, each, in_format, settings,
};

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        all_that_is_acknowledged_is_consumed_though_a_leader_is_killed,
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
