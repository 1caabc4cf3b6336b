//! Transactions that write one batch to each of their partitions and commit an offset.
//!
//! They use the protocol of `transaction.version` 2 (KIP-890): each transaction has its own epoch, and its first write to
//! a partition adds that partition. So every batch has the sequence 0, and a late request of an earlier transaction has
//! no effect. After an error, the caller initializes a new producer, which aborts what the old one has left open.

use ottla_protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use ottla_protocol::messages::{
    EndTxnRequest, GroupId, InitProducerIdRequest, ProducerId, TopicName, TransactionalId,
    TxnOffsetCommitRequest,
};
use ottla_protocol::records::{Batch, ProducerStamp};
use ottla_protocol::{ErrorCode, Offset, ProducerEpoch};

use crate::Address;
use crate::admin::{AppendFailure, CommittedOffset};
use crate::client::Client;
use crate::error::ClientError;
use crate::partition::TopicPartition;
use crate::wire::str_bytes;

/// The first versions of that protocol. Later ones need topic IDs, or are for two-phase commit.
const INIT_PRODUCER_ID_VERSION: i16 = 5;
const OFFSET_COMMIT_VERSION: i16 = 5;
const END_VERSION: i16 = 5;

/// It holds no connections, so each transaction can use another [`Client`].
#[derive(Debug)]
pub struct TransactionalProducer {
    id: String,
    group: String,
    producer_id: i64,
    epoch: ProducerEpoch,
    coordinator: Address,
    group_coordinator: Address,
}

impl TransactionalProducer {
    /// Fences all earlier producers with this transactional ID, and ends their open transaction.
    pub async fn init(
        client: &Client,
        id: &str,
        group: &str,
        timeout_ms: i32,
    ) -> Result<TransactionalProducer, ClientError> {
        let build = |_| {
            InitProducerIdRequest::default()
                .with_transactional_id(Some(TransactionalId(str_bytes(id))))
                .with_transaction_timeout_ms(timeout_ms)
                .with_producer_id(ProducerId(-1))
                .with_producer_epoch(-1)
        };
        let attempt = |_| async move {
            let coordinator = client
                .admin()
                .find_transaction_coordinator(id)
                .await?
                .address;
            let response = client
                .send_to_address(&coordinator, INIT_PRODUCER_ID_VERSION, build)
                .await?;
            check(id, response.error_code).map(|()| (coordinator, response))
        };
        let may_retry = |it: &ClientError| it.is_retriable() || is_concurrent(it);
        let (coordinator, response) = client
            .retry_within(client.config().call_timeout, may_retry, attempt)
            .await?;
        Ok(TransactionalProducer {
            id: id.to_owned(),
            group: group.to_owned(),
            producer_id: response.producer_id.0,
            epoch: ProducerEpoch(response.producer_epoch),
            coordinator,
            group_coordinator: client.admin().find_coordinator(group).await?.address,
        })
    }

    /// For the batches of the next transaction.
    pub fn stamp(&self) -> ProducerStamp {
        ProducerStamp {
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            base_sequence: 0,
            transactional: true,
        }
    }

    /// Adds an offset of the producer's group to the transaction.
    pub async fn send_offset(
        &self,
        client: &Client,
        partition: &TopicPartition,
        offset: &CommittedOffset,
    ) -> Result<(), ClientError> {
        let committed = TxnOffsetCommitRequestPartition::default()
            .with_partition_index(partition.partition)
            .with_committed_offset(offset.offset.0)
            .with_committed_leader_epoch(offset.leader_epoch.0)
            .with_committed_metadata(Some(str_bytes(&offset.metadata)));
        let topic = TxnOffsetCommitRequestTopic {
            name: TopicName(str_bytes(&partition.topic)),
            partitions: vec![committed],
            ..TxnOffsetCommitRequestTopic::default()
        };
        let request = &TxnOffsetCommitRequest {
            transactional_id: TransactionalId(str_bytes(&self.id)),
            group_id: GroupId(str_bytes(&self.group)),
            producer_id: ProducerId(self.producer_id),
            producer_epoch: self.epoch.0,
            generation_id_or_member_epoch: -1,
            topics: vec![topic],
            ..TxnOffsetCommitRequest::default()
        };
        let attempt = |_| async move {
            let response = client
                .send_to_address(&self.group_coordinator, OFFSET_COMMIT_VERSION, |_| {
                    request.clone()
                })
                .await?;
            let result = response.topics.iter().flat_map(|it| &it.partitions).next();
            let missing = || ClientError::Incomplete {
                api: "TxnOffsetCommit",
                subject: partition.to_string(),
            };
            check(&self.id, result.ok_or_else(missing)?.error_code)
        };
        client
            .retry_within(client.config().call_timeout, is_concurrent, attempt)
            .await
    }

    /// Appends the transaction's only batch for a partition. It must have the [`stamp`](Self::stamp).
    pub async fn append(
        &self,
        client: &Client,
        partition: &TopicPartition,
        batch: &Batch,
    ) -> Result<Offset, AppendFailure> {
        client
            .admin()
            .append_as(Some(&self.id), partition, batch)
            .await
    }

    /// Commits or aborts the transaction. After an error, it may have ended in this way or not.
    pub async fn end(&mut self, client: &Client, commits: bool) -> Result<(), ClientError> {
        let build = |_| {
            EndTxnRequest::default()
                .with_transactional_id(TransactionalId(str_bytes(&self.id)))
                .with_producer_id(ProducerId(self.producer_id))
                .with_producer_epoch(self.epoch.0)
                .with_committed(commits)
        };
        let response = client
            .send_to_address(&self.coordinator, END_VERSION, build)
            .await?;
        check(&self.id, response.error_code)?;
        (self.producer_id, self.epoch) = (
            response.producer_id.0,
            ProducerEpoch(response.producer_epoch),
        );
        Ok(())
    }
}

/// The coordinator answers so until the previous transaction is complete.
fn is_concurrent(error: &ClientError) -> bool {
    error.code() == Some(ErrorCode::ConcurrentTransactions)
}

fn check(id: &str, error_code: i16) -> Result<(), ClientError> {
    match ErrorCode::from_code(error_code) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::rejected(
            format!("transactional ID {id}"),
            code,
            None,
        )),
    }
}
