//! A paused link with a mirror and a promoted topic, both with a hole at their start.

use ottla_tests::BrokerProcess;
use serde_json::json;

use crate::product::upgrade::features::commands::{eventually, ottla, table};

pub(crate) fn fill(broker: &BrokerProcess, source: &BrokerProcess) {
    for topic in ["mirror", "promoted"] {
        ottla(source, &format!("topic create {topic}")).succeed();
        ottla(source, &format!("produce {topic}"))
            .stdin("deleted\nkept\n")
            .succeed();
        ottla(source, &format!("topic trim {topic} --before 1 --yes")).succeed();
    }
    ottla(
        broker,
        &format!("link create old --topic * --source {}", source.bootstrap()),
    )
    .succeed();
    ottla(broker, "link promote old --topic promoted --idle 1s").succeed();
    ottla(broker, "link pause old").succeed();
}

pub(crate) fn check(broker: &BrokerProcess) {
    let states = || {
        table(
            ottla(broker, "link describe old"),
            &["/topics/0/state", "/topics/1/state"],
        )
    };
    eventually(&json!([["paused", "promoted"]]), states);
    ottla(broker, "produce mirror --value new")
        .fail()
        .expect_error_text("read-only mirror");
    ottla(broker, "produce promoted --value new").succeed();
    ottla(broker, "link failover old --yes").succeed();
    ottla(broker, "produce mirror --value new").succeed();
    for topic in ["mirror", "promoted"] {
        let records = table(
            ottla(broker, &format!("consume {topic} -f earliest -e")),
            &["/offset", "/value"],
        );
        assert_eq!(records, json!([[1, "kept"], [2, "new"]]));
    }
}
