//! Appends batches of transactions to partitions.

use std::sync::Arc;

use futures::future::BoxFuture;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::errors::PartitionProduceError;
use ottla_broker_state::transactions::{
    SupportedErrors, TransactionVerifier, TransactionalWrite, produce_error,
};
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_network::server::ClientPeer;
use ottla_protocol::messages::ProduceRequest;
use ottla_protocol::records::{BatchHeader, CheckedBatch};
use ottla_protocol::request::RequestHeader;
use ottla_protocol::{ErrorCode, LeaderEpoch, TopicId};
use ottla_replication::{AppendError, AppendTicket, AppendedBatch, Partition};
use ottla_storage::{AppendCondition, ExpectedOffsets};
use tokio::sync::oneshot;

use super::commands::look_up_and_propose;

/// First version whose clients know TRANSACTION_ABORTABLE; from the next one on, each transaction has its own epoch.
const FIRST_WITH_ABORTABLE: i16 = 11;

/// A batch that has been proposed to its partition, or will be.
pub(super) enum PendingAppend {
    /// It has been proposed.
    Proposed(AppendTicket),
    /// The transaction is being verified by its coordinator.
    Verifying(oneshot::Receiver<Result<AppendTicket, ErrorCode>>),
    /// The future checks its records or its schemas, or looks up its keys, and then proposes it.
    Validating(BoxFuture<'static, Result<PendingAppend, PartitionProduceError>>),
}

/// Where a batch goes.
pub(super) struct AppendTarget<'a> {
    pub(super) call: RequestContext<'a>,
    pub(super) topic: &'a TopicImage,
    pub(super) number: i32,
    pub(super) partition: &'a Partition,
    /// Of the request's transactional batches.
    pub(super) transactional_id: Option<&'a str>,
    pub(super) expected: Option<Box<ExpectedOffsets>>,
}

/// An [`AppendTarget`] for a batch that has to wait.
pub(super) struct OwnedAppendTarget {
    pub(super) broker: Arc<BrokerContext>,
    peer: Arc<ClientPeer>,
    header: RequestHeader,
    topic_id: TopicId,
    number: i32,
    pub(super) partition: Partition,
    transactional_id: Option<String>,
}

impl AppendTarget<'_> {
    /// # Errors
    /// This broker does not lead the partition.
    pub(super) fn propose(mut self, batch: CheckedBatch) -> Result<PendingAppend, ErrorCode> {
        let log = self.partition.log();
        match self.expected.take_if(|it| !log.look_up_in_memory(it)) {
            Some(expected) => Ok(look_up_and_propose(self.to_owned(), expected, batch)),
            None => self.propose_now(batch),
        }
    }

    /// The expected offsets have been looked up.
    pub(super) fn propose_now(self, batch: CheckedBatch) -> Result<PendingAppend, ErrorCode> {
        match self.transactional_id {
            Some(id) if batch.batch().header.attributes.is_transactional() => {
                verify_and_propose(self, id, batch)
            }
            _ => {
                let condition = self.expected.map(|it| AppendCondition {
                    expected: Some(it),
                    ..AppendCondition::default()
                });
                Ok(PendingAppend::Proposed(
                    self.partition.propose(batch, condition),
                ))
            }
        }
    }

    /// Records that a transactional batch was not proposed: later ones must not be accepted as the first.
    pub(super) fn record_rejected(&self, records: &[u8]) {
        let header =
            BatchHeader::parse(records).filter(|header| header.attributes.is_transactional());
        if let (Some(id), Some(header), Some(leader_epoch)) = (
            self.transactional_id,
            header,
            self.partition.leading_epoch(),
        ) {
            let write = write(self.topic, self.number, leader_epoch, id, &header);
            self.call
                .broker
                .transactions
                .verifier
                .record_rejected(write);
        }
    }

    /// Without the expected offsets.
    pub(super) fn to_owned(&self) -> OwnedAppendTarget {
        OwnedAppendTarget {
            broker: Arc::clone(self.call.broker),
            peer: Arc::clone(self.call.peer),
            header: self.call.header.clone(),
            topic_id: self.topic.id,
            number: self.number,
            partition: self.partition.clone(),
            transactional_id: self.transactional_id.map(str::to_owned),
        }
    }
}

