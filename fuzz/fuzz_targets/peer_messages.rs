//! Messages between brokers. Every decoder gets the input.
//!
//! It is also tried with corrected checksums, as an append request and as a snapshot request, or nothing would get past them.

#![no_main]

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use ottla_protocol::extensions::lookup::{KEYS_MAX, LookupKind, LookupRequest, pack_keys};
use ottla_protocol::records::Batches;
use ottla_replication::fuzzing::decode_as_each_message;
use ottla_storage::codec::encode_envelope;

const VOTE_BYTES: usize = 9;
/// A vote and two log IDs.
const APPEND_HEAD_BYTES: usize = VOTE_BYTES + 2 * 13;

fn lookup(mut request: LookupRequest) {
    assert_eq!(
        LookupRequest::decode(request.encode()).as_ref(),
        Some(&request)
    );
    if let Some(keys) = request.keys().filter(|_| request.kind == LookupKind::Many) {
        assert!(keys.len() <= KEYS_MAX);
        request.key = pack_keys(&keys);
        assert_eq!(request.keys(), Some(keys));
    }
}

fuzz_target!(|input: &[u8]| {
    let bytes = Bytes::copy_from_slice(input);
    decode_as_each_message(&bytes);
    if let Some(request) = LookupRequest::decode(bytes.clone()) {
        lookup(request);
    }
    if let Some(head) = input.get(..APPEND_HEAD_BYTES) {
        let mut request = head.to_vec();
        for frame in Batches(bytes.slice(APPEND_HEAD_BYTES..)).map_while(Result::ok) {
            request.extend(frame.with_length_and_crc().to_bytes());
        }
        decode_as_each_message(&request.into());
    }
    if let Some((vote, [version, body @ ..])) = input.split_at_checked(VOTE_BYTES) {
        let snapshot = encode_envelope(*b"OTLB", (*version).into(), body);
        decode_as_each_message(&[vote, &snapshot].concat().into());
    }
});
