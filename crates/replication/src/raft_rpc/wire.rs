//! The bodies of Raft requests and responses, big-endian; `?` is a byte 0 or 1 that tells whether the
//! following field is present.
//!
//! | what | bytes |
//! |---|---|
//! | vote | 4 term, 4 node voted for, 1 whether it is known to lead |
//! | id | 4 term, 8 index |
//! | append request | vote, ? id before the first entry, ? id committed, then the entries' frames as in the log, one after the other |
//! | append response | 0 success; or 2: the logs conflict; or 3, a higher vote. Then the byte 1, without which a leader of release 0.3.0 sends long gaps in pieces |
//! | vote or pre-vote request | vote, ? id of the candidate's last entry, 1 whether it is a leadership transfer |
//! | vote response | vote, 1 whether granted, ? id of the voter's last entry |
//! | snapshot request | vote, the segment boundary as stored in the log directory |
//! | snapshot response | vote |
//! | transfer request | vote of the leader, 4 successor, ? id of the last entry |
//! | frames request | 8 index of the first |
//! | frames response | frames as in the log, one after the other |
//! | transfer response | 0 success; or 1, expected vote, actual vote; or 2, ? expected id, ? actual id |

use bytes::{Buf, BufMut, Bytes, BytesMut};
use openraft::entry::RaftEntry;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderError,
    TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::vote::RaftVote;
use ottla_protocol::LeaderEpoch;
use ottla_protocol::records::Batch;
use ottla_storage::{CheckedFrame, Frame, LogIndex, RaftOnly, SegmentSnapshot};

use crate::codec::decode_membership;
use crate::entry::{LogEntry, Payload};
use crate::gaps::{gap_entries, merge_gap_entries};
use crate::type_config::TypeConfig;
use crate::types::{LeaderId, RaftLogId, RaftNodeId, Term, Vote, next_index_after, to_raft_log_id};

/// Payloads up to this size are copied: sending them as separate slices would cost more.
const COPIED_BYTES_MAX: usize = 512;

/// The size of an append request without its frames, if both IDs are present.
pub(crate) const APPEND_HEAD_BYTES: usize = 9 + 2 * 13;

/// No group has so many elections. After accepting such a term from a peer, a broker would soon run out of
/// terms.
const TERMS_MAX: i32 = i32::MAX / 2;

/// No log has so many entries.
const INDEXES_MAX: u64 = u64::MAX / 2;

/// A malformed or corrupt message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a message between brokers is malformed or corrupt")]
pub(crate) struct MalformedMessage;

impl From<bytes::TryGetError> for MalformedMessage {
    fn from(_: bytes::TryGetError) -> MalformedMessage {
        MalformedMessage
    }
}

type DecodeResult<T> = Result<T, MalformedMessage>;

/// The response to an append request. The leader knows which entries it refers to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AppendResponse {
    /// The follower has all entries of the request.
    Success,
    /// The follower does not have the entry that precedes them.
    Conflict,
    HigherVote(Vote),
}

impl From<AppendResult<TypeConfig>> for AppendResponse {
    fn from(result: AppendResult<TypeConfig>) -> AppendResponse {
        match result {
            Ok(_) => AppendResponse::Success,
            Err(AppendError::Conflict { .. }) => AppendResponse::Conflict,
            Err(AppendError::HigherVote(vote)) => AppendResponse::HigherVote(vote),
        }
    }
}

/// A vote or pre-vote request, as brokers send it to each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PeerVoteRequest {
    pub(crate) vote: Vote,
    pub(crate) last_log_id: Option<RaftLogId>,
    /// The voter may vote although the leader's lease has not expired, as in a leadership transfer.
    pub(crate) overrides_lease: bool,
}

impl From<VoteRequest<TypeConfig>> for PeerVoteRequest {
    fn from(request: VoteRequest<TypeConfig>) -> PeerVoteRequest {
        PeerVoteRequest {
            vote: request.vote,
            last_log_id: request.last_log_id,
            overrides_lease: request.leadership_transfer_from.is_some(),
        }
    }
}

/// The body of a request that is being encoded.
#[derive(Default)]
pub(crate) struct RequestBody {
    parts: Vec<Bytes>,
    /// What follows the parts.
    pub(crate) small: BytesMut,
}

