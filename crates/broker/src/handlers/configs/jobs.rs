//! What changing and describing configs has to do with jobs.

use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::jobs::{JobPrincipal, JobResource, job_configs, secret_fingerprint};
use ottla_metadata::config::{ConfigType, ConfigValueSource, JOB_PRINCIPAL};
use ottla_metadata::image::Configs;
use ottla_metadata::operations::{ConfigAlteration, MetadataError};
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::function_state::{state_retention_ms, state_target};
use ottla_protocol::extensions::job_definition::{
    DEFAULT_FORMAT, PUSH_SECRET_FINGERPRINT, TABLE_VIEW, TARGET_SCHEMAS, TEXT_BYTES_MAX,
    WORKER_LOG, defines_job, job_source, keeps_job_user, redrive_topic,
};
use ottla_protocol::extensions::jobs::{
    ID_PREFIX, JobState, STANDS_BY, STATUS_PREFIX, forwarded_topic,
};
use ottla_protocol::messages::StrBytes;
use ottla_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;

use super::entries::ConfigEntries;
use super::resource::ConfigFailure;

/// Checks a change of a topic's configs, and adds the user of its job.
pub(super) fn settle_topic(
    call: RequestContext<'_>,
    topic: &str,
    change: &mut ConfigAlteration,
) -> Result<(), MetadataError> {
    let image = call.metadata_image();
    let current = image
        .topic(topic)
        .map(|it| it.configs.clone())
        .unwrap_or_default();
    let client = call.job_client();
    client
        .settle(JobResource::Topic(topic), &current, change)
        .map(drop)
}

/// The same for a group. Returns the next configs of its job if the change concerns the definition.
pub(super) fn settle_group(
    call: RequestContext<'_>,
    group: &str,
    change: &mut ConfigAlteration,
) -> Result<Option<Configs>, MetadataError> {
    let current = job_configs(&call.metadata_image(), group)
        .cloned()
        .unwrap_or_default();
    let next = call
        .job_client()
        .settle(JobResource::Group(group), &current, change)?;
    if !group.starts_with(ID_PREFIX) || !change.concerns(|it| defines_job(it) || keeps_job_user(it))
    {
        return Ok(None);
    }
    if let Some(topic) = redrive_topic(&next).filter(|it| redrive_topic(&current) != Some(it))
        && !call.is_authorized(Operation::Read, AclResource::Topic(topic))
    {
        let text =
            format!("a job can be made to read topic {topic} only with the READ permission on it");
        return Err(MetadataError::new(
            ErrorCode::TopicAuthorizationFailed,
            text,
        ));
    }
    let is_new = state_target(&current).is_none();
    if let Some(topic) = state_target(&next)
        .filter(|_| is_new || state_retention_ms(&current) != state_retention_ms(&next))
        && !call.is_authorized(Operation::AlterConfigs, AclResource::Topic(topic))
    {
        let text = format!(
            "a stateful function excludes the other writers of its target and sets its retention, which needs the ALTER_CONFIGS \
             permission on topic {topic}"
        );
        return Err(MetadataError::new(
            ErrorCode::TopicAuthorizationFailed,
            text,
        ));
    }
    Ok(job_source(&next).is_some().then_some(next))
}

