//! Keeps clients from changing a mirror.

use ottla_broker_state::errors::PartitionProduceError;
use ottla_broker_state::partitions::OpenReplica;
use ottla_protocol::ErrorCode;
use ottla_storage::MirrorPhase;

/// # Errors
/// The partition is a mirror, or is still being promoted.
pub(super) fn check_writable(replica: &OpenReplica) -> Result<(), PartitionProduceError> {
    let Some(config) = replica.settings.mirror() else {
        return Ok(());
    };
    let step = replica
        .partition
        .log()
        .mirror()
        .map(|it| (it.mark.generation, it.mark.phase));
    let (code, message) = if config.is_mirror {
        (
            ErrorCode::PolicyViolation,
            format!(
                "the topic is a read-only mirror of link {}: write to the source, or promote it",
                config.link
            ),
        )
    } else if step < Some((config.generation, MirrorPhase::Promoted)) {
        // Producers retry after this error.
        (
            ErrorCode::NotEnoughReplicas,
            "the partition is being promoted".to_owned(),
        )
    } else {
        return Ok(());
    };
    Err(PartitionProduceError {
        message: Some(message),
        ..code.into()
    })
}
