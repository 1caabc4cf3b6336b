//! `ottla backup` and `ottla restore`. The backup is of the suite's kind of broker, and most restores go to Ottla.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use ottla_client::{OffsetSpec, ProducerRecord, TopicPartition};
use ottla_protocol::Offset;
use ottla_tests::share_member::{ShareAnswer, ShareMember};
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::wait::until;
use ottla_tests::{
    BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Requirement, Suite, folders,
};
use serde_json::{Value, json};

use crate::product::common::authorized_broker::{APPLIED_WITHIN, AuthorizedBroker};
use crate::product::common::link_site::{Site, settings, start, start_kind};
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{
    SETTLED_WITHIN, expect_usage_error, json_lines, json_of, offline, ottla_at, ottla_line,
    own_broker, partitions_of,
};
use crate::product::common::tiered_topic::{TestTopic, eventually};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case(
            "a_loaded_cluster_is_restored_with_equal_records_offsets_and_acls",
            loaded,
        )
        .case(
            "a_log_with_gaps_keeps_its_offsets_unless_it_is_renumbered",
            gaps,
        )
        .case(
            "users_are_restored_with_the_passwords_that_are_given",
            users,
        )
        .case("a_backup_of_format_1_is_restored", format_1)
        .case(
            "a_compacted_topic_is_restored_while_its_leader_is_killed",
            compacted,
        );
    suite.standalone_needing(
        &[Requirement::KafkaTools],
        "a_restore_into_kafka_renumbers_the_records",
        into_kafka,
    );
}

