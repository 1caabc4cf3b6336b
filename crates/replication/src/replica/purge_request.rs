//! Up to where the log is to be purged.
//!
//! openraft postpones a purge while it sends those entries to a follower, however slow that is. So the stream to such a
//! follower is ended. The purge then takes place, and the follower gets a snapshot, with which it skips to the log start.

use std::sync::atomic::{AtomicU64, Ordering};

use ottla_storage::LogIndex;
use tokio::sync::Notify;

#[derive(Default)]
pub(crate) struct PurgeRequest {
    /// The index of the first entry that is kept. It never decreases.
    kept_from: AtomicU64,
    raised: Notify,
}

impl PurgeRequest {
    /// Notes that openraft has been told to purge the entries up to `last`.
    pub(crate) fn raise(&self, last: LogIndex) {
        self.kept_from.fetch_max(last.next().0, Ordering::AcqRel);
        self.raised.notify_waiters();
    }

    pub(crate) fn includes(&self, entry: LogIndex) -> bool {
        entry.0 < self.kept_from.load(Ordering::Acquire)
    }

    /// Returns when this entry is to be purged.
    pub(crate) async fn wait_for(&self, entry: LogIndex) {
        loop {
            let raised = self.raised.notified();
            if self.includes(entry) {
                return;
            }
            raised.await;
        }
    }
}
