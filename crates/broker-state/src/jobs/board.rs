//! The cluster's time, and the status of the jobs on this broker.

use std::collections::{BTreeMap, VecDeque};
use std::sync::OnceLock;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use ottla_job_rules::clock::{ClockReading, ClusterClock};
use ottla_metadata::image::Configs;
use ottla_network::metrics::Counter;
use ottla_protocol::extensions::job_definition::{TEXT_BYTES_MAX, redrive_topic};
use ottla_protocol::extensions::jobs::{ID_PREFIX, JobStatus, redrive_number};
use ottla_protocol::{NodeId, Offset};
use ottla_replication::Partition;
use parking_lot::Mutex;

use super::job_configs;
use crate::context::BrokerContext;
use crate::metadata_runner::{ControllerRequest, ask_peer};
use crate::partitions::PartitionId;

/// A reading is too low by the time that its response takes, so a slow one is not used.
const READING_WAIT_MAX: Duration = Duration::from_millis(250);

#[derive(Default)]
pub struct JobBoard {
    clock: Mutex<ClusterClock>,
    /// By group and partition.
    pub statuses: Mutex<BTreeMap<(String, i32), PublishedStatus>>,
    pub holds: super::HoldBoard,
    pub unexpected_offsets: Counter,
    pub push_dead_letters: Counter,
    pub push_expired: Counter,
    /// The job runner sets it when it starts.
    pub definition_check: OnceLock<DefinitionCheck>,
    /// The job runner sets it when it starts.
    pub table_loader: OnceLock<TableLoader>,
    /// The end of what each function's workers have printed, by group.
    pub worker_logs: Mutex<BTreeMap<String, VecDeque<u8>>>,
    /// Why the last request for a pushed record has failed, by group, partition and offset.
    push_failures: Mutex<BTreeMap<(String, PartitionId, Offset), String>>,
}

/// What a job has last said about one partition.
#[derive(Default)]
pub struct PublishedStatus {
    pub status: JobStatus,
    /// The partition and the job's next offset, if every record from there on is pending.
    pub position: Option<(Partition, Offset)>,
}

/// Checks what only a broker can check of a function or a push subscription with these configs, such as its program.
pub type DefinitionCheck =
    Box<dyn Fn(String, Configs) -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

/// Returns the location and the contents of the newest metadata file of the capture with this name, if it has a table.
pub type TableLoader = Box<
    dyn Fn(String) -> BoxFuture<'static, Result<Option<(String, bytes::Bytes)>, String>>
        + Send
        + Sync,
>;

/// Beyond this number, a dead letter may lack the status of its last request.
const PUSH_FAILURES_MAX: usize = 10_000;

impl PublishedStatus {
    /// Counts the records that have arrived since, because a job publishes nothing during a step, however long it takes.
    pub fn pending_records(&self) -> Option<u64> {
        let Some((partition, next)) = &self.position else {
            return self.status.pending_records;
        };
        let watermarks = partition.watermarks();
        let pending = watermarks
            .last_stable_offset
            .saturating_sub(watermarks.log_start_offset.max(*next));
        Some(pending.max(0).unsigned_abs())
    }

    pub fn current(&self) -> JobStatus {
        JobStatus {
            pending_records: self.pending_records(),
            ..self.status.clone()
        }
    }
}

impl JobBoard {
    pub fn add_worker_output(&self, group: &str, output: &[u8]) {
        let mut logs = self.worker_logs.lock();
        let log = logs.entry(group.to_owned()).or_default();
        let output = &output[output.len().saturating_sub(TEXT_BYTES_MAX)..];
        log.drain(..(log.len() + output.len()).saturating_sub(TEXT_BYTES_MAX));
        log.extend(output);
    }

    /// Adds to the offsets that a job has missed in a partition, which has the number of its status.
    pub fn add_missed_offsets(&self, group: &str, number: i32, count: u64) {
        if let Some(published) = self.statuses.lock().get_mut(&(group.to_owned(), number)) {
            published.status.missed_offsets += count;
        }
    }