fn three(kind: BrokerKind) -> ClusterProcesses {
    let settings = BrokerSettings::quick()
        .with("default.replication.factor", "3")
        .with(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .with("super.users", "User:ANONYMOUS");
    ClusterProcesses::start_kind(kind, 3, settings).expect("three brokers form a cluster")
}

/// What a backup without records has, except where and when it was made.
fn manifest_of(at: &str, directory: &Path) -> Value {
    let file = directory.join("manifest.backup");
    ottla_at(at, "backup --force --data=false")
        .arg(&file)
        .succeed();
    let mut manifest =
        json_lines(&offline(&["dump", "--json"]).arg(&file).succeed())[0]["manifest"].take();
    (manifest["cluster_id"], manifest["created_ms"]) = (Value::Null, Value::Null);
    // Ottla has more topic configs than Apache Kafka.
    manifest["topic_defaults"] = Value::Null;
    let acls = manifest["acls"].as_array_mut().expect("a list");
    acls.sort_by_key(Value::to_string);
    manifest
}

const TOPICS: [(&str, usize); 4] = [("orders", 6), ("stamped", 1), ("large", 1), ("empty", 2)];

fn fill(at: &str) {
    for line in [
        "topic create orders --partitions 6 --config min.insync.replicas=2 --config retention.ms=-1",
        "topic create stamped --config message.timestamp.type=LogAppendTime",
        "topic create large --config max.message.bytes=5000000",
        "topic create empty --partitions 2 -r 1 --config cleanup.policy=compact",
        "topic create busy --partitions 3",
        "acl create --allow User:ann --operation read --topic orders* --group billing",
        "acl create --deny User:eve --operation all --cluster",
        "quota set --user ann --producer-byte-rate 1M",
        "config alter broker --default --set log.cleaner.backoff.ms=20000",
        "config alter group billing --set consumer.session.timeout.ms=50000",
        "config alter client-metrics slow --set interval.ms=60000",
    ] {
        ottla_at(at, line).succeed();
    }
    let access = RecordAccess::at(at);
    let texts: Vec<String> = (0..30_000).map(|number| format!("{number:0100}")).collect();
    let order = |number: usize| ProducerRecord {
        topic: "orders",
        partition: None,
        timestamp: Some(1_000_000 - number as i64),
        key: (!number.is_multiple_of(7)).then(|| &texts[number].as_bytes()[97..]),
        value: (!number.is_multiple_of(11)).then(|| texts[number].as_bytes()),
        headers: &[
            ("trace", Some(b"\xff\x00")),
            ("trace", None),
            ("", Some(b"")),
        ],
    };
    for (part, codec) in ["zstd", "none", "gzip", "lz4", "snappy"]
        .into_iter()
        .enumerate()
    {
        access.write(
            &[("compression.type", codec)],
            (part * 6_000..(part + 1) * 6_000).map(order),
        );
    }
    let plain = |topic, value| ProducerRecord {
        topic,
        value: Some(value),
        ..ProducerRecord::default()
    };
    access.write(&[], [plain("stamped", b"one"), plain("stamped", b"")]);
    access.write(
        &[("max.request.size", "5000000")],
        [plain("large", &vec![9; 4_000_000])],
    );
    ottla_at(
        at,
        "group reset-offsets billing --topic orders --to 1234 --execute",
    )
    .succeed();
    ottla_at(
        at,
        "group reset-offsets audit --topic stamped --topic empty --to latest --execute",
    )
    .succeed();
}

fn loaded(shared: &BrokerProcess) {
    let directory = tempfile::tempdir().expect("there is room for a folder");
    let file = directory.path().join("whole.backup");
    let source = three(shared.kind());
    let from = &source.bootstrap();
    fill(from);
    let old = RecordAccess::at(from);
    let busy = |partition| ProducerRecord {
        topic: "busy",
        partition: Some(partition),
        value: Some(&[1; 500]),
        ..ProducerRecord::default()
    };
    let write_some = || old.write(&[], (0..300).map(|number| busy(number % 3)));
    write_some();
    let is_done = AtomicBool::new(false);
    let written = std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                write_some();
            }
        });
        let written = ottla_at(from, "backup --data").arg(&file).run();
        is_done.store(true, Ordering::Relaxed);
        written
    });
    assert_eq!(written.code, Some(0), "{written}");

    let target = three(BrokerKind::Ottla);
    let to = &target.bootstrap();
    let restored = json_lines(&ottla_at(to, "restore --json").arg(&file).succeed()).remove(0);
    assert_eq!(restored["renumbered_partitions"], json!([]));
    let new = RecordAccess::at(to);
    for (topic, partitions) in TOPICS {
        assert!(
            new.read(topic, partitions) == old.read(topic, partitions),
            "{topic} differs"
        );
    }
    for (new, old) in new.read("busy", 3).iter().zip(old.read("busy", 3)) {
        assert!(new.len() >= 100 && old.starts_with(new), "busy differs");
    }
    let expected = manifest_of(from, directory.path());
    assert_eq!(
        json!([restored["acls"], restored["groups"], restored["quotas"]]),
        json!([3, 2, 1])
    );
    assert_eq!(expected["groups"][1]["offsets"][5]["offset"], 1234);
    assert_eq!(
        expected["cluster_configs"]["log.cleaner.backoff.ms"],
        "20000"
    );
    assert_eq!(
        expected["group_configs"]["billing"]["consumer.session.timeout.ms"],
        "50000"
    );
    assert_eq!(expected["client_metrics"]["slow"]["interval.ms"], "60000");
    until("all else is equal", APPLIED_WITHIN, || {
        (manifest_of(to, directory.path()) == expected).then_some(())
    });
    eprintln!(
        "from {:?}: {restored}; records, offsets, ACLs and configs are equal",
        shared.kind()
    );
}

