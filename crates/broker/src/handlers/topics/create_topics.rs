//! CreateTopics: each topic is created completely or rejected; the response waits until it can be
//! used.

use std::sync::Arc;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_metadata::acl::ResourceType;
use ottla_metadata::config::{DescribedConfig, JOB_PRINCIPAL};
use ottla_metadata::operations::{
    CLONE_CONFIG, CloneSource, CreateTopicOutcome, CreateTopics, CreatedTopicDescription,
    CreationDefaults, ManualAssignment, MetadataError, TopicSpec,
};
use ottla_protocol::messages::create_topics_request::CreatableTopic;
use ottla_protocol::messages::create_topics_response::{
    CreatableTopicConfigs, CreatableTopicResult,
};
use ottla_protocol::messages::{CreateTopicsRequest, CreateTopicsResponse, StrBytes, TopicName};
use ottla_protocol::{ErrorCode, NodeId};
use tokio::time::timeout;

use crate::handlers::configs::restoring::check_restored_name;

use super::clone_ends::check_and_create;
use super::creation::{error_message, new_topic_id, request_timeout, wait_until_usable};
use super::mutation_quota::{self, LimitedChange, change_within_quota, quota_exceeded};

/// First version whose response has the number of partitions, the replication factor and the
/// configuration.
const FIRST_WITH_DETAILS: i16 = 5;
/// First version whose clients know THROTTLING_QUOTA_EXCEEDED.
const FIRST_WITH_STRICT_QUOTA: i16 = 6;
/// Value of a number that is not returned.
const NOT_RETURNED: i32 = -1;

pub(crate) fn handle(call: RequestContext<'_>, request: CreateTopicsRequest) -> Reply {
    let wait_max = request_timeout(request.timeout_ms);
    let validate_only = request.validate_only;
    let mut names = Vec::with_capacity(request.topics.len());
    let mut rejected = Vec::new();
    let mut topics = Vec::new();
    let (access, requested) =
        call.authorize_each(request.topics, |topic| may_create(call, &topic.name));
    for (topic, allowed) in requested {
        let source = if allowed {
            clone_source(call, &topic)
        } else {
            Err(call.denial(
                ErrorCode::TopicAuthorizationFailed,
                ResourceType::Topic,
                &topic.name,
            ))
        };
        let name = topic.name.clone();
        let spec = source.and_then(|it| with_job_principal(call, new_topic(call, topic, it)));
        match spec.and_then(|it| check_restored_name(call, &it).map(|()| it)) {
            Ok(topic) => {
                names.push(name);
                topics.push(topic);
            }
            Err(error) => rejected.push(failed(name, error)),
        }
    }
    let wait_max = match wait_max {
        Ok(wait_max) => wait_max,
        Err(code) => return access.now(all_failed(names, rejected, code)),
    };
    let detailed = call.version() >= FIRST_WITH_DETAILS;
    let response_details = ResponseDetails {
        details: detailed,
        hidden: names
            .iter()
            .filter(|name| detailed && !may_read(call, name))
            .cloned()
            .collect(),
    };
    let broker = Arc::clone(call.broker);
    let defaults = broker.dynamic_config.topic_defaults();
    let is_strict = call.version() >= FIRST_WITH_STRICT_QUOTA;
    let metadata = call.broker.metadata.for_request_within(wait_max);
    let quota = mutation_quota::ask(call, &metadata, is_strict, &|| {
        let image = call.metadata_image();
        let counts = topics.iter().map(|topic| {
            let is_new = image.topic(&topic.name).is_none();
            let count = if is_new {
                partition_count(topic, &defaults)
            } else {
                0
            };
            (&*topic.name, count)
        });
        mutation_quota::costs(counts)
    });
    let creation = change_within_quota(quota, topics, {
        let broker = Arc::clone(&broker);
        move |topics| {
            let request = CreateTopics {
                topics,
                validate_only,
                defaults,
            };
            check_and_create(broker, metadata, request)
        }
    });
    access.later(async move {
        let LimitedChange {
            outcomes,
            exceeding,
            throttle_ms,
        } = match timeout(wait_max, creation).await {
            Ok(changed) => changed,
            Err(_elapsed) => return all_failed(names, rejected, ErrorCode::RequestTimedOut),
        };
        let outcomes = match outcomes {
            Ok(outcomes) => outcomes,
            Err(code) => return all_failed(names, rejected, code),
        };
        let exceeding = exceeding.into_iter().map(|topic| {
            let name = StrBytes::from_string(topic.name);
            failed(name.into(), quota_exceeded())
        });
        rejected.extend(exceeding);
        if !validate_only {
            let created = outcomes
                .iter()
                .filter_map(|one| Some(one.result.as_ref().ok()?.id));
            wait_until_usable(&broker, &created.collect::<Vec<_>>()).await;
        }
        let results = outcomes
            .into_iter()
            .map(|outcome| response_details.result(&broker, outcome));
        CreateTopicsResponse::default()
            .with_throttle_time_ms(throttle_ms)
            .with_topics(results.chain(rejected).collect())
    })
}

fn partition_count(topic: &TopicSpec, defaults: &CreationDefaults) -> u32 {
    let assigned = u32::try_from(
        topic
            .clone_of
            .as_ref()
            .map_or(topic.assignments.len(), |it| it.end_offsets.len()),
    )
    .unwrap_or(u32::MAX);
    match topic.num_partitions {
        -1 if assigned > 0 => assigned,
        -1 => defaults.partitions.unsigned_abs(),
        count => u32::try_from(count).unwrap_or(0),
    }
}

