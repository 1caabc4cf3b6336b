//! Describing, pausing and resuming Ottla's jobs. All of it is done with topic configs and group configs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use ottla_protocol::jobs::{
    FORWARD_DEAD_TO, FORWARD_PREFIX, FORWARD_TO, JOB_CONFIGS, JobState, JobStatus, PAUSED,
    STATUS_PREFIX, forwarding_group, is_job_config,
};
use ottla_protocol::{ErrorCode, NodeId};
use tokio::time::timeout;

use super::{Admin, AlterConfigOp, ConfigEntry, ConfigOperation, ConfigResource, ConfigSource};
use crate::error::ClientError;

/// A leader that is down must not hide the other partitions.
const STATUS_WAIT_MAX: Duration = Duration::from_secs(3);
const TOPICS_AT_ONCE_MAX: usize = 500;

/// A topic that forwards its records.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct WaitingTopic {
    pub name: Arc<str>,
    /// The configs of its job that are set.
    pub configs: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct JobDescription {
    pub source: WaitingTopic,
    /// By partition.
    pub partitions: Vec<JobPartition>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct JobPartition {
    pub leader: Option<NodeId>,
    pub status: JobStatus,
}

impl WaitingTopic {
    fn with(name: &str, entries: Vec<ConfigEntry>) -> Option<WaitingTopic> {
        let own = entries
            .into_iter()
            .filter(|it| it.source == ConfigSource::Topic && is_job_config(&it.name));
        let configs = own
            .filter_map(|it| Some((it.name, it.value?.trim().to_owned())))
            .collect();
        Some(WaitingTopic {
            name: name.into(),
            configs,
        })
        .filter(|it| !it.target().is_empty())
    }

    pub fn job_name(&self) -> String {
        format!("{FORWARD_PREFIX}{}", self.name)
    }

    pub fn group(&self) -> String {
        forwarding_group(&self.name)
    }

    pub fn target(&self) -> &str {
        self.configs.get(FORWARD_TO).map_or("", String::as_str)
    }

    pub fn dead_letter_topic(&self) -> Option<&str> {
        self.configs
            .get(FORWARD_DEAD_TO)
            .map(String::as_str)
            .filter(|it| !it.is_empty())
    }
}

impl JobDescription {
    /// The state of the partition that needs the most attention.
    pub fn state(&self) -> JobState {
        self.statuses().map(|it| it.state).max().unwrap_or_default()
    }

    /// Why the first waiting partition waits.
    pub fn reason(&self) -> Option<&str> {
        self.statuses().find_map(|it| it.reason.as_deref())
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

    pub fn principal(&self) -> Option<&str> {
        self.statuses()
            .map(|it| it.principal.as_str())
            .find(|it| !it.is_empty())
    }

    fn statuses(&self) -> impl Iterator<Item = &JobStatus> {
        self.partitions.iter().map(|it| &it.status)
    }
}

impl Admin<'_> {
    /// Returns `None` if the topic does not forward its records.
    pub async fn waiting_topic(&self, name: &str) -> Result<Option<WaitingTopic>, ClientError> {
        // The request for configs would wait for a topic that does not exist.
        self.describe_topic(name).await?;
        let entries = self
            .describe_configs(&ConfigResource::Topic(name.to_owned()), false)
            .await?;
        Ok(WaitingTopic::with(name, entries))
    }

    /// Looks at all topics whose configs this user may describe.
    pub async fn waiting_topics(&self) -> Result<Vec<WaitingTopic>, ClientError> {
        let topics = self.list_topics().await?;
        let topics = topics.iter().filter(|it| !it.is_internal);
        let names = Vec::from_iter(topics.map(|it| &*it.name));
        let mut found = Vec::new();
        for some in names.chunks(TOPICS_AT_ONCE_MAX) {
            let described = self.describe_topic_configs(some, &JOB_CONFIGS).await?;
            found.extend(
                described
                    .into_iter()
                    .filter_map(|(name, entries)| WaitingTopic::with(&name, entries)),
            );
        }
        Ok(found)
    }

    /// Asks the leader of each partition what the job is doing there.
    pub async fn describe_job(&self, source: WaitingTopic) -> Result<JobDescription, ClientError> {
        let (topic, group) = (
            self.describe_topic(&source.name).await?,
            ConfigResource::Group(source.group()),
        );
        let leaders = BTreeSet::from_iter(topic.partitions.iter().filter_map(|it| it.leader));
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
        let partitions = topic.partitions.iter().enumerate().map(|(number, it)| {
            let status = match it.leader.map(|leader| (leader, statuses.get_mut(&leader))) {
                Some((_, Some(of_leader))) => of_leader.remove(&number).unwrap_or_default(),
                Some((leader, None)) => waiting(format!(
                    "broker {leader}, which leads {}-{number}, does not respond",
                    source.name
                )),
                None => waiting(format!("{}-{number} has no leader", source.name)),
            };
            JobPartition {
                leader: it.leader,
                status,
            }
        });
        Ok(JobDescription {
            partitions: partitions.collect(),
            source,
        })
    }

    /// The job of this topic notices the change shortly afterward.
    pub async fn set_job_paused(
        &self,
        topic: &str,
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
            &ConfigResource::Group(forwarding_group(topic)),
            &[change],
            validate_only,
        )
        .await
    }
}

fn statuses_in(entries: Vec<ConfigEntry>) -> BTreeMap<usize, JobStatus> {
    let status = |it: ConfigEntry| {
        Some((
            it.name.strip_prefix(STATUS_PREFIX)?.parse().ok()?,
            serde_json::from_str(&it.value?).ok()?,
        ))
    };
    entries.into_iter().filter_map(status).collect()
}
