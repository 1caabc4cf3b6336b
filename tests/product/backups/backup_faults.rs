//! Backups that are damaged, clusters that are not empty, and restores that are interrupted.

use std::path::PathBuf;
use std::time::Duration;

use ottla_tests::client::end_offsets;
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, Suite, Tool, idle_member, standalone_cases};
use tempfile::TempDir;

use crate::product::common::link_site::{settings, start};
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{
    create_topic_with, expect_usage_error, json_lines, json_of, offline, ottla_line, own_broker,
};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case(
            "a_backup_that_is_cut_short_or_altered_changes_nothing",
            damaged,
        )
        .case(
            "a_restore_is_refused_by_a_cluster_that_is_not_empty_or_too_small",
            unfit,
        )
        .case(
            "an_interrupted_restore_is_resumed_without_a_record_twice",
            resumed,
        )
        .case(
            "a_topic_is_restored_into_an_empty_one_or_under_another_name",
            beside,
        )
        .case("an_interrupted_backup_leaves_no_file", interrupted);
    standalone_cases!(suite;
        a_backup_waits_for_open_transactions_but_not_for_later_ones,
        a_backup_fails_if_the_backlog_of_a_job_is_deleted_under_it,
        acls_protect_the_records_while_they_are_restored,
    );
}

const LONG: Duration = Duration::from_secs(60);

/// A backup of the topic `orders` with the group `billing` at offset 1.
struct SmallBackup {
    source: BrokerProcess,
    file: PathBuf,
    directory: TempDir,
}

impl SmallBackup {
    fn of(lines: &str) -> SmallBackup {
        let source = own_broker(BrokerKind::Ottla);
        create_topic_with(&source, "orders", 1, lines);
        ottla_line(
            &source,
            "config alter broker --default --set log.cleaner.backoff.ms=20000",
        )
        .succeed();
        ottla_line(
            &source,
            "config alter topic orders --set retention.ms=99999999",
        )
        .succeed();
        ottla_line(
            &source,
            "group reset-offsets billing --topic orders --to 1 --execute",
        )
        .succeed();
        let directory = tempfile::tempdir().expect("there is room for a folder");
        let file = directory.path().join("my orders.backup");
        ottla_line(&source, "backup --data").arg(&file).succeed();
        SmallBackup {
            source,
            file,
            directory,
        }
    }

    fn restore(&self, target: &BrokerProcess, options: &str) -> Tool {
        ottla_line(target, format!("restore {options}").trim_end()).arg(&self.file)
    }
}

fn many_lines() -> String {
    (0..20_000)
        .map(|number| format!("{number:0500}\n"))
        .collect()
}

fn damaged(_: &BrokerProcess) {
    let (backup, target) = (SmallBackup::of("one\ntwo\n"), own_broker(BrokerKind::Ottla));
    let whole = std::fs::read(&backup.file).expect("it is there");
    let with = |at: usize, byte: u8| [&whole[..at], &[byte], &whole[at + 1..]].concat();
    for (bytes, expected) in [
        (whole[..whole.len() - 9].to_vec(), "the backup is truncated"),
        (with(whole.len() - 16, b'!'), "checksum mismatch"),
        (with(11, 2), "has format version 2"),
        ([&whole[..], b"\n"].concat(), "data after the end"),
    ] {
        std::fs::write(&backup.file, bytes).expect("there is room for a file");
        backup
            .restore(&target, "")
            .fail()
            .expect_error_text(expected)
            .expect_error_text("my orders.backup");
        offline(&["dump"])
            .arg(&backup.file)
            .fail()
            .expect_error_text(expected);
    }
    std::fs::write(&backup.file, "").expect("there is room for a file");
    backup
        .restore(&target, "")
        .fail()
        .expect_error_text("not an Ottla backup");
    ottla_line(&target, "topic list")
        .succeed()
        .expect_lines(&[]);
}