fn may_create(call: RequestContext<'_>, name: &str) -> bool {
    call.is_authorized_by_any(&[
        (Operation::Create, AclResource::Cluster),
        (Operation::Create, AclResource::Topic(name)),
    ])
}

fn may_read(call: RequestContext<'_>, name: &str) -> bool {
    call.may(Operation::DescribeConfigs, AclResource::Topic(name))
}

/// A clone shows its owner the records and the settings of its source.
fn clone_source(
    call: RequestContext<'_>,
    topic: &CreatableTopic,
) -> Result<Option<CloneSource>, MetadataError> {
    let Some(config) = topic.configs.iter().rfind(|it| &*it.name == CLONE_CONFIG) else {
        return Ok(None);
    };
    let source = CloneSource::parse(config.value.as_deref().unwrap_or_default())?;
    let is_allowed = |operation| call.is_authorized(operation, AclResource::Topic(&source.topic));
    if !is_allowed(Operation::Read) || !is_allowed(Operation::DescribeConfigs) {
        return Err(MetadataError::new(
            ErrorCode::TopicAuthorizationFailed,
            "cloning a topic requires the READ and DESCRIBE_CONFIGS permissions on the source topic",
        ));
    }
    if let Some(full) = call
        .broker
        .clients
        .tenants
        .storage_rejection(&call.metadata_image(), &topic.name)
    {
        return Err(MetadataError::new(ErrorCode::PolicyViolation, full));
    }
    Ok(Some(source))
}

fn with_job_principal(
    call: RequestContext<'_>,
    mut topic: TopicSpec,
) -> Result<TopicSpec, MetadataError> {
    crate::handlers::configs::links::authorize_mirror(call, topic.configs.iter().map(|it| &it.0))?;
    let configs = topic
        .configs
        .iter()
        .filter_map(|(name, value)| Some((name.clone(), value.clone()?)));
    let claimed = call
        .job_client()
        .user_of_new_topic(&topic.name, configs.collect())?;
    topic.configs.retain(|it| it.0 != JOB_PRINCIPAL);
    topic
        .configs
        .extend(claimed.map(|it| (JOB_PRINCIPAL.to_owned(), Some(it))));
    Ok(topic)
}

fn new_topic(
    call: RequestContext<'_>,
    topic: CreatableTopic,
    clone_of: Option<CloneSource>,
) -> TopicSpec {
    let assignments = topic
        .assignments
        .into_iter()
        .map(|assignment| ManualAssignment {
            partition: assignment.partition_index,
            replicas: assignment
                .broker_ids
                .into_iter()
                .map(|id| NodeId(id.0))
                .collect(),
        });
    let configs = topic.configs.into_iter().map(|config| {
        (
            config.name.to_string(),
            config.value.map(|value| value.to_string()),
        )
    });
    TopicSpec {
        name: topic.name.to_string(),
        id: new_topic_id(call.broker),
        num_partitions: topic.num_partitions,
        replication_factor: topic.replication_factor,
        assignments: assignments.collect(),
        auto_replication_factor: false,
        configs: configs.filter(|it| it.0 != CLONE_CONFIG).collect(),
        clone_of,
    }
}

fn failed(name: TopicName, rejected: MetadataError) -> CreatableTopicResult {
    CreatableTopicResult::default()
        .with_name(name)
        .with_error_code(rejected.code.code())
        .with_error_message(error_message(rejected))
}

fn all_failed(
    names: Vec<TopicName>,
    rejected: Vec<CreatableTopicResult>,
    code: ErrorCode,
) -> CreateTopicsResponse {
    let results = names.into_iter();
    let results = results.map(|name| failed(name, MetadataError::from_code(code)));
    CreateTopicsResponse::default().with_topics(results.chain(rejected).collect())
}

/// Which details of created topics the response has.
struct ResponseDetails {
    details: bool,
    /// Topics whose configuration the client may not read.
    hidden: Vec<TopicName>,
}

impl ResponseDetails {
    fn result(&self, broker: &BrokerContext, outcome: CreateTopicOutcome) -> CreatableTopicResult {
        let name = TopicName::from(StrBytes::from_string(outcome.name));
        let topic = match outcome.result {
            Ok(topic) => topic,
            Err(rejected) => return failed(name, rejected),
        };
        let is_hidden = self.hidden.contains(&name);
        let result = CreatableTopicResult::default()
            .with_name(name)
            .with_topic_id(topic.id.0)
            .with_error_message(None);
        if !self.details {
            return result;
        }
        if is_hidden {
            return result
                .with_topic_config_error_code(ErrorCode::TopicAuthorizationFailed.code())
                .with_num_partitions(NOT_RETURNED)
                .with_replication_factor(-1)
                .with_configs(None);
        }
        with_details(broker, result, &topic)
    }
}

fn with_details(
    broker: &BrokerContext,
    result: CreatableTopicResult,
    topic: &CreatedTopicDescription,
) -> CreatableTopicResult {
    let defaults = broker.dynamic_config.topic_defaults();
    let entries = defaults.configs.describe_created(&topic.configs);
    result
        .with_num_partitions(topic.num_partitions)
        .with_replication_factor(topic.replication_factor)
        .with_configs(Some(entries.into_iter().map(config).collect()))
}

fn config(entry: DescribedConfig) -> CreatableTopicConfigs {
    CreatableTopicConfigs::default()
        .with_name(StrBytes::from_static_str(entry.name))
        .with_value(entry.value.map(StrBytes::from_string))
        .with_read_only(entry.read_only)
        .with_config_source(entry.source.code())
        .with_is_sensitive(entry.sensitive)
}
