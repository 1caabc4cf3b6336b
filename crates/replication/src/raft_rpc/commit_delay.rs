//! Holds back append requests that only carry a new commit index, because entries that follow carry it as well.

use std::pin::pin;
use std::time::Duration;

use futures::{Stream, StreamExt, stream};
use openraft::raft::AppendEntriesRequest;
use tokio::time::sleep;

use crate::type_config::TypeConfig;

/// How long a new commit index waits for entries.
pub(super) const COMMIT_DELAY: Duration = Duration::from_millis(5);

/// The first request of a stream determines what the peer has, and is not held back.
pub(super) fn delay_commits<S>(
    input: S,
) -> impl Stream<Item = AppendEntriesRequest<TypeConfig>> + Send
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Unpin + Send,
{
    let state = (input.fuse(), true);
    stream::unfold(state, async |(mut input, is_first)| {
        let mut request = input.next().await?;
        if !is_first {
            let mut due = pin!(sleep(COMMIT_DELAY));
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
        Some((request, (input, false)))
    })
}
