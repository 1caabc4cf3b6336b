//! UnregisterController: forgets a controller that does not vote any more.
//!
//! Every broker can vote here, and none has a registration for that. So a broker that was removed from the voters
//! has left nothing behind, and only the checks remain.

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_protocol::messages::{
    StrBytes, UnregisterControllerRequest, UnregisterControllerResponse,
};
use ottla_protocol::{ErrorCode, NodeId};

pub(crate) fn handle(call: RequestContext<'_>, request: UnregisterControllerRequest) -> Reply {
    let (access, allowed) = call.authorize(Operation::Alter, AclResource::Cluster);
    let node = NodeId(request.controller_id);
    let (error, message) = if !allowed {
        let error = ErrorCode::ClusterAuthorizationFailed;
        (error, error.message().to_owned())
    } else if call.broker.metadata.voters().contains(&node) {
        let message = format!("broker {node} is a metadata voter: remove it from the quorum first");
        (ErrorCode::InvalidRequest, message)
    } else if call.metadata_image().broker(node).is_none() {
        let message = format!("Controller ID {node} is not currently registered.");
        (ErrorCode::ControllerIdNotRegistered, message)
    } else {
        return access.now(UnregisterControllerResponse::default());
    };
    access.now(UnregisterControllerResponse {
        error_code: error.code(),
        error_message: Some(StrBytes::from_string(message)),
        ..UnregisterControllerResponse::default()
    })
}