impl RequestBody {
    pub(crate) fn put_append_head(
        &mut self,
        vote: &Vote,
        previous: Option<&RaftLogId>,
        committed: Option<&RaftLogId>,
    ) {
        self.small.reserve(128);
        put_vote(&mut self.small, vote);
        put_id(&mut self.small, previous);
        put_id(&mut self.small, committed);
    }

    pub(crate) fn put_frame(&mut self, Frame { header, payload }: Frame) {
        self.small.put_slice(&header.encode());
        if payload.len() <= COPIED_BYTES_MAX {
            self.small.put_slice(&payload);
        } else {
            self.parts.extend([self.small.split().freeze(), payload]);
        }
    }

    pub(crate) fn finish(mut self) -> Vec<Bytes> {
        if !self.small.is_empty() {
            self.parts.push(self.small.freeze());
        }
        self.parts
    }
}

/// # Panics
/// An entry does not contain its whole frame.
pub(super) fn encode_append_request(request: AppendEntriesRequest<TypeConfig>) -> Vec<Bytes> {
    let mut body = RequestBody::default();
    body.put_append_head(
        &request.vote,
        request.prev_log_id.as_ref(),
        request.leader_commit.as_ref(),
    );
    for entry in merge_gap_entries(request.entries) {
        let id = entry.id();
        body.put_frame(match entry.payload {
            Payload::Frame(frame) => frame,
            Payload::Gap(part) => Frame::gap(id, part.indexes, part.offsets),
            _ => unreachable!("entries for followers are read whole"),
        });
    }
    body.finish()
}

/// Checks every frame, so that no corrupt data reaches a log.
pub(crate) fn decode_append_request(
    mut from: Bytes,
) -> DecodeResult<AppendEntriesRequest<TypeConfig>> {
    let vote = get_vote(&mut from)?;
    let prev_log_id = get_id(&mut from)?;
    let leader_commit = get_id(&mut from)?;
    let first = next_index_after(prev_log_id.as_ref());
    let mut entries = Vec::new();
    for frame in decode_frames(first, from)? {
        if frame.raft_only() != Some(RaftOnly::Gap) {
            entries.push(LogEntry::new(
                to_raft_log_id(frame.id()),
                Payload::Received(frame),
            ));
            continue;
        }
        let (id, offsets) = (frame.id(), frame.offsets());
        let indexes = (frame.next_index() - id.index) as u32;
        entries.extend(gap_entries(id, indexes, offsets, frame.next_index()));
    }
    Ok(AppendEntriesRequest {
        vote,
        prev_log_id,
        entries,
        leader_commit,
    })
}

/// Consecutive frames, as in the log.
pub(crate) fn encode_frames(frames: &[Frame]) -> Bytes {
    let mut to = BytesMut::with_capacity(frames.iter().map(Frame::size_bytes).sum());
    for Frame { header, payload } in frames {
        to.put_slice(&header.encode());
        to.put_slice(payload);
    }
    to.freeze()
}

/// Checks every frame; `first` is the index of the first.
pub(crate) fn decode_frames(first: LogIndex, mut from: Bytes) -> DecodeResult<Vec<CheckedFrame>> {
    let mut frames = Vec::new();
    let mut index = first;
    while !from.is_empty() {
        let batch = Batch::split_from(&mut from).map_err(|_| MalformedMessage)?;
        let frame = CheckedFrame::check(index, batch.into()).map_err(|_| MalformedMessage)?;
        index = frame.next_index();
        if let Some(RaftOnly::Membership(members)) = frame.raft_only() {
            decode_membership(&members).map_err(|_| MalformedMessage)?;
        }
        frames.push(frame);
    }
    Ok(frames)
}

pub(super) fn encode_append_response(response: &AppendResponse) -> Bytes {
    let mut to = BytesMut::with_capacity(16);
    match response {
        AppendResponse::Success => to.put_u8(0),
        AppendResponse::Conflict => to.put_u8(2),
        AppendResponse::HigherVote(vote) => {
            to.put_u8(3);
            put_vote(&mut to, vote);
        }
    }
    to.put_u8(u8::from(true));
    to.freeze()
}

