//! A member of a share group (KIP-932). It asks one leader at a time, and acknowledges what it got before it asks again.
//!
//! It has no task, and sends heartbeats only during [`ShareConsumer::next`]. Records that it does not acknowledge are
//! delivered again when their locks expire or its session ends.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_protocol::messages::share_acknowledge::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch,
};
use ottla_protocol::messages::{
    GroupId, ShareAcknowledgeRequest, ShareFetchRequest, ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse, StrBytes, TopicName,
};
use ottla_protocol::{ErrorCode, NodeId, TopicId};
use tokio::time::{Instant, sleep, sleep_until};
use uuid::Uuid;

use super::acquired::AcquiredPartition;
use crate::client::{Client, IfMissing};
use crate::error::ClientError;
use crate::partition::TopicPartition;
use crate::wire::str_bytes;

const JOIN_EPOCH: i32 = 0;
/// It leaves the group, or closes a session.
const LAST_EPOCH: i32 = -1;
const RECORD_LIMIT_MODE: i8 = 1;
const RECORDS_MAX: u64 = 500;
const FETCH_BYTES_MAX: i32 = 8 << 20;
/// For all leaders together.
const ROUND_WAIT_MS: usize = 500;
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The numbers are those on the wire.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum AcknowledgeType {
    /// The offset has no record.
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    Renew = 4,
    /// Only the push subscriptions of Ottla's brokers may use it.
    Postpone = 100,
}

/// The records that one leader has locked for this member.
#[derive(Debug)]
pub struct AcquiredRecords {
    pub leader: NodeId,
    pub partitions: Vec<AcquiredPartition>,
    /// How long the locks last unless they are renewed.
    pub lock_duration: Duration,
}

type AssignedPartitions = BTreeSet<(TopicId, i32)>;

pub struct ShareConsumer {
    client: Client,
    group: String,
    member_id: StrBytes,
    topics: Vec<String>,
    epoch: i32,
    heartbeat_at: Instant,
    assigned: AssignedPartitions,
    /// The next epoch of each session, and its partitions.
    sessions: BTreeMap<NodeId, (i32, AssignedPartitions)>,
    /// Counts the fetches, to take the leaders in turn.
    turn: usize,
}

impl ShareConsumer {
    /// It joins the group when it is first asked for records.
    pub fn new(client: &Client, group: &str, topics: Vec<String>) -> ShareConsumer {
        let id = TopicId(Uuid::from_u64_pair(
            client.random_u64(),
            client.random_u64(),
        ));
        ShareConsumer {
            client: client.with_own_connections(),
            group: group.to_owned(),
            member_id: str_bytes(&id.to_string()),
            topics,
            epoch: JOIN_EPOCH,
            heartbeat_at: Instant::now(),
            assigned: BTreeSet::new(),
            sessions: BTreeMap::new(),
            turn: 0,
        }
    }

