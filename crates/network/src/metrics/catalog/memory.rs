//! The metrics of the memory budget and of the heap.

use super::{MetricDefinition, counter, gauge};

pub(super) const MEMORY: &[MetricDefinition] = &[
    gauge(
        "ottla_memory_used_bytes",
        "Memory in use in a part of ottla.memory.budget.bytes: requests, unwritten, responses, replication or tails. The parts offsets, transactions and producers are limited by ottla.offsets.memory.bytes, ottla.transactions.memory.bytes and ottla.producers.memory.bytes.",
    )
    .by(&["part"]),
    gauge("ottla_memory_limit_bytes", "The size of a part of the memory budget.").by(&["part"]),
    counter(
        "ottla_memory_shortages_total",
        "Times that work was delayed, rejected or reduced because a part of the memory budget was short.",
    )
    .by(&["part"]),
    gauge(
        "ottla_memory_heap_live_bytes",
        "Heap memory that is allocated and not freed, whether or not it is resident. Only builds with glibc report it.",
    ),
];