pub(super) fn decode_append_response(mut from: Bytes) -> DecodeResult<AppendResponse> {
    Ok(match from.try_get_u8()? {
        0 => AppendResponse::Success,
        2 => AppendResponse::Conflict,
        3 => AppendResponse::HigherVote(get_vote(&mut from)?),
        _ => return Err(MalformedMessage),
    })
}

pub(super) fn encode_vote_request(request: &PeerVoteRequest) -> Bytes {
    let mut to = BytesMut::with_capacity(23);
    put_vote(&mut to, &request.vote);
    put_id(&mut to, request.last_log_id.as_ref());
    to.put_u8(u8::from(request.overrides_lease));
    to.freeze()
}

pub(super) fn decode_vote_request(mut from: Bytes) -> DecodeResult<PeerVoteRequest> {
    Ok(PeerVoteRequest {
        vote: get_vote(&mut from)?,
        last_log_id: get_id(&mut from)?,
        overrides_lease: get_bool(&mut from)?,
    })
}

pub(super) fn encode_vote_response(response: &VoteResponse<TypeConfig>) -> Bytes {
    let mut to = BytesMut::with_capacity(23);
    put_vote(&mut to, &response.vote);
    to.put_u8(u8::from(response.vote_granted));
    put_id(&mut to, response.last_log_id.as_ref());
    to.freeze()
}

pub(super) fn decode_vote_response(mut from: Bytes) -> DecodeResult<VoteResponse<TypeConfig>> {
    let vote = get_vote(&mut from)?;
    let granted = get_bool(&mut from)?;
    Ok(VoteResponse::new(vote, get_id(&mut from)?, granted))
}

pub(super) fn encode_snapshot_request(vote: &Vote, boundary: &SegmentSnapshot) -> Vec<Bytes> {
    vec![encode_vote(vote), boundary.encode()]
}

pub(super) fn decode_snapshot_request(mut from: Bytes) -> DecodeResult<(Vote, SegmentSnapshot)> {
    let vote = get_vote(&mut from)?;
    let boundary = SegmentSnapshot::decode(&from).map_err(|_| MalformedMessage)?;
    Ok((vote, boundary))
}

fn encode_vote(vote: &Vote) -> Bytes {
    let mut to = BytesMut::with_capacity(9);
    put_vote(&mut to, vote);
    to.freeze()
}

pub(super) fn encode_snapshot_response(response: &SnapshotResponse<TypeConfig>) -> Bytes {
    encode_vote(&response.vote)
}

pub(super) fn decode_snapshot_response(
    mut from: Bytes,
) -> DecodeResult<SnapshotResponse<TypeConfig>> {
    Ok(SnapshotResponse::new(get_vote(&mut from)?))
}

pub(super) fn encode_transfer_request(request: &TransferLeaderRequest<TypeConfig>) -> Bytes {
    let mut to = BytesMut::with_capacity(26);
    put_vote(&mut to, request.from_leader());
    to.put_i32(request.to_node_id().0);
    put_id(&mut to, request.last_log_id());
    to.freeze()
}

pub(super) fn decode_transfer_request(
    mut from: Bytes,
) -> DecodeResult<TransferLeaderRequest<TypeConfig>> {
    let vote = get_vote(&mut from)?;
    let successor = RaftNodeId(from.try_get_i32()?);
    Ok(TransferLeaderRequest::new(
        vote,
        successor,
        get_id(&mut from)?,
    ))
}

pub(super) fn encode_transfer_response(response: &TransferLeaderResponse<TypeConfig>) -> Bytes {
    let mut to = BytesMut::with_capacity(27);
    match response {
        Ok(()) => to.put_u8(0),
        Err(TransferLeaderError::VoteChanged { expected, actual }) => {
            to.put_u8(1);
            put_vote(&mut to, expected);
            put_vote(&mut to, actual);
        }
        Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
            to.put_u8(2);
            put_id(&mut to, expected.as_ref());
            put_id(&mut to, actual.as_ref());
        }
    }
    to.freeze()
}

