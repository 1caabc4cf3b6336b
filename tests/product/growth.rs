//! Topics that grow: the hold, the reasons against growth, and the features that meet it. `frameworks/growth.rs` has the order
//! of keys with real clients.

use std::io::{Read, Write};
use std::time::Duration;

use ottla_client::TopicPartition;
use ottla_client::admin::CommittedOffset;
use ottla_client::membership::{ConsumerMembership, GroupSubscription};
use ottla_protocol::Offset;
use ottla_protocol::partitioner::partition_for_key;
use ottla_tests::metrics_page::{http_address, http_get, metric};
use ottla_tests::share_member::{ShareAnswer, ShareMember};
use ottla_tests::wait::until;
use ottla_tests::{BrokerProcess, Suite, idle_member};

use crate::product::common::authorized_broker::AuthorizedBroker;
use crate::product::common::link_site::{Site, settings, start};
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{SETTLED_WITHIN, expect_numbers, partitions_of, produce_numbers};

const QUICK: &str = "-c ottla.partitions.quiet.ms=1000 -c ottla.partitions.grace.ms=0";

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    suite.standalone(
        "growth_holds_a_partition_until_the_group_has_read_its_parent",
        hold,
    );
    suite.standalone("growth_ends_an_overdue_hold_and_counts_late_keys", overdue);
    suite.standalone("growth_waits_for_a_group_that_restarts", restart);
    suite.standalone(
        "growth_closes_a_connection_that_has_only_asked_for_metadata",
        metadata_connection,
    );
    suite.standalone(
        "commands_say_what_a_hold_keeps_from_them",
        commands_during_hold,
    );
    suite.standalone("growth_says_why_a_topic_does_not_grow", reasons);
    suite.standalone(
        "growth_waits_for_functions_and_ordered_queues",
        other_readers,
    );
    suite.standalone("growth_goes_with_links_clones_backups_and_files", copies);
    suite.standalone("growth_needs_permissions_and_hides_groups", permissions);
    suite
}

/// A member of the group `g` that commits only when it is told to.
struct Member(RecordAccess, ConsumerMembership);

impl Member {
    /// It commits offset 0 in partition 0 of the topic `t`.
    fn join(site: &Site) -> Member {
        let access = RecordAccess::at(&site.0);
        let subscription = GroupSubscription::Topics(["t".to_owned()].into());
        let mut membership =
            ConsumerMembership::new(&access.client, "g", subscription, Duration::from_secs(300));
        access
            .runtime
            .block_on(membership.heartbeat(&access.client))
            .expect("it joins");
        let mut member = Member(access, membership);
        member.commit(0);
        member
    }

    fn commit(&mut self, offset: i64) {
        let Member(access, membership) = self;
        let offsets = [(
            TopicPartition::new("t", 0),
            CommittedOffset::new(Offset(offset)),
        )]
        .into();
        let outcomes = access
            .runtime
            .block_on(membership.commit(&access.client, &offsets));
        assert!(
            outcomes
                .expect("the coordinator responds")
                .values()
                .all(Result::is_ok)
        );
    }
}

fn start_broker() -> (BrokerProcess, Site) {
    start(
        settings()
            .with_quick_groups()
            .with("group.consumer.max.session.timeout.ms", "300000")
            .with("group.consumer.session.timeout.ms", "300000")
            .with("log.retention.check.interval.ms", "200"),
    )
}

/// How many of these numbers go to the second of two partitions.
fn moved(numbers: std::ops::Range<u32>) -> usize {
    numbers
        .filter(|it| partition_for_key(it.to_string().as_bytes(), 2) == 1)
        .count()
}

fn readable(site: &Site, partition: usize) -> usize {
    site.run(&format!("consume t --partition {partition} -f earliest -e"))
        .lines()
        .len()
}

