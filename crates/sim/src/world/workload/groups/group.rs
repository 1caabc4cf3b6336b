//! What the members of the group share: its topics and timeouts, and a view of each other from which
//! the end of the run is decided.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_platform::sim::with_random;
use ottla_protocol::TopicId;
use ottla_protocol::messages::{GroupId, StrBytes};

use crate::history::{ClientNumber, GroupEvent, PartitionName};
use crate::world::shared::{RunPhase, RunState};
use crate::world::swarm::GroupKind;

/// The topics with their partition counts at the start. The tasks of the first one have state.
pub(super) const TOPICS: [(&str, i32); 2] = [("in-a", 3), ("in-b", 2)];
/// The session timeout and the rebalance timeout of all members.
pub(super) const TIMEOUT_MS: u16 = 1_500;
pub(super) const HEARTBEAT_MS: u64 = 200;

/// The settings of brokers that allow such short times.
pub(in crate::world) fn broker_settings() -> Vec<String> {
    let mut settings = vec![
        format!("group.min.session.timeout.ms={TIMEOUT_MS}"),
        "group.initial.rebalance.delay.ms=100".to_owned(),
        "group.streams.initial.rebalance.delay.ms=100".to_owned(),
        "group.streams.num.standby.replicas=1".to_owned(),
    ];
    for protocol in ["consumer", "streams"] {
        settings.extend([
            format!("group.{protocol}.min.session.timeout.ms={TIMEOUT_MS}"),
            format!("group.{protocol}.session.timeout.ms={TIMEOUT_MS}"),
            format!("group.{protocol}.min.heartbeat.interval.ms={HEARTBEAT_MS}"),
            format!("group.{protocol}.heartbeat.interval.ms={HEARTBEAT_MS}"),
            format!("group.{protocol}.assignment.interval.ms={HEARTBEAT_MS}"),
        ]);
    }
    settings
}

/// A partition, or the task that reads it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Unit {
    /// The position in [`TOPICS`], which is also the id of the subtopology.
    pub(super) topic: usize,
    pub(super) partition: i32,
    pub(super) is_standby: bool,
}

pub(super) type Units = BTreeSet<Unit>;

impl Unit {
    pub(super) fn active(topic: usize, partition: i32) -> Unit {
        Unit {
            topic,
            partition,
            is_standby: false,
        }
    }

    pub(super) fn name(self) -> PartitionName {
        format!("{}-{}", TOPICS[self.topic].0, self.partition)
    }
}

/// The partition numbers of each topic, of either the standbys or the others.
pub(super) fn by_topic(units: &Units, is_standby: bool) -> Vec<(usize, Vec<i32>)> {
    let mut topics: BTreeMap<usize, Vec<i32>> = BTreeMap::new();
    for unit in units.iter().filter(|it| it.is_standby == is_standby) {
        topics.entry(unit.topic).or_default().push(unit.partition);
    }
    topics.into_iter().collect()
}

pub(super) struct Group {
    pub(super) shared: RunState,
    pub(super) kind: GroupKind,
    pub(super) topic_ids: Vec<TopicId>,
    /// The members that run.
    pub(super) members: RefCell<BTreeMap<ClientNumber, MemberView>>,
    /// The last coordinator that was counted as a new one.
    pub(super) successor: Cell<Option<i32>>,
    /// Whether it was a classic group at the last JoinGroup.
    pub(super) is_classic: Cell<Option<bool>>,
}

#[derive(Debug, Default)]
pub(super) struct MemberView {
    /// The positions of the topics that it subscribes to.
    pub(super) topics: &'static [usize],
    pub(super) held: Units,
    /// Until when it is certain to have these, if it has nothing to revoke and has committed
    /// since all faults were healed.
    pub(super) settled_until: Duration,
}

impl Group {
    pub(super) fn is_healed(&self) -> bool {
        self.shared.phase() == RunPhase::Healed
    }

    /// True once in so many times, until all faults are healed.
    pub(super) fn misbehaves(&self, once_in: u64) -> bool {
        !self.is_healed() && chance(once_in)
    }

    /// Two members of a streams group are threads of one process.
    pub(super) fn process_of(&self, member: ClientNumber) -> ClientNumber {
        match self.kind {
            GroupKind::Streams => member / 2,
            GroupKind::Consumer | GroupKind::Migrating => member,
        }
    }

    pub(super) fn record(&self, event: GroupEvent) {
        self.shared.record_group_event(now(), event);
    }

    /// Whether every partition that a member subscribes to has an owner and no other has one, and
    /// tasks with state have a standby if there is a second process.
    pub(super) fn is_settled(&self, partition_counts: [i32; 2]) -> bool {
        let members = self.members.borrow();
        let processes: BTreeSet<_> = members.keys().map(|it| self.process_of(*it)).collect();
        let has_standbys = self.kind == GroupKind::Streams && processes.len() > 1;
        let mut expected = Units::new();
        for topic in members.values().flat_map(|it| it.topics) {
            for partition in 0..partition_counts[*topic] {
                let active = Unit::active(*topic, partition);
                let is_standby = has_standbys && *topic == 0;
                expected.extend([
                    active,
                    Unit {
                        is_standby,
                        ..active
                    },
                ]);
            }
        }
        let held: Units = members.values().flat_map(|it| &it.held).copied().collect();
        let are_settled = members.values().all(|it| it.settled_until > now());
        !members.is_empty() && are_settled && held == expected
    }
}

pub(in crate::world) fn group_id() -> GroupId {
    GroupId(text("modern"))
}

pub(in crate::world) fn text(text: impl Into<String>) -> StrBytes {
    StrBytes::from_string(text.into())
}

/// All members are on one host, so their times are in order.
pub(in crate::world) fn now() -> Duration {
    turmoil::sim_elapsed().unwrap_or_default()
}

pub(in crate::world) fn chance(once_in: u64) -> bool {
    with_random(|random| random.chance(1, once_in))
}

pub(in crate::world) fn pick<T: Copy>(choices: &[T]) -> T {
    choices[with_random(|random| random.below(choices.len() as u64)) as usize]
}

pub(in crate::world) fn random_duration(ms_max: u64) -> Duration {
    Duration::from_millis(with_random(|random| random.below(ms_max)))
}

pub(in crate::world) fn random_below(limit: u64) -> u64 {
    with_random(|random| random.below(limit))
}
