//! The shutdown sequence of a broker.
//!
//! No acknowledged write and no outstanding response is lost: first the listeners are closed and responses sent, then
//! the tasks that write to the logs are stopped, and then the logs are closed, so that the next startup needs no
//! recovery.

use std::io;

use futures::FutureExt;
use futures::future::BoxFuture;
use ottla_broker_state::limits::STOP_MAX;
use tokio::time::timeout;

use super::controlled_shutdown;
use super::start::Node;
use super::storage::PEERS;

impl Node {
    /// Shuts the broker down cleanly, as far as that is possible within [`STOP_MAX`].
    ///
    /// # Errors
    /// The logs were not closed cleanly; the next startup recovers them.
    pub fn shutdown(self) -> BoxFuture<'static, io::Result<()>> {
        let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, "the shutdown timed out");
        async move { timeout(STOP_MAX, self.stop()).await.map_err(timed_out)? }.boxed()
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
        }
        // Waiting fetches get the records that are available.
        self.broker.fetches.purgatory.stop();
        self.subsystems.stop().await
    }
}