    /// Remembers the reason for the dead letter that the record may become.
    pub fn note_push_failure(&self, record: (String, PartitionId, Offset), reason: String) {
        let mut failures = self.push_failures.lock();
        if failures.len() >= PUSH_FAILURES_MAX {
            failures.pop_first();
        }
        failures.insert(record, reason);
    }

    pub fn push_failure_count(&self) -> usize {
        self.push_failures.lock().len()
    }

    pub(crate) fn push_failures_of(
        &self,
        group: &str,
        partition: PartitionId,
    ) -> BTreeMap<Offset, String> {
        let (key, failures) = (
            |offset| (group.to_owned(), partition, offset),
            self.push_failures.lock(),
        );
        failures
            .range(key(Offset::ZERO)..key(Offset::MAX))
            .map(|(key, reason)| (key.2, reason.clone()))
            .collect()
    }

    /// Forgets the reasons for records that are finished.
    pub fn forget_push_failures(
        &self,
        group: &str,
        partition: PartitionId,
        offsets: std::ops::Range<Offset>,
    ) {
        let mut failures = self.push_failures.lock();
        if !failures.is_empty() && !offsets.is_empty() {
            let key = |offset| (group.to_owned(), partition, offset);
            failures
                .extract_if(key(offsets.start)..key(offsets.end), |_, _| true)
                .for_each(drop);
        }
    }
}

impl BrokerContext {
    /// Reports offsets that were deleted before a share group had finished them, if it is a push subscription.
    pub(crate) fn note_expired_pushes(
        &self,
        group: &str,
        (topic_id, number): PartitionId,
        count: u64,
    ) {
        let image = self.metadata_cache.current();
        let (Some(job), Some(topic)) = (group.strip_prefix(ID_PREFIX), image.topic_by_id(topic_id))
        else {
            return;
        };
        let is_redriven = job_configs(&image, group).and_then(redrive_topic) == Some(&topic.name);
        let shown = if is_redriven {
            redrive_number(number)
        } else {
            number
        };
        self.statuses.jobs.push_expired.add(count);
        self.statuses.jobs.add_missed_offsets(group, shown, count);
        tracing::warn!(
            job,
            topic = &*topic.name,
            partition = number,
            offsets = count,
            "Records were deleted before a push subscription had delivered them; it continues at the log start offset"
        );
    }

    /// The time by which records become due. It is this broker's own until the clocks have been compared.
    pub fn cluster_time_ms(&self) -> i64 {
        self.statuses
            .jobs
            .clock
            .lock()
            .now_ms(self.clock.boottime())
            .unwrap_or_else(|| self.clock.now_ms())
    }

    /// The time from which a delay counts. The cluster's time lags by the duration of a reading, which must not shorten it.
    pub fn arrival_time_ms(&self) -> i64 {
        let cluster_ms = self.cluster_time_ms();
        self.clock.now_ms().clamp(
            cluster_ms,
            cluster_ms.saturating_add(READING_WAIT_MAX.as_millis() as i64),
        )
    }

    /// Reads the clocks of all live brokers.
    pub async fn compare_clocks(&self) {
        let image = self.metadata_cache.current();
        let live = image.brokers().filter(|it| self.is_alive(it.id));
        let readings = join_all(Vec::from_iter(live.map(|it| self.read_clock(it.id)))).await;
        self.statuses.jobs.clock.lock().adjust(
            &Vec::from_iter(readings.into_iter().flatten()),
            self.clock.boottime(),
        );
    }

    async fn read_clock(&self, node: NodeId) -> Option<ClockReading> {
        let wall_ms = if node == self.node_id {
            self.clock.now_ms()
        } else {
            let request = ControllerRequest::ReadClock;
            let reading = ask_peer(&self.peers, node, &request, READING_WAIT_MAX);
            // This limit must not grow on a slow network.
            tokio::time::timeout(READING_WAIT_MAX, reading)
                .await
                .ok()??
        };
        Some(ClockReading {
            wall_ms,
            at: self.clock.boottime(),
        })
    }
}
