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

/// Returns the base with which a job would put these keys into the partitions that they have in a target. The base 0 stands for
/// murmur2. Returns `None` if there are no keys, or if no base explains nine in ten of them.
pub fn base_of_keys(
    keys: &[(impl AsRef<[u8]>, usize)],
    source_count: usize,
    count: usize,
) -> Option<usize> {
    let divides = |it: &usize| source_count.is_multiple_of(*it) && count.is_multiple_of(*it);
    let explained = |base: usize, client: usize| {
        let target = TargetPartitions {
            count,
            base: Some(base).filter(|it| *it > 0),
        };
        let is_in_place = |key: &[u8], partition: usize| {
            let source_partition = key_hashes(key)[client] as usize % source_count.max(1);
            target.for_same_key(Some(key), source_partition) == partition
        };
        keys.iter()
            .filter(|it| is_in_place(it.0.as_ref(), it.1))
            .count()
    };
    // The last of equally good bases wins. That is murmur2, which does not depend on the producers, or else the largest.
    let bases = (2..=count).filter(divides).chain([0]);
    let scores = bases.flat_map(|base| (0..key_hashes(&[]).len()).map(move |it| (base, it)));
    let scores = scores.map(|(base, client)| (base, explained(base, client)));
    let (base, best) = scores.max_by_key(|it| it.1)?;
    (best > 0 && best * 10 >= keys.len() * 9).then_some(base)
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

    #[test]
    fn the_base_of_an_earlier_job_follows_from_the_places_of_its_keys() {
        for (source, count, base) in [(6, 3, 3), (6, 6, 3), (6, 6, 6), (4, 4, 0), (2, 8, 2)] {
            let placed = |number: u32, base: usize| {
                let key = format!("k{number}");
                let from = key_hashes(key.as_bytes())[1] as usize % source;
                let target = target(count, Some(base).filter(|it| *it > 0));
                (key.clone(), target.for_same_key(Some(key.as_bytes()), from))
            };
            let keys = Vec::from_iter((0..40).map(|it| placed(it, base)));
            assert_eq!(base_of_keys(&keys, source, count), Some(base));
            let of_few = base_of_keys(&keys[..9], source, count).unwrap();
            for (number, key) in (0..9).zip(&keys) {
                assert_eq!(&placed(number, of_few), key);
            }
            assert_eq!(base_of_keys(&keys[..0], source, count), None);
        }
        let by_hand = Vec::from_iter((0..40).map(|it| (format!("k{it}"), 0)));
        assert_eq!(base_of_keys(&by_hand, 4, 4), None);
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
