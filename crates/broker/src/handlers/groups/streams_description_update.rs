//! StreamsGroupTopologyDescriptionUpdate (KIP-1331): a member describes the processors of its topology, for tools.

use std::sync::Arc;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{DescribeStreamsGroup, GroupRejection};
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::streams_topology_description::TopologyDescription;
use ottla_protocol::messages::{
    StrBytes, StreamsGroupTopologyDescriptionUpdateRequest,
    StreamsGroupTopologyDescriptionUpdateResponse,
};

use super::modern::ServedProtocol;

const SOURCE: i8 = 1;
const PROCESSOR: i8 = 2;
const SINK: i8 = 3;

pub(crate) fn handle(
    call: RequestContext<'_>,
    request: StreamsGroupTopologyDescriptionUpdateRequest,
) -> Reply {
    let (access, admitted) =
        ServedProtocol::Streams.admit(call, Operation::Read, &request.group_id);
    let group = admitted.and_then(|()| {
        if request.member_id.is_empty() || request.group_id.is_empty() {
            return Err(invalid("MemberId and GroupId can't be empty."));
        }
        let input = GroupInput::DescribeStreamsGroup(DescribeStreamsGroup {
            group_id: request.group_id.to_string(),
        });
        Ok(call
            .broker
            .groups
            .coordinators
            .submit(&request.group_id, input, |reply| match reply {
                Decision::DescribeStreamsGroup(result) => Some(result),
                _ => None,
            }))
    });
    let broker = Arc::clone(call.broker);
    let stored = async move {
        let group = group?.await??.group;
        if !group.members().contains_key(&*request.member_id) {
            return Err(GroupRejection::new(
                ErrorCode::UnknownMemberId,
                "The group has no such member.",
            ));
        }
        if group.topology().map(|it| it.epoch) != Some(request.topology_epoch) {
            return Err(invalid(
                "The topology epoch does not match the group's topology epoch.",
            ));
        }
        check_nodes(&request.topology_description)?;
        let stored = broker.groups.topology_descriptions.store(
            &request.group_id,
            &request.topology_description,
            broker.clock.now_ms(),
        );
        stored.map_err(|why| {
            GroupRejection::new(ErrorCode::StreamsTopologyDescriptionUpdateFailed, why)
        })
    };
    access.later(async move {
        let rejection = stored.await.err();
        StreamsGroupTopologyDescriptionUpdateResponse {
            error_code: rejection.as_ref().map_or(0, |it| it.error.code()),
            error_message: rejection
                .and_then(|it| it.message)
                .map(StrBytes::from_string),
            ..Default::default()
        }
    })
}

fn check_nodes(description: &TopologyDescription) -> Result<(), GroupRejection> {
    let mut nodes = description.subtopologies.iter().flat_map(|it| &it.nodes);
    if !nodes.all(|it| (SOURCE..=SINK).contains(&it.node_type)) {
        return Err(invalid("Unknown topology node type."));
    }
    let mut stores = description.global_stores.iter();
    if stores.all(|it| (it.source.node_type, it.processor.node_type) == (SOURCE, PROCESSOR)) {
        Ok(())
    } else {
        Err(invalid(
            "Global store must be composed of a source and a processor node.",
        ))
    }
}

fn invalid(message: &str) -> GroupRejection {
    GroupRejection::new(ErrorCode::InvalidRequest, message)
}
