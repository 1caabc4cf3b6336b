//! The encoding of requests and responses after the handshake. Both are frames of
//! [`ottla_protocol::frame`], big-endian:
//!
//! | bytes | request | | bytes | response |
//! |---|---|---|---|---|
//! | 8 | request id, unique on its connection | | 8 | id of the request |
//! | 1 | [`PeerRequestKind`] | | 1 | 0 for success; else a [`PeerError`] |
//! | 8 | Raft group, or 0 | | rest | body, if successful |
//! | rest | body | | | |

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ottla_protocol::frame::SIZE_BYTES;

use super::limits::PROBE_BYTES;

const REQUEST_HEAD: usize = 8 + 1 + 8;
const REPLY_HEAD: usize = 8 + 1;
/// The most that a request or response is longer than its body.
pub(super) const HEAD_BYTES_MAX: usize = SIZE_BYTES + REQUEST_HEAD;

/// The type of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PeerRequestKind {
    /// Append entries to the group's log.
    Append,
    Vote,
    /// Ask whether the peer would vote for a candidate.
    PreVote,
    /// Install a snapshot: the group's log starts at this segment boundary.
    Snapshot,
    /// Take over as the group's leader.
    TransferLeader,
    /// A heartbeat, with the groups that the sender leads.
    Heartbeat,
    /// A request about the cluster's metadata.
    Metadata,
    /// Transfer this group's leadership to another broker.
    StartTransfer,
    /// Ask for replication quota to send to this group's replica, which is not in sync.
    Quota,
    /// Read committed frames of the group's log from this index on.
    FetchFrames,
    /// A request about transactions.
    Transactions,
    /// Ask up to which offset the peer's log of the group is compacted.
    CompactedOffset,
    /// A request about share groups.
    Share,
    /// Ask where the group's log begins and for its remote list, or for its last stable offset.
    Outline,
    /// Append entries to the logs of many groups. Only a peer whose handshake says so understands this.
    AppendBundle,
    /// A [piece](super::pieces) of another request. The same condition applies.
    Piece,
}

impl PeerRequestKind {
    pub(super) fn from_code(code: u8) -> Option<PeerRequestKind> {
        KINDS.get(usize::from(code)).copied()
    }
}

/// A *probe* is a heartbeat for this group, which tests whether large packets pass. Its body is [`PROBE`], and so is that
/// of the response. Release 0.3.0 rejects it as malformed instead, which proves the same for one direction.
pub(super) const PROBE_GROUP: u64 = 2;
pub(super) static PROBE: [u8; PROBE_BYTES] = [0xff; PROBE_BYTES];

/// Why a request was not carried out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    #[error("the other broker has no replica of this partition")]
    UnknownGroup,
    /// The group exists but has stopped.
    #[error("the other broker's replica of this partition is offline or shutting down")]
    Stopped,
    /// The request is malformed or corrupt.
    #[error("the other broker could not parse the request")]
    Malformed,
    /// The peer does not support requests of this kind.
    #[error(
        "the other broker does not support this request type: it may be running an older version of \
         Ottla"
    )]
    Unsupported,
    /// No new leader is needed: the group's leader is alive.
    #[error("no election is needed, because the partition's leader is still alive")]
    LeaderAlive,
    /// The peer cannot handle the request now: it does not lead, or has too many requests.
    #[error("the other broker is temporarily unable to handle the request")]
    Unavailable,
}

const KINDS: [PeerRequestKind; 16] = [
    PeerRequestKind::Append,
    PeerRequestKind::Vote,
    PeerRequestKind::PreVote,
    PeerRequestKind::Snapshot,
    PeerRequestKind::TransferLeader,
    PeerRequestKind::Heartbeat,
    PeerRequestKind::Metadata,
    PeerRequestKind::StartTransfer,
    PeerRequestKind::Quota,
    PeerRequestKind::FetchFrames,
    PeerRequestKind::Transactions,
    PeerRequestKind::CompactedOffset,
    PeerRequestKind::Share,
    PeerRequestKind::Outline,
    PeerRequestKind::AppendBundle,
    PeerRequestKind::Piece,
];

const ERRORS: [PeerError; 6] = [
    PeerError::UnknownGroup,
    PeerError::Stopped,
    PeerError::Malformed,
    PeerError::Unsupported,
    PeerError::LeaderAlive,
    PeerError::Unavailable,
];

