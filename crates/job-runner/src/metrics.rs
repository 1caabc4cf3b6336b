//! The metrics of jobs, and those of the key index, which jobs share with expected offsets.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use ottla_broker_state::jobs::is_paused;
use ottla_network::metrics::{Counter, MetricsPage};
use ottla_protocol::extensions::job_definition::job_source;
use ottla_protocol::extensions::jobs::{ID_PREFIX, JobState};
use parking_lot::Mutex;

use crate::service::{JobRunner, TRANSACTIONS_MAX};

/// Further jobs have no series of their own. Those that are waiting are listed first.
const LISTED_JOBS_MAX: usize = 1000;

/// In the order of `ChildEnd`.
const WORKER_ENDS: [&str; 3] = ["cpu_time", "crash", "killed"];
const PUSH_OUTCOMES: [&str; 4] = ["accepted", "rejected", "failed", "unavailable"];

#[derive(Default)]
pub(crate) struct JobMetrics {
    pub(crate) forwarded: Counter,
    pub(crate) dead_letters: Counter,
    pub(crate) canceled: Counter,
    pub(crate) skipped: Counter,
    pub(crate) commits: Counter,
    pub(crate) failures: Counter,
    pub(crate) timers: AtomicUsize,
    pub(crate) function_processed: Counter,
    pub(crate) function_dead_letters: Counter,
    pub(crate) function_skipped: Counter,
    pub(crate) function_expired: Counter,
    pub(crate) function_results: Counter,
    pub(crate) states_cached: Counter,
    pub(crate) states_looked_up: Counter,
    /// In the order of [`WORKER_ENDS`].
    pub(crate) worker_ends: [Counter; 3],
    /// In the order of [`PUSH_OUTCOMES`].
    pub(crate) push_requests: [Counter; 4],
    pub(crate) push_filtered: Counter,
    pub(crate) push_held: AtomicUsize,
    /// The topics that reject records on this broker, because their holds keep too many.
    pub(crate) rejecting_topics: Mutex<BTreeSet<Arc<str>>>,
}

#[derive(Default)]
struct JobSummary {
    /// In the order of [`JobState::ALL`].
    partitions: [usize; 4],
    pending_records: u64,
    late_ms: i64,
    has_missed: bool,
}

impl JobRunner {
    pub(crate) fn write_metrics(&self, page: &mut MetricsPage) {
        let (jobs, all) = (self.summaries(), &self.metrics);
        let mut family = page.family("ottla_job_partitions");
        for (name, job) in &jobs {
            for state in JobState::ALL {
                family.sample(
                    &[("job_name", name), ("state", state.name())],
                    job.partitions[state as usize],
                );
            }
        }
        let mut family = page.family("ottla_job_pending_records");
        jobs.iter()
            .for_each(|(name, job)| _ = family.sample(&[("job_name", name)], job.pending_records));
        let mut family = page.family("ottla_job_late_seconds");
        jobs.iter().for_each(|(name, job)| {
            _ = family.sample(&[("job_name", name)], job.late_ms as f64 / 1000.0)
        });
        let mut family = page.family("ottla_job_missed");
        for (name, job) in &jobs {
            family.sample(&[("job_name", name)], u64::from(job.has_missed));
        }
        self.write_hold_metrics(page);
        page.family("ottla_job_records_total")
            .sample(&[("outcome", "forwarded")], all.forwarded.get())
            .sample(&[("outcome", "dead_letter")], all.dead_letters.get())
            .sample(&[("outcome", "canceled")], all.canceled.get())
            .sample(&[("outcome", "skipped")], all.skipped.get());
        page.family("ottla_job_transactions_total")
            .sample(&[("outcome", "committed")], all.commits.get())
            .sample(&[("outcome", "failed")], all.failures.get());
        page.sample(
            "ottla_job_transactions",
            TRANSACTIONS_MAX - self.transactions.available_permits(),
        );
        page.sample("ottla_job_timers", all.timers.load(Ordering::Relaxed));
        self.write_function_and_push_metrics(page);
        self.captures.write_metrics(page);
        let image = self.broker.metadata_cache.current();
        let partitions = image
            .job_topics()
            .flat_map(|topic| (0..).take(topic.partitions.len()).map(|it| (topic.id, it)));
        let replicas = Vec::from_iter(
            partitions.filter_map(|(topic_id, it)| self.broker.partitions.find(topic_id, it).ok()),
        );
        let logs = || replicas.iter().map(|it| it.partition.log());
        page.sample(
            "ottla_key_index_keys",
            logs().map(|it| it.key_heads_count()).sum::<usize>(),
        );
        let recent = BTreeMap::from_iter(logs().map(|it| {
            (
                it.directory().path().to_owned(),
                it.directory().recent_keys_count(),
            )
        }));
        page.sample(
            "ottla_key_lookup_recent_keys",
            recent.values().sum::<usize>(),
        );
        self.broker.fetches.lookups.write_metrics(page);
        page.sample(
            "ottla_unexpected_offsets_total",
            self.broker.statuses.jobs.unexpected_offsets.get(),
        );
    }

