//! Sends requests to the coordinator of a transaction, on whichever broker it is.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use ottla_config::ConcurrentTransactionRetries;
use ottla_metadata::topic_name::TRANSACTION_STATE;
use ottla_protocol::extensions::jobs::{ID_PREFIX, job_producer_id};
use ottla_protocol::{ErrorCode, NodeId, ProducerEpoch};
use ottla_transactions::machine::{TransactionInput, TransactionReply};
use ottla_transactions::operations::{
    AddPartitions, ProducerIdAndEpoch, TransactionRequestError, VerifyPartitions,
};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::rpc::{self, PartitionCodes, TransactionRequest};
use crate::context::BrokerContext;
use crate::leader;
use crate::shard::partition_of;

/// From this level of `transaction.version` on, each transaction of a producer has its own epoch, and the first write
/// to a partition adds the partition to the transaction (KIP-890).
pub const EPOCH_PER_TRANSACTION: i16 = 2;
/// The feature that selects the transaction protocol.
const FEATURE: &str = "transaction.version";

/// Partitions that a transaction is about to write to.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AddPartitionsInput {
    pub transactional_id: String,
    pub producer_id: i64,
    pub producer_epoch: ProducerEpoch,
    pub partitions: Vec<(String, i32)>,
    /// The level of `transaction.version` by which they are added to the transaction; `None` only verifies that they
    /// are part of it.
    pub adds_by: Option<i16>,
    /// Whether to wait until the previous transaction is complete.
    pub waits: bool,
    /// Whether the producer has used a newer connection since.
    pub is_stale: bool,
}

/// The finalized level of `transaction.version`.
pub fn transaction_version(broker: &BrokerContext) -> i16 {
    broker.metadata_cache.current().feature_level(FEATURE)
}

/// Adds partitions to a transaction or verifies them; the result has an error code for each. Retries once when the
/// previous transaction is complete, and for a while if that was still too early.
pub(super) async fn add_partitions(
    broker: &Arc<BrokerContext>,
    enlisting: AddPartitionsInput,
) -> PartitionCodes {
    let ConcurrentTransactionRetries {
        backoff,
        timeout: at_most,
    } = broker.config.transactions.concurrent_retries;
    let deadline = Instant::now() + at_most;
    let mut pause = Duration::ZERO;
    loop {
        let answers = enlist_once(broker, enlisting.clone()).await;
        let is_early = answers.codes.contains(&ErrorCode::ConcurrentTransactions);
        if !is_early || Instant::now() >= deadline {
            return answers;
        }
        // The reply came when the previous transaction was complete: usually no further wait is needed.
        sleep(pause).await;
        pause = backoff;
    }
}

async fn enlist_once(broker: &Arc<BrokerContext>, enlisting: AddPartitionsInput) -> PartitionCodes {
    let count = enlisting.partitions.len();
    let Some(node) = coordinator_of(broker, &enlisting.transactional_id) else {
        return PartitionCodes::from_codes(vec![ErrorCode::CoordinatorNotAvailable; count]);
    };
    if node == broker.node_id {
        return add_partitions_locally(broker, enlisting).await;
    }
    let request = TransactionRequest::Enlist(enlisting);
    match rpc::send_request(&broker.peers, node, &request).await {
        Ok(answers) if answers.codes.len() == count => answers,
        Ok(_) | Err(_) => PartitionCodes::from_codes(vec![ErrorCode::NetworkException; count]),
    }
}

