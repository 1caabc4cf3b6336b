//! The number of a table's files, and the retention of its rows.

use std::fs;

use ottla_client::ProducerRecord;
use ottla_platform::clock;
use ottla_tests::Suite;
use ottla_tests::wait::until;

use super::lake::{Lake, column_of};
use crate::product::common::job_broker::JobBroker;
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{SETTLED_WITHIN, expect_usage_error};

const DAY_MS: i64 = 86_400_000;

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "capture_writes_one_file_for_each_day_of_a_backfill",
        backfill,
    );
    suite.standalone(
        "capture_merges_files_and_keeps_those_of_earlier_snapshots",
        merging,
    );
    suite.standalone("capture_deletes_rows_after_their_retention", retention);
}

/// Writes a record for each age, which is also its value.
fn write(broker: &JobBroker, ages_in_days: impl Iterator<Item = i64>) {
    let (now_ms, ages) = (
        clock::system().now_ms(),
        Vec::from_iter(ages_in_days.map(|it| (it, it.to_string()))),
    );
    let records = ages.iter().map(|(age, value)| ProducerRecord {
        topic: "in",
        timestamp: Some(now_ms / DAY_MS * DAY_MS - age * DAY_MS),
        value: Some(value.as_bytes()),
        ..ProducerRecord::default()
    });
    RecordAccess::at(&broker.0.bootstrap()).write(&[], records);
}

fn start() -> (Lake, JobBroker) {
    let (lake, broker) = Lake::start();
    broker.run("config alter topic in --set retention.ms=-1");
    (lake, broker)
}

fn backfill() {
    let (lake, broker) = start();
    write(&broker, (0..3000).map(|it| it * 7 % 30));
    broker.run("capture create c --topic in");
    assert_eq!(lake.column(&broker, "value").len(), 3000);
    assert_eq!(fs::read_dir(lake.path("data")).unwrap().count(), 30);
}

fn merging() {
    let (lake, broker) = start();
    broker.run("capture create c --topic in");
    let commit = || {
        write(&broker, 0..6);
        broker.run("capture flush c");
    };
    commit();
    let damaged = lake.files().remove(0);
    let intact = fs::read(&damaged).unwrap();
    fs::write(&damaged, [b"PAR2", &intact[4..]].concat()).unwrap();
    commit();
    commit();
    broker.expect_job("c", "its checksum is wrong");
    assert_eq!(lake.files().len(), 7);
    broker.expect_metric(
        r#"ottla_capture_removed_files_total{reason="merged"}"#,
        17.0,
    );
    fs::write(&damaged, intact).unwrap();
    let table = lake.table();
    let counts = table
        .snapshots
        .iter()
        .map(|it| column_of(&table, it, "value").len());
    assert_eq!(Vec::from_iter(counts), [6, 12, 18, 18]);

    broker.run("capture update c --history 1s");
    until("only the merged files are left", SETTLED_WITHIN, || {
        (fs::read_dir(lake.path("data")).unwrap().count() == 6).then_some(())
    });
    let mut offsets = Vec::from_iter((0..18).map(|it| it.to_string()));
    offsets.sort();
    assert_eq!(lake.column(&broker, "_offset"), offsets);
    assert!(broker.job("c")["table"]["maintenance_error"].is_null());
}

fn retention() {
    let (lake, broker) = start();
    write(&broker, [1, 5, 9].into_iter());
    broker.run("capture create c --topic in --retention 7d --history 1s");
    broker.expect_job("c", "1 rows were deleted by the retention of the table");
    assert_eq!(lake.column(&broker, "value"), ["1", "5"]);
    broker.run("capture update c --retention 3d");
    until(
        "the rows are gone from the store too",
        SETTLED_WITHIN,
        || (fs::read_dir(lake.path("data")).unwrap().count() == 1).then_some(()),
    );
    broker.run("capture update c --retention forever");
    write(&broker, [9].into_iter());
    assert_eq!(lake.column(&broker, "value"), ["1", "9"]);

    lake.commit(|it| it["properties"]["owner"] = "another program".into());
    broker.run("capture update c --retention 30d");
    write(&broker, [2].into_iter());
    broker.expect_job("c", "can no longer delete its old rows");
    assert_eq!(broker.job("c")["pending_records"], 1);
    broker.run("capture update c --retention forever");
    assert_eq!(lake.column(&broker, "value"), ["1", "2", "9"]);
    expect_usage_error(
        broker.tool("capture update c --retention 7"),
        "with its unit",
    );
}
