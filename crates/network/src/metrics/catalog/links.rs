//! The metrics of links.

use super::{MetricDefinition, counter, gauge};

pub(super) const LINKS: &[MetricDefinition] = &[
    gauge(
        "ottla_link_partitions",
        "Partitions of a link that this broker leads, by state: following, starting, paused, waiting, stopped, promoting or \
         promoted. The command ottla link describe shows why a partition is waiting or has stopped.",
    )
    .by(&["link", "state"]),
    gauge(
        "ottla_link_lag_records",
        "Offsets that a link has yet to copy in the partitions that this broker leads. The series is missing while the lag of \
         a partition is unknown.",
    )
    .by(&["link"]),
    gauge("ottla_link_lag_seconds", "The age of the newest copied record in the partition that lags most. It is missing in the same way.")
        .by(&["link"]),
    gauge("ottla_link_problems", "Problems in the link's last round of copying topics, offsets, ACLs, quotas and schemas. Only the controller has it.")
        .by(&["link"]),
    gauge("ottla_link_offsets_age_seconds", "The age of the offsets of groups that a link has copied. A failover would move groups back by this much. Only the controller has it.")
        .by(&["link"]),
    gauge("ottla_link_differences", "Differences between the clusters that would stop a promotion or a switchover. Only the controller has it.")
        .by(&["link"]),
    counter("ottla_link_bytes_total", "Bytes of records that links have fetched."),
    counter("ottla_link_missed_offsets_total", "Offsets that a source deleted before they were copied."),
    gauge("ottla_link_buffer_bytes", "Fetched records that are not yet committed here (limit: buffer.bytes of each link)."),
];
