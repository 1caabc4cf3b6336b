//! Which brokers count as dead, so that their replicas are rebuilt on the others.
//!
//! A broker is dead when it has been fenced for long enough, unless it is under maintenance. No broker is dead while the cluster
//! has a larger problem or is being worked on: while half of its brokers are down, while all of the several brokers of a rack are
//! down, or soon after any node has started or stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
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
        let states = self.states(image, now, dead_after, maintenance).into_iter();
        let dead = states.filter(|it| it.1 == OutageState::Dead);
        dead.map(|it| it.0).collect()
    }

    /// The state of each broker that is down.
    pub fn states(
        &self,
        image: &MetadataImage,
        now: Duration,
        dead_after: Duration,
        maintenance: &BTreeSet<NodeId>,
    ) -> BTreeMap<NodeId, OutageState> {
        let left = |since: Duration, time: Duration| time.saturating_sub(now.saturating_sub(since));
        let last_change = self.0.values().map(|(_, since)| *since).max();
        let until_calm = left(last_change.unwrap_or(now), CALM_AFTER.min(dead_after));
        let brokers = || image.brokers().filter(|it| !it.is_only_controller());
        let down = || brokers().filter(|it| it.fenced);
        let is_rack_down = |rack: &String| {
            let in_rack = || brokers().filter(|it| it.rack.as_ref() == Some(rack));
            in_rack().count() > 1 && in_rack().all(|it| it.fenced)
        };
        let is_half_down = down().count() * 2 >= brokers().count();
        let has_rack_down = down().filter_map(|it| it.rack.as_ref()).any(is_rack_down);
        let state = |node: NodeId| {
            let since = self.0.get(&node).map_or(now, |it| it.1);
            match left(since, dead_after).max(until_calm) {
                _ if maintenance.contains(&node) => OutageState::UnderMaintenance,
                _ if is_half_down => OutageState::HalfAreDown,
                _ if has_rack_down => OutageState::RackIsDown,
                Duration::ZERO => OutageState::Dead,
                time => OutageState::DeadIn(time),
            }
        };
        down().map(|it| (it.id, state(it.id))).collect()
    }
}

/// Whether the replicas of a broker that is down are rebuilt. Its text is for operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutageState {
    Dead,
    DeadIn(Duration),
    UnderMaintenance,
    HalfAreDown,
    RackIsDown,
}

impl fmt::Display for OutageState {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reason = match self {
            OutageState::Dead => {
                return formatter.write_str(
                    "its replicas are rebuilt elsewhere, except those that were placed manually, lack a live majority, \
                     or fit on no broker of a suitable rack",
                );
            }
            OutageState::DeadIn(time) => {
                let minutes = time.as_millis().div_ceil(60_000);
                return write!(
                    formatter,
                    "its replicas will be rebuilt elsewhere in {minutes} min"
                );
            }
            OutageState::UnderMaintenance => "it is under maintenance",
            OutageState::HalfAreDown => "half of the brokers are down",
            OutageState::RackIsDown => "a whole rack is down",
        };
        write!(formatter, "its replicas are not rebuilt, because {reason}")
    }
}
