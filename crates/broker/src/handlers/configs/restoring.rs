//! A restore is exempt from some rules for topics. These checks keep clients from using that to evade the rules.

use std::time::Duration;

use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_metadata::config::is_true;
use ottla_metadata::image::ResourceType;
use ottla_metadata::operations::{ConfigAlteration, MetadataError, TopicSpec};
use ottla_metadata::policy::TopicPolicies;
use ottla_protocol::ErrorCode;
use ottla_protocol::records::restored::RESTORING;
use tokio::time::sleep;

use super::resource::ConfigFailure;

const LEADER_RETRY_PAUSE: Duration = Duration::from_millis(100);

/// A topic can be older than a naming rule, so a client that could change the rule may restore it under its name.
pub(crate) fn check_restored_name(
    call: RequestContext<'_>,
    topic: &TopicSpec,
) -> Result<(), MetadataError> {
    let is_restored = topic.configs.iter().any(|it| it.0 == RESTORING);
    if !is_restored || call.may(Operation::Alter, AclResource::Cluster) {
        return Ok(());
    }
    let (image, defaults) = (
        call.metadata_image(),
        call.broker.dynamic_config.topic_defaults(),
    );
    match TopicPolicies::new(&image, &defaults).naming_violation(&topic.name) {
        Some(broken) => Err(MetadataError::new(
            ErrorCode::PolicyViolation,
            format!(
                "{}; only an operator can restore it under this name",
                broken.message
            ),
        )),
        None => Ok(()),
    }
}

/// Whether the change begins a restore of a topic with bounds, for a client that could not change the rules instead.
pub(super) fn lifts_bounds(
    call: RequestContext<'_>,
    name: &str,
    change: &ConfigAlteration,
) -> bool {
    let image = call.metadata_image();
    let begins = image.topic(name).is_some_and(|topic| {
        let next = change.applied_to(&topic.configs, ResourceType::Topic);
        !is_true(topic.configs.get(RESTORING)) && next.is_ok_and(|it| is_true(it.get(RESTORING)))
    });
    let is_operator = || {
        call.broker.security.authorizer.is_enabled()
            && call.may(Operation::Alter, AclResource::Cluster)
    };
    begins
        && !is_operator()
        && TopicPolicies::new(&image, &call.broker.dynamic_config.topic_defaults()).has_bounds(name)
}

/// Waits until each partition has a leader, so the caller needs a timeout.
pub(super) async fn check_empty(broker: &BrokerContext, name: &str) -> Result<(), ConfigFailure> {
    let image = broker.metadata_cache.current();
    let groups = Vec::from_iter(
        image
            .topic(name)
            .into_iter()
            .flat_map(|it| &it.partitions)
            .map(|it| it.group_id),
    );
    for group in groups {
        let end = loop {
            match broker.peers.clone_end_max(group).await {
                Some(end) => break end,
                None => sleep(LEADER_RETRY_PAUSE).await,
            }
        };
        if end.0 > 0 {
            return Err(ConfigFailure::with_message(
                ErrorCode::PolicyViolation,
                format!(
                    "{RESTORING} cannot be set on topic {name}, because the topic has had records, and the bounds on its configs \
                     would not apply: restore into a new topic with `ottla restore --topic {name} --as NAME`"
                ),
            ));
        }
    }
    Ok(())
}
