//! Reading and appending single batches, for callers that keep offsets and sequence numbers themselves.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};

use bytes::Bytes;
use ottla_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_protocol::messages::{BrokerId, FetchRequest, ProduceRequest, TopicName};
use ottla_protocol::records::{Batch, BatchError, Batches, ProducerStamp, RecordError};
use ottla_protocol::{ErrorCode, NodeId, Offset};
use parking_lot::Mutex;

use super::Admin;
use crate::client::LeaderResponse;
use crate::consumer::batch_filter::{AbortedTransactionStart, BatchFilter};
use crate::error::ClientError;
use crate::partition::{IsolationLevel, TopicPartition};
use crate::producer::init_producer_id;
use crate::wire::{Request, str_bytes};

/// The last version of Fetch and Produce with topic names.
const LAST_WITH_NAMES: i16 = 12;
/// Of one read, unless its first batch is larger.
const READ_BYTES_MAX: i32 = 256 * 1024;

#[derive(Clone, Debug)]
pub struct ReadBatches {
    /// Whole batches, also those of markers and of aborted transactions. The first may begin before the offset.
    pub batches: Vec<Batch>,
    pub high_watermark: Offset,
    /// Only a read with `read_committed` has them.
    aborted: Vec<AbortedTransactionStart>,
}

/// What has become of the transaction that wrote a batch.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum TransactionOutcome {
    NotTransactional,
    Committed,
    Aborted,
    /// This transaction, or one that began before it, is still open. Brokers do not tell which.
    Undecided,
}

#[derive(Clone, Debug)]
pub struct AppendFailure {
    pub error: ClientError,
    /// False if it is certain that this call has not written the batch.
    pub may_be_written: bool,
    /// The message of the leader's last response, if it has one.
    pub detail: Option<String>,
    /// The records that this response has named as invalid.
    pub records: Vec<RecordError>,
}

