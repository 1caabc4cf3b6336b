//! UnregisterBroker (KIP-631): removes a broker from the cluster's metadata, whatever it hosts. If
//! it is running it goes on, closes its client connections, and registers again at its next start.

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::limits::QUORUM_CHANGE_TIMEOUT;
use ottla_metadata::operations::{MetadataError, UnregisterBroker};
use ottla_protocol::messages::{StrBytes, UnregisterBrokerRequest, UnregisterBrokerResponse};
use ottla_protocol::{ErrorCode, NodeId};
use tokio::time::timeout;

pub(crate) fn handle(call: RequestContext<'_>, request: UnregisterBrokerRequest) -> Reply {
    let (access, allowed) = call.authorize(Operation::Alter, AclResource::Cluster);
    if !allowed {
        return access.now(rejection(MetadataError::from_code(
            ErrorCode::ClusterAuthorizationFailed,
        )));
    }
    let broker = NodeId(request.broker_id.0);
    let unregistered = call
        .broker
        .metadata
        .for_request()
        .unregister(UnregisterBroker { broker });
    access.later(async move {
        match timeout(QUORUM_CHANGE_TIMEOUT, unregistered).await {
            Ok(Ok(Ok(()))) => {
                tracing::info!(%broker, "The broker was unregistered");
                UnregisterBrokerResponse::default().with_error_message(None)
            }
            Ok(Ok(Err(rejected))) => rejection(rejected),
            Ok(Err(code)) => rejection(MetadataError::from_code(code)),
            Err(_elapsed) => rejection(MetadataError::from_code(ErrorCode::RequestTimedOut)),
        }
    })
}

fn rejection(rejected: MetadataError) -> UnregisterBrokerResponse {
    UnregisterBrokerResponse::default()
        .with_error_code(rejected.code.code())
        .with_error_message(Some(StrBytes::from_string(rejected.message)))
}
