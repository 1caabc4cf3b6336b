//! The decoders of this module, for [fuzzing](crate::fuzzing).

use bytes::Bytes;

use super::wire;

pub(crate) fn decode(bytes: &Bytes) {
    let _ = wire::decode_append_request(bytes.clone());
    let _ = wire::decode_append_response(bytes.clone());
    let _ = wire::decode_vote_request(bytes.clone());
    let _ = wire::decode_vote_response(bytes.clone());
    let _ = wire::decode_snapshot_response(bytes.clone());
    let _ = wire::decode_transfer_request(bytes.clone());
    let _ = wire::decode_transfer_response(bytes.clone());
    if let Ok((_, boundary)) = wire::decode_snapshot_request(bytes.clone()) {
        let _ = crate::snapshot::to_raft_snapshot(boundary);
    }
}