fn hold() {
    let (mut broker, site) = start_broker();
    site.run(&format!(
        "topic create t -p 1 -c ottla.partitions.max=8 {QUICK}"
    ));
    produce_numbers(&site.0, "t", 0..20);
    site.run("consume t -f earliest -n 5 --group stopped");
    // Offset 20 is the last record. A marker, an aborted record and another marker follow it.
    site.transaction("committed", "t", Some(true));
    site.transaction("aborted", "t", Some(false));
    let mut member = Member::join(&site);
    site.run("topic grow t")
        .expect_error_text("topic t now has 2 partitions");
    site.expect_error("topic grow t", "is still holding 1 new partition");
    site.expect_error("topic alter t --partitions 3", "are still held");
    let waiting = "growth: holding 1 new partition, because a group has not committed partition 0 up to offset 24 yet (the group is \"g\")";
    site.wait_for("topic describe t", waiting);
    let page = http_get(&http_address(&broker).unwrap(), "/ui/topics/t").unwrap();
    assert!(page.contains("Growth: holding 1 new partition"), "{page}");
    let series = r#"ottla_growth_status{topic="t",state="holding",cause="group"}"#;
    assert_eq!(metric(&broker, series), Ok(1.0));

    let child = (0..)
        .map(|it: u32| it.to_string())
        .find(|it| partition_for_key(it.as_bytes(), 2) == 1)
        .unwrap();
    site.tool("produce t --key-separator :")
        .stdin(format!("{child}:new\n"))
        .succeed();
    member.commit(20);
    broker.restart().unwrap();
    site.wait_for("topic describe t", waiting);
    assert_eq!(partitions_of(&site.0, "t")[1]["end_offset"], 0);
    member.commit(21);
    site.wait_for("topic describe t", "growth: steady");
    assert_eq!(readable(&site, 1), 1);

    // Partitions that are added in the ordinary way get offsets too.
    site.run("topic alter t --partitions 3");
    site.wait_for("topic describe t", "growth: steady");
    let access = RecordAccess::at(&site.0);
    let offsets = access
        .runtime
        .block_on(access.client.admin().group_offsets("stopped"))
        .unwrap();
    assert_eq!(
        Vec::from_iter(offsets.into_values().map(|it| it.unwrap().offset.0)),
        [5, 0, 0]
    );
}

fn restart() {
    let (broker, site) = start_broker();
    site.run("topic create t -p 1 -c ottla.partitions.quiet.ms=1000 -c ottla.partitions.grace.ms=3600000");
    produce_numbers(&site.0, "t", 0..20);
    let Member(access, membership) = Member::join(&site);
    access
        .runtime
        .block_on(membership.leave(&access.client))
        .expect("it leaves");
    site.run("topic grow t");
    site.wait_for(
        "topic describe t",
        "has not committed partition 0 up to offset 20 yet (the group is \"g\")",
    );
    site.run("config alter topic t --set ottla.partitions.grace.ms=0");
    site.wait_for("topic describe t", "growth: steady");
    until("the warning names the group", SETTLED_WITHIN, || {
        let is_warning =
            |it: &str| it.contains("not waited for a stopped group") && it.contains("group=\"g\"");
        broker.log().lines().any(is_warning).then_some(())
    });
}

fn overdue() {
    let (broker, site) = start_broker();
    site.run("topic create t -p 1 -c ottla.partitions.hold.max.ms=-1 -c ottla.partitions.quiet.ms=3600000");
    produce_numbers(&site.0, "t", 0..20);
    let _member = Member::join(&site);
    site.run("topic grow t");
    produce_numbers(&site.0, "t", 20..60);
    site.wait_for(
        "topic describe t",
        "producers may not have moved their keys",
    );
    site.run("config alter topic t --yes --set retention.ms=1 --set segment.ms=1");
    until("retention has emptied the parent", SETTLED_WITHIN, || {
        let parent = partitions_of(&site.0, "t").remove(0);
        (parent["start_offset"] == parent["end_offset"]).then_some(())
    });
    // A group need not read what has been deleted.
    site.run("config alter topic t --unset retention.ms --unset segment.ms --set ottla.partitions.quiet.ms=1000");
    site.wait_for("topic describe t", "growth: steady");
    assert_eq!(readable(&site, 1), moved(20..60));

    site.run("topic grow t");
    site.wait_for(
        "topic describe t",
        "holding 1 new partition, because a group has not committed partition 1",
    );
    site.run("config alter topic t --set ottla.partitions.hold.max.ms=1");
    until("the release is counted", SETTLED_WITHIN, || {
        (metric(&broker, "ottla_growth_overdue_releases_total") == Ok(1.0)).then_some(())
    });
    until("the warning names the group", SETTLED_WITHIN, || {
        let log = broker.log();
        log.lines()
            .any(|it| it.contains("hold.max.ms has passed") && it.contains("the group is"))
            .then_some(())
    });
    let stale: String = (0..99)
        .filter(|it| moved(*it..it + 1) == 1)
        .map(|it| format!("{it}:late\n"))
        .collect();
    site.tool("produce t --partition 1 --key-separator :")
        .stdin(stale)
        .succeed();
    until("the late batch is counted", SETTLED_WITHIN, || {
        metric(&broker, "ottla_growth_late_batches_total")
            .ok()
            .filter(|it| *it > 0.0)
    });
}

