//! Writes transaction markers to partitions that are led here.

use std::future::Future;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::{BoxFuture, join_all, ready};
use ottla_group_coordinator::machine::{GroupInput, GroupReply};
use ottla_group_coordinator::operations::CompleteTransaction;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::topic_name::CONSUMER_OFFSETS;
use ottla_protocol::records::{CheckedBatch, EndTransactionMarker};
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset, ProducerEpoch};
use ottla_storage::AppendCondition;
use serde::{Deserialize, Serialize};

use super::coordinator::EPOCH_PER_TRANSACTION;
use super::verification::TransactionEnd;
use crate::context::BrokerContext;
use crate::errors::append_error;
use crate::partitions::{PartitionId, ReplicaUnavailable};

/// A marker for some partitions of a transaction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TransactionMarkers {
    pub producer_id: i64,
    /// The producer epoch that the marker has.
    pub producer_epoch: ProducerEpoch,
    /// Whether the transaction is committed or aborted.
    pub commits: bool,
    pub coordinator_epoch: LeaderEpoch,
    /// The level of `transaction.version` with which the transaction ended.
    pub version: i16,
    /// Offset of the coordinator's log at which the transaction was decided; `None` for a marker of an administration
    /// tool.
    pub as_of: Option<Offset>,
    pub partitions: Vec<MarkerPartition>,
}

/// A partition that a marker is written to.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MarkerPartition {
    pub topic: String,
    pub partition: i32,
    /// The leader epoch in which it has to be written, so that this broker has the state of transactions that began
    /// later; `None` allows any.
    pub leader_epoch: Option<LeaderEpoch>,
}

/// Writes a marker to each of its partitions. All are proposed now; the future only waits. It returns an error code for
/// each partition.
pub fn write_markers(
    broker: &Arc<BrokerContext>,
    marker: &TransactionMarkers,
) -> impl Future<Output = Vec<ErrorCode>> + Send + use<> {
    let image = broker.metadata_cache.current();
    let written = marker.partitions.iter().map(|place| {
        let proposed = propose_marker(broker, &image, marker, place);
        proposed.unwrap_or_else(|code| ready(code).boxed())
    });
    join_all(written.collect::<Vec<_>>())
}

fn propose_marker(
    broker: &Arc<BrokerContext>,
    image: &MetadataImage,
    marker: &TransactionMarkers,
    place: &MarkerPartition,
) -> Result<BoxFuture<'static, ErrorCode>, ErrorCode> {
    let topic = image.topic(&place.topic);
    let topic = topic.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let id = (topic.id, place.partition);
    let replica = broker.partitions.find(id.0, id.1);
    let replica = replica.map_err(|absence| match absence {
        ReplicaUnavailable::NotHosted => ErrorCode::UnknownTopicOrPartition,
        ReplicaUnavailable::Offline => ErrorCode::KafkaStorageError,
    })?;
    let leads_in = replica.partition.leading_epoch();
    let is_expected = |term: &LeaderEpoch| place.leader_epoch.is_none_or(|epoch| epoch == *term);
    let term = leads_in.filter(is_expected);
    let term = term.ok_or(ErrorCode::NotLeaderOrFollower)?;
    broker
        .transactions
        .verifier
        .end_transaction(&TransactionEnd {
            partition: id,
            producer_id: marker.producer_id,
            decided_at: marker.as_of,
        })?;
    if place.topic == CONSUMER_OFFSETS {
        return end_in_group_coordinator(broker, id, marker);
    }
    let end = EndTransactionMarker {
        commits: marker.commits,
        coordinator_epoch: marker.coordinator_epoch,
    };
    let now_ms = broker.clock.now_ms();
    let batch = end.batch(marker.producer_id, marker.producer_epoch, now_ms);
    let condition = AppendCondition {
        term: Some(term),
        base_offset: None,
        epoch_per_transaction: marker.version >= EPOCH_PER_TRANSACTION,
        ..AppendCondition::default()
    };
    let batch = CheckedBatch::trusted(batch);
    let ticket = replica.partition.propose(batch, Some(condition));
    let written = async move {
        match ticket.await {
            // No local transaction is open in a mirror, so there is nothing to end.
            Ok(_)
            | Err(ottla_replication::AppendError::Rejected(ottla_storage::Rejection::Mirror)) => {
                ErrorCode::None
            }
            Err(error) => append_error(&error),
        }
    };
    Ok(written.boxed())
}

/// Group coordinators keep offsets of an open transaction apart until it ends.
fn end_in_group_coordinator(
    broker: &BrokerContext,
    id: PartitionId,
    marker: &TransactionMarkers,
) -> Result<BoxFuture<'static, ErrorCode>, ErrorCode> {
    // Transaction coordinators do not handle the errors of group coordinators.
    const NOT_READY: ErrorCode = ErrorCode::NotLeaderOrFollower;
    let hosts = broker
        .groups
        .coordinators
        .shard(id)
        .map_err(|_| NOT_READY)?;
    let answer = hosts
        .handle
        .submit(GroupInput::CompleteTransaction(CompleteTransaction {
            producer_id: marker.producer_id,
            producer_epoch: marker.producer_epoch,
            coordinator_epoch: marker.coordinator_epoch,
            commits: marker.commits,
            epoch_per_transaction: marker.version >= EPOCH_PER_TRANSACTION,
        }));
    let ended = async move {
        match answer.await {
            Ok(GroupReply::CompleteTransaction(Ok(()))) => ErrorCode::None,
            Ok(GroupReply::CompleteTransaction(Err(code))) => code,
            Ok(_) | Err(_) => NOT_READY,
        }
    };
    Ok(ended.boxed())
}
