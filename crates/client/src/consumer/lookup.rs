//! Finds the records of a key: with the index of an Ottla broker, or by reading a partition.

use std::str::FromStr;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{FutureExt, StreamExt};
use ottla_protocol::extensions::lookup::{
    IndexStatus, LOOKUP_TAG, LookupKind, LookupProblem, LookupReport, LookupRequest,
    PAGE_RECORDS_MAX, PartitionChoice,
};
use ottla_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_protocol::messages::{BrokerId, FetchRequest, FetchResponse, TopicName};
use ottla_protocol::partitioner::key_hashes;
use ottla_protocol::records::{Batches, Record};
use ottla_protocol::{ErrorCode, NodeId, Offset};
use tokio::time::{Instant, sleep};

use super::{ConsumerConfig, ConsumerError, FetchOutcome};
use crate::client::{Client, IfMissing};
use crate::error::ClientError;
use crate::limits::DECOMPRESSED_BYTES_MAX;
use crate::partition::{IsolationLevel, OffsetSpec, TopicPartition};
use crate::wire::str_bytes;

/// It is the only version with both tagged fields and names of topics.
const VERSION: i16 = 12;
const PARTITIONS_AT_ONCE: usize = 16;
const SCANNED_PAGE_BYTES_MAX: usize = 1 << 20;

#[derive(Clone, Debug)]
pub struct KeyLookup {
    pub key: Bytes,
    /// Otherwise only the newest record is wanted.
    pub is_history: bool,
    /// The records up to and including this offset are left out.
    pub after: Option<Offset>,
    /// The lookup waits until the record at this offset can be read.
    pub min_offset: Option<Offset>,
    pub records_max: u32,
    /// How long to wait for `min_offset`, for a leader, and for an index that is being built.
    pub timeout: Duration,
}

/// The partitions to ask.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum KeyPlace {
    /// All, unless the topic accepts the key in only one.
    Anywhere,
    Partition(i32),
    Partitioner(Partitioner),
}

/// In the order of [`key_hashes`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Partitioner {
    Murmur2,
    Crc32,
    Fnv1a,
}

/// What one partition has of a key.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LookupPage {
    pub partition: TopicPartition,
    pub records: Vec<Record>,
    /// The answer is complete up to and including this offset. It is the `after` of the next page.
    pub read_through: Offset,
    pub more: bool,
    pub log_start_offset: Offset,
}

#[derive(Clone, Debug, thiserror::Error)]
pub enum LookupError {
    #[error("the broker cannot look up keys")]
    Unsupported,
    #[error("{0}: {1}")]
    Problem(TopicPartition, LookupProblem),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    Consumer(#[from] ConsumerError),
}

impl FromStr for Partitioner {
    type Err = &'static str;

    fn from_str(name: &str) -> Result<Partitioner, Self::Err> {
        match &*name.trim().to_ascii_lowercase() {
            "murmur2" | "murmur2_random" => Ok(Partitioner::Murmur2),
            "crc32" | "consistent" | "consistent_random" => Ok(Partitioner::Crc32),
            "fnv1a" | "fnv1a_random" => Ok(Partitioner::Fnv1a),
            _ => {
                Err("the partitioner must be murmur2 (Java), crc32 (librdkafka) or fnv1a (Sarama)")
            }
        }
    }
}

impl KeyLookup {
    /// Asks for the newest record.
    pub fn of(key: impl Into<Bytes>) -> KeyLookup {
        KeyLookup {
            key: key.into(),
            is_history: false,
            after: None,
            min_offset: None,
            records_max: PAGE_RECORDS_MAX,
            timeout: Duration::from_secs(30),
        }
    }

    fn request(&self, choice: PartitionChoice) -> LookupRequest {
        LookupRequest {
            kind: if self.is_history {
                LookupKind::History
            } else {
                LookupKind::Latest
            },
            choice,
            records_max: self.records_max,
            min_offset: self.min_offset.unwrap_or(Offset::NONE),
            key: self.key.clone(),
        }
    }

