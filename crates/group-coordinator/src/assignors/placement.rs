//! Which member gets which partition, once it is known how many each gets: as many partitions as
//! possible in a rack that has a replica, and of those solutions one with the fewest moves.
//!
//! This is the cheapest flow of one unit from each partition to a member, on one of three ways:
//!
//! | way | cost |
//! |---|---|
//! | partition → its previous member | 0, plus `remote` if its rack has no replica |
//! | partition → topic in a rack with a replica → team → member | 1 |
//! | partition → topic → topic in any rack → team → member | 1 + `remote` |
//!
//! A *team* is the members with one subscription in one rack; no rack counts as a rack without
//! replicas. The nodes in between spare an edge from each partition to each member.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::flow::{FlowNetwork, SINK, SOURCE, UNLIMITED};
use super::partitions::Audience;
use super::tiers::Tier;

/// Topics, partitions and members are numbered from 0.
pub(super) struct PlacementProblem<'a> {
    pub topic_count: usize,
    /// The topic of each partition, and the racks of its replicas.
    pub partitions: Vec<(usize, &'a [Arc<str>])>,
    pub member_racks: Vec<Option<&'a str>>,
    pub audiences: &'a [Audience],
    /// They must be possible with these audiences.
    pub tiers: Vec<Tier>,
    /// Partitions with a member that had them and subscribes to their topic.
    pub previous: Vec<(usize, usize)>,
}

impl<'a> PlacementProblem<'a> {
    /// The member of each partition.
    pub(super) fn solve(&self) -> Vec<usize> {
        let mut network = FlowNetwork::new();
        let first_partition = network.add_nodes(self.partitions.len());
        let first_topic = network.add_nodes(self.topic_count);
        let first_member = network.add_nodes(self.member_racks.len());
        self.add_sources(&mut network, first_partition);
        self.add_quotas(&mut network, first_member);
        let topics_in_racks = self.add_teams(&mut network, first_topic, first_member);

        // One partition in the wrong rack is worse than moving all.
        let remote = i32::try_from(self.partitions.len() + 1).unwrap_or(i32::MAX);
        for &(partition, member) in &self.previous {
            let mut racks = self.partitions[partition].1.iter();
            let is_local = racks.any(|rack| Some(&**rack) == self.member_racks[member]);
            let cost = if is_local { 0 } else { remote };
            network.add_edge(first_partition + partition, first_member + member, 1, cost);
        }
        for (node, &(topic, racks)) in (first_partition..).zip(&self.partitions) {
            for rack in racks {
                if let Some(&in_rack) = topics_in_racks[topic].get(&Some(&**rack)) {
                    network.add_edge(node, in_rack, 1, 1);
                }
            }
            network.add_edge(node, first_topic + topic, 1, remote.saturating_add(1));
        }

        let members = first_member..first_member + self.member_racks.len();
        let flow = network.solve();
        let ends = flow.ends(first_partition..first_topic, |node| members.contains(&node));
        ends.into_iter().map(|node| node - first_member).collect()
    }

    /// Topics with few subscribers choose first: fewer choices have to be undone then.
    fn add_sources(&self, network: &mut FlowNetwork, first_partition: usize) {
        let mut subscriber_counts = vec![0; self.topic_count];
        for audience in self.audiences {
            for &topic in &audience.topics {
                subscriber_counts[topic] += audience.members.len();
            }
        }
        let mut partitions: Vec<_> = (0..self.partitions.len()).collect();
        partitions.sort_by_key(|&at| subscriber_counts[self.partitions[at].0]);
        for partition in partitions {
            network.add_edge(SOURCE, first_partition + partition, 1, 0);
        }
    }

    /// Each member takes the share of its tier, and any of them one of the partitions left over.
    fn add_quotas(&self, network: &mut FlowNetwork, first_member: usize) {
        for tier in &self.tiers {
            let share = tier.partition_count / tier.members.len();
            let left_over = network.add_nodes(1);
            let left_over_count = tier.partition_count % tier.members.len();
            network.add_edge(left_over, SINK, left_over_count, 0);
            for member in &tier.members {
                network.add_edge(first_member + member, SINK, share, 0);
                network.add_edge(first_member + member, left_over, 1, 0);
            }
        }
    }

    /// Connects topics and members. Returns the node of each topic in each rack of its subscribers.
    fn add_teams(
        &self,
        network: &mut FlowNetwork,
        first_topic: usize,
        first_member: usize,
    ) -> Vec<BTreeMap<Option<&'a str>, usize>> {
        let mut topics_in_racks = vec![BTreeMap::new(); self.topic_count];
        for audience in self.audiences {
            let mut teams = BTreeMap::new();
            for &member in &audience.members {
                let team = teams.entry(self.member_racks[member]);
                let team = *team.or_insert_with(|| network.add_nodes(1));
                network.add_edge(team, first_member + member, UNLIMITED, 0);
            }
            for (rack, team) in teams {
                for &topic in &audience.topics {
                    let in_rack = *topics_in_racks[topic].entry(rack).or_insert_with(|| {
                        let in_rack = network.add_nodes(1);
                        network.add_edge(first_topic + topic, in_rack, UNLIMITED, 0);
                        in_rack
                    });
                    network.add_edge(in_rack, team, UNLIMITED, 0);
                }
            }
        }
        topics_in_racks
    }
}
