//! What passes through openraft: proposals and entries.
//!
//! On the leader, an entry starts as a proposal with its ticket and gets its offset in the log's `append`;
//! on a follower it arrives complete. From then on it is only read back: as a header for the state machine,
//! or complete for followers.

use std::fmt;

use openraft::entry::{RaftEntry, RaftPayload};
use ottla_protocol::records::CheckedBatch;
use ottla_storage::{AppendCondition, CheckedFrame, EntryMeta, Frame, LogId, LogIndex, RaftOnly};

use crate::codec::decode_membership;
use crate::direct::RaftTurn;
use crate::gaps::GapEntry;
use crate::ticket::AppendTicketSender;
use crate::types::{CommittedLeaderId, Membership, RaftLogId, to_log_id};

/// A request to the leader to append something. Dropping it fails its ticket.
#[derive(Debug)]
pub(crate) enum Proposal {
    Batch {
        /// Offset and leader epoch are not assigned yet.
        batch: CheckedBatch,
        /// The batch is rejected unless this holds when it is appended.
        condition: Option<AppendCondition>,
        ticket: AppendTicketSender,
    },
    /// Raises the log start offset, or changes the remote list.
    RaftOnly {
        content: RaftOnly,
        ticket: AppendTicketSender,
    },
    /// A placeholder for an entry that was [appended directly](crate::direct).
    Appended(LogId),
}

impl Proposal {
    /// Keeps appends from bypassing openraft until the ticket is answered.
    pub(crate) fn hold(&mut self, turn: RaftTurn) {
        if let Proposal::Batch { ticket, .. } | Proposal::RaftOnly { ticket, .. } = self {
            ticket.hold(turn);
        }
    }
}

#[derive(Debug)]
pub(crate) enum Payload {
    /// The first entry of a term.
    Blank,
    Membership(Membership),
    /// Proposed on this leader, not appended yet.
    Proposed(Proposal),
    /// Received from the leader, not appended yet.
    Received(CheckedFrame),
    /// A part of a gap, from the leader or for a follower.
    Gap(GapEntry),
    /// Appended: its header, for the state machine.
    Header(EntryMeta),
    /// Appended: the whole frame, for a follower.
    Frame(Frame),
    /// Appended, but not read for a follower, because it cannot be read now or the follower has it. It is never sent.
    Unreadable,
}

#[derive(Debug)]
pub(crate) struct LogEntry {
    leader: CommittedLeaderId,
    index: LogIndex,
    pub(crate) payload: Payload,
}

impl LogEntry {
    /// Whether applying it only raises the high watermark.
    pub(crate) fn is_plain(&self) -> bool {
        match &self.payload {
            Payload::Proposed(proposal) => matches!(proposal, Proposal::Batch { .. }),
            Payload::Received(frame) => frame
                .raft_only()
                .is_none_or(|it| it == RaftOnly::RejectedEntry),
            _ => false,
        }
    }

    /// Its id in the type of the storage layer.
    pub(crate) fn id(&self) -> LogId {
        to_log_id(&RaftLogId::new(self.leader, self.index.0))
    }
}

impl RaftEntry for LogEntry {
    type CommittedLeaderId = CommittedLeaderId;
    type Payload = Payload;

    fn new(id: RaftLogId, payload: Payload) -> LogEntry {
        LogEntry {
            leader: id.leader_id,
            index: LogIndex(id.index),
            payload,
        }
    }

    fn log_id_parts(&self) -> (&CommittedLeaderId, u64) {
        (&self.leader, self.index.0)
    }

    fn get_membership(&self) -> Option<Membership> {
        self.payload.get_membership()
    }
}

impl RaftPayload for Payload {
    type D = Proposal;
    type Membership = Membership;

    fn blank() -> Payload {
        Payload::Blank
    }

    fn with_normal(self, proposal: Proposal) -> Payload {
        Payload::Proposed(proposal)
    }

    fn with_membership(self, membership: Membership) -> Payload {
        Payload::Membership(membership)
    }

    fn get_membership(&self) -> Option<Membership> {
        match self {
            Payload::Membership(membership) => Some(membership.clone()),
            Payload::Received(frame) => membership_in(frame.raft_only()?),
            Payload::Frame(frame) => membership_in(frame.as_raft_only()?.ok()?.1),
            Payload::Blank
            | Payload::Proposed(_)
            | Payload::Gap(_)
            | Payload::Header(_)
            | Payload::Unreadable => None,
        }
    }
}

/// Frames with members are checked when they are read: those that cannot be decoded do not get here.
fn membership_in(private: RaftOnly) -> Option<Membership> {
    match private {
        RaftOnly::Membership(members) => decode_membership(&members).ok(),
        RaftOnly::Blank
        | RaftOnly::LogStart { .. }
        | RaftOnly::RejectedEntry
        | RaftOnly::Gap
        | RaftOnly::Remote(_)
        | RaftOnly::Mirror(_)
        | RaftOnly::ForgetProducers => None,
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Proposal::Batch { batch, .. } => {
                write!(f, "batch of {} bytes", batch.batch().size_bytes())
            }
            Proposal::RaftOnly { content, .. } => write!(f, "{content:?}"),
            Proposal::Appended(id) => write!(f, "placeholder for {id}"),
        }
    }
}

impl fmt::Display for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Payload::Blank => f.write_str("blank"),
            Payload::Membership(membership) => write!(f, "membership {membership}"),
            Payload::Proposed(proposal) => proposal.fmt(f),
            Payload::Received(frame) => write!(f, "frame {}", frame.id()),
            Payload::Gap(part) => write!(f, "gap of offsets {:?}", part.offsets),
            Payload::Header(meta) => write!(f, "header {meta:?}"),
            Payload::Frame(frame) => write!(f, "frame at offset {}", frame.header.base_offset),
            Payload::Unreadable => f.write_str("unreadable"),
        }
    }
}

impl fmt::Display for LogEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}: {}", self.leader, self.index, self.payload)
    }
}
