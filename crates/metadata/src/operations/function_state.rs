//! The rules for the topics of a stateful function. Each key must stay in its partition, and only the function may change or
//! remove its state.

use ottla_protocol::extensions::function_state::{
    FUNCTION_STATE_RETENTION, KEY_RULE, KeyRule, state_retention_ms, state_target, target_configs,
};
use ottla_protocol::extensions::job_definition::{FUNCTION_TO, job_source};
use ottla_protocol::extensions::jobs::{ID_PREFIX, PAUSED};
use ottla_protocol::extensions::links::MIRROR;
use ottla_protocol::extensions::lookup::{KEY_INDEX, KeyIndex};
use ottla_protocol::records::restored::RESTORING;
use ottla_protocol::{CleanupPolicy, ErrorCode};

use super::{ConfigAlteration, KeyChange, MetadataError, ResourceChange};
use crate::config::{is_true, key_index_config, uses_growth};
use crate::image::{ConfigResourceId, Configs, MetadataImage, ResourceType};
use crate::record::STATEFUL_FUNCTIONS_LEVEL;

fn invalid(text: String) -> MetadataError {
    MetadataError::new(ErrorCode::InvalidConfig, text)
}

/// Checks the source and the target of the function with these configs. Those of other jobs are always good.
///
/// # Errors
/// The function cannot keep its state. A topic that does not exist is not checked.
pub fn check_state_topics(image: &MetadataImage, function: &Configs) -> Result<(), String> {
    let topic = |name: Option<&str>| image.topic(name?);
    let (Some(source), Some(target)) = (topic(job_source(function)), topic(state_target(function)))
    else {
        return Ok(());
    };
    let (count, name) = (source.partitions.len(), &target.name);
    if source.may_have_moved_keys() {
        Err(format!(
            "topic {} has got more partitions or can grow, so a key could have two states: copy its records to a topic of a fixed \
             size with a stateless function and --partitioner murmur2, and read that topic",
            source.name
        ))
    } else if target.partitions.len() != count {
        Err(format!(
            "topic {name} cannot hold the state, because its number of partitions is not {count}, as in the source: delete it, or \
             choose another target"
        ))
    } else {
        check_target(function, &target.configs)
            .map_err(|why| format!("topic {name} cannot hold the state, because {why}"))
    }
}

/// It allows any configs that keep the state for long enough, because a restore can turn retention off.
fn check_target(function: &Configs, target: &Configs) -> Result<(), String> {
    let value = |name: &str| target.get(name).map_or("", |it| it.trim());
    let policy = CleanupPolicy::parse(value("cleanup.policy"));
    let is_long_enough =
        |ms: i64| ms < 0 || state_retention_ms(function).is_some_and(|it| it <= ms);
    let keeps_state = !policy.delete
        || value("retention.bytes") == "-1"
            && value("retention.ms").parse().is_ok_and(is_long_enough);
    if target.contains_key(MIRROR) || is_true(target.get(RESTORING)) {
        Ok(())
    } else if !policy.compact || KeyIndex::of_config(value(KEY_INDEX)) != KeyIndex::Latest {
        Err(format!(
            "it must have cleanup.policy=compact and {KEY_INDEX}=latest"
        ))
    } else if !keeps_state {
        Err(format!(
            "its retention would delete state: set the retention with `ottla function update --retention` ({FUNCTION_STATE_RETENTION})"
        ))
    } else if uses_growth(target)
        || key_index_config(target).is_some()
        || is_true(target.get("errors.deadletterqueue.group.enable"))
    {
        Err("it must not grow, have expected offsets or accept dead letters".to_owned())
    } else {
        Ok(())
    }
}