    fn first_offset(&self) -> Offset {
        self.after.map_or(Offset::ZERO, |it| it.saturating_add(1))
    }
}

impl KeyPlace {
    /// The partition to ask first, among this many.
    pub fn first_partition(self, key: &[u8], partitions: usize) -> i32 {
        let partitioner = match self {
            KeyPlace::Partition(number) => return number,
            KeyPlace::Partitioner(partitioner) => partitioner,
            KeyPlace::Anywhere => Partitioner::Murmur2,
        };
        (key_hashes(key)[partitioner as usize] as usize % partitions.max(1)) as i32
    }
}

impl LookupError {
    /// Whether a later attempt may succeed.
    pub fn is_retriable(&self) -> bool {
        match self {
            LookupError::Problem(_, problem) => problem.code() == ErrorCode::OffsetNotAvailable,
            LookupError::Client(error) => error.is_retriable(),
            LookupError::Unsupported | LookupError::Consumer(_) => false,
        }
    }
}

impl Client {
    /// Returns the first page of each partition that can have the key, in the order of the partitions.
    pub async fn look_up<'a>(
        &'a self,
        topic: &str,
        place: KeyPlace,
        lookup: &'a KeyLookup,
    ) -> Result<BoxStream<'a, Result<LookupPage, LookupError>>, LookupError> {
        let known = self.topic(topic, IfMissing::Fail).await?;
        let choice = match place {
            KeyPlace::Anywhere => PartitionChoice::First,
            KeyPlace::Partition(_) => PartitionChoice::Named,
            KeyPlace::Partitioner(_) => PartitionChoice::Partitioner,
        };
        let mut count = known.partitions.len();
        let (first, report) = loop {
            let partition = TopicPartition::new(
                known.name.clone(),
                place.first_partition(&lookup.key, count),
            );
            let (page, report) = self
                .ask_leader(&partition, lookup, lookup.request(choice))
                .await?;
            // The leader may know of partitions that have just been added.
            if report.partitions <= count {
                break (page, report);
            }
            count = report.partitions;
        };
        if place != KeyPlace::Anywhere || report.is_only_partition {
            return Ok(stream::iter([Ok(first)]).boxed());
        }
        let pages = (0..).take(count).map(move |number| {
            let known_page = (number == first.partition.partition).then(|| first.clone());
            let partition = TopicPartition::new(known.name.clone(), number);
            async move {
                match known_page {
                    Some(page) => Ok(page),
                    None => self.look_up_in(&partition, lookup).await,
                }
            }
            .boxed()
        });
        Ok(stream::iter(pages).buffered(PARTITIONS_AT_ONCE).boxed())
    }

    pub async fn look_up_in(
        &self,
        partition: &TopicPartition,
        lookup: &KeyLookup,
    ) -> Result<LookupPage, LookupError> {
        Ok(self
            .ask_leader(partition, lookup, lookup.request(PartitionChoice::Named))
            .await?
            .0)
    }

    /// Asks this broker once, even if it is not known to lead the partition.
    pub async fn look_up_at(
        &self,
        broker: NodeId,
        partition: &TopicPartition,
        lookup: &KeyLookup,
    ) -> Result<LookupPage, LookupError> {
        let request = lookup.request(PartitionChoice::Named);
        Ok(self
            .ask_broker(
                broker,
                partition,
                lookup.first_offset(),
                &request,
                lookup.timeout,
            )
            .await?
            .0)
    }

    /// The index on the partition's leader.
    pub async fn key_index_status(
        &self,
        partition: &TopicPartition,
    ) -> Result<IndexStatus, LookupError> {
        let lookup = KeyLookup {
            timeout: Duration::ZERO,
            ..KeyLookup::of(Bytes::new())
        };
        let request = LookupRequest {
            kind: LookupKind::Status,
            ..lookup.request(PartitionChoice::Named)
        };
        self.ask_leader(partition, &lookup, request)
            .await?
            .1
            .status
            .ok_or(LookupError::Unsupported)
    }

    async fn ask_leader(
        &self,
        partition: &TopicPartition,
        lookup: &KeyLookup,
        request: LookupRequest,
    ) -> Result<(LookupPage, LookupReport), LookupError> {
        let (begun, mut failures) = (Instant::now(), 0);
        loop {
            let left = lookup.timeout.saturating_sub(begun.elapsed());
            let answer = match self.view().leader(&partition.topic, partition.partition) {
                Some(leader) => {
                    self.ask_broker(leader, partition, lookup.first_offset(), &request, left)
                        .await
                }
                None => Err(ClientError::NoLeader {
                    topic: partition.topic.to_string(),
                    partition: partition.partition,
                }
                .into()),
            };
            failures += 1;
            // A leader is replaced within a second, so the backoff stays short.
            let wait = self
                .config()
                .backoff
                .delay(failures.min(2), self.random_u64());
            match answer {
                Err(error) if error.is_retriable() && begun.elapsed() + wait < lookup.timeout => {
                    sleep(wait).await
                }
                answer => return answer,
            }
            // A failure here shows in the next attempt.
            let _ = self
                .refresh_metadata(&[&partition.topic], IfMissing::Fail)
                .await;
        }
    }

    async fn ask_broker(
        &self,
        broker: NodeId,
        partition: &TopicPartition,
        from: Offset,
        request: &LookupRequest,
        wait: Duration,
    ) -> Result<(LookupPage, LookupReport), LookupError> {
        let address = self
            .view()
            .brokers
            .get(&broker)
            .map(|it| it.address.clone());
        let address = address.ok_or(ClientError::UnknownBroker(broker))?;
        let connection = self.connection_at(&address).await?;
        if connection
            .versions()
            .latest_usable::<FetchRequest>()
            .is_ok_and(|it| it < VERSION)
        {
            return Err(LookupError::Unsupported);
        }
        // Kafka ignores the field, and with these limits it answers at once.
        let position = FetchPartition::default()
            .with_partition(partition.partition)
            .with_fetch_offset(from.0);
        let topic = FetchTopic::default()
            .with_topic(TopicName(str_bytes(&partition.topic)))
            .with_partitions(vec![position]);
        let fetch = FetchRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_max_wait_ms(i32::try_from(wait.as_millis()).unwrap_or(i32::MAX))
            .with_max_bytes(1)
            .with_isolation_level(IsolationLevel::ReadCommitted.code())
            .with_session_epoch(-1)
            .with_topics(vec![topic])
            .with_unknown_tagged_field(LOOKUP_TAG, request.encode());
        let may_wait = from > Offset::ZERO || request.min_offset >= Offset::ZERO;
        let response = async {
            let pending = connection.send(&fetch, VERSION).await?;
            pending
                .extend_timeout(if may_wait { wait } else { Duration::ZERO })
                .response()
                .await
        };
        page_of(
            partition,
            response.await.map_err(|error| ClientError::Connection {
                broker: address,
                error,
            })?,
        )
    }

    /// Gives the same answer as [`look_up_in`](Self::look_up_in) by reading the partition, so it needs no index. It does not
    /// wait for `min_offset`. `progress` gets the size of each fetch.
    pub async fn scan_for_key(
        &self,
        partition: &TopicPartition,
        lookup: &KeyLookup,
        mut progress: impl FnMut(usize),
    ) -> Result<LookupPage, LookupError> {
        let offset = async |spec| {
            let mut listed = self
                .admin()
                .list_offsets(
                    [(partition.clone(), spec)].into(),
                    IsolationLevel::ReadCommitted,
                )
                .await;
            listed
                .remove(partition)
                .expect("each partition has a result")
                .map(|it| it.offset)
        };
        let (start, end) = (
            offset(OffsetSpec::Earliest).await?,
            offset(OffsetSpec::Latest).await?,
        );
        if let Some(offset) = lookup.after.max(lookup.min_offset).filter(|it| *it >= end) {
            return Err(LookupError::Problem(
                partition.clone(),
                LookupProblem::NotStable {
                    offset: offset.0,
                    last: end.0 - 1,
                },
            ));
        }
        let mut page = LookupPage {
            partition: partition.clone(),
            records: Vec::new(),
            read_through: Offset(end.0 - 1),
            more: false,
            log_start_offset: start,
        };
        let config = ConsumerConfig {
            isolation: IsolationLevel::ReadCommitted,
            ..ConsumerConfig::default()
        };
        let (mut next, mut page_bytes, mut advanced_at) =
            (lookup.first_offset().max(start), 0, Instant::now());
        while next < end {
            let leader = self.view().leader(&partition.topic, partition.partition);
            let fetched = match self
                .fetch_once(leader, &config, vec![(partition.clone(), next)])
                .await
                .remove(0)
                .outcome
            {
                FetchOutcome::Records(fetched) => fetched,
                FetchOutcome::Failed(error) => return Err(error.into()),
                FetchOutcome::Empty | FetchOutcome::Retry
                    if advanced_at.elapsed() < self.config().call_timeout =>
                {
                    continue;
                }
                FetchOutcome::Empty | FetchOutcome::Retry => {
                    return Err(ClientError::rejected(
                        partition.to_string(),
                        ErrorCode::RequestTimedOut,
                        None,
                    )
                    .into());
                }
            };
            let fetched_bytes: usize = fetched.batches().iter().map(|it| it.size_bytes()).sum();
            for record in fetched.records() {
                let record = record?;
                if record.offset >= end || record.key.as_ref() != Some(&lookup.key) {
                    continue;
                } else if !lookup.is_history {
                    page.records.clear();
                } else if page.records.len() >= lookup.records_max.max(1) as usize
                    || page_bytes >= SCANNED_PAGE_BYTES_MAX
                {
                    return Ok(LookupPage {
                        read_through: Offset(record.offset.0 - 1),
                        more: true,
                        ..page
                    });
                }
                // A record keeps its whole response in memory.
                page_bytes += (fetched_bytes / 16).max(record.value.as_ref().map_or(0, Bytes::len));
                page.records.push(record);
            }
            progress(fetched_bytes);
            (next, advanced_at) = (fetched.next_offset, Instant::now());
        }
        Ok(page)
    }
}

