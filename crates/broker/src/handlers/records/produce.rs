//! Produce: each batch is checked and proposed in the order in which requests arrived; the response waits for the
//! commit.
//!
//! A transaction's first batch for a partition waits until the transaction's coordinator has verified it, and later
//! ones wait behind it. So do all later requests of a connection if the schemas of a batch take time to check.
//!
//! With acks=0 there is no response; an error closes the connection, so that the producer notices it. acks=1 and
//! acks=all wait for the same commit. acks=all also waits until `min.insync.replicas` replicas have the batch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::errors::{PartitionProduceError, append_error};
use ottla_broker_state::leader::LeaderAddresses;
use ottla_broker_state::limits::{LEADER_LOOKUP_AGE_MAX, LEADER_LOOKUP_TIMEOUT};
use ottla_broker_state::min_in_sync::{ReplicationWait, check_min_in_sync};
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_metadata::topic_name::is_internal;
use ottla_network::server::{ProducedPartition, ResponseAction};
use ottla_platform::seed::HashSet;
use ottla_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_protocol::messages::produce_response::{
    BatchIndexAndErrorMessage, PartitionProduceResponse, TopicProduceResponse,
};
use ottla_protocol::messages::{ProduceRequest, ProduceResponse, StrBytes};
use ottla_protocol::{ErrorCode, Offset};
use ottla_replication::{AppendError, AppendedBatch};
use ottla_storage::{Rejection, submit_together};
use smallvec::SmallVec;
use tokio::time::{Instant, timeout_at};

use super::intake::check_and_propose;
use super::replica_lookup::{check_leader, replica};
use super::transactional::{self, AppendTarget, PendingAppend};
use super::{growth, hints, mirror, state_target};

/// First version with topic ids.
const FIRST_WITH_TOPIC_IDS: i16 = 13;
/// First version whose response can contain the current leader.
const FIRST_WITH_LEADERS: i16 = 10;
/// Value of `acks` for all in-sync replicas.
const ACKS_ALL: i16 = -1;
/// First version with error messages and the errors of single records.
const FIRST_WITH_RECORD_ERRORS: i16 = 8;
/// Client id of Kafka's admin tools; they may write to internal topics.
const ADMIN_CLIENT_ID: &str = "__admin_client";

pub(crate) fn handle(call: RequestContext<'_>, request: ProduceRequest) -> Reply {
    let acks = request.acks;
    let received = Instant::now();
    let deadline = received + Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let mut pending = PendingProduce {
        acks,
        response: ProduceResponse::default(),
        waiting: SmallVec::new(),
        received,
        version: call.version(),
        hints: (call.version() >= FIRST_WITH_LEADERS).then(|| LeaderAddresses::new(call)),
    };
    let writing = transactional::transactional_id(call, &request);
    let rejection = writing.as_ref().err().copied();
    let image = call.metadata_image();
    let request_rules = RequestRules {
        acks,
        rejection: rejection.or_else(|| acks_rejection(acks)),
        transactional_id: writing.ok().flatten(),
        image: &image,
    };
    let (access, topics) = call.authorize_each(distinct(request.topic_data), |topic| {
        find_topic(call, &image, topic)
    });
    submit_together(|| {
        for (topic, found) in topics {
            let found = found.and_then(|it| growth::note_use(call, it, &topic));
            pending.add_topic(call, found, topic, &request_rules);
        }
    });
    if pending.waiting.is_empty() && !pending.lacks_leaders() {
        return access.act(pending.answer());
    }
    let is_validating =
        |it: &PendingPartition| matches!(it.proposed.sent, PendingAppend::Validating(_));
    if pending.waiting.iter().any(is_validating) {
        access.act_alone(pending.finish(deadline))
    } else {
        access.act_later(pending.finish(deadline))
    }
}

/// Removes duplicate topics and partitions. Of several entries the last one is used, as in Kafka.
fn distinct(topics: Vec<TopicProduceData>) -> Vec<TopicProduceData> {
    if let [topic] = &topics[..]
        && topic.partition_data.len() == 1
    {
        return topics;
    }
    let (mut seen, mut indexes) = (HashSet::default(), Vec::new());
    let is_distinct = topics.iter().all(|topic| {
        indexes.clear();
        indexes.extend(topic.partition_data.iter().map(|it| it.index));
        indexes.sort_unstable();
        indexes.is_sorted_by(|a, b| a < b) && seen.insert((&topic.name, topic.topic_id))
    });
    if is_distinct {
        return topics;
    }
    let mut merged = BTreeMap::<_, BTreeMap<_, _>>::new();
    for topic in topics {
        let partitions = merged.entry((topic.name, topic.topic_id)).or_default();
        partitions.extend(topic.partition_data.into_iter().map(|it| (it.index, it)));
    }
    let merged = merged.into_iter().map(|((name, topic_id), partitions)| {
        TopicProduceData::default()
            .with_name(name)
            .with_topic_id(topic_id)
            .with_partition_data(partitions.into_values().collect())
    });
    merged.collect()
}

