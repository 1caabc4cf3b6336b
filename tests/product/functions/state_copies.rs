//! A stateful function whose source, target and position come back from different moments.

use ottla_client::OffsetSpec;
use ottla_tests::{Suite, standalone_cases};

use super::state::SUM;
use crate::product::common::link_site::{Site, settings, start};
use crate::product::common::records::RecordAccess;
use crate::product::common::tiered_topic::{DirectoryStore, eventually};
use crate::product::tiering::backups::on_demand;

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_restored_state_is_completed_and_a_restored_source_needs_a_decision,
        a_kept_state_neither_skips_nor_repeats_records,
        a_state_in_a_backup_file_continues_and_leaves_out_aborted_records,
        a_state_that_is_ahead_of_its_source_after_a_failover_is_kept_or_rebuilt,
        a_state_is_rebuilt_from_the_object_store,
        a_function_whose_topics_were_replaced_loses_no_state_and_blocks_no_restore,
        a_function_in_front_repeats_no_result_after_a_restore,
        a_function_in_front_repeats_no_result_after_a_failover,
        a_waiting_topic_in_front_repeats_no_record_after_a_failover,
        a_waiting_topic_in_front_waits_if_it_has_lost_forwarded_records,
    );
}

fn a_restored_state_is_completed_and_a_restored_source_needs_a_decision() {
    let store = DirectoryStore::new();
    let (_broker, site) = start(on_demand(&store).with("ottla.remote.delete.delay.ms", "3600000"));
    site.run("topic create in");
    site.create_stateful(SUM, "");
    site.write("in", "ann:1 ann:2");
    site.expect_state("ann", "3");
    site.run("store backup");
    site.write("in", "ann:4");
    site.expect_state("ann", "7");

    site.run("topic delete sums --yes");
    site.run("restore --topic sums")
        .expect_text("computes the later results again");
    site.run("job resume f");
    site.write("in", "ann:8");
    eventually("the lost result is made again", || {
        site.values("sums") == ["1", "3", "7", "15"]
    });

    // The new records get the offsets of two that are in the state.
    site.run("topic delete in --yes");
    site.run("restore --topic in");
    site.write("in", "ann:100 ann:200 ann:400");
    site.run("job resume f");
    site.wait_for("job describe f", "that the source does not have");
    site.run("get sums ann").expect_lines(&["15"]);
    site.run("function keep-state f --yes")
        .expect_error_text("continues at 0:2");
    site.expect_state("ann", "715");
    site.expect_error("function keep-state f --yes", "is not waiting");
    site.run("function rebuild f --yes");
    site.run("get sums ann").expect_lines(&["703"]);
}

fn a_kept_state_neither_skips_nor_repeats_records() {
    let store = DirectoryStore::new();
    let settings = on_demand(&store).with("ottla.remote.delete.delay.ms", "3600000");
    let (_broker, site) = start(settings.with("log.cleaner.backoff.ms", "100"));
    site.run("topic create in");
    site.create_stateful(SUM, "");
    site.write("in", "ann:1 ann:1 ann:1");
    site.expect_state("ann", "3");
    site.run("store backup");
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("in.backup");
    site.tool("backup --topic in --data").arg(&file).succeed();
    site.write("in", "ann:10 ann:100 ann:1000");
    site.expect_state("ann", "1113");

    // The target goes back, and the source has lost one of the records that it needs.
    site.run("topic delete sums --yes");
    site.run("restore --topic sums");
    site.run("topic trim in --before 4 --yes");
    site.run("job resume f");
    site.wait_for("job describe f", "may no longer have those records");
    site.run("function keep-state f --yes");
    site.expect_state("ann", "1103");

    // The source goes back without the position, and compaction has removed the results of its records.
    site.run("config alter topic sums --set max.compaction.lag.ms=100 --yes");
    // Compaction spares the records that no backup has yet.
    site.run("store backup");
    eventually("the target is compacted", || {
        site.values("sums") == ["1103"]
    });
    site.run("topic delete in --yes");
    site.tool("restore --topic in --skip groups")
        .arg(&file)
        .succeed();
    site.write("in", "ann:20000 ann:20000 ann:20000");
    site.run("job resume f");
    site.wait_for("job describe f", "cannot be trusted");
    site.expect_error("function keep-state f --yes", "from 0 to 5");
    site.run("function keep-state f 0:3 --yes");
    site.expect_state("ann", "61103");
}

