//! Tells the heartbeat clients of a group why openraft has been asked for a heartbeat.
//!
//! openraft rejects proposals once its lease has expired, although only reads depend on a lease: an entry is committed by
//! the followers' responses to that entry. A partition that is written to less than twice a second would need a round trip
//! before each write. So a heartbeat whose only purpose is to admit proposals is answered locally, for a follower that has
//! the whole log and whose broker is alive. That renews openraft's lease, but not the one that reads rely on
//! ([`LeaseTracker`](crate::lease::LeaseTracker)). If the followers do not take the entries, they no longer have the whole
//! log, and the next heartbeat is sent. To a slow follower it is sent and also answered locally (`raft_rpc/detached.rs`).

use std::sync::atomic::{AtomicU64, Ordering};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HeartbeatPurpose {
    /// Proposals wait until openraft accepts them.
    AdmitProposals,
    /// The followers have to receive it, to confirm the leader or to learn the commit index.
    ReachFollowers,
}

/// How often each purpose was requested. openraft may send one heartbeat for several requests.
#[derive(Debug, Default)]
pub(crate) struct HeartbeatRequests([AtomicU64; 2]);

/// The counts at one client's previous heartbeat.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct SeenRequests([u64; 2]);

impl HeartbeatRequests {
    /// Call this before asking openraft for the heartbeat.
    pub(crate) fn add(&self, purpose: HeartbeatPurpose) {
        self.0[purpose as usize].fetch_add(1, Ordering::AcqRel);
    }

    /// The purpose of a client's next heartbeat. In doubt, it has to reach the follower.
    pub(crate) fn take(&self, seen: &mut SeenRequests) -> HeartbeatPurpose {
        let now = self.0.each_ref().map(|it| it.load(Ordering::Acquire));
        let before = std::mem::replace(&mut seen.0, now);
        let is_new = |purpose: HeartbeatPurpose| now[purpose as usize] != before[purpose as usize];
        if is_new(HeartbeatPurpose::AdmitProposals) && !is_new(HeartbeatPurpose::ReachFollowers) {
            HeartbeatPurpose::AdmitProposals
        } else {
            HeartbeatPurpose::ReachFollowers
        }
    }
}

#[cfg(test)]
mod tests {
    use super::HeartbeatPurpose::{AdmitProposals, ReachFollowers};
    use super::*;

    #[test]
    fn only_a_heartbeat_for_proposals_alone_may_stay_here() {
        let (requests, mut seen) = (HeartbeatRequests::default(), SeenRequests::default());
        for (added, expected) in [
            (&[AdmitProposals][..], AdmitProposals),
            (&[ReachFollowers], ReachFollowers),
            (&[ReachFollowers, AdmitProposals], ReachFollowers),
            // The second heartbeat for the two requests above.
            (&[], ReachFollowers),
            (&[AdmitProposals, AdmitProposals], AdmitProposals),
        ] {
            added.iter().for_each(|it| requests.add(*it));
            assert_eq!(requests.take(&mut seen), expected, "{added:?}");
        }
    }
}
