//! A bundle: the append requests of many groups for one broker.
//!
//! For each group, the request has the group in 8 bytes, a length in 4, and the body of an append request. The response has
//! one byte for each: 1 if the follower has synced the entries, and 0 if it has not handled the request.

use bytes::{Buf, BufMut, Bytes};
use ottla_storage::{EntryMeta, Frame};

use super::rules::{Leader, Unsent};
use crate::raft_rpc::{APPEND_HEAD_BYTES, RequestBody};
use crate::types::to_raft_log_id;

/// A bundle is larger only if it has a single frame.
const BYTES_MAX: usize = 1 << 20;
const GROUP_HEAD_BYTES: usize = 8 + 4;

#[derive(Default)]
pub(super) struct BundleBuilder {
    body: RequestBody,
    bytes: usize,
    is_full: bool,
}

impl BundleBuilder {
    /// How many more bytes of frames fit.
    pub(super) fn room(&self) -> usize {
        BYTES_MAX.saturating_sub(self.bytes + GROUP_HEAD_BYTES + APPEND_HEAD_BYTES)
    }

    pub(super) fn is_full(&self) -> bool {
        self.is_full || self.room() == 0
    }

    /// Returns `false` if the frames do not fit.
    pub(super) fn add(
        &mut self,
        group: u64,
        leader: Leader,
        unsent: Unsent,
        frames: Vec<(EntryMeta, Frame)>,
    ) -> bool {
        let frame_bytes: usize = frames.iter().map(|it| it.1.size_bytes()).sum();
        if self.bytes > 0 && frame_bytes > self.room() {
            self.is_full = true;
            return false;
        }
        let length = APPEND_HEAD_BYTES + frame_bytes;
        self.bytes += GROUP_HEAD_BYTES + length;
        self.body.small.put_u64(group);
        self.body
            .small
            .put_u32(u32::try_from(length).expect("a frame is smaller than a segment"));
        let [previous, committed] = [unsent.previous, unsent.committed].map(to_raft_log_id);
        self.body
            .put_append_head(&leader.vote(), Some(&previous), Some(&committed));
        frames.into_iter().for_each(|it| self.body.put_frame(it.1));
        true
    }

    pub(super) fn finish(self) -> Vec<Bytes> {
        self.body.finish()
    }
}

/// The groups with the bodies of their requests. Returns `None` if the bundle is malformed.
pub(super) fn split_bundle(mut from: Bytes) -> Option<Vec<(u64, Bytes)>> {
    let mut requests = Vec::new();
    while !from.is_empty() {
        let (group, length) = (from.try_get_u64().ok()?, from.try_get_u32().ok()? as usize);
        requests.push((
            group,
            (length <= from.len()).then(|| from.split_to(length))?,
        ));
    }
    Some(requests)
}

#[cfg(test)]
mod tests {
    use ottla_protocol::{LeaderEpoch, NodeId, Offset};
    use ottla_storage::{LogId, LogIndex, RaftOnly};
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::raft_rpc::decode_append_request;

    const LEADER: Leader = Leader {
        term: LeaderEpoch(4),
        node: NodeId(2),
    };

    fn id(index: u64) -> LogId {
        LogId {
            term: LEADER.term,
            index: LogIndex(index),
        }
    }

    /// Adds the entries after the index `previous`, with this content. The first entry of the log is committed.
    fn add(bundle: &mut BundleBuilder, group: u64, previous: u64, entries: &[RaftOnly]) -> bool {
        let frames = (previous + 1..).zip(entries).map(|(index, entry)| {
            let frame = Frame::raft_only(id(index), Offset(0), entry);
            let meta = EntryMeta::from_frame(LogIndex(index), &frame).unwrap();
            (meta, frame)
        });
        let unsent = Unsent {
            previous: id(previous),
            end: LogIndex(previous + 1 + entries.len() as u64),
            committed: id(0),
        };
        bundle.add(group, LEADER, unsent, frames.collect())
    }

    #[test]
    fn only_the_first_request_may_exceed_the_size_of_a_bundle() {
        let of_size = |bytes| [RaftOnly::Membership(vec![7; bytes].into())];
        let mut bundle = BundleBuilder::default();
        assert!(add(&mut bundle, 1, 0, &of_size(2 * BYTES_MAX)) && bundle.is_full());
        let mut bundle = BundleBuilder::default();
        assert!(add(&mut bundle, 1, 0, &of_size(10)) && !bundle.is_full());
        assert!(!add(&mut bundle, 2, 0, &of_size(BYTES_MAX)) && bundle.is_full());
        let requests = split_bundle(bundle.finish().concat().into()).unwrap();
        assert_eq!(requests.len(), 1);
    }

    proptest! {
        #[test]
        fn a_bundle_splits_into_the_requests_that_were_added(
            added in vec((any::<u64>(), 0..1_000_u64, 0..4_usize), 1..8),
        ) {
            let mut bundle = BundleBuilder::default();
            for (group, previous, count) in &added {
                prop_assert!(add(&mut bundle, *group, *previous, &vec![RaftOnly::Blank; *count]));
            }
            let whole = Bytes::from(bundle.finish().concat());
            prop_assert_eq!(split_bundle(whole.slice(..whole.len() - 1)), None);
            let requests = split_bundle(whole).unwrap();
            prop_assert_eq!(requests.len(), added.len());
            for ((found, body), (group, previous, count)) in requests.into_iter().zip(added) {
                let request = decode_append_request(body).unwrap();
                prop_assert_eq!((found, request.vote), (group, LEADER.vote()));
                prop_assert_eq!(request.prev_log_id, Some(to_raft_log_id(id(previous))));
                prop_assert_eq!(request.leader_commit, Some(to_raft_log_id(id(0))));
                prop_assert_eq!(request.entries.len(), count);
            }
        }

        #[test]
        fn splitting_never_panics(bytes in vec(any::<u8>(), 0..60)) {
            let size = bytes.len();
            let requests = split_bundle(bytes.into()).unwrap_or_default();
            prop_assert!(requests.len() * GROUP_HEAD_BYTES <= size);
        }
    }
}
