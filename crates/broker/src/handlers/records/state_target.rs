//! Leaves the target of a stateful function to that function.

use ottla_broker_state::context::RequestContext;
use ottla_broker_state::errors::PartitionProduceError;
use ottla_broker_state::partitions::OpenReplica;
use ottla_metadata::image::MetadataImage;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::jobs::ID_PREFIX;

/// # Errors
/// The topic has the state of a function, and the writer is neither that function nor a restore.
pub(super) fn check_writer(
    call: RequestContext<'_>,
    image: &MetadataImage,
    (topic, replica): (&str, &OpenReplica),
    transactional_id: Option<&str>,
) -> Result<(), PartitionProduceError> {
    let Some(group) = image.state_owner(topic) else {
        return Ok(());
    };
    let writer = transactional_id.and_then(|it| Some(it.rsplit_once('.')?.0));
    if call.peer.is_job && writer == Some(group) || replica.settings.is_restoring() {
        return Ok(());
    }
    let name = &group[ID_PREFIX.len()..];
    Err(PartitionProduceError {
        message: Some(format!(
            "the topic has the state of function {name}, and only that function may write to it: write to its source instead"
        )),
        ..ErrorCode::PolicyViolation.into()
    })
}
