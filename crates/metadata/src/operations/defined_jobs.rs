//! The rules for the configs of functions, push subscriptions and captures.

use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::job_definition::{
    CAPTURE_PREFIX, DEFAULT_FORMAT, FIXED_CONFIGS, FUNCTION_PREFIX, FUNCTION_TO, JobDefinition,
    MODULES_TOPIC, PUSH_CLIENT_SECRET, PUSH_HEADERS, PUSH_PREFIX, PUSH_PREVIOUS_SECRET,
    PUSH_SECRET, PUSH_TOKEN_URL, PUSH_URL, PartFormat, REDRIVE_SUFFIX, REDRIVE_TOPIC,
    TARGET_SCHEMAS, TEXT_BYTES_MAX, check_capture_name, check_job_name, defines_job, is_job_secret,
    job_source, job_targets, redrive_topic,
};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::{ID_PREFIX, PAUSED};

use super::forwarding::ForwardingPlan;
use super::function_state::objection_to_writer;
use super::{ConfigAlteration, MetadataError};
use crate::config::{BROKER_JOB_CONFIGS, JOB_PRINCIPAL, is_true};
use crate::image::{Configs, MetadataImage};
use crate::registry::{DEFAULT_CONTEXT, SubjectName};
use crate::topic_name::is_internal;

const JOBS_MAX: usize = 1000;

fn invalid(text: impl Into<String>) -> MetadataError {
    MetadataError::new(ErrorCode::InvalidConfig, text)
}

impl ConfigAlteration {
    /// Whether the request sets or removes a key for which `is_wanted` holds. A replacement concerns all keys.
    pub fn concerns(&self, is_wanted: impl Fn(&str) -> bool) -> bool {
        match self {
            ConfigAlteration::Replace(_) => true,
            ConfigAlteration::Update(changes) => changes.keys().any(|it| is_wanted(it)),
        }
    }
}

/// Checks what the next configs of a group say about a job, and completes them.
pub(super) fn settle_job(
    image: &MetadataImage,
    (group, change): (&str, &ConfigAlteration),
    (current, next): (&Configs, &mut Configs),
    plan: &mut ForwardingPlan<'_>,
) -> Result<(), MetadataError> {
    let Some(name) = group.strip_prefix(ID_PREFIX) else {
        let prefixes = [ID_PREFIX, FUNCTION_PREFIX, PUSH_PREFIX, CAPTURE_PREFIX];
        let misplaced = next
            .keys()
            .find(|key| prefixes.iter().any(|it| key.starts_with(it)));
        return misplaced.map_or(Ok(()), |key| {
            Err(invalid(format!(
                "{key} can be set only for the group of a job, whose ID begins with {ID_PREFIX}"
            )))
        });
    };
    // Whoever deletes a job cannot see its secrets.
    if job_source(current).is_some() && job_source(next).is_none() {
        next.retain(|key, _| !is_job_secret(key));
    }
    if JobDefinition::parse(next).map_err(invalid)?.is_none() {
        next.retain(|key, _| !BROKER_JOB_CONFIGS.contains(&key.as_str()));
        return Ok(());
    }
    if let Some(topic) = redrive_topic(next).filter(|it| redrive_topic(current) != Some(it)) {
        if !topic.ends_with(REDRIVE_SUFFIX) || job_source(next) == Some(topic) {
            return Err(invalid(format!(
                "{REDRIVE_TOPIC} must end with {REDRIVE_SUFFIX}, and must not be the source of the job"
            )));
        }
        plan.add_job(topic, job_targets(next))?;
    }
    if !change.concerns(defines_job) {
        return Ok(());
    }
    check_job_name(name).map_err(invalid)?;
    if JobKind::of_group(next) == Some(JobKind::Capture) {
        check_capture_name(name).map_err(invalid)?;
    }
    if let Some((key, _)) = next.iter().find(|it| it.1.len() > TEXT_BYTES_MAX) {
        return Err(invalid(format!(
            "{key} must not be longer than {TEXT_BYTES_MAX} bytes"
        )));
    } else if !next.contains_key(JOB_PRINCIPAL) {
        return Err(invalid("the job has no principal"));
    }
    let source = job_source(next).unwrap_or_default().to_owned();
    check_source(image, &source, current, next)?;
    check_targets(image, current, next)?;
    plan.add_job(&source, job_targets(next))?;
    settle_secrets(change, current, next)?;
    settle_schemas(image, &source, current, next);
    Ok(())
}

fn check_source(
    image: &MetadataImage,
    source: &str,
    current: &Configs,
    next: &Configs,
) -> Result<(), MetadataError> {
    if job_source(current).is_some() {
        let changed = FIXED_CONFIGS
            .into_iter()
            .find(|it| current.get(*it) != next.get(*it));
        changed.map_or(Ok(()), |key| {
            Err(invalid(format!(
                "{key} cannot be changed: delete the job, and create a new one"
            )))
        })
    } else if is_internal(source) {
        Err(invalid(format!(
            "a job cannot read the internal topic {source}"
        )))
    } else if image.topic(source).is_none() {
        Err(invalid(format!(
            "topic {source} does not exist: create it first"
        )))
    } else if image.defined_jobs().count() >= JOBS_MAX {
        Err(invalid(format!(
            "the limit of {JOBS_MAX} functions, push subscriptions and captures has been reached: delete one first"
        )))
    } else {
        Ok(())
    }
}

