//! Listing, describing and aborting transactions (KIP-664).

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use ottla_protocol::messages::describe_producers_request::TopicRequest;
use ottla_protocol::messages::write_txn_markers::WritableTxnMarker;
use ottla_protocol::messages::write_txn_markers_request::WritableTxnMarkerTopic;
use ottla_protocol::messages::{
    DescribeProducersRequest, DescribeTransactionsRequest, InitProducerIdRequest,
    ListTransactionsRequest, ProducerId, TopicName, TransactionalId, WriteTxnMarkersRequest,
};
use ottla_protocol::{ErrorCode, NodeId, Offset};

use super::Admin;
use super::batches::as_result;
use super::coordinators::ANY_VERSION;
use super::group_offsets::by_topic;
use super::reassignments::check;
use crate::client::{IfMissing, LeaderResponse, PerPartition};
use crate::error::ClientError;
use crate::partition::TopicPartition;
use crate::wire::str_bytes;

/// Later versions are for two-phase commit.
const INIT_PRODUCER_ID_VERSION: i16 = 5;

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TransactionListing {
    pub id: String,
    pub producer_id: i64,
    /// Kafka's name for it, such as `Ongoing`.
    pub state: String,
    pub coordinator: NodeId,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TransactionDescription {
    pub listing: TransactionListing,
    pub producer_epoch: i16,
    pub timeout_ms: i32,
    /// `None` if no transaction has begun.
    pub started_ms: Option<i64>,
    /// Those that the caller may describe.
    pub partitions: Vec<TopicPartition>,
}

/// A producer as the leader of a partition knows it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ActiveProducer {
    pub id: i64,
    pub epoch: i16,
    pub last_sequence: i32,
    pub last_timestamp: i64,
    pub coordinator_epoch: i32,
    /// The first offset of its open transaction.
    pub transaction_start: Option<Offset>,
}

