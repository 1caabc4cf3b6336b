//! Append requests that cannot be sent whole: an entry is unreadable, or the follower is too old for a long gap.
//!
//! Such a request is shortened, perhaps to a heartbeat, and ends its stream. openraft then starts another stream after
//! the last entry that the follower has acknowledged.

use std::sync::Arc;
use std::task::{Poll, ready};

use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;

use super::wire;
use crate::entry::{LogEntry, Payload};
use crate::gaps::{GapEntry, end_of, gap_entries};
use crate::type_config::TypeConfig;

/// Releases up to 0.2.0 make an entry for each index of a gap, and reject a request that covers more indexes than this.
const OLD_INDEXES_MAX: u64 = 16 << 10;

/// Whether a follower accepts requests that cover any number of indexes, if that is known. Clones share the value.
#[derive(Clone, Default)]
pub(super) struct FollowerLimit(Arc<Mutex<Option<bool>>>);

impl FollowerLimit {
    pub(super) fn learn_from(&self, append_response: &Bytes) {
        *self.0.lock() = Some(wire::accepts_long_requests(append_response.clone()));
    }

    /// To be called after an error, because the follower may come back as another release.
    pub(super) fn forget(&self) {
        *self.0.lock() = None;
    }
}

/// The requests up to and including the first one that has to be shortened.
pub(super) fn shorten_requests<S>(
    mut input: S,
    limit: &FollowerLimit,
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
        if let Some(request) = &mut next {
            has_ended = shorten(&mut request.entries, *limit.0.lock());
        }
        Poll::Ready(next)
    })
}

/// Removes what cannot be sent. Returns whether there was any.
fn shorten(entries: &mut Vec<LogEntry>, accepts_long_requests: Option<bool>) -> bool {
    let (Some(first), Some(last)) = (entries.first(), entries.last()) else {
        return false;
    };
    if matches!(first.payload, Payload::Unreadable) {
        entries.clear();
        return true;
    }
    let old_end = first.id().index + OLD_INDEXES_MAX;
    if end_of(last) <= old_end {
        return false;
    }
    // The follower must not acknowledge more than openraft has asked for.
    let asked_end = last.id().index.next();
    match accepts_long_requests {
        Some(true) => return false,
        // The response will tell.
        None => entries.clear(),
        Some(false) => {
            entries.retain(|it| it.id().index < old_end);
            if let Some(last) = entries.last()
                && let Payload::Gap(GapEntry { offsets, .. }) = &last.payload
            {
                let indexes = (end_of(last).min(old_end) - last.id().index) as u32;
                let clipped = gap_entries(last.id(), indexes, offsets.clone(), asked_end);
                entries.splice(entries.len() - 1.., clipped);
            }
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use openraft::entry::RaftEntry;
    use ottla_protocol::{LeaderEpoch, Offset};
    use ottla_storage::{LogId, LogIndex};

    use super::*;
    use crate::raft_rpc::wire::{AppendResponse, encode_append_response};
    use crate::types::{RaftNodeId, Term, Vote, to_raft_log_id};

    const OLD: u64 = OLD_INDEXES_MAX;

    fn id(index: u64) -> LogId {
        LogId {
            term: LeaderEpoch(1),
            index: LogIndex(index),
        }
    }

    fn entry(index: u64, payload: Payload) -> LogEntry {
        LogEntry::new(to_raft_log_id(id(index)), payload)
    }

    /// A blank entry, and a gap up to `gap_end`, as they are read for the indexes below `end`.
    fn entries(gap_end: u64, end: u64) -> Vec<LogEntry> {
        let gap = gap_entries(
            id(1),
            gap_end as u32 - 1,
            Offset(0)..Offset(7),
            LogIndex(end),
        );
        [entry(0, Payload::Blank)].into_iter().chain(gap).collect()
    }

    /// `expected`: if the request is shortened, the indexes that each of its entries covers.
    fn check(mut entries: Vec<LogEntry>, accepts: Option<bool>, expected: Option<&[(u64, u64)]>) {
        let is_shortened = shorten(&mut entries, accepts);
        let spans = Vec::from_iter(entries.iter().map(|it| (it.id().index.0, end_of(it).0)));
        assert_eq!(is_shortened.then_some(&spans[..]), expected);
    }

    #[test]
    fn a_long_request_is_sent_whole_only_to_a_follower_that_accepts_it() {
        for accepts in [None, Some(false), Some(true)] {
            check(entries(OLD, OLD), accepts, None);
        }
        check(entries(OLD + 1, OLD + 1), Some(true), None);
        check(entries(OLD + 1, OLD + 1), None, Some(&[]));
        for end in [OLD + 1, OLD + 2, 1 << 30] {
            let expected = [(0, 1), (1, OLD - 1), (OLD - 1, OLD)];
            check(entries(end, end), Some(false), Some(&expected));
        }
    }

    #[test]
    fn a_shortened_probe_keeps_its_last_entry() {
        let expected = [(0, 1), (1, 7), (7, OLD)];
        check(entries(1 << 30, 8), Some(false), Some(&expected));
    }

    #[test]
    fn a_response_tells_whether_the_follower_accepts_long_requests() {
        let limit = FollowerLimit::default();
        for response in [AppendResponse::Success, AppendResponse::Conflict] {
            let new = encode_append_response(&response);
            for (body, expected) in [(new.slice(..1), false), (new, true)] {
                limit.learn_from(&body);
                assert_eq!(*limit.0.lock(), Some(expected));
                assert_eq!(wire::decode_append_response(body), Ok(response));
            }
        }
        limit.forget();
        assert_eq!(*limit.0.lock(), None);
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
        let limit = FollowerLimit::default();
        let sent = shorten_requests(input, &limit).map(|it| it.entries.len());
        assert_eq!(sent.collect::<Vec<_>>().await, [1, 0]);
    }
}