fn unfit(_: &BrokerProcess) {
    let (backup, target) = (
        SmallBackup::of("one\ntwo\n"),
        &own_broker(BrokerKind::Ottla),
    );
    let rejected = |options: &str, expected: &str| {
        let failed = backup.restore(target, options).fail();
        failed
            .expect_error_text(expected)
            .expect_error_text("nothing was changed");
    };
    rejected("-r 3", "INVALID_REPLICATION_FACTOR");
    backup
        .restore(target, "--dry-run")
        .succeed()
        .expect_error_text("would restore 1 topic, 1 group");
    create_topic_with(target, "other", 1, "theirs\n");
    rejected("", "the cluster is not empty: it has topic other");
    ottla_line(target, "topic list")
        .succeed()
        .expect_lines(&["other"]);
    for (partitions, lines, expected) in [
        (2, "one\n", "has 2 partitions, but the backup has 1"),
        (1, "one\n", "differs from the backup at offset 0"),
        (1, "1\n2\n3\n", "ends at offset 3"),
    ] {
        create_topic_with(target, "orders", partitions, lines);
        rejected("--topic orders", "it has topic orders");
        rejected("--resume", expected);
        ottla_line(target, "topic delete orders --yes").succeed();
    }
    backup
        .restore(target, "--topic odrers")
        .fail()
        .expect_error_text("the backup does not contain topic odrers");
    backup
        .restore(target, "--topic orders --skip-config retention.ms")
        .succeed();
    assert_eq!(json_of(target, "group lag billing")[0]["lag"], 1);
    assert!(
        !ottla_line(target, "config describe topic orders")
            .succeed()
            .stdout
            .contains("retention")
    );

    // A second run does not take a group back.
    ottla_line(
        target,
        "group reset-offsets billing --topic orders --to latest --execute",
    )
    .succeed();
    backup.restore(target, "--resume").succeed();
    assert_eq!(json_of(target, "group lag billing")[0]["lag"], 0);
}

fn beside(_: &BrokerProcess) {
    let backup = SmallBackup::of("one\ntwo\n");
    let broker = &backup.source;
    let run = |line: &str| ottla_line(broker, line).succeed();
    let restore = |options: &str| backup.restore(broker, options);
    restore("--topic orders")
        .fail()
        .expect_error_text("--as to restore a topic under another name");
    expect_usage_error(restore("--topic a,b --as c"), "exactly one topic");
    restore("--topic orders --as monday")
        .succeed()
        .expect_error_text("restored 1 topic, 0 groups");
    run("consume monday --from earliest --exit-at-end").expect_lines(&["one", "two"]);

    // A restore from the object store leaves a compacted topic like this.
    let empty = || {
        run("topic delete orders --yes");
        run("topic create orders");
        run("group reset-offsets billing --topic orders --to earliest --execute");
    };
    for options in ["--topic orders", "--topic orders --resume"] {
        empty();
        restore(options).succeed();
        assert_eq!(json_of(broker, "group lag billing")[0]["lag"], 1);
    }
    empty();
    idle_member::join(broker, "billing", "orders");
    restore("--topic orders --dry-run")
        .fail()
        .expect_error_text("group billing has members");
    ottla_line(broker, "backup --dry-run")
        .arg(backup.directory.path().join("missing/file"))
        .fail()
        .expect_error_text("missing/file: No such file");
}

fn resumed(_: &BrokerProcess) {
    let (backup, mut target) = (
        SmallBackup::of(&many_lines()),
        own_broker(BrokerKind::Ottla),
    );
    // So slow that it is still at work when it is stopped.
    ottla_line(
        &target,
        "quota set --client-id slow --producer-byte-rate 64K",
    )
    .succeed();
    let access = RecordAccess::at(&target.bootstrap());
    let written = || {
        access
            .runtime
            .block_on(end_offsets(&access.client, "orders", 1))[0]
    };
    let start = |options: &str, beyond: i64| {
        let restore = backup
            .restore(&target, options)
            .args(["-X", "client.id=slow"]);
        let running = restore
            .spawn(&backup.directory.path().join("restore.log"))
            .expect("it starts");
        until("the topic is there", LONG, || {
            (ottla_line(&target, "topic describe orders").run().code == Some(0)).then_some(())
        });
        until("records are written", LONG, || {
            (written() > beyond).then_some(())
        });
        running
    };
    let mut first = start("", 0);
    first.terminate();
    assert_eq!(first.wait(LONG).and_then(|status| status.code()), Some(1));
    assert!(
        first.log().contains("repeat the command with --resume"),
        "{}",
        first.log()
    );
    // The defaults of the cluster are restored before any record.
    ottla_line(&target, "config describe broker --default")
        .succeed()
        .expect_text("log.cleaner.backoff.ms");
    // Whatever the broker had not read of the first run is gone with it.
    target.kill();
    target.start_again().expect("it starts again");

    backup
        .restore(&target, "")
        .fail()
        .expect_error_text("--resume to continue");
    let resumed = json_lines(&backup.restore(&target, "--resume --json").succeed()).remove(0);
    assert!(
        (1..20_000).contains(&resumed["records_already_there"].as_i64().expect("a number")),
        "{resumed}"
    );
    assert!(
        access.read("orders", 1) == RecordAccess::at(&backup.source.bootstrap()).read("orders", 1)
    );
    assert_eq!(json_of(&target, "group lag billing")[0]["lag"], 19_999);
    let configs = |broker: &BrokerProcess| json_of(broker, "config describe topic orders");
    assert_eq!(configs(&target), configs(&backup.source));
}

