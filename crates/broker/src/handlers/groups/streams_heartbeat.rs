//! StreamsGroupHeartbeat: a member of a streams group joins, stays or leaves (KIP-1071). Internal topics that the
//! group lacks are created before the response, with the rights and the quota of the member's client.

use std::sync::Arc;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::limits::AUTO_CREATION_TIMEOUT;
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{
    EndpointPartitions, GroupRejection, HeartbeatSender, StreamsHeartbeat, StreamsHeartbeatReply,
    StreamsStatus,
};
use ottla_group_coordinator::record::UserEndpoint;
use ottla_group_coordinator::topology::{InternalTopic, Topology};
use ottla_metadata::operations::TopicSpec;
use ottla_metadata::topic_name::{TopicName, is_internal};
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::streams_group_heartbeat::{
    EndpointToPartitions, Status, TopicPartition,
};
use ottla_protocol::messages::{
    StrBytes, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};
use tokio::time::timeout;

use super::modern::{ServedProtocol, authorize_topics, client_of};
use super::streams_wire::{
    read_offsets, read_pairs, read_tasks, read_topology, topics_of, write_endpoint, write_tasks,
};
use crate::handlers::topics::{create_for_client, new_topic_id};

/// How many topics a status names that could not be created.
const FAILURES_SHOWN_MAX: usize = 3;
const FIRST_WITH_DESCRIPTIONS: i16 = 1;

pub(crate) fn handle(call: RequestContext<'_>, request: StreamsGroupHeartbeatRequest) -> Reply {
    let epoch = request.member_epoch;
    let (access, admitted) =
        ServedProtocol::Streams.admit(call, Operation::Read, &request.group_id);
    let (group_id, member_id) = (request.group_id.clone(), request.member_id.clone());
    let is_joining = request.member_epoch == 0;
    let heartbeat = admitted.and_then(|()| {
        let heartbeat = Box::new(input(call, request));
        heartbeat
            .topology
            .iter()
            .try_for_each(|it| check_topics(call, it))?;
        Ok(heartbeat)
    });
    let input = match heartbeat {
        Ok(heartbeat) => GroupInput::StreamsHeartbeat(heartbeat),
        Err(rejection) => return access.now(rejected(rejection)),
    };
    let decision = call
        .broker
        .groups
        .coordinators
        .submit(&group_id, input, |reply| match reply {
            Decision::StreamsHeartbeat(result) => Some(result),
            _ => None,
        });
    let (broker, peer, header) = (
        Arc::clone(call.broker),
        Arc::clone(call.peer),
        call.header.clone(),
    );
    access.later(async move {
        let mut reply = match decision.await.unwrap_or_else(|code| Err(code.into())) {
            Ok(reply) => reply,
            Err(rejection) => {
                return rejected(GroupRejection {
                    error: broker.error_for_member(rejection.error, epoch),
                    ..rejection
                });
            }
        };
        let call = RequestContext {
            broker: &broker,
            peer: &peer,
            header: &header,
        };
        let failure = create_topics(call, std::mem::take(&mut reply.topics_to_create)).await;
        let mut statuses = reply.statuses.iter_mut();
        let missing = statuses.find(|it| it.code == StreamsStatus::MISSING_INTERNAL_TOPICS);
        if let Some((status, failure)) = missing.zip(failure) {
            *status = StreamsStatus::new(status.code, format!("{}; {failure}.", status.detail));
        }
        let descriptions = &broker.groups.topology_descriptions;
        StreamsGroupHeartbeatResponse {
            topology_description_required: call.version() >= FIRST_WITH_DESCRIPTIONS
                && reply.member_epoch > 0
                && descriptions.is_required(&group_id, is_joining, broker.clock.now_ms()),
            ..response(member_id, *reply)
        }
    })
}

fn input(call: RequestContext<'_>, request: StreamsGroupHeartbeatRequest) -> StreamsHeartbeat {
    let owned = [
        request.active_tasks,
        request.standby_tasks,
        request.warmup_tasks,
    ];
    StreamsHeartbeat {
        version: call.version(),
        sender: HeartbeatSender {
            group_id: request.group_id.to_string(),
            member_id: request.member_id.to_string(),
            member_epoch: request.member_epoch,
            instance_id: request.instance_id.map(|it| it.to_string()),
            rack: request.rack_id.map(|it| it.to_string()),
            rebalance_timeout_ms: request.rebalance_timeout_ms,
            ..client_of(call)
        },
        endpoint_epoch: request.endpoint_information_epoch,
        topology: request.topology.map(read_topology).map(Arc::new),
        owned: owned.map(|tasks| tasks.map(read_tasks)),
        process_id: request.process_id.map(|it| it.to_string()),
        endpoint: request.user_endpoint.map(|it| UserEndpoint {
            host: it.host.to_string(),
            port: it.port,
        }),
        client_tags: request.client_tags.map(read_pairs),
        task_offsets: request.task_offsets.map(read_offsets),
        task_end_offsets: request.task_end_offsets.map(read_offsets),
        shutdown_application: request.shutdown_application,
    }
}

