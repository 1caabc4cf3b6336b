//! Who is notified when something happens to a replica: the group monitor, which then checks the group, and
//! fetches that wait for records.

use std::sync::{Arc, OnceLock};

use crate::active_groups::GroupNotifier;
use crate::waiters::{PartitionWaiters, ProgressWatch};

/// The observers of one replica.
#[derive(Default)]
pub(crate) struct ReplicaObservers {
    waiters: Arc<PartitionWaiters>,
    /// Not set before the replica is open, nor on a broker without peers: there is nothing to check then.
    monitor: OnceLock<GroupNotifier>,
}

impl ReplicaObservers {
    /// Has the group monitor notified from now on. Only the first call counts.
    pub(crate) fn set_monitor(&self, notifier: GroupNotifier) {
        let _ = self.monitor.set(notifier);
    }

    pub(crate) fn watch_progress(&self) -> ProgressWatch {
        ProgressWatch::new(&self.waiters)
    }

    /// Wakes all that wait for progress, to check again.
    pub(crate) fn wake_waiters(&self) {
        self.waiters.wake_all();
    }

    /// Has the group checked in the monitor's next pass.
    pub(crate) fn wake_group(&self) {
        if let Some(notifier) = self.monitor.get() {
            notifier.notify();
        }
    }

    /// Has the followers' progress checked soon.
    pub(crate) fn note_append(&self) {
        if let Some(notifier) = self.monitor.get() {
            notifier.notify_of_append();
        }
    }

    /// Has the group checked at once: other brokers have to be informed immediately.
    pub(crate) fn wake_group_urgently(&self) {
        if let Some(notifier) = self.monitor.get() {
            notifier.notify_urgently();
        }
    }

    /// To be called just before the group is checked: later events wake it again.
    pub(crate) fn rearm(&self) {
        if let Some(notifier) = self.monitor.get() {
            notifier.rearm();
        }
    }
}
