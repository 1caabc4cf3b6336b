//! A small Kafka client for the command line, the console, tests and benchmarks.
//!
//! The client works with Ottla and with Apache Kafka. It is not intended for applications: it joins groups only
//! with the consumer and share protocols, and its transactions are only those that jobs need. The modules, in reading order:
//!
//! - [`config`], [`error`] and [`limits`] define shared types, settings and limits.
//! - [`security`] sets up TLS and SASL.
//! - [`backoff`] computes the delay between retries.
//! - [`connection`] manages one connection to one broker.
//! - [`cluster`] holds the cluster metadata, and [`partition`] identifies a partition.
//! - [`client`] sends requests to the brokers of a cluster.
//! - [`admin`] manages topics, offsets, records, configurations and groups.
//! - [`offsets`] computes the lag of groups and resets their offsets.
//! - [`health`] surveys a cluster, and finds what is wrong with it.
//! - [`text`] converts times, sizes and names to and from readable text.
//! - [`producer`] sends records.
//! - [`transaction`] writes batches and an offset atomically.
//! - [`consumer`] reads records.
//! - [`membership`] joins a consumer group and maintains the membership.
//!
//! Each connection runs two tasks (`connection::frame_channel`), and a third if its session expires
//! (`connection::authentication`). Each producer (`producer::sender`) and each consumer (`consumer::fetcher`) runs
//! one task. A [`Client`] has no task of its own, and runs in the caller's task.
//!
//! ```no_run
//! use ottla_client::*;
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::connect(ClientConfig::new(Address::parse_list("127.0.0.1:9092")?)).await?;
//!
//! let producer = Producer::new(&client, ProducerConfig::default());
//! let record = ProducerRecord {
//!     topic: "orders",
//!     value: Some(b"one"),
//!     ..ProducerRecord::default()
//! };
//! let delivered = producer.send(record).await?.wait().await?;
//! producer.close().await;
//!
//! let start = [(delivered.partition, StartFrom::Earliest)];
//! let mut consumer = Consumer::new(&client, ConsumerConfig::default(), start);
//! for record in consumer.next().await?.records() {
//!     assert!(record?.value.is_some());
//! }
//! # Ok(())
//! # }
//! ```

pub mod admin;
pub mod backoff;
pub mod client;
pub mod cluster;
pub mod config;
pub mod connection;
pub mod consumer;
pub mod error;
pub mod health;
pub mod limits;
pub mod membership;
pub mod offsets;
pub mod partition;
pub mod producer;
pub mod security;
pub mod text;
pub mod transaction;
mod wire;

#[cfg(test)]
mod fake;

pub use client::{Client, IfMissing};
pub use config::ClientConfig;
pub use connection::{BrokerConnection, ConnectionOptions};
pub use consumer::{Consumer, ConsumerConfig, StartFrom};
pub use error::{ClientError, ConnectionError};
pub use ottla_protocol::address::Address;
pub use partition::{IsolationLevel, OffsetSpec, TopicPartition};
pub use producer::{Producer, ProducerConfig, ProducerRecord};
pub use security::{ConnectionSecurity, HttpSecurity};
