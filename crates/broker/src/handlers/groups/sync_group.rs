//! SyncGroup: the leader sends the assignments of all members, and each member gets its own.

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{MemberAssignment, SyncGroup, SyncedGroup};
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::{StrBytes, SyncGroupRequest, SyncGroupResponse};

/// First version in which members have to send the protocol that they expect.
const FIRST_WITH_PROTOCOL: i16 = 5;

pub(crate) fn handle(call: RequestContext<'_>, request: SyncGroupRequest) -> Reply {
    let (access, allowed) = call.authorize(Operation::Read, AclResource::Group(&request.group_id));
    if let Err(code) = check(call, &request, allowed) {
        return access.now(rejected(code));
    }
    let group_id = request.group_id.to_string();
    let assignments = request.assignments.into_iter().map(|one| MemberAssignment {
        member_id: one.member_id.to_string(),
        assignment: one.assignment,
    });
    let input = GroupInput::SyncGroup(SyncGroup {
        group_id: group_id.clone(),
        generation: request.generation_id,
        member_id: request.member_id.to_string(),
        instance_id: request.group_instance_id.map(|id| id.to_string()),
        protocol_type: request.protocol_type.map(|name| name.to_string()),
        protocol: request.protocol_name.map(|name| name.to_string()),
        assignments: assignments.collect(),
    });
    let decision = call
        .broker
        .groups
        .coordinators
        .submit(&group_id, input, |reply| match reply {
            Decision::SyncGroup(result) => Some(Ok(result)),
            Decision::OversizedGroup {
                size_bytes,
                bytes_max,
            } => Some(Err((size_bytes, bytes_max))),
            _ => None,
        });
    access.later(async move {
        match decision.await {
            Ok(Ok(Ok(member))) => synced(member),
            Ok(Ok(Err(code))) | Err(code) => rejected(code),
            Ok(Err((size_bytes, bytes_max))) => {
                tracing::warn!(
                    group = group_id, size_bytes, bytes_max,
                    "A group cannot complete its rebalance, because the metadata and assignments of its members are too large"
                );
                rejected(ErrorCode::UnknownServerError)
            }
        }
    })
}

fn check(
    call: RequestContext<'_>,
    request: &SyncGroupRequest,
    allowed: bool,
) -> Result<(), ErrorCode> {
    let names_protocol = request.protocol_type.is_some() && request.protocol_name.is_some();
    if call.version() >= FIRST_WITH_PROTOCOL && !names_protocol {
        return Err(ErrorCode::InconsistentGroupProtocol);
    }
    if !allowed {
        return Err(ErrorCode::GroupAuthorizationFailed);
    }
    Ok(())
}

fn synced(member: SyncedGroup) -> SyncGroupResponse {
    SyncGroupResponse::default()
        .with_protocol_type(member.protocol_type.map(StrBytes::from_string))
        .with_protocol_name(member.protocol.map(StrBytes::from_string))
        .with_assignment(member.assignment)
}

fn rejected(code: ErrorCode) -> SyncGroupResponse {
    SyncGroupResponse::default().with_error_code(code.code())
}
