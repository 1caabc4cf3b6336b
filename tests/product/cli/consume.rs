//! `ottla consume` and `ottla produce`: ranges, filters, groups, formats and hints.

use ottla_tests::{BrokerProcess, Suite, ToolOutput};
use serde_json::{Value, json};

use crate::product::common::run::{
    create_topic_with, expect_usage_error, json_lines, json_of, ottla, ottla_line,
};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("consume_reads_ranges_tails_and_several_topics", ranges)
        .case("consume_filters_and_reports_mistyped_paths", filters)
        .case(
            "a_pipe_copies_a_topic_with_keys_headers_and_timestamps",
            copy,
        )
        .case("consume_in_a_group_commits_what_it_has_printed", group)
        .case(
            "consume_in_a_share_group_accepts_releases_and_rejects",
            share_group,
        )
        .case(
            "keys_and_values_are_encoded_and_decoded_in_each_format",
            formats,
        )
        .case("produce_reads_json_as_people_save_it", json_input)
        .case("habits_and_mistyped_names_get_hints", hints)
        .case("a_total_lag_says_that_it_is_partial", partial_lag);
}

/// Record `n` is in partition `n % 3`, with the timestamp of second `n` after 2100 begins, so that retention keeps it.
fn create_orders(broker: &BrokerProcess, topic: &str) {
    let limit = "-c message.timestamp.after.max.ms=99999d";
    ottla_line(broker, &format!("topic create {topic} -p 3 {limit}")).succeed();
    let record = |n: i64| {
        let value = json!({"n": n, "state": if n % 5 == 0 { "paid" } else { "new" }}).to_string();
        let (timestamp, headers) = (4_102_444_800_000 + n * 1000, json!({"shop": n % 2}));
        json!({"key": format!("k{n}"), "value": value, "partition": n % 3, "timestamp": timestamp, "headers": headers})
    };
    let lines: String = (0..30).map(|n| format!("{}\n", record(n))).collect();
    ottla_line(
        broker,
        &format!("produce {topic} --input records --keep-partitions"),
    )
    .stdin(lines)
    .succeed();
}

fn numbers(output: &ToolOutput) -> Vec<i64> {
    json_lines(output)
        .iter()
        .filter_map(|it| it["n"].as_i64())
        .collect()
}

fn sorted_numbers(broker: &BrokerProcess, line: &str) -> Vec<i64> {
    let mut found = numbers(&ottla_line(broker, line).succeed());
    found.sort_unstable();
    found
}

fn ranges(broker: &BrokerProcess) {
    create_orders(broker, "ranged-a");
    create_orders(broker, "ranged-b");
    assert_eq!(
        numbers(&ottla_line(broker, "consume ranged-a --last 4").succeed()),
        [26, 27, 28, 29]
    );
    assert_eq!(
        sorted_numbers(broker, "consume ranged-* --last 3"),
        [28, 29, 29]
    );
    assert_eq!(
        sorted_numbers(broker, "consume ranged-a -o -1 -e"),
        [27, 28, 29]
    );
    assert_eq!(
        sorted_numbers(broker, "consume ranged-a ranged-b -p 1 --until-offset 1"),
        [1, 1]
    );
    let between = "consume ranged-a --from @2100-01-01T00:00:10Z --until 2100-01-01T00:00:14";
    assert_eq!(sorted_numbers(broker, between), [10, 11, 12, 13]);
    ottla_line(broker, between)
        .succeed()
        .expect_error_text("--until 2100-01-01T00:00:14 means 2100-01-01T00:00:14Z");
    for (line, advice) in [
        (
            "produce ranged-a --value 1 --at 1798459200",
            "write 1798459200000",
        ),
        (
            "group reset-offsets ranged --topic ranged-a --to @1798459200 --execute",
            "write 1798459200000",
        ),
        ("consume ranged-a --from 1500 -e", "looks like an offset"),
        ("consume ranged-a --from -5 -e", "write -5s"),
    ] {
        expect_usage_error(ottla_line(broker, line), advice);
    }
    ottla_line(broker, "consume nothing-like-*")
        .fail()
        .expect_error_text("no topic matches");
}

