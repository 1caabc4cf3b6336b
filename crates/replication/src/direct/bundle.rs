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
