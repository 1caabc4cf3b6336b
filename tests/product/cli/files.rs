//! Files as editors, Windows and spreadsheets save them: the command has the same result as with a
//! plain file, or a message with the file, the line and the cause.

use ottla_tests::{BrokerProcess, Suite};
use serde_json::Value;

use crate::product::common::run::{create_topic_with, json_lines, offline, ottla};

pub(crate) fn add(suite: &mut Suite) {
    suite.case("settings_are_read_from_files_in_each_encoding", settings);
    suite.case("lines_are_produced_from_files_in_each_encoding", lines);
    suite.case("offsets_are_read_from_files_in_each_encoding", offsets);
}

/// The same text with Windows line ends: as UTF-8 without and with a byte order mark, and as UTF-16
/// of both byte orders.
fn in_each_encoding(text: &str) -> Vec<Vec<u8>> {
    let text = text.replace('\n', "\r\n");
    let with_byte_order_mark = || format!("\u{feff}{text}");
    vec![
        text.clone().into_bytes(),
        with_byte_order_mark().into_bytes(),
        with_byte_order_mark()
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect(),
        with_byte_order_mark()
            .encode_utf16()
            .flat_map(u16::to_be_bytes)
            .collect(),
    ]
}

fn settings(_: &BrokerProcess) {
    let directory = tempfile::tempdir().expect("there is room for a folder");
    let file = directory.path().join("server.properties");
    let name = file.display().to_string();
    let print = |bytes: &[u8]| {
        std::fs::write(&file, bytes).expect("there is room for a file");
        offline(&["serve", "--print-config", "--config", &name])
    };
    let text =
        "broker.rack=Z\u{fc}rich\nlog.retention.ms : 60000 \nauto.create.topics.enable=FALSE\n";
    let plain = print(text.as_bytes()).succeed();
    assert!(plain.stdout.contains("broker.rack=Z\u{fc}rich "), "{plain}");
    assert!(plain.stdout.contains("log.retention.ms=60000 "), "{plain}");
    for bytes in in_each_encoding(text) {
        let read = print(&bytes).succeed();
        assert_eq!(
            (read.stdout, read.stderr),
            (plain.stdout.clone(), plain.stderr.clone())
        );
    }
    for (bytes, cause) in [
        (
            &b"node.id=1\nbroker.rack='r'\n"[..],
            ":2: the quotes are treated as part of the value of broker.rack",
        ),
        (
            b"node.id=1\nnode.id=2\n",
            ": node.id is set on line 1 and again on line 2",
        ),
    ] {
        let output = print(bytes).succeed();
        assert!(
            output.stderr.contains(&format!("{name}{cause}")),
            "no {cause:?}: {output}"
        );
    }
    for (bytes, cause) in [
        (
            &b"n\0o\0d\0e\0"[..],
            "line 1 contains NUL bytes: save the file as UTF-8",
        ),
        (
            b"# Z\xfcrich\nbroker.rack=Z\xfcrich\n",
            "line 2 is not valid UTF-8 or UTF-16: save the file as UTF-8",
        ),
        (
            b"log.retention.ms=\"5\"",
            "the quotes are treated as part of the value, so remove them",
        ),
    ] {
        let output = print(bytes).run();
        assert_eq!(output.code, Some(2), "{output}");
        assert!(
            output.stderr.contains(cause) && output.stderr.contains(&name),
            "{output}"
        );
    }
}

fn lines(broker: &BrokerProcess) {
    let text = "k1:hello\nk2:gr\u{fc}\u{df}e \u{1f600}\n";
    for (number, bytes) in (1..).zip(in_each_encoding(text)) {
        let name = format!("saved-{number}");
        let produce = ["produce", &name, "--key-separator", ":"];
        ottla(broker, &produce).stdin(bytes).succeed();
        let consume = [
            "consume",
            &name,
            "--from",
            "earliest",
            "--exit-at-end",
            "--format",
            "%k:%s\n",
        ];
        assert_eq!(ottla(broker, &consume).succeed().stdout, text);
    }
}

fn offsets(broker: &BrokerProcess) {
    create_topic_with(broker, "saved-offsets", 2, "a\nb\nc\n");
    let directory = tempfile::tempdir().expect("there is room for a folder");
    let file = directory.path().join("offsets.csv");
    let name = file.display().to_string();
    let text = "saved-offsets,0,2\nsaved-offsets,1,0\n";
    let spreadsheet =
        "topic;partition;offset;\n\"saved-offsets\";0;2;\n\"saved-offsets\";1;0;\n;;;\n";
    for bytes in [in_each_encoding(text), in_each_encoding(spreadsheet)].concat() {
        std::fs::write(&file, &bytes).expect("there is room for a file");
        let reset = [
            "group",
            "reset-offsets",
            "saved",
            "--from-file",
            &name,
            "--json",
        ];
        let output = json_lines(&ottla(broker, &reset).succeed());
        let offsets = output.iter().map(|it| it["new_offset"].clone());
        assert_eq!(offsets.collect::<Vec<Value>>(), [2, 0]);
    }
}
