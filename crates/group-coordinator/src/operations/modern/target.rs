//! When a new target assignment is due, and how it is written.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_statemachine::Timestamp;

use super::ModernContext;
use crate::record::{MemberId, ModernRecord, TargetEpochValue};
use crate::state::ModernProtocol;

impl<P: ModernProtocol> ModernContext<'_, P> {
    pub(crate) fn is_target_stale(&self) -> bool {
        self.group.target_epoch() < self.group.epoch()
    }

    /// Whether the last target assignment is too recent for another (KIP-1263). A time in the future
    /// is from a coordinator whose clock was ahead, and holds nothing up.
    pub(crate) fn is_within_interval(&self, interval_ms: i32) -> bool {
        let age_ms = |at_ms| self.step.now.since_ms(Timestamp(at_ms));
        let age_ms = self.group.target_timestamp_ms().map(age_ms);
        !self.group.targets().is_empty()
            && age_ms.is_some_and(|age_ms| (0..i64::from(interval_ms)).contains(&age_ms))
    }

    /// Writes those targets that differ. There is one for each member, in the order of their ids.
    pub(crate) fn write_targets(&mut self, targets: impl IntoIterator<Item = BTreeSet<P::Unit>>) {
        let member_ids: Vec<MemberId> = self.group.members().keys().cloned().collect();
        for (member_id, target) in member_ids.into_iter().zip(targets) {
            let before = self.group.targets().get(&member_id);
            if before.is_none_or(|before| **before != target) {
                self.write(ModernRecord::Target(member_id, Some(Arc::new(target))));
            }
        }
        self.write(ModernRecord::TargetEpoch(Some(TargetEpochValue {
            epoch: self.group.epoch(),
            timestamp_ms: self.step.now.0,
        })));
    }
}
