//! ListOffsets: the first and last offsets of partitions, and offsets by time.
//!
//! | timestamp | result | from version |
//! |---|---|---|
//! | ≥ 0 | the first record at or after it | 1 |
//! | −1 | the end of what the reader may see | 1 |
//! | −2 | the log start offset | 1 |
//! | −3 | the record with the largest timestamp | 7 |
//! | −4 | the local log start offset, from which every replica has the records on its disk | 8 |
//! | −5 | the last offset in tiered storage | 9 |
//! | −6 | the earliest offset that is not in tiered storage yet; none unless the topic is tiered | 11 |
//!
//! A search by time reads the log on a thread that may block, and then the object store.
//! A leader without a recent response of a majority confirms
//! its leadership afterwards: the offsets of a former one may be outdated. A leader that full disks limit to reads does
//! not know the high watermark, so it returns only the log start offset.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::sync::Arc;

use futures::future::join_all;
use futures::{StreamExt, stream};
use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::partitions::OpenReplica;
use ottla_broker_state::tiering::ByTime;
use ottla_metadata::image::MetadataImage;
use ottla_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use ottla_protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use ottla_protocol::messages::{ListOffsetsRequest, ListOffsetsResponse, TopicName};
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset};
use ottla_replication::{FetchIsolation, Partition};
use ottla_storage::TimestampOffset;

use super::replica_lookup::{check_epoch, isolation, known_epoch, readable_by_name};

/// First version with leader epochs.
const FIRST_WITH_LEADER_EPOCH: i16 = 4;
/// First version whose clients know the error `OFFSET_NOT_AVAILABLE`.
const FIRST_WITH_OFFSET_NOT_AVAILABLE: i16 = 5;
/// Replica id of a consumer; other readers see records beyond the high watermark.
const CONSUMER: i32 = -1;
/// Of one request.
const SEARCHES_AT_ONCE: usize = 8;

pub(crate) fn handle(call: RequestContext<'_>, request: ListOffsetsRequest) -> Reply {
    let request = request.0;
    let isolation = match isolation(request.isolation_level) {
        Ok(isolation) => isolation,
        Err(code) => return Access::open(Open::Rejection).now(rejected(request.topics, code)),
    };
    let image = call.metadata_image();
    let mut lookup = OffsetLookup {
        reader: OffsetReader {
            version: call.version(),
            isolation: (request.replica_id.0 == CONSUMER).then_some(isolation),
        },
        repeated: repeated(&request.topics),
        topic_indexes: BTreeMap::new(),
        topics: Vec::new(),
        searches: Vec::new(),
        unconfirmed: Vec::new(),
    };
    let (access, topics) = call.authorize_each(request.topics, |topic| {
        call.is_authorized(Operation::Describe, AclResource::Topic(&topic.name))
    });
    for (topic, allowed) in topics {
        lookup.add(call, &image, topic, allowed);
    }
    if lookup.searches.is_empty() && lookup.unconfirmed.is_empty() {
        return access.now(response(lookup.topics));
    }
    let (version, unconfirmed) = (call.version(), std::mem::take(&mut lookup.unconfirmed));
    let broker = Arc::clone(call.broker);
    access.later(async move {
        let mut response = lookup.searched(&broker).await;
        confirm(&mut response, unconfirmed, version).await;
        response
    })
}

/// Replaces the results of partitions that this broker does not lead any more by an error.
async fn confirm(response: &mut ListOffsetsResponse, unconfirmed: Vec<Unconfirmed>, version: i16) {
    let confirming = unconfirmed.iter().map(|it| it.leader.confirm_leadership());
    let confirmed = join_all(confirming).await;
    for (
        Unconfirmed {
            topic, partition, ..
        },
        leads,
    ) in unconfirmed.iter().zip(confirmed)
    {
        let topics = &mut response.0.topics;
        let answer = topics
            .get_mut(*topic)
            .and_then(|it| it.partitions.get_mut(*partition));
        if let (false, Some(answer)) = (leads, answer) {
            fill(answer, version, ErrorCode::NotLeaderOrFollower, NO_OFFSET);
        }
    }
}

/// Rejects the whole request: each partition gets the error.
fn rejected(topics: Vec<ListOffsetsTopic>, code: ErrorCode) -> ListOffsetsResponse {
    let topics = topics.into_iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| {
            ListOffsetsPartitionResponse::default()
                .with_partition_index(partition.partition_index)
                .with_error_code(code.code())
        });
        ListOffsetsTopicResponse::default()
            .with_partitions(partitions.collect())
            .with_name(topic.name)
    });
    response(topics.collect())
}

/// Partitions that are requested more than once, and whether the response has their error already.
fn repeated(topics: &[ListOffsetsTopic]) -> BTreeMap<(TopicName, i32), bool> {
    let mut seen = BTreeSet::new();
    let mut repeated = BTreeMap::new();
    for topic in topics {
        for partition in &topic.partitions {
            let key = (topic.name.clone(), partition.partition_index);
            if !seen.insert(key.clone()) {
                repeated.insert(key, false);
            }
        }
    }
    repeated
}

