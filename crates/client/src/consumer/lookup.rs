//! Finds the records of a key with the index of an Ottla broker.

use std::collections::BTreeSet;
use std::str::FromStr;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{FutureExt, StreamExt, TryStreamExt};
use ottla_protocol::extensions::lookup::{
    IndexStatus, LOOKUP_TAG, LookupKind, LookupProblem, LookupReport, LookupRequest,
    PAGE_RECORDS_MAX, PartitionChoice, pack_keys,
};
use ottla_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_protocol::messages::{BrokerId, FetchRequest, FetchResponse, TopicName};
use ottla_protocol::partitioner::key_hashes;
use ottla_protocol::records::Batches;
use ottla_protocol::{ErrorCode, NodeId, Offset};
use tokio::time::{Instant, sleep, timeout};

use super::{ConsumerError, KeyLayout, LookupPage, PartitionOrder};
use crate::client::{Client, IfMissing};
use crate::error::ClientError;
use crate::partition::{IsolationLevel, TopicPartition};
use crate::wire::str_bytes;

/// It is the only version with both tagged fields and names of topics.
const VERSION: i16 = 12;
const PARTITIONS_AT_ONCE: usize = 16;
/// While a leader does not respond, another broker is asked this often whether it has been replaced.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(500);
const LAYOUT_WAIT_MAX: Duration = Duration::from_secs(30);
const THROTTLE_WAIT_MAX: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
pub struct KeyLookup {
    pub key: Bytes,
    /// The same key, as other serializers or versions of its schema encode it. The records of all encodings are returned.
    pub other_encodings: Vec<Bytes>,
    /// Otherwise only the newest record is wanted.
    pub is_history: bool,
    /// The records up to and including this offset are left out.
    pub after: Option<Offset>,
    /// The lookup waits until the record at this offset can be read.
    pub min_offset: Option<Offset>,
    pub records_max: u32,
    /// How long to wait for `min_offset`, for a transaction that hides a record of the key, for a leader, and for an index
    /// that is being built.
    pub timeout: Duration,
}

/// The result of a lookup, with a page for each partition.
pub struct KeyPages<'a> {
    pub pages: BoxStream<'a, Result<LookupPage, LookupError>>,
    pub order: PartitionOrder,
}

