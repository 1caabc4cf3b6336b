//! Tiered topics in MinIO.

#![allow(clippy::print_stdout, reason = "the counts show what was proven")]

use ottla_client::OffsetSpec;
use ottla_tests::compat::go_program;
use ottla_tests::metrics_page::metric;
use ottla_tests::s3::{MINIO, S3Server, SECRET, StoreFault, URL};
use ottla_tests::{BrokerKind, BrokerProcess, Requirement, Suite, Tool};

use crate::product::common::run::offline;
use crate::product::common::tiered_topic::{TIERED, TestTopic, eventually, local_bytes, value};
use crate::product::tiering::tiered_safety::wait_for_finding;

pub(crate) fn add(suite: &mut Suite) {
    suite.case_needing(
        &[
            MINIO,
            Requirement::KafkaTools,
            Requirement::GoProgram,
            Requirement::Program("kcat"),
        ],
        "tiered_in_s3_by_signed_multipart_uploads_and_read_by_java_librdkafka_and_franz_go",
        clients,
    );
    suite.case_needing(
        &[MINIO],
        "tiered_in_s3_whatever_fails_nothing_local_goes_and_nothing_wrong_is_read",
        faults,
    );
    suite.case_needing(
        &[MINIO],
        "tiered_in_s3_with_a_wrong_secret_the_broker_serves_and_says_why_it_does_not_copy",
        wrong_secret,
    );
    suite.case_needing(
        &[MINIO],
        "tiered_in_s3_copying_continues_while_deletions_fail",
        failing_deletions,
    );
    suite.standalone_needing(
        &[MINIO],
        "tiered_in_s3_nothing_is_copied_to_a_store_that_ignores_conditions",
        unconditional,
    );
    suite.standalone_needing(
        &[MINIO],
        "tiered_in_s3_a_throttled_part_is_repeated_within_its_upload",
        throttled,
    );
}

fn clients(_: &BrokerProcess) {
    const RECORDS: i64 = 25_000;
    let server = S3Server::start().expect("MinIO starts");
    let settings = server
        .broker_settings()
        .with("ottla.remote.cache.bytes", "8388608");
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("it starts");
    let (at, count) = (broker.bootstrap(), RECORDS.to_string());
    TestTopic::create(
        &at,
        "t",
        &format!("{TIERED} -c internal.segment.bytes=12000000"),
    )
    .produce(0..RECORDS);
    eventually("a tenth is local", || local_bytes(&broker, "t") < 2_500_000);
    for consumer in [
        Tool::kafka("org.apache.kafka.tools.consumer.ConsoleConsumer").args([
            "--bootstrap-server",
            &at,
            "--topic",
            "t",
            "--partition",
            "0",
            "--offset",
            "earliest",
            "--max-messages",
            &count,
        ]),
        Tool::program("kcat").args(["-C", "-b", &at, "-t", "t", "-e", "-X", "check.crcs=true"]),
        Tool::from(go_program().expect("it is required")).args(["read", &at, "t", &count]),
    ] {
        let output = consumer.succeed().stdout;
        let values = output.lines().filter(|it| it.ends_with("...."));
        assert!(
            values.eq((0..RECORDS).map(value)),
            "{} lines",
            output.lines().count()
        );
        assert!(metric(&broker, "ottla_remote_cache_bytes").is_ok_and(|it| it <= 8_388_608.0));
    }
    let dump = server
        .environment()
        .into_iter()
        .fold(offline(&["dump", URL]), |tool, (name, value)| {
            tool.env(&name, value)
        });
    dump.succeed().expect_text("t-0: start 0");
    let proxy = server.proxy();
    println!(
        "requests={} signed={} parts={}",
        proxy.requests, proxy.signed_requests, proxy.uploaded_parts
    );
    assert!(proxy.signed_requests == proxy.requests && proxy.uploaded_parts >= 4);
}