/// What the requester may see.
#[derive(Clone, Copy)]
struct OffsetReader {
    version: i16,
    /// `None` sees everything.
    isolation: Option<FetchIsolation>,
}

struct OffsetLookup {
    reader: OffsetReader,
    /// They are rejected, with one error each.
    repeated: BTreeMap<(TopicName, i32), bool>,
    /// The indexes of topics in the response.
    topic_indexes: BTreeMap<TopicName, usize>,
    topics: Vec<ListOffsetsTopicResponse>,
    searches: Vec<TimestampSearch>,
    unconfirmed: Vec<Unconfirmed>,
}

/// A result that is only valid if the leader confirms its leadership.
struct Unconfirmed {
    topic: usize,
    partition: usize,
    leader: Partition,
}

/// A search by time, and the place of its result.
struct TimestampSearch {
    topic: usize,
    partition: usize,
    replica: OpenReplica,
    wanted: ByTime,
}

/// The result for a partition, or the search that leads to it.
enum LookupStep {
    /// A result that needs no confirmation of the leadership.
    Final(ListedPosition),
    Known(OpenReplica, ListedPosition),
    TimestampSearch(OpenReplica, ByTime),
}

/// A result; −1 stands for none.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct ListedPosition {
    timestamp: i64,
    offset: Offset,
    leader_epoch: LeaderEpoch,
}

const NO_OFFSET: ListedPosition = ListedPosition {
    timestamp: -1,
    offset: Offset::NONE,
    leader_epoch: LeaderEpoch::UNKNOWN,
};

impl OffsetLookup {
    /// Adds a topic. Each partition and each topic with partitions is answered once.
    fn add(
        &mut self,
        call: RequestContext<'_>,
        image: &MetadataImage,
        topic: ListOffsetsTopic,
        allowed: bool,
    ) {
        for partition in topic.partitions {
            let key = (topic.name.clone(), partition.partition_index);
            let step = match self.repeated.get_mut(&key) {
                Some(true) => continue,
                _ if !allowed => Err(ErrorCode::TopicAuthorizationFailed),
                Some(is_answered) => {
                    *is_answered = true;
                    Err(ErrorCode::InvalidRequest)
                }
                None => self.reader.start(call, image, &topic.name, &partition),
            };
            self.answer(&topic.name, partition.partition_index, step);
        }
    }

    fn answer(&mut self, topic: &TopicName, partition: i32, step: Result<LookupStep, ErrorCode>) {
        let topic_index = *self.topic_indexes.entry(topic.clone()).or_insert_with(|| {
            let answers = ListOffsetsTopicResponse::default().with_name(topic.clone());
            self.topics.push(answers);
            self.topics.len() - 1
        });
        let answers = &mut self.topics[topic_index].partitions;
        let (code, position) = match step {
            Err(code) => (code, NO_OFFSET),
            Ok(LookupStep::Final(position)) => (ErrorCode::None, position),
            Ok(LookupStep::Known(replica, position)) => {
                if !replica.partition.is_leader_with_lease() {
                    self.unconfirmed.push(Unconfirmed {
                        topic: topic_index,
                        partition: answers.len(),
                        leader: replica.partition,
                    });
                }
                (ErrorCode::None, position)
            }
            Ok(LookupStep::TimestampSearch(replica, wanted)) => {
                // Leadership may change during the search.
                self.unconfirmed.push(Unconfirmed {
                    topic: topic_index,
                    partition: answers.len(),
                    leader: replica.partition.clone(),
                });
                self.searches.push(TimestampSearch {
                    topic: topic_index,
                    partition: answers.len(),
                    replica,
                    wanted,
                });
                (ErrorCode::None, NO_OFFSET)
            }
        };
        let mut answer = ListOffsetsPartitionResponse::default().with_partition_index(partition);
        fill(&mut answer, self.reader.version, code, position);
        answers.push(answer);
    }

    async fn searched(mut self, broker: &BrokerContext) -> ListOffsetsResponse {
        let reader = self.reader;
        let search = |it: TimestampSearch| async move {
            (reader.search(broker, &it.replica, it.wanted).await, it)
        };
        let mut searches = stream::iter(self.searches)
            .map(search)
            .buffer_unordered(SEARCHES_AT_ONCE);
        while let Some((found, search)) = searches.next().await {
            let answer = &mut self.topics[search.topic].partitions[search.partition];
            let (code, position) = match found {
                Ok(position) => (ErrorCode::None, position),
                Err(code) => (code, NO_OFFSET),
            };
            fill(answer, self.reader.version, code, position);
        }
        response(self.topics)
    }
}

