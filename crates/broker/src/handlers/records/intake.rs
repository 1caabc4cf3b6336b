//! Checks the records that a producer has sent for one partition, and proposes them.

use bytes::Bytes;
use futures::FutureExt;
use ottla_broker_state::errors::PartitionProduceError;
use ottla_broker_state::limits::CHECKED_AT_ONCE_BYTES_MAX;
use ottla_broker_state::partitions::OpenReplica;
use ottla_metadata::image::MetadataImage;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::jobs::is_job_producer;
use ottla_protocol::records::{
    CheckError, CheckRules, CheckedBatch, DECOMPRESSED_BYTES_MAX, check, restored,
};

use super::transactional::{AppendTarget, PendingAppend};
use super::validation::validate_and_propose;
use super::{commands, restore, storage_limit};

/// First version whose clients may use zstd.
const FIRST_WITH_ZSTD: i16 = 7;

enum CheckedRecords {
    Produced(CheckedBatch),
    Restored(Vec<CheckedBatch>),
}

/// A batch that turns out to be large when it is decompressed is checked again on another thread, so that other connections do
/// not wait for it.
///
/// # Errors
/// The records are rejected.
pub(super) fn check_and_propose(
    target: AppendTarget<'_>,
    replica: &OpenReplica,
    image: &MetadataImage,
    records: Bytes,
) -> Result<PendingAppend, PartitionProduceError> {
    let (call, is_restoring) = (target.call, replica.settings.is_restoring());
    let now_ms = call.broker.clock.now_ms();
    let mut rules = replica
        .settings
        .check_rules(now_ms, call.version() >= FIRST_WITH_ZSTD);
    if is_restoring {
        storage_limit::check_owners(call, image, &target.topic.name)?;
        restore::check_origin(&records)?;
    } else if replica.settings.reads_records() {
        let readable_bytes = call.broker.fetches.readers.record_bytes_max();
        rules.max_decompressed_bytes = rules.max_decompressed_bytes.min(readable_bytes);
    }
    let check_all = move |records, rules: &CheckRules| {
        if is_restoring {
            restored::check(records, rules).map(CheckedRecords::Restored)
        } else {
            check(records, rules).map(CheckedRecords::Produced)
        }
    };
    rules.decompressed_batch_bytes_max = CHECKED_AT_ONCE_BYTES_MAX;
    match check_all(records.clone(), &rules) {
        Err(CheckError::DecompressedBatchTooLarge { .. }) => {}
        checked => return propose(target, replica, image, (&records, &rules), checked),
    }
    rules.decompressed_batch_bytes_max = DECOMPRESSED_BYTES_MAX;
    let (owned, replica) = (target.to_owned(), replica.clone());
    let checking = async move {
        let (sent, own_rules) = (records.clone(), rules.clone());
        let checked = owned
            .broker
            .schemas
            .run_validation(move || check_all(sent, &own_rules))
            .await;
        let checked = checked.ok_or(ErrorCode::RequestTimedOut)?;
        let image = owned.broker.metadata_cache.current();
        propose(
            owned.borrow(&image)?,
            &replica,
            &image,
            (&records, &rules),
            checked,
        )
    };
    Ok(PendingAppend::Validating(checking.boxed()))
}

fn propose(
    mut target: AppendTarget<'_>,
    replica: &OpenReplica,
    image: &MetadataImage,
    (records, rules): (&Bytes, &CheckRules),
    checked: Result<CheckedRecords, CheckError>,
) -> Result<PendingAppend, PartitionProduceError> {
    let (call, topic) = (target.call, target.topic);
    let checked = match checked {
        Ok(CheckedRecords::Restored(batches)) => {
            return restore::propose(replica, batches).map(PendingAppend::Proposed);
        }
        Ok(CheckedRecords::Produced(batch)) if replica.settings.has_commands() => {
            commands::carry_out(&target, &replica.settings, batch).map(|(batch, expected)| {
                target.expected = expected;
                batch
            })
        }
        Ok(CheckedRecords::Produced(batch)) => Ok(batch),
        Err(error) => Err(error),
    };
    let batch = checked.map_err(|error| {
        // A corrupt batch has no trustworthy fields.
        if !matches!(error, CheckError::Corrupt(_)) {
            target.record_rejected(records);
        }
        let log_start_offset = replica.partition.watermarks().log_start_offset;
        PartitionProduceError::from_check_error(error, log_start_offset)
    })?;
    if batch.batch().size_bytes() > replica.settings.segment_bytes() {
        return Err(ErrorCode::RecordListTooLarge.into());
    }
    if is_job_producer(batch.batch().header.producer_id) && !call.peer.is_job {
        return Err(ErrorCode::InvalidProducerIdMapping.into());
    }
    storage_limit::check_room(call, image, &topic.name, batch.batch(), rules)?;
    match replica.settings.schema_validation(&topic.name) {
        None => Ok(target.propose(batch)?),
        Some(validation) => validate_and_propose(target, validation, batch),
    }
}
