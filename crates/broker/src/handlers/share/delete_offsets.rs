//! DeleteShareGroupOffsets: a share group without members forgets topics.

use std::sync::Arc;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::share::forget_topics;
use ottla_group_coordinator::operations::GroupRejection;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic;
use ottla_protocol::messages::{DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse};

use super::session::error_fields;
use crate::handlers::groups::modern::ServedProtocol;

pub(crate) fn handle(call: RequestContext<'_>, request: DeleteShareGroupOffsetsRequest) -> Reply {
    let (access, admitted) =
        ServedProtocol::Share.admit(call, Operation::Delete, &request.group_id);
    if let Err(rejection) = admitted {
        return access.now(rejected(rejection));
    }
    let image = call.metadata_image();
    let topics = request.topics.into_iter().map(|topic| {
        let name = topic.topic_name;
        let id = if call.is_authorized(Operation::Read, AclResource::Topic(&name)) {
            image
                .topic(&name)
                .map(|it| it.id)
                .ok_or(ErrorCode::UnknownTopicOrPartition)
        } else {
            Err(ErrorCode::TopicAuthorizationFailed)
        };
        (name, id)
    });
    let topics: Vec<_> = topics.collect();
    let broker = Arc::clone(call.broker);
    access.later(async move {
        let ids = topics.iter().filter_map(|(_, id)| id.ok()).collect();
        let results = match forget_topics(&broker, &request.group_id, Some(ids)).await {
            Ok(results) => results,
            Err(rejection) => return rejected(rejection),
        };
        let topics = topics.into_iter().map(|(name, id)| {
            let result = id
                .map_err(GroupRejection::from)
                .and_then(|id| match results.get(&id) {
                    Some(result) => {
                        result.map_err(|it| GroupRejection::new(it.code(), it.message()))
                    }
                    None => {
                        let message = "There is no offset information to delete.";
                        Err(GroupRejection::new(
                            ErrorCode::UnknownTopicOrPartition,
                            message,
                        ))
                    }
                });
            let id = id
                .ok()
                .filter(|id| results.contains_key(id))
                .unwrap_or_default();
            let (code, message) = error_fields(result);
            DeleteShareGroupOffsetsResponseTopic::default()
                .with_topic_name(name)
                .with_topic_id(id.0)
                .with_error_code(code)
                .with_error_message(message)
        });
        DeleteShareGroupOffsetsResponse::default().with_responses(topics.collect())
    })
}

fn rejected(rejection: GroupRejection) -> DeleteShareGroupOffsetsResponse {
    let (code, message) = error_fields(Err(rejection));
    DeleteShareGroupOffsetsResponse::default()
        .with_error_code(code)
        .with_error_message(message)
}
