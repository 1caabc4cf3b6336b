//! Pausing a job, resuming it and letting it skip records. Each returns when the leaders have carried out the change.

use std::time::Duration;

use futures::StreamExt;
use ottla_protocol::Offset;
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::{ID_PREFIX, JobState, MISSED, SKIP};
use tokio::time::{Instant, sleep};

use super::{
    Admin, AlterConfigOp, ConfigOperation, ConfigResource, Job, JobDescription, JobPartition,
};
use crate::error::ClientError;
use crate::limits::GROUPS_IN_FLIGHT_MAX;
use crate::text::escape::escaped;
use crate::text::quantities::counted;

/// Longer than a transaction of a job can stay open.
const WAIT_MAX: Duration = Duration::from_secs(30);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// So many fit into the value of a config.
const SKIPS_KEPT_MAX: usize = 1000;

#[derive(Debug, thiserror::Error)]
pub enum JobChangeError {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(
        "the change is stored, but the job has not yet {done} in partition {partition}: {reason}"
    )]
    Late {
        done: &'static str,
        partition: i32,
        reason: String,
    },
    #[error("job {job} is not waiting at {partition}:{offset}: see `ottla job describe {job}`")]
    NotWaitingAt {
        job: String,
        partition: i32,
        offset: Offset,
    },
    #[error("job {0} is not waiting at a rejected record, so there is nothing to skip")]
    NothingToSkip(String),
    #[error(
        "this group holds the position of job {0}, which would start again without it: use `ottla job delete {0}` instead"
    )]
    GroupOfJob(String),
}

/// What a job would continue without.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum JobSkip {
    /// The records that were deleted before it had read them.
    Missed,
    Records(Vec<(i32, Offset)>),
}

impl JobSkip {
    /// Without `wanted` records, it is all that holds up the job.
    pub fn plan(job: &JobDescription, wanted: &[(i32, Offset)]) -> Result<JobSkip, JobChangeError> {
        if job.missed().is_some() && wanted.is_empty() {
            return Ok(JobSkip::Missed);
        }
        let rejected = (0..)
            .zip(&job.partitions)
            .filter_map(|(number, it)| Some((number, it.status.rejected_offset?)));
        let (mut chosen, job) = (Vec::from_iter(rejected), job.job.name.clone());
        if let Some(&(partition, offset)) = wanted.iter().find(|it| !chosen.contains(it)) {
            return Err(JobChangeError::NotWaitingAt {
                job,
                partition,
                offset,
            });
        }
        chosen.retain(|it| wanted.is_empty() || wanted.contains(it));
        if chosen.is_empty() {
            Err(JobChangeError::NothingToSkip(job))
        } else {
            Ok(JobSkip::Records(chosen))
        }
    }

    /// For example `the record at 2:1700 of orders`.
    pub fn describe(&self, job: &Job) -> String {
        match self {
            JobSkip::Missed => "the records that it has missed".to_owned(),
            JobSkip::Records(records) => {
                let noun = if records.len() == 1 {
                    "record"
                } else {
                    "records"
                };
                format!("the {noun} at {} of {}", list_of(records), job.topic)
            }
        }
    }
}

fn list_of(records: &[(i32, Offset)]) -> String {
    Vec::from_iter(
        records
            .iter()
            .map(|(partition, offset)| format!("{partition}:{offset}")),
    )
    .join(",")
}

/// For example `3 pending records`.
pub fn pending_text(count: Option<u64>) -> String {
    count.map_or("an unknown number of pending records".to_owned(), |it| {
        counted(it, "pending record")
    })
}

