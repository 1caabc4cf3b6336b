//! The status of a topic that grows, which DescribeConfigs returns only to a client that asks for it by name.

use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_protocol::extensions::growth::GROWTH_STATUS;
use ottla_protocol::messages::describe_configs_request::DescribeConfigsResource;
use ottla_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;

pub(super) fn status_entry(
    call: RequestContext<'_>,
    topic: &DescribeConfigsResource,
) -> Option<DescribeConfigsResourceResult> {
    topic
        .configuration_keys
        .iter()
        .flatten()
        .find(|it| ***it == *GROWTH_STATUS)?;
    let image = call.metadata_image();
    let mut status = call
        .broker
        .statuses
        .growth
        .status(&image, image.topic(&topic.resource_name)?)?;
    status
        .group
        .take_if(|it| !call.may(Operation::Describe, AclResource::Group(it)));
    let json = serde_json::to_string(&status).ok()?;
    Some(super::jobs::read_only(GROWTH_STATUS.to_owned(), json))
}
