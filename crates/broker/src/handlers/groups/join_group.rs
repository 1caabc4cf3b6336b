//! JoinGroup: the response is sent when the group has its next generation.

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_group_coordinator::common::embedded::{CONSUMER_PROTOCOL_TYPE, subscribed_topics};
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{JoinGroup, JoinGroupError, JoinedGroup, MemberProtocol};
use ottla_network::server::TopicUse;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::join_group_response::JoinGroupResponseMember;
use ottla_protocol::messages::{JoinGroupRequest, JoinGroupResponse, StrBytes};

/// First version with the protocol type and a nullable protocol name.
const FIRST_WITH_PROTOCOL_TYPE: i16 = 7;

pub(crate) fn handle(call: RequestContext<'_>, request: JoinGroupRequest) -> Reply {
    let version = call.version();
    let member_id = request.member_id.to_string();
    let (access, allowed) = call.authorize(Operation::Read, AclResource::Group(&request.group_id));
    if !allowed {
        let rejection = JoinGroupError {
            error: ErrorCode::GroupAuthorizationFailed,
            member_id: String::new(),
        };
        return access.now(rejected(rejection, version));
    }
    note_subscription(call, &request);
    let group_id = request.group_id.to_string();
    let input = GroupInput::JoinGroup(input(call, request));
    let decision = call
        .broker
        .groups
        .coordinators
        .submit(&group_id, input, |reply| match reply {
            Decision::JoinGroup(result) => Some(result),
            _ => None,
        });
    access.later(async move {
        match decision.await {
            Ok(Ok(member)) => joined(member, version),
            Ok(Err(rejection)) => rejected(rejection, version),
            Err(error) => rejected(JoinGroupError { error, member_id }, version),
        }
    })
}

/// Only the leader of a classic group assigns new partitions, and it may not fetch from their topic itself.
fn note_subscription(call: RequestContext<'_>, request: &JoinGroupRequest) {
    let protocol = request
        .protocols
        .first()
        .filter(|_| *request.protocol_type == *CONSUMER_PROTOCOL_TYPE);
    let names = protocol.and_then(|it| subscribed_topics(&it.metadata).ok());
    let image = call.metadata_image();
    for topic in names.iter().flatten().filter_map(|it| image.topic(it)) {
        call.peer.used_topics.add(topic.id, TopicUse::Consume);
    }
}

fn input(call: RequestContext<'_>, request: JoinGroupRequest) -> JoinGroup {
    let client_id = call.header.client_id.as_deref().unwrap_or_default();
    let protocols = request
        .protocols
        .into_iter()
        .map(|protocol| MemberProtocol {
            name: protocol.name.to_string(),
            metadata: protocol.metadata,
        });
    JoinGroup {
        version: call.version(),
        group_id: request.group_id.to_string(),
        member_id: request.member_id.to_string(),
        instance_id: request.group_instance_id.map(|id| id.to_string()),
        client_id: client_id.to_owned(),
        client_host: format!("/{}", call.peer.address.ip()),
        session_timeout_ms: request.session_timeout_ms,
        rebalance_timeout_ms: request.rebalance_timeout_ms,
        protocol_type: request.protocol_type.to_string(),
        protocols: protocols.collect(),
        member_uuid: call.broker.random_uuid(),
    }
}

fn joined(member: JoinedGroup, version: i16) -> JoinGroupResponse {
    let members = member.members.into_iter().map(|one| {
        JoinGroupResponseMember::default()
            .with_member_id(StrBytes::from_string(one.member_id))
            .with_group_instance_id(one.instance_id.map(StrBytes::from_string))
            .with_metadata(one.metadata)
    });
    JoinGroupResponse::default()
        .with_generation_id(member.generation)
        .with_protocol_type(member.protocol_type.map(StrBytes::from_string))
        .with_protocol_name(protocol_name(member.protocol, version))
        .with_leader(StrBytes::from_string(member.leader))
        .with_skip_assignment(member.skip_assignment)
        .with_member_id(StrBytes::from_string(member.member_id))
        .with_members(members.collect())
}

fn rejected(rejection: JoinGroupError, version: i16) -> JoinGroupResponse {
    JoinGroupResponse::default()
        .with_error_code(rejection.error.code())
        .with_generation_id(-1)
        .with_protocol_name(protocol_name(None, version))
        .with_member_id(StrBytes::from_string(rejection.member_id))
}

fn protocol_name(name: Option<String>, version: i16) -> Option<StrBytes> {
    let name = name.map(StrBytes::from_string);
    if version < FIRST_WITH_PROTOCOL_TYPE {
        return Some(name.unwrap_or_default());
    }
    name
}
