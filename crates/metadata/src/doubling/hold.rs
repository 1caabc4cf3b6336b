//! The new partitions of a topic that take writes, but look empty to consumers.
//!
//! The config [`HELD_PARTITIONS`] has four words: the number of partitions before, the time at which the new ones were added,
//! `ordered` or `unordered`, and a digit for each new partition, which is 1 while it is held. It is removed with the last 1.

use std::fmt;

use ottla_protocol::extensions::growth::HELD_PARTITIONS;

use crate::image::Configs;

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PartitionHold {
    /// The number of partitions before. It identifies the hold, because a topic never shrinks.
    pub parents: usize,
    pub started_ms: i64,
    /// If not, the partitions are held only until groups have offsets in them.
    pub keeps_order: bool,
    is_held: Vec<bool>,
}

impl PartitionHold {
    /// Holds the partitions from `parents` up to `total`.
    pub fn new(parents: usize, total: usize, started_ms: i64, keeps_order: bool) -> PartitionHold {
        assert!(
            !keeps_order || total == 2 * parents,
            "only a doubling keeps the order"
        );
        PartitionHold {
            parents,
            started_ms,
            keeps_order,
            is_held: vec![true; total.saturating_sub(parents)],
        }
    }

    pub fn of(configs: &Configs) -> Option<PartitionHold> {
        let mut words = configs.get(HELD_PARTITIONS)?.split(' ');
        Some(PartitionHold {
            parents: words.next()?.parse().ok()?,
            started_ms: words.next()?.parse().ok()?,
            keeps_order: words.next()? == "ordered",
            is_held: words.next()?.bytes().map(|it| it == b'1').collect(),
        })
    }

    pub fn holds(&self, partition: i32) -> bool {
        self.index_of(partition).is_some_and(|it| self.is_held[it])
    }

    pub fn held_partitions(&self) -> impl Iterator<Item = i32> {
        let numbered = (self.parents as i32..).zip(&self.is_held);
        numbered.filter(|it| *it.1).map(|it| it.0)
    }

    pub fn child_of(&self, parent: i32) -> i32 {
        parent + self.parents as i32
    }

    pub fn parent_of(&self, child: i32) -> i32 {
        child - self.parents as i32
    }

    /// Returns `None` if no partition is held any more.
    pub fn without(mut self, released: &[i32]) -> Option<PartitionHold> {
        for partition in released {
            if let Some(index) = self.index_of(*partition) {
                self.is_held[index] = false;
            }
        }
        self.is_held.contains(&true).then_some(self)
    }

    fn index_of(&self, partition: i32) -> Option<usize> {
        let index = usize::try_from(partition).ok()?.checked_sub(self.parents)?;
        (index < self.is_held.len()).then_some(index)
    }
}

impl fmt::Display for PartitionHold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let order = if self.keeps_order {
            "ordered"
        } else {
            "unordered"
        };
        write!(f, "{} {} {order} ", self.parents, self.started_ms)?;
        let mut digits = self.is_held.iter().map(|it| u8::from(*it));
        digits.try_for_each(|it| write!(f, "{it}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hold_is_stored_as_text_until_its_last_partition_is_released() {
        let hold = PartitionHold::new(3, 6, 77, true)
            .without(&[4, 0, 9, -1])
            .unwrap();
        assert_eq!(hold.to_string(), "3 77 ordered 101");
        let configs = Configs::from([(HELD_PARTITIONS.to_owned(), hold.to_string())]);
        assert_eq!(PartitionHold::of(&configs).as_ref(), Some(&hold));
        assert_eq!(Vec::from_iter(hold.held_partitions()), [3, 5]);
        assert_eq!(Vec::from_iter((-1..8).filter(|it| hold.holds(*it))), [3, 5]);
        assert_eq!(hold.without(&[3, 5]), None);
    }
}
