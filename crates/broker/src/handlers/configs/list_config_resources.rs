//! ListConfigResources: the resources that can have configurations. Topics and brokers are all
//! listed; groups and subscriptions only if they have any. The admin of a tenant sees only what the tenant owns.

use std::collections::BTreeSet;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_metadata::acl;
use ottla_metadata::image::{MetadataImage, ResourceType};
use ottla_metadata::tenant::TenantScope;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::list_config_resources_response::ConfigResource;
use ottla_protocol::messages::{ListConfigResourcesRequest, ListConfigResourcesResponse, StrBytes};

use super::resource::ConfigurableResource;

/// First version with resource types; before, it returns only client metrics subscriptions.
const FIRST_WITH_TYPES: i16 = 1;

pub(crate) fn handle(call: RequestContext<'_>, request: ListConfigResourcesRequest) -> Reply {
    let response = ListConfigResourcesResponse::default();
    let (access, reach) = call.authorize_administration(Operation::DescribeConfigs);
    let Ok(reach) = reach else {
        let code = ErrorCode::ClusterAuthorizationFailed;
        // An entry without a name tells `ottla apply --prune` that it could delete what a tenant owns.
        let tenant = ConfigurableResource::Tenant.code();
        let has_hidden =
            request.resource_types == [tenant] && !call.metadata_image().tenants().is_empty();
        let hidden = has_hidden.then(|| ConfigResource::default().with_resource_type(tenant));
        return access.now(
            response
                .with_error_code(code.code())
                .with_config_resources(Vec::from_iter(hidden)),
        );
    };
    let requested: Option<BTreeSet<ConfigurableResource>> = match call.version() {
        ..FIRST_WITH_TYPES => Some([ConfigurableResource::ClientMetrics].into()),
        _ if request.resource_types.is_empty() => Some(ConfigurableResource::ALL.into()),
        _ => request
            .resource_types
            .into_iter()
            .map(ConfigurableResource::from_code)
            .collect(),
    };
    let Some(kinds) = requested else {
        return access.now(response.with_error_code(ErrorCode::UnsupportedVersion.code()));
    };
    let image = call.metadata_image();
    let resources = kinds.into_iter().flat_map(|kind| {
        let mut names = names(&image, kind);
        names.retain(|name| reach.covers(|scope| is_inside(scope, &image, kind, name)));
        names.into_iter().map(move |name| {
            ConfigResource::default()
                .with_resource_name(StrBytes::from_string(name))
                .with_resource_type(kind.code())
        })
    });
    access.now(response.with_config_resources(resources.collect()))
}

fn names(image: &MetadataImage, kind: ConfigurableResource) -> Vec<String> {
    match kind {
        ConfigurableResource::Topic => image.topics().map(|topic| topic.name.to_string()).collect(),
        ConfigurableResource::Broker | ConfigurableResource::BrokerLogger => image
            .brokers()
            .map(|broker| broker.id.to_string())
            .collect(),
        ConfigurableResource::ClientMetrics => configured(image, ResourceType::ClientMetrics),
        ConfigurableResource::Tenant => configured(image, ResourceType::Tenant),
        ConfigurableResource::Link => configured(image, ResourceType::Link),
        ConfigurableResource::Group => configured(image, ResourceType::Group),
    }
}

fn is_inside(
    scope: &TenantScope,
    image: &MetadataImage,
    kind: ConfigurableResource,
    name: &str,
) -> bool {
    match kind {
        ConfigurableResource::Topic => scope.owns(image.tenants(), acl::ResourceType::Topic, name),
        ConfigurableResource::Group => scope.owns(image.tenants(), acl::ResourceType::Group, name),
        ConfigurableResource::Tenant => scope.includes(name),
        ConfigurableResource::Broker
        | ConfigurableResource::BrokerLogger
        | ConfigurableResource::ClientMetrics
        | ConfigurableResource::Link => false,
    }
}

fn configured(image: &MetadataImage, kind: ResourceType) -> Vec<String> {
    let resources = image
        .resources_with_configs()
        .filter(|resource| resource.kind == kind);
    resources.map(|resource| resource.name.clone()).collect()
}
