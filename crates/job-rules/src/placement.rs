//! The partition of a target that a job writes a record to.
//!
//! Clients hash keys in different ways, so a job follows the partition that the producer has chosen, if the source and the
//! target had the same number of partitions when the job began. That number is the *base*. A key keeps its partition modulo
//! the base however often a topic doubles, so it moves in the target only when the target itself grows.

use ottla_protocol::partitioner::{key_hashes, partition_for_key};

/// A topic that a job writes to.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TargetPartitions {
    pub count: usize,
    /// It divides the partition counts of both topics. Without one, murmur2 places all keys.
    pub base: Option<usize>,
}

impl TargetPartitions {
    /// The partition for a record that has the key that it had in this partition of the source.
    pub fn for_same_key(self, key: Option<&[u8]>, source_partition: usize) -> usize {
        let (Some(key), Some(base)) = (key, self.base) else {
            return self.for_new_key(key, source_partition);
        };
        let in_base = source_partition % base;
        if self.count == base {
            return in_base;
        }
        // The first hash that explains the producer's choice also chooses among the partitions that the target has gained.
        let mut hashes = key_hashes(key).into_iter().map(|it| it as usize);
        hashes
            .find(|it| it % base == in_base)
            .map_or(in_base, |it| it % self.count)
    }

    /// The partition for a record whose key a program has chosen.
    pub fn for_new_key(self, key: Option<&[u8]>, source_partition: usize) -> usize {
        match key {
            Some(key) => partition_for_key(key, self.count),
            None => source_partition % self.count.max(1),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn target(count: usize, base: Option<usize>) -> TargetPartitions {
        TargetPartitions { count, base }
    }

    #[test]
    fn without_a_base_a_key_is_placed_as_the_java_client_does() {
        let by_key = partition_for_key(b"k", 40);
        assert_eq!(target(40, None).for_same_key(Some(b"k"), 5), by_key);
        assert_eq!(target(40, Some(40)).for_new_key(Some(b"k"), 5), by_key);
        assert_eq!(target(40, Some(40)).for_same_key(Some(b"k"), 5), 5);
        assert_eq!(target(4, None).for_same_key(None, 5), 1);
    }

    proptest! {
        #[test]
        fn a_key_moves_only_from_a_parent_to_its_child_when_the_target_doubles(
            key: Vec<u8>, client in 0..3_usize, base in 1..7_usize, source in 0..4_u32, doublings in 0..4_u32,
        ) {
            let hash = key_hashes(&key)[client] as usize;
            let placed = |source: u32, doublings: u32| {
                target(base << doublings, Some(base)).for_same_key(Some(&key), hash % (base << source))
            };
            let before = placed(source, doublings);
            prop_assert_eq!(placed(source + 1, doublings), before);
            prop_assert_eq!(placed(source, doublings + 1) % (base << doublings), before);
            if client == 0 {
                prop_assert_eq!(before, partition_for_key(&key, base << doublings));
            }
        }
    }
}
