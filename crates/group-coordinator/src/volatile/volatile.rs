//! The groups that have volatile state.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_statemachine::Outbox;

use super::{ClassicGroup, ModernVolatile};
use crate::common::cluster::ClusterFacts;
use crate::machine::GroupStateMachine;
use crate::record::GroupMetadataValue;
use crate::state::GroupCoordinatorState;

const EMPTIED_GROUPS_MAX: usize = 1000;

/// The state that only the leader of the partition keeps. A group without members, pending members
/// and rebalance is not in here: its record in the log is complete.
#[derive(Debug, Default)]
pub struct GroupVolatileState {
    groups: BTreeMap<String, ClassicGroup>,
    /// The consumer and streams groups that have members.
    modern: BTreeMap<String, ModernVolatile>,
    /// When the last member left, for the consumer and share groups that have most recently become empty.
    emptied_ms: BTreeMap<String, i64>,
    facts: Option<Arc<ClusterFacts>>,
}

impl GroupVolatileState {
    /// A classic group that has volatile state.
    pub fn group(&self, group_id: &str) -> Option<&ClassicGroup> {
        self.groups.get(group_id)
    }

    pub fn group_count(&self) -> usize {
        self.groups.len() + self.modern.len()
    }

    pub(crate) fn facts(&self) -> Option<&Arc<ClusterFacts>> {
        self.facts.as_ref()
    }

    /// Returns whether they are the first.
    pub(crate) fn set_facts(&mut self, facts: Arc<ClusterFacts>) -> bool {
        self.facts.replace(facts).is_none()
    }

    pub(crate) fn modern(&self, group_id: &str) -> Option<&ModernVolatile> {
        self.modern.get(group_id)
    }

    /// For a consumer or streams group that has members.
    pub(crate) fn modern_mut(&mut self, group_id: &str) -> &mut ModernVolatile {
        if !self.modern.contains_key(group_id) {
            self.modern
                .insert(group_id.to_owned(), ModernVolatile::default());
        }
        self.modern.get_mut(group_id).expect("it was just added")
    }

    /// Call this before [`Self::end_modern`].
    pub(crate) fn note_emptied(&mut self, group_id: &str, now_ms: i64) {
        if self.modern.contains_key(group_id) {
            self.emptied_ms.insert(group_id.to_owned(), now_ms);
        }
        if self.emptied_ms.len() > EMPTIED_GROUPS_MAX {
            let oldest = self
                .emptied_ms
                .iter()
                .min_by_key(|it| it.1)
                .map(|it| it.0.clone());
            self.emptied_ms.remove(&oldest.expect("there are entries"));
        }
    }

    pub(crate) fn emptied_ms(&self, group_id: &str) -> Option<i64> {
        self.emptied_ms.get(group_id).copied()
    }

    /// Forgets a consumer or streams group, and cancels its timers.
    pub(crate) fn end_modern(&mut self, group_id: &str, out: &mut Outbox<GroupStateMachine>) {
        if let Some(local) = self.modern.remove(group_id) {
            local.sessions.end_all(group_id, out);
        }
    }

    /// Takes a group out to work on it; restores it from the log if it has no volatile state.
    /// `None` if there is no such classic group.
    pub(crate) fn take(
        &mut self,
        state: &GroupCoordinatorState,
        group_id: &str,
    ) -> Option<ClassicGroup> {
        let logged = state.group(group_id).filter(|it| it.modern().is_none())?;
        Some(match (self.groups.remove(group_id), logged.metadata()) {
            (Some(group), _) => group,
            (None, Some(value)) => ClassicGroup::from_value(value),
            (None, None) => ClassicGroup::from_value(&GroupMetadataValue::default()),
        })
    }

    /// Puts a group back, if it has volatile state to keep.
    pub(crate) fn put(&mut self, group_id: &str, group: ClassicGroup) {
        if group.has_volatile_state() {
            self.groups.insert(group_id.to_owned(), group);
        } else {
            self.groups.remove(group_id);
        }
    }
}
