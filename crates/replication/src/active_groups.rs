//! Which groups the group monitor has to check.
//!
//! A group is idle while its leader is known and alive, everyone knows its leader and commit index, and its
//! replicas are the planned ones and, unless their broker is dead, have the whole log. Nothing about it changes by itself then, and it
//! costs nothing: it is checked again when something wakes it, or when the set of live brokers changes. [Direct appends](crate::direct)
//! that go to all members do not wake it, because they end when a follower does not keep up.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tokio::sync::Notify;

/// The groups that were woken since the last pass.
#[derive(Debug, Default)]
pub(crate) struct ActiveGroups {
    woken: Mutex<BTreeSet<u64>>,
    /// Groups whose log has grown. They can wait for the next check, however often that happens.
    written: Mutex<BTreeSet<u64>>,
    /// The groups for which a client has asked while they had no leader.
    awaited: Mutex<BTreeSet<u64>>,
    early_pass: Notify,
}

impl ActiveGroups {
    /// Has a group checked in the next pass.
    pub(crate) fn wake(&self, group: u64) {
        self.woken.lock().insert(group);
    }

    pub(crate) fn mark_awaited(&self, group: u64) {
        self.awaited.lock().insert(group);
    }

    pub(crate) fn take_awaited(&self) -> BTreeSet<u64> {
        std::mem::take(&mut self.awaited.lock())
    }

    /// Starts the next pass early.
    pub(crate) fn request_pass(&self) {
        self.early_pass.notify_one();
    }

    /// Resolves when an early pass was requested.
    pub(crate) async fn pass_requested(&self) {
        self.early_pass.notified().await;
    }

    /// The groups that were woken since the last call.
    pub(crate) fn take_woken(&self) -> BTreeSet<u64> {
        std::mem::take(&mut self.woken.lock())
    }

    /// The groups whose log has grown since the last call.
    pub(crate) fn take_written(&self) -> BTreeSet<u64> {
        std::mem::take(&mut self.written.lock())
    }
}

/// Wakes one group; cheap enough to be called for every record.
#[derive(Debug)]
pub(crate) struct GroupNotifier {
    group: u64,
    active_groups: Arc<ActiveGroups>,
    is_notified: AtomicBool,
    is_written: AtomicBool,
}

impl GroupNotifier {
    pub(crate) fn new(group: u64, attention: Arc<ActiveGroups>) -> GroupNotifier {
        GroupNotifier {
            group,
            active_groups: attention,
            is_notified: AtomicBool::new(false),
            is_written: AtomicBool::new(false),
        }
    }

    /// Wakes the group: something has happened to it.
    pub(crate) fn notify(&self) {
        if !self.is_notified.swap(true, Ordering::AcqRel) {
            self.active_groups.wake(self.group);
        }
    }

    /// Has the group included in the next check, because its log has grown.
    pub(crate) fn notify_of_append(&self) {
        if !self.is_written.swap(true, Ordering::AcqRel) {
            self.active_groups.written.lock().insert(self.group);
        }
    }

    /// Wakes the group and starts a pass at once: other brokers have to be informed immediately.
    pub(crate) fn notify_urgently(&self) {
        self.notify();
        self.active_groups.request_pass();
    }

    /// To be called just before the group is checked: later events wake it again.
    pub(crate) fn rearm(&self) {
        self.is_notified.store(false, Ordering::Release);
        self.is_written.store(false, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_woken_once_until_it_is_checked() {
        let attention = Arc::<ActiveGroups>::default();
        let notifier = GroupNotifier::new(7, Arc::clone(&attention));
        notifier.notify();
        notifier.notify();
        assert_eq!(attention.take_woken(), [7].into());
        notifier.notify();
        assert_eq!(attention.take_woken(), [].into());
        notifier.rearm();
        notifier.notify_of_append();
        assert_eq!(attention.take_woken(), [].into());
        assert_eq!(attention.take_written(), [7].into());
        notifier.notify();
        assert_eq!(attention.take_woken(), [7].into());
    }
}
