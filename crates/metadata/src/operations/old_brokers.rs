//! Keeps records out of the metadata log that a registered broker could not read.

use ottla_protocol::ErrorCode;

use super::MetadataError;
use crate::image::{BrokerRegistration, MetadataImage};

/// Fails if a registered broker cannot read records of this level. `feature` names what needs them.
pub(super) fn check_brokers_support(
    image: &MetadataImage,
    record_level: i16,
    feature: &str,
) -> Result<(), MetadataError> {
    image
        .broker_below(record_level)
        .map_or(Ok(()), |broker| Err(too_old(broker, feature)))
}

pub(super) fn too_old(broker: &BrokerRegistration, feature: &str) -> MetadataError {
    let text = format!(
        "broker {} is too old for {feature}: upgrade it to a newer Ottla version. If that broker no longer exists, unregister it",
        broker.id
    );
    MetadataError::new(ErrorCode::UnsupportedVersion, text)
}