fn faults(_: &BrokerProcess) {
    let server = S3Server::start().expect("MinIO starts");
    let broker =
        BrokerProcess::start(BrokerKind::Ottla, server.broker_settings()).expect("it starts");
    let topic = TestTopic::create(&broker.bootstrap(), "t", TIERED);
    let errors = || metric(&broker, "ottla_remote_errors_total").expect("a metric");
    server.proxy().only = ".segment";
    topic.produce(0..50);
    let faults = StoreFault::ALL
        .into_iter()
        .filter(|it| *it != StoreFault::Throttled);
    for (copied, fault) in (0..).step_by(100).zip(faults) {
        let before = errors();
        server.proxy().fault = Some((fault, 100));
        topic.produce(copied + 50..copied + 150);
        if fault != StoreFault::Slow {
            eventually(&format!("a copy fails: {fault:?}"), || errors() > before);
            assert_eq!(
                topic.offset(OffsetSpec::EarliestPendingUpload),
                copied,
                "{fault:?}"
            );
            assert!(local_bytes(&broker, "t") > 150_000);
            server.proxy().fault = None;
        }
        eventually("it is copied", || local_bytes(&broker, "t") < 100_000);
        let before = errors();
        server.proxy().fault = Some((fault, 100));
        std::thread::scope(|scope| {
            scope.spawn(|| topic.expect(0..copied + 150));
            if !matches!(fault, StoreFault::Slow | StoreFault::FlippedUpload) {
                eventually(&format!("a read fails: {fault:?}"), || errors() > before);
                server.proxy().fault = None;
            }
        });
    }
    let log = broker.log();
    assert!(
        log.contains(".segment cannot be written") && log.contains(".segment cannot be read"),
        "{log}"
    );
}

fn wrong_secret(_: &BrokerProcess) {
    let server = S3Server::start().expect("MinIO starts");
    let mut settings = server
        .broker_settings()
        .with("log.retention.check.interval.ms", "200");
    settings
        .launch
        .environment
        .push(("AWS_SECRET_ACCESS_KEY".into(), format!("{SECRET}-not")));
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("it starts");
    let topic = TestTopic::create(&broker.bootstrap(), "t", TIERED);
    topic.produce(0..550);
    eventually("the log has the reason", || {
        broker.log().contains("SignatureDoesNotMatch")
    });
    assert!(!broker.log().contains(SECRET));
    assert_eq!(metric(&broker, "ottla_remote_store_unusable"), Ok(1.0));
    assert!(metric(&broker, "ottla_remote_copy_lag_bytes").is_ok_and(|it| it > 500_000.0));
    topic.expect(0..550);
    // Retention still keeps the disk from filling.
    topic.set("retention.bytes=200000").succeed();
    topic.wait_for(OffsetSpec::Earliest, 300);
}

fn failing_deletions(_: &BrokerProcess) {
    let server = S3Server::start().expect("MinIO starts");
    server.proxy().only = "DELETE ";
    server.proxy().fault = Some((StoreFault::Denied, 100));
    let broker =
        BrokerProcess::start(BrokerKind::Ottla, server.broker_settings()).expect("it starts");
    let topic = TestTopic::filled(&broker.bootstrap(), "t");
    wait_for_finding(&broker, "store-errors", "cannot be deleted");
    topic.produce(1_050..1_250);
    topic.wait_for(OffsetSpec::EarliestLocal, 1_200);
}

fn throttled() {
    let server = S3Server::start().expect("MinIO starts");
    server.proxy().only = "partNumber=2";
    server.proxy().fault = Some((StoreFault::Throttled, 100));
    let broker =
        BrokerProcess::start(BrokerKind::Ottla, server.broker_settings()).expect("it starts");
    let options = format!("{TIERED} -c internal.segment.bytes=9000000");
    TestTopic::create(&broker.bootstrap(), "t", &options).produce(0..9_000);
    eventually("the part is throttled five times", || {
        server.proxy().faulty_requests >= 5
    });
    server.proxy().fault = None;
    eventually("the segment is copied", || {
        local_bytes(&broker, "t") < 1_000_000
    });
    assert_eq!(server.proxy().uploads, 1);
    assert_eq!(metric(&broker, "ottla_remote_errors_total"), Ok(0.0));
}

fn unconditional() {
    let server = S3Server::start().expect("MinIO starts");
    server.proxy().ignores_conditions = true;
    let broker =
        BrokerProcess::start(BrokerKind::Ottla, server.broker_settings()).expect("it starts");
    let topic = TestTopic::create(&broker.bootstrap(), "t", TIERED);
    topic.produce(0..150);
    wait_for_finding(&broker, "store-unusable", "ignores conditional writes");
    assert_eq!(metric(&broker, "ottla_remote_copied_bytes_total"), Ok(0.0));
    server.proxy().ignores_conditions = false;
    topic.wait_for(OffsetSpec::EarliestLocal, 100);
}
