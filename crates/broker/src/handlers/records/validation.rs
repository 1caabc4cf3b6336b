//! Appends batches to topics that validate schemas.

use futures::FutureExt;
use ottla_broker_state::errors::PartitionProduceError;
use ottla_broker_state::schemas::{BatchValidation, ValidationOutcome};
use ottla_protocol::records::CheckedBatch;

use super::transactional::{AppendTarget, PendingAppend};

/// Proposes the batch if it is valid: now, or by [`PendingAppend::Validating`].
///
/// # Errors
/// The batch is invalid, or this broker does not lead the partition.
pub(super) fn validate_and_propose(
    target: AppendTarget<'_>,
    validation: BatchValidation,
    batch: CheckedBatch,
) -> Result<PendingAppend, PartitionProduceError> {
    match validation.validate_now(target.call.broker, batch.batch()) {
        ValidationOutcome::Valid => return finish(target, batch, Ok(())),
        ValidationOutcome::Invalid(error) => return finish(target, batch, Err(error)),
        ValidationOutcome::Later => {}
    }
    let (owned, expected) = (target.to_owned(), target.expected);
    let validating = async move {
        let validated = validation.validate(&owned.broker, batch.batch()).await;
        let image = owned.broker.metadata_cache.current();
        finish(
            AppendTarget {
                expected,
                ..owned.borrow(&image)?
            },
            batch,
            validated,
        )
    };
    Ok(PendingAppend::Validating(validating.boxed()))
}

fn finish(
    target: AppendTarget<'_>,
    batch: CheckedBatch,
    validated: Result<(), PartitionProduceError>,
) -> Result<PendingAppend, PartitionProduceError> {
    let Err(error) = validated else {
        return Ok(target.propose(batch)?);
    };
    target.record_rejected(&batch.batch().to_bytes());
    Err(error)
}
