//! A cluster comes back from its object store.

use ottla_client::admin::CommittedOffset;
use ottla_client::{OffsetSpec, TopicPartition};
use ottla_protocol::Offset;
use ottla_tests::metrics_page::{http_address, http_get, metric};
use ottla_tests::{BrokerKind, BrokerProcess, ClusterProcesses, Suite, Tool};

use crate::product::common::run::{json_lines, offline, ottla_at, own_broker, wait_for_in_sync};
use crate::product::common::tiered_topic::{DirectoryStore, TIERED, TestTopic, eventually};
use crate::product::tiering::tiered_safety::{wait_for_checkpoints, wait_for_finding};

pub(crate) const RESTORE: &str = "ottla.remote.restore.cluster.id";
/// A group, a topic, the committed offset, and the offset after the restore.
const COMMITS: [(&str, &str, i64, i64); 3] = [
    ("behind", "t", 420, 420),
    ("ahead", "t", 1_040, 1_000),
    ("other", "plain", 5, 0),
];

pub(crate) fn add(suite: &mut Suite) {
    suite.case_needing(
        &[ottla_tests::Requirement::Program("curl")],
        "tiered_cluster_comes_back_after_all_its_disks_are_deleted",
        all_disks,
    );
    suite.case(
        "tiered_restore_refuses_wrong_clusters_and_fences_the_old_one",
        rejections,
    );
    suite.standalone(
        "tiered_restore_gives_topics_fewer_replicas_only_if_that_is_allowed",
        fewer_replicas,
    );
}

pub(crate) fn owner_of(store: &DirectoryStore) -> String {
    let first = json_lines(&offline(&["dump", &store.url(), "--json"]).run()).remove(0);
    first["cluster_id"].as_str().expect("an id").to_owned()
}