fn filters(broker: &BrokerProcess) {
    create_orders(broker, "sifted");
    let filtered = |options: &str, filter: &str| {
        ottla_line(broker, &format!("consume sifted {options}")).args(["--filter", filter])
    };
    let found = filtered(
        "--last 2",
        r#".state == "paid" and (.n < 20 or @key == k0)"#,
    )
    .succeed();
    assert_eq!(numbers(&found), [10, 15]);
    assert_eq!(
        sorted_numbers(
            broker,
            "consume sifted -f earliest -e --grep PAID -H shop=1"
        ),
        [5, 15, 25]
    );
    assert_eq!(
        sorted_numbers(broker, "consume sifted -f earliest -n 1 --key k7"),
        [7]
    );
    filtered("-f earliest -e", ".stat == paid")
        .succeed()
        .expect_error_text("the path .stat was not found")
        .expect_error_text("0 of 30 records matched");
    expect_usage_error(
        filtered("-e", ".n > 1 .n < 3"),
        "the filter is invalid at \".n < 3\"",
    );
}

fn copy(broker: &BrokerProcess) {
    create_orders(broker, "original");
    ottla_line(broker, "produce original -k : --null NULL --key-format hex")
        .stdin("00ff:NULL\n")
        .succeed();
    let limit = "-c message.timestamp.after.max.ms=99999d";
    ottla_line(broker, &format!("topic create copied -p 3 {limit}")).succeed();
    let printed = ottla_line(broker, "consume original -f earliest -e --json")
        .succeed()
        .stdout;
    ottla_line(broker, "produce copied --input records --keep-partitions")
        .stdin(&*printed)
        .succeed();
    let [original, copied] = ["original", "copied"].map(|topic| {
        let mut records = json_of(broker, &format!("consume {topic} -f earliest -e"));
        records.iter_mut().for_each(|it| it["topic"] = Value::Null);
        records.sort_by_key(ToString::to_string);
        records
    });
    assert_eq!((original.len(), &original), (31, &copied));
    ottla_line(broker, "produce copied --json")
        .stdin(printed)
        .succeed()
        .expect_error_text("add --input records");
    ottla_line(broker, "produce copied --input records")
        .stdin("{\"value\": 1}\r\n\r\n{\"id\": 2}\r\n")
        .fail()
        .expect_error_text("line 3: a record has no member \"id\"")
        .expect_error_text("delivered 1 record before it");
}

fn group(broker: &BrokerProcess) {
    create_orders(broker, "grouped");
    let mut read = sorted_numbers(broker, "consume grouped -g typist -f earliest -n 7");
    assert_eq!(
        (
            read.len(),
            &json_of(broker, "group describe typist")[0]["state"]
        ),
        (7, &json!("Empty"))
    );
    read.extend(sorted_numbers(
        broker,
        "consume grouped -g typist -f earliest -e",
    ));
    read.sort_unstable();
    assert_eq!(read, Vec::from_iter(0..30));
    assert_eq!(json_of(broker, "group lag typist")[0]["lag"], 0);
    assert!(sorted_numbers(broker, "consume grouped -g typist -e").is_empty());
    let offsets = ottla_line(
        broker,
        "consume __consumer_offsets -f earliest -e -d --json",
    )
    .args(["--filter", "@key.group == typist and .offset == 10"]);
    assert_eq!(json_lines(&offsets.succeed())[0]["key"]["topic"], "grouped");
}

fn share_group(broker: &BrokerProcess) {
    create_topic_with(broker, "chores", 1, "a\nb\nc\nd\n");
    ottla_line(
        broker,
        "config alter group helpers --set share.auto.offset.reset=earliest",
    )
    .succeed();
    let take = |options: &str| {
        ottla_line(
            broker,
            &format!("consume chores --share-group helpers {options}"),
        )
        .succeed()
    };
    assert_eq!(take("-n 1 --ack release").lines(), ["a"]);
    assert_eq!(take("-n 2").lines(), ["a", "b"]);
    assert_eq!(take("-n 1 --ack reject").lines(), ["c"]);
    assert_eq!(take("-n 1").lines(), ["d"]);
    let described = &json_of(broker, "group describe helpers")[0];
    assert_eq!(
        [&described["state"], &described["lag"]],
        [&json!("Empty"), &json!(0)]
    );
}

