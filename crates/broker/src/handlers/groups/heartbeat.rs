//! Heartbeat: keeps a member's session alive, and tells it about a rebalance.

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::Heartbeat;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::{HeartbeatRequest, HeartbeatResponse};

pub(crate) fn handle(call: RequestContext<'_>, request: HeartbeatRequest) -> Reply {
    let (access, allowed) = call.authorize(Operation::Read, AclResource::Group(&request.group_id));
    if !allowed {
        return access.now(response(ErrorCode::GroupAuthorizationFailed));
    }
    let group_id = request.group_id.to_string();
    let input = GroupInput::Heartbeat(Heartbeat {
        group_id: group_id.clone(),
        generation: request.generation_id,
        member_id: request.member_id.to_string(),
        instance_id: request.group_instance_id.map(|id| id.to_string()),
    });
    let decision = call
        .broker
        .groups
        .coordinators
        .submit(&group_id, input, |reply| match reply {
            Decision::Heartbeat(result) => Some(result),
            _ => None,
        });
    access.later(async move {
        response(match decision.await {
            // Sessions start again when the group is loaded, so its members can continue.
            Ok(Ok(())) | Err(ErrorCode::CoordinatorLoadInProgress) => ErrorCode::None,
            Ok(Err(code)) | Err(code) => code,
        })
    })
}

fn response(code: ErrorCode) -> HeartbeatResponse {
    HeartbeatResponse::default().with_error_code(code.code())
}
