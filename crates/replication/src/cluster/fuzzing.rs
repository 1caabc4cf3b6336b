//! The decoders of this module, for [fuzzing](crate::fuzzing).

use bytes::Bytes;
use ottla_protocol::NodeId;

use super::heartbeat;
use super::replica_conditions::decode_report;
use super::status::BrokerStatus;

pub(crate) fn decode(bytes: &Bytes) {
    if let Some(update) = heartbeat::decode(bytes.clone(), NodeId(1)) {
        assert_eq!(heartbeat::encode(&update), bytes);
    }
    let _ = heartbeat::decode_response(bytes.clone());
    let _ = decode_report(bytes);
    if let Some(status) = BrokerStatus::decode(bytes) {
        assert_eq!(BrokerStatus::decode(&status.encode()), Some(status));
    }
}