fn formats(broker: &BrokerProcess) {
    ottla_line(broker, "topic create typed").succeed();
    ottla_line(
        broker,
        "produce typed -k , --key-format int32 --value-format int64",
    )
    .stdin("1,-2\r\n\r\n")
    .succeed();
    ottla_line(broker, "produce typed --key abcd --value =1+1").succeed();
    let read = |options: &str| {
        ottla_line(broker, &format!("consume typed -f earliest -e {options}")).succeed()
    };
    read("--key-format hex --value-format long --format %k:%s\\n")
        .expect_lines(&["00000001:-2", "61626364:=1+1"])
        .expect_error_text("at offset 1: the value is not decoded: the format int64 needs 8 bytes");
    read("--csv").expect_text(",\"abcd\",\"'=1+1\",\"\"\r\n");
    read("--pretty").expect_text("  key: \\x00\\x00\\x00\\x01\n");
    ottla_line(broker, "produce typed --value-format int16")
        .stdin("1\n2\n40000\n")
        .fail()
        .expect_error_text("line 3: the value cannot be encoded: it is not a valid int16 value; delivered 2 records");
}

fn json_input(broker: &BrokerProcess) {
    ottla_line(broker, "topic create saved").succeed();
    let array = "\u{feff}[\r\n  {\r\n    \"a\": 1\r\n  },\r\n\r\n  {\"a\": 2}\r\n]\r\n";
    let utf16 = Vec::from_iter(array.encode_utf16().flat_map(u16::to_le_bytes));
    for input in [array.as_bytes(), &utf16, b"{\"a\":1}\r{\"a\": 2}\r"] {
        ottla_line(broker, "produce saved --input json")
            .stdin(input)
            .succeed();
        ottla_line(broker, "consume saved --last 2")
            .succeed()
            .expect_lines(&["{\"a\":1}", "{\"a\": 2}"]);
    }
    ottla_line(broker, "produce saved --input file")
        .stdin("one\ntwo")
        .succeed();
    assert_eq!(
        json_of(broker, "consume saved --last 1")[0]["value"],
        "one\ntwo"
    );
    ottla_line(broker, "produce saved --skip-empty")
        .stdin("last\n\n")
        .succeed();
    ottla_line(broker, "consume saved --last 1")
        .succeed()
        .expect_lines(&["last"]);
    ottla_line(broker, "produce saved")
        .stdin(array)
        .succeed()
        .expect_error_text("add --input json")
        .expect_error_text("add --skip-empty");
}

fn hints(broker: &BrokerProcess) {
    create_topic_with(broker, "invoices", 1, "one\n");
    ottla_line(broker, "topic consume invoices --from-beginning -e")
        .succeed()
        .expect_lines(&["one"]);
    ottla_line(broker, "consume invoices -e")
        .succeed()
        .expect_error_text("add --from earliest");
    ottla_line(broker, "produce invoices -k user1")
        .stdin("hello user1 bye\n")
        .succeed()
        .expect_error_text("use --key");
    expect_usage_error(ottla_line(broker, "produce invoices -H a:b"), "write a=b");
    expect_usage_error(
        ottla(broker, &["consume", "invoices", "-f", "%k %s"]),
        "use --format",
    );
    ottla_line(broker, "topic describe invoiecs")
        .fail()
        .expect_error_text("does not exist; did you mean invoices?");
    ottla_line(broker, "produce invoicse --value x")
        .succeed()
        .expect_error_text("the broker has created it; did you mean invoices?");
    ottla_line(broker, "config alter topic invoices --set retension.ms=7d")
        .fail()
        .expect_error_text("did you mean retention.ms?");
    ottla_line(broker, "config alter topic invoices --set retention.ms=7d").succeed();
    ottla_line(broker, "topic describe invoice*")
        .succeed()
        .expect_text("retention.ms=604800000");
}

fn partial_lag(broker: &BrokerProcess) {
    create_orders(broker, "backlogged");
    ottla_line(
        broker,
        "group reset-offsets sluggish -t backlogged:0 --to -2h --execute",
    )
    .succeed()
    .expect_error_text("--to -2h means ")
    .expect_error_text("group sluggish did not exist, so it was created");
    let partial = "at least 10 records; 2 partitions without a committed offset hold 20 records";
    ottla_line(broker, "group lag sluggish")
        .succeed()
        .expect_error_text(partial);
    ottla_line(broker, "group describe sluggish")
        .succeed()
        .expect_text(partial);
    ottla_line(
        broker,
        "group reset-offsets slugish --from-group sluggish --execute",
    )
    .succeed()
    .expect_error_text("did you mean sluggish?");
    let lag = &json_of(broker, "group lag slugish")[0];
    assert_eq!(
        json!([
            lag["lag"],
            lag["lag_is_partial"],
            lag["uncommitted_partition_records"]
        ]),
        json!([10, true, 20])
    );
}