fn interrupted(_: &BrokerProcess) {
    let backup = SmallBackup::of(&many_lines());
    let before = std::fs::read(&backup.file).expect("it is there");
    ottla_line(
        &backup.source,
        "quota set --client-id slow --consumer-byte-rate 64K",
    )
    .succeed();
    let again =
        ottla_line(&backup.source, "backup --data --force -X client.id=slow").arg(&backup.file);
    let mut running = again
        .spawn(&backup.directory.path().join("backup.log"))
        .expect("it starts");
    let files = || {
        backup
            .directory
            .path()
            .read_dir()
            .expect("it is there")
            .count()
    };
    until("it writes", LONG, || (files() == 3).then_some(()));
    running.terminate();
    assert_eq!(running.wait(LONG).and_then(|status| status.code()), Some(1));
    assert!(
        running.log().contains("no backup was written"),
        "{}",
        running.log()
    );
    assert!(files() == 2 && std::fs::read(&backup.file).is_ok_and(|after| after == before));
}

fn a_backup_waits_for_open_transactions_but_not_for_later_ones() {
    let ((_broker, site), directory) = (
        start(settings()),
        tempfile::tempdir().expect("there is room"),
    );
    site.run("topic create orders");
    let access = RecordAccess::at(&site.0);
    let begin = |id| {
        access.runtime.block_on(async {
            let producer = TestTransactionalProducer::begin(&access.client, id, "orders", 0).await;
            producer.write(1, id.as_bytes()).await;
            producer
        })
    };
    let mut first = begin("first");
    site.run("produce orders --value acknowledged");
    let file = directory.path().join("orders.backup");
    let backup = site.tool("backup --skip schemas").arg(&file);
    let mut running = backup
        .spawn(&directory.path().join("log"))
        .expect("it starts");
    until("it notices the transaction", LONG, || {
        running.log().contains("open transaction").then_some(())
    });
    let _later = begin("later");
    access.runtime.block_on(first.end(true));
    assert_eq!(running.wait(LONG).and_then(|it| it.code()), Some(0));
    offline(&["dump", "--records"])
        .arg(&file)
        .succeed()
        .expect_text("acknowledged");
}

fn a_backup_fails_if_the_backlog_of_a_job_is_deleted_under_it() {
    let ((broker, site), directory) = (
        start(settings()),
        tempfile::tempdir().expect("there is room"),
    );
    site.run("topic create out");
    site.run("topic create later -c ottla.forward.to=out -c retention.ms=1");
    site.tool("produce later --delay 1h").stdin("1\n").succeed();
    create_topic_with(&broker, "orders", 1, "1\n");
    site.run("function create copy --topic orders --to out --jq . --from earliest");
    site.run("job pause copy");
    site.tool("produce orders").stdin(many_lines()).succeed();
    site.run("quota set --client-id slow --consumer-byte-rate 64K");
    let file = directory.path().join("orders.backup");
    let backup = site
        .tool("backup --skip schemas -X client.id=slow")
        .arg(&file);
    let mut running = backup
        .spawn(&directory.path().join("log"))
        .expect("it starts");
    until("it writes", LONG, || {
        (directory.path().read_dir().ok()?.count() == 2).then_some(())
    });
    site.run("topic trim orders --before latest --yes");
    site.run("quota set --client-id slow --consumer-byte-rate 1G");
    let code = running.wait(LONG).and_then(|it| it.code());
    let log = running.log();
    assert!(
        code == Some(1) && log.contains("job copy had not finished"),
        "{log}"
    );
    // Neither an earlier deletion nor a short retention is a reason to fail.
    site.tool("backup --skip schemas").arg(&file).succeed();
}

fn acls_protect_the_records_while_they_are_restored() {
    let open = || {
        let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
        settings()
            .with("authorizer.class.name", authorizer)
            .with("allow.everyone.if.no.acl.found", "true")
    };
    let unrestricted = || start(open().with("super.users", "User:ANONYMOUS"));
    let ((source, old), directory) = (unrestricted(), tempfile::tempdir().expect("there is room"));
    create_topic_with(&source, "orders", 1, &many_lines());
    old.run("acl create --allow User:ann --operation read --topic orders");
    let file = directory.path().join("orders.backup");
    old.tool("backup --skip schemas").arg(&file).succeed();

    let (_target, new) = unrestricted();
    new.run("quota set --client-id slow --producer-byte-rate 64K");
    let restore = new.tool("restore -X client.id=slow").arg(&file);
    let _running = restore
        .spawn(&directory.path().join("log"))
        .expect("it starts");
    new.wait_for("topic list", "orders");
    new.run("acl list").expect_text("User:ann");

    let (_target, new) = start(open());
    new.tool("restore")
        .arg(&file)
        .fail()
        .expect_error_text("would deny you WRITE on topic orders");
    for list in ["acl list", "topic list"] {
        assert!(!new.run(list).stdout.contains("orders"));
    }
}
