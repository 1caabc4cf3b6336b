//! ListGroups: the groups that this broker coordinates.

use futures::future::join_all;
use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{ListGroups, ListedGroup as Listed};
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::list_groups_response::ListedGroup;
use ottla_protocol::messages::{ListGroupsRequest, ListGroupsResponse, StrBytes};

pub(crate) fn handle(call: RequestContext<'_>, request: ListGroupsRequest) -> Reply {
    let (machines, is_loading) = call.broker.groups.coordinators.loaded_shards();
    if is_loading {
        let code = ErrorCode::CoordinatorLoadInProgress.code();
        return Access::open(Open::Rejection)
            .now(ListGroupsResponse::default().with_error_code(code));
    }
    let texts = |texts: Vec<StrBytes>| texts.into_iter().map(|text| text.to_string()).collect();
    let filter = ListGroups {
        states: texts(request.states_filter),
        types: texts(request.types_filter),
    };
    let answers = machines.iter().map(|(_, machine)| {
        machine
            .handle
            .submit(GroupInput::ListGroups(filter.clone()))
    });
    let answers = join_all(answers.collect::<Vec<_>>());
    let sees_all = call.may(Operation::Describe, AclResource::Cluster);
    let (access, visible) = call.visible(Operation::Describe);
    access.later(async move {
        let mut groups = Vec::new();
        for answer in answers.await {
            // The groups of a state machine that stopped meanwhile are on another broker.
            if let Ok(Decision::ListGroups(listed)) = answer {
                groups.extend(listed);
            }
        }
        let may_see =
            |group: &Listed| sees_all || visible.contain(AclResource::Group(&group.group_id));
        let groups = groups.into_iter().filter(may_see).map(shown);
        ListGroupsResponse::default().with_groups(groups.collect())
    })
}

fn shown(group: Listed) -> ListedGroup {
    ListedGroup::default()
        .with_group_id(StrBytes::from_string(group.group_id).into())
        .with_protocol_type(StrBytes::from_string(group.protocol_type))
        .with_group_state(StrBytes::from_static_str(group.state))
        .with_group_type(StrBytes::from_static_str(group.group_type))
}
