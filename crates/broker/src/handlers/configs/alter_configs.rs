//! AlterConfigs: replaces configurations as a whole. Kafka keeps it for old clients; log levels
//! cannot be changed with it.

use std::collections::BTreeSet;

use ottla_broker_state::access::Reply;
use ottla_broker_state::context::RequestContext;
use ottla_metadata::image::Configs;
use ottla_metadata::operations::ConfigAlteration;
use ottla_protocol::messages::alter_configs_request::AlterableConfig;
use ottla_protocol::messages::alter_configs_response::AlterConfigsResourceResponse;
use ottla_protocol::messages::{AlterConfigsRequest, AlterConfigsResponse, StrBytes};

use super::alteration::{
    AlterationResult, ResourceAlteration, apply_changes, check_alterable, reject_duplicates,
};
use super::resource::{ConfigFailure, ConfigurableResource};

pub(crate) fn handle(call: RequestContext<'_>, request: AlterConfigsRequest) -> Reply {
    let validate_only = request.validate_only;
    let mut names = Vec::with_capacity(request.resources.len());
    let mut wanted = Vec::with_capacity(request.resources.len());
    for resource in request.resources {
        wanted.push(ResourceAlteration {
            kind: resource.resource_type,
            name: resource.resource_name.to_string(),
            change: replacement(resource.configs).map(Some),
        });
        names.push((resource.resource_type, resource.resource_name));
    }
    reject_duplicates(&mut wanted);
    let (access, wanted) =
        call.authorize_each(wanted, |one| check_stored(call, one.kind, &one.name));
    let wanted = wanted.map(|(one, checked)| ResourceAlteration {
        change: one.change.and_then(|change| checked.map(|()| change)),
        ..one
    });
    let outcomes = apply_changes(call, wanted.collect(), validate_only);
    access.later(async move {
        let responses = names.into_iter().zip(outcomes.await);
        let responses = responses.map(|((kind, name), outcome)| response(kind, name, outcome));
        AlterConfigsResponse::default().with_responses(responses.collect())
    })
}

fn replacement(configs: Vec<AlterableConfig>) -> Result<ConfigAlteration, ConfigFailure> {
    let names: BTreeSet<&str> = configs.iter().map(|config| &*config.name).collect();
    if names.len() < configs.len() {
        return Err(ConfigFailure::invalid(
            "the request has duplicate config keys",
        ));
    }
    let mut next = Configs::new();
    for config in configs {
        let Some(value) = config.value else {
            let name = &*config.name;
            return Err(ConfigFailure::invalid(format!("{name} cannot be null")));
        };
        next.insert(config.name.to_string(), value.to_string());
    }
    Ok(ConfigAlteration::Replace(next))
}

fn check_stored(call: RequestContext<'_>, kind: i8, name: &str) -> Result<(), ConfigFailure> {
    match check_alterable(call, kind, name)? {
        ConfigurableResource::BrokerLogger => Err(ConfigFailure::invalid(
            "log levels can only be changed with IncrementalAlterConfigs",
        )),
        ConfigurableResource::Topic
        | ConfigurableResource::Broker
        | ConfigurableResource::ClientMetrics
        | ConfigurableResource::Link
        | ConfigurableResource::Tenant
        | ConfigurableResource::Group => Ok(()),
    }
}

fn response(kind: i8, name: StrBytes, outcome: AlterationResult) -> AlterConfigsResourceResponse {
    let response = AlterConfigsResourceResponse::default()
        .with_resource_type(kind)
        .with_resource_name(name);
    match outcome {
        Ok(()) => response.with_error_message(None),
        Err(failure) => response
            .with_error_code(failure.code.code())
            .with_error_message(Some(failure.text())),
    }
}
