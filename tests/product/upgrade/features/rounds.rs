//! Two rounds of backups in the object store, a stateful function, and a topic whose partitions have doubled.

use std::path::Path;

use ottla_platform::clock;
use ottla_tests::BrokerProcess;
use serde_json::json;

use crate::product::upgrade::features::broker;
use crate::product::upgrade::features::commands::{eventually, ottla, table};
use crate::product::upgrade::features::groups::committed;
use crate::product::upgrade::place;

/// This file has a time between the two rounds.
const TIME_FILE: &str = "time";
const CENTURY_MS: &str = "3155760000000";

fn start(directory: &Path) -> BrokerProcess {
    let store = directory.join(place::STORE);
    let settings = place::settings(&directory.join("data"))
        .with_store(&format!("file://{}", store.display()))
        .with("ottla.remote.backup", "true")
        .with("ottla.remote.delete.delay.ms", CENTURY_MS);
    broker::start(settings)
}

fn expect_sum(broker: &BrokerProcess, sum: &str) {
    let line = "consume sums -f earliest -e --isolation read_committed";
    eventually(&json!([sum]), || {
        let sums = table(ottla(broker, line), &["/value"]);
        json!(sums.as_array().and_then(|it| it.last()))
    });
}

pub(crate) fn fill(directory: &Path) {
    std::fs::create_dir(directory.join(place::STORE)).expect("the directory can be created");
    let mut broker = start(directory);
    let run = |line: &str| ottla(&broker, line).succeed();
    run("topic create amounts");
    run("function create sum --topic amounts --to sums --stateful --jq .value+=(.previous//0)");
    run("topic create doubled -c ottla.partitions.max=4");
    run("produce doubled --key ann --value before");
    run("topic grow doubled");
    run("produce amounts --key ann --value 1");
    run("group reset-offsets readers --topic amounts --to 1 --execute");
    expect_sum(&broker, "1");
    run("store backup");
    let time = clock::system().now_ms().to_string();
    std::fs::write(directory.join(TIME_FILE), time).expect("the file can be written");
    run("produce amounts --key ann --value 20");
    run("group reset-offsets readers --topic amounts --to 2 --execute");
    expect_sum(&broker, "21");
    run("store backup");
    broker.kill();
}

pub(crate) fn check(directory: &Path) {
    let broker = start(directory);
    let meta = std::fs::read_to_string(directory.join("data/meta.properties"));
    assert!(meta.expect("it exists").contains("ottla.format=11\n"));
    let run = |line: &str| ottla(&broker, line).succeed();
    run("produce amounts --key ann --value 300");
    expect_sum(&broker, "321");
    let values = |line| table(ottla(&broker, line), &["/value"]);
    assert_eq!(
        values("consume doubled --partition 0 -f earliest -e"),
        json!([["before"]])
    );
    assert!(
        run("config describe topic doubled")
            .stdout
            .contains("ottla.earlier.partition.counts")
    );

    let time = std::fs::read_to_string(directory.join(TIME_FILE)).expect("the archive has it");
    run("job delete sum --yes");
    run("topic delete amounts --yes");
    run(&format!("restore --topic amounts --time {time}"));
    assert_eq!(values("consume amounts -f earliest -e"), json!([["1"]]));
    assert_eq!(committed(&broker, "readers"), json!([[1]]));
    broker::expect_no_errors(&broker);
}
