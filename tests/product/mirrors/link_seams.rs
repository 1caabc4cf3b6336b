//! Links together with other features.

use ottla_client::OffsetSpec;
use ottla_tests::metrics_page::{http_address, http_get};
use ottla_tests::share_member::{ShareAnswer, ShareMember};
use ottla_tests::{ClusterProcesses, Suite};

use crate::product::common::link_site::{Site, settings, start};
use crate::product::common::run::{expect_numbers, json_lines, partitions_of, produce_numbers};
use crate::product::common::tiered_topic::{DirectoryStore, TIERED, TestTopic, eventually};

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone("link_mirror_is_tiered_backed_up_and_restored", tiered);
    suite.standalone(
        "link_promotes_a_mirror_with_a_witness_and_a_dead_replica",
        witness,
    );
    suite.standalone("link_lets_a_share_group_continue", share_group);
    suite.standalone(
        "link_is_left_alone_by_apply_and_shown_in_the_console",
        apply_and_console,
    );
}

fn tiered() {
    let store = DirectoryStore::new();
    let ((_source, old), (_broker, new)) = (start(settings()), start(store.settings()));
    let source = TestTopic::create(
        &old.0,
        "t",
        "-c internal.segment.bytes=105000 -c retention.ms=-1",
    );
    source.produce(0..500);
    old.run("topic trim t --before 205 --yes");
    new.link_to(&old, "");
    new.run(&format!(
        "config alter topic t --yes {}",
        TIERED.replace("-c ", "--set ")
    ));
    source.produce(500..1_050);
    let mirror = TestTopic::existing(&new.0, "t");
    eventually("most records are only in the store", || {
        mirror.offset(OffsetSpec::EarliestLocal) > 900
    });
    new.expect_records_of(&old, "t");
    assert_eq!(
        json_lines(&new.run("link verify dr --json"))[0]["equal"],
        845
    );

    let directory = tempfile::tempdir().expect("there is room");
    let file = directory.path().join("mirror.backup");
    new.tool("backup --data").arg(&file).succeed();
    new.tool("restore --topic t --as copy").arg(&file).succeed();
    assert!(new.records("copy") == old.records("t"));
    new.run("link promote dr --idle 100ms");
    for topic in [mirror, TestTopic::existing(&new.0, "copy")] {
        topic.produce(1_050..1_060);
        topic.expect(205..1_060);
    }
}

fn witness() {
    let two_replicas = settings().with("default.replication.factor", "2");
    let mut cluster = ClusterProcesses::start(3, two_replicas).expect("the cluster starts");
    let ((_source, old), new) = (start(settings()), Site(cluster.bootstrap()));
    produce_numbers(&old.0, "t", 0..100);
    new.link_to(&old, "");
    new.expect_records_of(&old, "t");
    let partition = partitions_of(&new.0, "t").remove(0);
    let replicas = partition["replicas"].as_array().expect("it is a list");
    let third = (1..=3).find(|it| !replicas.contains(&(*it).into()));
    crate::product::replicas::witnesses::wait_for_witness(
        &new.0,
        third.expect("there are two replicas"),
    );
    let leader = partition["leader"].as_u64().expect("it has one") as usize - 1;
    cluster.brokers()[leader].kill();
    produce_numbers(&old.0, "t", 100..200);
    new.run("link promote dr --idle 100ms");
    produce_numbers(&new.0, "t", 200..300);
    cluster.brokers()[leader]
        .start_again()
        .expect("the broker starts again");
    crate::product::common::run::wait_for_in_sync(&new.0, "t", 2);
    expect_numbers(&new.0, "t", 0..300);
}

fn share_group() {
    let ((source, old), (broker, new)) = (start(settings()), start(settings()));
    old.run("config alter group workers --set share.auto.offset.reset=earliest");
    old.tool("produce t").stdin("a\nb\nc\nd\n").succeed();
    let mut worker = ShareMember::join(&source, "workers", "t");
    worker.answer(4, |offset| {
        if offset < 3 {
            ShareAnswer::Accept
        } else {
            ShareAnswer::Release
        }
    });
    worker.leave();
    new.link_to(&old, "");
    new.run("link promote dr --idle 100ms");
    ShareMember::join(&broker, "workers", "t").answer(1, |offset| {
        assert_eq!(offset, 3);
        ShareAnswer::Accept
    });
}

fn apply_and_console() {
    let ((mut source, old), (broker, new)) = (start(settings()), start(settings()));
    old.run("produce orders --value one");
    new.link_to(&old, "");
    new.wait_until_caught_up();
    let directory = tempfile::tempdir().expect("there is room");
    let (file, exported) = (
        directory.path().join("cluster.toml"),
        new.run("apply --export").stdout,
    );
    assert!(
        exported.contains("orders") && !exported.contains("mirror"),
        "{exported}"
    );
    std::fs::write(
        &file,
        "[[topic]]\nname = \"orders\"\nconfig.ottla.flush = \"async\"\n",
    )
    .expect("there is room");
    new.tool("apply --yes --prune topics").arg(&file).succeed();
    new.expect_error("produce orders --value x", "read-only mirror");

    let address = http_address(&broker).expect("the log names it");
    let page = || http_get(&address, "/ui/links/dr").expect("it responds");
    assert!(
        ["orders", "Following"].iter().all(|it| page().contains(it)),
        "{}",
        page()
    );
    source.kill();
    eventually("the page says why the lag is unknown", || {
        let page = page();
        page.contains("cannot read from the source") && page.contains("Unknown")
    });
}