fn reasons() {
    let (broker, site) = start_broker();
    let keys: String = (0..200).map(|it| format!("{it}:{it}\n")).collect();
    site.run("topic create compacted -c cleanup.policy=compact -c ottla.partitions.max=8");
    site.wait_for(
        "topic describe compacted",
        "growth: blocked, because the topic is compacted",
    );
    site.run("topic create full -p 4 -c ottla.partitions.max=7");
    site.run("topic create streamed custom -p 2");
    site.run("topic create t -p 1 -c ottla.partitions.hold.max.ms=2");
    site.tool("produce custom --partition 1 --key-separator :")
        .stdin(keys.clone())
        .succeed();
    produce_numbers(&site.0, "t", 0..20);
    let _member = Member::join(&site);
    idle_member::join_as_streams(&broker, "application", "streamed");
    for (topic, reason) in [
        ("full", "would exceed ottla.partitions.max=7"),
        ("streamed", "Kafka Streams reads the topic"),
        ("custom", "recent keys in partition 1"),
        ("t", "a group lags in partition 0"),
    ] {
        site.expect_error(&format!("topic grow {topic}"), reason);
    }
    site.expect_error("topic grow missing", "missing");
    assert!(!site.run("topic describe custom").stdout.contains("growth"));

    let load = "-c ottla.partitions.max=4 -c ottla.partitions.target.bytes.per.second=1 -c ottla.partitions.target.window.ms=1000";
    site.run(&format!(
        "topic create uneven keyless -p 2 {load} -c ottla.partitions.quiet.ms=3600000"
    ));
    until(
        "one topic has a hot partition, and the other has grown without a hold",
        SETTLED_WITHIN,
        || {
            for target in [
                "uneven --partition 0",
                "keyless --partition 0",
                "keyless --partition 1",
            ] {
                site.tool(&format!("produce {target}"))
                    .stdin("record\n")
                    .succeed();
            }
            let (uneven, keyless) = (
                site.run("topic describe uneven").stdout,
                site.run("topic describe keyless").stdout,
            );
            let has_grown = keyless.contains("4 partitions") && !keyless.contains("holding");
            (has_grown && uneven.contains("partition 0 is above the target")).then_some(())
        },
    );
    assert_eq!(partitions_of(&site.0, "uneven").len(), 2);
}

fn other_readers() {
    let (broker, site) = start_broker();
    site.run(&format!(
        "topic create t queue -p 1 -c ottla.partitions.max=2 {QUICK}"
    ));
    site.run("topic create out -p 2");
    site.run("config alter group workers --set ottla.share.order=key --set share.auto.offset.reset=earliest");
    produce_numbers(&site.0, "queue", 0..10);
    let mut worker = ShareMember::join(&broker, "workers", "queue");
    site.run("topic grow queue");

    let program = r#"if (.value | tostring) == "15" then error("stop") else . end"#;
    site.tool("function create f --topic t --to out")
        .args(["--jq", program])
        .succeed();
    produce_numbers(&site.0, "t", 0..20);
    site.wait_for("job describe f", "offset 15");
    site.run("topic grow t");
    produce_numbers(&site.0, "t", 20..40);
    site.wait_for("topic describe t", "(the group is \"ottla.job.f\")");
    assert_eq!(site.values("out").len(), 15);
    site.tool("function update f").args(["--jq", "."]).succeed();

    site.wait_for("topic describe queue", "(the group is \"workers\")");
    worker.answer(10, |_| ShareAnswer::Accept);
    site.wait_for("topic describe queue", "growth: steady");
    until("the function has all results", SETTLED_WITHIN, || {
        (site.values("out").len() >= 40).then_some(())
    });
    expect_numbers(&site.0, "out", 0..40);
}