fn response(topics: Vec<ListOffsetsTopicResponse>) -> ListOffsetsResponse {
    let response = ottla_protocol::messages::list_offsets_response::ListOffsetsResponse::default();
    ListOffsetsResponse(response.with_topics(topics))
}

impl OffsetReader {
    fn start(
        &self,
        call: RequestContext<'_>,
        image: &MetadataImage,
        topic: &str,
        partition: &ListOffsetsPartition,
    ) -> Result<LookupStep, ErrorCode> {
        let timestamp = partition.timestamp;
        if !self.supports(timestamp) {
            return Err(ErrorCode::UnsupportedVersion);
        }
        let replica = readable_by_name(call, image, topic, partition.partition_index)?;
        check_epoch(&replica, known_epoch(partition.current_leader_epoch))?;
        if !replica.partition.is_leader() {
            return match timestamp {
                -2 => Ok(LookupStep::Final(boundary(&replica, timestamp))),
                _ if self.version >= FIRST_WITH_OFFSET_NOT_AVAILABLE => {
                    Err(ErrorCode::OffsetNotAvailable)
                }
                _ => Err(ErrorCode::LeaderNotAvailable),
            };
        }
        Ok(match timestamp {
            -1 => {
                let end = self.end(&replica);
                LookupStep::Known(replica, end)
            }
            -2 | -6..=-4 => {
                let position = boundary(&replica, timestamp);
                LookupStep::Known(replica, position)
            }
            -3 => LookupStep::TimestampSearch(replica, ByTime::Largest),

            _ => LookupStep::TimestampSearch(replica, ByTime::AtOrAfter(timestamp)),
        })
    }

    /// Whether this version supports the timestamp.
    fn supports(&self, timestamp: i64) -> bool {
        let first = match timestamp {
            0.. | -1 | -2 => 1,
            -3 => 7,
            -4 => 8,
            -5 => 9,
            -6 => 11,
            _ => return false,
        };
        self.version >= first
    }

    fn end_offset(&self, replica: &OpenReplica) -> Offset {
        let watermarks = replica.partition.watermarks();
        match self.isolation {
            Some(isolation) => watermarks.readable_end(isolation),
            None => watermarks.log_end_offset,
        }
    }

    fn end(&self, replica: &OpenReplica) -> ListedPosition {
        ListedPosition {
            timestamp: -1,
            offset: self.end_offset(replica),
            leader_epoch: replica.partition.leader_epoch(),
        }
    }

    async fn search(
        &self,
        broker: &BrokerContext,
        replica: &OpenReplica,
        wanted: ByTime,
    ) -> Result<ListedPosition, ErrorCode> {
        let log = replica.partition.log();
        let below = self.end_offset(replica);
        let found = match wanted {
            ByTime::AtOrAfter(_) => {
                broker
                    .search_by_time(&replica.partition, wanted, below)
                    .await
            }
            // If that record is not visible yet, there is no result.
            ByTime::Largest => {
                let end = replica.partition.watermarks().log_end_offset;
                let found = broker.search_by_time(&replica.partition, wanted, end).await;
                found.map(|found| found.filter(|found| found.offset < below))
            }
        };
        let found = found.map_err(|error| {
            tracing::warn!(partition = %log.name(), %error,
                "Could not search the log by timestamp, so a ListOffsets request failed for this partition");
match error.kind() { ErrorKind::TimedOut => ErrorCode::RequestTimedOut, _ => ErrorCode::KafkaStorageError }
        })?;
        Ok(found.map_or(
            NO_OFFSET,
            |TimestampOffset {
                 timestamp,
                 offset,
                 leader_epoch,
             }| ListedPosition {
                timestamp,
                offset,
                leader_epoch,
            },
        ))
    }
}

/// The start of the log or of its local part, or the end of its remote part.
fn boundary(replica: &OpenReplica, timestamp: i64) -> ListedPosition {
    let log = replica.partition.log();
    let (start, list) = (log.state().log_start_offset, log.remote_list());
    let offset = match (timestamp, list.end_offset()) {
        (-2, _) => start,
        (-4, _) => start.max(list.local_start_offset),
        (-5, Some(end)) => end - 1,
        (-6, end) if log.tiering().is_some() => start.max(end.unwrap_or_default()),
        _ => return NO_OFFSET,
    };
    let leader_epoch = replica.partition.log().epoch_for_offset(offset);
    ListedPosition {
        timestamp: -1,
        offset,
        leader_epoch,
    }
}

fn fill(
    answer: &mut ListOffsetsPartitionResponse,
    version: i16,
    code: ErrorCode,
    position: ListedPosition,
) {
    answer.error_code = code.code();
    answer.timestamp = position.timestamp;
    answer.offset = position.offset.0;
    if version >= FIRST_WITH_LEADER_EPOCH {
        answer.leader_epoch = position.leader_epoch.0;
    }
}
