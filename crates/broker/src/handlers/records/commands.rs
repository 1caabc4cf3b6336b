//! Appends batches to topics that accept command headers: waiting topics, and topics with expected offsets.

use std::sync::Arc;

use futures::FutureExt;
use ottla_broker_state::errors::PartitionProduceError;
use ottla_broker_state::topic_settings::TopicSettings;
use ottla_job_rules::intake::{ExpectedOffset, IntakeRules, conflict_in_batch};
use ottla_platform::work::blocking;
use ottla_protocol::ErrorCode;
use ottla_protocol::records::{CheckError, CheckedBatch};
use ottla_storage::{Expectation, ExpectedOffsets, KeyHash};

use super::transactional::{AppendTarget, OwnedAppendTarget, PendingAppend};

/// Returns the batch without its commands, and the conditions for appending it.
pub(super) fn carry_out(
    target: &AppendTarget<'_>,
    settings: &TopicSettings,
    batch: CheckedBatch,
) -> Result<(CheckedBatch, Option<Box<ExpectedOffsets>>), CheckError> {
    let broker = target.call.broker;
    let rules = IntakeRules {
        now_ms: broker.arrival_time_ms(),
        delay_max_ms: settings.forwarding().map_or(0, |it| it.delay_max_ms),
        retry: settings.retry_policy(),
        attempt_owner: settings
            .forwarding()
            .map_or("", |it| it.group.as_ref().unwrap_or(&it.to)),
        keyed_partition: settings
            .log_config()
            .has_key_index
            .then_some((target.number as usize, target.topic.partitions.len())),
        random: settings
            .retry_policy()
            .map_or(0, |_| broker.random.lock().next_u64()),
    };
    let (batch, expected) = rules.apply(batch)?;
    if let Some(batch_index) = conflict_in_batch(batch.batch(), &expected)? {
        broker.statuses.jobs.unexpected_offsets.increment();
        return Err(CheckError::ConflictInBatch { batch_index });
    }
    let expectation = |it: ExpectedOffset| Expectation {
        batch_index: it.batch_index,
        key: it.key.as_deref().map_or(KeyHash::ANY, KeyHash::of),
        offset: it.offset,
        later: None,
    };
    let expected = (!expected.is_empty())
        .then(|| ExpectedOffsets::new(expected.into_iter().map(expectation).collect()));
    Ok((batch, expected.map(Box::new)))
}

/// Proposes the batch when its keys have been looked up on the disk.
pub(super) fn look_up_and_propose(
    target: OwnedAppendTarget,
    mut expected: Box<ExpectedOffsets>,
    batch: CheckedBatch,
) -> PendingAppend {
    let looking_up = async move {
        let (partition, broker) = (target.partition.clone(), Arc::clone(&target.broker));
        let found = blocking(move || {
            partition
                .log()
                .look_up(&mut expected, partition.watermarks().last_stable_offset)
                .map(|()| expected)
        });
        let found = found.await.and_then(|it| it);
        let image = broker.metadata_cache.current();
        let target = target.borrow(&image)?;
        match found {
            Ok(expected) => Ok(AppendTarget {
                expected: Some(expected),
                ..target
            }
            .propose_now(batch)?),
            Err(error) => {
                target.record_rejected(&batch.batch().to_bytes());
                // Producers retry after this error.
                let message = Some(format!(
                    "the expected offsets cannot be checked now: {error}"
                ));
                Err(PartitionProduceError {
                    message,
                    ..ErrorCode::NotEnoughReplicas.into()
                })
            }
        }
    };
    PendingAppend::Validating(looking_up.boxed())
}