fn a_state_in_a_backup_file_continues_and_leaves_out_aborted_records() {
    let ((_old, old), (_new, new)) = (start(settings()), start(settings()));
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("all.backup");
    old.run("topic create in");
    old.create_stateful(SUM, "");
    old.write("in", "ann:1 bob:1 ann:2");
    // Its record has no key, so it would stop the function.
    old.transaction("aborted", "in", Some(false));
    old.write("in", "ann:4");
    old.run("function rebuild f --yes");
    old.run("job pause f");
    old.write("in", "ann:8");
    old.tool("backup --data").arg(&file).succeed();
    new.tool("restore").arg(&file).succeed();
    new.run("job resume f");
    eventually("the function continues", || {
        new.values("sums") == ["1", "1", "3", "7", "15"]
    });
    new.expect_error("produce sums --key ann --value 0", "function f");
}

fn a_state_that_is_ahead_of_its_source_after_a_failover_is_kept_or_rebuilt() {
    let ((mut primary, east), (_standby, west)) = (start(settings()), start(settings()));
    east.run("topic create in");
    east.create_stateful(SUM, "");
    east.write("in", "ann:1 ann:2");
    west.link_to(&east, "");
    east.link_to(&west, "--primary");
    west.expect_state("ann", "3");
    // The standby follows a rebuild.
    east.run("function rebuild f --yes");
    eventually("the clusters agree", || {
        west.tool("link verify dr").run().code == Some(0)
    });
    west.expect_error("function rebuild f --yes", "stands by");

    // The mirror of the source stops, while that of the target continues.
    west.run("link failover dr --topic in --yes");
    east.write("in", "ann:4");
    west.expect_state("ann", "7");
    primary.kill();
    west.run("link failover dr --yes --accept-differences");
    west.write("in", "ann:100 ann:200");
    west.tool("job resume f").run();
    west.wait_for("job describe f", "that the source does not have");
    west.run("function keep-state f --yes");
    west.expect_state("ann", "307");
}

fn a_state_is_rebuilt_from_the_object_store() {
    let store = DirectoryStore::new();
    let (_broker, site) = start(store.settings());
    site.run("topic create in -c remote.storage.enable=true -c local.retention.bytes=0 -c internal.segment.bytes=4000");
    site.create_stateful(SUM, "");
    (0..8).for_each(|_| site.write("in", &["ann:1"; 100].join(" ")));
    site.expect_state("ann", "800");
    let access = RecordAccess::at(&site.0);
    eventually("the oldest records are only in the store", || {
        let asked = [(
            ottla_client::TopicPartition::new("in", 0),
            OffsetSpec::EarliestLocal,
        )]
        .into();
        let listed = access.runtime.block_on(
            access
                .client
                .admin()
                .list_offsets(asked, ottla_client::IsolationLevel::ReadCommitted),
        );
        listed
            .into_values()
            .all(|it| it.is_ok_and(|it| it.offset.0 > 0))
    });
    site.run("function rebuild f --yes");
    site.run("get sums ann").expect_lines(&["800"]);
}