    /// Waits for records; an older broker may return more than `records_max`. There may be none if only gaps were
    /// acquired. After this future is dropped, only [`ShareConsumer::close`] may follow.
    pub async fn next(&mut self, records_max: u64) -> Result<AcquiredRecords, ClientError> {
        loop {
            if Instant::now() >= self.heartbeat_at {
                self.heartbeat().await?;
            }
            let led = self.partitions_by_leader();
            let count = led.len();
            self.turn += 1;
            let Some((leader, partitions)) = led.into_iter().nth(self.turn % count.max(1)) else {
                sleep_until(self.heartbeat_at.min(Instant::now() + RETRY_INTERVAL)).await;
                self.refresh_topics().await?;
                continue;
            };
            let limits = (
                records_max.min(RECORDS_MAX) as i32,
                (ROUND_WAIT_MS / count) as i32,
            );
            match self.fetch(leader, partitions, limits).await {
                Ok(acquired) if acquired.partitions.is_empty() => {}
                Ok(acquired) => return Ok(acquired),
                Err(error) if error.is_retriable() => {
                    self.sessions.remove(&leader);
                    sleep(RETRY_INTERVAL).await;
                    self.refresh_topics().await?;
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Answers for ranges of offsets, each given by its partition and its first and last offset. They must not overlap.
    pub async fn acknowledge_ranges(
        &mut self,
        (leader, topic_id): (NodeId, TopicId),
        answers: &BTreeMap<(i32, i64), (i64, AcknowledgeType)>,
    ) -> Result<(), ClientError> {
        let mut partitions = BTreeMap::<_, Vec<_>>::new();
        for (&(number, first), &(last, answer)) in answers {
            add_range(
                partitions.entry((topic_id, number)).or_default(),
                first,
                last,
                answer as i8,
            );
        }
        self.send_acknowledgements(leader, request_topics(partitions.into_iter()))
            .await
    }

    async fn send_acknowledgements(
        &mut self,
        leader: NodeId,
        topics: Vec<AcknowledgeTopic>,
    ) -> Result<(), ClientError> {
        let session = self.sessions.entry(leader).or_default();
        let epoch = session.0;
        session.0 = next_epoch(epoch);
        let request = self.acknowledge_request(epoch, topics);
        let response = self
            .client
            .send_to_node(leader, |_| request.clone())
            .await?;
        self.check(response.error_code, response.error_message.as_ref())?;
        let mut partitions = response.responses.iter().flat_map(|it| &it.partitions);
        partitions.try_for_each(|it| self.check(it.error_code, it.error_message.as_ref()))
    }

    /// Releases the records that it still holds, and leaves the group.
    pub async fn close(self) -> Result<(), ClientError> {
        let request = self.acknowledge_request(LAST_EPOCH, Vec::new());
        for leader in self.sessions.keys() {
            // If this fails, the session ends with its connection.
            self.client
                .send_to_node(*leader, |_| request.clone())
                .await
                .ok();
        }
        if self.epoch != JOIN_EPOCH {
            self.send_heartbeat(LAST_EPOCH).await?;
        }
        Ok(())
    }

    /// Sends the next heartbeat when it is due. This is for a member that [fetches](Self::fetch) by itself.
    pub async fn keep_membership(&mut self) -> Result<(), ClientError> {
        sleep_until(self.heartbeat_at).await;
        self.heartbeat().await
    }

    async fn heartbeat(&mut self) -> Result<(), ClientError> {
        let response = self.send_heartbeat(self.epoch).await?;
        let code = ErrorCode::from_code(response.error_code);
        if self.epoch != JOIN_EPOCH
            && matches!(
                code,
                ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch
            )
        {
            self.epoch = JOIN_EPOCH;
            self.assigned.clear();
            return Ok(());
        }
        self.check(response.error_code, response.error_message.as_ref())?;
        self.epoch = response.member_epoch;
        if let Some(assignment) = response.assignment {
            let topics = assignment.topic_partitions.iter();
            let partitions = topics.flat_map(|topic| {
                topic
                    .partitions
                    .iter()
                    .map(|it| (TopicId(topic.topic_id), *it))
            });
            self.assigned = partitions.collect();
        }
        let interval =
            Duration::from_millis(response.heartbeat_interval_ms.try_into().unwrap_or(0));
        // A new group gets its first assignment a moment after the first heartbeat.
        let is_new = self.assigned.is_empty();
        self.heartbeat_at = Instant::now()
            + if is_new {
                interval.min(RETRY_INTERVAL)
            } else {
                interval
            };
        self.refresh_topics().await
    }

    async fn send_heartbeat(&self, epoch: i32) -> Result<ShareGroupHeartbeatResponse, ClientError> {
        let topics = self.topics.iter().map(|it| TopicName(str_bytes(it)));
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(GroupId(str_bytes(&self.group)))
            .with_member_id(self.member_id.clone())
            .with_member_epoch(epoch)
            .with_subscribed_topic_names((epoch != LAST_EPOCH).then(|| topics.collect()));
        let (admin, code) = (self.client.admin(), |it: &ShareGroupHeartbeatResponse| {
            it.error_code
        });
        Ok(admin
            .send_to_coordinator(&self.group, i16::MAX, |_| request.clone(), code)
            .await?
            .1)
    }

    async fn refresh_topics(&self) -> Result<(), ClientError> {
        let topics = Vec::from_iter(self.topics.iter().map(String::as_str));
        self.client
            .retry(|_| self.client.refresh_metadata(&topics, IfMissing::Fail))
            .await
            .map(drop)
    }

    fn partitions_by_leader(&self) -> BTreeMap<NodeId, AssignedPartitions> {
        let (view, mut led) = (self.client.view(), BTreeMap::<_, AssignedPartitions>::new());
        for &(id, number) in &self.assigned {
            if let Some(leader) = view
                .topic_by_id(id)
                .and_then(|it| view.leader(&it.name, number))
            {
                led.entry(leader).or_default().insert((id, number));
            }
        }
        led
    }

    /// Asks one leader for records of these partitions, whether or not they are assigned to this member. The client must
    /// know their topic.
    pub async fn fetch(
        &mut self,
        leader: NodeId,
        partitions: BTreeSet<(TopicId, i32)>,
        (max_records, max_wait_ms): (i32, i32),
    ) -> Result<AcquiredRecords, ClientError> {
        // Other partitions need a new session, so the caller must hold no records then.
        let session = self.sessions.get(&leader).filter(|it| it.1 == partitions);
        let epoch = session.map_or(0, |it| it.0);
        let request = ShareFetchRequest {
            group_id: Some(str_bytes(&self.group)),
            member_id: Some(self.member_id.clone()),
            share_session_epoch: epoch,
            max_wait_ms,
            min_bytes: 1,
            max_bytes: FETCH_BYTES_MAX,
            max_records,
            batch_size: max_records,
            topics: request_topics(partitions.iter().map(|it| (*it, Vec::new()))),
            ..ShareFetchRequest::default()
        };
        self.sessions
            .insert(leader, (next_epoch(epoch), partitions));
        let build = |version| ShareFetchRequest {
            share_acquire_mode: if version >= 2 { RECORD_LIMIT_MODE } else { 0 },
            ..request.clone()
        };
        let response = self.client.send_to_node(leader, build).await?;
        self.check(response.error_code, response.error_message.as_ref())?;
        let (view, mut partitions, mut outcome) = (self.client.view(), Vec::new(), Ok(()));
        for topic in response.responses {
            let Some(known) = view.topic_by_id(topic.topic_id) else {
                continue;
            };
            for fetched in topic.partitions {
                let name = TopicPartition::new(known.name.clone(), fetched.partition_index);
                outcome =
                    outcome.and(self.check(fetched.error_code, fetched.error_message.as_ref()));
                if !fetched.acquired_records.is_empty() {
                    let readers = &self.client.config().readers;
                    partitions.push(AcquiredPartition::new(
                        name,
                        topic.topic_id,
                        fetched,
                        readers,
                    )?);
                }
            }
        }
        // An error of one partition comes again when the others have no records.
        if partitions.is_empty() {
            outcome?;
        }
        let lock_duration =
            Duration::from_millis(response.acquisition_lock_timeout_ms.unsigned_abs().into());
        Ok(AcquiredRecords {
            leader,
            partitions,
            lock_duration,
        })
    }

    fn acknowledge_request(
        &self,
        epoch: i32,
        topics: Vec<AcknowledgeTopic>,
    ) -> ShareAcknowledgeRequest {
        let mut batches = topics
            .iter()
            .flat_map(|it| &it.partitions)
            .flat_map(|it| &it.acknowledgement_batches);
        ShareAcknowledgeRequest {
            is_renew_ack: batches.any(|it| it.acknowledge_types == [AcknowledgeType::Renew as i8]),
            group_id: Some(str_bytes(&self.group)),
            member_id: Some(self.member_id.clone()),
            share_session_epoch: epoch,
            topics,
            ..ShareAcknowledgeRequest::default()
        }
    }

    fn check(&self, code: i16, message: Option<&StrBytes>) -> Result<(), ClientError> {
        match ErrorCode::from_code(code) {
            ErrorCode::None => Ok(()),
            code => Err(ClientError::rejected(
                format!("share group {}", self.group),
                code,
                message.map(|it| it.as_str()),
            )),
        }
    }
}

fn next_epoch(epoch: i32) -> i32 {
    epoch.checked_add(1).unwrap_or(1)
}

fn add_range(
    batches: &mut Vec<AcknowledgementBatch>,
    first_offset: i64,
    last_offset: i64,
    code: i8,
) {
    match batches.last_mut() {
        _ if first_offset > last_offset => {}
        Some(last) if last.last_offset + 1 == first_offset && last.acknowledge_types == [code] => {
            last.last_offset = last_offset;
        }
        _ => batches.push(AcknowledgementBatch {
            first_offset,
            last_offset,
            acknowledge_types: vec![code],
            ..AcknowledgementBatch::default()
        }),
    }
}

fn request_topics(
    partitions: impl Iterator<Item = ((TopicId, i32), Vec<AcknowledgementBatch>)>,
) -> Vec<AcknowledgeTopic> {
    let mut topics: BTreeMap<TopicId, Vec<AcknowledgePartition>> = BTreeMap::new();
    for ((topic_id, partition_index), acknowledgement_batches) in partitions {
        let partition = AcknowledgePartition {
            partition_index,
            acknowledgement_batches,
            ..AcknowledgePartition::default()
        };
        topics.entry(topic_id).or_default().push(partition);
    }
    let topic = |(topic_id, partitions)| AcknowledgeTopic {
        topic_id,
        partitions,
        ..AcknowledgeTopic::default()
    };
    topics.into_iter().map(topic).collect()
}
