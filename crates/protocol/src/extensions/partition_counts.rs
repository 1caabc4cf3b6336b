//! The numbers of partitions that a topic has had, which say where the earlier records of a key are.
//!
//! Clients place a key by its hash modulo the number of partitions. If that number is multiplied, a key of partition `p`
//! stays there or moves to a new partition that equals `p` modulo the earlier number. It never moves back. Partition `p`
//! is an *ancestor* of such partitions.

/// The topic config with the earlier numbers, from the first to the last.
pub const EARLIER_PARTITION_COUNTS: &str = "ottla.earlier.partition.counts";
/// The hidden topic config with the time at which partitions were last added. It is 0 for a topic that has got a config of growth,
/// but no partitions. Release 0.3.0 did not set it.
pub const GROWN_AT: &str = "ottla.grown.at.ms";

/// The earlier numbers of partitions since which the topic has only been multiplied.
#[derive(Clone, Debug, Default, Eq, PartialEq, serde::Deserialize, serde::Serialize)]
pub struct EarlierCounts(Vec<usize>);

impl EarlierCounts {
    /// `config` is the value of [`EARLIER_PARTITION_COUNTS`], and `count` the present number of partitions.
    pub fn of(config: Option<&str>, count: usize) -> EarlierCounts {
        let (mut counts, mut later) = (Vec::new(), count);
        let numbers = config.unwrap_or_default().rsplit(',');
        for earlier in numbers.map_while(|it| it.trim().parse::<usize>().ok()) {
            // A copy of a topic can get the config before it gets the partitions.
            if earlier >= later {
                continue;
            } else if !later.is_multiple_of(earlier) {
                break;
            }
            counts.push(earlier);
            later = earlier;
        }
        EarlierCounts(counts)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The first of the numbers.
    pub fn first(&self) -> Option<usize> {
        self.0.last().copied()
    }

    /// The partitions that can have earlier records of the keys in this one. A partition can be named more than once.
    pub fn ancestors(&self, partition: i32) -> impl Iterator<Item = i32> + use<'_> {
        let counts = self.0.iter().filter_map(|it| i32::try_from(*it).ok());
        counts
            .map(move |it| partition % it)
            .filter(move |it| *it != partition)
    }

    pub fn is_ancestor(&self, earlier: i32, later: i32) -> bool {
        self.ancestors(later).any(|it| it == earlier)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ancestors_of_a_partition_are_the_earlier_places_of_its_keys() {
        let counts = EarlierCounts::of(Some("2, 4,12"), 24);
        for hash in 0..100 {
            let mut places = Vec::from([12, 4, 2].map(|it| hash % it));
            places.retain(|it| *it != hash % 24);
            assert_eq!(Vec::from_iter(counts.ancestors(hash % 24)), places);
        }
    }

    #[test]
    fn only_multiplications_give_an_order() {
        for (config, count, expected) in [
            ("2,3", 6, &[3][..]),
            ("2", 3, &[]),
            ("1,2,4", 4, &[2, 1]),
            ("0,x,2", 4, &[2]),
            ("0", 4, &[]),
        ] {
            assert_eq!(EarlierCounts::of(Some(config), count).0, expected);
        }
    }
}
