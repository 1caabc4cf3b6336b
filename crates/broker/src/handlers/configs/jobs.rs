//! What changing and describing configs has to do with jobs.

use ottla_broker_state::context::RequestContext;
use ottla_metadata::config::{ConfigType, ConfigValueSource, JOB_PRINCIPAL, forwarding_targets};
use ottla_metadata::image::ResourceType;
use ottla_metadata::operations::{ConfigAlteration, KeyChange, MetadataError};
use ottla_protocol::jobs::{FORWARD_DEAD_TO, FORWARD_TO, STATUS_PREFIX};
use ottla_protocol::messages::StrBytes;
use ottla_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;

use super::entries::ConfigEntries;

/// Adds the principal of the topic's job to a change that sets its targets.
pub(super) fn with_principal(
    call: RequestContext<'_>,
    topic: &str,
    mut change: ConfigAlteration,
) -> Result<ConfigAlteration, MetadataError> {
    let image = call.metadata_image();
    let current = image
        .topic(topic)
        .map(|it| it.configs.clone())
        .unwrap_or_default();
    // The controller reports what else is wrong with the change.
    let next = change
        .applied_to(&current, ResourceType::Topic)
        .unwrap_or_default();
    match &mut change {
        ConfigAlteration::Replace(configs) => {
            call.check_config_names(configs.keys())?;
            let claimed = call.claim_job(
                topic,
                &next,
                forwarding_targets(&next).ne(forwarding_targets(&current)),
            )?;
            let principal = claimed.or_else(|| current.get(JOB_PRINCIPAL).cloned());
            configs.extend(principal.map(|it| (JOB_PRINCIPAL.to_owned(), it)));
        }
        ConfigAlteration::Update(changes) => {
            call.check_config_names(changes.keys())?;
            let sets_targets = [FORWARD_TO, FORWARD_DEAD_TO]
                .iter()
                .any(|it| matches!(changes.get(*it), Some(KeyChange::Set(_))));
            let claimed = call.claim_job(topic, &next, sets_targets)?;
            changes.extend(claimed.map(|it| (JOB_PRINCIPAL.to_owned(), KeyChange::Set(it))));
        }
    }
    Ok(change)
}

/// The status of a job in the partitions that this broker leads; nothing for other groups.
pub(super) fn status_entries(call: RequestContext<'_>, group: &str) -> ConfigEntries {
    let statuses = call.broker.jobs.statuses.lock();
    let of_group = statuses.range((group.to_owned(), 0)..=(group.to_owned(), i32::MAX));
    let entries = of_group.map(|((_, partition), status)| {
        DescribeConfigsResourceResult::default()
            .with_name(StrBytes::from_string(format!("{STATUS_PREFIX}{partition}")))
            .with_value(
                serde_json::to_string(status)
                    .ok()
                    .map(StrBytes::from_string),
            )
            .with_read_only(true)
            .with_config_source(ConfigValueSource::Default.code())
            .with_config_type(ConfigType::String.code())
            .with_documentation(None)
    });
    entries.collect()
}
