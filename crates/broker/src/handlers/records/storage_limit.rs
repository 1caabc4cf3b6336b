//! Keeps producers from writing to the topics of a tenant that has reached its storage limit.

use std::ops::ControlFlow;

use ottla_broker_state::context::RequestContext;
use ottla_broker_state::errors::PartitionProduceError;
use ottla_metadata::image::MetadataImage;
use ottla_protocol::ErrorCode;
use ottla_protocol::records::{Batch, CheckRules};

/// Like [`check_owners`], but it accepts tombstones, because they are how records are deleted from a compacted topic.
pub(super) fn check_room(
    call: RequestContext<'_>,
    image: &MetadataImage,
    topic: &str,
    batch: &Batch,
    rules: &CheckRules,
) -> Result<(), PartitionProduceError> {
    let has_only_tombstones = || {
        let values = batch.visit_keys(|it| {
            it.value
                .map_or(ControlFlow::Continue(()), |_| ControlFlow::Break(()))
        });
        values.is_ok_and(|it| it.is_continue())
    };
    match check_owners(call, image, topic) {
        Err(_) if rules.compacted && has_only_tombstones() => Ok(()),
        checked => checked,
    }
}

/// # Errors
/// An owner of the topic is full.
pub(super) fn check_owners(
    call: RequestContext<'_>,
    image: &MetadataImage,
    topic: &str,
) -> Result<(), PartitionProduceError> {
    let Some(message) = call.broker.clients.tenants.storage_rejection(image, topic) else {
        return Ok(());
    };
    // A job waits after this error, as it does for a full disk. After the other one, it would give up on the record.
    let code = if call.peer.is_job {
        ErrorCode::KafkaStorageError
    } else {
        ErrorCode::PolicyViolation
    };
    Err(PartitionProduceError {
        message: Some(message),
        ..code.into()
    })
}
