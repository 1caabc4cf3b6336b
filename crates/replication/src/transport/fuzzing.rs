//! The decoders of this module, for [fuzzing](crate::fuzzing).

use bytes::Bytes;

use super::frame::{PeerRequest, decode_response};
use super::handshake::{HandshakeDetails, HandshakeRequest, HandshakeResponse};

pub(crate) fn decode(bytes: &Bytes) {
    let _ = PeerRequest::decode(bytes.clone());
    let _ = super::pieces::ReceivedPieces::default().add(bytes.clone());
    let _ = decode_response(bytes.clone());
    let _ = HandshakeRequest::decode(bytes);
    let _ = HandshakeResponse::decode(bytes);
    let _ = HandshakeDetails::decode(bytes);
}
