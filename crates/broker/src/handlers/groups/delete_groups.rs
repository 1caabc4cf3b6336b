//! DeleteGroups: deletes groups without members, with their committed offsets or share state.

use std::sync::Arc;

use futures::future::join_all;
use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::share::forget_topics;
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::DeleteGroups;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::delete_groups::{
    DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse,
};

pub(crate) fn handle(call: RequestContext<'_>, request: DeleteGroupsRequest) -> Reply {
    let (access, groups) = call.authorize_each(request.0.groups_names, |group_id| {
        call.is_authorized(Operation::Delete, AclResource::Group(group_id))
    });
    let deletions = groups.map(|(group_id, allowed)| {
        let broker = Arc::clone(call.broker);
        async move {
            let code = if allowed {
                delete_with_share_state(&broker, &group_id).await
            } else {
                ErrorCode::GroupAuthorizationFailed
            };
            DeletableGroupResult {
                group_id,
                error_code: code.code(),
                ..DeletableGroupResult::default()
            }
        }
    });
    let deletions = join_all(deletions.collect::<Vec<_>>());
    access.later(async move {
        DeleteGroupsResponse {
            results: deletions.await,
            ..DeleteGroupsResponse::default()
        }
    })
}

async fn delete_with_share_state(broker: &Arc<BrokerContext>, group_id: &str) -> ErrorCode {
    match delete(broker, group_id).await {
        // The decision about a share group that still has state.
        Ok(ErrorCode::CoordinatorNotAvailable) => match forget_topics(broker, group_id, None).await
        {
            Ok(_) => delete(broker, group_id).await.unwrap_or_else(|code| code),
            Err(rejection) => rejection.error,
        },
        Ok(code) | Err(code) => code,
    }
}

async fn delete(broker: &BrokerContext, group_id: &str) -> Result<ErrorCode, ErrorCode> {
    let group_ids = vec![group_id.to_owned()];
    let input = GroupInput::DeleteGroups(DeleteGroups { group_ids });
    let decision = broker
        .groups
        .coordinators
        .submit(group_id, input, |reply| match reply {
            Decision::DeleteGroups(mut groups) => Some(groups.pop()?.error),
            _ => None,
        });
    decision.await
}
