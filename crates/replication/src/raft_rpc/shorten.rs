//! Append requests that cannot be sent, because their first entry is unreadable.
//!
//! Such a request is shortened to a heartbeat, and ends its stream. openraft then starts another stream after
//! the last entry that the follower has acknowledged.

use std::task::{Poll, ready};

use futures::{Stream, StreamExt, stream};
use openraft::raft::AppendEntriesRequest;

use crate::entry::Payload;
use crate::type_config::TypeConfig;

/// The requests up to and including the first one that has to be shortened.
pub(super) fn shorten_requests<S>(
    mut input: S,
) -> impl Stream<Item = AppendEntriesRequest<TypeConfig>> + Unpin + Send
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Unpin + Send,
{
    let mut has_ended = false;
    stream::poll_fn(move |context| {
        if has_ended {
            return Poll::Ready(None);
        }
        let mut next = ready!(input.poll_next_unpin(context));
        if let Some(request) = &mut next
            && let Some(first) = request.entries.first()
            && matches!(first.payload, Payload::Unreadable)
        {
            request.entries.clear();
            has_ended = true;
        }
        Poll::Ready(next)
    })
}

#[cfg(test)]
mod tests {
    use openraft::entry::RaftEntry;
    use ottla_protocol::LeaderEpoch;
    use ottla_storage::{LogId, LogIndex};

    use super::*;
    use crate::entry::LogEntry;
    use crate::types::{RaftNodeId, Term, Vote, to_raft_log_id};

    fn id(index: u64) -> LogId {
        LogId {
            term: LeaderEpoch(1),
            index: LogIndex(index),
        }
    }

    fn entry(index: u64, payload: Payload) -> LogEntry {
        LogEntry::new(to_raft_log_id(id(index)), payload)
    }

    #[tokio::test]
    async fn an_unreadable_entry_becomes_a_heartbeat_and_ends_the_stream() {
        let request = |entry| AppendEntriesRequest {
            vote: Vote::new_committed(Term(LeaderEpoch(1)), RaftNodeId(1)),
            prev_log_id: None,
            entries: vec![entry],
            leader_commit: None,
        };
        let entries = [entry(0, Payload::Blank), entry(1, Payload::Unreadable)];
        let input = stream::iter(entries.map(request)).chain(stream::pending());
        let sent = shorten_requests(input).map(|it| it.entries.len());
        assert_eq!(sent.collect::<Vec<_>>().await, [1, 0]);
    }
}
