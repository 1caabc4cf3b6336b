//! ShareGroupHeartbeat: a member of a share group joins, stays or leaves.

use std::sync::Arc;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::share::initialize_in_background;
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{
    GroupRejection, HeartbeatSender, ShareHeartbeat, ShareHeartbeatReply,
};
use ottla_protocol::messages::share_group_heartbeat_response::{Assignment, TopicPartitions};
use ottla_protocol::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, StrBytes};

use super::session::check_member_id;
use crate::handlers::groups::modern::{ServedProtocol, authorize_topics, client_of};

pub(crate) fn handle(call: RequestContext<'_>, request: ShareGroupHeartbeatRequest) -> Reply {
    let (access, admitted) = ServedProtocol::Share.admit(call, Operation::Read, &request.group_id);
    let topics = request.subscribed_topic_names;
    let admitted = admitted
        .and_then(|()| check_member_id(&request.member_id))
        .and_then(|()| authorize_topics(call, topics.iter().flatten().map(|it| it.as_str())));
    if let Err(rejection) = admitted {
        return access.now(rejected(rejection));
    }
    let input = GroupInput::ShareHeartbeat(ShareHeartbeat {
        sender: HeartbeatSender {
            group_id: request.group_id.to_string(),
            member_id: request.member_id.to_string(),
            member_epoch: request.member_epoch,
            rack: request.rack_id.map(|it| it.to_string()),
            rebalance_timeout_ms: 0,
            ..client_of(call)
        },
        topics: topics.map(|names| names.iter().map(|it| it.to_string()).collect()),
    });
    let decision = call
        .broker
        .groups
        .coordinators
        .submit(&request.group_id, input, |reply| match reply {
            Decision::ShareHeartbeat(result) => Some(result),
            _ => None,
        });
    let (broker, epoch) = (Arc::clone(call.broker), request.member_epoch);
    access.later(async move {
        match decision.await.unwrap_or_else(|code| Err(code.into())) {
            Err(rejection) => rejected(GroupRejection {
                error: broker.error_for_member(rejection.error, epoch),
                ..rejection
            }),
            Ok(mut reply) => {
                if let Some(job) = reply.initialization.take() {
                    initialize_in_background(&broker, job);
                }
                response(request.member_id, reply)
            }
        }
    })
}

fn response(member_id: StrBytes, reply: ShareHeartbeatReply) -> ShareGroupHeartbeatResponse {
    let assignment = reply.assignment.map(|topics| {
        let topics = topics.into_iter().map(|(id, partitions)| {
            TopicPartitions::default()
                .with_topic_id(id.0)
                .with_partitions(partitions)
        });
        Assignment::default().with_topic_partitions(topics.collect())
    });
    ShareGroupHeartbeatResponse::default()
        .with_member_id(Some(member_id))
        .with_member_epoch(reply.member_epoch)
        .with_heartbeat_interval_ms(reply.heartbeat_interval_ms)
        .with_assignment(assignment)
}

fn rejected(rejection: GroupRejection) -> ShareGroupHeartbeatResponse {
    ShareGroupHeartbeatResponse::default()
        .with_error_code(rejection.error.code())
        .with_error_message(rejection.message.map(StrBytes::from_string))
}
