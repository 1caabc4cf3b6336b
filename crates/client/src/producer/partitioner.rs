//! Which partition a record goes to.
//!
//! Records with a key: murmur2 of the key, as in the Java client, so that both choose the same partition.
//! Records without a key: a sticky partition until its batch is closed, then another one at random (KIP-480), so
//! that batches fill.

pub use ottla_protocol::partitioner::{murmur2, partition_for_key};

/// The partition that records without a key go to at the moment.
#[derive(Debug, Default)]
pub(super) struct StickyPartition {
    partition: usize,
}

impl StickyPartition {
    pub(super) fn partition(&self) -> usize {
        self.partition
    }

    /// Switches to another of `partitions` partitions, at random.
    pub(super) fn switch_partition(&mut self, partitions: usize, random: u64) {
        if partitions < 2 {
            self.partition = 0;
            return;
        }
        // At least one step ahead, and less than a whole round, so that the partition always changes.
        let others = partitions as u64 - 1;
        let steps = usize::try_from(random % others + 1).expect("fewer steps than partitions");
        self.partition = (self.partition + steps) % partitions;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn murmur2_gives_what_java_gives() {
        // From UtilsTest.testMurmur2 of Apache Kafka.
        for (key, hash) in [
            ("21", -973932308),
            ("foobar", -790332482),
            ("a-little-bit-long-string", -985981536),
            ("a-little-bit-longer-string", -1486304829),
            (
                "lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8",
                -58897971,
            ),
        ] {
            assert_eq!(murmur2(key.as_bytes()) as i32, hash, "{key}");
        }
        assert_eq!(murmur2(b"abc") as i32, 479470107);
    }

    #[test]
    fn a_key_stays_in_its_partition_and_the_partition_exists() {
        for partitions in [1, 2, 7, 100] {
            let chosen = partition_for_key(b"foobar", partitions);
            assert!(chosen < partitions);
            assert_eq!(chosen, partition_for_key(b"foobar", partitions));
        }
        assert_eq!(partition_for_key(b"x", 0), 0);
    }

    #[test]
    fn switching_always_changes_the_partition_if_there_is_another() {
        let mut sticky = StickyPartition::default();
        for random in 0..100 {
            let before = sticky.partition();
            sticky.switch_partition(3, random);
            assert_ne!(sticky.partition(), before);
            assert!(sticky.partition() < 3);
        }
        sticky.switch_partition(1, 5);
        assert_eq!(sticky.partition(), 0);
    }
}
