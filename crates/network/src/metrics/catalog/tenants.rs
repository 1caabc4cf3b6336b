//! The metrics of tenants.

use super::{MetricDefinition, counter, gauge};

pub(super) const TENANTS: &[MetricDefinition] = &[
    gauge("ottla_tenants", "Tenants and namespaces in the cluster (limit: 10,000)."),
    gauge(
        "ottla_tenant_used",
        "What a tenant or namespace uses in the whole cluster, by the name of the limit, such as storage or partitions. Only the \
         controller has it.",
    )
    .by(&["tenant", "limit"]),
    gauge("ottla_tenant_limit", "The limits of a tenant or namespace. For a range, it is the ceiling. Only the controller has it.").by(&["tenant", "limit"]),
    gauge("ottla_tenant_full", "1 while producers are rejected because of the storage limit of a tenant or namespace. Only the controller has it.").by(&["tenant"]),
    counter("ottla_tenant_produced_bytes_total", "Bytes of Produce requests that members have sent to this broker.").by(&["tenant"]),
    counter("ottla_tenant_consumed_bytes_total", "Bytes of records that members have fetched from this broker.").by(&["tenant"]),
    counter("ottla_tenant_throttle_seconds_total", "Time for which this broker has throttled members, by the name of the limit.").by(&["tenant", "limit"]),
    gauge("ottla_tenant_connections", "Connections of members to this broker.").by(&["tenant"]),
];
