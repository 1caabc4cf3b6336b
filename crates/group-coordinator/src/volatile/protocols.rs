//! What the members of a group have in common: the selected protocol and the subscribed topics.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::ClassicGroup;
use crate::common::embedded::{self, CONSUMER_PROTOCOL_TYPE};

impl ClassicGroup {
    /// Whether all members support a protocol.
    pub(super) fn all_support(&self, protocol: &str) -> bool {
        self.members
            .values()
            .all(|member| member.supports(protocol))
    }

    /// The protocol that gets the most votes among those that all members support, each member
    /// voting for the one it prefers; in a tie, the first by name. `None` without members.
    ///
    /// There always is one, because a member that shares no protocol with the others is rejected.
    pub fn select_protocol(&self) -> Option<String> {
        let first = self.members.values().next()?;
        let names = first
            .protocols
            .iter()
            .map(|protocol| protocol.name.as_str());
        let candidates: BTreeSet<&str> = names.filter(|name| self.all_support(name)).collect();
        let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
        for member in self.members.values() {
            let mut supported = member
                .protocols
                .iter()
                .map(|protocol| protocol.name.as_str());
            let vote = supported.find(|name| candidates.contains(name));
            *votes
                .entry(vote.expect("some protocol is supported by all"))
                .or_default() += 1;
        }
        let best = votes
            .into_iter()
            .max_by_key(|(name, votes)| (*votes, Reverse(*name)));
        best.map(|(name, _)| name.to_owned())
    }

    pub fn are_consumers(&self) -> bool {
        self.protocol_type.as_deref() == Some(CONSUMER_PROTOCOL_TYPE)
    }

    /// Whether a topic's offsets are in use. Consumers whose subscriptions cannot be parsed count
    /// as subscribed to every topic.
    pub fn is_subscribed_to(&self, topic: &str) -> bool {
        match &self.subscribed_topics {
            Some(topics) => topics.contains(topic),
            None => self.are_consumers(),
        }
    }

    /// The topics that the members subscribe to: `None` if they are not consumers, or if a
    /// subscription cannot be parsed.
    pub(crate) fn read_subscribed_topics(&self) -> Option<BTreeSet<String>> {
        if !self.are_consumers() {
            return None;
        }
        if self.members.is_empty() {
            return Some(BTreeSet::new());
        }
        let protocol = self.protocol.as_deref()?;
        let mut all = BTreeSet::new();
        for member in self.members.values() {
            all.extend(embedded::subscribed_topics(&member.metadata(protocol)).ok()?);
        }
        Some(all)
    }
}
