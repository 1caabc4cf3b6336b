//! Requests about a share partition, to its coordinator or the leader of its partition.

use std::future::Future;
use std::sync::Arc;

use ottla_metadata::topic_name::SHARE_GROUP_STATE;
use ottla_protocol::{ErrorCode, NodeId, Offset};
use ottla_share::key::SharePartitionKey;
use ottla_share::state::{
    ShareSnapshot, ShareStateError, ShareStateInput, ShareStateOperation, ShareStateReply,
};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout};

use super::rpc::{self, ShareRequest};
use crate::context::BrokerContext;
use crate::leader::find_leader;
use crate::limits::SHARE_RETRY_BACKOFF;
use crate::partitions::{OpenReplica, PartitionId};

/// The names are part of the protocol between brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShareFailure {
    /// By the coordinator. Asking again does not help.
    #[serde(rename = "Refused")]
    Rejected(ShareStateError),
    /// With Kafka's code.
    Failed(i16),
}

/// The state, if the operation reads it.
pub type StateResult = Result<Option<ShareSnapshot>, ShareFailure>;

impl From<ErrorCode> for ShareFailure {
    fn from(code: ErrorCode) -> Self {
        Self::Failed(code.code())
    }
}

impl ShareFailure {
    pub fn code(self) -> ErrorCode {
        match self {
            Self::Rejected(error) => error.code(),
            Self::Failed(code) => ErrorCode::from_code(code),
        }
    }

    pub fn message(self) -> String {
        match self {
            Self::Rejected(error) => error.to_string(),
            Self::Failed(_) => self.code().message().to_owned(),
        }
    }
}

/// For a coordinator on this broker. The request is queued now; the future only waits.
pub fn operate_here(
    broker: &BrokerContext,
    key: SharePartitionKey,
    operation: ShareStateOperation,
) -> impl Future<Output = StateResult> + Send + use<> {
    let name = key.to_string();
    let input = ShareStateInput::Operation(key, operation);
    let reply = broker
        .share
        .coordinators
        .submit(&name, input, |reply| match reply {
            ShareStateReply::Operation(result) => Some(result),
            _ => None,
        });
    async move { reply.await?.map_err(ShareFailure::Rejected) }
}

/// One attempt. If it fails, the operation may still be carried out.
pub(super) async fn operate(
    broker: &BrokerContext,
    key: &SharePartitionKey,
    operation: ShareStateOperation,
) -> StateResult {
    let unavailable = ErrorCode::CoordinatorNotAvailable;
    let id = broker.share.coordinators.partition_of(&key.to_string());
    let node = id
        .ok()
        .and_then(|id| leader_of(broker, id))
        .ok_or(unavailable)?;
    let result = async {
        if node == broker.node_id {
            operate_here(broker, key.clone(), operation).await
        } else {
            rpc::ask(
                broker,
                node,
                &ShareRequest::Operate(key.clone(), operation),
                &[],
            )
            .await
        }
    };
    let result = timeout(broker.config.share_groups.write_timeout, result).await;
    // It stands for a coordinator that clients do not know of.
    result
        .unwrap_or(Err(unavailable.into()))
        .map_err(|failure| match failure {
            ShareFailure::Failed(_) => unavailable.into(),
            rejected => rejected,
        })
}

/// Tries until the coordinator has decided, or until the deadline.
pub async fn operate_patiently(
    broker: &Arc<BrokerContext>,
    key: &SharePartitionKey,
    operation: ShareStateOperation,
    deadline: Instant,
) -> StateResult {
    let has_no_topic = || {
        broker
            .metadata_cache
            .current()
            .topic(SHARE_GROUP_STATE)
            .is_none()
    };
    if matches!(operation, ShareStateOperation::Summarize) && has_no_topic() {
        return Ok(None);
    }
    let mut result = Err(ErrorCode::CoordinatorNotAvailable.into());
    while Instant::now() < deadline {
        result = operate(broker, key, operation.clone()).await;
        match result {
            Err(ShareFailure::Failed(_)) => sleep(SHARE_RETRY_BACKOFF).await,
            _ => break,
        }
    }
    result
}

/// The high watermark of a partition.
pub async fn end_offset(broker: &BrokerContext, id: PartitionId) -> Result<Offset, ShareFailure> {
    match leader_of(broker, id).ok_or(ErrorCode::LeaderNotAvailable)? {
        node if node == broker.node_id => end_offset_here(broker, id),
        node => rpc::ask(broker, node, &ShareRequest::EndOffset(id), &[]).await,
    }
}

pub(super) fn end_offset_here(
    broker: &BrokerContext,
    id: PartitionId,
) -> Result<Offset, ShareFailure> {
    Ok(led_here(broker, id)?.partition.watermarks().high_watermark)
}

pub(super) fn leader_of(broker: &BrokerContext, (topic_id, number): PartitionId) -> Option<NodeId> {
    let image = broker.metadata_cache.current();
    Some(find_leader(broker, image.topic_by_id(topic_id)?, number)?.node)
}

pub(super) fn led_here(
    broker: &BrokerContext,
    (topic_id, number): PartitionId,
) -> Result<OpenReplica, ErrorCode> {
    let replica = broker.partitions.find(topic_id, number).ok();
    let replica = replica.filter(|it| it.partition.can_serve_as_leader());
    replica.ok_or(ErrorCode::NotLeaderOrFollower)
}
