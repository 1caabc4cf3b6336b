//! A consumer, streams or share group as it is in the log.
//!
//! It is the last value of each of its keys, and indexes that follow from these values alone. So
//! the order of records with different keys does not matter, and neither does what compaction has
//! removed. Clones share their data.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use ottla_protocol::TopicId;

use super::LoggedGroup;
use crate::common::subscriptions::SubscriptionCounts;
use crate::record::{
    ClassicMembership, CurrentAssignment, GroupEpochValue, MemberId, MemberValue, ModernRecord,
    ModernSchema, TargetEpochValue,
};

/// The group epoch and target epoch of a new group. Member epoch 0 means "joining", so no member
/// may ever be given it.
const FIRST_EPOCH: i32 = 1;

/// The rules in which the types of groups differ.
pub trait ModernProtocol: ModernSchema {
    /// Kafka's name of the group type, which is also the group's protocol type.
    const NAME: &'static str;
    /// What messages call the units.
    const UNITS: &'static str;

    /// The group, if it is of this type.
    fn of(logged: &LoggedGroup) -> Option<&ModernGroup<Self>>;

    /// Whether the offsets of a topic are in use, given that the group has members.
    fn is_subscribed_to(group: &ModernGroup<Self>, topic: &str) -> bool;

    /// Whether nothing that other members hold keeps this one from getting a unit.
    fn is_free(group: &ModernGroup<Self>, member_id: &str, unit: &Self::Unit) -> bool;

    /// The unit that a member needs to consume a partition.
    fn unit_of(
        group: &ModernGroup<Self>,
        topic: (&str, TopicId),
        partition: i32,
    ) -> Option<Self::Unit>;

    /// For a unit that only keeps a copy of another one's state: that other one.
    fn as_active(_unit: &Self::Unit) -> Option<Self::Unit> {
        None
    }

    /// Whether the group's topics allow an assignment.
    fn is_ready(_group: &ModernGroup<Self>) -> bool {
        true
    }