impl Admin<'_> {
    /// The transactional IDs of all coordinators, sorted.
    pub async fn list_transactions(&self) -> Result<Vec<TransactionListing>, ClientError> {
        let list_on = |node: NodeId| async move {
            let response = self
                .client
                .send_to_node(node, |_| ListTransactionsRequest::default())
                .await?;
            check(
                &format!("the transactions of broker {node}"),
                response.error_code,
                None,
            )?;
            let listed = response
                .transaction_states
                .iter()
                .map(|it| TransactionListing {
                    id: it.transactional_id.to_string(),
                    producer_id: it.producer_id.0,
                    state: it.transaction_state.to_string(),
                    coordinator: node,
                });
            Ok::<_, ClientError>(Vec::from_iter(listed))
        };
        let attempt = |_| async move {
            self.client.refresh_metadata(&[], IfMissing::Fail).await?;
            let nodes = Vec::from_iter(self.client.view().brokers.keys().copied());
            try_join_all(nodes.into_iter().map(list_on)).await
        };
        let listed = self.client.retry(attempt).await?.into_iter().flatten();
        let by_id: BTreeMap<_, _> = listed.map(|it| (it.id.clone(), it)).collect();
        Ok(by_id.into_values().collect())
    }

    pub async fn describe_transaction(
        &self,
        id: &str,
    ) -> Result<TransactionDescription, ClientError> {
        let build = |_| {
            DescribeTransactionsRequest::default()
                .with_transactional_ids(vec![TransactionalId(str_bytes(id))])
        };
        let attempt = |_| async move {
            let coordinator = self.find_transaction_coordinator(id).await?;
            let response = self
                .client
                .send_to_address(&coordinator.address, ANY_VERSION, build)
                .await?;
            let subject = format!("transactional ID {id}");
            let Some(found) = response.transaction_states.first() else {
                return Err(ClientError::Incomplete {
                    api: "DescribeTransactions",
                    subject,
                });
            };
            check(&subject, found.error_code, None)?;
            let partitions = found.topics.iter().flat_map(|topic| {
                topic
                    .partitions
                    .iter()
                    .map(|it| TopicPartition::new(topic.topic.as_str(), *it))
            });
            Ok(TransactionDescription {
                listing: TransactionListing {
                    id: id.to_owned(),
                    producer_id: found.producer_id.0,
                    state: found.transaction_state.to_string(),
                    coordinator: coordinator.id,
                },
                producer_epoch: found.producer_epoch,
                timeout_ms: found.transaction_timeout_ms,
                started_ms: Some(found.transaction_start_time_ms).filter(|it| *it >= 0),
                partitions: partitions.collect(),
            })
        };
        self.client.retry(attempt).await
    }

    /// Aborts the open transaction by fencing its producer, as a new producer with the same ID would.
    pub async fn fence_producer(
        &self,
        transaction: &TransactionDescription,
    ) -> Result<(), ClientError> {
        let id = &transaction.listing.id;
        let build = |_| {
            InitProducerIdRequest::default()
                .with_transactional_id(Some(TransactionalId(str_bytes(id))))
                .with_transaction_timeout_ms(transaction.timeout_ms)
                .with_producer_id(ProducerId(-1))
                .with_producer_epoch(-1)
        };
        let attempt = |_| async move {
            let address = self.find_transaction_coordinator(id).await?.address;
            let response = self
                .client
                .send_to_address(&address, INIT_PRODUCER_ID_VERSION, build)
                .await?;
            check(&format!("transactional ID {id}"), response.error_code, None)
        };
        // The coordinator answers so until the abort is complete.
        let may_retry = |it: &ClientError| {
            it.is_retriable() || it.code() == Some(ErrorCode::ConcurrentTransactions)
        };
        self.client
            .retry_within(self.client.config().call_timeout, may_retry, attempt)
            .await
    }

    pub async fn describe_producers(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> PerPartition<Vec<ActiveProducer>> {
        let asked = partitions.iter().map(|it| (it.clone(), ())).collect();
        let ask = |leader, group| self.producers_on_leader(leader, group);
        self.client.request_by_leader(asked, ask).await
    }

    async fn producers_on_leader(
        &self,
        leader: NodeId,
        group: Vec<(TopicPartition, ())>,
    ) -> LeaderResponse<Vec<ActiveProducer>> {
        let topics = by_topic(group.iter().map(|it| (&it.0, ())))
            .into_iter()
            .map(|(name, partitions)| {
                TopicRequest::default()
                    .with_name(TopicName(str_bytes(name)))
                    .with_partition_indexes(partitions.iter().map(|it| it.0).collect())
            });
        let request = DescribeProducersRequest::default().with_topics(topics.collect());
        let response = self
            .client
            .send_to_node(leader, |_| request.clone())
            .await?;
        let mut results = Vec::new();
        for topic in &response.topics {
            for found in &topic.partitions {
                let producers = found.active_producers.iter().map(|it| ActiveProducer {
                    id: it.producer_id.0,
                    epoch: it.producer_epoch.try_into().unwrap_or(-1),
                    last_sequence: it.last_sequence,
                    last_timestamp: it.last_timestamp,
                    coordinator_epoch: it.coordinator_epoch,
                    transaction_start: Some(Offset(it.current_txn_start_offset))
                        .filter(|it| it.0 >= 0),
                });
                let partition = TopicPartition::new(topic.name.as_str(), found.partition_index);
                results.push((
                    partition,
                    as_result(found.error_code).map(|()| producers.collect()),
                ));
            }
        }
        Ok(results)
    }

    /// Writes an abort marker to one partition, for a transaction that no coordinator will end.
    pub async fn write_abort_marker(
        &self,
        partition: &TopicPartition,
        producer: ActiveProducer,
    ) -> Result<(), ClientError> {
        let topic = WritableTxnMarkerTopic::default()
            .with_name(TopicName(str_bytes(&partition.topic)))
            .with_partition_indexes(vec![partition.partition]);
        let marker = WritableTxnMarker {
            producer_id: ProducerId(producer.id),
            producer_epoch: producer.epoch,
            topics: vec![topic],
            // As in Kafka's tool: a producer without any marker has the epoch −1.
            coordinator_epoch: producer.coordinator_epoch.max(0),
            ..WritableTxnMarker::default()
        };
        let request = &WriteTxnMarkersRequest {
            markers: vec![marker],
            ..WriteTxnMarkersRequest::default()
        };
        self.on_leader(partition, |leader| async move {
            let response = self
                .client
                .send_to_node(leader, |_| request.clone())
                .await?;
            let found = response
                .markers
                .iter()
                .flat_map(|it| &it.topics)
                .flat_map(|it| &it.partitions);
            Ok(found
                .map(|it| (partition.clone(), as_result(it.error_code)))
                .collect())
        })
        .await
    }
}