/// The function `front` gives all records of `raw` the key `all`, and `f` sums them.
fn create_chain(site: &Site) {
    site.run("topic create raw in -p 3");
    site.run(r#"function create front --topic raw --to in --from earliest --jq .key="all""#);
    site.create_stateful(SUM, "");
}

fn a_function_in_front_repeats_no_result_after_a_restore() {
    let store = DirectoryStore::new();
    let (_broker, site) = start(on_demand(&store).with("ottla.remote.delete.delay.ms", "3600000"));
    create_chain(&site);
    site.write("raw", "ann:1 bob:1 cy:1");
    site.expect_state("all", "3");
    site.run("job pause front");
    site.write("raw", &["ann:10 bob:10 cy:10 di:10"; 100].join(" "));
    site.run("store backup");
    site.run("job resume front");
    site.write("raw", "ann:10000 ann:10000");
    site.expect_state("all", "24003");

    // The position goes back by 402 records. The last two are lost, and a new one gets the offset of the first.
    site.run("topic delete raw --yes");
    site.run("restore --topic raw");
    site.write("raw", "ann:100000");
    site.run("job resume front");
    site.wait_for("job describe front", "--accept-repeats");
    site.run("get sums all").expect_lines(&["24003"]);
    site.run("job resume front --accept-repeats");
    site.expect_state("all", "124003");

    // The results of another program are neither repeated nor taken for its own.
    site.run("job pause front");
    site.run("group reset-offsets ottla.job.front --topic raw --to earliest --execute");
    site.run(r#"function update front --jq .key="all"|.value*=2"#);
    site.run("job resume front");
    site.wait_for("job describe front", "results of an earlier program");
    site.run("topic trim in --before latest --yes");
    site.wait_for("get sums all", "332009");
    site.run("function rebuild f --yes --accept-loss");
    site.expect_state("all", "208006");
}

fn a_function_in_front_repeats_no_result_after_a_failover() {
    let ((mut primary, east), (_standby, west)) = (start(settings()), start(settings()));
    create_chain(&east);
    east.write("raw", "ann:1 bob:1 cy:1");
    west.link_to(&east, "");
    east.link_to(&west, "--primary");
    west.expect_state("all", "3");
    east.write("raw", &["ann:10 bob:10 cy:10 di:10"; 100].join(" "));
    // Positions are copied less often than records.
    west.expect_state("all", "4003");
    primary.kill();
    west.run("link failover dr --yes --accept-differences");
    west.run("job resume front");
    west.run("job resume f");
    west.write("raw", "ann:10000 bob:10000 cy:10000 di:10000");
    west.expect_state("all", "44003");
}

/// The records go to every partition of the target, and are not forwarded in the order of their offsets.
fn write_delayed(site: &Site, value: u32) {
    for (key, delay) in [
        ("ann", 900),
        ("bob", 600),
        ("ann", 300),
        ("cy", 0),
        ("di", 0),
    ] {
        site.run(&format!(
            "produce later --key {key} --value {value} --delay {delay}ms"
        ));
    }
}

fn a_waiting_topic_in_front_repeats_no_record_after_a_failover() {
    let ((mut primary, east), (_standby, west)) = (start(settings()), start(settings()));
    east.run("topic create in -p 3");
    east.run("topic create later -p 1 -c ottla.forward.to=in");
    east.create_stateful(SUM, "");
    write_delayed(&east, 1);
    west.link_to(&east, "");
    east.link_to(&west, "--primary");
    west.expect_state("ann", "2");
    west.wait_for("job list", "forward.later");
    write_delayed(&east, 10);
    west.expect_state("ann", "22");
    west.wait_until_caught_up();
    primary.kill();
    west.run("link failover dr --yes --accept-differences");
    // The link may have copied the last position too, and the test must not depend on that.
    west.run("job pause forward.later");
    west.run("group reset-offsets ottla.job.forward.later --topic later --to 5 --execute");
    west.run("job resume forward.later");
    west.run("job resume f");
    write_delayed(&west, 100);
    for (key, sum) in [("ann", "222"), ("bob", "111"), ("cy", "111"), ("di", "111")] {
        west.expect_state(key, sum);
    }
}

fn a_waiting_topic_in_front_waits_if_it_has_lost_forwarded_records() {
    let store = DirectoryStore::new();
    let (_broker, site) = start(on_demand(&store).with("ottla.remote.delete.delay.ms", "3600000"));
    site.run("topic create in");
    site.run("topic create later -c ottla.forward.to=in");
    site.create_stateful(SUM, "");
    site.write("later", "ann:1");
    site.expect_state("ann", "1");
    site.run("job pause forward.later");
    site.write("later", "ann:10");
    site.run("store backup");
    site.run("job resume forward.later");
    site.write("later", "ann:100");
    site.expect_state("ann", "111");

    site.run("topic delete later --yes");
    site.run("restore --topic later");
    site.write("later", "ann:1000");
    site.run("job resume forward.later");
    site.wait_for("job describe forward.later", "--accept-repeats");
    site.run("get sums ann").expect_lines(&["111"]);
    site.run("job resume forward.later --accept-repeats");
    site.expect_state("ann", "1111");
}

fn a_function_whose_topics_were_replaced_loses_no_state_and_blocks_no_restore() {
    let ((_old, old), (_new, new)) = (start(settings()), start(settings()));
    old.run("topic create in other");
    old.create_stateful(SUM, "");
    old.run("function create g --topic other --to gone --stateful --jq .");
    old.write("in", "ann:1");
    old.expect_state("ann", "1");
    old.run("topic delete in gone --yes");
    old.run("topic create in");
    old.write("in", "ann:5");
    old.expect_error("function rebuild f --yes", "--accept-loss");
    old.run("topic delete in --yes");
    old.run("topic create in -p 2");
    old.expect_error(
        "function rebuild f --yes --accept-loss",
        "number of partitions",
    );

    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("all.backup");
    old.tool("backup").arg(&file).succeed();
    new.tool("restore").arg(&file).succeed();
    new.expect_state("ann", "1");
    new.run("job resume f");
    new.wait_for("job describe f", "cannot hold the state");
    new.run("function rebuild g --yes");
}
