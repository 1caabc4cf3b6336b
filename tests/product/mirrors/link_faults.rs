//! What a link does when its source, or its own configuration, is not as it should be. A mirror always keeps its records.

use std::io::{Read, Seek, SeekFrom, Write};

use ottla_client::TopicPartition;
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_tests::metrics_page::metric;
use ottla_tests::{BrokerKind, BrokerProcess, Requirement, Suite};
use serde_json::Value;

use crate::product::common::authorized_broker::AuthorizedBroker;
use crate::product::common::health::expect_console_to_agree;
use crate::product::common::link_site::{Site, settings, start, start_kind};
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{expect_numbers, expect_usage_error, produce_numbers};
use crate::product::common::tiered_topic::eventually;
use crate::product::tiering::tiered_safety::copy_directory;

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone("link_options_are_checked", bad_options);
    suite.standalone(
        "link_has_an_unknown_lag_while_its_source_is_down_or_another_cluster",
        absent_source,
    );
    suite.standalone(
        "link_keeps_a_mirror_whose_source_was_deleted",
        deleted_topic,
    );
    suite.standalone(
        "link_passes_over_what_the_source_has_deleted_unless_a_transaction_is_open",
        overtaken,
    );
    suite.standalone(
        "link_stops_a_compacted_mirror_that_may_have_missed_tombstones",
        outdated,
    );
    suite.standalone_needing(
        &[Requirement::KafkaTools],
        "link_stops_at_a_damaged_batch_and_at_lost_records",
        damaged_kafka,
    );
    suite.standalone_needing(
        &[Requirement::KafkaTools],
        "link_copies_a_partition_that_begins_at_five_billion",
        high_offsets,
    );
    suite.standalone(
        "link_stops_when_its_source_returns_to_an_old_copy",
        old_copy,
    );
    suite.standalone("link_needs_permission_to_alter_the_cluster", permissions);
}

fn bad_options() {
    let ((_source, old), (_broker, new)) = (start(settings()), start(settings()));
    new.expect_error(
        &format!("link create dr --source {} --topic *", new.0),
        "must be another cluster",
    );
    expect_usage_error(
        new.tool(&format!("link create dr --source {}", old.0)),
        "--topic",
    );
    expect_usage_error(
        new.tool(&format!(
            "link create dr --source {} --topic * --group * --prefix a.",
            old.0
        )),
        "prefix",
    );
    for (listener, text) in [("plaintext", "locked out"), ("NONE", "no such listener")] {
        new.expect_error(
            &format!(
                "link create dr --source {} --topic * --standby-listener {listener}",
                old.0
            ),
            text,
        );
    }
    old.run("produce both --value old");
    new.run("produce both --value new");
    new.run(&format!(
        "link create dr --source {} --topic * --dry-run",
        old.0
    ))
    .expect_error_text("1 topic: both");
    new.expect_error("link describe dr", "does not exist");
    new.expect_error("topic create t -c ottla.mirror=dr", "must name a link");
    new.link_to(&old, "");
    new.run("link describe dr")
        .expect_text("topic both is not copied, because it already exists here");
    new.expect_error("link promote dr --topic nothing", "no mirror nothing");
    assert_eq!(new.values("both"), ["new"]);
}

