//! The suites that test Ottla with Kafka's clients and tools, or compare it with Apache Kafka.
//!
//! The directories that are not modules contain programs in other languages. The suites run most of them, and
//! `cargo xtask ecosystem` runs those in `ecosystem`.

pub(crate) mod differential;
pub(crate) mod frameworks;
pub(crate) mod go_client;
pub(crate) mod java_client;
pub(crate) mod kafka_tools;
pub(crate) mod kcat;
pub(crate) mod python_client;
pub(crate) mod racks;
pub(crate) mod rdkafka;
pub(crate) mod registry_clients;
pub(crate) mod tool_runs;
