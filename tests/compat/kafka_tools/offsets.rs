//! kafka-get-offsets with every kind of timestamp, and kafka-delete-records.

use std::io::Write;

use ottla_tests::{BrokerProcess, Suite, ToolOutput};
use tempfile::NamedTempFile;

use crate::compat::kafka_tools::{create_topic, produce_lines, tool};

pub(crate) fn add_to(suite: &mut Suite) {
    suite
        .case("get_offsets_supports_every_kind_of_timestamp", every_time)
        .case("get_offsets_filters_topics_and_partitions", filters)
        .case("get_offsets_reports_an_unknown_topic", unknown)
        .case("delete_records_moves_the_log_start_offset", deleted_records)
        .case(
            "delete_records_reports_an_offset_out_of_range",
            rejected_deletion,
        );
}

fn get_offsets(broker: &BrokerProcess, options: &[&str]) -> ToolOutput {
    tool("GetOffsetShell", broker).args(options).succeed()
}

fn every_time(broker: &BrokerProcess) {
    let topic = "offsets-times";
    create_topic(broker, topic, &["--partitions", "2"]);
    // All three keys belong to partition 0; partition 1 stays empty.
    tool("ConsoleProducer", broker)
        .args(["--topic", topic])
        .args(["--reader-property", "parse.key=true"])
        .args(["--reader-property", "key.separator=:"])
        .stdin("a:1\nb:2\nc:3\n")
        .succeed();
    let at = |time: &str| get_offsets(broker, &["--topic", topic, "--time", time]);
    let both = ["offsets-times:0:3", "offsets-times:1:0"];
    let beginnings = ["offsets-times:0:0", "offsets-times:1:0"];
    for time in ["-1", "latest"] {
        at(time).expect_lines(&both);
    }
    for time in ["-2", "earliest", "-4", "earliest-local"] {
        at(time).expect_lines(&beginnings);
    }
    for time in ["-3", "max-timestamp"] {
        let greatest = at(time);
        let lines = greatest.lines();
        assert_eq!(
            lines.len(),
            1,
            "an empty partition has no greatest timestamp: {greatest}"
        );
        assert!(lines[0].starts_with("offsets-times:0:"), "{greatest}");
    }
    for time in ["-5", "latest-tiered", "-6", "earliest-pending-upload"] {
        at(time).expect_lines(&[]);
    }
    at("0").expect_lines(&["offsets-times:0:0"]);
    at("99999999999999").expect_lines(&[]);
}

fn filters(broker: &BrokerProcess) {
    create_topic(broker, "offsets-filter-a", &["--partitions", "3"]);
    create_topic(broker, "offsets-filter-b", &[]);
    get_offsets(
        broker,
        &["--topic", "offsets-filter-.*", "--partitions", "0"],
    )
    .expect_lines(&["offsets-filter-a:0:0", "offsets-filter-b:0:0"]);
    get_offsets(broker, &["--topic-partitions", "offsets-filter-a:1-3"])
        .expect_lines(&["offsets-filter-a:1:0", "offsets-filter-a:2:0"]);
}

fn unknown(broker: &BrokerProcess) {
    tool("GetOffsetShell", broker)
        .args(["--topic", "offsets-never-was"])
        .fail()
        .expect_error_text("Could not match any topic-partitions");
}

fn deleted_records(broker: &BrokerProcess) {
    let topic = "offsets-delete";
    create_topic(broker, topic, &[]);
    produce_lines(broker, topic, "0\n1\n2\n3\n4\n");
    delete_records(broker, topic, 3)
        .expect_text("Executing records delete operation")
        .expect_text("partition: offsets-delete-0\tlow_watermark: 3");
    let beginning = || get_offsets(broker, &["--topic", topic, "--time", "-2"]);
    beginning().expect_lines(&["offsets-delete:0:3"]);
    delete_records(broker, topic, -1).expect_text("partition: offsets-delete-0\tlow_watermark: 5");
    beginning().expect_lines(&["offsets-delete:0:5"]);
    produce_lines(broker, topic, "5\n");
    get_offsets(broker, &["--topic", topic]).expect_lines(&["offsets-delete:0:6"]);
}

fn rejected_deletion(broker: &BrokerProcess) {
    let topic = "offsets-refuse";
    create_topic(broker, topic, &[]);
    produce_lines(broker, topic, "0\n");
    delete_records(broker, topic, 2).expect_text(
        "partition: offsets-refuse-0\terror: \
         org.apache.kafka.common.errors.OffsetOutOfRangeException",
    );
}

fn delete_records(broker: &BrokerProcess, topic: &str, offset: i64) -> ToolOutput {
    let mut file = NamedTempFile::new().expect("a temporary file can be made");
    let partition = format!(r#"{{"topic":"{topic}","partition":0,"offset":{offset}}}"#);
    write!(file, r#"{{"version":1,"partitions":[{partition}]}}"#).expect("the file is ours");
    tool("DeleteRecordsCommand", broker)
        .arg("--offset-json-file")
        .arg(file.path())
        .succeed()
}