fn page_of(
    partition: &TopicPartition,
    mut response: FetchResponse,
) -> Result<(LookupPage, LookupReport), LookupError> {
    let field = response
        .unknown_tagged_fields
        .remove(&LOOKUP_TAG)
        .ok_or(LookupError::Unsupported)?;
    let incomplete = || ClientError::Incomplete {
        api: "Fetch",
        subject: format!("the result of the lookup in {partition}"),
    };
    let mut report: LookupReport = serde_json::from_slice(&field).map_err(|_| incomplete())?;
    if let Some(problem) = report.problem.take() {
        return Err(LookupError::Problem(partition.clone(), problem));
    }
    let data = response
        .responses
        .pop()
        .and_then(|mut it| it.partitions.pop())
        .ok_or_else(incomplete)?;
    let code = ErrorCode::from_code(data.error_code);
    if code != ErrorCode::None {
        return Err(ClientError::rejected(partition.to_string(), code, None).into());
    }
    let mut records = Vec::new();
    for batch in Batches(data.records.unwrap_or_default()) {
        let batch = batch
            .ok()
            .filter(|it| it.verify_crc().is_ok())
            .ok_or_else(incomplete)?;
        for record in batch
            .records(DECOMPRESSED_BYTES_MAX)
            .map_err(|_| incomplete())?
        {
            records.push(record.map_err(|_| incomplete())?);
        }
    }
    let page = LookupPage {
        partition: partition.clone(),
        records,
        read_through: Offset(report.read_through),
        more: report.more,
        log_start_offset: Offset(data.log_start_offset),
    };
    Ok((page, report))
}
