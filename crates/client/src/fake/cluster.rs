//! Two brokers that share the logs of one topic, with faults that tests inject.
//!
//! Sequences are checked as Kafka checks them, so that a duplicate record is found.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use ottla_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use ottla_protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use ottla_protocol::messages::produce_response::{
    LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse, TopicProduceResponse,
};
use ottla_protocol::messages::{
    FetchRequest, FetchResponse, InitProducerIdRequest, InitProducerIdResponse, ListOffsetsRequest,
    MetadataRequest, ProduceRequest, ProduceResponse, list_offsets_response,
};
use ottla_protocol::records::Batch;
use ottla_protocol::{ErrorCode, Offset, ProducerEpoch};
use parking_lot::Mutex;

use super::broker::FakeBroker;
use super::fake_response::FakeResponse;
use super::peer::ReceivedRequest;
use super::responses::{metadata, metadata_topic, topic_id};
use crate::Address;
use crate::client::Client;
use crate::config::ClientConfig;
use crate::wire::str_bytes;

pub(crate) const TOPIC: &str = "t";

const APIS: &[(i16, i16, i16)] = &[
    (0, 0, 13),
    (1, 4, 17),
    (2, 1, 10),
    (3, 0, 12),
    (18, 0, 4),
    (22, 0, 4),
];

/// A fault in the handling of one Produce or Fetch request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum FakeFault {
    /// The connection closes before the request is handled.
    DisconnectBefore,
    /// The request is handled, but the connection closes before the response.
    DisconnectAfter,
    /// Every partition gets this error, and nothing is handled.
    Reject(ErrorCode),
    /// The leader moves to the other broker, and this one reports that it does not lead.
    MoveLeader,
}

/// State that the brokers share.
#[derive(Default)]
struct FakeClusterState {
    logs: Vec<FakeLog>,
    /// Broker 1 or 2 leads all partitions.
    leader: i32,
    epoch: i32,
    /// Whether error responses name the leader.
    names_leader: bool,
    produce_faults: VecDeque<FakeFault>,
    fetch_faults: VecDeque<FakeFault>,
    produce_requests: usize,
    producers: i64,
    addresses: Vec<(i32, Address)>,
}

#[derive(Default)]
struct FakeLog {
    batches: Vec<Batch>,
    start: Offset,
    end: Offset,
    /// Last five batches by producer: epoch, first and last sequence, offset.
    recent: BTreeMap<i64, VecDeque<(ProducerEpoch, i32, i32, Offset)>>,
}

/// The running brokers; they stop when dropped.
pub(crate) struct FakeCluster {
    state: Arc<Mutex<FakeClusterState>>,
    brokers: Vec<FakeBroker>,
}

impl FakeCluster {
    pub(crate) async fn start(partitions: usize) -> Self {
        let state = Arc::new(Mutex::new(FakeClusterState {
            logs: (0..partitions).map(|_| FakeLog::default()).collect(),
            leader: 1,
            ..FakeClusterState::default()
        }));
        let mut brokers = Vec::new();
        for id in 1..=2 {
            let (listener, address) = FakeBroker::listener().await;
            state.lock().addresses.push((id, address));
            let shared = state.clone();
            brokers.push(FakeBroker::start(listener, APIS, move |request| {
                shared.lock().answer(id, request)
            }));
        }
        FakeCluster { state, brokers }
    }

    /// A client that retries after 1 ms.
    pub(crate) async fn client(&self) -> Client {
        self.client_that_waits(Duration::from_millis(1)).await
    }

    /// A client with this initial backoff.
    pub(crate) async fn client_that_waits(&self, first: Duration) -> Client {
        let mut config = ClientConfig::new(vec![self.brokers[0].address.clone()]);
        config.backoff.initial = first;
        config.backoff.max = 5 * first;
        config.seed = Some(1);
        Client::connect(config).await.unwrap()
    }

    /// From now on, error responses name the leader.
    pub(crate) fn report_leaders(&self) {
        self.state.lock().names_leader = true;
    }

    /// Injects faults into the next Produce requests.
    pub(crate) fn fail_produce(&self, faults: &[FakeFault]) {
        self.state.lock().produce_faults.extend(faults);
    }

    /// Injects faults into the next Fetch requests.
    pub(crate) fn fail_fetch(&self, faults: &[FakeFault]) {
        self.state.lock().fetch_faults.extend(faults);
    }

