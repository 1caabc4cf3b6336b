//! `ottla dump`, on the data of a broker that is running.

use std::path::{Path, PathBuf};

use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Suite, ToolOutput};
use serde_json::Value;

use crate::product::common::run::{SETTLED_WITHIN, create_topic_with, json_lines, offline, ottla};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("a_dump_shows_batches_raft_frames_and_records", batches)
        .case("a_dump_decodes_groups_and_metadata", internal)
        .case("a_dump_reads_indexes_and_whole_directories", others)
        .case("a_dump_reports_the_position_of_corrupt_data", corruption);
    suite.standalone("a_dump_fails_without_the_write_ahead_log", write_ahead_log);
}

fn dump(path: &Path, more: &[&str]) -> ottla_tests::Tool {
    offline(&["dump"]).arg(path).args(more)
}

fn first_log(broker: &BrokerProcess, topic: &str) -> PathBuf {
    broker
        .partition_directory(topic, 0)
        .join("00000000000000000000.log")
}

/// All records of a dump in JSON.
fn records(finished: &ToolOutput) -> Vec<Value> {
    let frames = json_lines(finished).into_iter();
    let data = frames.filter_map(|frame| frame["data"].as_array().cloned());
    data.flatten().collect()
}

fn batches(broker: &BrokerProcess) {
    create_topic_with(broker, "dumped", 1, "one\ntwo\n");
    let output = dump(&broker.partition_directory("dumped", 0), &["--records"]).succeed();
    output
        .expect_text("raft-only")
        .expect_text("crc ok")
        .expect_text("value \"two\"");
    let output = dump(&first_log(broker, "dumped"), &["--records", "--json"]).succeed();
    let values: Vec<Value> = records(&output)
        .iter()
        .map(|record| record["value"].clone())
        .collect();
    assert_eq!(values, ["one", "two"]);
    let frames = json_lines(&output);
    assert!(frames.iter().any(|frame| {
        frame["raft_only"]
            .as_str()
            .is_some_and(|name| name.contains("blank"))
    }));
    assert!(frames.iter().all(|frame| frame["crc_ok"] == true));
}

fn internal(broker: &BrokerProcess) {
    create_topic_with(broker, "decoded", 1, "a\n");
    let line = [
        "group",
        "reset-offsets",
        "decoded",
        "--topic",
        "decoded",
        "--to",
        "latest",
        "--execute",
    ];
    ottla(broker, &line).succeed();
    let entries = std::fs::read_dir(broker.data_directory()).expect("the data folder is there");
    let directories = entries.map(|entry| entry.expect("a folder that is there is read").path());
    let of_groups = directories.filter(|directory| {
        directory
            .file_name()
            .expect("it has a name")
            .to_string_lossy()
            .starts_with("__consumer_offsets-")
    });
    let committed =
        of_groups.flat_map(|directory| records(&dump(&directory, &["-r", "--json"]).succeed()));
    let committed = committed.map(|record| record["decoded"].clone());
    let of_group: Vec<Value> = committed
        .filter(|decoded| decoded["group"] == "decoded")
        .collect();
    assert!(
        of_group
            .iter()
            .any(|decoded| decoded["value"]["offset"] == 1),
        "{of_group:?}"
    );

    let metadata = broker.partition_directory("__cluster_metadata", 0);
    let output = dump(&metadata, &["--records", "--json"]).succeed();
    let is_topic = |record: &Value| {
        let decoded = &record["decoded"];
        decoded["type"] == "topic" && decoded["name"] == "decoded"
    };
    assert!(records(&output).iter().any(is_topic), "{output}");
}

fn others(broker: &BrokerProcess) {
    create_topic_with(broker, "indexed", 1, "a\n");
    let head = first_log(broker, "indexed").with_extension("raftindex");
    dump(&head, &[]).succeed().expect_text("begins at offset 0");
    let output = dump(&broker.data_directory(), &[]).succeed();
    output
        .expect_text("indexed-0")
        .expect_text("__cluster_metadata-0");
}

fn corruption(broker: &BrokerProcess) {
    create_topic_with(broker, "damaged", 1, "precious\n");
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    let copy = directory.path().join("00000000000000000000.log");
    let mut bytes = std::fs::read(first_log(broker, "damaged")).expect("the log is there");
    let at = bytes
        .windows(8)
        .position(|window| window == b"precious")
        .expect("the record was written");
    bytes[at] ^= 1;
    std::fs::write(&copy, &bytes).expect("the copy can be written");
    let rejected = dump(&copy, &["--records"]).fail();
    assert!(
        rejected.stderr.contains("at position") && rejected.stderr.contains("checksum"),
        "{rejected}"
    );
    // Cut in the middle of a frame.
    std::fs::write(&copy, &bytes[..bytes.len() - 3]).expect("the copy can be written");
    let rejected = dump(&copy, &[]).fail();
    assert!(
        rejected.stderr.contains("invalid log entry at position"),
        "{rejected}"
    );
    dump(&directory.path().join("nothing"), &[])
        .fail()
        .expect_error_text("nothing: No such file or directory");
}

fn write_ahead_log() {
    let settings = BrokerSettings::quick()
        .with("ottla.wal.start.after.syncs", "1")
        .with("ottla.wal.bytes", "1048576");
    let mut broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("it starts");
    create_topic_with(&broker, "t", 1, "a\n");
    let (data, partition) = (broker.data_directory(), broker.partition_directory("t", 0));
    until("the broker has a write-ahead log", SETTLED_WITHIN, || {
        ottla(&broker, &["produce", "t", "--value", "b"]).succeed();
        let meta = std::fs::read_to_string(data.join("meta.properties")).expect("it is there");
        meta.contains("without.wal").then_some(())
    });
    broker.kill();
    dump(&partition, &[]).succeed();
    std::fs::remove_file(data.join("wal.1")).expect("it is there");
    dump(&partition, &[])
        .fail()
        .expect_text("crc ok")
        .expect_error_text("the write-ahead log is corrupt");
    std::fs::create_dir(data.join("wal.1")).expect("there is room");
    dump(&partition, &[])
        .fail()
        .expect_error_text("the newest records may be missing");
}
