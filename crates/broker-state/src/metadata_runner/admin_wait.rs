//! Admin requests wait for a controller until their own timeout, because some clients do not retry NOT_CONTROLLER. The
//! broker's own tasks give up sooner, and try again in their next round.

use std::time::Duration;

use futures::future::BoxFuture;
use ottla_metadata::machine::{MetadataInput, MetadataReply};
use ottla_protocol::ErrorCode;
use tokio::time::{Instant, sleep, timeout_at};

use super::handle::{ControllerRoute, MetadataHandle, MetadataResult};
use crate::limits::{ADMIN_REQUEST_TIMEOUT, LEADER_POLL_INTERVAL};

/// The pause doubles up to this, because a controller that cannot write reloads its state after each attempt.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(1);

impl MetadataHandle {
    /// A handle for an admin request with this timeout. Its changes wait for a controller, and then fail with
    /// REQUEST_TIMED_OUT. As in Kafka, a change is sent again if its controller was lost before it responded.
    #[must_use]
    pub fn for_request_within(&self, wait_max: Duration) -> MetadataHandle {
        let mut handle = self.clone();
        handle.deadline = Some(Instant::now() + wait_max);
        handle
    }

    /// The same for an admin request that has no timeout of its own.
    #[must_use]
    pub fn for_request(&self) -> MetadataHandle {
        self.for_request_within(ADMIN_REQUEST_TIMEOUT)
    }
}

impl ControllerRoute {
    /// Repeats a change until a controller decides on it. Boxed, because few changes need it.
    pub(super) fn retry(
        &self,
        input: MetadataInput,
        deadline: Instant,
    ) -> BoxFuture<'_, MetadataResult<MetadataReply>> {
        let decided = async move {
            let mut pause = LEADER_POLL_INTERVAL;
            loop {
                sleep(pause).await;
                pause = RETRY_PAUSE_MAX.min(pause * 2);
                if let Ok(reply) = self.change(&input).await {
                    return reply;
                }
            }
        };
        let decided = timeout_at(deadline, decided);
        Box::pin(async { decided.await.map_err(|_elapsed| ErrorCode::RequestTimedOut) })
    }
}