    /// Values in a partition's log, in order.
    pub(crate) fn values(&self, partition: usize) -> Vec<String> {
        let state = self.state.lock();
        let records = state.logs[partition]
            .batches
            .iter()
            .flat_map(|batch| batch.records(1 << 20).unwrap());
        records
            .map(|record| String::from_utf8(record.unwrap().value.unwrap().to_vec()).unwrap())
            .collect()
    }

    /// Produce requests handled or failed so far.
    pub(crate) fn produce_requests(&self) -> usize {
        self.state.lock().produce_requests
    }

    /// Deletes the batches of a partition that end before an offset.
    pub(crate) fn delete_before(&self, partition: usize, offset: Offset) {
        let log = &mut self.state.lock().logs[partition];
        log.batches
            .retain(|batch| batch.header.next_offset() > offset);
        log.start = offset;
    }
}

impl FakeClusterState {
    fn answer(&mut self, broker: i32, request: &ReceivedRequest) -> FakeResponse {
        if request.is::<MetadataRequest>() {
            let leaders = vec![(self.leader, self.epoch); self.logs.len()];
            let response = metadata(&self.addresses, vec![metadata_topic(TOPIC, &leaders)]);
            return FakeResponse::Frame(request.encode_response::<MetadataRequest>(&response));
        }
        if request.is::<InitProducerIdRequest>() {
            self.producers += 1;
            let response = InitProducerIdResponse::default()
                .with_producer_id(self.producers.into())
                .with_producer_epoch(0);
            return FakeResponse::Frame(
                request.encode_response::<InitProducerIdRequest>(&response),
            );
        }
        if request.is::<ListOffsetsRequest>() {
            return self.list_offsets(request);
        }
        if request.is::<ProduceRequest>() {
            self.produce_requests += 1;
            let fault = self.produce_faults.pop_front();
            return self.with_fault(broker, fault, |state, rejection| {
                state.produce(request, rejection)
            });
        }
        let fault = self.fetch_faults.pop_front();
        self.with_fault(broker, fault, |state, rejection| {
            state.fetch(request, rejection)
        })
    }

    /// Handles a request with its fault, if any; `handle` gets the error for all partitions, if any.
    fn with_fault(
        &mut self,
        broker: i32,
        fault: Option<FakeFault>,
        handle: impl FnOnce(&mut FakeClusterState, Option<ErrorCode>) -> FakeResponse,
    ) -> FakeResponse {
        if matches!(fault, Some(FakeFault::MoveLeader)) {
            self.leader = 3 - self.leader;
            self.epoch += 1;
        }
        match fault {
            Some(FakeFault::DisconnectBefore) => FakeResponse::Close,
            Some(FakeFault::DisconnectAfter) => {
                handle(self, None);
                FakeResponse::Close
            }
            Some(FakeFault::Reject(code)) => handle(self, Some(code)),
            _ if broker != self.leader => handle(self, Some(ErrorCode::NotLeaderOrFollower)),
            _ => handle(self, None),
        }
    }

    fn produce(&mut self, request: &ReceivedRequest, rejection: Option<ErrorCode>) -> FakeResponse {
        let (_, body) = request.body::<ProduceRequest>();
        let mut partitions = Vec::new();
        for data in body
            .topic_data
            .into_iter()
            .flat_map(|topic| topic.partition_data)
        {
            let mut records = data.records.unwrap();
            let batch = Batch::split_from(&mut records).unwrap();
            batch.verify_crc().unwrap();
            let log = &mut self.logs[usize::try_from(data.index).unwrap()];
            let appended = rejection.map_or_else(|| log.append(batch), Err);
            let answer = PartitionProduceResponse::default().with_index(data.index);
            partitions.push(match appended {
                Ok(offset) => answer
                    .with_base_offset(offset.0)
                    .with_log_append_time_ms(-1),
                Err(code) => answer
                    .with_base_offset(-1)
                    .with_error_code(code.code())
                    .with_current_leader(self.current_leader()),
            });
        }
        if body.acks == 0 {
            return FakeResponse::Silence;
        }
        let topic = TopicProduceResponse::default()
            .with_topic_id(topic_id(TOPIC))
            .with_partition_responses(partitions);
        let response = ProduceResponse::default()
            .with_responses(vec![topic])
            .with_node_endpoints(self.endpoints());
        FakeResponse::Frame(request.encode_response::<ProduceRequest>(&response))
    }

