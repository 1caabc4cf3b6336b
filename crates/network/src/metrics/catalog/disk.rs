//! The metrics of disks and log directories.

use super::{MetricDefinition, counter, gauge, histogram};

pub(super) const DISK: &[MetricDefinition] = &[
    gauge(
        "ottla_log_directory_usable_bytes",
        "Free space on the volume that holds a log directory.",
    )
    .by(&["directory"]),
    gauge(
        "ottla_log_directory_size_bytes",
        "Total size of the volume that holds a log directory.",
    )
    .by(&["directory"]),
    gauge(
        "ottla_log_directory_offline",
        "1 if a log directory has failed and its replicas are offline, otherwise 0.",
    )
    .by(&["directory"]),
    gauge(
        "ottla_log_directory_stalled_seconds",
        "How long a write or sync in a log directory has been waiting, if that is 5 seconds or more, otherwise 0.",
    )
    .by(&["directory"]),
    gauge(
        "ottla_log_directory_slow",
        "1 if every sync in a log directory has taken 500 ms or more for at least 10 seconds, otherwise 0.",
    )
    .by(&["directory"]),
    gauge(
        "ottla_saved_logs",
        "Copies of logs that were saved before committed records were truncated, and have not been deleted.",
    ),
    gauge(
        "ottla_log_moves",
        "Logs that are being moved to another log directory or are queued to be moved.",
    ),
    gauge(
        "ottla_log_directory_full",
        "1 if produce requests are rejected because the disk is full, otherwise 0.",
    ),
    gauge("ottla_log_bytes", "Size of all open logs."),
    counter(
        "ottla_log_written_bytes_total",
        "Bytes written to segments.",
    ),
    counter(
        "ottla_log_written_batches_total",
        "Record batches written to segments.",
    ),
    counter("ottla_log_writes_total", "Write calls to segments."),
    counter(
        "ottla_log_flush_rounds_total",
        "Flush rounds. Each round syncs to disk everything written since the previous round.",
    ),
    histogram("ottla_log_flush_seconds", "Duration of flush rounds."),
    gauge(
        "ottla_wal_size_bytes",
        "Size of the write-ahead logs of all log directories; 0 until they are created.",
    ),
    gauge(
        "ottla_wal_used_bytes",
        "Bytes in the write-ahead logs that wait for a checkpoint.",
    ),
    counter(
        "ottla_wal_written_bytes_total",
        "Bytes written to the write-ahead logs, including headers and padding.",
    ),
    counter(
        "ottla_wal_checkpoints_total",
        "Completed checkpoints. Each syncs the segments that one file of a write-ahead log covers.",
    ),
    counter(
        "ottla_wal_overflows_total",
        "Small writes that synced their own segment because the write-ahead log was full. If this keeps growing, raise ottla.wal.bytes.",
    ),
    counter(
        "ottla_background_delay_seconds_total",
        "Time that compaction and uploads to tiered storage have waited because producers were writing. See ottla.background.bytes.per.second.",
    ),
    counter(
        "ottla_log_scrubbed_bytes_total",
        "Bytes of logs read in the background to check for corruption.",
    ),
    counter(
        "ottla_log_repaired_batches_total",
        "Batches copied from other replicas to repair a log. A repair replaces a corrupt batch and the batches after it.",
    ),
    gauge(
        "ottla_log_partition_producers_max",
        "Highest number of idempotent producers in any one partition.",
    ),
    counter(
        "ottla_log_evicted_producers_total",
        "Producers whose state was evicted before it expired because a partition had too many producers.",
    ),
    counter(
        "ottla_log_evicted_files_total",
        "Segment and index files that were closed because too many were open. If this keeps growing, raise the limit of open files (ulimit -n).",
    ),
    counter(
        "ottla_logging_lost_lines_total",
        "Log messages that the broker could not write to standard error.",
    ),
    gauge(
        "ottla_logging_waiting_bytes",
        "Bytes of log messages waiting to be written to standard error.",
    ),
];
