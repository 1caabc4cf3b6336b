//! The metrics of the metadata log and its snapshots.

use super::{MetricDefinition, gauge};

pub(super) const METADATA_LOG: &[MetricDefinition] = &[
    gauge(
        "ottla_metadata_log_size_bytes",
        "The size of this broker's metadata log, including the snapshots in it.",
    ),
    gauge(
        "ottla_metadata_log_start_offset",
        "The first offset of the metadata log. It is 0 until the log is first shortened.",
    ),
    gauge(
        "ottla_metadata_snapshot_age_seconds",
        "The age of the newest snapshot of the metadata, or -1 if there is none. No snapshot is taken while the metadata \
         does not change.",
    ),
    gauge(
        "ottla_metadata_snapshot_size_bytes",
        "The size of the newest snapshot of the metadata, or 0 if there is none.",
    ),
];