    /// The current leader, as error responses name it.
    fn current_leader(&self) -> LeaderIdAndEpoch {
        let leader = LeaderIdAndEpoch::default();
        if !self.names_leader {
            return leader;
        }
        leader
            .with_leader_id(self.leader.into())
            .with_leader_epoch(self.epoch)
    }

    fn endpoints(&self) -> Vec<NodeEndpoint> {
        let addresses = self.addresses.iter().filter(|_| self.names_leader);
        let endpoint = |(id, address): &(i32, Address)| {
            NodeEndpoint::default()
                .with_node_id((*id).into())
                .with_host(str_bytes(&address.host))
                .with_port(i32::from(address.port))
        };
        addresses.map(endpoint).collect()
    }

    fn fetch(&mut self, request: &ReceivedRequest, rejection: Option<ErrorCode>) -> FakeResponse {
        let (_, body) = request.body::<FetchRequest>();
        let asked = body.topics.iter().flat_map(|topic| &topic.partitions);
        let partitions: Vec<PartitionData> = asked
            .map(|asked| {
                let log = &self.logs[usize::try_from(asked.partition).unwrap()];
                let read = rejection.map_or_else(|| log.read(Offset(asked.fetch_offset)), Err);
                let data = PartitionData::default()
                    .with_partition_index(asked.partition)
                    .with_high_watermark(log.end.0)
                    .with_last_stable_offset(log.end.0);
                match read {
                    Ok(records) => data.with_records(Some(records)),
                    Err(code) => data
                        .with_error_code(code.code())
                        .with_records(Some(Bytes::new())),
                }
            })
            .collect();
        let has_news = partitions.iter().any(|data| {
            data.error_code != 0
                || data
                    .records
                    .as_ref()
                    .is_some_and(|records| !records.is_empty())
        });
        let topic = FetchableTopicResponse::default()
            .with_topic_id(topic_id(TOPIC))
            .with_partitions(partitions);
        let frame = request
            .encode_response::<FetchRequest>(&FetchResponse::default().with_responses(vec![topic]));
        if has_news {
            FakeResponse::Frame(frame)
        } else {
            FakeResponse::Poll(frame)
        }
    }

    fn list_offsets(&self, request: &ReceivedRequest) -> FakeResponse {
        let (_, body) = request.body::<ListOffsetsRequest>();
        let topics = body.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|asked| {
                let log = &self.logs[usize::try_from(asked.partition_index).unwrap()];
                let offset = if asked.timestamp == -2 {
                    log.start
                } else {
                    log.end
                };
                ListOffsetsPartitionResponse::default()
                    .with_partition_index(asked.partition_index)
                    .with_offset(offset.0)
            });
            ListOffsetsTopicResponse::default()
                .with_name(topic.name.clone())
                .with_partitions(partitions.collect())
        });
        let response =
            list_offsets_response::ListOffsetsResponse::default().with_topics(topics.collect());
        FakeResponse::Frame(request.encode_response::<ListOffsetsRequest>(&response.into()))
    }
}

impl FakeLog {
    fn append(&mut self, mut batch: Batch) -> Result<Offset, ErrorCode> {
        let header = &batch.header;
        if header.has_producer() {
            let recent = self.recent.entry(header.producer_id).or_default();
            let key = (
                header.producer_epoch,
                header.base_sequence,
                header.last_sequence(),
            );
            if let Some(known) = recent
                .iter()
                .find(|known| (known.0, known.1, known.2) == key)
            {
                return Ok(known.3);
            }
            let expected = match recent.back() {
                Some(last) if last.0 == key.0 => last.2 + 1,
                _ => 0,
            };
            if key.1 != expected {
                return Err(ErrorCode::OutOfOrderSequenceNumber);
            }
            recent.push_back((key.0, key.1, key.2, self.end));
            if recent.len() > 5 {
                recent.pop_front();
            }
        }
        batch.header.base_offset = self.end;
        self.end = batch.header.next_offset();
        let offset = batch.header.base_offset;
        self.batches.push(batch);
        Ok(offset)
    }

    fn read(&self, offset: Offset) -> Result<Bytes, ErrorCode> {
        if offset < self.start || offset > self.end {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let mut records = BytesMut::new();
        for batch in self
            .batches
            .iter()
            .filter(|batch| batch.header.next_offset() > offset)
        {
            records.extend_from_slice(&batch.to_bytes());
        }
        Ok(records.freeze())
    }
}