/// The partitions to ask.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum KeyPlace {
    /// All. With an offset, the topic must accept the key in only one partition, and that one is asked.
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
            other_encodings: Vec::new(),
            is_history: false,
            after: None,
            min_offset: None,
            records_max: PAGE_RECORDS_MAX,
            timeout: Duration::from_secs(30),
        }
    }

    /// Asks for the newest record with any of these keys.
    ///
    /// # Panics
    /// There is no key.
    pub fn of_encodings(keys: Vec<Vec<u8>>) -> KeyLookup {
        let mut keys = keys.into_iter().map(Bytes::from);
        let mut lookup = KeyLookup::of(keys.next().expect("a key has an encoding"));
        for key in keys {
            if lookup.keys().all(|it| *it != key) {
                lookup.other_encodings.push(key);
            }
        }
        lookup
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &Bytes> {
        std::iter::once(&self.key).chain(&self.other_encodings)
    }

    /// An offset belongs to one partition.
    pub fn has_offset(&self) -> bool {
        self.first_offset() > Offset::ZERO || self.min_offset.is_some()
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

    pub(super) fn first_offset(&self) -> Offset {
        self.after.map_or(Offset::ZERO, |it| it.saturating_add(1))
    }
}

impl KeyPlace {
    /// The partitions in which the encodings of the key belong, among this many.
    pub fn home_partitions(self, lookup: &KeyLookup, partitions: usize) -> Vec<i32> {
        let homes = lookup.keys().map(|it| self.home_partition(it, partitions));
        BTreeSet::from_iter(homes).into_iter().collect()
    }

    pub fn home_partition(self, key: &[u8], partitions: usize) -> i32 {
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
    ///
    /// If a partitioner or the topic gives the first encoding of the key a partition, that one comes first, and an offset belongs to
    /// it. Others follow only if they have records: of other encodings, or from before the topic had that rule.
    ///
    /// In a topic that has got more partitions, a partitioner does not say where the key is, so all partitions are asked. The newest
    /// record of a key is left out of a partition from which the key has moved on.
    pub async fn look_up<'a>(
        &'a self,
        topic: &str,
        place: KeyPlace,
        lookup: &'a KeyLookup,
    ) -> Result<KeyPages<'a>, LookupError> {
        let (mut found, is_widened) = match self.pages_in(topic, place, lookup).await {
            Err(LookupError::Problem(_, LookupProblem::KeysMove)) if !lookup.has_offset() => (
                self.pages_in(topic, KeyPlace::Anywhere, lookup).await?,
                true,
            ),
            found => (found?, false),
        };
        if is_widened || !lookup.is_history && !found.order.counts.is_empty() {
            let mut pages: Vec<_> = found.pages.try_collect().await?;
            found.order.remove_outdated(&mut pages, lookup);
            if is_widened {
                let home = place.home_partition(&lookup.key, found.order.partitions);
                keep_relevant(&mut pages, home, lookup);
            }
            found.pages = stream::iter(pages).map(Ok).boxed();
        }
        Ok(found)
    }

    async fn pages_in<'a>(
        &'a self,
        topic: &str,
        place: KeyPlace,
        lookup: &'a KeyLookup,
    ) -> Result<KeyPages<'a>, LookupError> {
        let known = self.topic(topic, IfMissing::Fail).await?;
        let choice = match place {
            KeyPlace::Anywhere => PartitionChoice::First,
            KeyPlace::Partition(_) => PartitionChoice::Named,
            KeyPlace::Partitioner(_) => PartitionChoice::Partitioner,
        };
        let mut count = known.partitions.len();
        let (first, report) = loop {
            let partition =
                TopicPartition::new(known.name.clone(), place.home_partition(&lookup.key, count));
            let (page, report) = self
                .ask_leader(&partition, lookup, lookup.request(choice))
                .await?;
            // The leader may know of partitions that have just been added.
            if report.partitions <= count {
                break (page, report);
            }
            count = report.partitions;
        };
        let (all, home) = ((0..).take(count), first.partition.partition);
        let (listed, mut others) = match place {
            _ if lookup.has_offset() => (vec![home], Vec::new()),
            KeyPlace::Anywhere if report.is_only_partition => (vec![home], all.collect()),
            KeyPlace::Anywhere => (all.collect(), Vec::new()),
            _ => (vec![home], place.home_partitions(lookup, count)),
        };
        others.retain(|it| *it != home);
        let first = lookup.other_encodings.is_empty().then_some(first);
        let numbers = listed.into_iter().map(|it| (it, true));
        let numbers = numbers.chain(others.into_iter().map(|it| (it, false)));
        let pages = numbers.map(move |(number, is_listed)| {
            let known_page = first.as_ref().filter(|it| it.partition.partition == number);
            let known_page = known_page.cloned();
            let partition = TopicPartition::new(known.name.clone(), number);
            async move {
                let page = match known_page {
                    Some(page) => page,
                    None => self.look_up_in(&partition, lookup).await?,
                };
                Ok(Some(page).filter(|it| is_listed || !it.is_empty()))
            }
            .boxed()
        });
        let pages = stream::iter(pages).buffered(PARTITIONS_AT_ONCE);
        Ok(KeyPages {
            pages: pages
                .try_filter_map(|it| std::future::ready(Ok(it)))
                .boxed(),
            order: PartitionOrder {
                counts: report.earlier_counts,
                grown_at_ms: report.grown_at_ms,
                partitions: count,
            },
        })
    }

    pub async fn look_up_in(
        &self,
        partition: &TopicPartition,
        lookup: &KeyLookup,
    ) -> Result<LookupPage, LookupError> {
        let ask = |key: &Bytes| {
            let request = LookupRequest {
                key: key.clone(),
                ..lookup.request(PartitionChoice::Named)
            };
            self.ask_leader(partition, lookup, request)
        };
        let mut page = ask(&lookup.key).await?.0;
        for key in &lookup.other_encodings {
            page = page.merge(ask(key).await?.0, lookup);
        }
        Ok(page)
    }

    /// Returns the newest record of each of these keys, in the order of their offsets, once `min_offset` can be read and no
    /// transaction is open. If the page has `more`, the records are too large, and fewer keys must be asked for.
    pub async fn look_up_many(
        &self,
        partition: &TopicPartition,
        keys: &[Bytes],
        min_offset: Offset,
        timeout: Duration,
    ) -> Result<LookupPage, LookupError> {
        let lookup = KeyLookup {
            timeout,
            min_offset: Some(min_offset),
            ..KeyLookup::of(pack_keys(keys))
        };
        let request = LookupRequest {
            kind: LookupKind::Many,
            ..lookup.request(PartitionChoice::Named)
        };
        self.topic(&partition.topic, IfMissing::Fail).await?;
        Ok(self.ask_leader(partition, &lookup, request).await?.0)
    }

    /// Asks this broker once for the first encoding, even if it is not known to lead the partition.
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
        let status = self.status_report(partition, Duration::ZERO).await?.status;
        status.ok_or_else(|| LookupError::Problem(partition.clone(), LookupProblem::NoIndex))
    }

    /// Where the keys of this partition's topic can be. It needs only the READ permission, and no index.
    pub async fn key_layout(&self, partition: &TopicPartition) -> Result<KeyLayout, LookupError> {
        let topic = self.topic(&partition.topic, IfMissing::Fail).await?;
        let report = match self.status_report(partition, LAYOUT_WAIT_MAX).await {
            // Neither Kafka nor release 0.3.0 knows how the topic has got its partitions.
            Err(LookupError::Unsupported | LookupError::Problem(_, LookupProblem::NoIndex)) => {
                LookupReport::default()
            }
            report => report?,
        };
        Ok(KeyLayout {
            order: PartitionOrder {
                counts: report.earlier_counts,
                grown_at_ms: report.grown_at_ms,
                partitions: report.partitions.max(topic.partitions.len()),
            },
            may_have_moved_keys: report.may_have_moved_keys,
            held_partitions: report.held_partitions,
        })
    }

    async fn status_report(
        &self,
        partition: &TopicPartition,
        timeout: Duration,
    ) -> Result<LookupReport, LookupError> {
        let lookup = KeyLookup {
            timeout,
            ..KeyLookup::of(Bytes::new())
        };
        let request = LookupRequest {
            kind: LookupKind::Status,
            ..lookup.request(PartitionChoice::Named)
        };
        Ok(self.ask_leader(partition, &lookup, request).await?.1)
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
                Some(leader) => tokio::select! {
                    biased;
                    answer = self.ask_broker(leader, partition, lookup.first_offset(), &request, left) => answer,
                    () = self.leader_is_replaced(partition, leader) => continue,
                },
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
            let topics = [&*partition.topic];
            let refresh = self.refresh_metadata(&topics, IfMissing::Fail);
            let _ = timeout(LEADER_CHECK_INTERVAL * 4, refresh).await;
        }
    }

    /// A broker that hangs keeps its connections open, so only the other brokers can tell that it no longer leads.
    async fn leader_is_replaced(&self, partition: &TopicPartition, leader: NodeId) {
        let topics = [&*partition.topic];
        loop {
            sleep(LEADER_CHECK_INTERVAL).await;
            let others = Vec::from_iter(
                self.view()
                    .brokers
                    .keys()
                    .copied()
                    .filter(|it| *it != leader),
            );
            let Some(other) = others.get(self.random_u64() as usize % others.len().max(1)) else {
                continue;
            };
            let refresh = self.refresh_metadata_at(Some(*other), &topics, IfMissing::Fail);
            // The next check asks again.
            let _ = timeout(LEADER_CHECK_INTERVAL * 2, Box::pin(refresh)).await;
            let current = self.view().leader(&partition.topic, partition.partition);
            if current.is_some_and(|it| it != leader) {
                return;
            }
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
        let response = async {
            let pending = connection.send(&fetch, VERSION).await?;
            pending.extend_timeout(wait).response().await
        };
        let response = response.await.map_err(|error| ClientError::Connection {
            broker: address,
            error,
        })?;
        // The broker delays only the next request of this connection, and many callers make no further one.
        if let Ok(throttle_ms @ 1..) = u64::try_from(response.throttle_time_ms) {
            sleep(Duration::from_millis(throttle_ms).min(THROTTLE_WAIT_MAX)).await;
        }
        page_of(partition, response)
    }
}

/// Of the pages of all partitions, keeps those with records that matter to a user who knows the partitioner. `home` is the
/// partition in which that puts the key now.
pub fn keep_relevant(pages: &mut Vec<LookupPage>, home: i32, lookup: &KeyLookup) {
    let is_home = |it: &LookupPage| it.partition.partition == home;
    let time_of = |it: &LookupPage| it.records.last().map(|it| it.timestamp);
    let at_home = pages.iter().find(|it| is_home(it)).and_then(time_of);
    let matters = |it: &LookupPage| {
        !it.is_empty() && (lookup.is_history || is_home(it) || time_of(it) > at_home)
    };
    let has_key = pages.iter().any(matters);
    pages.retain(|it| if has_key { matters(it) } else { is_home(it) });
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
            .records(ottla_protocol::records::RECORD_BYTES_ANY)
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