/// A target that was deleted does not prevent other changes.
fn check_targets(
    image: &MetadataImage,
    current: &Configs,
    next: &Configs,
) -> Result<(), MetadataError> {
    let before = Vec::from_iter(
        job_source(current)
            .into_iter()
            .flat_map(|_| job_targets(current)),
    );
    // A restore creates a paused function, whose target may have been deleted before the backup.
    let is_restored_function = job_source(current).is_none()
        && is_true(next.get(PAUSED))
        && JobKind::of_group(next) == Some(JobKind::Function);
    for target in job_targets(next).filter(|it| !before.contains(it)) {
        if let Some(text) = objection_to_writer(image, target) {
            return Err(invalid(text));
        }
        let why = match image.topic(target) {
            _ if is_internal(target) || target == MODULES_TOPIC => "it is an internal topic",
            None if is_restored_function => continue,
            None => "that topic does not exist: create it first",
            // If it is a mirror, the job stands by until the promotion.
            Some(_) => continue,
        };
        return Err(invalid(format!(
            "the job cannot write to {target}, because {why}"
        )));
    }
    Ok(())
}

fn settle_secrets(
    change: &ConfigAlteration,
    current: &Configs,
    next: &mut Configs,
) -> Result<(), MetadataError> {
    // Whoever can change a job must not be able to have its credentials sent elsewhere.
    if current.get(PUSH_URL) != next.get(PUSH_URL) && !change.concerns(|it| it == PUSH_HEADERS) {
        next.remove(PUSH_HEADERS);
    }
    let has_moved = [PUSH_URL, PUSH_TOKEN_URL]
        .iter()
        .any(|it| current.get(*it) != next.get(*it));
    if has_moved && !change.concerns(|it| it == PUSH_CLIENT_SECRET) {
        next.remove(PUSH_CLIENT_SECRET);
    }
    let replaced = current
        .get(PUSH_SECRET)
        .filter(|it| next.get(PUSH_SECRET).is_some_and(|new| new != *it));
    if let Some(secret) = replaced.filter(|_| !change.concerns(|it| it == PUSH_PREVIOUS_SECRET))
        && next
            .insert(PUSH_PREVIOUS_SECRET.to_owned(), secret.clone())
            .is_some()
    {
        return Err(invalid(
            "the last rotation of the secret is not finished, and the endpoint may still need the oldest secret: run \
                 `ottla push rotate-secret --finish` first",
        ));
    }
    Ok(())
}

/// The default format is chosen once, and the schemas of the targets at each change of the definition.
fn settle_schemas(image: &MetadataImage, source: &str, current: &Configs, next: &mut Configs) {
    let registry = image.registry();
    let latest = |subject: &str| {
        registry.latest(&registry.resolve_alias(SubjectName::parse(subject, DEFAULT_CONTEXT)))
    };
    let detected =
        latest(&format!("{source}-value")).map_or(PartFormat::Json, |_| PartFormat::Schema);
    let format = current
        .get(DEFAULT_FORMAT)
        .map_or(detected.name(), String::as_str);
    let targets = next
        .get(FUNCTION_TO)
        .into_iter()
        .flat_map(|it| it.split(','));
    let subjects =
        targets.flat_map(|topic| ["key", "value"].map(|part| format!("{}-{part}", topic.trim())));
    let is_capture = JobKind::of_group(next) == Some(JobKind::Capture);
    let subjects = subjects.chain(is_capture.then(|| format!("{source}-value")));
    let schemas =
        Vec::from_iter(subjects.filter_map(|it| Some(format!("{it}:{}", latest(&it)?.id))));
    next.insert(DEFAULT_FORMAT.to_owned(), format.to_owned());
    next.insert(TARGET_SCHEMAS.to_owned(), schemas.join(","));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operations::KeyChange;

    fn after(changes: &[(&str, Option<&str>)]) -> Vec<String> {
        let current = [
            (PUSH_URL, "a"),
            (PUSH_SECRET, "old"),
            (PUSH_HEADERS, "token"),
        ];
        let current = Configs::from(current.map(|it| (it.0.to_owned(), it.1.to_owned())));
        let change =
            |it: Option<&str>| it.map_or(KeyChange::Delete, |it| KeyChange::Set(it.to_owned()));
        let change = ConfigAlteration::Update(
            changes
                .iter()
                .map(|it| (it.0.to_owned(), change(it.1)))
                .collect(),
        );
        let mut next = change
            .applied_to(&current, crate::image::ResourceType::Group)
            .unwrap();
        settle_secrets(&change, &current, &mut next).unwrap();
        next.into_values().collect()
    }

    #[test]
    fn secret_headers_do_not_follow_to_another_url() {
        assert_eq!(after(&[(PUSH_URL, Some("a"))]), ["token", "old", "a"]);
        assert_eq!(after(&[(PUSH_URL, Some("b"))]), ["old", "b"]);
        assert_eq!(
            after(&[(PUSH_URL, Some("b")), (PUSH_HEADERS, Some("other"))]),
            ["other", "old", "b"]
        );
    }

    #[test]
    fn a_replaced_secret_keeps_signing_unless_the_request_removes_it() {
        assert_eq!(
            after(&[(PUSH_SECRET, Some("new"))]),
            ["token", "old", "new", "a"]
        );
        assert_eq!(
            after(&[(PUSH_SECRET, Some("new")), (PUSH_PREVIOUS_SECRET, None)]),
            ["token", "new", "a"]
        );
    }
}