fn absent_source() {
    let ((mut source, old), (broker, new)) = (start(settings()), start(settings()));
    produce_numbers(&old.0, "t", 0..10);
    new.link_to(&old, "");
    new.wait_until_caught_up();
    new.run("cluster health");
    pause(&new);
    new.wait_for("cluster health --json", "link-paused");
    expect_console_to_agree(&broker);
    new.run("link resume dr");
    source.kill();
    new.wait_for("link describe dr", "t-0: cannot read from the source");
    new.wait_for("cluster health --json", "link-overdue");
    expect_console_to_agree(&broker);
    assert_eq!(new.link()["lag"], Value::Null);
    assert!(metric(&broker, r#"ottla_link_lag_records{link="dr"}"#).is_err());
    new.expect_error(
        "link promote dr --timeout 1s",
        "cannot read from the source",
    );
    expect_numbers(&new.0, "t", 0..10);
    source.start_again().expect("the broker starts again");
    produce_numbers(&old.0, "t", 10..20);
    new.expect_records_of(&old, "t");

    let (_other, other) = start(settings());
    produce_numbers(&other.0, "t", 100..200);
    new.run(&format!("link alter dr --source {}", other.0))
        .expect_error_text("leads to cluster");
    new.wait_for(
        "link describe dr",
        &format!("t-0: {} leads to cluster", other.0),
    );
    expect_numbers(&new.0, "t", 0..20);
}

fn deleted_topic() {
    let ((_source, old), (mut broker, new)) = (start(settings()), start(settings()));
    produce_numbers(&old.0, "t", 0..10);
    new.link_to(&old, "");
    new.expect_records_of(&old, "t");

    // A mirror that is deleted comes back with the same topic ID.
    new.run("topic delete t --yes");
    new.expect_records_of(&old, "t");
    broker.restart().expect("the broker restarts");
    new.wait_until_caught_up();
    old.run("topic delete t --yes");
    new.wait_for("link describe dr", "has been deleted");
    produce_numbers(&old.0, "t", 100..200);
    new.run("link alter dr --rate 1M");
    new.wait_for("link describe dr", "has been deleted");
    expect_numbers(&new.0, "t", 0..10);
}

fn pause(site: &Site) {
    site.run("link pause dr");
    site.wait_for("link describe dr", "paused");
}

fn overtaken() {
    let ((_source, old), (broker, new)) = (start(settings()), start(settings()));
    old.run("topic create plain open");
    produce_numbers(&old.0, "plain", 0..10);
    old.transaction("x", "open", None);
    produce_numbers(&old.0, "open", 0..50);
    new.link_to(&old, "--own-retention");
    new.wait_until_caught_up();
    pause(&new);
    old.transaction("x", "open", Some(true));
    produce_numbers(&old.0, "plain", 10..20);
    produce_numbers(&old.0, "plain", 20..30);
    old.run("topic trim plain --before 25 --yes");
    old.run("topic trim open --before 53 --yes");
    new.run("link resume dr");
    new.wait_for(
        "link describe dr",
        "open-0: the source has deleted the end of a transaction",
    );
    eventually("the rest is copied", || new.values("plain").len() == 20);
    assert_eq!(metric(&broker, "ottla_link_missed_offsets_total"), Ok(10.0));
    new.expect_error("link promote dr", "open-0 is stopped");
    new.run("link rejoin dr --yes");
    expect_numbers(&new.0, "open.unsent", 0..50);
}

fn outdated() {
    let ((_source, old), (_broker, new)) = (start(settings()), start(settings()));
    old.run("topic create t -c cleanup.policy=compact -c segment.ms=100 -c min.cleanable.dirty.ratio=0.01 -c delete.retention.ms=100");
    old.run("produce t --key gone --value old");
    new.link_to(&old, "");
    new.run("link describe dr")
        .expect_text("--accept-missed-tombstones");
    new.expect_records_of(&old, "t");
    pause(&new);
    old.tool("produce t -k : --null NULL")
        .stdin("gone:NULL\n")
        .succeed();
    eventually("the tombstone is removed", || {
        old.run("produce t --key k --value v");
        old.values("t").iter().all(|it| it == "v")
    });
    // This is the least time for which a link assumes that tombstones last.
    std::thread::sleep(std::time::Duration::from_secs(10));
    new.run("link resume dr");
    new.wait_for("link describe dr", "may have missed tombstones");
    new.run("link rejoin dr --yes")
        .expect_error_text("t.unsent");
    new.wait_until_caught_up();
    assert!(new.values("t").iter().all(|it| it == "v"));
    assert_eq!(new.values("t.unsent"), ["old"]);
}

/// The source writes other records with the leader epoch of those that it has lost.
fn old_copy() {
    let ((mut source, east), (mut broker, west)) = (start(settings()), start(settings()));
    let (copy, data) = (
        tempfile::tempdir().expect("there is room"),
        source.data_directory(),
    );
    produce_numbers(&east.0, "t", 0..50);
    west.link_to(&east, "");
    east.link_to(&west, "--primary");
    source.terminate().expect("the broker shuts down");
    copy_directory(&data, copy.path());
    source.start_again().expect("the broker starts again");
    produce_numbers(&east.0, "t", 50..100);
    west.expect_records_of(&east, "t");
    broker.kill();
    source.kill();
    std::fs::remove_dir_all(&data).expect("it can be removed");
    copy_directory(copy.path(), &data);
    source.start_again().expect("the broker starts again");
    produce_numbers(&east.0, "t", 100..150);
    produce_numbers(&east.0, "t", 150..200);
    broker.start_again().expect("the broker starts again");
    west.wait_for(
        "link describe dr",
        "t-0: it has records that the source lacks",
    );
    west.expect_error("link switchover dr", "ottla link rejoin");
    west.run("link rejoin dr --yes");
    west.run("link switchover dr");
    west.expect_records_of(&east, "t");
    expect_numbers(&west.0, "t.unsent", 0..100);
}

fn first_segment(broker: &BrokerProcess, topic: &str) -> std::path::PathBuf {
    broker
        .partition_directory(topic, 0)
        .join("00000000000000000000.log")
}

/// Kafka serves a segment without verifying it, and after a restart continues where the file ends.
fn damaged_kafka() {
    let ((mut source, old), (_broker, new)) =
        (start_kind(BrokerKind::Kafka, settings()), start(settings()));
    old.run("topic create damaged lost");
    ["damaged", "lost"]
        .into_iter()
        .for_each(|it| produce_numbers(&old.0, it, 0..10));
    let open = |topic| {
        std::fs::File::options()
            .read(true)
            .write(true)
            .open(first_segment(&source, topic))
            .expect("the segment exists")
    };
    let (mut damaged, lost) = (open("damaged"), open("lost"));
    let first_batch = lost.metadata().expect("it has a size").len();
    ["damaged", "lost"]
        .into_iter()
        .for_each(|it| produce_numbers(&old.0, it, 10..20));
    let mut byte = [0];
    damaged
        .seek(SeekFrom::End(-3))
        .and_then(|_| damaged.read_exact(&mut byte))
        .expect("it can be read");
    damaged
        .seek(SeekFrom::End(-3))
        .and_then(|_| damaged.write_all(&[!byte[0]]))
        .expect("it can be written");
    new.link_to(&old, "");
    new.wait_for(
        "link describe dr",
        "damaged-0: the batch at offset 10 cannot be copied: checksum mismatch",
    );
    expect_numbers(&new.0, "damaged", 0..10);
    new.expect_records_of(&old, "lost");
    source.kill();
    lost.set_len(first_batch).expect("it can be cut");
    source.start_again().expect("the broker starts again");
    new.wait_for(
        "link describe dr",
        "lost-0: it has records that the source lacks",
    );
    produce_numbers(&old.0, "lost", 100..200);
    new.expect_error(
        "link verify dr --topic lost",
        "lost-0 differs from the source at offset 10",
    );
    expect_numbers(&new.0, "lost", 0..20);
}

/// Kafka takes the first offset of an empty partition from the name of its segment.
fn high_offsets() {
    const FIRST: i64 = 5_000_000_000;
    let ((mut source, old), (mut broker, new)) =
        (start_kind(BrokerKind::Kafka, settings()), start(settings()));
    old.run("topic create t");
    old.run("consume t -f earliest -e");
    source.terminate().expect("the broker shuts down");
    let segment = first_segment(&source, "t");
    ["index", "timeindex"]
        .into_iter()
        .for_each(|it| _ = std::fs::remove_file(segment.with_extension(it)));
    std::fs::rename(&segment, segment.with_file_name(format!("{FIRST:020}.log")))
        .expect("it can be renamed");
    source.start_again().expect("the broker starts again");
    new.link_to(&old, "");
    new.wait_until_caught_up();
    old.run("produce t --value first");
    new.expect_records_of(&old, "t");
    broker.kill();
    broker.start_again().expect("the broker starts again");
    new.run("link promote dr --idle 100ms");
    let (access, mut batch) = (
        RecordAccess::at(&new.0),
        BatchBuilder::new(Compression::None),
    );
    batch.push(0, None, Some(b"second"), &[]);
    let appended = access.runtime.block_on(access.client.admin().append_batch(
        &TopicPartition::new("t", 0),
        &batch.build().expect("it is plain"),
    ));
    assert_eq!(appended.expect("the topic is writable").0, FIRST + 1);
    assert_eq!(new.values("t"), ["first", "second"]);
}

fn permissions() {
    let (source, old) = start(settings());
    let broker = AuthorizedBroker::like(&source);
    old.run("produce t --value one");
    let password = broker.create_user("ann");
    let run = |line: &str| broker.user("ann", &password, &Vec::from_iter(line.split(' ')));
    broker
        .admin(&[
            "acl",
            "create",
            "--allow",
            "User:ann",
            "--operation",
            "all",
            "--topic",
            "*",
        ])
        .succeed();
    broker
        .admin(&[
            "acl",
            "create",
            "--allow",
            "User:ann",
            "--operation",
            "alter-configs,describe-configs",
            "--cluster",
        ])
        .succeed();
    broker.wait_for_success("ann", &password, &["link", "list"]);
    let create = format!("link create dr --source {} --topic t", old.0);
    run(&create)
        .fail()
        .expect_error_text("CLUSTER_AUTHORIZATION_FAILED");
    broker.admin(&Vec::from_iter(create.split(' '))).succeed();
    for line in [
        "link failover dr --yes",
        "config alter topic t --unset ottla.mirror",
        "topic create u -c ottla.mirror=dr",
    ] {
        run(line)
            .fail()
            .expect_error_text("CLUSTER_AUTHORIZATION_FAILED");
    }
    assert!(broker.log().contains(r#""name":"link dr""#));
}
