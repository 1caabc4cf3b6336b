//! `ottla topic clone`.

use std::os::unix::fs::MetadataExt;

use ottla_client::OffsetSpec;
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Suite};

use crate::product::common::authorized_broker::AuthorizedBroker;
use crate::product::common::run::{ottla_at, ottla_line, own_broker, wait_for_in_sync};
use crate::product::common::tiered_topic::{
    BATCH, DirectoryStore, TIERED, TestTopic, eventually, local_bytes, timestamp, value,
};

const LOCAL: &str = "-c internal.segment.bytes=105000 -c retention.ms=-1";

pub(crate) fn add(suite: &mut Suite) {
    suite.case(
        "clones_share_files_on_all_replicas_and_go_their_own_way",
        links,
    );
    suite.case("clones_keep_the_objects_of_a_deleted_source", tiered);
    suite.case("clones_end_transactions_as_their_source_did", transactions);
    suite.case(
        "clones_of_compacted_topics_have_the_newest_values",
        compacted,
    );
    suite.case("clones_that_make_no_sense_are_refused", rejections);
    suite.case("clones_need_the_right_to_read_their_source", rights);
}

fn clone(source: &TestTopic, name: &'static str, options: &str) -> TestTopic {
    ottla_at(
        &source.at,
        format!("topic clone {} {name} {options}", source.name).trim_end(),
    )
    .succeed();
    TestTopic::existing(&source.at, name)
}

fn links(_: &BrokerProcess) {
    let mut cluster = ClusterProcesses::start(3, BrokerSettings::quick()).expect("they start");
    let at = cluster.bootstrap();
    let source = TestTopic::create(&at, "t", &format!("{LOCAL} -p 3"));
    source.produce(0..450);
    // The partitions have different leaders, so the broker has to ask the others.
    for (number, ends) in ["451,0,0", "0,451,0", "0,0,451"].into_iter().enumerate() {
        ottla_at(
            &at,
            &format!("topic create whole -c ottla.clone.of=t:{ends}"),
        )
        .fail()
        .expect_error_text(&format!("beyond the end of partition t-{number}"));
    }
    let whole = clone(&source, "whole", "");
    let early = clone(&source, "early", &format!("--offset {}", 250 + BATCH / 2));
    let timed = clone(&whole, "timed", &format!("--time {}", timestamp(120)));
    for name in ["whole", "early", "timed"] {
        wait_for_in_sync(&at, name, 3);
    }
    for broker in cluster.brokers() {
        let first = broker
            .partition_directory("t", 0)
            .join(format!("{:020}.log", 0));
        eventually("four logs share the segment", || {
            first.metadata().is_ok_and(|it| it.nlink() == 4)
        });
    }
    source.produce(450..500);
    early.produce(9_000..9_200);
    cluster.brokers().iter_mut().for_each(BrokerProcess::kill);
    cluster
        .brokers()
        .iter_mut()
        .for_each(|it| _ = it.spawn().expect("it runs"));
    cluster
        .brokers()
        .iter_mut()
        .for_each(|it| it.wait_until_responding().expect("it starts"));
    source.expect(0..500);
    ottla_at(&at, "topic delete t --yes").succeed();
    whole.expect(0..450);
    early.expect((0..250).chain(9_000..9_200));
    timed.expect(0..120);
    assert_eq!(early.offset(OffsetSpec::Timestamp(timestamp(260))), 250);
}

fn tiered(_: &BrokerProcess) {
    let store = DirectoryStore::new();
    let broker = store.broker();
    let source = TestTopic::filled(&broker.bootstrap(), "t");
    eventually("the disk is freed", || local_bytes(&broker, "t") < 100_000);
    let (whole, early) = (
        clone(&source, "whole", ""),
        clone(&source, "early", "--offset 255"),
    );
    assert_eq!(early.offset(OffsetSpec::MaxTimestamp), 249);
    early.produce(9_000..9_150);
    ottla_line(&broker, "topic delete t --yes").succeed();
    eventually("the source's manifest is gone", || {
        store.files(".manifest").len() == 2
    });
    whole.expect(0..1_050);
    ottla_line(&broker, "topic delete whole --yes").succeed();
    store.expect_exactly(1, 4);
    early.expect((0..250).chain(9_000..9_150));
}

