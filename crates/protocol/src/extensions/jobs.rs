//! What brokers and tools agree on about jobs: their names, configs, producer IDs and status.
//!
//! A job is work that the brokers do as a consumer group. The job `forward.orders.later` forwards the records of the
//! topic `orders.later`, and its group is `ottla.job.forward.orders.later`. Jobs with other names are
//! [functions and push subscriptions](super::job_definition).

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::Offset;

/// The prefix of the group IDs and transactional IDs of jobs. Clients cannot use these IDs.
pub const ID_PREFIX: &str = "ottla.job.";
/// The prefix of the name of a job that forwards a topic.
pub const FORWARD_PREFIX: &str = "forward.";

/// Topic configs.
pub const FORWARD_TO: &str = "ottla.forward.to";
pub const FORWARD_DEAD_TO: &str = "ottla.forward.dead.to";
pub const FORWARD_BY_KEY: &str = "ottla.forward.by.key";
pub const FORWARD_DELAY_MAX: &str = "ottla.forward.delay.max.ms";
pub const RETRY_ATTEMPTS: &str = "ottla.retry.attempts";
pub const RETRY_BACKOFF: &str = "ottla.retry.backoff.ms";
pub const RETRY_BACKOFF_MAX: &str = "ottla.retry.backoff.max.ms";
pub const RETRY_GROUP: &str = "ottla.retry.group";
pub const EXPECTED_OFFSETS: &str = "ottla.expected.offsets";
/// Those that define a job.
pub const JOB_CONFIGS: [&str; 8] = [
    FORWARD_TO,
    FORWARD_DEAD_TO,
    FORWARD_BY_KEY,
    FORWARD_DELAY_MAX,
    RETRY_ATTEMPTS,
    RETRY_BACKOFF,
    RETRY_BACKOFF_MAX,
    RETRY_GROUP,
];

/// Group configs.
pub const PAUSED: &str = "ottla.job.paused";
/// A list of `partition:offset`.
pub const SKIP: &str = "ottla.job.skip";
/// The partitions in which retention and compaction no longer wait for the job. The job stops while it is set.
pub const MISSED: &str = "ottla.job.missed";
/// When someone has accepted that a stateful function may count the job's earlier results twice.
pub const REPEATS_ACCEPTED: &str = "ottla.job.repeats.accepted.ms";
/// With a partition's number, a read-only config whose value is a [`JobStatus`] as JSON. Each broker describes the
/// partitions that it leads. The partitions of a redrive topic have the numbers of [`redrive_number`].
pub const STATUS_PREFIX: &str = "ottla.job.status.";

/// The config that names whose permissions a job has. The broker that receives a request checks and completes it.
pub const JOB_PRINCIPAL: &str = "ottla.job.principal";
/// The value of [`JOB_PRINCIPAL`] with which a client names itself.
pub const OWN_USER: &str = "self";
/// The user of a job whose real user is unknown. Such a job waits if the cluster has an authorizer.
pub const NO_USER: &str = "Local:nobody";

/// How the reason of a job begins that is paused because its topics are mirrors.
pub const STANDS_BY: &str = "it stands by until";

/// The upper 16 bits of the producer IDs of jobs. The controller hands out IDs from 0 upward, and never reaches them.
const PRODUCER_MARK: i64 = 0x4a4f;

/// Where a stateful function could continue with a state that it does not trust.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct KeptPosition {
    /// The first record that the state lacks has one of these offsets. Usually there is only one.
    pub offsets: std::ops::RangeInclusive<Offset>,
    /// The metadata with which the first of them would be committed.
    pub metadata: String,
}

