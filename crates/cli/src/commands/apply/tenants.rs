//! The `[[tenant]]` sections of definition files, whose keys are the options of `ottla tenant create`, and the defaults that
//! rules write into topics.

use std::collections::BTreeMap;

use ottla_client::admin::TenantConfigs;
use ottla_client::{Client, ClientError};
use ottla_metadata::tenant::check_tenant;
use ottla_protocol::extensions::tenants::{
    PREFIXES, SUSPENDED, TOPIC_DEFAULTS, list_items, own_prefix,
};
use serde_json::Value;

use super::definitions::ClusterDefinitions;
use crate::commands::tenant::options::TenantOption;

/// The name and the configs of a tenant.
pub(super) fn parse(
    mut section: BTreeMap<String, Value>,
) -> Result<(String, TenantConfigs), String> {
    let Some(Value::String(name)) = section.remove("name") else {
        return Err("a [[tenant]] needs a name".to_owned());
    };
    let mut configs = TenantConfigs::from([(PREFIXES.to_owned(), own_prefix(&name))]);
    let added = section
        .into_iter()
        .try_for_each(|(key, value)| add(&key, value, &mut configs));
    added
        .and_then(|()| check_tenant(&name, &configs))
        .map_err(|why| format!("tenant {name:?}: {why}"))?;
    Ok((name, configs))
}

fn add(key: &str, value: Value, configs: &mut TenantConfigs) -> Result<(), String> {
    let option = TenantOption::named(key)?;
    match value {
        Value::Array(items) if option.is_list() => {
            items.into_iter().try_for_each(|it| add(key, it, configs))
        }
        Value::String(text) => option
            .add(&text, configs)
            .map_err(|why| format!("{key}: {why}")),
        Value::Number(number) => add(key, Value::String(number.to_string()), configs),
        _ if option.is_list() => Err(format!("{key} must be a string or a list of strings")),
        _ => Err(format!("{key} must be a string or a number")),
    }
}

/// The keys and values of a section, without the name.
pub(super) fn section(
    name: &str,
    configs: &TenantConfigs,
) -> Vec<(&'static str, toml_edit::Value)> {
    let options = TenantOption::all().filter_map(|option| {
        let mut values = option.values(configs);
        values.retain(|it| option.config != PREFIXES || *it != own_prefix(name));
        let first = values.first()?.clone();
        Some((
            option.name,
            if option.is_list() {
                toml_edit::Value::from_iter(values)
            } else {
                first.into()
            },
        ))
    });
    options.collect()
}

/// The tenants of a cluster. Applying files neither suspends nor resumes one.
pub(super) async fn read(client: &Client) -> Result<BTreeMap<String, TenantConfigs>, ClientError> {
    let mut tenants = client.admin().describe_tenants().await?;
    tenants.values_mut().for_each(|it| _ = it.remove(SUSPENDED));
    Ok(tenants)
}

/// A config that the files do not list returns to the default of the topic's rules, instead of being removed.
pub(super) async fn add_topic_defaults(
    client: &Client,
    present: &ClusterDefinitions,
    wanted: &mut ClusterDefinitions,
) -> Result<(), ClientError> {
    let unlisted = present.topics.iter().filter(|(name, topic)| {
        let listed = wanted.topics.get(*name);
        listed.is_some_and(|it| {
            topic
                .configs
                .keys()
                .any(|key| !it.configs.contains_key(key))
        })
    });
    let names = Vec::from_iter(unlisted.map(|(name, _)| name.as_str()));
    if names.is_empty() {
        return Ok(());
    }
    for (name, entries) in client
        .admin()
        .describe_topic_configs(&names, &[TOPIC_DEFAULTS])
        .await?
    {
        let (Some(old), Some(new)) = (present.topics.get(&name), wanted.topics.get_mut(&name))
        else {
            continue;
        };
        let defaults = entries
            .iter()
            .filter_map(|it| it.value.as_deref())
            .flat_map(list_items);
        for (key, value) in defaults
            .filter_map(|it| it.split_once('='))
            .filter(|it| old.configs.contains_key(it.0))
        {
            new.configs
                .entry(key.to_owned())
                .or_insert_with(|| value.to_owned());
        }
    }
    Ok(())
}