impl Admin<'_> {
    /// The next batches from an offset on, without waiting for any.
    pub async fn read_batches(
        &self,
        partition: &TopicPartition,
        from: Offset,
    ) -> Result<ReadBatches, ClientError> {
        self.read_up_to(
            partition,
            from,
            READ_BYTES_MAX,
            IsolationLevel::ReadUncommitted,
        )
        .await
    }

    /// Like [`read_batches`](Self::read_batches), with the outcome of each batch. If there are transactions, it reads
    /// twice, because only a read with `read_committed` learns which were aborted.
    pub async fn read_batches_with_outcomes(
        &self,
        partition: &TopicPartition,
        from: Offset,
    ) -> Result<Vec<(Batch, TransactionOutcome)>, ClientError> {
        let mut read = self.read_batches(partition, from).await?;
        let mut stable = None;
        if read
            .batches
            .iter()
            .any(|it| it.header.attributes.is_transactional())
        {
            let isolation = IsolationLevel::ReadCommitted;
            let again = self
                .read_up_to(partition, from, READ_BYTES_MAX, isolation)
                .await?;
            if !again.batches.is_empty() {
                (read.batches, stable) = (
                    again.batches,
                    Some(BatchFilter::new(isolation, again.aborted)),
                );
            }
        }
        let with_outcome = |batch: Batch| {
            let outcome = match stable.as_mut().map(|it| it.is_visible(&batch)) {
                _ if !batch.header.attributes.is_transactional() => {
                    TransactionOutcome::NotTransactional
                }
                Some(true) => TransactionOutcome::Committed,
                Some(false) => TransactionOutcome::Aborted,
                None => TransactionOutcome::Undecided,
            };
            (batch, outcome)
        };
        Ok(read.batches.into_iter().map(with_outcome).collect())
    }

    /// Like [`read_batches`](Self::read_batches), but at most one.
    pub async fn read_one_batch(
        &self,
        partition: &TopicPartition,
        from: Offset,
    ) -> Result<ReadBatches, ClientError> {
        self.read_up_to(partition, from, 1, IsolationLevel::ReadUncommitted)
            .await
    }

    /// Where the first of the transactions begins that were open at an offset, and have been aborted since.
    pub async fn first_aborted_at(
        &self,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Result<Option<Offset>, ClientError> {
        let read = self
            .read_up_to(partition, offset, 1, IsolationLevel::ReadCommitted)
            .await?;
        let starts = read.aborted.iter().map(|it| it.first_offset);
        Ok(starts.filter(|it| *it < offset).min())
    }

    async fn read_up_to(
        &self,
        partition: &TopicPartition,
        from: Offset,
        bytes_max: i32,
        isolation: IsolationLevel,
    ) -> Result<ReadBatches, ClientError> {
        let asked = FetchPartition::default()
            .with_partition(partition.partition)
            .with_fetch_offset(from.0)
            .with_partition_max_bytes(bytes_max);
        let topic = FetchTopic::default()
            .with_topic(TopicName(str_bytes(&partition.topic)))
            .with_partitions(vec![asked]);
        let request = &FetchRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_isolation_level(isolation.code())
            .with_max_bytes(bytes_max)
            .with_topics(vec![topic]);
        self.on_leader(partition, |leader| async move {
            let response = self.send_with_names(leader, request).await?;
            let found = response.responses.into_iter().flat_map(|it| it.partitions);
            let results = found.map(|it| {
                let read = as_result(it.error_code).and_then(|()| {
                    let aborted = it.aborted_transactions.iter().flatten().map(|it| {
                        AbortedTransactionStart {
                            producer_id: it.producer_id.0,
                            first_offset: Offset(it.first_offset),
                        }
                    });
                    Ok(ReadBatches {
                        aborted: aborted.collect(),
                        batches: whole_batches(Batches(it.records.unwrap_or_default()))?,
                        high_watermark: Offset(it.high_watermark),
                    })
                });
                (partition.clone(), read)
            });
            Ok(results.collect())
        })
        .await
    }

    /// Appends a batch with `acks=all` and returns its first offset. Retries can repeat a batch without a producer id.
    pub async fn append_batch(
        &self,
        partition: &TopicPartition,
        batch: &Batch,
    ) -> Result<Offset, AppendFailure> {
        self.append_as(None, partition, batch).await
    }

    /// Appends [batches that keep their offsets](ottla_protocol::records::restored) to a topic that is being restored.
    pub async fn append_restored(
        &self,
        partition: &TopicPartition,
        batches: &[Batch],
    ) -> Result<(), AppendFailure> {
        let mut records = Vec::with_capacity(batches.iter().map(Batch::size_bytes).sum());
        for batch in batches {
            records.extend_from_slice(&batch.header.encode());
            records.extend_from_slice(&batch.payload);
        }
        self.append_records(None, partition, records.into())
            .await
            .map(drop)
    }

    pub(crate) async fn append_as(
        &self,
        transactional_id: Option<&str>,
        partition: &TopicPartition,
        batch: &Batch,
    ) -> Result<Offset, AppendFailure> {
        self.append_records(transactional_id, partition, batch.to_bytes())
            .await
    }

    async fn append_records(
        &self,
        transactional_id: Option<&str>,
        partition: &TopicPartition,
        records: Bytes,
    ) -> Result<Offset, AppendFailure> {
        let data = PartitionProduceData::default()
            .with_index(partition.partition)
            .with_records(Some(records));
        let topic = TopicProduceData::default()
            .with_name(TopicName(str_bytes(&partition.topic)))
            .with_partition_data(vec![data]);
        let request = &ProduceRequest::default()
            .with_transactional_id(transactional_id.map(|it| str_bytes(it).into()))
            .with_acks(-1)
            .with_timeout_ms(self.broker_timeout_ms())
            .with_topic_data(vec![topic]);
        let (attempts, detail) = (&AtomicU32::new(0), &Mutex::new(None));
        let records = &Mutex::new(Vec::new());
        let appended = self.on_leader(partition, |leader| async move {
            attempts.fetch_add(1, Ordering::Relaxed);
            let response = self.send_with_names(leader, request).await?;
            let found = response
                .responses
                .iter()
                .flat_map(|it| &it.partition_responses);
            let results = found.map(|it| {
                *detail.lock() = it.error_message.as_ref().map(ToString::to_string);
                let rejected = it.record_errors.iter().map(|it| RecordError {
                    batch_index: it.batch_index,
                    message: it
                        .batch_index_error_message
                        .as_deref()
                        .unwrap_or_default()
                        .to_owned(),
                });
                *records.lock() = rejected.collect();
                (
                    partition.clone(),
                    as_result(it.error_code).map(|()| Offset(it.base_offset)),
                )
            });
            Ok(results.collect())
        });
        appended.await.map_err(|mut error| {
            let detail = detail.lock().take();
            if let ClientError::Rejected { detail: own, .. } = &mut error {
                *own = own.take().or_else(|| detail.clone());
            }
            let may_be_written = attempts.load(Ordering::Relaxed) > u32::from(is_rejection(&error));
            AppendFailure {
                error,
                may_be_written,
                detail,
                records: std::mem::take(&mut records.lock()),
            }
        })
    }

    /// A new idempotent producer, at sequence 0.
    pub async fn new_producer(&self) -> Result<ProducerStamp, ClientError> {
        let identity = self.client.retry(|_| init_producer_id(self.client)).await?;
        Ok(ProducerStamp {
            producer_id: identity.id,
            producer_epoch: identity.epoch,
            base_sequence: 0,
            transactional: false,
        })
    }

    pub(super) async fn on_leader<T, F: Future<Output = LeaderResponse<T>>>(
        &self,
        partition: &TopicPartition,
        ask: impl Fn(NodeId) -> F,
    ) -> Result<T, ClientError> {
        let requests = BTreeMap::from([(partition.clone(), ())]);
        let results = self
            .client
            .request_by_leader(requests, |leader, _| ask(leader));
        results
            .await
            .remove(partition)
            .expect("every partition is in the result")
    }

    async fn send_with_names<R: Request + Clone>(
        &self,
        node: NodeId,
        request: &R,
    ) -> Result<R::Response, ClientError> {
        let view = self.client.view();
        let broker = view
            .brokers
            .get(&node)
            .ok_or(ClientError::UnknownBroker(node))?;
        self.client
            .send_to_address(&broker.address, LAST_WITH_NAMES, |_| request.clone())
            .await
    }
}

pub(super) fn as_result(error_code: i16) -> Result<(), ErrorCode> {
    match ErrorCode::from_code(error_code) {
        ErrorCode::None => Ok(()),
        code => Err(code),
    }
}

/// Whether a broker has turned a batch down before it came to the log.
fn is_rejection(error: &ClientError) -> bool {
    matches!(
        error.code(),
        Some(
            ErrorCode::MessageTooLarge
                | ErrorCode::OffsetOutOfRange
                | ErrorCode::RecordListTooLarge
                | ErrorCode::InvalidRecord
                | ErrorCode::InvalidTimestamp
                | ErrorCode::InvalidUpdateVersion
                | ErrorCode::InvalidTopicException
                | ErrorCode::TopicAuthorizationFailed
        )
    )
}

/// Kafka cuts off the last batch at the size limit.
pub(crate) fn whole_batches(batches: Batches) -> Result<Vec<Batch>, ErrorCode> {
    let whole = batches.take_while(|it| !matches!(it, Err(BatchError::Truncated { .. })));
    let checked = whole.map(|it| it.and_then(|batch| batch.verify_crc().map(|()| batch)));
    checked
        .collect::<Result<_, _>>()
        .map_err(|_| ErrorCode::CorruptMessage)
}
