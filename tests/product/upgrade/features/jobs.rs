//! A paused job with delivered, due, canceled and distant records, and a topic with expected offsets.

use std::ops::Range;

use ottla_tests::BrokerProcess;
use serde_json::json;

use crate::product::upgrade::features::commands::{eventually, ottla, table};

/// Its name in the archive, beside the log directory.
pub(crate) const BACKUP: &str = "jobs.backup";
pub(crate) const DATA: &str = "data";

const DELIVERED: Range<u32> = 0..100;
/// These are enough for index files.
const DUE: Range<u32> = 100..5000;

fn produce(broker: &BrokerProcess, topic: &str, numbers: Range<u32>) {
    let lines = String::from_iter(numbers.map(|it| format!("{it}:{it}\n")));
    ottla(broker, &format!("produce {topic} -k : -z zstd"))
        .stdin(lines)
        .succeed();
}

fn wait_for_distant_record(broker: &BrokerProcess) {
    eventually(&json!([[1]]), || {
        table(ottla(broker, "job list"), &["/pending_records"])
    });
}

pub(crate) fn fill(broker: &BrokerProcess) {
    let run = |line: &str| ottla(broker, line).succeed();
    run("topic create now");
    run(
        "topic create later -c ottla.forward.to=now -c ottla.forward.by.key=true -c ottla.forward.delay.max.ms=100000d",
    );
    run("topic create events -c ottla.expected.offsets=true");
    run("produce later --key distant --value distant --at 2200-01-01");
    produce(broker, "later", DELIVERED);
    run(&format!("consume now -f earliest -n {}", DELIVERED.end));
    wait_for_distant_record(broker);
    run("job pause forward.later");
    run("produce later --key canceled --value canceled");
    produce(broker, "later", DUE);
    run("produce later --key canceled --value NULL --null NULL");
    produce(broker, "events", 0..DUE.end);
}

pub(crate) fn check(broker: &BrokerProcess) {
    let expect_delivered = |end: u32| {
        let expected = String::from_iter((0..end).map(|it| format!("{it}\n")));
        assert!(
            ottla(broker, "consume now -f earliest -e").succeed().stdout == expected,
            "the records are not 0 to {end}"
        );
    };
    expect_delivered(DELIVERED.end);
    ottla(broker, "job resume forward.later").succeed();
    wait_for_distant_record(broker);
    expect_delivered(DUE.end);
    let write = |offset| {
        ottla(
            broker,
            &format!("produce events --key 7 --value v -H ottla-expected-key-offset={offset}"),
        )
    };
    write(6).fail().expect_error_text("INVALID_UPDATE_VERSION");
    write(7).succeed();
}
