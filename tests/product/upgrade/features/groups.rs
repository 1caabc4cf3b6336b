//! A classic group, a consumer group and a streams group, each with a member and an offset.

use ottla_tests::{BrokerProcess, idle_member};
use serde_json::json;

use crate::product::upgrade::features::commands::{ottla, table};

const TOPIC: &str = "gzip";
/// The groups are named after their types.
const OFFSETS: [(&str, i64); 3] = [("classic", 11), ("consumer", 12), ("streams", 13)];

pub(crate) fn fill(broker: &BrokerProcess) {
    for (group, offset) in OFFSETS {
        let line = format!("group reset-offsets {group} --topic {TOPIC} --to {offset} --execute");
        ottla(broker, &line).succeed();
    }
    idle_member::join(broker, "classic", TOPIC);
    idle_member::join_as_consumer(broker, "consumer", TOPIC);
    idle_member::join_as_streams(broker, "streams", TOPIC);
}

/// Each group has its type, its offset, and a member that owns the partition.
pub(crate) fn check(broker: &BrokerProcess) {
    for (group, offset) in OFFSETS {
        let described = table(
            ottla(broker, &format!("group describe {group}")),
            &[
                "/type",
                "/partitions/0/committed_offset",
                "/members/0/client_id",
                "/members/0/assigned",
            ],
        );
        let assigned = json!([{"topic": TOPIC, "partition": 0}]);
        assert_eq!(described, json!([[group, offset, "by-hand", assigned]]));
    }
}

/// A backup has the offsets, but no members.
pub(crate) fn check_offsets(broker: &BrokerProcess) {
    for (group, offset) in OFFSETS {
        assert_eq!(committed(broker, group), json!([[offset]]), "{group}");
    }
}

/// The committed offset of a group with one partition, as a table.
pub(crate) fn committed(broker: &BrokerProcess, group: &str) -> serde_json::Value {
    let lag = ottla(broker, &format!("group lag {group}"));
    table(lag, &["/partitions/0/committed_offset"])
}
