//! DescribeGroups: members of classic groups and their assignments.

use std::future::Future;

use futures::future::join_all;
use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{DescribeGroup, DescribedGroup as Description};
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use ottla_protocol::messages::{DescribeGroupsRequest, DescribeGroupsResponse, GroupId, StrBytes};

/// First version that reports a missing group with an error.
const FIRST_WITH_NOT_FOUND: i16 = 6;
/// The state of a missing group.
const DEAD: &str = "Dead";
/// What the coordinator says of a consumer or streams group. For this API that is a missing one.
const OTHER_TYPE: ErrorCode = ErrorCode::InconsistentGroupProtocol;

pub(crate) fn handle(call: RequestContext<'_>, request: DescribeGroupsRequest) -> Reply {
    let version = call.version();
    let with_operations = request.include_authorized_operations;
    let (access, groups) = call.authorize_each(request.groups, |group_id| {
        call.is_authorized(Operation::Describe, AclResource::Group(group_id))
    });
    let descriptions = groups.map(|(group_id, allowed)| {
        let operations = if with_operations {
            call.allowed_operations(AclResource::Group(&group_id))
        } else {
            i32::MIN
        };
        let decision = allowed.then(|| ask(call, &group_id));
        async move {
            let described = match decision {
                Some(decision) => decision.await.and_then(|result| result),
                None => Err(ErrorCode::GroupAuthorizationFailed),
            };
            let is_shown = match described {
                Ok(_) => true,
                Err(ErrorCode::GroupIdNotFound | OTHER_TYPE) => version < FIRST_WITH_NOT_FOUND,
                Err(_) => false,
            };
            let group = described_group(group_id, described, version);
            if is_shown {
                group.with_authorized_operations(operations)
            } else {
                group
            }
        }
    });
    let descriptions = join_all(descriptions.collect::<Vec<_>>());
    access.later(async move { DescribeGroupsResponse::default().with_groups(descriptions.await) })
}

fn ask(
    call: RequestContext<'_>,
    group_id: &GroupId,
) -> impl Future<Output = Result<Result<Description, ErrorCode>, ErrorCode>> + Send + use<> {
    let input = GroupInput::DescribeGroup(DescribeGroup {
        group_id: group_id.to_string(),
    });
    call.broker
        .groups
        .coordinators
        .submit(group_id, input, |reply| match reply {
            Decision::DescribeGroup(result) => Some(result),
            _ => None,
        })
}

fn described_group(
    group_id: GroupId,
    described: Result<Description, ErrorCode>,
    version: i16,
) -> DescribedGroup {
    let message = match described {
        Err(OTHER_TYPE) => format!("Group {} is not a classic group.", group_id.as_str()),
        _ => format!("Group {} not found.", group_id.as_str()),
    };
    let group = DescribedGroup::default().with_group_id(group_id);
    match described {
        Ok(description) => with_description(group, description),
        Err(ErrorCode::GroupIdNotFound | OTHER_TYPE) if version < FIRST_WITH_NOT_FOUND => {
            group.with_group_state(StrBytes::from_static_str(DEAD))
        }
        Err(ErrorCode::GroupIdNotFound | OTHER_TYPE) => group
            .with_group_state(StrBytes::from_static_str(DEAD))
            .with_error_code(ErrorCode::GroupIdNotFound.code())
            .with_error_message(Some(StrBytes::from_string(message))),
        Err(code) => group.with_error_code(code.code()),
    }
}

fn with_description(group: DescribedGroup, description: Description) -> DescribedGroup {
    let members = description.members.into_iter().map(|member| {
        DescribedGroupMember::default()
            .with_member_id(StrBytes::from_string(member.member_id))
            .with_group_instance_id(member.instance_id.map(StrBytes::from_string))
            .with_client_id(StrBytes::from_string(member.client_id))
            .with_client_host(StrBytes::from_string(member.client_host))
            .with_member_metadata(member.metadata)
            .with_member_assignment(member.assignment)
    });
    group
        .with_group_state(StrBytes::from_static_str(description.state))
        .with_protocol_type(StrBytes::from_string(description.protocol_type))
        .with_protocol_data(StrBytes::from_string(description.protocol))
        .with_members(members.collect())
}
