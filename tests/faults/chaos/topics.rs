//! The topics that the producers write to, and the list of all their partitions.

use std::sync::OnceLock;

use ottla_client::TopicPartition;

use crate::faults::chaos::history::PartitionIndex;

pub(crate) struct ChaosTopic {
    pub(crate) name: &'static str,
    pub(crate) partitions: i32,
    pub(crate) configs: &'static [(&'static str, &'static str)],
}

/// Small segments, so that faults also happen while segments are rolled.
const SEGMENT: (&str, &str) = ("segment.bytes", "1048576");

/// In a run with an object store: only the active segment stays on the disks.
pub(crate) const TIERED: [(&str, &str); 3] = [
    ("remote.storage.enable", "true"),
    ("local.retention.bytes", "0"),
    ("internal.segment.bytes", "262144"),
];

pub(crate) const TOPICS: [ChaosTopic; 2] = [
    ChaosTopic {
        name: "orders",
        partitions: 4,
        configs: &[SEGMENT],
    },
    ChaosTopic {
        name: "audit",
        partitions: 2,
        configs: &[SEGMENT, ("message.timestamp.type", "LogAppendTime")],
    },
];

/// All partitions. The history refers to them by their index in this list.
pub(crate) fn all() -> &'static [TopicPartition] {
    static ALL: OnceLock<Vec<TopicPartition>> = OnceLock::new();
    ALL.get_or_init(|| {
        let of_one = |topic: &ChaosTopic| {
            let name = topic.name;
            (0..topic.partitions).map(move |number| TopicPartition::new(name, number))
        };
        TOPICS.iter().flat_map(of_one).collect()
    })
}

/// The partition's index in the list.
pub(crate) fn index_of(partition: &TopicPartition) -> PartitionIndex {
    let place = all().iter().position(|other| other == partition);
    let place = place.expect("clients use these partitions only");
    PartitionIndex(u16::try_from(place).expect("there are few partitions"))
}
