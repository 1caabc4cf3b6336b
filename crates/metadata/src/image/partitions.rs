//! The partitions of a topic.

use std::ops::Index;
use std::sync::Arc;

use imbl::Vector;

use super::PartitionRegistration;

/// Indexed by partition number. Clones share what they have in common, because the controller keeps an image for each change
/// that is not committed yet, and the balancer changes hundreds of partitions at once.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicPartitions(Vector<Arc<PartitionRegistration>>);

impl TopicPartitions {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn get(&self, number: usize) -> Option<&PartitionRegistration> {
        self.0.get(number).map(Arc::as_ref)
    }

    pub fn first(&self) -> Option<&PartitionRegistration> {
        self.get(0)
    }

    pub fn last(&self) -> Option<&PartitionRegistration> {
        self.0.last().map(Arc::as_ref)
    }

    pub fn iter(
        &self,
    ) -> impl DoubleEndedIterator<Item = &PartitionRegistration> + ExactSizeIterator + Clone {
        (0..self.len()).map(|number| &self[number])
    }

    /// Replaces a partition, or adds the next one. Returns whether it is new.
    pub(super) fn put(&mut self, number: usize, partition: PartitionRegistration) -> bool {
        let (is_new, partition) = (number >= self.len(), Arc::new(partition));
        if is_new {
            self.0.push_back(partition);
        } else {
            self.0.set(number, partition);
        }
        is_new
    }
}

impl Index<usize> for TopicPartitions {
    type Output = PartitionRegistration;

    fn index(&self, number: usize) -> &PartitionRegistration {
        &self.0[number]
    }
}

impl<'a> IntoIterator for &'a TopicPartitions {
    type Item = &'a PartitionRegistration;
    type IntoIter = Box<dyn Iterator<Item = &'a PartitionRegistration> + Send + 'a>;

    fn into_iter(self) -> Self::IntoIter {
        Box::new(self.iter())
    }
}

impl FromIterator<PartitionRegistration> for TopicPartitions {
    fn from_iter<I: IntoIterator<Item = PartitionRegistration>>(partitions: I) -> Self {
        TopicPartitions(partitions.into_iter().map(Arc::new).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_copies_no_other_partition() {
        let partition = |group| PartitionRegistration::new(Vec::new(), Vec::new(), group);
        let before = TopicPartitions::from_iter((0..1_000).map(partition));
        let mut after = before.clone();
        assert!(!after.put(7, partition(2_000)) && after.put(1_000, partition(2_001)));
        let pairs = before.iter().zip(after.iter());
        assert_eq!(pairs.filter(|it| std::ptr::eq(it.0, it.1)).count(), 999);
        assert_eq!((before[7].group_id, after[7].group_id), (7, 2_000));
    }
}
