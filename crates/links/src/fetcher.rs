//! Fetches many partitions from one broker of the source, in one fetch session.
//!
//! While one response is being committed here, the next is being fetched. So a fetcher holds at most two responses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use futures::future::{join, join_all};
use ottla_client::{BrokerConnection, Client, TopicPartition};
use ottla_protocol::extensions::links::LinkSettings;
use ottla_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_protocol::messages::{BrokerId, FetchRequest, FetchResponse, StrBytes, TopicName};
use ottla_protocol::{ErrorCode, NodeId, TopicId};
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use crate::copy::PartitionCopy;
use crate::error::{LinkError, cannot_read};
use crate::metrics::BufferedBytes;
use crate::service::{LinkRunner, POLL_INTERVAL};

/// Partitions that are added have to wait for the running fetch.
const WAIT_MS_MAX: i32 = 250;
const RESPONSE_BYTES_MAX: u64 = 8 << 20;
const LAST_WITH_NAMES: i16 = 12;

/// What the fetchers of a link share.
pub(crate) struct FetchLimits {
    buffer_bytes: u64,
    bytes_per_second: Option<u64>,
    source_brokers: AtomicU64,
    /// The bytes so far are within the rate from this time on.
    paid_until: Mutex<Instant>,
}

impl FetchLimits {
    pub(crate) fn new(link: &LinkSettings) -> FetchLimits {
        let (buffer_bytes, bytes_per_second) = (link.buffer_bytes, link.bytes_per_second);
        FetchLimits {
            buffer_bytes,
            bytes_per_second,
            source_brokers: 1.into(),
            paid_until: Instant::now().into(),
        }
    }

    pub(crate) fn set_source_brokers(&self, count: usize) {
        self.source_brokers
            .fetch_max(count as u64, Ordering::Relaxed);
    }

    fn response_bytes_max(&self) -> i32 {
        let of_all = self
            .buffer_bytes
            .min(self.bytes_per_second.unwrap_or(u64::MAX));
        (of_all / 2 / self.source_brokers.load(Ordering::Relaxed)).clamp(1, RESPONSE_BYTES_MAX)
            as i32
    }

    /// Returns when the next fetch may begin.
    fn pay(&self, bytes: u64) -> Option<Instant> {
        let rate = self.bytes_per_second.filter(|_| bytes > 0)?;
        let mut paid_until = self.paid_until.lock();
        *paid_until =
            Instant::now().max(*paid_until) + Duration::from_secs_f64(bytes as f64 / rate as f64);
        Some(*paid_until)
    }
}

#[derive(Default)]
struct Fetcher {
    copies: BTreeMap<TopicPartition, PartitionCopy>,
    names: BTreeMap<TopicId, Arc<str>>,
    /// Those in the last response. Only their fetch offsets have changed.
    changed: BTreeSet<TopicPartition>,
    /// With epoch 0, the next request names all partitions, and replaces the session.
    session: (i32, i32),
    /// Without a session, another partition comes first in each request, so that none starves.
    turn: usize,
    contact: Arc<AtomicI64>,
}

/// Ends when it has no partitions left, so that the next one gets the broker's current address.
pub(crate) async fn fetch_from(
    runner: Arc<LinkRunner>,
    (client, broker): (Client, NodeId),
    limits: Arc<FetchLimits>,
    mut added: mpsc::UnboundedReceiver<PartitionCopy>,
) {
    let (mut fetcher, mut checked_at, mut next_at) = (Fetcher::default(), Instant::now(), None);
    let (mut buffered, connection) = (
        BufferedBytes::new(&runner.metrics),
        client.connection(broker).await,
    );
    let why = loop {
        while let Ok(copy) = added.try_recv() {
            fetcher.add(copy);
        }
        let connection = match &connection {
            Ok(_) if fetcher.copies.is_empty() => return,
            Ok(connection) => connection,
            Err(error) => break cannot_read(error),
        };
        let request = fetcher.request(limits.response_bytes_max());
        let fetching = async {
            if let Some(at) = next_at {
                sleep_until(at).await;
            }
            send(connection, &request).await
        };
        let (response, ()) = join(fetching, async {
            fetcher.settle().await;
            buffered.set(0);
        })
        .await;
        let response =
            match response.and_then(|it| fetcher.continue_session(it, request.session_epoch)) {
                Ok(Some(response)) => response,
                Ok(None) => continue,
                Err(why) => break why,
            };
        let partitions = response.responses.iter().flat_map(|it| &it.partitions);
        let bytes = partitions
            .map(|it| it.records.as_ref().map_or(0, |it| it.len() as u64))
            .sum();
        runner.metrics.bytes.add(bytes);
        buffered.set(bytes);
        next_at = limits.pay(bytes);
        fetcher.contact.store(
            runner.broker.clock.boottime().as_millis() as i64,
            Ordering::Relaxed,
        );
        fetcher.take(response).await;
        if checked_at.elapsed() >= POLL_INTERVAL {
            fetcher.check(runner.broker.clock.now_ms());
            checked_at = Instant::now();
        }
    };
    fetcher.copies.into_values().for_each(|it| it.fail(&why));
}