#[derive(Debug, PartialEq, Eq)]
pub(super) struct PeerRequest {
    pub(super) number: u64,
    pub(super) kind: PeerRequestKind,
    pub(super) group: u64,
    pub(super) body: Bytes,
}

impl PeerRequest {
    /// The size field and header of a request whose body has `body_bytes`.
    ///
    /// # Panics
    /// The body is 2 GiB or more.
    pub(super) fn encode_header(
        number: u64,
        kind: PeerRequestKind,
        group: u64,
        body_bytes: usize,
    ) -> Bytes {
        let mut head = BytesMut::with_capacity(SIZE_BYTES + REQUEST_HEAD);
        put_size(&mut head, REQUEST_HEAD + body_bytes);
        head.put_u64(number);
        head.put_u8(kind as u8);
        head.put_u64(group);
        head.freeze()
    }

    /// `None` if it is malformed.
    pub(super) fn decode(mut frame: Bytes) -> Option<PeerRequest> {
        let number = frame.try_get_u64().ok()?;
        let kind = PeerRequestKind::from_code(frame.try_get_u8().ok()?)?;
        let group = frame.try_get_u64().ok()?;
        Some(PeerRequest {
            number,
            kind,
            group,
            body: frame,
        })
    }
}

/// The whole frame of a response except its body.
///
/// # Panics
/// The body is 2 GiB or more.
pub(super) fn encode_response_header(
    number: u64,
    rejection: Option<PeerError>,
    body_bytes: usize,
) -> Bytes {
    let mut head = BytesMut::with_capacity(SIZE_BYTES + REPLY_HEAD);
    put_size(&mut head, REPLY_HEAD + body_bytes);
    head.put_u64(number);
    head.put_u8(rejection.map_or(0, |rejection| rejection as u8 + 1));
    head.freeze()
}

/// The request id and the result; `None` if it is malformed.
pub(super) fn decode_response(mut frame: Bytes) -> Option<(u64, Result<Bytes, PeerError>)> {
    let number = frame.try_get_u64().ok()?;
    let response = match frame.try_get_u8().ok()? {
        0 => Ok(frame),
        code => Err(*ERRORS.get(usize::from(code) - 1)?),
    };
    Some((number, response))
}

fn put_size(to: &mut BytesMut, size: usize) {
    to.put_i32(i32::try_from(size).expect("a body is smaller than a segment"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_of_every_kind_round_trip() {
        for kind in KINDS {
            let mut frame = PeerRequest::encode_header(7, kind, 9, 3).to_vec();
            frame.extend_from_slice(b"abc");
            assert_eq!(frame.len() - SIZE_BYTES, frame[3] as usize);
            let request = PeerRequest::decode(Bytes::from(frame).slice(SIZE_BYTES..)).unwrap();
            let body = Bytes::from_static(b"abc");
            let (number, group) = (7, 9);
            assert_eq!(
                request,
                PeerRequest {
                    number,
                    kind,
                    group,
                    body
                }
            );
        }
    }

    #[test]
    fn responses_and_errors_round_trip() {
        for rejection in ERRORS {
            let frame = encode_response_header(5, Some(rejection), 0).slice(SIZE_BYTES..);
            assert_eq!(decode_response(frame), Some((5, Err(rejection))));
        }
        let mut frame = encode_response_header(6, None, 2).to_vec();
        frame.extend_from_slice(b"ok");
        let frame = Bytes::from(frame).slice(SIZE_BYTES..);
        assert_eq!(
            decode_response(frame),
            Some((6, Ok(Bytes::from_static(b"ok"))))
        );
    }

    #[test]
    fn truncated_or_unknown_frames_are_rejected() {
        assert_eq!(
            PeerRequest::decode(Bytes::from_static(&[0, 0, 0, 0, 0, 0, 0, 1])),
            None
        );
        assert_eq!(PeerRequest::decode(Bytes::from_static(&[0xff; 17])), None);
        assert_eq!(
            decode_response(Bytes::from_static(&[0, 0, 0, 0, 0, 0, 0, 1, 99])),
            None
        );
        assert_eq!(decode_response(Bytes::new()), None);
    }
}
