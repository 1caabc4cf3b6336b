//! What members subscribe to. Most members of a group have the same subscription, so each one is
//! kept once.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::OrdMap;

/// Empty for members of streams groups, whose topology names the topics.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subscription {
    pub topics: BTreeSet<String>,
    /// A regular expression for more topics; empty for none.
    pub pattern: String,
}

/// The subscriptions of a group, with the number of members that have each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SubscriptionCounts(OrdMap<Arc<Subscription>, usize>);

impl SubscriptionCounts {
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Subscription>> {
        self.0.keys()
    }

    /// The regular expressions in use; one may come several times.
    pub fn patterns(&self) -> impl Iterator<Item = &str> {
        let patterns = self.iter().map(|it| it.pattern.as_str());
        patterns.filter(|pattern| !pattern.is_empty())
    }

    /// Counts a member, and returns the copy that it is to keep.
    pub(crate) fn add(&mut self, subscription: &Arc<Subscription>) -> Arc<Subscription> {
        let known = self.0.get_key_value(subscription);
        let (shared, count) = known.map_or((subscription, 0), |(shared, count)| (shared, *count));
        let shared = Arc::clone(shared);
        self.0.insert(Arc::clone(&shared), count + 1);
        shared
    }

    pub(crate) fn remove(&mut self, subscription: &Arc<Subscription>) {
        match self.0.get_mut(subscription) {
            Some(count) if *count > 1 => *count -= 1,
            _ => _ = self.0.remove(subscription),
        }
    }
}
