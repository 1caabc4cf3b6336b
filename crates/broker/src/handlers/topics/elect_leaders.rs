//! ElectLeaders (KIP-183, KIP-460): makes preferred replicas leaders again. Unclean elections are not possible: a
//! partition that has lost its majority has no eligible leader.

use std::sync::Arc;
use std::time::Duration;

use futures::stream::{self, StreamExt};
use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::limits::ELECTIONS_AT_ONCE_MAX;
use ottla_broker_state::preferred_leader::{ElectionDeadlines, elect};
use ottla_metadata::image::{MetadataImage, PartitionRegistration};
use ottla_metadata::operations::MetadataError;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use ottla_protocol::messages::{ElectLeadersRequest, ElectLeadersResponse, StrBytes, TopicName};
use tokio::time::Instant;

use super::creation::{error_message, request_timeout};

/// First version with election types.
const FIRST_WITH_TYPES: i16 = 1;
const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;
/// How long a request waits for preferred replicas that are not in sync, for all of them together.
const IN_SYNC_PATIENCE: Duration = Duration::from_secs(3);

/// A requested partition, or why there is none.
struct RequestedElection {
    topic: String,
    number: i32,
    found: Result<PartitionRegistration, &'static str>,
}

pub(crate) fn handle(call: RequestContext<'_>, request: ElectLeadersRequest) -> Reply {
    let kind = if call.version() >= FIRST_WITH_TYPES {
        request.election_type
    } else {
        PREFERRED
    };
    let (access, allowed) = call.authorize(Operation::Alter, AclResource::Cluster);
    let rejection = if !allowed {
        Some(ErrorCode::ClusterAuthorizationFailed)
    } else {
        (!matches!(kind, PREFERRED | UNCLEAN)).then_some(ErrorCode::InvalidRequest)
    };
    let image = call.metadata_image();
    let is_for_all = request.topic_partitions.is_none();
    let requested = requested(&image, request);
    let wait_max = match (rejection, request_timeout(requested.1)) {
        (None, Ok(wait_max)) => wait_max,
        (Some(code), _) | (None, Err(code)) => {
            let named = requested.0.into_iter().filter(|_| !is_for_all);
            return access.now(rejected(call.version(), named, code));
        }
    };
    let now = Instant::now();
    let patience = ElectionDeadlines {
        in_sync_deadline: now + IN_SYNC_PATIENCE,
        deadline: now + wait_max,
    };
    let broker = Arc::clone(call.broker);
    access.later(async move {
        let elections = stream::iter(requested.0).map(|requested| async {
            let result = run_election(&broker, &requested, kind, patience).await;
            (requested, result)
        });
        let outcomes = elections
            .buffered(ELECTIONS_AT_ONCE_MAX)
            .collect::<Vec<_>>();
        // A response to a request for all partitions leaves out those that need no election.
        let is_reported = |(_, result): &(_, Result<(), ElectionFailure>)| {
            let not_needed =
                |failure: &ElectionFailure| failure.code == ErrorCode::ElectionNotNeeded;
            !(is_for_all && result.as_ref().is_err_and(not_needed))
        };
        let reported = outcomes.await.into_iter().filter(is_reported);
        ElectLeadersResponse::default().with_replica_election_results(by_topic(reported))
    })
}

/// Rejects the whole request. Version 0 has an error code for partitions only.
fn rejected(
    version: i16,
    named: impl Iterator<Item = RequestedElection>,
    code: ErrorCode,
) -> ElectLeadersResponse {
    let results = by_topic(named.map(|requested| (requested, Err(code.into()))));
    let response = ElectLeadersResponse::default().with_replica_election_results(results);
    if version >= FIRST_WITH_TYPES {
        response.with_error_code(code.code())
    } else {
        response
    }
}

/// The requested partitions, and the client's timeout.
fn requested(image: &MetadataImage, request: ElectLeadersRequest) -> (Vec<RequestedElection>, i32) {
    let timeout_ms = request.timeout_ms;
    let Some(topics) = request.topic_partitions else {
        let all = image.topics().flat_map(|topic| {
            topic
                .partitions
                .iter()
                .zip(0..)
                .map(|(partition, number)| RequestedElection {
                    topic: topic.name.to_string(),
                    number,
                    found: Ok(partition.clone()),
                })
        });
        return (all.collect(), timeout_ms);
    };
    let named = topics.into_iter().flat_map(|one| {
        let topic = image.topic(&one.topic);
        let name = one.topic.to_string();
        one.partitions
            .into_iter()
            .map(move |number| RequestedElection {
                topic: name.clone(),
                number,
                found: match topic.map(|topic| topic.partition(number)) {
                    Some(Some(partition)) => Ok(partition.clone()),
                    Some(None) => Err("the partition does not exist"),
                    None => Err("the topic does not exist"),
                },
            })
    });
    (named.collect(), timeout_ms)
}

struct ElectionFailure {
    code: ErrorCode,
    message: &'static str,
}

impl From<ErrorCode> for ElectionFailure {
    fn from(code: ErrorCode) -> ElectionFailure {
        let message = code.message();
        ElectionFailure { code, message }
    }
}

async fn run_election(
    broker: &BrokerContext,
    requested: &RequestedElection,
    kind: i8,
    patience: ElectionDeadlines,
) -> Result<(), ElectionFailure> {
    let partition = requested
        .found
        .as_ref()
        .map_err(|message| ElectionFailure {
            code: ErrorCode::UnknownTopicOrPartition,
            message,
        })?;
    if kind == PREFERRED {
        return Ok(elect(&broker.peers, partition, patience).await?);
    }
    Err(match broker.peers.leader(partition.group_id) {
        Some(_) => ErrorCode::ElectionNotNeeded.into(),
        None => ErrorCode::EligibleLeadersNotAvailable.into(),
    })
}

fn by_topic(
    outcomes: impl Iterator<Item = (RequestedElection, Result<(), ElectionFailure>)>,
) -> Vec<ReplicaElectionResult> {
    let mut topics: Vec<ReplicaElectionResult> = Vec::new();
    for (requested, result) in outcomes {
        let partition = PartitionResult::default().with_partition_id(requested.number);
        let partition = match result {
            Ok(()) => partition,
            Err(ElectionFailure { code, message }) => partition
                .with_error_code(code.code())
                .with_error_message(error_message(MetadataError::new(code, message))),
        };
        match topics
            .last_mut()
            .filter(|last| **last.topic == *requested.topic)
        {
            Some(last) => last.partition_result.push(partition),
            None => {
                let name = TopicName::from(StrBytes::from_string(requested.topic));
                let topic = ReplicaElectionResult::default().with_topic(name);
                topics.push(topic.with_partition_result(vec![partition]));
            }
        }
    }
    topics
}
