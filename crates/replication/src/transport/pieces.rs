//! Requests that are sent in pieces, so that they need not fit into a frame and do not hold up the others on their connection.
//!
//! A connection carries one such request at a time. Each piece is a request of the kind [`PeerRequestKind::Piece`], and the
//! response to the last one is that of the whole request. Big-endian:
//!
//! | bytes | field |
//! |---|---|
//! | 1 | the kind of the whole request |
//! | 4 | its size |
//! | 4 | the position of this piece in it |
//! | rest | the piece |

use bytes::{Buf, BufMut, Bytes, BytesMut};

use super::frame::{PeerError, PeerRequestKind};
use super::limits::{PIECE_BYTES, PIECED_REQUEST_BYTES_MAX};

const HEAD_BYTES: usize = 9;

/// The bodies of the pieces of a request, which has at most [`PIECED_REQUEST_BYTES_MAX`].
pub(super) fn split(kind: PeerRequestKind, body: Vec<Bytes>) -> Vec<Vec<Bytes>> {
    let size: usize = body.iter().map(Bytes::len).sum();
    assert!(size <= PIECED_REQUEST_BYTES_MAX, "the caller checks that");
    let mut pieces = Vec::new();
    let mut position = 0;
    for mut part in body {
        while !part.is_empty() {
            let piece = part.split_to(part.len().min(PIECE_BYTES));
            let mut head = BytesMut::with_capacity(HEAD_BYTES);
            head.put_u8(kind as u8);
            head.put_uint(size as u64, 4);
            head.put_uint(position, 4);
            position += piece.len() as u64;
            pieces.push(vec![head.freeze(), piece]);
        }
    }
    pieces
}

/// The pieces that a connection has received of its current request.
#[derive(Default)]
pub(super) struct ReceivedPieces(Vec<u8>);

impl ReceivedPieces {
    /// Returns the whole request if this was its last piece.
    pub(super) fn add(
        &mut self,
        mut piece: Bytes,
    ) -> Result<Option<(PeerRequestKind, Bytes)>, PeerError> {
        let mut received = std::mem::take(&mut self.0);
        if piece.len() < HEAD_BYTES {
            return Err(PeerError::Malformed);
        }
        let kind = PeerRequestKind::from_code(piece.get_u8()).ok_or(PeerError::Malformed)?;
        let size = piece.get_u32() as usize;
        let position = piece.get_u32() as usize;
        if position == 0 {
            received = Vec::new();
        }
        // The earlier pieces may have gone to a connection that has broken since.
        let fits = position == received.len() && position + piece.len() <= size;
        if !fits || size > PIECED_REQUEST_BYTES_MAX {
            return Err(PeerError::Malformed);
        }
        received.extend_from_slice(&piece);
        if received.len() == size {
            return Ok(Some((kind, received.into())));
        }
        self.0 = received;
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KIND: PeerRequestKind = PeerRequestKind::Snapshot;

    fn pieces_of(parts: &[Vec<u8>]) -> Vec<Bytes> {
        let pieces = split(KIND, parts.iter().cloned().map(Bytes::from).collect());
        pieces.into_iter().map(|it| it.concat().into()).collect()
    }

    #[test]
    fn the_pieces_give_the_request_also_after_an_abandoned_one() {
        let parts = [vec![1; 10], Vec::new(), vec![2; 2 * PIECE_BYTES + 1]];
        let mut pieces = pieces_of(&parts);
        assert_eq!(pieces.len(), 4);
        let last = pieces.pop().unwrap();
        let mut received = ReceivedPieces::default();
        for piece in pieces[..2].iter().chain(&pieces) {
            assert_eq!(received.add(piece.clone()), Ok(None));
        }
        assert!(received.add(last) == Ok(Some((KIND, parts.concat().into()))));
    }

    #[test]
    fn a_piece_without_its_predecessors_or_its_head_is_rejected() {
        let pieces = pieces_of(&[vec![1; 10], vec![2; 10]]);
        for piece in [pieces[1].clone(), pieces[0].slice(..HEAD_BYTES - 1)] {
            let added = ReceivedPieces::default().add(piece);
            assert_eq!(added, Err(PeerError::Malformed));
        }
    }
}
