//! What `ottla backup` and `ottla restore` do without options.

use ottla_client::OffsetSpec;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Suite, standalone_cases};

use crate::product::common::run::{json_of, ottla_line, own_broker, produce_numbers};
use crate::product::common::tiered_topic::TestTopic;

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_backup_has_the_records_and_no_group_is_restored_beyond_them,
        a_restore_keeps_records_that_have_expired,
    );
}

fn a_backup_has_the_records_and_no_group_is_restored_beyond_them() {
    let source = &own_broker(BrokerKind::Ottla);
    produce_numbers(&source.bootstrap(), "t", 0..1000);
    ottla_line(source, "group reset-offsets g --topic t --to 400 --execute").succeed();
    let directory = tempfile::tempdir().expect("there is room");
    let file = directory.path().join("t.backup");
    for (backup, lag) in [("backup", 1100), ("backup --force --data=false", 500)] {
        let target = &own_broker(BrokerKind::Ottla);
        ottla_line(source, backup).arg(&file).succeed();
        ottla_line(target, "restore").arg(&file).succeed();
        produce_numbers(&target.bootstrap(), "t", 1000..1500);
        assert_eq!(json_of(target, "group lag g")[0]["lag"], lag, "{backup}");
    }
}

fn a_restore_keeps_records_that_have_expired() {
    let [source, target] = ["3600000", "100"].map(|interval_ms| {
        let settings = BrokerSettings::quick().with("log.retention.check.interval.ms", interval_ms);
        BrokerProcess::start(BrokerKind::Ottla, settings).expect("it starts")
    });
    // These records are years old.
    TestTopic::create(&source.bootstrap(), "t", "-p 1").produce(0..10);
    let directory = tempfile::tempdir().expect("there is room");
    let file = directory.path().join("t.backup");
    ottla_line(&source, "backup --data").arg(&file).succeed();
    ottla_line(&target, "restore").arg(&file).succeed();
    let witness = TestTopic::create(&target.bootstrap(), "witness", "-p 1");
    for end in [10, 20] {
        witness.produce(end - 10..end);
        witness.wait_for(OffsetSpec::Earliest, end);
    }
    TestTopic::existing(&target.bootstrap(), "t").expect(0..10);
}
