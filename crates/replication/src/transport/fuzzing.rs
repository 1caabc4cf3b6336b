//! The decoders of this module, for [fuzzing](crate::fuzzing).

use bytes::{Buf, Bytes};

use super::frame::{PeerRequest, decode_response};
use super::handshake::{HandshakeDetails, HandshakeRequest, HandshakeResponse};
use super::pieces::{ReceivedPieces, split};

pub(crate) fn decode(bytes: &Bytes) {
    let _ = PeerRequest::decode(bytes.clone());
    join_pieces(bytes.clone());
    let _ = decode_response(bytes.clone());
    let _ = HandshakeRequest::decode(bytes);
    let _ = HandshakeResponse::decode(bytes);
    let _ = HandshakeDetails::decode(bytes);
}

/// The bytes are the pieces of one connection, each after its length in one byte.
fn join_pieces(mut bytes: Bytes) {
    let mut received = ReceivedPieces::default();
    while let Ok(length) = bytes.try_get_u8() {
        let piece = bytes.split_to(bytes.len().min(length.into()));
        let Ok(Some((kind, request))) = received.add(piece.clone()) else {
            continue;
        };
        assert_eq!(request.len(), piece.slice(1..).get_u32() as usize);
        let parts = request.chunks(7).map(Bytes::copy_from_slice).collect();
        let pieces = split(kind, parts).into_iter();
        let joined = pieces.fold(None, |_, it| Some(received.add(it.concat().into())));
        assert!(joined.is_none_or(|it| it == Ok(Some((kind, request)))));
    }
}