/// The status of a job in the partitions that this broker leads, and what the controller has chosen for it. It is empty for
/// other groups.
pub(super) fn status_entries(
    call: RequestContext<'_>,
    group: &str,
    configs: &Configs,
) -> ConfigEntries {
    let may_read =
        job_source(configs).is_some_and(|it| call.may(Operation::Read, AclResource::Topic(it)));
    let chosen = [DEFAULT_FORMAT, TARGET_SCHEMAS].into_iter();
    let chosen =
        chosen.filter_map(|name| Some(read_only(name.to_owned(), configs.get(name)?.clone())));
    // Links and backups give the copy of a job the same user, and links compare the secrets.
    let image = call.metadata_image();
    let waiting = forwarded_topic(group).and_then(|it| image.topic(it));
    let principal = match waiting {
        Some(topic) => (topic.configs.get(JOB_PRINCIPAL))
            .and_then(|it| Some(JobPrincipal::of_topic(it, &topic.configs)?.encode())),
        None => configs.get(JOB_PRINCIPAL).cloned(),
    };
    let for_links = [
        (JOB_PRINCIPAL, principal),
        (PUSH_SECRET_FINGERPRINT, secret_fingerprint(configs)),
    ];
    let for_links = for_links
        .into_iter()
        .filter_map(|(name, value)| Some(read_only(name.to_owned(), value?)));
    let holder = image.link_holding_job(group);
    let statuses = call.broker.statuses.jobs.statuses.lock();
    let of_group = statuses.range((group.to_owned(), i32::MIN)..=(group.to_owned(), i32::MAX));
    let entries = of_group.map(|((_, partition), status)| {
        let mut status = status.current();
        if let Some(link) = holder.filter(|_| status.state == JobState::Paused) {
            status.reason = Some(format!(
                "{STANDS_BY} the mirrors of link {link} are promoted"
            ));
        }
        if let (Some(reason), Some(detail)) = (
            &mut status.reason,
            status.detail.as_ref().filter(|_| may_read),
        ) {
            *reason = format!("{reason}. The error is: {detail}");
        }
        read_only(
            format!("{STATUS_PREFIX}{partition}"),
            serde_json::to_string(&status).unwrap_or_default(),
        )
    });
    chosen.chain(for_links).chain(entries).collect()
}

/// Checks the READ permission on the topic of a job. Returns false if the group is not a job.
fn authorize_reader(
    call: RequestContext<'_>,
    group: &str,
    what: &str,
) -> Result<bool, ConfigFailure> {
    let image = call.metadata_image();
    let Some(source) = job_configs(&image, group).and_then(job_source) else {
        return Ok(false);
    };
    if !call.is_authorized(Operation::Read, AclResource::Topic(source)) {
        let text = format!("{what} requires the READ permission on topic {source}");
        return Err(ConfigFailure::with_message(
            ErrorCode::TopicAuthorizationFailed,
            text,
        ));
    }
    Ok(true)
}

/// The output of a function's workers on this broker. It can quote the records of the source.
pub(super) fn log_entry(
    call: RequestContext<'_>,
    group: &str,
) -> Result<ConfigEntries, ConfigFailure> {
    if !authorize_reader(call, group, "the output of a function")? {
        return Ok(Vec::new());
    }
    let log = Vec::from(
        call.broker
            .statuses
            .jobs
            .worker_logs
            .lock()
            .get(group)
            .cloned()
            .unwrap_or_default(),
    );
    let log = String::from_utf8_lossy(&log);
    let start = log.ceil_char_boundary(log.len().saturating_sub(TEXT_BYTES_MAX));
    Ok(vec![read_only(
        WORKER_LOG.to_owned(),
        log[start..].to_owned(),
    )])
}

/// What a writer on this broker has last seen of the columns of a capture.
pub(super) fn view_entry(
    call: RequestContext<'_>,
    group: &str,
) -> Result<ConfigEntries, ConfigFailure> {
    if !authorize_reader(call, group, "the view of a capture")? {
        return Ok(Vec::new());
    }
    let statuses = call.broker.statuses.jobs.statuses.lock();
    let of_group = statuses.range((group.to_owned(), i32::MIN)..=(group.to_owned(), i32::MAX));
    let newest = of_group
        .filter_map(|it| it.1.status.table.as_ref())
        .max_by_key(|it| it.committed_ms);
    let view = newest.and_then(|it| it.view.as_deref());
    Ok(Vec::from_iter(
        view.map(|it| read_only(TABLE_VIEW.to_owned(), it.to_owned())),
    ))
}

pub(super) fn read_only(name: String, value: String) -> DescribeConfigsResourceResult {
    DescribeConfigsResourceResult::default()
        .with_name(StrBytes::from_string(name))
        .with_value(Some(StrBytes::from_string(value)))
        .with_read_only(true)
        .with_config_source(ConfigValueSource::Default.code())
        .with_config_type(ConfigType::String.code())
        .with_documentation(None)
}