fn gaps(shared: &BrokerProcess) {
    let (source, target) = (&own_broker(shared.kind()), &own_broker(BrokerKind::Ottla));
    let run = |line: &str| ottla_line(source, line).succeed();
    run("topic create gaps");
    run("config alter group workers --set share.auto.offset.reset=earliest");
    ottla_line(source, "produce gaps")
        .stdin("a\nb\nc\nd\n")
        .succeed();
    let mut worker = ShareMember::join(source, "workers", "gaps");
    worker.answer(4, |offset| {
        if offset < 3 {
            ShareAnswer::Accept
        } else {
            ShareAnswer::Release
        }
    });
    worker.leave();
    let access = RecordAccess::at(&source.bootstrap());
    access.runtime.block_on(async {
        let before = BTreeMap::from([(TopicPartition::new("gaps", 0), Offset(2))]);
        let deleted = access.client.admin().delete_records(before).await;
        assert!(deleted.values().all(Result::is_ok));
        // Two records at 4 and 5 are aborted, the next is committed, and the last stays open.
        for (value, records, commits) in [
            ("aborted", 2, Some(false)),
            ("e", 1, Some(true)),
            ("open", 1, None),
        ] {
            let mut producer =
                TestTransactionalProducer::begin(&access.client, value, "gaps", 0).await;
            producer.write(records, value.as_bytes()).await;
            if let Some(commits) = commits {
                producer.end(commits).await;
            }
        }
    });
    // Apache Kafka writes markers after its answer.
    until("the marker is written", APPLIED_WITHIN, || {
        let read = run("consume gaps --from earliest --exit-at-end --isolation read_committed");
        (read.lines() == ["c", "d", "e"]).then_some(())
    });
    run("group reset-offsets early --topic gaps --to 3 --execute");
    run("group reset-offsets late --topic gaps --to 5 --execute");
    let directory = tempfile::tempdir().expect("there is room for a folder");
    let file = directory.path().join("gaps.backup");
    let omitted = "lacks the later records: gaps-0 (";
    ottla_line(source, "backup --timeout 200ms")
        .arg(&file)
        .fail()
        .expect_error_text("have an open transaction");
    ottla_line(source, "backup --timeout 0s --accept-loss")
        .arg(&file)
        .succeed()
        .expect_error_text(omitted);
    let dumped = offline(&["dump", "--records"]).arg(&file).succeed();
    dumped
        .expect_text("topic gaps: 1 partition")
        .expect_text(omitted)
        .expect_text("value \"e\"");
    assert_eq!(dumped.stdout.matches("    offset ").count(), 3, "{dumped}");

    let keeping = &own_broker(BrokerKind::Ottla);
    let restored = ottla_line(keeping, "restore --json").arg(&file).succeed();
    assert_eq!(json_lines(&restored)[0]["renumbered_partitions"], json!([]));
    let [old, new] = [source, keeping].map(|it| Site(it.bootstrap()));
    assert_eq!(new.records("gaps"), old.records("gaps"));
    assert_eq!(
        [new.offset_of("early"), new.offset_of("late")],
        [Some(3), Some(5)]
    );
    let again = json_lines(&new.tool("restore --resume --json").arg(&file).succeed()).remove(0);
    assert_eq!(again["records_already_there"], 3);
    // The partition begins where it did, and ends after the last marker.
    assert_eq!(
        TestTopic::existing(&new.0, "gaps").offset(OffsetSpec::Earliest),
        2
    );
    new.run("produce gaps --value f");
    new.run("consume gaps --offset 9 --exit-at-end")
        .expect_lines(&["f"]);

    let restored = ottla_line(target, "restore --renumber")
        .arg(&file)
        .succeed();
    restored.expect_error_text(omitted);
    restored.expect_error_text(
        "numbered from 0, and group offsets are adjusted to match, in these partitions: gaps-0",
    );
    ottla_line(target, "consume gaps --from earliest --exit-at-end")
        .succeed()
        .expect_lines(&["c", "d", "e"]);
    let group = |it: &Value| json!([it["group"], it["partitions"][0]["committed_offset"]]);
    let groups = Value::from_iter(json_of(target, "group lag").iter().map(group));
    // Apache Kafka may not have stored that the first records are finished.
    let start = &json_of(source, "group lag workers")[0]["partitions"][0]["committed_offset"];
    let start = i64::from(source.kind() == BrokerKind::Ottla || start == 3);
    assert_eq!(
        groups,
        json!([["early", 1], ["late", 2], ["workers", start]])
    );
    assert_eq!(
        json_of(target, "group describe workers")[0]["type"],
        "share"
    );
}

