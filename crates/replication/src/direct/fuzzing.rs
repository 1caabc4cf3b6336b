//! The decoders of this module, for [fuzzing](crate::fuzzing).

use bytes::Bytes;

use super::bundle::split_bundle;
use crate::raft_rpc::decode_append_request;

pub(crate) fn decode(bytes: &Bytes) {
    for (_, request) in split_bundle(bytes.clone()).unwrap_or_default() {
        let _ = decode_append_request(request);
    }
}
