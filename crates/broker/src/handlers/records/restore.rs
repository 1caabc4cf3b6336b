//! Appends the batches of `ottla restore` at the offsets that they have in the backup.

use ottla_broker_state::errors::PartitionProduceError;
use ottla_broker_state::partitions::OpenReplica;
use ottla_protocol::ErrorCode;
use ottla_protocol::records::CheckedBatch;
use ottla_protocol::records::restored::{self, RESTORING};
use ottla_replication::AppendTicket;
use ottla_storage::AppendCondition;

fn rejected(code: ErrorCode, message: String) -> PartitionProduceError {
    PartitionProduceError {
        message: Some(message),
        ..code.into()
    }
}

/// # Errors
/// The records come from an ordinary producer.
pub(super) fn check_origin(records: &[u8]) -> Result<(), PartitionProduceError> {
    if restored::is_of_restore(records) {
        return Ok(());
    }
    let text = format!(
        "the topic is being restored: wait for `ottla restore`, or finish it with --resume, or remove the config {RESTORING}"
    );
    Err(rejected(ErrorCode::PolicyViolation, text))
}

/// Returns the ticket of the last batch, which is appended only if all before it are.
pub(super) fn propose(
    replica: &OpenReplica,
    batches: Vec<CheckedBatch>,
) -> Result<AppendTicket, PartitionProduceError> {
    let end = replica.partition.log().state().log_end_offset;
    if batches
        .iter()
        .any(|it| it.batch().size_bytes() > replica.settings.segment_bytes())
    {
        return Err(ErrorCode::RecordListTooLarge.into());
    } else if batches
        .first()
        .is_some_and(|it| it.batch().header.base_offset != end)
    {
        return Err(rejected(
            ErrorCode::OffsetOutOfRange,
            format!("the partition ends at offset {end}"),
        ));
    }
    let mut last = None;
    for batch in batches {
        let base_offset = Some(batch.batch().header.base_offset);
        last = Some(replica.partition.propose(
            batch,
            Some(AppendCondition {
                base_offset,
                ..AppendCondition::default()
            }),
        ));
    }
    Ok(last.ok_or(ErrorCode::InvalidRecord)?)
}
