//! The Kafka tools that health checks and set-up scripts call. The program acts as one of them if it is started under that
//! tool's name, through a link. They accept Kafka's common flags, print Kafka's output, and reject all other flags.
//!
//! - `run` chooses the tool, and `connection` has the flags that the tools share.
//! - `topics` is `kafka-topics`.
//! - `configs`, `config_entities` and `user_configs` are `kafka-configs`.
//! - `producer` is `kafka-console-producer`; `consumer` and `formatter` are `kafka-console-consumer`.
//! - `acls` is `kafka-acls`, `groups` is `kafka-consumer-groups`, and `quorum` is `kafka-metadata-quorum`.
//! - `probes` has `kafka-broker-api-versions`, `kafka-cluster`, `kafka-storage` and Confluent's `cub`.

mod acls;
mod config_entities;
mod configs;
mod connection;
mod consumer;
mod formatter;
mod groups;
mod probes;
mod producer;
mod quorum;
mod run;
mod topics;
mod user_configs;

pub(crate) use run::run_if_named;