fn check_topics(call: RequestContext<'_>, topology: &Topology) -> Result<(), GroupRejection> {
    let topics = topics_of(topology);
    let those = |test: fn(&str) -> bool| {
        let names: Vec<&str> = topics.iter().copied().filter(|name| test(name)).collect();
        (!names.is_empty()).then(|| names.join(","))
    };
    let message = if let Some(names) = those(is_internal) {
        format!("Use of Kafka internal topics {names} in a Kafka Streams topology is prohibited.")
    } else if let Some(names) = those(|name| TopicName::parse(name).is_err()) {
        format!("Topic names {names} are not valid topic names.")
    } else {
        return authorize_topics(call, topics.into_iter());
    };
    Err(GroupRejection::new(
        ErrorCode::StreamsInvalidTopology,
        message,
    ))
}

/// Returns why that failed, for the member's log.
async fn create_topics(call: RequestContext<'_>, topics: Vec<InternalTopic>) -> Option<String> {
    if topics.is_empty() {
        return None;
    }
    let names = topics.iter().map(|it| it.name.as_str());
    let forbidden: Vec<&str> = names
        .filter(|name| {
            !call.is_authorized_by_any(&[
                (Operation::Create, AclResource::Cluster),
                (Operation::Create, AclResource::Topic(name)),
            ])
        })
        .collect();
    if !forbidden.is_empty() {
        return Some(format!(
            "Unauthorized to CREATE on topics {}",
            forbidden.join(", ")
        ));
    }
    let specs = topics.into_iter().map(|topic| TopicSpec {
        name: topic.name,
        id: new_topic_id(call.broker),
        num_partitions: topic.partitions,
        replication_factor: Some(topic.replication_factor)
            .filter(|it| *it != 0)
            .unwrap_or(-1),
        assignments: Vec::new(),
        auto_replication_factor: false,
        clone_of: None,
        configs: topic
            .configs
            .into_iter()
            .map(|(key, value)| (key, Some(value)))
            .collect(),
    });
    let creation = create_for_client(call, specs.collect());
    let outcomes = timeout(AUTO_CREATION_TIMEOUT, creation).await.ok()?;
    let failures = outcomes.into_iter().filter_map(|outcome| {
        // Another member may have been first.
        let rejected = outcome
            .result
            .err()
            .filter(|it| it.code != ErrorCode::TopicAlreadyExists)?;
        Some(format!("{} ({})", outcome.name, rejected.message))
    });
    let failures: Vec<String> = failures.collect();
    let shown = failures
        .get(..FAILURES_SHOWN_MAX)
        .unwrap_or(&failures)
        .join(", ");
    match failures.len() {
        0 => None,
        1..=FAILURES_SHOWN_MAX => Some(format!("Creation failed: {shown}")),
        count => Some(format!(
            "Creation failed: {shown} and {} more",
            count - FAILURES_SHOWN_MAX
        )),
    }
}

fn response(member_id: StrBytes, reply: StreamsHeartbeatReply) -> StreamsGroupHeartbeatResponse {
    let statuses = reply.statuses.into_iter().map(|it| Status {
        status_code: it.code,
        status_detail: StrBytes::from_string(it.detail),
        ..Default::default()
    });
    let tasks = reply.tasks.map(|tasks| tasks.map(write_tasks).map(Some));
    let [active_tasks, standby_tasks, warmup_tasks] = tasks.unwrap_or_default();
    let endpoints = reply
        .endpoints
        .map(|it| it.into_iter().map(endpoint).collect());
    StreamsGroupHeartbeatResponse {
        member_id,
        member_epoch: reply.member_epoch,
        heartbeat_interval_ms: reply.heartbeat_interval_ms,
        task_offset_interval_ms: reply.task_offset_interval_ms,
        acceptable_recovery_lag: reply.acceptable_recovery_lag.unwrap_or(-1),
        status: Some(statuses.collect()),
        active_tasks,
        standby_tasks,
        warmup_tasks,
        endpoint_information_epoch: reply.endpoint_epoch,
        partitions_by_user_endpoint: endpoints,
        ..Default::default()
    }
}

fn endpoint(served: EndpointPartitions) -> EndpointToPartitions {
    let topics = |topics: Vec<(String, Vec<i32>)>| {
        let topics = topics
            .into_iter()
            .map(|(topic, partitions)| TopicPartition {
                topic: StrBytes::from_string(topic),
                partitions,
                ..Default::default()
            });
        topics.collect()
    };
    EndpointToPartitions {
        user_endpoint: write_endpoint(&served.endpoint),
        active_partitions: topics(served.active),
        standby_partitions: topics(served.standby),
        ..Default::default()
    }
}

fn rejected(rejection: GroupRejection) -> StreamsGroupHeartbeatResponse {
    StreamsGroupHeartbeatResponse {
        error_code: rejection.error.code(),
        error_message: rejection.message.map(StrBytes::from_string),
        ..Default::default()
    }
}