fn acks_rejection(acks: i16) -> Option<ErrorCode> {
    (!matches!(acks, -1..=1)).then_some(ErrorCode::InvalidRequiredAcks)
}

/// Values that apply to all partitions of a request.
struct RequestRules<'a> {
    acks: i16,
    /// The error of all partitions, if the whole request is rejected.
    rejection: Option<ErrorCode>,
    /// The transactional id of transactional batches.
    transactional_id: Option<String>,
    image: &'a MetadataImage,
}

/// A request whose batches are being committed.
struct PendingProduce {
    acks: i16,
    version: i16,
    /// Contains the final results of partitions that have one, and placeholders for the others.
    response: ProduceResponse,
    waiting: SmallVec<PendingPartition, 1>,
    received: Instant,
    /// Set for versions whose response can contain them.
    hints: Option<LeaderAddresses>,
}

struct PendingPartition {
    topic: usize,
    partition: usize,
    proposed: ProposedBatch,
}

/// A batch that is being committed.
struct ProposedBatch {
    sent: PendingAppend,
    /// Further replicas that need to have it once it is committed.
    more_replicas: Option<ReplicationWait>,
    /// Returned with a rejection.
    log_start_offset: Offset,
    /// For a topic that can have expected offsets: the broker that counts its rejection.
    conditional: Option<Arc<BrokerContext>>,
}

impl PendingProduce {
    fn add_topic(
        &mut self,
        call: RequestContext<'_>,
        found: Result<&TopicImage, ErrorCode>,
        data: TopicProduceData,
        request_rules: &RequestRules<'_>,
    ) {
        let mut answers = TopicProduceResponse::default()
            .with_name(data.name.clone())
            .with_topic_id(data.topic_id);
        for partition in data.partition_data {
            let index = partition.index;
            let named = || ProducedPartition {
                name: data.name.to_string(),
                topic_id: data.topic_id.into(),
                index,
            };
            let proposed = match (found, request_rules.rejection) {
                (_, Some(code @ ErrorCode::TransactionalIdAuthorizationFailed)) => {
                    Err(PartitionProduceError::from(code))
                }
                (Err(code), _) => Err(code.into()),
                (Ok(_), Some(code)) => Err(code.into()),
                (Ok(_), None) if call.peer.failures.has_unsent_rejection(named) => {
                    Err(ErrorCode::NotLeaderOrFollower.into())
                }
                (Ok(topic), None) => {
                    propose(call, topic, partition, request_rules).inspect_err(|error| {
                        if error.code == ErrorCode::NotLeaderOrFollower {
                            call.peer.failures.note_not_leader(named());
                        }
                    })
                }
            };
            let no_offset = PartitionProduceResponse::default().with_base_offset(-1);
            let mut answer = no_offset.with_index(index);
            match proposed {
                Ok(proposed) => self.waiting.push(PendingPartition {
                    topic: self.response.responses.len(),
                    partition: answers.partition_responses.len(),
                    proposed,
                }),
                Err(error) => reject(&mut answer, error, call.version()),
            }
            answers.partition_responses.push(answer);
        }
        self.response.responses.push(answers);
    }

    async fn finish(mut self, deadline: Instant) -> ResponseAction {
        let mut all = std::mem::take(&mut self.waiting);
        // Batches are mostly committed in order, so that waiting for the last one first needs only one wake-up.
        if all
            .iter()
            .all(|it| matches!(it.proposed.sent, PendingAppend::Proposed(_)))
        {
            all.reverse();
        }
        for waiting in all {
            let topic = &mut self.response.responses[waiting.topic];
            let answer = &mut topic.partition_responses[waiting.partition];
            let ProposedBatch {
                sent,
                more_replicas,
                log_start_offset,
                conditional,
            } = waiting.proposed;
            match timeout_at(deadline, sent.appended()).await {
                Ok(Err(error)) => {
                    let code = error.code;
                    reject(answer, error, self.version);
                    // As in the response for a batch that the log itself rejects.
                    if code == ErrorCode::OutOfOrderSequenceNumber {
                        answer.log_start_offset = log_start_offset.0;
                    }
                }
                Ok(Ok(Ok(appended))) => {
                    let waited = match more_replicas {
                        Some(more_replicas) => more_replicas.wait(deadline).await,
                        None => Ok(()),
                    };
                    match waited {
                        Ok(()) => accept(answer, appended),
                        Err(code) => answer.error_code = code.code(),
                    }
                }
                Ok(Ok(Err(AppendError::Rejected(
                    rejection @ Rejection::UnexpectedOffset { .. },
                )))) => {
                    conditional.inspect(|it| it.statuses.jobs.unexpected_offsets.increment());
                    let error = PartitionProduceError {
                        code: append_error(&rejection.into()),
                        message: Some(rejection.to_string()),
                        // Java gives the records beside a named one a general error, which other threads could not tell from a failure.
                        records: Vec::new(),
                        log_start_offset,
                    };
                    reject(answer, error, self.version);
                }
                Ok(Ok(Err(error))) => {
                    answer.error_code = append_error(&error).code();
                    match error {
                        AppendError::Rejected(_) => answer.log_start_offset = log_start_offset.0,
                        AppendError::NoRoom(why) if self.version >= FIRST_WITH_RECORD_ERRORS => {
                            answer.error_message = Some(StrBytes::from_string(why.to_string()));
                        }
                        _ => {}
                    }
                }
                Err(_elapsed) => answer.error_code = ErrorCode::RequestTimedOut.code(),
            }
        }
        if self.lacks_leaders()
            && let Some(hints) = &self.hints
        {
            // Responses are finished one after the other, so without the second limit their waits would add up.
            let deadline = deadline
                .min(Instant::now() + LEADER_LOOKUP_TIMEOUT)
                .min(self.received + LEADER_LOOKUP_AGE_MAX);
            hints::wait_for_leaders(hints, &self.response, deadline).await;
        }
        self.answer()
    }

