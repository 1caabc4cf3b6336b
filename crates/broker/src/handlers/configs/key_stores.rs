//! Changes of a listener's key store or trust store. They are stored only if this broker can use the files.

use ottla_broker_state::context::RequestContext;
use ottla_config::{Config, is_dynamic_for_listeners, key_store_setting};
use ottla_metadata::image::{ConfigResourceId, ResourceType};
use ottla_metadata::operations::{ConfigAlteration, KeyChange};

use super::resource::ConfigFailure;

/// The configuration that this broker would have, if the change concerns key stores. `broker` is empty for the defaults
/// of all brokers.
pub(super) fn changed_config(
    call: RequestContext<'_>,
    broker: &str,
    change: &ConfigAlteration,
) -> Result<Option<Config>, ConfigFailure> {
    let resource = ConfigResourceId {
        kind: ResourceType::Broker,
        name: broker.to_owned(),
    };
    let image = call.metadata_image();
    let current = image.config(&resource).cloned().unwrap_or_default();
    let (set, removed): (Vec<&String>, Vec<&String>) = match change {
        ConfigAlteration::Replace(configs) => (configs.keys().collect(), current.keys().collect()),
        ConfigAlteration::Update(changes) => changes
            .keys()
            .partition(|name| changes[*name] != KeyChange::Delete),
    };
    let config = &call.broker.config;
    for name in &set {
        let has_prefix = key_store_setting(name).is_some();
        if is_dynamic_for_listeners(name) {
            return Err(ConfigFailure::invalid(format!(
                "{name} can only be changed for a specific listener of a specific broker: use \
                 listener.name.LISTENER.{name}"
            )));
        } else if has_prefix && broker.is_empty() {
            return Err(ConfigFailure::invalid(format!(
                "{name} can only be set for a specific broker, not as a cluster-wide default"
            )));
        } else if has_prefix {
            config.check_key_store_listener(name).map_err(invalid)?;
        }
    }
    let mut names = set.iter().chain(&removed);
    if broker.is_empty() || !names.any(|name| key_store_setting(name).is_some()) {
        return Ok(None);
    }
    let next = change.applied_to(&current, resource.kind)?;
    config.with_key_stores(&next).map(Some).map_err(invalid)
}

fn invalid(error: impl ToString) -> ConfigFailure {
    ConfigFailure::invalid(error.to_string())
}
