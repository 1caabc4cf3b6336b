//! Failovers, rejoins and switchovers between two Ottla clusters.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};

use ottla_protocol::ErrorCode;
use ottla_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use ottla_protocol::messages::{OffsetForLeaderEpochRequest, StrBytes, TopicName};
use ottla_tests::Suite;

use crate::product::common::link_site::{Site, settings, start};
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{expect_numbers, produce_numbers};
use crate::product::common::tiered_topic::eventually;

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone("link_fails_over_and_the_former_source_rejoins", failover);
    suite.standalone(
        "link_commits_no_offset_before_the_records_are_stable",
        offsets_wait,
    );
    suite.standalone(
        "link_switches_over_and_back_without_losing_a_record",
        switchovers,
    );
    suite.standalone(
        "link_fences_a_primary_whose_promotion_it_has_not_seen",
        unseen_promotion,
    );
    suite.standalone("link_opens_the_standby_listener_at_a_promotion", standby);
    suite.standalone("link_of_a_primary_accepts_a_new_standby", new_standby);
}

/// Where a client that last read partition 0 in this epoch has to continue.
fn end_of_epoch(site: &Site, topic: &'static str, epoch: i32) -> i64 {
    let access = RecordAccess::at(&site.0);
    let partition = OffsetForLeaderPartition::default()
        .with_current_leader_epoch(-1)
        .with_leader_epoch(epoch);
    let topic = OffsetForLeaderTopic::default()
        .with_topic(TopicName(StrBytes::from_static_str(topic)))
        .with_partitions(vec![partition]);
    access.runtime.block_on(async {
        let broker = *access
            .client
            .view()
            .brokers
            .keys()
            .next()
            .expect("there is a broker");
        let connection = access
            .client
            .connection(broker)
            .await
            .expect("it is running");
        let response = connection
            .call(&OffsetForLeaderEpochRequest::default().with_topics(vec![topic]))
            .await
            .expect("it responds");
        response.topics[0].partitions[0].end_offset
    })
}

fn failover() {
    let ((mut source, east), (mut broker, west)) = (start(settings()), start(settings()));
    east.run("topic create t same open");
    produce_numbers(&east.0, "t", 0..300);
    produce_numbers(&east.0, "same", 0..10);
    west.link_to(&east, "");
    east.link_to(&west, "--primary");
    west.expect_records_of(&east, "t");
    // An election of the standby's own must not become the place where clients continue.
    broker.restart().expect("the broker restarts");
    produce_numbers(&east.0, "t", 300..800);
    east.transaction("x", "open", None);
    west.expect_records_of(&east, "t");
    west.wait_for(
        "link describe dr --json",
        r#""name":"open","partitions":[{"end_offset":1,"#,
    );
    west.run("link pause dr");
    produce_numbers(&east.0, "t", 800..1000);
    source.kill();

    west.run("link failover dr --dry-run")
        .expect_text("LAST KNOWN LAG");
    west.run("link failover dr --yes");
    assert_eq!(end_of_epoch(&west, "t", 1), 800);
    west.run("produce open --value after");
    assert_eq!(west.values("open"), ["after"]);
    produce_numbers(&west.0, "t", 2000..2300);

    source.start_again().expect("the broker starts again");
    east.wait_for("link describe dr", "t-0");
    east.expect_error("produce t --value split", "read-only mirror");
    east.run("link rejoin dr --yes")
        .expect_error_text("t.unsent");
    expect_numbers(&east.0, "t.unsent", 800..1000);
    produce_numbers(&west.0, "same", 10..20);
    ["t", "same", "open"]
        .into_iter()
        .for_each(|it| east.expect_records_of(&west, it));
    east.expect_error("topic describe same.unsent", "same.unsent");
    east.run("link switchover dr");
    east.run("produce t --value back");
    west.run("link resume dr");
    west.expect_records_of(&east, "t");
}

fn offsets_wait() {
    let ((mut source, east), (_broker, west)) = (start(settings()), start(settings()));
    east.run("topic create input output");
    produce_numbers(&east.0, "input", 0..100);
    east.run("consume input -f earliest -g old -n 10");
    west.link_to(&east, "");
    eventually("the offset is copied", || west.offset_of("old") == Some(10));
    east.transaction("x", "output", None);
    east.run("consume input -g old -n 10");
    east.run("consume input -f earliest -g new -n 30");
    west.run("link alter dr --rate 10M");
    assert_eq!(
        (west.offset_of("old"), west.offset_of("new")),
        (Some(10), None)
    );
    source.kill();
    west.run("link failover dr --yes")
        .expect_error_text("the latest offsets of group old were not copied");
    assert_eq!(
        (west.offset_of("old"), west.offset_of("new")),
        (Some(10), Some(30))
    );
}

