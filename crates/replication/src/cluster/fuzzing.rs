//! The decoders of this module, for [fuzzing](crate::fuzzing).

use bytes::Bytes;
use ottla_protocol::NodeId;

use super::heartbeat;
use super::replica_conditions::decode_report;

pub(crate) fn decode(bytes: &Bytes) {
    if let Some(update) = heartbeat::decode(bytes.clone(), NodeId(1)) {
        assert_eq!(heartbeat::encode(&update), bytes);
    }
    let _ = heartbeat::decode_response(bytes.clone());
    let _ = decode_report(bytes);
    let _ = super::status::BrokerStatus::decode(bytes);
}