    /// Whether waiting for a new leader would help the client.
    fn lacks_leaders(&self) -> bool {
        let hints = self.hints.as_ref().filter(|_| self.acks != 0);
        hints.is_some_and(|hints| hints::is_missing_leaders(hints, &self.response))
    }

    fn answer(mut self) -> ResponseAction {
        if self.acks != 0 {
            if let Some(hints) = &self.hints {
                hints::add_current_leaders(hints, &mut self.response);
            }
            return ResponseAction::Send(self.response.into());
        }
        let mut answers = self
            .response
            .responses
            .iter()
            .flat_map(|topic| &topic.partition_responses);
        if answers.all(|answer| answer.error_code == ErrorCode::None.code()) {
            ResponseAction::SendNothing
        } else {
            ResponseAction::CloseConnection
        }
    }
}

fn find_topic<'i>(
    call: RequestContext<'_>,
    image: &'i MetadataImage,
    data: &TopicProduceData,
) -> Result<&'i TopicImage, ErrorCode> {
    let by_id = call.version() >= FIRST_WITH_TOPIC_IDS;
    let found = if by_id {
        Some(
            image
                .topic_by_id(data.topic_id.into())
                .ok_or(ErrorCode::UnknownTopicId)?,
        )
    } else {
        image.topic(&data.name)
    };
    // Without access to a topic, the client must not learn whether it exists.
    let name: &str = found.map_or(&data.name, |topic| &topic.name);
    if !call.is_authorized(Operation::Write, AclResource::Topic(name)) {
        return Err(ErrorCode::TopicAuthorizationFailed);
    }
    let topic = found.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let is_admin = call.header.client_id.as_deref() == Some(ADMIN_CLIENT_ID);
    if is_internal(&topic.name) && !is_admin {
        return Err(ErrorCode::InvalidTopicException);
    }
    Ok(topic)
}

fn propose(
    call: RequestContext<'_>,
    topic: &TopicImage,
    data: PartitionProduceData,
    request_rules: &RequestRules<'_>,
) -> Result<ProposedBatch, PartitionProduceError> {
    if topic.partition(data.index).is_none() {
        return Err(ErrorCode::UnknownTopicOrPartition.into());
    }
    let replica = replica(call, topic, data.index)?;
    check_leader(&replica)?;
    mirror::check_writable(topic, &replica)?;
    let transactional_id = request_rules.transactional_id.as_deref();
    state_target::check_writer(
        call,
        request_rules.image,
        (&topic.name, &replica),
        transactional_id,
    )?;
    let more_replicas = match request_rules.acks {
        ACKS_ALL => check_min_in_sync(call.broker, topic, data.index, &replica)?,
        _ => None,
    };
    let records = data.records.unwrap_or_default();
    let log_start_offset = replica.partition.watermarks().log_start_offset;
    let target = AppendTarget {
        call,
        topic,
        number: data.index,
        partition: &replica.partition,
        transactional_id,
        expected: None,
    };
    Ok(ProposedBatch {
        sent: check_and_propose(target, &replica, request_rules.image, records)?,
        more_replicas,
        log_start_offset,
        conditional: replica
            .settings
            .has_commands()
            .then(|| Arc::clone(call.broker)),
    })
}

fn accept(answer: &mut PartitionProduceResponse, appended: AppendedBatch) {
    answer.base_offset = appended.base_offset.0;
    answer.log_append_time_ms = appended.log_append_time_ms;
    answer.log_start_offset = appended.log_start_offset.0;
}

fn reject(answer: &mut PartitionProduceResponse, error: PartitionProduceError, version: i16) {
    answer.error_code = error.code.code();
    answer.log_start_offset = error.log_start_offset.0;
    if version < FIRST_WITH_RECORD_ERRORS {
        return;
    }
    answer.error_message = error.message.map(StrBytes::from_string);
    answer.record_errors = error
        .records
        .into_iter()
        .map(|record| {
            BatchIndexAndErrorMessage::default()
                .with_batch_index(record.batch_index)
                .with_batch_index_error_message(Some(StrBytes::from_string(record.message)))
        })
        .collect();
}
