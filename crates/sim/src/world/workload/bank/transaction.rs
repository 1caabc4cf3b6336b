//! A transactional producer that follows the protocol of `transaction.version` 1 or 2.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_client::{Address, BrokerConnection, Client};
use ottla_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use ottla_protocol::messages::metadata_request::MetadataRequestTopic;
use ottla_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use ottla_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, FindCoordinatorRequest,
    InitProducerIdRequest, MetadataRequest, ProduceRequest, StrBytes, TransactionalId,
    TxnOffsetCommitRequest,
};
use ottla_protocol::records::{BatchBuilder, Compression, ProducerStamp};
use ottla_protocol::{ErrorCode, NodeId, ProducerEpoch};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::super::connect::RETRY_DELAY;
use super::super::jobs::now_ms;

/// How long a request is retried.
const RETRY_MAX: Duration = Duration::from_secs(15);
const TIMEOUT_MS: i32 = 8_000;
const FIND_VERSION: i16 = 3;
const METADATA_VERSION: i16 = 8;
const INIT_VERSION: i16 = 4;
const ADD_VERSION: i16 = 3;
const ADD_OFFSETS_VERSION: i16 = 3;
/// The key types of FindCoordinator.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;

/// The `transaction.version` whose protocol a producer follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::world) enum TransactionVersion {
    /// All transactions of a producer have the same epoch.
    One,
    /// The epoch is increased with each transaction (KIP-890).
    Two,
}

/// The result of ending a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::world) enum EndOutcome {
    /// Committed or aborted, as requested.
    Done,
    /// Rejected: the transaction is or will be aborted, or its outcome is unknown.
    Rejected,
}

/// A request failed: the transaction can only be aborted.
#[derive(Clone, Copy, Debug)]
pub(in crate::world) struct RequestFailed;

pub(in crate::world) struct SimTransactionalProducer {
    /// The key of the next records.
    pub(in crate::world) key: Option<String>,
    client: Client,
    transactional_id: String,
    level: TransactionVersion,
    id: i64,
    epoch: i16,
    sequences: BTreeMap<(String, i32), i32>,
    /// The partitions that this transaction has written to.
    added: Vec<(String, i32)>,
    /// The known leaders of partitions.
    leaders: Mutex<BTreeMap<(String, i32), Address>>,
}

