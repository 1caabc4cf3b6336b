//! Transactions in the object store, a group's offset in a tiered topic, and a clone of a topic that
//! is not tiered.

use std::path::Path;
use std::time::SystemTime;

use ottla_tests::BrokerProcess;
use ottla_tests::transactional::TestTransactionalProducer;
use serde_json::{Value, json};

use crate::product::upgrade::features::broker::with_client;
use crate::product::upgrade::features::commands::{eventually, objects, offline, ottla, table};
use crate::product::upgrade::features::groups::committed;
use crate::product::upgrade::place::STORE;

/// Each transaction has one record, which takes more than half a segment.
const TRANSACTIONS: [(&str, bool); 3] = [("first", true), ("second", false), ("third", true)];

fn value(name: &str) -> String {
    format!("{name:.<1500}")
}

pub(crate) fn fill(broker: &BrokerProcess, directory: &Path) {
    let create = "topic create journal -c remote.storage.enable=true -c local.retention.bytes=0 \
                  -c internal.segment.bytes=2500";
    ottla(broker, create).succeed();
    with_client(broker, async |client| {
        for (name, commits) in TRANSACTIONS {
            let mut producer = TestTransactionalProducer::begin(client, name, "journal", 0).await;
            producer.write(1, value(name).as_bytes()).await;
            producer.end(commits).await;
        }
    });
    for line in [
        "group reset-offsets archivers --topic tiered --to 4 --execute",
        "topic clone lz4 local-clone --offset 200",
    ] {
        ottla(broker, line).succeed();
    }
    // Each copy adds entries to the log. Those of all copies would fill the last segment.
    let has_two = |it: &Value| it["topic"] == "journal" && it["end_offset"].as_i64() >= Some(4);
    eventually(&json!(true), || json!(dump(directory).iter().any(has_two)));
    // This record closes the segment of the last transaction. Its own segment is not copied.
    let produce = ottla(broker, "produce journal");
    produce.stdin(value("local")).succeed();
}

/// Waits until the store has all closed segments of the tiered topics.
pub(crate) fn wait_until_copied(directory: &Path) {
    let expected = json!({"early": 3, "journal": 6, "tiered": 6, "whole": 6});
    eventually(&expected, || {
        let end = |it: &Value| Some((it["topic"].as_str()?.to_owned(), it["end_offset"].clone()));
        dump(directory).iter().filter_map(end).collect()
    });
}

/// Checks the data of a broker that has kept its disks, or was restored from a backup.
pub(crate) fn check(broker: &BrokerProcess) {
    expect_journal(broker, &["first", "third", "local"]);
    let read = |topic| ottla(broker, &format!("consume {topic} --from earliest -n 200")).succeed();
    assert!(read("local-clone").stdout == read("lz4").stdout);
}

/// Checks the data of a broker that was restored from the store, where other topics are empty.
pub(crate) fn check_restored(broker: &BrokerProcess) {
    expect_journal(broker, &["first", "third"]);
    let ends = table(
        ottla(broker, "topic describe gzip"),
        &["/partitions/0/end_offset"],
    );
    assert_eq!(ends, json!([[0]]));
}

fn expect_journal(broker: &BrokerProcess, names: &[&str]) {
    let line = "consume journal --from earliest --exit-at-end --isolation read_committed";
    let values: Vec<String> = names.iter().map(|name| value(name)).collect();
    assert_eq!(ottla(broker, line).succeed().lines(), values);
    assert_eq!(committed(broker, "archivers"), json!([[4]]));
}

/// Reads and verifies all objects of the store in this directory. Returns the id of its cluster.
pub(crate) fn cluster_id(directory: &Path) -> String {
    let id = dump(directory)[0]["cluster_id"].as_str().map(str::to_owned);
    id.expect("the store has an owner")
}

fn dump(directory: &Path) -> Vec<Value> {
    objects(offline("dump --records").arg(format!("file://{}/{STORE}", directory.display())))
}

/// A restore waits for the time in `alive`. That object is removed if the clock of this machine is
/// behind the time at which it was written.
pub(crate) fn expire_owner(directory: &Path) {
    let alive = directory.join(STORE).join("v1/alive");
    let written = alive.metadata().and_then(|it| it.modified());
    if written.expect("the store has this object") > SystemTime::now() {
        std::fs::remove_file(alive).expect("the file can be removed");
    }
}
