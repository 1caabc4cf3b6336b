//! The settings of what the broker tells about itself: metrics by topic, slow requests, traces.

use std::time::Duration;

use ottla_security::secret::Secret;
use ottla_security::tls::KeyMaterial;

use super::error::InvalidValueReason;
use super::numbers::{size, time};
use super::report::ConfigReport;
use super::settings::MergedSettings;

const ENDPOINT: &str = "ottla.traces.endpoint";

#[derive(Clone, Debug, PartialEq)]
pub struct ObservabilitySettings {
    /// `ottla.metrics.topics.max`.
    pub listed_topics_max: usize,
    /// `ottla.metrics.partitions.max`.
    pub listed_partitions_max: usize,
    /// `ottla.metrics.clients.max`.
    pub listed_clients_max: usize,
    /// `ottla.metrics.kafka.names`.
    pub has_kafka_names: bool,
    /// `ottla.slow.request.ms`; `None` if no request is logged.
    pub slow_request: Option<Duration>,
    /// `ottla.traces.endpoint`.
    pub traces_endpoint: Option<Secret>,
    /// `ottla.traces.ssl.ca.location`.
    pub traces_trust_store: Option<KeyMaterial>,
    /// `ottla.traces.sample.ratio`.
    pub traces_ratio: f64,
}

pub(super) fn observability(
    settings: &MergedSettings,
    report: &mut ConfigReport,
) -> ObservabilitySettings {
    let traces_endpoint = settings.text(ENDPOINT).filter(|it| !it.is_empty());
    if traces_endpoint
        .as_ref()
        .is_some_and(|it| !it.starts_with("http://") && !it.starts_with("https://"))
    {
        let rule = "a collector URL that begins with http:// or https://";
        settings.reject(ENDPOINT, InvalidValueReason::OutOfRange(rule), report);
    }
    let trust_store = settings
        .text("ottla.traces.ssl.ca.location")
        .filter(|it| !it.is_empty());
    ObservabilitySettings {
        listed_topics_max: size(settings.number("ottla.metrics.topics.max")),
        listed_partitions_max: size(settings.number("ottla.metrics.partitions.max")),
        listed_clients_max: size(settings.number("ottla.metrics.clients.max")),
        has_kafka_names: settings.boolean("ottla.metrics.kafka.names"),
        slow_request: Some(time(settings.number("ottla.slow.request.ms")))
            .filter(|it| !it.is_zero()),
        traces_endpoint: traces_endpoint.map(Secret::new),
        traces_trust_store: trust_store.map(|path| KeyMaterial::File {
            path: path.into(),
            password: None,
        }),
        traces_ratio: settings.double("ottla.traces.sample.ratio"),
    }
}