pub(super) fn decode_transfer_response(
    mut from: Bytes,
) -> DecodeResult<TransferLeaderResponse<TypeConfig>> {
    Ok(match from.try_get_u8()? {
        0 => Ok(()),
        1 => Err(TransferLeaderError::VoteChanged {
            expected: get_vote(&mut from)?,
            actual: get_vote(&mut from)?,
        }),
        2 => Err(TransferLeaderError::LogNotFlushed {
            expected: get_id(&mut from)?,
            actual: get_id(&mut from)?,
        }),
        _ => return Err(MalformedMessage),
    })
}

fn put_vote(to: &mut BytesMut, vote: &Vote) {
    to.put_i32(vote.leader_id().term.0.0);
    to.put_i32(vote.leader_id().voted_for.0);
    to.put_u8(u8::from(vote.is_committed()));
}

fn get_vote(from: &mut Bytes) -> DecodeResult<Vote> {
    let term = from.try_get_i32()?;
    if !(0..TERMS_MAX).contains(&term) {
        return Err(MalformedMessage);
    }
    let leader_id = LeaderId {
        term: Term(LeaderEpoch(term)),
        voted_for: RaftNodeId(from.try_get_i32()?),
    };
    Ok(Vote::from_leader_id(leader_id, get_bool(from)?))
}

fn put_id(to: &mut BytesMut, id: Option<&RaftLogId>) {
    to.put_u8(u8::from(id.is_some()));
    if let Some(id) = id {
        to.put_i32(id.leader_id.term.0.0);
        to.put_u64(id.index);
    }
}

fn get_id(from: &mut Bytes) -> DecodeResult<Option<RaftLogId>> {
    if !get_bool(from)? {
        return Ok(None);
    }
    let (term, index) = (from.try_get_i32()?, LogIndex(from.try_get_u64()?));
    // The frames that follow must not overflow the index, even if they are long gaps.
    if index.0 > INDEXES_MAX {
        return Err(MalformedMessage);
    }
    Ok(Some(to_raft_log_id(ottla_storage::LogId {
        term: LeaderEpoch(term),
        index,
    })))
}

fn get_bool(from: &mut Bytes) -> DecodeResult<bool> {
    match from.try_get_u8()? {
        0 => Ok(false),
        1 => Ok(true),
        _ => Err(MalformedMessage),
    }
}

#[cfg(test)]
mod tests {
    use openraft::entry::RaftPayload;
    use ottla_protocol::Offset;
    use ottla_protocol::records::{BatchBuilder, Compression};
    use ottla_storage::LogId;
    use proptest::prelude::*;

    use super::*;
    use crate::codec::encode_membership;
    use crate::types::Membership;

    fn whole(parts: Vec<Bytes>) -> Bytes {
        parts.concat().into()
    }

    fn vote(term: i32, committed: bool) -> Vote {
        let leader_id = LeaderId {
            term: Term(LeaderEpoch(term)),
            voted_for: RaftNodeId(2),
        };
        Vote::from_leader_id(leader_id, committed)
    }

    fn id(term: i32, index: u64) -> RaftLogId {
        to_raft_log_id(LogId {
            term: LeaderEpoch(term),
            index: LogIndex(index),
        })
    }

    fn batch_frame(term: i32, base_offset: i64, value_bytes: usize) -> Frame {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.push(7, None, Some(&vec![b'v'; value_bytes]), &[]);
        let mut frame = Frame::from(builder.build().unwrap());
        frame.header.base_offset = Offset(base_offset);
        frame.header.partition_leader_epoch = LeaderEpoch(term);
        frame
    }

    fn request(frames: Vec<Frame>) -> AppendEntriesRequest<TypeConfig> {
        let entries = frames.into_iter().zip(8..).map(|(frame, index)| {
            let id = id(frame.header.partition_leader_epoch.0, index);
            LogEntry::new(id, Payload::Frame(frame))
        });
        AppendEntriesRequest {
            vote: vote(5, true),
            prev_log_id: Some(id(3, 7)),
            entries: entries.collect(),
            leader_commit: None,
        }
    }

    fn members() -> Membership {
        let voters = [1, 2, 3].map(RaftNodeId).into();
        Membership::new_with_defaults(vec![voters], [])
    }

    fn frames() -> Vec<Frame> {
        let at = LogId {
            term: LeaderEpoch(5),
            index: LogIndex(9),
        };
        let membership = RaftOnly::Membership(encode_membership(&members()));
        vec![
            batch_frame(5, 100, 10),
            Frame::raft_only(at, Offset(101), &membership),
            batch_frame(5, 101, COPIED_BYTES_MAX),
            batch_frame(5, 102, 3),
        ]
    }

