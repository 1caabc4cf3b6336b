//! How a member gets from what it has to its target.
//!
//! | the member | then it is | at epoch |
//! |---|---|---|
//! | has units that are not in its target, and has not said that it gave them up | unrevoked | its own |
//! | otherwise, wants units that others hold | unreleased, with those that are free | the target's |
//! | otherwise | stable | the target's |
//!
//! Invariant: a member is given only what [`ModernProtocol::is_free`] allows, and holds a unit
//! until it says that it has given it up, or is removed. So no partition has two owners.
//!
//! A task that changes its role on one member never stops: a standby runs until the task can become
//! active, and an active task becomes a standby while it is revoked.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_protocol::ErrorCode;

use super::ModernContext;
use crate::operations::GroupRejection;
use crate::record::{CurrentAssignment, MemberId, MemberState, ModernRecord};
use crate::state::ModernProtocol;

/// A member's assignment before and after one heartbeat.
pub(crate) struct Reconciled<U> {
    pub(crate) before: Arc<CurrentAssignment<U>>,
    pub(crate) after: Arc<CurrentAssignment<U>>,
}

impl<U: Ord> Reconciled<U> {
    pub(crate) fn has_new_assignment(&self) -> bool {
        !Arc::ptr_eq(&self.before, &self.after)
            && !self.before.assigned.keys().eq(self.after.assigned.keys())
    }

    /// Whether it has done the revocation that it owed before, or owed none.
    pub(super) fn has_revoked(&self) -> bool {
        let mut owed = self.before.revoking.keys();
        !owed.any(|unit| self.after.revoking.contains_key(unit))
    }
}

impl<P: ModernProtocol> ModernContext<'_, P> {
    /// Takes a member as far towards its target as it can go now.
    ///
    /// `owned` is what it works on, if it says so. `is_wanted` narrows the target, which may be older
    /// than its subscription; `wants_changed` is whether that did in this step.
    pub(crate) fn reconcile(
        &mut self,
        member_id: &MemberId,
        owned: Option<impl Iterator<Item = P::Unit> + Clone>,
        wants_changed: bool,
        is_wanted: impl Fn(&Self, &P::Unit) -> bool,
    ) -> Result<Reconciled<P::Unit>, GroupRejection> {
        let before = self.group.current(member_id);
        let may_own_any = |units: &BTreeMap<P::Unit, i32>| {
            let owned = owned.clone();
            !units.is_empty() && owned.is_none_or(|mut it| it.any(|unit| units.contains_key(&unit)))
        };
        let next = match before.state {
            _ if before.is_reconciled_to(self.group.target_epoch()) && !wants_changed => None,
            MemberState::Unknown if owned.clone().is_none_or(|mut it| it.next().is_some()) => {
                let message = format!(
                    "The {} group member is in a unknown state. The member must abandon all its {} and rejoin.",
                    P::NAME,
                    P::UNITS
                );
                return Err(GroupRejection::new(ErrorCode::FencedMemberEpoch, message));
            }
            MemberState::Unrevoked if may_own_any(&before.revoking) => wants_changed.then(|| {
                let mut next = (*before).clone();
                let unwanted = next
                    .assigned
                    .extract_if(.., |unit, _| !is_wanted(self, unit));
                next.revoking.extend(unwanted);
                next
            }),
            _ => {
                let target = self.group.targets().get(member_id).into_iter();
                let target = target.flat_map(|it| it.iter());
                let target = target.filter(|unit| is_wanted(self, unit)).collect();
                Some(self.next_assignment(member_id, &before, &target, may_own_any))
            }
        };
        let Some(mut next) = next.filter(|next| *next != *before) else {
            let after = Arc::clone(&before);
            return Ok(Reconciled { before, after });
        };
        next.previous_epoch = before.epoch;
        let after = Arc::new(next);
        self.write(ModernRecord::Current(
            member_id.clone(),
            Some(Arc::clone(&after)),
        ));
        Ok(Reconciled { before, after })
    }

    /// For a member that has given up all that it was told to.
    fn next_assignment(
        &self,
        member_id: &str,
        before: &CurrentAssignment<P::Unit>,
        target: &BTreeSet<&P::Unit>,
        may_own_any: impl Fn(&BTreeMap<P::Unit, i32>) -> bool,
    ) -> CurrentAssignment<P::Unit> {
        let is_promoted = |unit| P::as_active(unit).is_some_and(|it| target.contains(&it));
        let (mut assigned, revoking): (BTreeMap<_, _>, BTreeMap<_, _>) = before
            .assigned
            .iter()
            .map(|(unit, epoch)| (unit, *epoch))
            .partition(|(unit, _)| target.contains(unit) || is_promoted(unit));
        let missing = target.iter().filter(|unit| !assigned.contains_key(**unit));
        let (free, unreleased): (Vec<&P::Unit>, Vec<&P::Unit>) =
            missing.partition(|unit| self.is_free(member_id, unit));
        let owned = |units: BTreeMap<&P::Unit, i32>| -> BTreeMap<P::Unit, i32> {
            let units = units.into_iter();
            units.map(|(unit, epoch)| (unit.clone(), epoch)).collect()
        };
        let revoking = owned(revoking);
        if may_own_any(&revoking) {
            let is_demoted = |unit| P::as_active(unit).is_some_and(|it| revoking.contains_key(&it));
            assigned.extend(
                free.into_iter()
                    .filter(|it| is_demoted(it))
                    .map(|it| (it, 0)),
            );
            return CurrentAssignment {
                epoch: before.epoch,
                previous_epoch: before.previous_epoch,
                state: MemberState::Unrevoked,
                assigned: owned(assigned),
                revoking,
            };
        }
        let epoch = self.group.target_epoch();
        let epoch_of = |unit| P::as_active(unit).map_or(epoch, |_| 0);
        assigned.extend(free.into_iter().map(|unit| (unit, epoch_of(unit))));
        let mut assigned = owned(assigned);
        let copies = before.assigned.keys();
        for (copy, active) in copies.filter_map(|unit| Some((unit, P::as_active(unit)?))) {
            if assigned.contains_key(&active) {
                assigned.remove(copy);
            }
        }
        CurrentAssignment {
            epoch,
            previous_epoch: before.previous_epoch,
            state: if unreleased.is_empty() {
                MemberState::Stable
            } else {
                MemberState::Unreleased
            },
            assigned,
            revoking: BTreeMap::new(),
        }
    }

    pub(crate) fn is_free(&self, member_id: &str, unit: &P::Unit) -> bool {
        #[cfg(ottla_sim)]
        if self.facts.is_free_while_revoking {
            let mut others = self.group.members().keys().filter(|it| ***it != *member_id);
            if others.any(|it| self.group.current(it).revoking.contains_key(unit)) {
                return true;
            }
        }
        P::is_free(&self.group, member_id, unit)
    }
}
