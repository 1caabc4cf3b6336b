//! How many partitions each member gets, when subscriptions differ.
//!
//! The members are divided into *tiers*, each of which can share its partitions evenly. All begin
//! in one. If the topics of some members have more partitions than the average allows them, and
//! nobody else subscribes to these topics, they become a tier of their own; and so on in both
//! halves. The result is the best balance: no chain of moves takes a partition from a member and
//! gives one to a member that has at least two less.

use super::flow::{FlowNetwork, SINK, SOURCE, UNLIMITED};
use super::partitions::Audience;

/// Members whose numbers of partitions differ by one at most.
pub(super) struct Tier {
    /// Not empty.
    pub members: Vec<usize>,
    pub partition_count: usize,
}

/// `sizes` has the number of partitions of each topic.
pub(super) fn tiers(sizes: &[usize], audiences: &[Audience]) -> Vec<Tier> {
    let mut tiers = Vec::new();
    let mut open = vec![TierCandidate {
        topics: (0..sizes.len()).collect(),
        audiences: audiences.iter().collect(),
    }];
    while let Some(candidate) = open.pop() {
        let members = candidate.audiences.iter().flat_map(|it| &it.members);
        let tier = Tier {
            members: members.copied().collect(),
            partition_count: candidate.topics.iter().map(|&topic| sizes[topic]).sum(),
        };
        let Some(share) = tier.partition_count.checked_div(tier.members.len()) else {
            continue;
        };
        let split = |limit| candidate.split(sizes, limit);
        match split(share).or_else(|| split(share + 1)) {
            Some(halves) => open.extend(halves),
            None => tiers.push(tier),
        }
    }
    tiers
}

#[derive(Default)]
struct TierCandidate<'a> {
    /// Sorted.
    topics: Vec<usize>,
    audiences: Vec<&'a Audience>,
}

impl TierCandidate<'_> {
    /// Those for whom `limit` partitions a member are enough, and the others, if there are both.
    fn split(&self, sizes: &[usize], limit: usize) -> Option<[Self; 2]> {
        let mut network = FlowNetwork::new();
        let first_topic = network.add_nodes(self.topics.len());
        let first_audience = network.add_nodes(self.audiences.len());
        for (node, &topic) in (first_topic..).zip(&self.topics) {
            network.add_edge(SOURCE, node, sizes[topic], 0);
        }
        for (node, audience) in (first_audience..).zip(&self.audiences) {
            network.add_edge(node, SINK, limit.saturating_mul(audience.members.len()), 0);
            for topic in &audience.topics {
                if let Ok(at) = self.topics.binary_search(topic) {
                    network.add_edge(first_topic + at, node, UNLIMITED, 0);
                }
            }
        }
        let overflows = network.solve().reachable();
        let mut halves = [Self::default(), Self::default()];
        for (node, &topic) in (first_topic..).zip(&self.topics) {
            halves[usize::from(overflows[node])].topics.push(topic);
        }
        for (node, &audience) in (first_audience..).zip(&self.audiences) {
            let half = &mut halves[usize::from(overflows[node])];
            half.audiences.push(audience);
        }
        let has_both = halves.iter().all(|half| !half.audiences.is_empty());
        has_both.then_some(halves)
    }
}
