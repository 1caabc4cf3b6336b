//! Holds back append requests that only carry a new commit index, because entries that follow carry it as well.
//!
//! For a partition with a single write, such a request is about a fifth of the work, and no producer waits for it. It therefore
//! also yields to a backlog of writes. Consumers that fetch from the follower get the records that much later.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt, stream};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{sleep, timeout};

use crate::renewal_limit::RenewalLimits;
use crate::type_config::TypeConfig;

/// How long a new commit index waits for entries.
pub(super) const COMMIT_DELAY: Duration = Duration::from_millis(5);
/// How long it may then wait for the end of a backlog.
pub(super) const BACKLOG_DELAY_MAX: Duration = Duration::from_secs(5);

/// The first request of a stream determines what the peer has, and is not held back. Without `renewals`, a backlog is ignored.
pub(super) fn delay_commits<S>(
    input: S,
    renewals: Option<Arc<RenewalLimits>>,
) -> impl Stream<Item = AppendEntriesRequest<TypeConfig>> + Send
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Unpin + Send,
{
    let state = (input.fuse(), true, renewals);
    stream::unfold(state, async |(mut input, is_first, renewals)| {
        let mut request = input.next().await?;
        if !is_first {
            let mut due = pin!(until_due(renewals.as_deref()));
            while request.entries.is_empty() {
                let newer = tokio::select! {
                    biased;
                    newer = input.next() => newer,
                    () = &mut due => None,
                };
                let Some(newer) = newer else { break };
                request = newer;
            }
        }
        Some((request, (input, false, renewals)))
    })
}

async fn until_due(renewals: Option<&RenewalLimits>) {
    sleep(COMMIT_DELAY).await;
    if let Some(renewals) = renewals.filter(|it| it.has_write_backlog()) {
        // A leader holds this future for each follower, so the rarely used part is boxed to save memory.
        let _ = Box::pin(timeout(BACKLOG_DELAY_MAX, renewals.yield_to_writes())).await;
    }
}