impl Admin<'_> {
    pub async fn describe_jobs(&self, jobs: Vec<Job>) -> Vec<Result<JobDescription, ClientError>> {
        let described = Vec::from_iter(jobs.into_iter().map(|it| self.describe_job(it)));
        futures::stream::iter(described)
            .buffered(GROUPS_IN_FLIGHT_MAX)
            .collect()
            .await
    }

    /// Says which of these jobs lose records or stop if the topics are deleted.
    pub async fn deletion_warnings(&self, jobs: Vec<Job>, topics: &[&str]) -> Vec<String> {
        let mut warnings = Vec::new();
        for job in jobs {
            let (name, topic, target) =
                (job.name.clone(), job.topic.clone(), escaped(job.target()));
            if topics.contains(&&*topic) {
                let is_forwarding = job.kind == JobKind::Forward;
                let count = self
                    .describe_job(job)
                    .await
                    .ok()
                    .and_then(|it| it.pending_records());
                let pending = pending_text(count);
                if !is_forwarding {
                    warnings.push(format!("job {name} reads {topic} and has {pending}; it will wait until that topic exists again"));
                } else if count != Some(0) {
                    warnings.push(format!(
                        "{topic} has {pending} that will not be forwarded to {target}"
                    ));
                }
            } else if let Some(needed) = job.written_topics().find(|it| topics.contains(it)) {
                let needed = escaped(needed);
                warnings.push(if job.is_stateful() {
                    format!("{needed} has the state of function {name}, which will wait until it is rebuilt or restored")
                } else {
                    format!("job {name} writes to {needed}, and will wait until that topic exists again")
                });
            }
        }
        warnings
    }

    /// Fails for the group of a job, which is deleted only with its job. A job that the user may not see is not found.
    pub async fn check_is_not_of_job(&self, group: &str) -> Result<(), JobChangeError> {
        match group.strip_prefix(ID_PREFIX) {
            Some(name) if matches!(self.job(name).await, Ok(Some(_))) => {
                Err(JobChangeError::GroupOfJob(escaped(name)))
            }
            _ => Ok(()),
        }
    }

    /// Returns when no transaction of the job is open.
    pub async fn pause_job(&self, job: Job) -> Result<JobDescription, JobChangeError> {
        self.set_job_paused(&job.group(), true, false).await?;
        self.wait_for_job(job, "paused", |_, it| it.status.state == JobState::Paused)
            .await
    }

    /// It also makes a function or a push subscription try a failed record again.
    pub async fn resume_job(&self, job: JobDescription) -> Result<JobDescription, JobChangeError> {
        // Any change of its configs makes such a job try again, and ends a streak of dead letters.
        if job.is_held_up() {
            self.pause_job(job.job.clone()).await?;
        }
        self.set_job_paused(&job.job.group(), false, false).await?;
        self.wait_for_job(job.job, "resumed", |_, it| {
            it.status.state != JobState::Paused
        })
        .await
    }

    pub async fn skip_in_job(
        &self,
        job: JobDescription,
        skip: &JobSkip,
    ) -> Result<JobDescription, JobChangeError> {
        let group = ConfigResource::Group(job.job.group());
        let change = |name: &str, operation| {
            [AlterConfigOp {
                name: name.to_owned(),
                operation,
            }]
        };
        let JobSkip::Records(records) = skip else {
            self.alter_configs(&group, &change(MISSED, ConfigOperation::Unset), false)
                .await?;
            let missed = job.missed().map(str::to_owned);
            return self
                .wait_for_job(job.job, "continued", |_, it| it.status.missed != missed)
                .await;
        };
        // A stateful function remembers its newest skips for a rebuild.
        let is_stateful = job.job.is_stateful();
        let configs = self.describe_configs(&group, false).await?;
        let earlier = configs.iter().filter(|it| is_stateful && it.name == SKIP);
        let earlier = earlier.flat_map(|it| it.value.as_deref().unwrap_or_default().rsplit(','));
        let earlier = earlier.filter(|it| !it.is_empty());
        let mut items = Vec::from_iter(earlier.take(SKIPS_KEPT_MAX).map(str::to_owned));
        items.reverse();
        items.push(list_of(records));
        let set = change(SKIP, ConfigOperation::Set(items.join(",")));
        self.alter_configs(&group, &set, false).await?;
        let has_passed = |number, it: &JobPartition| {
            it.status
                .rejected_offset
                .is_none_or(|offset| !records.contains(&(number, offset)))
        };
        let job = self
            .wait_for_job(job.job, "skipped the record", has_passed)
            .await?;
        // The skip must not apply again, for example after the job's offsets have been reset.
        if !is_stateful {
            self.alter_configs(&group, &change(SKIP, ConfigOperation::Unset), false)
                .await?;
        }
        Ok(job)
    }

    /// Waits until the leader of each partition has carried out a change.
    async fn wait_for_job(
        &self,
        job: Job,
        done: &'static str,
        is_done: impl Fn(i32, &JobPartition) -> bool,
    ) -> Result<JobDescription, JobChangeError> {
        let deadline = Instant::now() + WAIT_MAX;
        loop {
            let job = self.describe_job(job.clone()).await?;
            let Some((partition, late)) = (0..)
                .zip(job.partitions.iter().chain(&job.redrives))
                // A job that stands by carries out the change after the promotion.
                .find(|(number, it)| !is_done(*number, it) && !it.status.stands_by())
            else {
                return Ok(job);
            };
            if Instant::now() >= deadline {
                let reason = escaped(
                    late.status
                        .reason
                        .as_deref()
                        .unwrap_or("check `ottla cluster health`"),
                );
                return Err(JobChangeError::Late {
                    done,
                    partition,
                    reason,
                });
            }
            sleep(CHECK_INTERVAL).await;
        }
    }
}

impl JobDescription {
    /// Whether it waits at a record that it tries again when it is resumed.
    pub fn is_held_up(&self) -> bool {
        match self.job.kind {
            JobKind::Function => self.statuses().any(|it| it.rejected_offset.is_some()),
            JobKind::Push => self
                .statuses()
                .any(|it| it.state == JobState::Waiting && !it.stands_by()),
            JobKind::Forward | JobKind::Capture => false,
        }
    }
}
