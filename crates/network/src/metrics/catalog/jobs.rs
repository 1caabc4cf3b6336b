//! The metrics of jobs and of expected offsets.

use super::{MetricDefinition, counter, gauge};

pub(super) const JOBS: &[MetricDefinition] = &[
    gauge(
        "ottla_job_partitions",
        "Partitions in which this broker runs a job, by state: running, starting, paused or waiting. The command ottla job \
         describe shows why a job is waiting.",
    )
    .by(&["job_name", "state"]),
    gauge(
        "ottla_job_pending_records",
        "Records that a job has yet to process in the partitions that this broker leads. Canceled records count until they \
         are due. For a push subscription, see ottla_group_lag_records instead.",
    )
    .by(&["job_name"]),
    gauge("ottla_job_late_seconds", "How long the oldest due record of a job has been waiting on this broker.").by(&["job_name"]),
    gauge("ottla_job_missed", "1 if a job has stopped because retention or compaction no longer waits for it, and otherwise 0.").by(&["job_name"]),
    gauge(
        "ottla_hold_bytes",
        "The size of the segments that retention and compaction leave alone for a group, in the partitions that this broker \
         leads, by kind: backlog or redrive_backlog (only what they would have removed), dead_letters or delayed.",
    )
    .by(&["group", "kind"]),
    gauge(
        "ottla_hold_rejecting",
        "1 for each topic that rejects records on this broker, because its pending delayed records or open dead letters would \
         fill a disk or a tenant's storage.",
    )
    .by(&["topic"]),
    counter(
        "ottla_job_records_total",
        "Due records, by outcome: forwarded, dead_letter, canceled (by a newer record with the same key) or skipped.",
    )
    .by(&["outcome"]),
    counter("ottla_job_transactions_total", "Transactions of jobs, by outcome: committed or failed.").by(&["outcome"]),
    gauge("ottla_job_transactions", "Transactions that jobs are preparing or running (limit 64)."),
    gauge(
        "ottla_job_timers",
        "Pending records that jobs keep in memory until they are in an index file (limit 65,536 for each partition), and those that they must leave out after a failover (limit 1,048,576).",
    ),
    counter("ottla_capture_rows_total", "Rows that captures have committed, by outcome: decoded or error.").by(&["outcome"]),
    counter("ottla_capture_missed_offsets_total", "Offsets that were deleted before a capture had read them."),
    counter("ottla_capture_bytes_total", "Bytes of the Parquet files that captures have committed."),
    counter("ottla_capture_commits_total", "Attempts to commit to a table, by outcome: committed, conflict or failed.").by(&["outcome"]),
    counter("ottla_capture_removed_files_total", "Data files that were removed from tables, by reason: merged or expired.").by(&["reason"]),
    counter("ottla_capture_maintenance_failures_total", "Failures to merge or delete the files of a table."),
    gauge("ottla_capture_writers", "Writers of captures that are working (limit ottla.capture.threads)."),
    gauge("ottla_capture_buffer_bytes", "Rows and parts of files that captures have in memory (limit ottla.capture.memory.bytes)."),
    counter(
        "ottla_function_records_total",
        "Records in the sources of functions, by outcome: processed, dead_letter, skipped, or expired (offsets that were \
         deleted before the function had read them).",
    )
    .by(&["outcome"]),
    counter("ottla_function_results_total", "Results that functions have written."),
    counter(
        "ottla_function_state_reads_total",
        "States that stateful functions have read, once for each key in a transaction, by where they come from: cache or target.",
    )
    .by(&["from"]),
    gauge("ottla_function_state_cache_bytes", "Cached states of stateful functions (limit 1/16 of ottla.memory.budget.bytes)."),
    gauge("ottla_function_workers", "Worker processes of functions (limit ottla.functions.workers.max)."),
    gauge("ottla_function_worker_queue", "Functions that are waiting for a worker process."),
    counter(
        "ottla_function_worker_failures_total",
        "Worker processes that have ended unexpectedly, by cause: cpu_time, crash (including the memory limit) or killed.",
    )
    .by(&["cause"]),
    counter(
        "ottla_push_requests_total",
        "Requests of push subscriptions, by outcome: accepted, rejected (a dead letter), failed (a delivery attempt is \
         used up) or unavailable (the request is repeated without using up an attempt).",
    )
    .by(&["outcome"]),
    counter(
        "ottla_push_records_total",
        "Records that push subscriptions have not delivered, by outcome: dead_letter, filtered, or expired (offsets that were \
         deleted first).",
    )
    .by(&["outcome"]),
    gauge("ottla_push_held_records", "Records that are being pushed or are about to be (limit 1,024 for each subscription)."),
    gauge("ottla_push_failure_reasons", "Reasons of failed requests that are kept for possible dead letters (limit 10,000)."),
    gauge(
        "ottla_key_index_keys",
        "Keys that leaders keep in memory until they are in an index file (limit 1,048,576 for each partition).",
    ),
    gauge(
        "ottla_key_lookup_recent_keys",
        "Keys that lookups keep in memory until they are in an index file (limit 1,048,576 for each log directory).",
    ),
    counter("ottla_key_lookups_total", "Lookups of a key in one partition, by whether they were answered or have failed.").by(&["outcome"]),
    gauge("ottla_key_lookup_threads", "Lookups of keys that are reading the disk (limit 8). Further ones wait."),
    counter("ottla_unexpected_offsets_total", "Batches rejected because an expected offset was outdated."),
];
