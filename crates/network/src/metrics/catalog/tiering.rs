//! The metrics of tiered storage.

use super::{MetricDefinition, counter, gauge};

pub(super) const TIERING: &[MetricDefinition] = &[
    gauge(
        "ottla_remote_segments",
        "Segments in the object store for the partitions that this broker leads.",
    ),
    gauge(
        "ottla_remote_size_bytes",
        "Size of the segments in the object store for the partitions that this broker leads. A cloned topic also \
         counts the segments that it shares with its source topic.",
    ),
    gauge(
        "ottla_remote_copy_lag_bytes",
        "Size of the closed segments not yet copied to the object store, for the partitions that this broker leads.",
    ),
    gauge(
        "ottla_remote_copy_lag_seconds",
        "Age of the oldest record not yet copied to the object store, for the partitions that this broker leads.",
    ),
    gauge(
        "ottla_remote_overdue_partitions",
        "Partitions led by this broker that have not copied their records within ottla.remote.max.lag.ms.",
    ),
    gauge(
        "ottla_remote_unexplained_directories",
        "Directories in the object store with segments that belong to no partition and are not deleted automatically.",
    ),
    gauge(
        "ottla_remote_cache_bytes",
        "Memory used to cache reads from the object store (limit ottla.remote.cache.bytes).",
    ),
    gauge(
        "ottla_remote_store_unusable",
        "1 if the object store is unreachable, is paused, or has not been confirmed to belong to this cluster, otherwise 0.",
    ),
    gauge(
        "ottla_remote_backup_age_seconds",
        "Time since the last complete round of backups began, or 0 if there has been none. A restore would lose the \
         records of about this period from the topics with ottla.remote.backup=true.",
    ),
    gauge(
        "ottla_remote_backup_overdue",
        "1 if no round of backups has been completed for three times ottla.remote.backup.interval.ms, otherwise 0.",
    ),
    gauge(
        "ottla_remote_backup_kept_partitions",
        "Partitions led by this broker that have an earlier backup with records that their log lacks.",
    ),
    gauge(
        "ottla_remote_backup_deferred_deletions",
        "Partitions of repartition topics whose records this broker deletes after the next round of backups.",
    ),
    gauge(
        "ottla_remote_restoring_partitions",
        "Partitions led by this broker that serve no clients until they are restored from their backup.",
    ),
    counter(
        "ottla_remote_backup_full_copies_total",
        "Full copies of partitions that were uploaded for backups.",
    ),
    counter("ottla_remote_requests_total", "Object store requests."),
    counter(
        "ottla_remote_errors_total",
        "Object store requests that failed or returned corrupt data.",
    ),
    counter(
        "ottla_remote_copied_bytes_total",
        "Bytes of record batches copied to the object store.",
    ),
    counter(
        "ottla_remote_fetched_bytes_total",
        "Bytes of segments read from the object store.",
    ),
    counter(
        "ottla_remote_deleted_objects_total",
        "Objects deleted from the object store.",
    ),
];
