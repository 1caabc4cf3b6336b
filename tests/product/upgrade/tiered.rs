//! A tiered topic and its clone, in archives that have an object store.

use std::time::Duration;

use ottla_tests::BrokerProcess;

use crate::product::upgrade::features::commands::ottla;

const RECORDS: usize = 6;
const CLONED: usize = 3;

fn line(number: usize) -> String {
    format!("{number:.<1000}\n")
}

pub(crate) fn fill(broker: &BrokerProcess) {
    ottla(broker, "topic create tiered -c remote.storage.enable=true -c local.retention.bytes=0 -c internal.segment.bytes=2500").succeed();
    for number in 0..RECORDS {
        ottla(broker, "produce tiered")
            .stdin(line(number))
            .succeed();
    }
    let first = broker
        .data_directory()
        .to_string_lossy()
        .split(',')
        .map(|it| format!("{it}/tiered-0/{:020}.log", 0))
        .collect::<Vec<_>>();
    let has_left = || {
        first
            .iter()
            .all(|it| std::fs::metadata(it).is_err())
            .then_some(())
    };
    ottla_tests::wait::poll(Duration::from_secs(30), has_left)
        .expect("the first segment leaves the disk");
    ottla(
        broker,
        &format!("topic clone tiered early --offset {CLONED}"),
    )
    .succeed();
    ottla(broker, "topic clone tiered whole").succeed();
}

pub(crate) fn check(broker: &BrokerProcess) {
    for (topic, records) in [("tiered", RECORDS), ("early", CLONED), ("whole", RECORDS)] {
        let read = ottla(
            broker,
            &format!("consume {topic} --from earliest --exit-at-end"),
        )
        .succeed();
        assert_eq!(
            read.stdout,
            (0..records).map(line).collect::<String>(),
            "{topic}"
        );
    }
}
