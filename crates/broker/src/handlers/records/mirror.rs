//! Keeps clients from changing a mirror, or the records that a link has set aside.

use ottla_broker_state::errors::PartitionProduceError;
use ottla_broker_state::partitions::OpenReplica;
use ottla_metadata::image::TopicImage;
use ottla_protocol::ErrorCode;
use ottla_storage::MirrorPhase;

/// # Errors
/// The partition is a mirror, is still being promoted, or has been set aside and is not being restored.
pub(super) fn check_writable(
    topic: &TopicImage,
    replica: &OpenReplica,
) -> Result<(), PartitionProduceError> {
    if topic.is_set_aside() && !replica.settings.is_restoring() {
        let message = "the topic is read-only, because it has records that a link has set aside: write to another topic";
        return Err(PartitionProduceError {
            message: Some(message.to_owned()),
            ..ErrorCode::PolicyViolation.into()
        });
    }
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