fn transactions(_: &BrokerProcess) {
    let store = DirectoryStore::new();
    let broker = store.broker();
    for (name, of_clone, options) in [("local", "c1", LOCAL), ("remote", "c2", TIERED)] {
        let source = TestTopic::create(&broker.bootstrap(), name, options);
        let begin = |id, number| {
            source.runtime.block_on(async {
                let producer = TestTransactionalProducer::begin(&source.client, id, name, 0).await;
                producer.write(1, value(number).as_bytes()).await;
                producer
            })
        };
        let (mut aborted, mut committed) = (begin("aborted", 777), begin("committed", 0));
        source.produce(1..201);
        source.runtime.block_on(async {
            aborted.end(false).await;
            committed.end(true).await;
        });
        source.wait_for(OffsetSpec::Latest, 204);
        source.produce(201..331);
        eventually("the disk is freed", || {
            options == LOCAL || local_bytes(&broker, name) < 100_000
        });
        source.expect(0..331);
        let cloned = clone(&source, of_clone, "--offset 52");
        cloned.produce(51..61);
        cloned.expect(0..61);
    }
}

fn compacted(_: &BrokerProcess) {
    let broker = BrokerProcess::start(
        BrokerKind::Ottla,
        BrokerSettings::quick().with("log.cleaner.backoff.ms", "50"),
    )
    .expect("it starts");
    let source = TestTopic::create(
        &broker.bootstrap(),
        "t",
        "-c cleanup.policy=compact -c internal.segment.bytes=1500 -c min.cleanable.dirty.ratio=0",
    );
    for number in 0..9 {
        ottla_line(&broker, "produce t --key-separator :")
            .stdin(format!("{}:{}\n", number % 3, value(number)))
            .succeed();
    }
    eventually("it is compacted", || source.values().len() == 4);
    ottla_line(&broker, "topic clone t c --offset 2")
        .fail()
        .expect_error_text("is compacted");
    let cloned = clone(&source, "c", "");
    eventually("both are compacted", || {
        [&source, &cloned]
            .iter()
            .all(|it| it.values() == [6, 7, 8].map(value))
    });
    clone(&source, "later", "").expect(6..9);
}

fn rejections(_: &BrokerProcess) {
    let broker = own_broker(BrokerKind::Ottla);
    TestTopic::create(&broker.bootstrap(), "t", "-p 3");
    for (line, reason) in [
        ("topic clone missing c", "missing"),
        ("topic clone t t", "already exists"),
        ("topic clone t c --offset 1,2", "has 3 partitions"),
        (
            "topic create c -c ottla.clone.of=t",
            "an end offset for each",
        ),
        (
            "topic create c -c ottla.clone.of=t:0,0,-1",
            "an end offset for each",
        ),
        (
            "topic create c -c ottla.clone.of=t:0,1,0",
            "offset 1 is beyond the end of partition t-1",
        ),
        ("topic create t -c ottla.clone.of=t:0,1,0", "already exists"),
        ("topic create c -c ottla.clone.of=t:0", "has 3 partitions"),
        (
            "topic create c -p 3 -c ottla.clone.of=t:0,0,0",
            "from its source topic",
        ),
        (
            "topic create __consumer_offsets -c ottla.clone.of=t:0,0,0",
            "internal topics",
        ),
        (
            "config alter topic t --set ottla.clone.of=t:0,0,0",
            "unknown topic config",
        ),
        (
            "config alter topic t --set remote.storage.enable=true",
            "ottla.remote.url",
        ),
    ] {
        ottla_line(&broker, line).fail().expect_error_text(reason);
    }
    ottla_line(&broker, "topic clone t c --dry-run --json")
        .succeed()
        .expect_text("[0,0,0]");
    ottla_line(&broker, "topic describe c")
        .fail()
        .expect_error_text("UNKNOWN_TOPIC_OR_PARTITION");
}

fn rights(shared: &BrokerProcess) {
    if shared.kind() != BrokerKind::Ottla {
        return;
    }
    let broker = AuthorizedBroker::like(shared);
    let password = broker.create_user("ann");
    let allow = |operation, topic| {
        broker
            .admin(&[
                "acl",
                "create",
                "--allow",
                "User:ann",
                "--operation",
                operation,
                "--topic",
                topic,
            ])
            .succeed()
    };
    broker.admin(&["topic", "create", "t"]).succeed();
    allow("all", "c");
    allow("describe", "t");
    allow("describe-configs", "t");
    broker
        .user("ann", &password, &["topic", "clone", "t", "c"])
        .fail()
        .expect_error_text("requires the READ");
    allow("read", "t");
    broker
        .user("ann", &password, &["topic", "clone", "t", "c"])
        .succeed();
}
