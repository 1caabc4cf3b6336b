//! DescribeAcls: the ACLs that fit a filter, by resource.

use std::collections::BTreeMap;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::tenants::AdminReach;
use ottla_metadata::operations::MetadataError;
use ottla_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use ottla_protocol::messages::{DescribeAclsRequest, DescribeAclsResponse, StrBytes};

use super::acl_filter::{FilterFields, security_disabled};

pub(crate) fn handle(call: RequestContext<'_>, request: DescribeAclsRequest) -> Reply {
    let (access, reach) = call.authorize_administration(Operation::Describe);
    access.now(match reach.and_then(|it| describe(call, request, &it)) {
        Ok(resources) => DescribeAclsResponse::default().with_resources(resources),
        Err(error) => DescribeAclsResponse::default()
            .with_error_code(error.code.code())
            .with_error_message(Some(StrBytes::from_string(error.message))),
    })
}

fn describe(
    call: RequestContext<'_>,
    request: DescribeAclsRequest,
    reach: &AdminReach,
) -> Result<Vec<DescribeAclsResource>, MetadataError> {
    if !call.broker.security.authorizer.is_enabled() {
        return Err(security_disabled(
            "No Authorizer is configured on the broker",
        ));
    }
    let filter = FilterFields {
        resource_type: request.resource_type_filter,
        resource_name: request.resource_name_filter,
        pattern_type: request.pattern_type_filter,
        principal: request.principal_filter,
        host: request.host_filter,
        operation: request.operation,
        permission: request.permission_type,
    };
    let filter = filter.read()?;
    let image = call.metadata_image();
    let mut resources: BTreeMap<_, Vec<AclDescription>> = BTreeMap::new();
    let is_shown = |acl| filter.fits(acl) && reach.covers(|it| it.owns_acl(image.tenants(), acl));
    for (_, acl) in image.acls().filter(|(_, acl)| is_shown(*acl)) {
        let resource = (acl.resource_type, acl.pattern_type, &acl.resource_name);
        let description = AclDescription::default()
            .with_principal(StrBytes::from_string(acl.principal.clone()))
            .with_host(StrBytes::from_string(acl.host.to_string()))
            .with_operation(acl.operation.code())
            .with_permission_type(acl.permission.code());
        resources.entry(resource).or_default().push(description);
    }
    let resources = resources.into_iter().map(|((kind, pattern, name), acls)| {
        DescribeAclsResource::default()
            .with_resource_type(kind.code())
            .with_pattern_type(pattern.code())
            .with_resource_name(StrBytes::from_string(name.clone()))
            .with_acls(acls)
    });
    Ok(resources.collect())
}
