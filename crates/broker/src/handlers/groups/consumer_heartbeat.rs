//! ConsumerGroupHeartbeat: a member of a consumer group joins, stays or leaves (KIP-848).

use std::sync::Arc;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::groups::PatternResolver;
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{
    ConsumerHeartbeat, ConsumerHeartbeatReply, GroupRejection, HeartbeatSender, JOIN_EPOCH,
};
use ottla_protocol::TopicId;
use ottla_protocol::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use ottla_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, StrBytes,
};

use super::modern::{ServedProtocol, authorize_topics, client_of};

/// First version in which clients make their member ids.
const FIRST_WITH_OWN_IDS: i16 = 1;

pub(crate) fn handle(
    call: RequestContext<'_>,
    mut request: ConsumerGroupHeartbeatRequest,
) -> Reply {
    let (access, admitted) =
        ServedProtocol::Consumer.admit(call, Operation::Read, &request.group_id);
    let topics = request.subscribed_topic_names.iter().flatten();
    let topics = topics.map(|name| name.as_str());
    if let Err(rejection) = admitted.and_then(|()| authorize_topics(call, topics)) {
        return access.now(rejected(rejection));
    }
    let is_new = request.member_epoch == JOIN_EPOCH && request.member_id.is_empty();
    if is_new && call.version() < FIRST_WITH_OWN_IDS {
        // Kafka's ids of members have the form of its ids of topics.
        request.member_id = StrBytes::from_string(TopicId(call.broker.random_uuid()).to_string());
    }
    let epoch = request.member_epoch;
    let (group_id, member_id) = (request.group_id.clone(), request.member_id.clone());
    let input = GroupInput::ConsumerHeartbeat(Box::new(input(call, request)));
    let decision = call
        .broker
        .groups
        .coordinators
        .submit(&group_id, input, |reply| match reply {
            Decision::ConsumerHeartbeat(result) => Some(result),
            _ => None,
        });
    let (broker, (_, visible)) = (Arc::clone(call.broker), call.visible(Operation::Describe));
    access.later(async move {
        match decision.await.unwrap_or_else(|code| Err(code.into())) {
            Err(rejection) => rejected(GroupRejection {
                error: broker.error_for_member(rejection.error, epoch),
                ..rejection
            }),
            Ok(mut reply) => {
                if let Some(job) = reply.pattern_job.take() {
                    PatternResolver::start(broker, job, visible);
                }
                response(member_id, reply)
            }
        }
    })
}

fn input(call: RequestContext<'_>, request: ConsumerGroupHeartbeatRequest) -> ConsumerHeartbeat {
    let topics = request.subscribed_topic_names;
    let owned = request.topic_partitions.map(|topics| {
        let topics = topics.into_iter();
        topics
            .map(|it| (TopicId(it.topic_id), it.partitions))
            .collect()
    });
    ConsumerHeartbeat {
        sender: HeartbeatSender {
            group_id: request.group_id.to_string(),
            member_id: request.member_id.to_string(),
            member_epoch: request.member_epoch,
            instance_id: request.instance_id.map(|it| it.to_string()),
            rack: request.rack_id.map(|it| it.to_string()),
            rebalance_timeout_ms: request.rebalance_timeout_ms,
            ..client_of(call)
        },
        topics: topics.map(|names| names.iter().map(|it| it.to_string()).collect()),
        pattern: request.subscribed_topic_regex.map(|it| it.to_string()),
        assignor: request.server_assignor.map(|it| it.to_string()),
        owned,
    }
}

fn response(member_id: StrBytes, reply: ConsumerHeartbeatReply) -> ConsumerGroupHeartbeatResponse {
    let assignment = reply.assignment.map(|topics| {
        let topics = topics.into_iter().map(|(id, partitions)| {
            TopicPartitions::default()
                .with_topic_id(id.0)
                .with_partitions(partitions)
        });
        Assignment::default().with_topic_partitions(topics.collect())
    });
    ConsumerGroupHeartbeatResponse::default()
        .with_member_id(Some(member_id))
        .with_member_epoch(reply.member_epoch)
        .with_heartbeat_interval_ms(reply.heartbeat_interval_ms)
        .with_assignment(assignment)
}

fn rejected(rejection: GroupRejection) -> ConsumerGroupHeartbeatResponse {
    ConsumerGroupHeartbeatResponse::default()
        .with_error_code(rejection.error.code())
        .with_error_message(rejection.message.map(StrBytes::from_string))
}
