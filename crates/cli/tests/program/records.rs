//! Producing and consuming, alone and in groups.

use std::collections::BTreeSet;

use serde_json::json;

use crate::broker::{Broker, numbers_as_lines};

#[test]
fn the_records_of_a_key_stay_in_one_partition_and_in_order() {
    let broker = Broker::start();
    broker.ottla("topic create orders --partitions 3").succeed();
    let input = String::from_iter((0..100).map(|it| format!("k{}:{it}\n", it % 10)));
    let produce = "produce orders --key-separator : --header shop=north --compression zstd";
    broker.ottla(produce).stdin(input).succeed();

    let consume = "consume orders --from earliest --exit-at-end --json";
    let records = broker.ottla(consume).succeed().objects();
    assert_eq!(records.len(), 100);
    for key in 0..10 {
        let of_key = Vec::from_iter(records.iter().filter(|it| it["key"] == format!("k{key}")));
        let values = Vec::from_iter(of_key.iter().map(|it| it["value"].as_str().unwrap()));
        let expected = Vec::from_iter((key..100).step_by(10).map(|it| it.to_string()));
        assert_eq!(values, expected);
        assert!(
            of_key
                .iter()
                .all(|it| it["partition"] == of_key[0]["partition"])
        );
    }
    let partitions = BTreeSet::from_iter(records.iter().map(|it| it["partition"].as_i64()));
    assert!(partitions.len() > 1, "{partitions:?}");
    assert_eq!(
        records[0]["headers"],
        json!([{"name": "shop", "value": "north"}])
    );
}

#[test]
fn a_group_continues_from_its_committed_offset_after_a_restart() {
    let mut broker = Broker::start();
    broker.produce("orders", 0..10);
    let consume = "consume orders --group billing --from earliest --count 5";
    assert_eq!(
        broker.ottla(consume).succeed().stdout,
        numbers_as_lines(0..5)
    );
    broker.kill();
    broker.start_again();
    assert_eq!(
        broker.ottla(consume).succeed().stdout,
        numbers_as_lines(5..10)
    );
}

#[test]
fn a_queue_does_not_deliver_accepted_records_again() {
    let broker = Broker::start();
    let from_start = "config alter group workers --set share.auto.offset.reset=earliest";
    broker.ottla(from_start).succeed();
    for numbers in [0..3, 3..6] {
        broker.produce("tasks", numbers.clone());
        let consumed = broker.ottla("consume tasks --share-group workers --count 3");
        assert_eq!(consumed.succeed().stdout, numbers_as_lines(numbers));
    }
}