impl SimTransactionalProducer {
    /// Initialises a producer id, which fences all earlier producers with this transactional id.
    pub(in crate::world) async fn begin(
        client: &Client,
        transactional_id: &str,
        level: TransactionVersion,
    ) -> Option<SimTransactionalProducer> {
        let mut producer = SimTransactionalProducer {
            key: None,
            client: client.clone(),
            transactional_id: transactional_id.to_owned(),
            level,
            id: -1,
            epoch: -1,
            sequences: BTreeMap::new(),
            added: Vec::new(),
            leaders: Mutex::default(),
        };
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(producer.name()))
            .with_transaction_timeout_ms(TIMEOUT_MS)
            .with_producer_id((-1).into())
            .with_producer_epoch(-1);
        let response = producer
            .retry(async |producer| {
                let connection = producer.coordinator(TRANSACTION, transactional_id).await?;
                let response = connection
                    .call_with_version(&request, INIT_VERSION)
                    .await
                    .ok()?;
                tracing::debug!(
                    ?response,
                    transactional_id,
                    "The producer id is initialised"
                );
                (response.error_code == 0).then_some(response)
            })
            .await?;
        (producer.id, producer.epoch) = (response.producer_id.0, response.producer_epoch);
        Some(producer)
    }

    fn name(&self) -> TransactionalId {
        text(&self.transactional_id).into()
    }

    /// Repeats the attempt until it succeeds or takes too long.
    async fn retry<T>(
        &self,
        mut attempt: impl AsyncFnMut(&SimTransactionalProducer) -> Option<T>,
    ) -> Option<T> {
        let deadline = Instant::now() + RETRY_MAX;
        loop {
            if let Some(done) = attempt(self).await {
                return Some(done);
            }
            if Instant::now() > deadline {
                return None;
            }
            sleep(RETRY_DELAY / 4).await;
        }
    }

    /// A connection to the coordinator of a group or a transactional id.
    async fn coordinator(&self, kind: i8, key: &str) -> Option<BrokerConnection> {
        let request = FindCoordinatorRequest::default()
            .with_key_type(kind)
            .with_key(text(key));
        for connection in self.brokers().await {
            let Ok(response) = connection.call_with_version(&request, FIND_VERSION).await else {
                continue;
            };
            if response.error_code == 0 {
                let port = u16::try_from(response.port).ok()?;
                let address = Address::new(response.host.to_string(), port);
                return self.client.connection_at(&address).await.ok();
            }
        }
        None
    }

    /// Writes a record to a partition as part of the transaction.
    pub(in crate::world) async fn write(
        &mut self,
        topic: &str,
        partition: i32,
        value: &str,
    ) -> Result<(), RequestFailed> {
        let place = (topic.to_owned(), partition);
        if self.level == TransactionVersion::One && !self.added.contains(&place) {
            self.add(topic, partition).await?;
        }
        self.added.push(place.clone());
        let sequence = self.sequences.get(&place).copied().unwrap_or(0);
        let request = self.produce_request(topic, partition, value, sequence);
        let version = match self.level {
            TransactionVersion::One => 11,
            TransactionVersion::Two => 12,
        };
        let code = self
            .retry(async |producer| {
                let leader = producer.leader(topic, partition).await?;
                let response = leader.call_with_version(&request, version).await;
                if response.is_err() {
                    producer.leaders.lock().clear();
                }
                let code = response
                    .ok()
                    .map(|response| response.responses[0].partition_responses[0].error_code);
                producer.final_code("Produce", code)
            })
            .await;
        match code {
            Some(ErrorCode::None) => {
                self.sequences.insert(place, sequence + 1);
                Ok(())
            }
            _ => Err(RequestFailed),
        }
    }

    pub(in crate::world) fn produce_request(
        &self,
        topic: &str,
        partition: i32,
        value: &str,
        sequence: i32,
    ) -> ProduceRequest {
        let mut builder = BatchBuilder::new(Compression::None).with_producer(ProducerStamp {
            producer_id: self.id,
            producer_epoch: ProducerEpoch(self.epoch),
            base_sequence: sequence,
            transactional: true,
        });
        builder.push(
            now_ms(),
            self.key.as_deref().map(str::as_bytes),
            Some(value.as_bytes()),
            &[],
        );
        let batch = builder.build().expect("nothing is compressed");
        let partition = PartitionProduceData::default()
            .with_index(partition)
            .with_records(Some(batch.to_bytes()));
        let topic = TopicProduceData::default()
            .with_name(text(topic).into())
            .with_partition_data(vec![partition]);
        ProduceRequest::default()
            .with_transactional_id(Some(self.name()))
            .with_acks(-1)
            .with_timeout_ms(2_000)
            .with_topic_data(vec![topic])
    }

    /// A connection to the leader of a partition.
    async fn leader(&self, topic: &str, partition: i32) -> Option<BrokerConnection> {
        let place = (topic.to_owned(), partition);
        let known = self.leaders.lock().get(&place).cloned();
        let address = match known {
            Some(address) => address,
            None => self.find_leader(topic, partition).await?,
        };
        let connection = self.client.connection_at(&address).await.ok();
        if connection.is_some() {
            self.leaders.lock().insert(place, address);
        }
        connection
    }

    async fn find_leader(&self, topic: &str, partition: i32) -> Option<Address> {
        let topic = MetadataRequestTopic::default().with_name(Some(text(topic).into()));
        let request = MetadataRequest::default().with_topics(Some(vec![topic]));
        for connection in self.brokers().await {
            let Ok(response) = connection
                .call_with_version(&request, METADATA_VERSION)
                .await
            else {
                continue;
            };
            let partitions = response.topics.first()?.partitions.iter();
            let leader = partitions
                .filter(|it| it.partition_index == partition)
                .map(|it| it.leader_id)
                .next()?;
            let broker = response.brokers.iter().find(|it| it.node_id == leader)?;
            let port = u16::try_from(broker.port).ok()?;
            return Some(Address::new(broker.host.to_string(), port));
        }
        None
    }

    /// Connections to all brokers that can be reached.
    async fn brokers(&self) -> Vec<BrokerConnection> {
        let all: Vec<NodeId> = self.client.view().brokers.keys().copied().collect();
        let mut reached = Vec::new();
        for broker in all {
            reached.extend(self.client.connection(broker).await.ok());
        }
        reached
    }

    /// The error code, unless it is a retriable one.
    fn final_code(&self, what: &str, code: Option<i16>) -> Option<ErrorCode> {
        let code = ErrorCode::from_code(code?);
        if code != ErrorCode::None {
            let (id, epoch) = (self.id, self.epoch);
            tracing::debug!(
                what,
                ?code,
                id,
                epoch,
                "A transactional request was rejected"
            );
        }
        if code != ErrorCode::None {
            self.leaders.lock().clear();
        }
        let is_final = code == ErrorCode::None || !code.retriable();
        is_final.then_some(code)
    }

    async fn add(&mut self, topic: &str, partition: i32) -> Result<(), RequestFailed> {
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(text(topic).into())
            .with_partitions(vec![partition]);
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(self.name())
            .with_v3_and_below_producer_id(self.id.into())
            .with_v3_and_below_producer_epoch(self.epoch)
            .with_v3_and_below_topics(vec![topic]);
        let code = self
            .retry(async |producer| {
                let id = &producer.transactional_id;
                let connection = producer.coordinator(TRANSACTION, id).await?;
                let response = connection
                    .call_with_version(&request, ADD_VERSION)
                    .await
                    .ok()?;
                let topic = &response.results_by_topic_v3_and_below[0];
                let code = topic.results_by_partition[0].partition_error_code;
                producer.final_code("AddPartitionsToTxn", Some(code))
            })
            .await;
        match code {
            Some(ErrorCode::None) => Ok(()),
            _ => Err(RequestFailed),
        }
    }

    /// Commits an offset of a group as part of the transaction.
    pub(in crate::world) async fn commit_offset(
        &mut self,
        group: &str,
        topic: &str,
        offset: i64,
    ) -> Result<(), RequestFailed> {
        if self.level == TransactionVersion::One {
            self.add_offsets(group).await?;
        }
        let partition = TxnOffsetCommitRequestPartition::default()
            .with_committed_offset(offset)
            .with_committed_leader_epoch(-1);
        let request = TxnOffsetCommitRequest {
            transactional_id: self.name(),
            group_id: text(group).into(),
            producer_id: self.id.into(),
            producer_epoch: self.epoch,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: text(topic).into(),
                partitions: vec![partition],
                ..TxnOffsetCommitRequestTopic::default()
            }],
            ..TxnOffsetCommitRequest::default()
        };
        let version = match self.level {
            TransactionVersion::One => 4,
            TransactionVersion::Two => 5,
        };
        let code = self
            .retry(async |producer| {
                let connection = producer.coordinator(GROUP, group).await?;
                let response = connection.call_with_version(&request, version).await.ok()?;
                let code = response.topics[0].partitions[0].error_code;
                producer.final_code("TxnOffsetCommit", Some(code))
            })
            .await;
        match code {
            Some(ErrorCode::None) => Ok(()),
            _ => Err(RequestFailed),
        }
    }

    async fn add_offsets(&mut self, group: &str) -> Result<(), RequestFailed> {
        let request = AddOffsetsToTxnRequest::default()
            .with_transactional_id(self.name())
            .with_producer_id(self.id.into())
            .with_producer_epoch(self.epoch)
            .with_group_id(text(group).into());
        let code = self
            .retry(async |producer| {
                let id = &producer.transactional_id;
                let connection = producer.coordinator(TRANSACTION, id).await?;
                let response = connection
                    .call_with_version(&request, ADD_OFFSETS_VERSION)
                    .await
                    .ok()?;
                producer.final_code("AddOffsetsToTxn", Some(response.error_code))
            })
            .await;
        match code {
            Some(ErrorCode::None) => Ok(()),
            _ => Err(RequestFailed),
        }
    }

    /// Ends the transaction; `None` if its outcome is unknown.
    pub(in crate::world) async fn end(&mut self, commits: bool) -> Option<EndOutcome> {
        let request = self.end_request(commits);
        let version = self.end_version();
        let (code, id, epoch) = self
            .retry(async |producer| {
                let id = &producer.transactional_id;
                let connection = producer.coordinator(TRANSACTION, id).await?;
                let response = connection.call_with_version(&request, version).await.ok()?;
                let code = producer.final_code("EndTxn", Some(response.error_code))?;
                Some((code, response.producer_id.0, response.producer_epoch))
            })
            .await?;
        self.added.clear();
        if code != ErrorCode::None {
            return Some(EndOutcome::Rejected);
        }
        if self.level == TransactionVersion::Two {
            (self.id, self.epoch) = (id, epoch);
            self.sequences.clear();
        }
        Some(EndOutcome::Done)
    }

    fn end_request(&self, commits: bool) -> EndTxnRequest {
        EndTxnRequest::default()
            .with_transactional_id(self.name())
            .with_producer_id(self.id.into())
            .with_producer_epoch(self.epoch)
            .with_committed(commits)
    }

    fn end_version(&self) -> i16 {
        match self.level {
            TransactionVersion::One => 4,
            TransactionVersion::Two => 5,
        }
    }

    /// An EndTxn request for this transaction that will arrive late. The producer takes it for
    /// lost, and uses new connections from now on.
    pub(in crate::world) async fn delayed_end(&mut self, commits: bool) -> Option<DelayedEndTxn> {
        let new_client = self.client.with_own_connections();
        let old_producer = SimTransactionalProducer {
            key: None,
            client: std::mem::replace(&mut self.client, new_client),
            transactional_id: self.transactional_id.clone(),
            level: self.level,
            id: self.id,
            epoch: self.epoch,
            sequences: BTreeMap::new(),
            added: Vec::new(),
            leaders: Mutex::default(),
        };
        let connection = old_producer
            .coordinator(TRANSACTION, &old_producer.transactional_id)
            .await?;
        Some(DelayedEndTxn {
            connection,
            end: self.end_request(commits),
            version: self.end_version(),
        })
    }
}

/// An EndTxn request that arrives late.
pub(in crate::world) struct DelayedEndTxn {
    connection: BrokerConnection,
    end: EndTxnRequest,
    version: i16,
}

impl DelayedEndTxn {
    /// Sends the request and ignores the response.
    pub(in crate::world) async fn send(self) {
        let response = self
            .connection
            .call_with_version(&self.end, self.version)
            .await;
        tracing::debug!(?response, "A late EndTxn request arrived");
    }
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}