    #[test]
    fn entries_arrive_as_they_are_in_the_log() {
        let frames = frames();
        let bytes = whole(encode_append_request(request(frames.clone())));
        let read = decode_append_request(bytes).unwrap();
        assert_eq!(read.vote, vote(5, true));
        assert_eq!(
            (read.prev_log_id, read.leader_commit),
            (Some(id(3, 7)), None)
        );
        assert_eq!(read.entries.len(), frames.len());
        for ((entry, frame), index) in read.entries.into_iter().zip(frames).zip(8..) {
            assert_eq!(
                entry.id(),
                LogId {
                    term: LeaderEpoch(5),
                    index: LogIndex(index)
                }
            );
            let is_membership = index == 9;
            assert_eq!(entry.payload.get_membership(), is_membership.then(members));
            let Payload::Received(received) = entry.payload else {
                panic!("{:?}", entry.payload)
            };
            assert_eq!(
                received,
                CheckedFrame::check(LogIndex(index), frame).unwrap()
            );
        }
    }

    #[test]
    fn a_flipped_bit_in_an_entry_is_rejected() {
        let bytes = whole(encode_append_request(request(frames())));
        // Base offset and epoch are checked against the log, which determines what they must be.
        let first = 9 + 13 + 1;
        let unguarded = [0..8, 12..16].map(|part| first + part.start..first + part.end);
        for at in first..first + 61 + 10 {
            let mut damaged = bytes.to_vec();
            damaged[at] ^= 4;
            let rejected = decode_append_request(damaged.into()).is_err();
            let guarded = !unguarded.iter().any(|part| part.contains(&at));
            assert!(rejected || !guarded, "byte {at}");
        }
    }

    #[test]
    fn small_messages_round_trip() {
        for response in [
            AppendResponse::Success,
            AppendResponse::Conflict,
            AppendResponse::HigherVote(vote(9, false)),
        ] {
            assert_eq!(
                decode_append_response(encode_append_response(&response)),
                Ok(response)
            );
        }
        let asked = PeerVoteRequest {
            vote: vote(4, false),
            last_log_id: Some(id(3, 1)),
            overrides_lease: true,
        };
        let read = decode_vote_request(encode_vote_request(&asked));
        assert_eq!(read, Ok(asked));
        let voted = VoteResponse::new(vote(4, false), None, true);
        assert_eq!(
            decode_vote_response(encode_vote_response(&voted)),
            Ok(voted)
        );
        let transfer = TransferLeaderRequest::new(vote(4, true), RaftNodeId(3), Some(id(4, 9)));
        let read = decode_transfer_request(encode_transfer_request(&transfer));
        assert_eq!(read, Ok(transfer));
        for response in [
            Ok(()),
            Err(TransferLeaderError::VoteChanged {
                expected: vote(1, true),
                actual: vote(2, false),
            }),
            Err(TransferLeaderError::LogNotFlushed {
                expected: Some(id(1, 1)),
                actual: None,
            }),
        ] {
            let read = decode_transfer_response(encode_transfer_response(&response));
            assert_eq!(read, Ok(response));
        }
        let boundary = SegmentSnapshot {
            next_offset: Offset(17),
            ..SegmentSnapshot::default()
        };
        let read =
            decode_snapshot_request(whole(encode_snapshot_request(&vote(3, true), &boundary)));
        assert_eq!(read, Ok((vote(3, true), boundary)));
    }

    proptest! {
        #[test]
        fn decoding_never_panics(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            let bytes = Bytes::from(bytes);
            let _ = decode_append_request(bytes.clone());
            let _ = decode_frames(LogIndex(7), bytes.clone());
            let _ = decode_append_response(bytes.clone());
            let _ = decode_vote_request(bytes.clone());
            let _ = decode_vote_response(bytes.clone());
            let _ = decode_snapshot_request(bytes.clone());
            let _ = decode_snapshot_response(bytes.clone());
            let _ = decode_transfer_request(bytes.clone());
            let _ = decode_transfer_response(bytes);
        }
    }
}