fn switchovers() {
    let ((_one, east), (_other, west), is_done) =
        (start(settings()), start(settings()), AtomicBool::new(false));
    east.run("topic create t -p 3");
    west.link_to(&east, "");
    west.expect_error(
        "link switchover dr",
        "the source has no link to this cluster",
    );
    east.link_to(&west, "--primary");
    east.transaction("open", "t", None);
    let acknowledged = std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            let sites = [&east, &west]
                .into_iter()
                .cycle()
                .zip(0..)
                .take_while(|_| !is_done.load(Ordering::Relaxed));
            let accepted = sites.filter(|(site, it)| {
                site.tool(&format!("produce t --key {it} --value {it}"))
                    .run()
                    .code
                    == Some(0)
            });
            BTreeSet::from_iter(accepted.map(|(_, it): (_, u32)| it.to_string()))
        });
        let results = [&west, &east, &west, &east]
            .map(|it| it.tool("link switchover dr --timeout 60s").run());
        is_done.store(true, Ordering::Relaxed);
        results
            .iter()
            .for_each(|it| assert_eq!(it.code, Some(0), "{it}"));
        writer.join().expect("it does not panic")
    });
    east.run("produce t --value last");
    assert!(
        !acknowledged.is_empty() && acknowledged.is_subset(&east.values("t").into_iter().collect())
    );
    west.expect_records_of(&east, "t");
    west.expect_error("produce t --value x", "read-only mirror");
}

fn unseen_promotion() {
    let ((_one, east), (mut other, west)) = (start(settings()), start(settings()));
    east.run("produce t --value one");
    west.link_to(&east, "");
    east.link_to(&west, "--primary");
    east.run("link pause dr");
    west.run("link switchover dr");
    other.kill();
    east.run("link failover dr --yes");
    east.run("produce t --value two");
    other.start_again().expect("the broker starts again");
    west.expect_records_of(&east, "t");
    west.expect_error("produce t --value split", "read-only mirror");
}

fn standby() {
    let secured = settings()
        .with_listener("SASL_PLAINTEXT")
        .with("sasl.enabled.mechanisms", "SCRAM-SHA-256");
    let ((_source, east), (broker, west)) = (start(settings()), start(secured));
    let password = west.run("user create ann").stdout.trim().to_owned();
    let login = format!(
        "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=ann -X sasl.password={password}"
    );
    let connects = || {
        Site(broker.bootstrap_with("SASL_PLAINTEXT"))
            .tool(&format!("topic list {login}"))
            .run()
            .code
            == Some(0)
    };
    eventually("the user can connect", connects);
    east.run("produce t --value one");
    west.link_to(&east, "--standby-listener sasl_plaintext");
    assert!(!connects());
    // ApiVersions 5 from a client that expects broker 1 of cluster c.
    let request = b"\0\0\0\x16\0\x12\0\x05\0\0\0\x01\xff\xff\0\x02a\x021\x02c\0\0\0\x01\0";
    let mut socket =
        TcpStream::connect(broker.bootstrap_with("SASL_PLAINTEXT")).expect("it listens");
    let mut response = [0; 10];
    socket
        .write_all(request)
        .and_then(|()| socket.read_exact(&mut response))
        .expect("it responds");
    assert_eq!(
        response[8..],
        ErrorCode::RebootstrapRequired.code().to_be_bytes()
    );
    // Any other client is disconnected, and does not have to wait for its timeout.
    let mut socket =
        TcpStream::connect(broker.bootstrap_with("SASL_PLAINTEXT")).expect("it listens");
    socket
        .write_all(b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff")
        .expect("it reads");
    socket
        .set_read_timeout(Some(std::time::Duration::from_secs(8)))
        .expect("it is valid");
    assert_eq!(socket.read(&mut response).expect("it is closed"), 0);
    west.run("link promote dr --idle 100ms");
    assert!(connects());
}

fn new_standby() {
    let ((mut lost, east), (_broker, west)) = (start(settings()), start(settings()));
    produce_numbers(&east.0, "t", 0..10);
    west.link_to(&east, "");
    east.link_to(&west, "--primary");
    west.expect_records_of(&east, "t");
    lost.kill();
    west.run("link failover dr --yes");
    let (_rebuilt, east) = start(settings());
    west.run(&format!("link alter dr --source {}", east.0))
        .expect_error_text("the standby is now cluster");
    east.link_to(&west, "");
    produce_numbers(&west.0, "t", 10..20);
    east.run("link switchover dr");
    produce_numbers(&east.0, "t", 20..30);
    expect_numbers(&east.0, "t", 0..30);
    west.expect_records_of(&east, "t");
}