/// Like [`add_partitions`], for a coordinator on this broker. The request is queued now; the future only waits.
pub fn add_partitions_locally(
    broker: &BrokerContext,
    enlisting: AddPartitionsInput,
) -> impl Future<Output = PartitionCodes> + Send + use<> {
    let count = enlisting.partitions.len();
    let producer = ProducerIdAndEpoch {
        id: enlisting.producer_id,
        epoch: enlisting.producer_epoch,
    };
    let transactional_id = enlisting.transactional_id.clone();
    let input = match enlisting.adds_by {
        Some(client_version) => TransactionInput::AddPartitions(AddPartitions {
            transactional_id: enlisting.transactional_id,
            producer,
            partitions: enlisting.partitions,
            client_version,
            server_version: transaction_version(broker),
            waits_for_completion: enlisting.waits,
            is_stale: enlisting.is_stale,
        }),
        None => TransactionInput::VerifyPartitions(VerifyPartitions {
            transactional_id: enlisting.transactional_id,
            producer,
            partitions: enlisting.partitions,
            waits_for_completion: enlisting.waits,
        }),
    };
    let answer = submit(broker, &transactional_id, input, |reply| match reply {
        TransactionReply::AddPartitions(added) => Some(added.map(|as_of| (None, as_of))),
        TransactionReply::VerifyPartitions(verified) => {
            Some(verified.map(|verified| (Some(verified.included), verified.as_of)))
        }
        _ => None,
    });
    async move {
        match answer.await {
            Ok(Ok((parts, as_of))) => PartitionCodes {
                codes: parts.map_or(vec![ErrorCode::None; count], codes_of_parts),
                coordinator_offset: as_of,
            },
            Ok(Err(code)) | Err(code) => PartitionCodes::from_codes(vec![code; count]),
        }
    }
}

fn codes_of_parts(parts: Vec<bool>) -> Vec<ErrorCode> {
    let code = |is_part| {
        if is_part {
            ErrorCode::None
        } else {
            ErrorCode::TransactionAbortable
        }
    };
    parts.into_iter().map(code).collect()
}

fn coordinator_of(broker: &BrokerContext, transactional_id: &str) -> Option<NodeId> {
    let image = broker.metadata_cache.current();
    let topic = image.topic(TRANSACTION_STATE)?;
    let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    let leader = leader::find_leader(broker, topic, partition_of(transactional_id, count))?;
    Some(leader.node)
}

/// Sends a request about a transactional id to the coordinator on this broker. It is queued now; the future only waits.
pub fn submit<T>(
    broker: &BrokerContext,
    transactional_id: &str,
    input: TransactionInput,
    of: fn(TransactionReply) -> Option<T>,
) -> impl Future<Output = Result<T, ErrorCode>> + Send + use<T> {
    // An empty id belongs to no partition, whoever leads it.
    let named = !transactional_id.is_empty();
    let answer = named.then(|| {
        broker
            .transactions
            .coordinators
            .submit(transactional_id, input, of)
    });
    async move { answer.ok_or(ErrorCode::InvalidRequest)?.await }
}

/// Sends a request that may need a new producer id to the coordinator on this broker: it gets one if it asks for it.
/// The request is queued now; the future only waits.
pub fn submit_with_producer_id<F>(
    broker: &Arc<BrokerContext>,
    transactional_id: String,
    input: F,
) -> impl Future<Output = Result<ProducerIdAndEpoch, ErrorCode>> + Send + use<F>
where
    F: Fn(Option<i64>) -> TransactionInput + Send + Sync + 'static,
{
    let broker = Arc::clone(broker);
    let is_job = transactional_id.starts_with(ID_PREFIX);
    let ask_with = move |broker: &BrokerContext, fresh_producer_id| {
        let input = input(fresh_producer_id);
        submit(broker, &transactional_id, input, |reply| match reply {
            TransactionReply::InitProducerId(decided)
            | TransactionReply::EndTransaction(decided) => Some(decided),
            _ => None,
        })
    };
    let mut answer = ask_with(&broker, None).boxed();
    async move {
        loop {
            match answer.await? {
                Ok(producer) => return Ok(producer),
                Err(TransactionRequestError::Error(code)) => return Err(code),
                Err(TransactionRequestError::NeedsProducerId) => {}
            }
            let id = match broker.producer_ids.try_take() {
                Some(id) => id,
                None => broker.producer_ids.take(&broker.metadata).await?,
            };
            answer = ask_with(&broker, Some(if is_job { job_producer_id(id) } else { id })).boxed();
        }
    }
}
