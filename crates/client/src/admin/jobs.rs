//! Describing, pausing and resuming Ottla's jobs. All of it is done with topic configs and group configs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use ottla_protocol::extensions::function_state::state_target;
use ottla_protocol::extensions::job_definition::{
    DEAD_LETTER_TOPIC, FUNCTION_TO, PUSH_URL, TABLE_VIEW, WORKER_LOG, capture_writers,
    is_job_secret, job_source, redrive_topic,
};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::{
    FORWARD_DEAD_TO, FORWARD_PREFIX, FORWARD_TO, ID_PREFIX, JOB_CONFIGS, JOB_PRINCIPAL, JobState,
    JobStatus, PAUSED, STATUS_PREFIX, TableStatus, redrive_number,
};
use ottla_protocol::{ErrorCode, NodeId};
use tokio::time::timeout;

use super::{Admin, AlterConfigOp, ConfigEntry, ConfigOperation, ConfigResource, ConfigSource};
use crate::error::ClientError;
use crate::partition::TopicPartition;

/// A leader that is down must not hide the other partitions.
const STATUS_WAIT_MAX: Duration = Duration::from_secs(3);
const TOPICS_AT_ONCE_MAX: usize = 500;

/// A job as its configs define it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Job {
    pub name: String,
    pub kind: JobKind,
    /// The topic that it reads.
    pub topic: Arc<str>,
    /// The configs that are set: on the topic for forwarding, and otherwise on the group. Secrets are left out.
    pub configs: BTreeMap<String, String>,
    /// The topic from which it reads redriven dead letters, once there has been a redrive.
    pub redrive_topic: Option<String>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct JobDescription {
    pub job: Job,
    /// By partition. A capture has one for each writer, which runs on the leader of the partition with its number.
    pub partitions: Vec<JobPartition>,
    /// By partition of the redrive topic.
    pub redrives: Vec<JobPartition>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct JobPartition {
    pub leader: Option<NodeId>,
    pub status: JobStatus,
}

impl Job {
    /// Returns `None` if a topic with these configs does not forward its records.
    pub fn of_topic(topic: &str, configs: &BTreeMap<String, String>) -> Option<Job> {
        let own = configs
            .iter()
            .filter(|it| JOB_CONFIGS.contains(&it.0.as_str()));
        let job = Job {
            name: format!("{FORWARD_PREFIX}{topic}"),
            kind: JobKind::Forward,
            redrive_topic: None,
            topic: topic.into(),
            configs: own
                .map(|(name, value)| (name.clone(), value.trim().to_owned()))
                .collect(),
        };
        Some(job).filter(|it| !it.target().is_empty())
    }

    /// Returns `None` if a group with these configs is not a function, a push subscription or a capture.
    pub fn of_group(group: &str, configs: &BTreeMap<String, String>) -> Option<Job> {
        let own = configs
            .iter()
            .filter(|it| !it.0.starts_with(ID_PREFIX) && !is_job_secret(it.0));
        Some(Job {
            name: group.strip_prefix(ID_PREFIX)?.to_owned(),
            kind: JobKind::of_group(configs)?,
            redrive_topic: redrive_topic(configs).map(str::to_owned),
            topic: job_source(configs)?.into(),
            configs: own
                .map(|(name, value)| (name.clone(), value.clone()))
                .collect(),
        })
    }

    pub fn group(&self) -> String {
        format!("{ID_PREFIX}{}", self.name)
    }

    /// A topic, a list of topics, or a URL. It is empty for a capture, whose table is where the brokers put it.
    pub fn target(&self) -> &str {
        let name = match self.kind {
            JobKind::Forward => FORWARD_TO,
            JobKind::Function => FUNCTION_TO,
            JobKind::Push => PUSH_URL,
            JobKind::Capture => return "",
        };
        self.configs.get(name).map_or("", |it| it.trim())
    }

    pub fn target_topics(&self) -> impl Iterator<Item = &str> {
        self.target()
            .split(',')
            .map(str::trim)
            .filter(|_| matches!(self.kind, JobKind::Forward | JobKind::Function))
    }

    /// Whether it is a function whose target is its state.
    pub fn is_stateful(&self) -> bool {
        state_target(&self.configs).is_some()
    }

    pub fn dead_letter_topic(&self) -> Option<&str> {
        let name = if self.kind == JobKind::Forward {
            FORWARD_DEAD_TO
        } else {
            DEAD_LETTER_TOPIC
        };
        self.configs
            .get(name)
            .map(|it| it.trim())
            .filter(|it| !it.is_empty())
    }

    /// Its targets and its dead-letter topic.
    pub fn written_topics(&self) -> impl Iterator<Item = &str> {
        self.target_topics().chain(self.dead_letter_topic())
    }
}

fn values_of(entries: Vec<ConfigEntry>, source: ConfigSource) -> BTreeMap<String, String> {
    let own = entries.into_iter().filter(|it| it.source == source);
    own.filter_map(|it| Some((it.name, it.value?))).collect()
}

impl JobDescription {
    /// The state of the partition that needs the most attention.
    pub fn state(&self) -> JobState {
        self.statuses()
            .map(|it| it.state)
            .max()
            .unwrap_or(JobState::Waiting)
    }

    /// Why the first waiting partition waits.
    pub fn reason(&self) -> Option<&str> {
        let of_job = self
            .partitions
            .is_empty()
            .then_some("its topic has been deleted: create the topic again, or delete the job");
        self.statuses()
            .find_map(|it| it.reason.as_deref())
            .or(self.missed())
            .or(of_job)
    }

    /// What the job has missed, if it has stopped because retention or compaction no longer waits for it.
    pub fn missed(&self) -> Option<&str> {
        self.statuses().find_map(|it| it.missed.as_deref())
    }

    /// The size of the records that retention and compaction leave alone for the job.
    pub fn held_bytes(&self) -> u64 {
        self.statuses().map(|it| it.held_bytes).sum()
    }

    /// Returns `None` if the number is unknown for a partition.
    pub fn pending_records(&self) -> Option<u64> {
        self.statuses().try_fold(0_u64, |sum, it| {
            Some(sum.saturating_add(it.pending_records?))
        })
    }

    pub fn next_due_ms(&self) -> Option<i64> {
        self.statuses().filter_map(|it| it.next_due_ms).min()
    }

    /// The newest that a writer of a capture has seen of its table. Only writer 0 knows of a failed maintenance, so that
    /// comes first.
    pub fn table(&self) -> Option<&TableStatus> {
        self.statuses()
            .filter_map(|it| it.table.as_ref())
            .max_by_key(|it| (it.maintenance_error.is_some(), it.committed_ms))
    }

    /// Like [`Job::target`], but for a capture, it is the location of the table.
    pub fn target(&self) -> &str {
        self.table().map_or(self.job.target(), |it| &it.location)
    }

    pub fn principal(&self) -> Option<&str> {
        self.statuses()
            .map(|it| it.principal.as_str())
            .find(|it| !it.is_empty())
    }

    /// Those of the source's partitions, and then those of the redrive topic.
    pub fn statuses(&self) -> impl Iterator<Item = &JobStatus> {
        self.partitions
            .iter()
            .chain(&self.redrives)
            .map(|it| &it.status)
    }
}

impl Admin<'_> {
    /// Returns `None` if the topic does not forward its records.
    pub async fn waiting_topic(&self, name: &str) -> Result<Option<Job>, ClientError> {
        // The request for configs would wait for a topic that does not exist.
        self.describe_topic(name).await?;
        let entries = self
            .describe_configs(&ConfigResource::Topic(name.to_owned()), false)
            .await?;
        Ok(Job::of_topic(
            name,
            &values_of(entries, ConfigSource::Topic),
        ))
    }

    /// Returns `None` if there is no job with this name.
    pub async fn job(&self, name: &str) -> Result<Option<Job>, ClientError> {
        if let Some(topic) = name.strip_prefix(FORWARD_PREFIX) {
            let is_missing = |it| {
                matches!(
                    it,
                    ErrorCode::UnknownTopicOrPartition | ErrorCode::InvalidTopicException
                )
            };
            return match self.waiting_topic(topic).await {
                Err(error) if error.code().is_some_and(is_missing) => Ok(None),
                found => found,
            };
        }
        let group = format!("{ID_PREFIX}{name}");
        let entries = self
            .describe_configs(&ConfigResource::Group(group.clone()), false)
            .await?;
        Ok(Job::of_group(
            &group,
            &values_of(entries, ConfigSource::Group),
        ))
    }

    /// All jobs whose configs this user may describe, by name.
    pub async fn jobs(&self) -> Result<Vec<Job>, ClientError> {
        let mut groups = match self.list_config_resources().await {
            Ok(resources) => resources,
            // This list needs no permission on the cluster, but lacks a job that has no offsets yet.
            Err(_) => Vec::from_iter(
                self.list_groups(&[])
                    .await?
                    .into_iter()
                    .map(|it| ConfigResource::Group(it.id)),
            ),
        };
        groups.retain(|it| matches!(it, ConfigResource::Group(id) if id.starts_with(ID_PREFIX)));
        let mut jobs = self.waiting_topics().await?;
        let add = |group: &ConfigResource, entries: Result<_, _>| {
            if let (ConfigResource::Group(id), Ok(entries)) = (group, entries) {
                jobs.extend(Job::of_group(id, &values_of(entries, ConfigSource::Group)));
            }
        };
        self.describe_each_configs(&groups, add).await;
        jobs.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(jobs)
    }

    /// The user of the job with this group, as a value for [`JOB_PRINCIPAL`]. Returns `None` if the cluster does not tell it to
    /// this client.
    pub async fn job_user(&self, group: &str) -> Result<Option<String>, ClientError> {
        let group = ConfigResource::Group(group.to_owned());
        match self
            .describe_named_configs(None, &group, Some(JOB_PRINCIPAL), false)
            .await
        {
            Err(error) if error.code() == Some(ErrorCode::GroupAuthorizationFailed) => Ok(None),
            entries => Ok(entries?.into_iter().find_map(|it| it.value)),
        }
    }

    /// The recent output of a function's worker on one broker.
    pub async fn worker_log(&self, job: &Job, broker: NodeId) -> Result<String, ClientError> {
        let group = ConfigResource::Group(job.group());
        let entries = self
            .describe_named_configs(Some(broker), &group, Some(WORKER_LOG), false)
            .await?;
        Ok(entries
            .into_iter()
            .find_map(|it| it.value)
            .unwrap_or_default())
    }

    /// The columns for the view of a capture, as the writers on one broker have last seen them.
    pub async fn table_view(
        &self,
        job: &Job,
        broker: NodeId,
    ) -> Result<Option<String>, ClientError> {
        let group = ConfigResource::Group(job.group());
        let entries = self
            .describe_named_configs(Some(broker), &group, Some(TABLE_VIEW), false)
            .await?;
        Ok(entries.into_iter().find_map(|it| it.value))
    }

    /// The jobs that forward records. It looks at all topics whose configs this user may describe.
    pub async fn waiting_topics(&self) -> Result<Vec<Job>, ClientError> {
        let topics = self.list_topics().await?;
        let topics = topics.iter().filter(|it| !it.is_internal);
        let names = Vec::from_iter(topics.map(|it| &*it.name));
        let mut found = Vec::new();
        for some in names.chunks(TOPICS_AT_ONCE_MAX) {
            let described = self.describe_topic_configs(some, &JOB_CONFIGS).await?;
            found.extend(described.into_iter().filter_map(|(name, entries)| {
                Job::of_topic(&name, &values_of(entries, ConfigSource::Topic))
            }));
        }
        Ok(found)
    }

    /// Asks the leader of each partition what the job is doing there.
    pub async fn describe_job(&self, job: Job) -> Result<JobDescription, ClientError> {
        let partitions = self.job_partitions(&job, &job.topic, |it| it).await?;
        let redrives = match job
            .redrive_topic
            .as_deref()
            .filter(|_| !partitions.is_empty())
        {
            // A user who may describe the job need not have a permission on this topic.
            Some(topic) => self
                .job_partitions(&job, topic, redrive_number)
                .await
                .unwrap_or_default(),
            None => Vec::new(),
        };
        Ok(JobDescription {
            job,
            partitions,
            redrives,
        })
    }

    /// `status_number` gives the number under which the status of a partition is described.
    async fn job_partitions(
        &self,
        job: &Job,
        name: &str,
        status_number: fn(i32) -> i32,
    ) -> Result<Vec<JobPartition>, ClientError> {
        let group = ConfigResource::Group(job.group());
        let topic = match self.describe_topic(name).await {
            // A function or a push subscription outlasts its topic.
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                return Ok(Vec::new());
            }
            topic => topic?,
        };
        let count = if job.kind == JobKind::Capture {
            capture_writers(&job.configs)
        } else {
            usize::MAX
        };
        let led = &topic.partitions[..topic.partitions.len().min(count)];
        let leaders = BTreeSet::from_iter(led.iter().filter_map(|it| it.leader));
        let asked = leaders.iter().map(|it| {
            timeout(
                STATUS_WAIT_MAX,
                self.describe_configs_on(Some(*it), &group, false),
            )
        });
        let mut statuses = BTreeMap::new();
        for (leader, response) in leaders.iter().zip(join_all(Vec::from_iter(asked)).await) {
            match response {
                Ok(Ok(entries)) => _ = statuses.insert(*leader, statuses_in(entries)),
                Ok(Err(error)) if error.code() == Some(ErrorCode::GroupAuthorizationFailed) => {
                    return Err(error);
                }
                Ok(Err(_)) | Err(_) => {}
            }
        }
        let waiting = |reason| JobStatus {
            state: JobState::Waiting,
            reason: Some(reason),
            ..JobStatus::default()
        };
        let partitions = (0..).zip(led).map(|(number, it)| {
            let status = match it.leader.map(|leader| (leader, statuses.get_mut(&leader))) {
                Some((_, Some(of_leader))) => {
                    of_leader.remove(&status_number(number)).unwrap_or_default()
                }
                Some((leader, None)) => waiting(format!(
                    "broker {leader}, which leads {name}-{number}, does not respond"
                )),
                None => waiting(format!("{name}-{number} has no leader")),
            };
            JobPartition {
                leader: it.leader,
                status,
            }
        });
        let mut partitions = Vec::from_iter(partitions);
        if job.kind == JobKind::Push {
            let offsets = timeout(STATUS_WAIT_MAX, self.share_offsets(&job.group())).await;
            let offsets = offsets.ok().and_then(Result::ok).unwrap_or_default();
            for (number, partition) in (0..).zip(&mut partitions) {
                let offset = offsets.get(&TopicPartition::new(name, number));
                partition.status.pending_records = offset.and_then(|it| it.lag?.try_into().ok());
            }
        }
        Ok(partitions)
    }

    /// The job notices the change shortly afterward.
    pub async fn set_job_paused(
        &self,
        group: &str,
        is_paused: bool,
        validate_only: bool,
    ) -> Result<(), ClientError> {
        let operation = if is_paused {
            ConfigOperation::Set("true".to_owned())
        } else {
            ConfigOperation::Unset
        };
        let change = AlterConfigOp {
            name: PAUSED.to_owned(),
            operation,
        };
        self.alter_configs(
            &ConfigResource::Group(group.to_owned()),
            &[change],
            validate_only,
        )
        .await
    }
}

fn statuses_in(entries: Vec<ConfigEntry>) -> BTreeMap<i32, JobStatus> {
    let status = |it: ConfigEntry| {
        Some((
            it.name.strip_prefix(STATUS_PREFIX)?.parse().ok()?,
            serde_json::from_str(&it.value?).ok()?,
        ))
    };
    entries.into_iter().filter_map(status).collect()
}
