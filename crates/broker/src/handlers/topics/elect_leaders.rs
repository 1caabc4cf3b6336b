//! ElectLeaders (KIP-183, KIP-460): makes preferred replicas leaders again, or holds unclean elections for partitions
//! that have lost their majority.

use std::collections::BTreeMap;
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
        let outcomes = if kind == PREFERRED {
            let elections = stream::iter(requested.0).map(|requested| async {
                let result = elect_preferred(&broker, &requested, patience).await;
                (requested, result)
            });
            elections.buffered(ELECTIONS_AT_ONCE_MAX).collect().await
        } else {
            elect_uncleanly(&broker, &image, requested.0, patience.deadline).await
        };
        // A response to a request for all partitions leaves out those that need no election.
        let is_reported = |(_, result): &(_, Result<(), MetadataError>)| {
            let not_needed = |error: &MetadataError| error.code == ErrorCode::ElectionNotNeeded;
            !(is_for_all && result.as_ref().is_err_and(not_needed))
        };
        let reported = outcomes.into_iter().filter(is_reported);
        ElectLeadersResponse::default().with_replica_election_results(by_topic(reported))
    })
}

/// Rejects the whole request. Version 0 has an error code for partitions only.
fn rejected(
    version: i16,
    named: impl Iterator<Item = RequestedElection>,
    code: ErrorCode,
) -> ElectLeadersResponse {
    let results = by_topic(named.map(|requested| (requested, Err(failure(code)))));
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

impl RequestedElection {
    fn partition(&self) -> Result<&PartitionRegistration, MetadataError> {
        let unknown =
            |message: &&str| MetadataError::new(ErrorCode::UnknownTopicOrPartition, *message);
        self.found.as_ref().map_err(unknown)
    }
}

/// An error with the standard message of its code.
fn failure(code: ErrorCode) -> MetadataError {
    MetadataError::new(code, code.message())
}

async fn elect_preferred(
    broker: &BrokerContext,
    requested: &RequestedElection,
    patience: ElectionDeadlines,
) -> Result<(), MetadataError> {
    let elected = elect(&broker.peers, requested.partition()?, patience).await;
    elected.map_err(failure)
}

/// A partition that has a leader, or will elect one by itself, needs no election.
async fn elect_uncleanly(
    broker: &BrokerContext,
    image: &MetadataImage,
    requested: Vec<RequestedElection>,
    deadline: Instant,
) -> Vec<(RequestedElection, Result<(), MetadataError>)> {
    let by_group: BTreeMap<u64, _> = requested
        .iter()
        .filter_map(|it| {
            let topic = Arc::clone(image.topic(&it.topic)?);
            Some((it.partition().ok()?.group_id, (topic, it.number)))
        })
        .collect();
    let recovery = &broker.storage.recovery;
    let elections = recovery
        .plan_elections(image, &[], by_group.into_values().collect())
        .await;
    let outcomes = recovery.force_leaders(&elections).await;
    let outcomes: BTreeMap<u64, _> = elections
        .iter()
        .map(|it| it.group_id)
        .zip(outcomes)
        .collect();
    let forced = outcomes.iter().filter(|(_, outcome)| outcome.is_ok());
    // The decision stands even if the leader takes longer.
    recovery
        .wait_for_leaders(forced.map(|(group, _)| *group).collect(), deadline)
        .await;
    let outcome_of = |requested: &RequestedElection| {
        let outcome = outcomes.get(&requested.partition()?.group_id).cloned();
        outcome.unwrap_or_else(|| Err(failure(ErrorCode::ElectionNotNeeded)))
    };
    let with_outcome = |requested| {
        let outcome = outcome_of(&requested);
        (requested, outcome)
    };
    requested.into_iter().map(with_outcome).collect()
}

fn by_topic(
    outcomes: impl Iterator<Item = (RequestedElection, Result<(), MetadataError>)>,
) -> Vec<ReplicaElectionResult> {
    let mut topics: Vec<ReplicaElectionResult> = Vec::new();
    for (requested, result) in outcomes {
        let partition = PartitionResult::default().with_partition_id(requested.number);
        let partition = match result {
            Ok(()) => partition,
            Err(error) => partition
                .with_error_code(error.code.code())
                .with_error_message(error_message(error)),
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