fn compacted(shared: &BrokerProcess) {
    let (_source, old) = start_kind(shared.kind(), settings());
    old.run("topic create latest -p 2 -c cleanup.policy=compact -c segment.ms=100 -c min.cleanable.dirty.ratio=0.01");
    let write = |step| {
        let lines = (0..6000)
            .step_by(step)
            .map(|it| format!("{it}={it:01000}\n"));
        old.tool("produce latest -k =")
            .stdin(String::from_iter(lines))
            .succeed();
    };
    [1, 3].into_iter().for_each(write);
    eventually("the source is compacted", || {
        (0..2).for_each(|it| _ = old.run(&format!("produce latest --key k --value v -p {it}")));
        old.values("latest").iter().filter(|it| *it != "v").count() == 6000
    });
    let directory = tempfile::tempdir().expect("there is room for a folder");
    let file = directory.path().join("latest.backup");
    old.run("config alter topic latest --set min.compaction.lag.ms=1d");
    old.tool("backup --data").arg(&file).succeed();

    let mut cluster = three(BrokerKind::Ottla);
    let new = Site(cluster.bootstrap());
    new.run("quota set --client-id slow --producer-byte-rate 100K");
    let restore = new.tool("restore -r 3 -X client.id=slow").arg(&file);
    let mut running = restore
        .spawn(&directory.path().join("log"))
        .expect("it starts");
    eventually("records are written", || !new.records("latest").is_empty());
    new.expect_error(
        "produce latest --key k --value early",
        "the topic is being restored",
    );
    let leader = partitions_of(&new.0, "latest")[0]["leader"]
        .as_u64()
        .expect("it has one");
    new.run("quota delete --client-id slow");
    cluster.brokers()[leader as usize - 1].kill();
    let status = running.wait(SETTLED_WITHIN * 2);
    assert!(status.is_some_and(|it| it.success()), "{}", running.log());
    let numbers = |site: &Site| {
        Vec::from_iter(
            site.records("latest")
                .into_iter()
                .filter(|it| !it.contains(r#""v""#)),
        )
    };
    assert!(numbers(&new) == numbers(&old));
    eventually("producers are let in", || {
        new.tool("produce latest --key k --value late").run().code == Some(0)
    });
}

fn into_kafka() {
    let ((_source, old), (_target, new)) =
        (start(settings()), start_kind(BrokerKind::Kafka, settings()));
    old.tool("produce t").stdin("a\nb\nc\n").succeed();
    old.run("topic trim t --before 2 --yes");
    let directory = tempfile::tempdir().expect("there is room for a folder");
    let file = directory.path().join("t.backup");
    old.tool("backup --data --skip schemas")
        .arg(&file)
        .succeed();
    new.tool("restore")
        .arg(&file)
        .succeed()
        .expect_error_text("renumbered from 0");
    assert_eq!(new.values("t"), ["c"]);
}

fn users(shared: &BrokerProcess) {
    let source = AuthorizedBroker::like(shared);
    let passwords = ["ann", "bob"].map(|user| source.create_user(user));
    source.admin(&["role", "grant", "analyst", "ann"]).succeed();
    let file = source.file("users.backup", b"");
    source
        .admin(&["backup"])
        .arg(&file)
        .fail()
        .expect_error_text("--force");
    let rejected = source
        .user("bob", &passwords[1], &["backup", "--force"])
        .arg(&file)
        .fail();
    rejected.expect_error_text("--skip acls to omit this part");
    source.admin(&["backup", "--force"]).arg(&file).succeed();

    let open = own_broker(BrokerKind::Ottla);
    ottla_line(&open, "restore")
        .arg(&file)
        .fail()
        .expect_error_text("SECURITY_DISABLED");
    ottla_line(&open, "restore --skip acls,users")
        .arg(&file)
        .succeed();
    let target = AuthorizedBroker::like(&open);
    let restore = |lines: &str| {
        let passwords = target.file("passwords", lines.as_bytes());
        target
            .admin(&["restore", "--json"])
            .arg("--passwords")
            .arg(passwords)
            .arg(&file)
    };
    expect_usage_error(
        restore("ann=a\ncarl=b"),
        "entry 2 must have the form USER=PASSWORD",
    );
    let restored = restore("\u{feff}ann = her new one\r\n").succeed();
    assert_eq!(
        json_lines(&restored)[0]["users_without_password"],
        json!(["bob"])
    );
    restored.expect_error_text("no password for them (add them with `ottla user create`): bob");
    target.wait_for("ann", "her new one");
    let orders = folders::workspace().join("tests/product/upgrade/data/backup-format-1.backup");
    target
        .user(
            "ann",
            "her new one",
            &["restore", "--dry-run", "--topic", "orders"],
        )
        .arg(orders)
        .fail()
        .expect_error_text("you need WRITE on topic orders")
        .expect_error_text("READ on group billing");
    target
        .admin(&["role", "list"])
        .succeed()
        .expect_text("User:ann");
}

fn format_1(_: &BrokerProcess) {
    let target = &own_broker(BrokerKind::Ottla);
    let file = folders::workspace().join("tests/product/upgrade/data/backup-format-1.backup");
    let restored = ottla_line(target, "restore --skip acls")
        .arg(file)
        .succeed();
    restored.expect_error_text("restored 1 topic, 1 group, 0 ACLs, 0 users, 1 quota, 3 records");
    ottla_line(target, "consume orders --from earliest --exit-at-end")
        .succeed()
        .expect_lines(&["one", "two", "three"]);
    assert_eq!(json_of(target, "group lag billing")[0]["lag"], 1);
}
