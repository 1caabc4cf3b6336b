//! Backups of tiered topics, which have the records that follow their segments in the store.

use ottla_client::OffsetSpec;
use ottla_tests::{ClusterProcesses, Suite, standalone_cases};

use super::backups::{backup_files, on_demand, run, start};
use super::tiered_restore::{RESTORE, owner_of};
use crate::product::common::run::{offline, ottla_at};
use crate::product::common::tiered_topic::{DirectoryStore, TIERED, TestTopic, eventually};

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        a_restored_function_has_all_its_output_in_a_tiered_topic,
        the_backup_of_a_tiered_topic_has_only_its_open_end,
    );
}

fn a_restored_function_has_all_its_output_in_a_tiered_topic() {
    let store = DirectoryStore::new();
    let broker = start(on_demand(&store));
    run(&broker, "topic create in");
    run(&broker, "topic create out -c remote.storage.enable=true");
    run(&broker, "function create f --topic in --to out --jq .");
    let lines = String::from_iter((0..100).map(|it| format!("{it}\n")));
    ottla_at(&broker.bootstrap(), "produce in")
        .stdin(lines.clone())
        .succeed();
    run(&broker, "consume out -f earliest -n 100");
    run(&broker, "store backup").expect_error_text("backed up 2 partitions");
    drop(broker);

    let broker = start(on_demand(&store).with(RESTORE, &owner_of(&store)));
    assert_eq!(run(&broker, "consume out -f earliest -e").stdout, lines);
    run(&broker, "job resume f");
    run(&broker, "produce in --value 100");
    assert_eq!(
        run(&broker, "consume out -f earliest -n 101").stdout,
        lines + "100\n"
    );
}

fn the_backup_of_a_tiered_topic_has_only_its_open_end() {
    let store = DirectoryStore::new();
    let cluster = ClusterProcesses::start(3, on_demand(&store)).expect("they start");
    let at = cluster.bootstrap();
    let topic = TestTopic::create(&at, "t", TIERED);
    topic.produce(0..230);
    topic.wait_for(OffsetSpec::EarliestLocal, 200);
    ottla_at(&at, "store backup").succeed();
    topic.produce(230..350);
    topic.wait_for(OffsetSpec::EarliestLocal, 300);
    ottla_at(&at, "topic trim t --before 105 --yes").succeed();
    eventually(
        "the backup has one object, which follows the segments",
        || {
            ottla_at(&at, "store backup").succeed();
            let objects = backup_files(&store, ".segment");
            matches!(&objects[..], [only] if only.to_string_lossy().contains("/00000000000000000300-"))
        },
    );
    offline(&["dump", &store.url(), "--records"])
        .succeed()
        .expect_text("start 105, end 350");
    ottla_at(&at, "restore --topic t --as copy").succeed();
    TestTopic::existing(&at, "copy").expect(105..350);
    ottla_at(&at, "store backup").succeed();
    drop(cluster);

    let settings = on_demand(&store).with(RESTORE, &owner_of(&store));
    let cluster = ClusterProcesses::start(3, settings).expect("they start");
    for name in ["t", "copy"] {
        let topic = TestTopic::existing(&cluster.bootstrap(), name);
        topic.expect(105..350);
        topic.produce(350..520);
        eventually("the restored records are tiered", || {
            topic.offset(OffsetSpec::EarliestLocal) >= 400
        });
        topic.expect(105..520);
    }
    ottla_at(&cluster.bootstrap(), "store backup").succeed();
    let dump = offline(&["dump", &store.url(), "--records"])
        .succeed()
        .stdout;
    assert!(!dump.contains("kept backup"));
}
