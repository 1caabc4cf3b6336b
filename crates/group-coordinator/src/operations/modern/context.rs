//! A modern group while one step changes it.
//!
//! The step works on a copy, to which each record is applied as it is written, so that later
//! decisions see earlier ones. Nothing has happened until [`ModernContext::finish`] succeeds, so a
//! step can be rejected at any point before. The volatile state is changed only after that.

use std::sync::Arc;

use ottla_protocol::ErrorCode;
use ottla_statemachine::{Outbox, Timestamp};

use crate::common::cluster::ClusterFacts;
use crate::config::GroupSettings;
use crate::machine::GroupStateMachine;
use crate::operations::{GroupRejection, OperationContext};
use crate::record::{GroupRecord, MemberId, ModernRecord};
use crate::state::{GroupCoordinatorState, LoggedGroup, ModernGroup, ModernProtocol};
use crate::volatile::{GroupVolatileState, ModernVolatile};

/// The arguments of a step.
pub(crate) struct GroupStep<'a> {
    pub(crate) state: &'a GroupCoordinatorState,
    pub(crate) volatile: &'a mut GroupVolatileState,
    pub(crate) now: Timestamp,
    pub(crate) out: &'a mut Outbox<GroupStateMachine>,
}

pub(crate) struct ModernContext<'a, P: ModernProtocol> {
    pub(crate) step: GroupStep<'a>,
    pub(crate) group_id: &'a str,
    pub(crate) facts: Arc<ClusterFacts>,
    /// With the records so far. It starts empty if the log has no group of this type.
    pub(crate) group: ModernGroup<P>,
    records: Vec<GroupRecord>,
    removed: Vec<MemberId>,
    replaces_classic: bool,
}

impl<'a> GroupStep<'a> {
    pub(crate) fn new(
        state: &'a GroupCoordinatorState,
        volatile: &'a mut GroupVolatileState,
        now: Timestamp,
        out: &'a mut Outbox<GroupStateMachine>,
    ) -> Self {
        Self {
            state,
            volatile,
            now,
            out,
        }
    }
}

impl<'a, P: ModernProtocol> ModernContext<'a, P> {
    /// # Errors
    /// The coordinator has not been told the topics yet: without them it would revoke everything.
    pub(crate) fn open(step: GroupStep<'a>, group_id: &'a str) -> Result<Self, ErrorCode> {
        let facts = step.volatile.facts().cloned();
        let group = step.state.group(group_id).and_then(P::of);
        Ok(Self {
            facts: facts.ok_or(ErrorCode::CoordinatorLoadInProgress)?,
            group: group.cloned().unwrap_or_default(),
            step,
            group_id,
            records: Vec::new(),
            removed: Vec::new(),
            replaces_classic: false,
        })
    }

    /// The group before this step, of whatever type.
    pub(crate) fn logged(&self) -> Option<&'a LoggedGroup> {
        self.step.state.group(self.group_id)
    }

    pub(crate) fn settings(&self) -> &GroupSettings {
        self.facts.settings(self.group_id)
    }

    /// `None` if the group had no members before this step.
    pub(crate) fn local(&self) -> Option<&ModernVolatile> {
        self.step.volatile.modern(self.group_id)
    }

    /// For a finished step that leaves the group with members.
    pub(crate) fn local_mut(&mut self) -> &mut ModernVolatile {
        self.step.volatile.modern_mut(self.group_id)
    }

    /// Whether the topics may have changed since the group's metadata hash was last checked.
    pub(crate) fn has_unchecked_topics(&self) -> bool {
        self.local().and_then(|it| it.checked_topics) != Some(self.facts.topics.version())
    }

    pub(crate) fn write(&mut self, record: ModernRecord<P>) {
        self.group.apply(&record);
        self.records.push(P::wrap(self.group_id.to_owned(), record));
    }

    /// Removes a member without raising the group epoch.
    pub(crate) fn delete_member(&mut self, member_id: &MemberId) {
        self.write(ModernRecord::Current(member_id.clone(), None));
        self.write(ModernRecord::Target(member_id.clone(), None));
        self.write(ModernRecord::Member(member_id.clone(), None));
        self.removed.push(member_id.clone());
    }

    /// Deletes the classic group that has this id, to take its place. Its offsets stay.
    pub(crate) fn replace_classic(&mut self, logged: &LoggedGroup) {
        self.records.extend(logged.tombstones(self.group_id));
        self.replaces_classic = true;
    }

    /// Appends the records, and ends the sessions of members that were removed.
    ///
    /// # Errors
    /// They do not fit one batch.
    pub(crate) fn finish(&mut self) -> Result<(), GroupRejection> {
        let (group_id, step) = (self.group_id, &mut self.step);
        if !step.out.fits(&self.records) {
            let message = "The group was not updated, because the change to its members, subscriptions or \
                 assignment is too large for one record batch in __consumer_offsets.";
            return Err(GroupRejection::new(ErrorCode::UnknownServerError, message));
        }
        step.out.extend(self.records.drain(..));
        if self.replaces_classic {
            OperationContext::take(step.state, step.volatile, group_id, step.now, step.out)
                .into_iter()
                .for_each(OperationContext::dissolve);
        }
        if self.group.members().is_empty() {
            step.volatile.note_emptied(group_id, step.now.0);
            step.volatile.end_modern(group_id, step.out);
            return Ok(());
        }
        for member_id in self.removed.drain(..) {
            let local = step.volatile.modern_mut(group_id);
            local.sessions.end(group_id, &member_id, step.out);
            local.streams.task_offsets.remove(&member_id);
        }
        Ok(())
    }
}
