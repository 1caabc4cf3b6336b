//! All metrics of a broker.

use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;

use super::fetches::FetchMetrics;
use super::history::MetricHistory;
use super::http::HttpMetrics;
use super::network::{MemoryMetrics, NetworkMetrics};
use super::page::MetricsPage;
use super::process;
use super::requests::RequestMetrics;
use super::throttling::ThrottlingMetrics;

/// The metrics of a broker, shared by `Arc`.
#[derive(Default)]
pub struct Metrics {
    pub requests: RequestMetrics,
    /// Fetched records.
    pub fetches: FetchMetrics,
    pub network: NetworkMetrics,
    pub connections: super::ClientConnections,
    pub clients: Arc<super::ClientTraffic>,
    pub http: HttpMetrics,
    /// The memory for requests.
    pub memory: MemoryMetrics,
    /// Clients that have exceeded a quota.
    pub throttling: ThrottlingMetrics,
    /// What they were before. A broker without an HTTP port keeps none.
    pub history: Mutex<MetricHistory>,
    /// Called at each scrape. The lock is held during the calls, and never together with another one.
    collectors: Mutex<Vec<Collector>>,
}

type Collector = Box<dyn Fn(&mut MetricsPage) + Send + Sync>;

impl Metrics {
    pub fn new() -> Metrics {
        Metrics::default()
    }

    /// Registers a collector that is called at each scrape, for metrics that other components count or that are
    /// computed on demand. It runs on a network thread: it must not block, and the number of its label values must be
    /// bounded.
    pub fn register_collector(&self, collector: impl Fn(&mut MetricsPage) + Send + Sync + 'static) {
        self.collectors.lock().push(Box::new(collector));
    }

    /// All metrics in the Prometheus text format.
    pub fn render(&self) -> String {
        self.render_filtered(None)
    }

    pub(crate) fn render_filtered(&self, filter: Option<super::SeriesFilter>) -> String {
        self.fill(MetricsPage::filtered(filter)).into_text()
    }

    /// Adds the current values to the history. It leaves out the other metrics, which can have thousands of series.
    pub fn record_history(&self, now_ms: i64) {
        let page = self.fill(MetricsPage::for_history()).into_text();
        self.history.lock().record(&page, now_ms);
    }

    fn fill(&self, mut page: MetricsPage) -> MetricsPage {
        page.family("ottla_build_info")
            .sample(&[("version", env!("CARGO_PKG_VERSION"))], 1);
        self.requests.write(&mut page);
        self.fetches.write(&mut page);
        self.network.write(&mut page);
        self.memory.write(&mut page);
        self.http.write(&mut page);
        page.sample(
            "ottla_http_chart_series",
            self.history.lock().named_series(),
        );
        self.throttling.write(&mut page);
        for collector in self.collectors.lock().iter() {
            collector(&mut page);
        }
        process::write(&mut page);
        page
    }
}

impl fmt::Debug for Metrics {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Metrics").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::metrics::exposition::parse;
    use crate::metrics::{ConnectionRefusal, Histogram};

    fn value(metrics: &Metrics, series: &str) -> f64 {
        let samples = parse(&metrics.render());
        let found = samples.iter().find(|(name, _)| name == series);
        found.unwrap_or_else(|| panic!("{series} in {samples:?}")).1
    }

    #[test]
    fn the_page_for_the_history_has_only_what_it_records() {
        let metrics = Metrics::new();
        metrics.register_collector(|page| page.sample("ottla_tenants", 7));
        let page = metrics.fill(MetricsPage::for_history());
        assert!(page.includes("ottla_log_flush_seconds") && !page.includes("ottla_tenants"));
        let text = page.into_text();
        assert!(
            text.contains("ottla_connections") && !text.contains("ottla_tenants"),
            "{text}"
        );
    }

    #[test]
    fn open_connections_are_those_not_yet_closed() {
        let metrics = Metrics::new();
        for _ in 0..3 {
            metrics.network.opened();
        }
        metrics.network.closed();
        metrics.network.malformed();
        metrics.network.rejected(ConnectionRefusal::MaxConnections);
        metrics
            .network
            .rejected(ConnectionRefusal::MaxConnectionsPerIp);
        metrics.memory.waited();
        assert_eq!(value(&metrics, "ottla_connections"), 2.0);
        assert_eq!(value(&metrics, "ottla_connections_opened_total"), 3.0);
        assert_eq!(value(&metrics, "ottla_connections_malformed_total"), 1.0);
        let rejected = "ottla_connections_refused_total{limit=\"max.connections\"}";
        assert_eq!(value(&metrics, rejected), 1.0);
        assert_eq!(value(&metrics, "ottla_request_memory_waits_total"), 1.0);
    }

    #[test]
    fn collectors_are_called_at_each_scrape() {
        let metrics = Metrics::new();
        let flushes = Arc::new(Histogram::default());
        let seen = flushes.clone();
        metrics.register_collector(move |page| {
            page.histogram("ottla_log_flush_seconds", &seen.snapshot());
        });
        assert_eq!(value(&metrics, "ottla_log_flush_seconds_count"), 0.0);
        flushes.observe(Duration::from_millis(1));
        assert_eq!(value(&metrics, "ottla_log_flush_seconds_count"), 1.0);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn the_resource_usage_of_the_process_is_reported() {
        let metrics = Metrics::new();
        assert!(value(&metrics, "process_resident_memory_bytes") > 100_000.0);
        assert!(value(&metrics, "process_cpu_seconds_total") >= 0.0);
        assert!(value(&metrics, "process_open_fds") >= 3.0);
        assert!(value(&metrics, "process_max_fds") >= 64.0);
        assert!(value(&metrics, "process_virtual_memory_bytes") > 100_000.0);
        assert!(value(&metrics, "process_start_time_seconds") > 1e9);
    }
}
