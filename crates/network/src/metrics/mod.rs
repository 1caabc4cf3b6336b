//! The broker's metrics, in the Prometheus text format.
//!
//! Reading order: `counter` and `histogram` (updated while requests are handled), `requests`, `fetches`, `network`,
//! `connections`, `client_traffic` and `throttling` (the metrics built from them), `registry` (all metrics, and the gauges that are computed at a scrape), `page` (the
//! text format), `catalog` (name, type, labels and meaning of each metric),
//! `kafka_names`.

mod catalog;
mod client_traffic;
mod connections;
mod counter;
mod fetches;
mod histogram;
mod history;
mod http;
mod kafka_names;
mod network;
mod page;
mod process;
mod registry;
mod requests;
mod throttling;

pub mod exposition;

pub use catalog::{MetricDefinition, SECTIONS};
pub use client_traffic::ClientTraffic;
pub use connections::ClientConnections;
pub(crate) use connections::ListedConnection;
pub use counter::Counter;
pub use fetches::FetchMetrics;
pub use histogram::{Histogram, HistogramSnapshot};
pub use history::{
    HistoryPoints, HistoryQuery, HistorySpan, LargestValues, MetricHistory, SAMPLE_INTERVAL_MS,
    SeriesName,
};
pub use http::HttpMetrics;
pub use kafka_names::{KAFKA_NAMES, KafkaName, write_kafka_names};
pub use network::{AuthenticationFailure, ConnectionRefusal, MemoryMetrics, NetworkMetrics};
pub use page::{MetricFamily, MetricType, MetricsPage, SeriesFilter};
pub use registry::Metrics;
pub use requests::RequestMetrics;
pub use throttling::ThrottlingMetrics;
