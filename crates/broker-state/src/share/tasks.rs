//! The tasks of the group coordinator: it has share partitions initialized or deleted, and is told the result.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::StreamExt;
use ottla_group_coordinator::machine::{GroupInput, GroupReply};
use ottla_group_coordinator::operations::{
    ForgetShareTopics, GroupRejection, ShareInitialization, ShareInitialized, ShareTopicsDeleted,
};
use ottla_metadata::topic_name::SHARE_GROUP_STATE;
use ottla_protocol::TopicId;
use ottla_share::key::SharePartitionKey;
use ottla_share::state::{ShareStateError, ShareStateOperation};
use tokio::time::{Instant, timeout_at};

use super::coordinator::{ShareFailure, operate_patiently};
use crate::context::BrokerContext;
use crate::internal_topics::{create_topic, internal_topic};
use crate::limits::{SHARE_TASK_OPERATIONS_AT_ONCE_MAX, SHARE_TASK_TIMEOUT};
use crate::partitions::PartitionId;

/// The logger of this file, by which users set its level.
const LOGGER: &str = "ottla_broker::share::jobs";

/// The partitions of a task that did not succeed.
type TaskFailures = BTreeMap<PartitionId, ShareFailure>;

/// For a heartbeat. What fails is handed out again by a later one.
pub fn initialize_in_background(broker: &Arc<BrokerContext>, task: ShareInitialization) {
    let own = Arc::clone(broker);
    broker.share.manager.spawn(async move {
        let mut failures = initialize(&own, &task).await;
        // It has a state, which is all that members need.
        failures.retain(|_, it| *it != ShareFailure::Rejected(ShareStateError::FencedStateEpoch));
        if let Some(failure) = failures.values().next() {
            tracing::warn!(
                target: LOGGER, group = ?task.group_id, partitions = failures.len(), error = %failure.message(),
                "Could not initialize share partitions in __share_group_state; they will not be assigned to \
                 consumers until a retry succeeds"
            );
        }
        let _ = report_initialized(&own, task, &failures).await;
    });
}

/// For AlterShareGroupOffsets.
///
/// # Errors
/// The group coordinator does not take the result.
pub async fn set_start_offsets(
    broker: &Arc<BrokerContext>,
    task: ShareInitialization,
) -> Result<TaskFailures, GroupRejection> {
    let failures = initialize(broker, &task).await;
    report_initialized(broker, task, &failures).await?;
    Ok(failures)
}

async fn initialize(broker: &Arc<BrokerContext>, task: &ShareInitialization) -> TaskFailures {
    let operations = task.start_offsets.iter().map(|(id, start_offset)| {
        let operation = ShareStateOperation::Initialize {
            state_epoch: task.state_epoch,
            start_offset: *start_offset,
            is_idempotent: true,
        };
        (*id, operation)
    });
    carry_out(broker, &task.group_id, operations.collect()).await
}

async fn report_initialized(
    broker: &BrokerContext,
    task: ShareInitialization,
    failures: &TaskFailures,
) -> Result<(), GroupRejection> {
    let partitions = task.start_offsets.into_keys();
    let input = GroupInput::ShareInitialized(ShareInitialized {
        group_id: task.group_id.clone(),
        state_epoch: task.state_epoch,
        succeeded: partitions.filter(|id| !failures.contains_key(id)).collect(),
    });
    let reply = broker
        .groups
        .coordinators
        .submit(&task.group_id, input, |reply| match reply {
            GroupReply::ShareInitialized(result) => Some(result),
            _ => None,
        });
    reply.await?
}

/// Deletes what a group without members has of these topics, or of all. Topics of which it has nothing are not
/// in the result.
///
/// # Errors
/// The group coordinator rejects.
pub async fn forget_topics(
    broker: &Arc<BrokerContext>,
    group_id: &str,
    topics: Option<BTreeSet<TopicId>>,
) -> Result<BTreeMap<TopicId, Result<(), ShareFailure>>, GroupRejection> {
    let input = GroupInput::ForgetShareTopics(ForgetShareTopics {
        group_id: group_id.to_owned(),
        topics,
    });
    let task = broker
        .groups
        .coordinators
        .submit(group_id, input, |reply| match reply {
            GroupReply::ForgetShareTopics(result) => Some(result),
            _ => None,
        });
    let task = task.await??;
    let state_epoch = task.state_epoch;
    let mut operations = Vec::new();
    for (id, count) in &task.topics {
        let delete = |number| ((*id, number), ShareStateOperation::Delete { state_epoch });
        operations.extend((0..*count).map(delete));
    }
    let mut results: BTreeMap<_, _> = task.topics.keys().map(|id| (*id, Ok(()))).collect();
    let failures = carry_out(broker, group_id, operations).await.into_iter();
    results.extend(failures.map(|((id, _), failure)| (id, Err(failure))));
    let succeeded = results.iter().filter(|(_, result)| result.is_ok());
    let input = GroupInput::ShareTopicsDeleted(ShareTopicsDeleted {
        group_id: task.group_id,
        state_epoch,
        succeeded: succeeded.map(|(id, _)| *id).collect(),
    });
    let reply = broker
        .groups
        .coordinators
        .submit(group_id, input, |reply| match reply {
            GroupReply::ShareTopicsDeleted(result) => Some(result),
            _ => None,
        });
    reply.await?.map(|()| results)
}

async fn carry_out(
    broker: &Arc<BrokerContext>,
    group_id: &str,
    operations: Vec<(PartitionId, ShareStateOperation)>,
) -> TaskFailures {
    let deadline = Instant::now() + SHARE_TASK_TIMEOUT;
    if !operations.is_empty()
        && broker
            .metadata_cache
            .current()
            .topic(SHARE_GROUP_STATE)
            .is_none()
        && let Some(topic) = internal_topic(broker, SHARE_GROUP_STATE)
    {
        // If it is not created, the operations fail.
        let _ = timeout_at(deadline, create_topic(broker, topic)).await;
    }
    let results = futures::stream::iter(operations).map(|(id, operation)| async move {
        let key = SharePartitionKey {
            group_id: group_id.to_owned(),
            topic_id: id.0,
            partition: id.1,
        };
        let result = operate_patiently(broker, &key, operation, deadline).await;
        result.err().map(|failure| (id, failure))
    });
    let results = results.buffer_unordered(SHARE_TASK_OPERATIONS_AT_ONCE_MAX);
    results.filter_map(std::future::ready).collect().await
}
