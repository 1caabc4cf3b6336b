//! The shutdown sequence of a broker.
//!
//! No acknowledged write and no outstanding response is lost: first the listeners are closed and responses sent, then
//! the tasks that write to the logs are stopped, and then the logs are closed, so that the next startup needs no
//! recovery.

use std::io;
use std::pin::pin;
use std::sync::Arc;

use futures::future::BoxFuture;
use ottla_broker_state::limits::STOP_MAX;
use tokio::time::timeout;

use super::controlled_shutdown;
use super::start::Node;
use super::storage::PEERS;

impl Node {
    /// Shuts the broker down cleanly. It gives up if it neither transfers nor closes a partition within [`STOP_MAX`].
    ///
    /// # Errors
    /// The logs were not closed cleanly; the next startup recovers them.
    pub fn shutdown(self) -> BoxFuture<'static, io::Result<()>> {
        let peers = Arc::clone(&self.broker.peers);
        let work_left = move || (peers.replica_count(), peers.leaderships_to_hand_over());
        Box::pin(async move {
            let mut before = work_left();
            let mut stopping = pin!(self.stop());
            loop {
                if let Ok(stopped) = timeout(STOP_MAX, &mut stopping).await {
                    return stopped;
                }
                let left = work_left();
                if left >= before {
                    return Err(io::Error::new(
                        io::ErrorKind::TimedOut,
                        "the shutdown timed out",
                    ));
                }
                before = left;
                tracing::info!(open_replicas = left.0, "The shutdown is still in progress");
            }
        })
    }

    async fn stop(mut self) -> io::Result<()> {
        self.health.set_not_ready("stopping");
        if self.storage.directories.first().has_failed() {
            // A transfer of leadership would need a vote of this broker, which it cannot write: the others elect
            // leaders as soon as its heartbeats stop.
            self.subsystems.stop_first(PEERS).await?;
        } else {
            controlled_shutdown::transfer_leadership(&self.broker).await;
            self.broker.storage.recovery.advance_before_stop().await;
            controlled_shutdown::leave_service(&self.broker).await;
        }
        // Waiting fetches get the records that are available.
        self.broker.fetches.purgatory.stop();
        self.subsystems.stop().await
    }
}
