//! Which brokers count as dead, so that their replicas are rebuilt on the others.
//!
//! A broker is dead when it has been fenced for long enough, unless it is under maintenance. No broker is dead while the cluster
//! has a larger problem or is being worked on: while half of its brokers are down, while all of the several brokers of a rack are
//! down, or soon after any node has started or stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_protocol::BrokerEpoch;
use ottla_protocol::types::NodeId;

use crate::image::MetadataImage;

/// A rolling restart is over when no node has started or stopped for this long.
const CALM_AFTER: Duration = Duration::from_mins(10);

/// Since when each node has had its present registration and state. Every broker keeps this, so that a new controller
/// need not start to count again.
#[derive(Debug, Default)]
pub struct BrokerOutages(BTreeMap<NodeId, ((BrokerEpoch, bool), Duration)>);

impl BrokerOutages {
    pub fn observe(&mut self, image: &MetadataImage, now: Duration) {
        self.0.retain(|node, _| image.broker(*node).is_some());
        for broker in image.brokers() {
            let state = (broker.epoch, broker.is_active());
            let known = self.0.entry(broker.id).or_insert((state, now));
            if known.0 != state {
                *known = (state, now);
            }
        }
    }

    /// The dead brokers of the image that was observed last.
    pub fn dead(
        &self,
        image: &MetadataImage,
        now: Duration,
        dead_after: Duration,
        maintenance: &BTreeSet<NodeId>,
    ) -> BTreeSet<NodeId> {
        let has_lasted = |since: Duration, time| now.saturating_sub(since) >= time;
        let mut changes = self.0.values().map(|(_, since)| *since);
        let is_calm = changes.all(|it| has_lasted(it, CALM_AFTER.min(dead_after)));
        let brokers = || image.brokers().filter(|it| !it.is_only_controller());
        let down = || brokers().filter(|it| it.fenced);
        let is_rack_down = |rack: &String| {
            let in_rack = || brokers().filter(|it| it.rack.as_ref() == Some(rack));
            in_rack().count() > 1 && in_rack().all(|it| it.fenced)
        };
        if !is_calm
            || down().count() * 2 >= brokers().count()
            || down().filter_map(|it| it.rack.as_ref()).any(is_rack_down)
        {
            return BTreeSet::new();
        }
        let is_overdue = |node: &NodeId| {
            let known = self.0.get(node);
            known.is_some_and(|(_, since)| has_lasted(*since, dead_after))
        };
        let overdue = down().map(|it| it.id).filter(is_overdue);
        overdue.filter(|it| !maintenance.contains(it)).collect()
    }
}