    /// Kafka's name of the state of a group that has members.
    fn state_name(group: &ModernGroup<Self>) -> &'static str {
        if !Self::is_ready(group) {
            "NotReady"
        } else if group.epoch() > group.target_epoch() {
            "Assigning"
        } else if group.is_reconciled() {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    /// Set for a member that uses the classic protocol.
    fn classic(_member: &MemberValue<Self>) -> Option<&ClassicMembership> {
        None
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ModernGroup<P: ModernSchema> {
    epoch: Option<Arc<GroupEpochValue<P>>>,
    target_epoch: Option<TargetEpochValue>,
    members: OrdMap<MemberId, Arc<MemberValue<P>>>,
    targets: OrdMap<MemberId, Arc<BTreeSet<P::Unit>>>,
    currents: OrdMap<MemberId, Arc<CurrentAssignment<P::Unit>>>,
    sources: OrdMap<P::SourceKey, Arc<P::Source>>,
    /// Pairs, because while a compacted log is replayed two members may seem to hold the same.
    holders: OrdSet<(P::Unit, MemberId)>,
    instances: OrdSet<(Arc<str>, MemberId)>,
    subscriptions: SubscriptionCounts,
}

impl<P: ModernSchema> Default for ModernGroup<P> {
    fn default() -> Self {
        Self {
            epoch: None,
            target_epoch: None,
            members: OrdMap::new(),
            targets: OrdMap::new(),
            currents: OrdMap::new(),
            sources: OrdMap::new(),
            holders: OrdSet::new(),
            instances: OrdSet::new(),
            subscriptions: SubscriptionCounts::default(),
        }
    }
}

impl<P: ModernSchema> ModernGroup<P> {
    pub fn epoch(&self) -> i32 {
        self.epoch.as_ref().map_or(FIRST_EPOCH, |it| it.epoch)
    }

    pub fn metadata_hash(&self) -> i64 {
        self.epoch.as_ref().map_or(0, |it| it.metadata_hash)
    }

    pub fn epoch_details(&self) -> Option<&P::EpochDetails> {
        self.epoch.as_ref().map(|it| &it.details)
    }

    pub fn target_epoch(&self) -> i32 {
        self.target_epoch.map_or(FIRST_EPOCH, |it| it.epoch)
    }

    /// When the target assignment was computed, or the last member left; `None` if not known.
    pub fn target_timestamp_ms(&self) -> Option<i64> {
        let timestamp_ms = self.target_epoch.map(|it| it.timestamp_ms);
        timestamp_ms.filter(|it| *it != 0)
    }

    /// By member id.
    pub fn members(&self) -> &OrdMap<MemberId, Arc<MemberValue<P>>> {
        &self.members
    }

    /// The targets of those members that were there when the last one was computed.
    pub fn targets(&self) -> &OrdMap<MemberId, Arc<BTreeSet<P::Unit>>> {
        &self.targets
    }

    /// That of a new member, if none is written yet.
    pub fn current(&self, member_id: &str) -> Arc<CurrentAssignment<P::Unit>> {
        self.currents.get(member_id).cloned().unwrap_or_default()
    }

    pub fn sources(&self) -> &OrdMap<P::SourceKey, Arc<P::Source>> {
        &self.sources
    }

    pub fn subscriptions(&self) -> &SubscriptionCounts {
        &self.subscriptions
    }

    /// The member id of a static member.
    pub fn static_member(&self, instance_id: &str) -> Option<&MemberId> {
        let from = (Arc::from(instance_id), MemberId::default());
        let (found, member_id) = self.instances.range(from..).next()?;
        (**found == *instance_id).then_some(member_id)
    }

    /// The members, other than this one, that have a unit or still have to revoke it.
    pub fn other_holders<'a>(
        &'a self,
        member_id: &'a str,
        unit: &'a P::Unit,
    ) -> impl Iterator<Item = &'a MemberValue<P>> {
        let from = self.holders.range((unit.clone(), MemberId::default())..);
        from.take_while(move |(held, _)| held == unit)
            .filter(move |(_, holder)| **holder != *member_id)
            .filter_map(|(_, holder)| self.members.get(holder).map(|it| &**it))
    }

    /// Whether the target assignment is up to date, and each member has its part of it.
    pub fn is_reconciled(&self) -> bool {
        let target_epoch = self.target_epoch();
        let mut members = self.members.keys();
        self.epoch() <= target_epoch
            && members.all(|member_id| self.current(member_id).is_reconciled_to(target_epoch))
    }

    pub fn apply(&mut self, record: &ModernRecord<P>) {
        match record {
            ModernRecord::GroupEpoch(value) => self.epoch.clone_from(value),
            ModernRecord::TargetEpoch(value) => self.target_epoch = *value,
            ModernRecord::Member(id, value) => self.set_member(id, value.as_deref()),
            ModernRecord::Target(id, value) => set(&mut self.targets, id, value),
            ModernRecord::Current(id, value) => self.set_current(id, value),
            ModernRecord::Source(key, value) => set(&mut self.sources, key, value),
        }
    }

    fn set_member(&mut self, id: &MemberId, value: Option<&MemberValue<P>>) {
        let instance = |of: &MemberValue<P>| Some((of.instance_id.as_deref()?.into(), id.clone()));
        if let Some(before) = self.members.remove(id) {
            self.subscriptions.remove(&before.subscription);
            if let Some(instance) = instance(&before) {
                self.instances.remove(&instance);
            }
        }
        if let Some(value) = value {
            self.instances.extend(instance(value));
            let value = MemberValue {
                subscription: self.subscriptions.add(&value.subscription),
                ..value.clone()
            };
            self.members.insert(id.clone(), Arc::new(value));
        }
    }

    fn set_current(&mut self, id: &MemberId, value: &Option<Arc<CurrentAssignment<P::Unit>>>) {
        let before = self.current(id);
        let after = value.clone().unwrap_or_default();
        for unit in before.held().filter(|unit| !after.holds(unit)) {
            self.holders.remove(&(unit.clone(), id.clone()));
        }
        for unit in after.held().filter(|unit| !before.holds(unit)) {
            self.holders.insert((unit.clone(), id.clone()));
        }
        set(&mut self.currents, id, value);
    }

    /// Whether no key has a value: then the group does not exist.
    pub(super) fn is_deleted(&self) -> bool {
        self.epoch.is_none()
            && self.target_epoch.is_none()
            && self.members.is_empty()
            && self.targets.is_empty()
            && self.currents.is_empty()
            && self.sources.is_empty()
    }

    /// The records that delete the group, in the order that Kafka needs to replay them.
    pub(super) fn tombstones(&self) -> impl Iterator<Item = ModernRecord<P>> {
        let currents = self.currents.keys().cloned();
        let targets = self.targets.keys().cloned();
        let members = self.members.keys().cloned();
        let sources = self.sources.keys().cloned();
        currents
            .map(|id| ModernRecord::Current(id, None))
            .chain(targets.map(|id| ModernRecord::Target(id, None)))
            .chain([ModernRecord::TargetEpoch(None)])
            .chain(members.map(|id| ModernRecord::Member(id, None)))
            .chain(sources.map(|key| ModernRecord::Source(key, None)))
            .chain([ModernRecord::GroupEpoch(None)])
    }
}

fn set<K: Clone + Ord, V: Clone>(map: &mut OrdMap<K, V>, key: &K, value: &Option<V>) {
    match value {
        Some(value) => _ = map.insert(key.clone(), value.clone()),
        None => _ = map.remove(key),
    }
}
