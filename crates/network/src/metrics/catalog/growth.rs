//! The metrics of topics that grow.

use super::{MetricDefinition, counter, gauge};

pub(super) const GROWTH: &[MetricDefinition] = &[
    gauge(
        "ottla_growth_status",
        "Always 1, for each topic that can grow. The state is steady, busy, waiting, blocked or holding, and the cause is one word \
         for the reason that ottla topic describe shows. Only the controller has it, for at most ottla.metrics.topics.max topics.",
    )
    .by(&["topic", "state", "cause"]),
    gauge("ottla_growth_held_partitions", "New partitions in the cluster that consumers cannot read yet. It is 0 except on the controller."),
    counter("ottla_growth_doublings_total", "Doublings of topics that this broker has begun as the controller."),
    counter(
        "ottla_growth_overdue_releases_total",
        "Partitions that this broker has released as the controller because ottla.partitions.hold.max.ms had passed. Their keys \
         may have been read out of order.",
    ),
    counter(
        "ottla_growth_late_batches_total",
        "Batches with moved keys that reached their old partition after the new one was released, up to 11 minutes after the \
         doubling. They may have been read out of order.",
    ),
];