impl OwnedAppendTarget {
    /// # Errors
    /// The topic has been deleted.
    pub(super) fn borrow<'a>(
        &'a self,
        image: &'a MetadataImage,
    ) -> Result<AppendTarget<'a>, ErrorCode> {
        Ok(AppendTarget {
            call: RequestContext {
                broker: &self.broker,
                peer: &self.peer,
                header: &self.header,
            },
            topic: image
                .topic_by_id(self.topic_id)
                .ok_or(ErrorCode::UnknownTopicOrPartition)?,
            number: self.number,
            partition: &self.partition,
            transactional_id: self.transactional_id.as_deref(),
            expected: None,
        })
    }
}

impl PendingAppend {
    /// Waits for the result of the append; returns an error if the batch was never proposed.
    pub(super) async fn appended(
        mut self,
    ) -> Result<Result<AppendedBatch, AppendError>, PartitionProduceError> {
        let ticket = loop {
            self = match self {
                PendingAppend::Proposed(ticket) => break ticket,
                PendingAppend::Verifying(ticket) => {
                    break ticket.await.map_err(|_| ErrorCode::NotEnoughReplicas)??;
                }
                PendingAppend::Validating(validated) => validated.await?,
            };
        };
        Ok(ticket.await)
    }
}

/// The transactional id of the transactional batches in a request, if there are any.
///
/// # Errors
/// The client may not use the id, or the batches have several producers.
pub(super) fn transactional_id(
    call: RequestContext<'_>,
    request: &ProduceRequest,
) -> Result<Option<String>, ErrorCode> {
    let topics = request.topic_data.iter();
    let partitions = topics.flat_map(|topic| &topic.partition_data);
    let headers = partitions.filter_map(|partition| {
        let records = partition.records.as_deref().unwrap_or_default();
        BatchHeader::parse(records)
    });
    let mut producers = headers
        .filter(|header| header.attributes.is_transactional())
        .map(|header| (header.producer_id, header.producer_epoch));
    let Some(producer) = producers.next() else {
        return Ok(None);
    };
    let id = request.transactional_id.as_ref();
    let id = id.filter(|id| call.is_authorized(Operation::Write, AclResource::TransactionalId(id)));
    let id = id.ok_or(ErrorCode::TransactionalIdAuthorizationFailed)?;
    if producers.all(|other| other == producer) {
        Ok(Some(id.to_string()))
    } else {
        Err(ErrorCode::InvalidProducerIdMapping)
    }
}

/// Proposes a transactional batch to a partition as soon as it is verified that the partition is part of the
/// transaction.
///
/// # Errors
/// This broker does not lead the partition.
fn verify_and_propose(
    target: AppendTarget<'_>,
    transactional_id: &str,
    batch: CheckedBatch,
) -> Result<PendingAppend, ErrorCode> {
    let AppendTarget {
        call,
        topic,
        number,
        partition,
        expected,
        ..
    } = target;
    let leader_epoch = partition.leading_epoch();
    let leader_epoch = leader_epoch.ok_or(ErrorCode::NotLeaderOrFollower)?;
    let header = &batch.batch().header;
    let errors = SupportedErrors::of(call.version(), FIRST_WITH_ABORTABLE);
    let epoch_per_transaction = errors == SupportedErrors::EpochPerTransaction;
    let write = write(topic, number, leader_epoch, transactional_id, header);
    let write = TransactionalWrite {
        adds_partition: epoch_per_transaction,
        ..write
    };
    let condition = AppendCondition {
        term: Some(leader_epoch),
        epoch_per_transaction,
        expected,
        ..AppendCondition::default()
    };
    let partition = partition.clone();
    let (sender, receiver) = oneshot::channel();
    let then = move |allowed: Result<(), ErrorCode>| {
        let ticket = allowed.map(|()| partition.propose(batch, Some(condition)));
        // The requester may be gone.
        let _ = sender.send(ticket.map_err(|code| produce_error(code, errors)));
    };
    TransactionVerifier::verify(call.broker, write, Box::new(then));
    Ok(PendingAppend::Verifying(receiver))
}

fn write(
    topic: &TopicImage,
    number: i32,
    leader_epoch: LeaderEpoch,
    transactional_id: &str,
    header: &BatchHeader,
) -> TransactionalWrite {
    TransactionalWrite {
        partition: (topic.id, number),
        topic: topic.name.to_string(),
        leader_epoch,
        transactional_id: transactional_id.to_owned(),
        producer_id: header.producer_id,
        producer_epoch: header.producer_epoch,
        sequence: header.base_sequence,
        adds_partition: false,
    }
}