fn copies() {
    let ((_east_broker, east), (_west_broker, west)) = (start_broker(), start_broker());
    let directory = tempfile::tempdir().unwrap();
    let (file, backup) = (
        directory.path().join("t.toml"),
        directory.path().join("t.backup"),
    );
    let definition = "[[topic]]\nname = 't'\npartitions = 1\nconfig.ottla.partitions = { max = 4, quiet.ms = 1000 }\n";
    std::fs::write(&file, definition).unwrap();
    east.tool("apply --yes").arg(&file).succeed();
    produce_numbers(&east.0, "t", 0..20);
    west.link_to(&east, "");
    let mut member = Member::join(&east);
    east.run("topic grow t");
    produce_numbers(&east.0, "t", 20..60);
    east.tool("apply --check").arg(&file).succeed();

    // Copies have what consumers can read, and none of them is held. The link knows that it is behind.
    let (held, in_parent) = (moved(20..60), 60 - moved(20..60));
    until("the link lags by the held records", SETTLED_WITHIN, || {
        (west.link()["lag"] == held).then_some(())
    });
    west.wait_for(
        "topic describe t",
        "growth: blocked, because the topic is a mirror",
    );
    east.tool("backup --timeout 0s --accept-loss")
        .arg(&backup)
        .succeed();
    east.tool("restore --topic t --as restored")
        .arg(&backup)
        .succeed();
    east.wait_for("topic describe restored", "growth: steady");
    assert_eq!(east.values("restored").len(), in_parent);

    member.commit(in_parent as i64);
    east.wait_for("topic describe t", "growth: steady");
    east.run("topic clone t clone");
    east.wait_for("topic describe clone", "growth: steady");
    expect_numbers(&east.0, "clone", 0..60);
    west.expect_records_of(&east, "t");
    expect_numbers(&west.0, "t", 0..60);
    west.run("link failover dr --yes");
    west.wait_for("topic describe t", "growth: steady");
    west.run("topic grow t --wait");
}

fn permissions() {
    let broker = AuthorizedBroker::like(&start_broker().0);
    let admin = |line: &str| broker.admin(&Vec::from_iter(line.split(' ')));
    let password = broker.create_user("ann");
    let ann = |line: &str| broker.user("ann", &password, &Vec::from_iter(line.split(' ')));
    admin(&format!("topic create t -p 1 {QUICK}")).succeed();
    admin("produce t --key-separator :")
        .stdin("1:1\n")
        .succeed();
    admin("topic create out").succeed();
    admin("function create secret --topic t --to out --jq if(.value|tostring)==\"2\"then(error)else(.)end").succeed();
    admin("produce t --key-separator :")
        .stdin("2:2\n")
        .succeed();
    admin(
        "acl create --allow User:ann --operation describe-configs --operation describe --topic t",
    )
    .succeed();
    let wait_for = |line: &str, text: &str| {
        until(text, SETTLED_WITHIN, || {
            admin(line).run().stdout.contains(text).then_some(())
        })
    };
    wait_for("job describe secret", "offset 1");
    ann("topic grow t")
        .fail()
        .expect_error_text("TOPIC_AUTHORIZATION_FAILED");
    admin("topic grow t").succeed();
    wait_for("topic describe t", "ottla.job.secret");
    let seen = ann("topic describe t").succeed();
    assert!(
        seen.stdout.contains("a group has not committed") && !seen.stdout.contains("secret"),
        "{seen}"
    );
}

/// After a broker's restart, an idle producer has only such a connection. Closing it makes the producer ask again.
fn metadata_connection() {
    let (broker, site) = start_broker();
    site.run(&format!("topic create t -p 1 {QUICK}"));
    let mut connection = std::net::TcpStream::connect(broker.address()).unwrap();
    // Version 1 of Metadata, without a client ID, for the topic `t`.
    let request = b"\0\0\0\x11\0\x03\0\x01\0\0\0\x07\xff\xff\0\0\0\x01\0\x01t";
    connection.write_all(request).unwrap();
    connection.set_read_timeout(Some(SETTLED_WITHIN)).unwrap();
    connection.read_exact(&mut [0; 8]).unwrap();
    site.run("topic grow t --wait");
    connection
        .read_to_end(&mut Vec::new())
        .expect("the broker closes the connection");
}

fn commands_during_hold() {
    let ((_broker, site), folder) = (start_broker(), tempfile::tempdir().unwrap());
    site.run(&format!("topic create t -p 1 {QUICK}"));
    produce_numbers(&site.0, "t", 0..20);
    let _member = Member::join(&site);
    site.run("topic grow t");
    let file = folder.path().join("t.backup");
    let backup = format!(
        "backup {} --data --topic t --skip schemas --timeout 200ms",
        file.display()
    );
    site.expect_error("topic clone t c", "held partitions");
    site.expect_error(&backup, "are held while their topic grows");
    assert!(!file.exists());
    site.run(&format!("{backup} --accept-loss"))
        .expect_error_text("while their topic was growing: t-1");
    site.run(&format!(
        "restore {} --topic t --as copy --dry-run",
        file.display()
    ))
    .expect_error_text("while their topic was growing");
    site.expect_error(
        "topic trim t --before latest --yes",
        "while the partition is held",
    );
    site.run("topic trim t:0 --before 1 --dry-run");
}