#[allow(clippy::print_stdout, reason = "it shows what was proven")]
fn all_disks(_: &BrokerProcess) {
    let store = DirectoryStore::new();
    let settings = store
        .settings()
        .with(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .with("super.users", "User:ANONYMOUS");
    let mut cluster = ClusterProcesses::start(3, settings.clone()).expect("they start");
    let at = cluster.bootstrap();
    let topic = TestTopic::create(&at, "t", &format!("{TIERED} -p 3"));
    TestTopic::create(&at, "plain", "-c retention.ms=-1").produce(0..10);
    for line in [
        "user create ann",
        "acl create --allow User:ann --operation read --topic t",
        "quota set --user ann --producer-byte-rate 1M",
    ] {
        ottla_at(&at, line).succeed();
    }
    assert_eq!(
        register_schema(&cluster.brokers()[0], "t-value", "string"),
        1
    );
    commit_offsets(&topic);
    topic.produce(0..1_050);
    topic.wait_for(OffsetSpec::EarliestLocal, 1_000);
    eventually("the disks are freed", || {
        cluster
            .brokers()
            .iter()
            .all(|it| crate::product::common::tiered_topic::local_bytes(it, "t") < 100_000)
    });
    ottla_at(&at, "topic clone t c --offset 350").succeed();
    let described = |at: &str| {
        [
            "user list",
            "acl list",
            "quota list",
            "config describe topic t",
            "topic list",
        ]
        .map(|line| ottla_at(at, line).succeed().stdout)
    };
    let before = described(&at);
    store.expect_exactly(6, 10);
    eventually("the metadata has the clone", || {
        offline(&["dump", &store.url()])
            .run()
            .stdout
            .contains("c-0: start 0, end 350")
    });
    drop(cluster);

    let mut cluster =
        ClusterProcesses::start(3, settings.with(RESTORE, &owner_of(&store))).expect("they start");
    let at = cluster.bootstrap();
    let topic = TestTopic::existing(&at, "t");
    topic.expect(0..1_000);
    TestTopic::existing(&at, "c").expect(0..350);
    TestTopic::existing(&at, "plain").expect(0..0);
    assert_eq!(described(&at), before);
    let schema = http_get(
        &http_address(&cluster.brokers()[1]).expect("a port"),
        "/subjects/t-value/versions/1",
    );
    assert!(schema.expect("an answer").contains(r#"\"string\""#));
    expect_restored_offsets(&topic);
    // The lost cluster may have assigned more IDs after its last checkpoint.
    assert_eq!(
        register_schema(&cluster.brokers()[0], "new", "int"),
        100_002
    );
    println!(
        "restored in {:?}: 1000 of 1050 records, each equal; clone, offsets, user, ACL, quota, schema and configs",
        cluster.brokers()[0].start_took()
    );
    // It goes on, and the setting does no harm.
    wait_for_in_sync(&at, "t", 3);
    cluster.brokers()[0].restart().expect("it starts");
    topic.produce(2_000..2_250);
    store.expect_exactly(6, 12);
    topic.expect((0..1_000).chain(2_000..2_250));
}

/// Returns the ID.
fn register_schema(broker: &BrokerProcess, subject: &str, avro_type: &str) -> i64 {
    let registry = format!(
        "http://{}/subjects/{subject}/versions",
        http_address(broker).expect("a port")
    );
    let registered = Tool::program("curl")
        .args([
            "-sf",
            "--noproxy",
            "*",
            "-H",
            "Content-Type: application/json",
            "-d",
            &format!(r#"{{"schema": "\"{avro_type}\""}}"#),
            &registry,
        ])
        .succeed();
    json_lines(&registered)[0]["id"].as_i64().expect("an ID")
}

fn commit_offsets(topic: &TestTopic) {
    for (group, name, offset, _) in COMMITS {
        let offsets = [(
            TopicPartition::new(name, 0),
            CommittedOffset::new(Offset(offset)),
        )]
        .into();
        topic
            .runtime
            .block_on(topic.client.admin().commit_group_offsets(group, &offsets))
            .expect("it is committed");
    }
}

fn expect_restored_offsets(topic: &TestTopic) {
    for (group, _, _, restored) in COMMITS {
        let found = topic
            .runtime
            .block_on(topic.client.admin().group_offsets(group))
            .expect("it has offsets");
        assert_eq!(
            found
                .into_values()
                .flatten()
                .map(|it| it.offset.0)
                .collect::<Vec<_>>(),
            [restored],
            "{group}"
        );
    }
}

fn rejections(_: &BrokerProcess) {
    let store = DirectoryStore::new();
    // long enough for a busy machine
    let old = BrokerProcess::start(
        BrokerKind::Ottla,
        store
            .settings()
            .with("remote.log.manager.task.interval.ms", "1000"),
    )
    .expect("it starts");
    let topic = TestTopic::filled(&old.bootstrap(), "t");
    store.expect_exactly(1, 10);
    let lost = owner_of(&store);
    let rejection = |settings| {
        BrokerProcess::start(BrokerKind::Ottla, settings)
            .err()
            .expect("it does not start")
    };
    assert!(rejection(store.settings().with(RESTORE, "another")).contains("not to another"));
    assert!(
        rejection(DirectoryStore::new().settings().with(RESTORE, &lost))
            .contains("no cluster has used")
    );
    let mut new = own_broker(BrokerKind::Ottla);
    TestTopic::create(&new.bootstrap(), "mine", "-p 1");
    new.set_config("ottla.remote.url", &store.url());
    new.set_config(RESTORE, &lost);
    assert!(
        new.restart()
            .expect_err("it is not empty")
            .contains("a cluster that already has topics")
    );
    new.kill();
    std::fs::remove_dir_all(new.data_directory()).expect("it goes");
    new.spawn().expect("it runs");
    eventually("it waits", || new.log().contains("may still be running"));
    old.pause();
    new.wait_until_responding().expect("it is restored");
    old.unpause();
    eventually("the old cluster notices", || {
        old.log().contains("belongs to cluster")
    });
    wait_for_finding(&old, "store-unusable", "copy the store");
    topic.expect(0..1_050);
    ottla_at(&topic.at, "topic delete t --yes").succeed();
    // In each round, the old cluster lists the owners and reads the last one. One round may be under way.
    let requests = || metric(&old, "ottla_remote_requests_total").expect("it has a store");
    let before = requests();
    eventually("the old cluster has made two more rounds", || {
        requests() >= before + 6.0
    });
    TestTopic::existing(&new.bootstrap(), "t").expect(0..1_000);
}

fn fewer_replicas() {
    let store = DirectoryStore::new();
    let mut cluster = ClusterProcesses::start(2, store.settings()).expect("they start");
    ottla_at(&cluster.bootstrap(), "topic create t -r 2").succeed();
    wait_for_checkpoints(&store);
    cluster.brokers().iter_mut().for_each(BrokerProcess::kill);
    let (lost, mut broker) = (owner_of(&store), own_broker(BrokerKind::Ottla));
    broker.kill();
    std::fs::remove_dir_all(broker.data_directory()).expect("it is there");
    broker.set_config("ottla.remote.url", &store.url());
    broker.set_config(RESTORE, &lost);
    broker.spawn().expect("it runs");
    eventually("the restore waits", || {
        broker.log().contains("topic t had 2 replicas")
    });
    assert_eq!(owner_of(&store), lost);
    broker.kill();
    broker.set_config("ottla.remote.restore.allow.fewer.replicas", "true");
    broker.start_again().expect("it starts");
    ottla_at(&broker.bootstrap(), "topic describe t").succeed();
}