/// What a job is doing in one partition.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default)]
pub struct JobStatus {
    pub state: JobState,
    /// Why it is waiting.
    pub reason: Option<String>,
    /// More about the reason. It can quote a record, so it is never logged, and only readers of the source receive it.
    #[serde(skip)]
    pub detail: Option<String>,
    /// The record that has failed or that the target rejects, if that is the reason.
    pub rejected_offset: Option<Offset>,
    /// If a stateful function does not trust its state, where it could continue with that state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept_position: Option<KeptPosition>,
    /// Whose permissions it has.
    pub principal: String,
    /// About this many records are still to be processed. Canceled records count until they are due.
    pub pending_records: Option<u64>,
    /// When the first of them is due, in milliseconds since 1970.
    pub next_due_ms: Option<i64>,
    /// How many offsets were deleted before a function or a push subscription had read them, since this broker became the
    /// leader.
    pub missed_offsets: u64,
    /// The size of the records that retention or compaction has left alone for the job.
    pub held_bytes: u64,
    /// What it has missed, if it has stopped for that reason. A paused job has this too.
    pub missed: Option<String>,
    /// What a capture has last seen of its table.
    pub table: Option<TableStatus>,
}

#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default)]
pub struct TableStatus {
    pub location: String,
    /// The metadata file of the last commit.
    pub metadata_location: String,
    pub committed_ms: i64,
    pub rows: Option<u64>,
    pub error_rows: u64,
    /// How many offsets were deleted before they were captured.
    pub missed_offsets: u64,
    pub data_files: Option<u64>,
    /// How many rows the table's retention has deleted.
    pub expired_rows: u64,
    /// Why the table is not maintained as it should be.
    pub maintenance_error: Option<String>,
    /// The request for a flush after which the writer has last loaded the table. It is empty if there was none.
    pub flush: Option<String>,
    /// The value of the config `ottla.job.view`, which can be large.
    #[serde(skip)]
    pub view: Option<Arc<str>>,
}

impl TableStatus {
    /// A query for DuckDB. Returns `None` for a table in an outside catalog, which cannot be found by its folder.
    pub fn query(&self) -> Option<String> {
        let path = self.metadata_location.strip_prefix(&self.location)?;
        path.starts_with("/metadata/v")
            .then(|| format!("select * from {} limit 10", self.scan()))
    }

    /// How DuckDB reads the table from its folder.
    pub fn scan(&self) -> String {
        format!("iceberg_scan('{}')", self.location.replace('\'', "''"))
    }
}

impl JobStatus {
    pub fn stands_by(&self) -> bool {
        self.reason
            .as_ref()
            .is_some_and(|it| it.starts_with(STANDS_BY))
    }
}

/// Ordered by how much attention each needs.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum JobState {
    Paused,
    Running,
    #[default]
    Starting,
    Waiting,
}

impl JobState {
    pub const ALL: [JobState; 4] = [
        JobState::Paused,
        JobState::Running,
        JobState::Starting,
        JobState::Waiting,
    ];

    pub fn name(self) -> &'static str {
        match self {
            JobState::Paused => "paused",
            JobState::Running => "running",
            JobState::Starting => "starting",
            JobState::Waiting => "waiting",
        }
    }
}

/// The number that stands for a partition of a job's redrive topic beside those of its source. It is its own inverse.
pub fn redrive_number(partition: i32) -> i32 {
    -1 - partition
}

/// The group of the job that forwards a topic.
pub fn forwarding_group(topic: &str) -> String {
    format!("{ID_PREFIX}{FORWARD_PREFIX}{topic}")
}

/// The reverse of [`forwarding_group`].
pub fn forwarded_topic(group: &str) -> Option<&str> {
    group.strip_prefix(ID_PREFIX)?.strip_prefix(FORWARD_PREFIX)
}

/// Whether a topic config belongs to the topic's job.
pub fn is_job_config(name: &str) -> bool {
    ["ottla.forward.", "ottla.retry.", ID_PREFIX]
        .iter()
        .any(|it| name.starts_with(it))
}

/// Turns a new producer ID into that of a job.
pub fn job_producer_id(id: i64) -> i64 {
    PRODUCER_MARK << 48 | id
}

/// No consumer sees the open or aborted transactions of such a producer.
pub fn is_job_producer(id: i64) -> bool {
    id >> 48 == PRODUCER_MARK
}

/// Parses an item of [`SKIP`].
pub fn parse_partition_offset(text: &str) -> Option<(i32, Offset)> {
    let (partition, offset) = text.trim().split_once(':')?;
    Some((partition.parse().ok()?, Offset(offset.parse().ok()?)))
}