async fn send(
    connection: &BrokerConnection,
    request: &FetchRequest,
) -> Result<FetchResponse, LinkError> {
    let has_names = request.topics.iter().any(|it| it.topic_id.is_nil());
    let version = connection
        .versions()
        .latest_usable_up_to::<FetchRequest>(if has_names { LAST_WITH_NAMES } else { i16::MAX });
    connection
        .call_with_version(request, version.map_err(cannot_read)?)
        .await
        .map_err(cannot_read)
}

impl Fetcher {
    fn add(&mut self, copy: PartitionCopy) {
        self.names
            .insert(copy.source_id, Arc::clone(&copy.source.topic));
        self.copies.insert(copy.source.clone(), copy);
        self.session.1 = 0;
    }

    fn request(&mut self, bytes_max: i32) -> FetchRequest {
        // A session must keep its version, which depends on whether all topics have IDs.
        let is_full = self.session.1 == 0 || self.names.contains_key(&TopicId::ZERO);
        let mut asked = if is_full {
            Vec::from_iter(self.copies.values())
        } else {
            Vec::from_iter(self.changed.iter().filter_map(|it| self.copies.get(it)))
        };
        self.turn = self.turn.wrapping_add(1);
        let first = self.turn.checked_rem(asked.len()).unwrap_or(0);
        asked.rotate_left(first);
        let topics = asked
            .chunk_by(|one, next| one.source.topic == next.source.topic)
            .map(|copies| {
                let partitions = copies.iter().map(|it| {
                    FetchPartition::default()
                        .with_partition(it.source.partition)
                        .with_current_leader_epoch(it.source_epoch.0)
                        .with_fetch_offset(it.fetch_offset.0)
                        .with_last_fetched_epoch(-1)
                        .with_log_start_offset(-1)
                        .with_partition_max_bytes((bytes_max / 2).max(1))
                });
                let name = TopicName(StrBytes::from_string(copies[0].source.topic.to_string()));
                FetchTopic::default()
                    .with_topic(name)
                    .with_topic_id(copies[0].source_id.0)
                    .with_partitions(partitions.collect())
            });
        FetchRequest::default()
            .with_replica_id(BrokerId(-1))
            // The status of new partitions is unknown until the first response.
            .with_max_wait_ms(
                if is_full && self.copies.values().any(PartitionCopy::is_new) {
                    0
                } else {
                    WAIT_MS_MAX
                },
            )
            .with_min_bytes(1)
            .with_max_bytes(bytes_max)
            .with_session_id(self.session.0)
            .with_session_epoch(self.session.1)
            .with_topics(topics.collect())
    }

    /// Returns `None` if the source has lost the session.
    fn continue_session(
        &mut self,
        response: FetchResponse,
        sent_epoch: i32,
    ) -> Result<Option<FetchResponse>, LinkError> {
        match ErrorCode::from_code(response.error_code) {
            // A partition may have been dropped meanwhile. A throttled source responds without the session's ID.
            ErrorCode::None if self.session.1 != sent_epoch || response.session_id == 0 => {
                self.session = (response.session_id, 0)
            }
            ErrorCode::None => {
                self.session = (response.session_id, sent_epoch.checked_add(1).unwrap_or(1))
            }
            code if sent_epoch == 0 => return Err(cannot_read(code)),
            _ => {
                self.session = (0, 0);
                return Ok(None);
            }
        }
        Ok(Some(response))
    }

    async fn take(&mut self, response: FetchResponse) {
        let (contact, mut taking) = (&Arc::clone(&self.contact), Vec::new());
        for topic in response.responses {
            let by_id = self
                .names
                .get(&TopicId(topic.topic_id))
                .filter(|_| !topic.topic_id.is_nil());
            let name = by_id
                .cloned()
                .unwrap_or_else(|| topic.topic.as_str().into());
            for data in topic.partitions {
                if let Some(mut copy) = self.copies.remove(&TopicPartition::new(
                    Arc::clone(&name),
                    data.partition_index,
                )) {
                    taking.push(async move { (copy.take(data, contact).await, copy) });
                }
            }
        }
        self.changed = self.put_back(join_all(taking).await);
    }

    async fn settle(&mut self) {
        let copies = self.changed.iter().filter_map(|it| self.copies.remove(it));
        let settled = join_all(Vec::from_iter(
            copies.map(|mut it| async move { (it.settle().await, it) }),
        ))
        .await;
        self.put_back(settled);
    }

    /// Returns the partitions that have not failed.
    fn put_back(
        &mut self,
        results: Vec<(Result<(), LinkError>, PartitionCopy)>,
    ) -> BTreeSet<TopicPartition> {
        let mut kept = BTreeSet::new();
        for (result, copy) in results {
            match result {
                Ok(()) => {
                    kept.insert(copy.source.clone());
                    self.copies.insert(copy.source.clone(), copy);
                }
                Err(why) => {
                    copy.fail(&why);
                    self.session.1 = 0;
                }
            }
        }
        kept
    }

    fn check(&mut self, now_ms: i64) {
        let count = self.copies.len();
        self.copies.retain(|_, it| it.check(now_ms));
        if self.copies.len() < count {
            self.session.1 = 0;
            self.names = self
                .copies
                .values()
                .map(|it| (it.source_id, Arc::clone(&it.source.topic)))
                .collect();
        }
    }
}
