//! What changing and describing configs has to do with links and mirrors.

use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_config::HTTP_LISTENER;
use ottla_metadata::image::{ConfigResourceId, ResourceType};
use ottla_metadata::operations::{ConfigAlteration, MetadataError};
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::links::{
    LinkReport, LinkSettings, LinkedTopicStatus, MADE_PREFIX, MIRROR, PARTITION_STATUS_PREFIX,
    REPORT, SWITCHOVER_STATUS, TOPIC_STATUS_PREFIX, is_mirror_config, is_secret,
};

use super::entries::{ConfigEntries, plain_entry};
use super::resource::ConfigFailure;

/// Checks that the client may set or remove these configs of a topic.
pub(in crate::handlers) fn authorize_mirror<'k>(
    call: RequestContext<'_>,
    mut names: impl Iterator<Item = &'k String>,
) -> Result<(), MetadataError> {
    if names.any(|it| is_mirror_config(it))
        && !call.is_authorized(Operation::Alter, AclResource::Cluster)
    {
        let text = format!("changing {MIRROR} requires the ALTER permission on the cluster");
        return Err(MetadataError::new(
            ErrorCode::ClusterAuthorizationFailed,
            text,
        ));
    }
    Ok(())
}

/// The controller knows neither the listeners nor which of them the client uses.
pub(super) fn check_listeners(
    call: RequestContext<'_>,
    link: &str,
    change: &ConfigAlteration,
) -> Result<(), ConfigFailure> {
    let current = call
        .metadata_image()
        .config(&ConfigResourceId::link(link))
        .cloned()
        .unwrap_or_default();
    // The controller reports what else is wrong with the change.
    let Ok(next) = LinkSettings::parse(&change.applied_to(&current, ResourceType::Link)?) else {
        return Ok(());
    };
    for name in &next.standby_listeners {
        let why = if name == HTTP_LISTENER
            || call
                .broker
                .config
                .listeners
                .iter()
                .all(|it| it.name != *name)
        {
            "the brokers have no such listener for Kafka clients"
        } else if *call.peer.listener == **name && !next.is_primary {
            "this request has arrived on it, and you would be locked out. Connect to another listener"
        } else {
            continue;
        };
        return Err(ConfigFailure::with_message(
            ErrorCode::InvalidConfig,
            format!("{name} cannot be a standby listener: {why}"),
        ));
    }
    Ok(())
}

/// The configs of a link, and what this broker knows of its status; nothing if it does not exist.
pub(super) fn entries(call: RequestContext<'_>, link: &str) -> ConfigEntries {
    let image = call.metadata_image();
    let (Some(configs), Some(settings)) = (
        image.config(&ConfigResourceId::link(link)),
        image.link(link),
    ) else {
        return Vec::new();
    };
    let shown = configs.iter().filter(|it| !it.0.starts_with(MADE_PREFIX));
    let shown = shown.map(|(name, value)| {
        plain_entry(name.clone(), (!is_secret(name)).then(|| value.clone()))
            .with_is_sensitive(is_secret(name))
    });
    let mut all = Vec::from_iter(shown);
    let mut add = |name, json: serde_json::Result<String>| {
        all.push(plain_entry(name, json.ok()).with_read_only(true))
    };
    if let Some(status) = image.switchover_status(link) {
        add(SWITCHOVER_STATUS.to_owned(), serde_json::to_string(&status));
    }
    for (topic, config) in image.linked_topics().filter(|it| it.1.link == link) {
        let status = LinkedTopicStatus {
            is_mirror: config.is_mirror,
            partitions: topic.partitions.len(),
            source_id: config.source_id.map(|it| it.to_string()),
        };
        add(
            format!("{TOPIC_STATUS_PREFIX}{}", topic.name),
            serde_json::to_string(&status),
        );
        for (number, status) in call
            .broker
            .mirror_statuses(topic, &config, settings.is_paused)
        {
            add(
                format!("{PARTITION_STATUS_PREFIX}{}-{number}", topic.name),
                serde_json::to_string(&status),
            );
        }
    }
    if let Some(report) = call.broker.statuses.links.reports.lock().get(link) {
        let now_ms = call.broker.clock.now_ms();
        let report = LinkReport {
            offsets_age_ms: report.offsets_read_ms.map(|it| (now_ms - it).max(0)),
            ..report.clone()
        };
        add(REPORT.to_owned(), serde_json::to_string(&report));
    }
    all
}
