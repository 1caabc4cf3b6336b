//! `ottla plan`.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ottla_client::ProducerRecord;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Suite};
use serde_json::json;

use crate::product::common::records::RecordAccess;
use crate::product::common::run::{
    expect_usage_error, json_lines, json_of, ottla_at, ottla_line, own_broker,
};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("a_failure_does_what_its_plan_has_said", failure)
        .case(
            "capacity_and_partitions_follow_from_the_measured_load",
            capacity,
        );
}

fn failure(_: &BrokerProcess) {
    // A witness would be added at some time during the case, and keep `pair` online.
    let settings = || BrokerSettings::quick().with("ottla.witness.enable", "false");
    let rack = move |id| settings().with("broker.rack", if id == 3 { "west" } else { "east" });
    let mut cluster = ClusterProcesses::start_with_settings(3, rack).expect("it starts");
    let at = cluster.brokers()[0].bootstrap();
    let run = |line: &str| ottla_at(&at, line);
    run("topic create safe --partitions 2 -r 3").succeed();
    run("topic create pair --replica-assignment 1:2,1:3").succeed();
    until("it is healthy", Duration::from_secs(60), || {
        let plan = json_lines(&run("plan failure --broker 3 --json").run()).remove(0);
        (plan["offline"] == json!(["pair-1"]) && plan["metadata_has_majority"] == true)
            .then_some(())
    });
    let each = json_lines(&run("plan failure --json").fail());
    let names: Vec<_> = each.iter().map(|it| it["lost"].clone()).collect();
    assert_eq!(
        names,
        ["broker 1", "broker 2", "broker 3", "rack east", "rack west"]
    );
    assert_eq!(
        (&each[3]["only_copy"], &each[3]["metadata_has_majority"]),
        (&json!(["pair-0"]), &json!(false))
    );
    run("plan failure --rack north")
        .fail()
        .expect_error_text("rack north does not exist");

    cluster.brokers()[2].kill();
    until("the plan comes true", Duration::from_secs(60), || {
        let health = json_lines(&run("cluster health --json").run()).remove(0);
        let mut findings = health["findings"].as_array()?.iter();
        let offline = findings.find(|it| it["check"] == "offline-partitions")?;
        (offline["affected"] == each[2]["offline"]).then_some(())
    });
    run("topic delete pair --yes").succeed();
    until(
        "only the dead broker may go",
        Duration::from_secs(60),
        || (run("plan failure --broker 3").run().code == Some(0)).then_some(()),
    );
    run("plan failure --broker 2")
        .fail()
        .expect_text("2 partitions would have no leader: safe-0, safe-1");
}

fn capacity(shared: &BrokerProcess) {
    let broker = &own_broker(shared.kind());
    let run = |line: &str| ottla_line(broker, line);
    run("topic create bounded --config retention.bytes=50000000 --config segment.bytes=2000000")
        .succeed();
    run("topic create endless --config retention.ms=-1").succeed();
    run("topic create idle").succeed();
    let is_done = AtomicBool::new(false);
    let (plan, text, partitions) = std::thread::scope(|scope| {
        scope.spawn(|| {
            let access = RecordAccess::at(&broker.bootstrap());
            let record = |topic| ProducerRecord {
                topic,
                value: Some(&[7; 1000]),
                ..ProducerRecord::default()
            };
            while !is_done.load(Ordering::Relaxed) {
                access.write(&[], ["bounded", "endless"].map(record));
            }
        });
        let lines = [
            "plan capacity --sample 2s --json",
            "plan capacity --sample 1s",
            "plan partitions bounded --sample 1s --per-consumer 0.01",
        ];
        let outputs = lines.map(|line| run(line).run());
        is_done.store(true, Ordering::Relaxed);
        outputs.into()
    });
    let plan = json_lines(&plan).remove(0);
    let topics = plan["topics"].as_array().expect("a list").iter();
    let at_retention: Vec<_> = topics
        .clone()
        .take(2)
        .map(|it| json!([it["topic"], it["bytes_at_retention"]]))
        .collect();
    assert_eq!(
        at_retention,
        [json!(["endless", null]), json!(["bounded", 52_000_000.0])]
    );
    let number = |name: &str| plan["topics"][0][name].as_f64().expect("a number");
    assert!(
        (1_000.0..1_300.0).contains(&(number("bytes_per_second") / number("records_per_second"))),
        "{plan}"
    );
    assert!(plan["brokers"][0]["full_in_seconds"].is_f64(), "{plan}");
    text.expect_text("no limit")
        .expect_text("set their retention.ms");
    partitions.expect_text(
        "bounded has too few partitions (1): run `ottla topic alter bounded --partitions",
    );
    run("plan partitions idle --sample 0 --per-consumer 1")
        .succeed()
        .expect_text("has enough partitions (1).");
    assert_eq!(
        json_of(
            broker,
            "plan partitions --rate 1000 --per-consumer 100 --growth 2"
        )[0]["partitions"],
        29
    );
    if broker.kind() == BrokerKind::Ottla {
        expect_usage_error(run("plan partitions --rate 1 --per-consumer 0"), "above 0");
    }
}
