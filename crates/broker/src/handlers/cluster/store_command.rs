//! The requests of `ottla store`, which arrive in a tagged field of DescribeLogDirs. All of them need the ALTER permission
//! on the cluster, because even their plans name the topics of all users.

use std::sync::Arc;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::tiering::run_command;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::store_command::{STORE_COMMAND_TAG, StoreCommand};
use ottla_protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};

/// Far more than a command with the configs of a topic needs.
const COMMAND_BYTES_MAX: usize = 64 << 10;

pub(crate) fn is_in(request: &DescribeLogDirsRequest) -> bool {
    request
        .0
        .unknown_tagged_fields
        .contains_key(&STORE_COMMAND_TAG)
}

pub(crate) fn parse(request: &DescribeLogDirsRequest) -> Option<StoreCommand> {
    let json = request.0.unknown_tagged_fields.get(&STORE_COMMAND_TAG);
    serde_json::from_slice(json.filter(|json| json.len() <= COMMAND_BYTES_MAX)?).ok()
}

pub(crate) fn handle(call: RequestContext<'_>, request: &DescribeLogDirsRequest) -> Reply {
    let (access, allowed) = call.authorize(Operation::Alter, AclResource::Cluster);
    if !allowed {
        return access.now(response(ErrorCode::ClusterAuthorizationFailed, Vec::new()));
    }
    let Some(command) = parse(request) else {
        let text = "the broker does not understand the request: use the same version of Ottla as the broker";
        return access.now(response(ErrorCode::InvalidRequest, text.into()));
    };
    let running = run_command(Arc::clone(call.broker), Arc::clone(call.peer), command);
    access.later(async move {
        match running.await {
            Ok(json) => response(ErrorCode::None, json),
            Err(error) => response(ErrorCode::InvalidRequest, error.to_string().into_bytes()),
        }
    })
}

fn response(code: ErrorCode, field: Vec<u8>) -> DescribeLogDirsResponse {
    DescribeLogDirsResponse {
        error_code: code.code(),
        unknown_tagged_fields: [(STORE_COMMAND_TAG, field.into())].into(),
        ..DescribeLogDirsResponse::default()
    }
}
