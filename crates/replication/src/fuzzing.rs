//! The entry point of the fuzz target `peer_messages`. The decoders are private, so each module has a function that calls its own.

use bytes::Bytes;

/// Passes the bytes to every decoder of messages between brokers.
pub fn decode_as_each_message(bytes: &Bytes) {
    crate::transport::fuzzing::decode(bytes);
    crate::cluster::fuzzing::decode(bytes);
    crate::raft_rpc::fuzzing::decode(bytes);
    crate::direct::fuzzing::decode(bytes);
    let _ = crate::codec::decode_membership(bytes);
    let _ = crate::codec::decode_vote(bytes);
}