/// Checks the next configs of a job's group. Returns the change of the target that follows from a new retention.
pub(super) fn settle_function(
    image: &MetadataImage,
    (current, next): (&Configs, &Configs),
    planned_targets: &mut Vec<String>,
) -> Result<Option<ResourceChange>, MetadataError> {
    let Some(target) = state_target(next) else {
        return Ok(None);
    };
    let is_new = state_target(current).is_none();
    if KeyRule::of(next).is_none() {
        return Err(invalid(format!(
            "{KEY_RULE} must leave a partitioner, and name at most one schema"
        )));
    } else if is_new {
        check_new(image, next, target, planned_targets)?;
        planned_targets.push(target.to_owned());
    } else if state_target(current) != Some(target) {
        return Err(invalid(format!(
            "{FUNCTION_TO} of a stateful function cannot be changed: delete the function, and create a new one"
        )));
    }
    // A restore creates a paused function and a link fills a mirror, and both choose the configs of the target.
    let is_copy = is_new && is_true(next.get(PAUSED))
        || image
            .topic(target)
            .is_none_or(|it| it.configs.contains_key(MIRROR));
    let retention_ms = state_retention_ms(next);
    let changes = target_configs(retention_ms).map(|(name, value)| {
        (
            name.to_owned(),
            value.map_or(KeyChange::Delete, KeyChange::Set),
        )
    });
    Ok(
        (!is_copy && retention_ms != state_retention_ms(current)).then(|| ResourceChange {
            resource: ConfigResourceId {
                kind: ResourceType::Topic,
                name: target.to_owned(),
            },
            change: ConfigAlteration::Update(changes.into()),
        }),
    )
}

fn check_new(
    image: &MetadataImage,
    function: &Configs,
    target: &str,
    planned_targets: &[String],
) -> Result<(), MetadataError> {
    let writer = image.writing_jobs().find(|it| it.targets.contains(&target));
    if let Some(broker) = image.broker_below(STATEFUL_FUNCTIONS_LEVEL) {
        Err(format!("broker {} cannot run a stateful function: upgrade all brokers first", broker.id))
    } else if writer.is_some() || planned_targets.iter().any(|it| it == target) {
        let name = writer.as_ref().map_or("of the same request", |it| &it.group[ID_PREFIX.len()..]);
        Err(format!("topic {target} cannot hold the state, because the job {name} writes to it: choose another target"))
    } else if is_true(function.get(PAUSED)) {
        // A restore brings back a function that was waiting, too.
        Ok(())
    } else {
        check_state_topics(image, function)
    }
    .map_err(invalid)
}

/// Checks the next configs of a topic against the stateful functions that read it or write to it.
pub(super) fn check_topic(
    image: &MetadataImage,
    topic: &str,
    next: &Configs,
) -> Result<(), MetadataError> {
    if uses_growth(next) {
        check_may_add_partitions(image, topic).map_err(invalid)?;
    }
    let Some((group, function)) = image
        .state_owner(topic)
        .and_then(|it| Some((it, image.group_configs(it)?)))
    else {
        return Ok(());
    };
    let name = &group[ID_PREFIX.len()..];
    check_target(function, next).map_err(|why| {
        invalid(format!(
            "the topic has the state of function {name}, and {why}"
        ))
    })
}

/// # Errors
/// A stateful function reads the topic or writes to it.
pub(super) fn check_may_add_partitions(image: &MetadataImage, topic: &str) -> Result<(), String> {
    let mut functions = image.stateful_functions();
    match functions.find(|(_, it)| [job_source(it), state_target(it)].contains(&Some(topic))) {
        Some((group, _)) => Err(format!(
            "topic {topic} cannot get more partitions, because the keys of the stateful function {} would lose their state: delete \
             that function first",
            &group[ID_PREFIX.len()..]
        )),
        None => Ok(()),
    }
}

/// Why a job or a waiting topic must not write to this topic, if there is a reason.
pub(super) fn objection_to_writer(image: &MetadataImage, topic: &str) -> Option<String> {
    let name = &image.state_owner(topic)?[ID_PREFIX.len()..];
    Some(format!(
        "topic {topic} has the state of function {name}, and only that function may write to it"
    ))
}
