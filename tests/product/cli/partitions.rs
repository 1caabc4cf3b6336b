//! Moving, trimming, measuring and unblocking partitions without Kafka's scripts.

use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Suite};
use serde_json::{Value, json};

use crate::product::common::records::RecordAccess;
use crate::product::common::run::{
    SETTLED_WITHIN, create_topic_with, expect_numbers, expect_usage_error, json_lines, json_of,
    ottla_at, ottla_line, own_broker, partitions_of, produce_numbers, wait_for_in_sync,
};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("a_topic_is_trimmed_by_offset_and_by_time", trim)
        .case("topics_and_log_directories_show_their_sizes", sizes);
    suite.standalone(
        "partitions_are_moved_and_get_other_replication_factors",
        moves,
    );
    suite.standalone("a_replica_is_moved_to_another_log_directory", log_dir);
    suite.standalone(
        "internal_topics_reject_changes_that_lose_their_state",
        internal_topics,
    );
    suite.standalone("a_hanging_transaction_is_found_and_aborted", hanging);
}

fn trim(broker: &BrokerProcess) {
    create_topic_with(broker, "trimmed", 2, "a\nb\nc\n");
    let run = |options: &str| ottla_line(broker, &format!("topic trim {options}"));
    let left = || {
        ottla_line(broker, "consume trimmed -f earliest -e")
            .succeed()
            .stdout
    };
    run("trimmed --before 2 --yes")
        .fail()
        .expect_error_text("trimmed-1 ends at offset 0");
    expect_usage_error(run("trimmed:0 --before 2"), "--yes");
    run("trimmed:0 --before 2 --dry-run")
        .succeed()
        .expect_error_text("would delete up to 2 records");
    run("trimmed --before -1h --yes")
        .succeed()
        .expect_error_text("there are no records to delete");
    assert_eq!(left(), "a\nb\nc\n");
    run("trimmed:0 --before 2 --yes").succeed();
    assert_eq!(left(), "c\n");
    expect_usage_error(run("trimmed --before 2100-01-01 --yes"), "in the future");
    run("trimmed --before now --yes")
        .succeed()
        .expect_error_text("deleted up to 1 record");
    assert_eq!(left(), "");
    ottla_line(
        broker,
        "config alter topic trimmed --yes --set cleanup.policy=compact",
    )
    .succeed();
    run("trimmed --before latest --yes")
        .fail()
        .expect_error_text("its cleanup.policy is compact");
}

fn sizes(broker: &BrokerProcess) {
    create_topic_with(broker, "sized-a", 1, "small\n");
    create_topic_with(broker, "sized-b", 2, &"large\n".repeat(1000));
    let listed = json_of(broker, "topic list sized-* --sort size");
    let names = Vec::from_iter(listed.iter().map(|it| json!([it["name"], it["records"]])));
    assert_eq!(names, [json!(["sized-b", 1000]), json!(["sized-a", 1])]);
    let size =
        json_of(broker, "topic describe sized-b --details")[0]["partitions"][0]["size_bytes"]
            .clone();
    assert!(size.as_u64() > Some(5000), "{size}");
    assert_eq!(
        json_of(broker, "cluster log-dirs --topic sized-b")[0]["replicas"][0]["size_bytes"],
        size
    );
    let table = ottla_line(broker, "cluster log-dirs --topic sized-* --partitions").succeed();
    assert!(table.lines()[1].contains("sized-b"), "{table}");
}

fn moves() {
    let mut cluster =
        ClusterProcesses::start(3, BrokerSettings::quick()).expect("the cluster starts");
    let bootstrap = cluster.brokers()[0].bootstrap();
    let run = |line: &str| ottla_at(&bootstrap, line);
    let column = |name: &str| {
        Value::from_iter(
            partitions_of(&bootstrap, "moved")
                .iter()
                .map(|it| it[name].clone()),
        )
    };
    run("topic create moved --replica-assignment 1,2").succeed();
    produce_numbers(&bootstrap, "moved", 0..100);
    run("partition move moved:0 --replicas 3,1")
        .fail()
        .expect_error_text("--change-replication-factor");
    run("partition move moved:0 --replicas 9")
        .fail()
        .expect_error_text("broker 9 does not exist");
    run("partition move moved:0 --replicas 3 --throttle 10M")
        .succeed()
        .expect_error_text("moved 1 partition");
    assert_eq!(column("replicas"), json!([[3], [2]]));
    assert!(
        !run("config describe broker 1")
            .succeed()
            .stdout
            .contains("throttled")
    );

    run("topic alter moved -r 4")
        .fail()
        .expect_error_text("the cluster has 3 brokers in service");
    run("topic alter moved -r 3").succeed();
    wait_for_in_sync(&bootstrap, "moved", 3);
    run("partition set-leader moved --broker 1").succeed();
    assert_eq!(column("leader"), json!([1, 1]));
    expect_usage_error(run("topic alter moved -r 1"), "--yes");
    run("topic alter moved -r 1 --yes").succeed();
    assert_eq!(column("replicas"), json!([[1], [1]]));
    expect_numbers(&bootstrap, "moved", 0..100);

    // A move to a broker that is down does not end.
    cluster.brokers()[2].kill();
    run("partition move moved:1 --replicas 3 --no-wait").succeed();
    assert_eq!(
        json_lines(&run("partition moves --json").succeed())[0]["adding"],
        json!([3])
    );
    run("partition cancel --all")
        .succeed()
        .expect_error_text("canceled 1 move");
    run("partition wait --remove-throttles").succeed();
    expect_numbers(&bootstrap, "moved", 0..100);
}

