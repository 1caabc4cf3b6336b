//! What changing and describing configs has to do with tenants.

use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_config::CAPACITY_SETTINGS;
use ottla_metadata::acl;
use ottla_metadata::image::{Configs, ResourceType};
use ottla_metadata::operations::{ConfigAlteration, KeyChange};
use ottla_metadata::policy::TopicPolicies;
use ottla_metadata::tenant::LimitRange;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::tenants::{
    LIST_SEPARATOR, PREFIXES, STATUS, TOPIC_DEFAULTS, TenantLimit,
};

use super::entries::{ConfigEntries, plain_entry};
use super::resource::ConfigFailure;

const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";

/// An admin sees its tenant, but only the level above changes it. The empty name stands for the whole cluster.
pub(super) fn authorize(
    call: RequestContext<'_>,
    operation: Operation,
    name: &str,
) -> Result<(), ConfigFailure> {
    let is_change = operation == Operation::AlterConfigs;
    // Defining a tenant gives permissions to its admins.
    let (_, reach) = call.authorize_administration(if is_change {
        Operation::Alter
    } else {
        operation
    });
    let rule = match reach?.scope() {
        Some(scope) if is_change && !scope.may_define(name) => {
            "an admin can change only the namespaces of its tenant. The limits, prefixes, admins and rules of a tenant require the \
             ALTER permission on the cluster, and those of a namespace require an admin of its tenant"
        }
        Some(scope) if !scope.includes(name) => {
            "an admin can see only its own tenant and that tenant's namespaces"
        }
        _ => return Ok(()),
    };
    Err(ConfigFailure::with_message(
        ErrorCode::ClusterAuthorizationFailed,
        rule,
    ))
}

/// The checks that depend on the settings of a broker.
pub(super) fn check_change(
    call: RequestContext<'_>,
    change: &ConfigAlteration,
) -> Result<(), ConfigFailure> {
    let invalid = |text: String| Err(ConfigFailure::with_message(ErrorCode::InvalidConfig, text));
    let set = change.applied_to(&Configs::new(), ResourceType::Tenant)?;
    if set.contains_key(PREFIXES) && !call.broker.security.authorizer.is_enabled() {
        let setting =
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
        return invalid(format!(
            "tenants need an authorizer: start the brokers with {setting}"
        ));
    }
    let capacities = call.broker.dynamic_config.capacities();
    for ((limit, setting), capacity) in TenantLimit::RATES
        .into_iter()
        .zip(CAPACITY_SETTINGS)
        .zip(capacities)
    {
        let range = set.get(limit.config()).and_then(|it| LimitRange::parse(it));
        if range.is_some_and(LimitRange::can_rise) && capacity.is_none() {
            return invalid(format!(
                "a range for {} needs the broker setting {setting}, which says how much a broker can take",
                limit.name()
            ));
        }
    }
    Ok(())
}

/// The broker writes dead letters with its own permissions, so a group must not send them into what another tenant owns.
pub(super) fn authorize_dead_letters(
    call: RequestContext<'_>,
    group: &str,
    change: &ConfigAlteration,
) -> Result<(), ConfigFailure> {
    let topic = match change {
        ConfigAlteration::Replace(configs) => configs.get(DEAD_LETTER_TOPIC),
        ConfigAlteration::Update(changes) => match changes.get(DEAD_LETTER_TOPIC) {
            Some(KeyChange::Set(topic)) => Some(topic),
            _ => None,
        },
    };
    let Some(topic) = topic.map(|it| it.trim()).filter(|it| !it.is_empty()) else {
        return Ok(());
    };
    let image = call.metadata_image();
    let owner = |kind, name| image.tenants().owners(kind, name).last().map(|it| &it.name);
    if owner(acl::ResourceType::Group, group) == owner(acl::ResourceType::Topic, topic)
        || call.is_authorized(Operation::Write, AclResource::Topic(topic))
    {
        return Ok(());
    }
    let text = format!(
        "{DEAD_LETTER_TOPIC} requires the WRITE permission on the topic, because the group and the topic have different owners"
    );
    Err(ConfigFailure::with_message(
        ErrorCode::TopicAuthorizationFailed,
        text,
    ))
}

/// The configs of a tenant; nothing if it does not exist.
pub(super) fn entries(call: RequestContext<'_>, name: &str) -> ConfigEntries {
    let image = call.metadata_image();
    let configs = image
        .tenants()
        .get(name)
        .into_iter()
        .flat_map(|it| it.configs.iter());
    configs
        .map(|(name, value)| plain_entry(name.clone(), Some(value.clone())))
        .collect()
}

/// The status takes a pass over the metadata, so a request has to ask for it by name.
pub(super) fn status_entry(call: RequestContext<'_>, name: &str) -> ConfigEntries {
    let image = call.metadata_image();
    let status = match image.tenants().get(name) {
        Some(tenant) => call.broker.tenant_status(&image, tenant),
        None if name.is_empty() => call.broker.cluster_tenant_status(&image),
        None => return Vec::new(),
    };
    vec![plain_entry(STATUS.to_owned(), serde_json::to_string(&status).ok()).with_read_only(true)]
}

/// `ottla apply` needs these defaults to tell them from configs that somebody has set.
pub(super) fn defaults_entry(call: RequestContext<'_>, topic: &str) -> ConfigEntries {
    let (image, settings) = (
        call.metadata_image(),
        call.broker.dynamic_config.topic_defaults(),
    );
    let defaults = TopicPolicies::new(&image, &settings).defaults_of(topic);
    let items = Vec::from_iter(
        defaults
            .iter()
            .map(|(name, value)| format!("{name}={value}")),
    );
    vec![
        plain_entry(TOPIC_DEFAULTS.to_owned(), Some(items.join(LIST_SEPARATOR)))
            .with_read_only(true),
    ]
}