    fn write_hold_metrics(&self, page: &mut MetricsPage) {
        let holds = self.broker.statuses.jobs.holds.bytes.lock();
        let sizes = holds
            .iter()
            .map(|(hold, it)| (hold, it.values().sum::<u64>()));
        let mut sizes = Vec::from_iter(sizes);
        sizes.sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
        let mut family = page.family("ottla_hold_bytes");
        for ((group, kind), bytes) in sizes.into_iter().take(LISTED_JOBS_MAX) {
            family.sample(&[("group", group), ("kind", kind.name())], bytes);
        }
        let mut family = page.family("ottla_hold_rejecting");
        for topic in self
            .metrics
            .rejecting_topics
            .lock()
            .iter()
            .take(LISTED_JOBS_MAX)
        {
            family.sample(&[("topic", topic)], 1_u64);
        }
    }

    fn write_function_and_push_metrics(&self, page: &mut MetricsPage) {
        let (all, (workers, waiting)) = (&self.metrics, self.workers.counts());
        page.family("ottla_function_records_total")
            .sample(&[("outcome", "processed")], all.function_processed.get())
            .sample(
                &[("outcome", "dead_letter")],
                all.function_dead_letters.get(),
            )
            .sample(&[("outcome", "skipped")], all.function_skipped.get())
            .sample(&[("outcome", "expired")], all.function_expired.get());
        page.sample("ottla_function_results_total", all.function_results.get());
        page.family("ottla_function_state_reads_total")
            .sample(&[("from", "cache")], all.states_cached.get())
            .sample(&[("from", "target")], all.states_looked_up.get());
        page.sample(
            "ottla_function_state_cache_bytes",
            self.state_memory.used_bytes(),
        );
        page.sample("ottla_function_workers", workers);
        page.sample("ottla_function_worker_queue", waiting);
        let mut family = page.family("ottla_function_worker_failures_total");
        for (cause, count) in WORKER_ENDS.iter().zip(&all.worker_ends) {
            family.sample(&[("cause", cause)], count.get());
        }
        let mut family = page.family("ottla_push_requests_total");
        for (outcome, count) in PUSH_OUTCOMES.iter().zip(&all.push_requests) {
            family.sample(&[("outcome", outcome)], count.get());
        }
        let board = &self.broker.statuses.jobs;
        page.family("ottla_push_records_total")
            .sample(&[("outcome", "dead_letter")], board.push_dead_letters.get())
            .sample(&[("outcome", "expired")], board.push_expired.get())
            .sample(&[("outcome", "filtered")], all.push_filtered.get());
        page.sample(
            "ottla_push_held_records",
            all.push_held.load(Ordering::Relaxed),
        );
        page.sample(
            "ottla_push_failure_reasons",
            self.broker.statuses.jobs.push_failure_count(),
        );
    }

    fn summaries(&self) -> Vec<(String, JobSummary)> {
        let (now_ms, mut jobs) = (
            self.broker.cluster_time_ms(),
            BTreeMap::<String, JobSummary>::new(),
        );
        for ((group, _), published) in self.broker.statuses.jobs.statuses.lock().iter() {
            let status = &published.status;
            let job = jobs
                .entry(group.strip_prefix(ID_PREFIX).unwrap_or(group).to_owned())
                .or_default();
            job.partitions[status.state as usize] += 1;
            job.has_missed |= status.missed.is_some();
            job.pending_records += published.pending_records().unwrap_or(0);
            job.late_ms = job
                .late_ms
                .max(status.next_due_ms.map_or(0, |it| now_ms.saturating_sub(it)));
        }
        // No broker runs a job whose source is deleted, so the controller counts it as one waiting partition.
        let image = self.broker.metadata_cache.current();
        for (group, configs) in image
            .defined_jobs()
            .filter(|_| self.broker.metadata.is_controller())
        {
            if job_source(configs).is_some_and(|it| image.topic(it).is_none()) {
                let state = if is_paused(&image, group) {
                    JobState::Paused
                } else {
                    JobState::Waiting
                };
                jobs.entry(group[ID_PREFIX.len()..].to_owned())
                    .or_default()
                    .partitions[state as usize] += 1;
            }
        }
        let mut jobs = Vec::from_iter(jobs);
        jobs.sort_by_key(|it| it.1.partitions[JobState::Waiting as usize] == 0 && !it.1.has_missed);
        jobs.truncate(LISTED_JOBS_MAX);
        jobs
    }
}