fn log_dir() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let dirs = ["a", "b"].map(|it| root.path().join(it).display().to_string());
    let settings = BrokerSettings::quick().with("log.dirs", &dirs.join(","));
    let broker = &BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts");
    ottla_line(broker, "topic create shifted").succeed();
    produce_numbers(&broker.bootstrap(), "shifted", 0..100);
    let set = |dir: &str| {
        ottla_line(
            broker,
            &format!("partition set-log-dir shifted --broker 1 --log-dir {dir}"),
        )
    };
    set("/elsewhere")
        .fail()
        .expect_error_text("LOG_DIR_NOT_FOUND");
    for dir in &dirs {
        set(dir).succeed();
        until(
            "the replica is in that directory only",
            SETTLED_WITHIN,
            || {
                let listed = json_of(broker, "cluster log-dirs --topic shifted");
                let used = listed.iter().filter(|it| !it["replicas"][0].is_null());
                used.map(|it| &it["path"]).eq([&json!(dir)]).then_some(())
            },
        );
    }
    expect_numbers(&broker.bootstrap(), "shifted", 0..100);
}

fn internal_topics() {
    let broker = &own_broker(BrokerKind::Ottla);
    let run = |line: &str| ottla_line(broker, line);
    create_topic_with(broker, "t", 1, "a\nb\n");
    run("group reset-offsets g --topic t --to 1 --execute").succeed();
    run("topic alter __consumer_offsets -p 60")
        .fail()
        .expect_error_text("would lose all groups");
    run("topic create __transaction_state -c cleanup.policy=delete")
        .fail()
        .expect_error_text("must keep cleanup.policy=compact");
    run("topic create __transaction_state __share_group_state").succeed();
    for (topic, change) in [
        ("__consumer_offsets", "--set cleanup.policy=delete"),
        ("__consumer_offsets", "--set cleanup.policy=compact,delete"),
        ("__transaction_state", "--unset cleanup.policy"),
        ("__share_group_state", "--set cleanup.policy=compact"),
        ("__share_group_state", "--set retention.ms=1000"),
    ] {
        run(&format!("config alter topic {topic} {change}"))
            .fail()
            .expect_error_text("must keep");
        run(&format!("topic alter {topic} -p 60")).fail();
        run(&format!("topic trim {topic} --before latest --yes")).fail();
        run(&format!(
            "config alter topic {topic} --set segment.ms=3600000"
        ))
        .succeed();
    }
    assert_eq!(json_of(broker, "group lag g")[0]["lag"], 1);
}

/// A transaction hangs because the topic with the state of the coordinators is deleted while it is open.
fn hanging() {
    let broker = &own_broker(BrokerKind::Ottla);
    let run = |line: &str| ottla_line(broker, line);
    run("topic create stuck").succeed();
    let access = RecordAccess::at(&broker.bootstrap());
    access.runtime.block_on(async {
        let producer = TestTransactionalProducer::begin(&access.client, "gone", "stuck", 0).await;
        producer.write(1, b"lost").await;
    });
    run("produce stuck --value behind").succeed();
    run("topic delete __transaction_state --allow-internal --yes").succeed();
    let found = until("the transaction hangs", SETTLED_WITHIN, || {
        json_lines(&run("transaction find-hanging --idle-for 0 --json").run()).pop()
    });
    assert_eq!(
        json!([found["topic"], found["transaction_start_offset"]]),
        json!(["stuck", 0])
    );
    run("transaction abort-hanging stuck:0 --start-offset 0 --yes").succeed();
    run("consume stuck -f earliest -n 1 --isolation read_committed")
        .succeed()
        .expect_lines(&["behind"]);
    assert!(json_of(broker, "transaction find-hanging --idle-for 0").is_empty());
}
