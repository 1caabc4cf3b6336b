//! Decides which requests are logged as slow or rejected, and which get a span. For the others it takes no lock and counts nothing.

use std::sync::Arc;
use std::time::Duration;

use ottla_config::Config;
use ottla_metadata::image::MetadataImage;
use ottla_network::metrics::{Counter, MetricsPage};
use ottla_network::server::{CompletedRequest, HandledRequest};
use ottla_platform::clock::Clock;
use ottla_platform::seed::{Random, mix};
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::ProduceResponse;
use ottla_protocol::request::RequestHeader;
use parking_lot::Mutex;

use super::traces::{RequestSpan, SpanExporter, TracesError};

/// The logger by which users set the level of these lines.
const LOGGER: &str = "ottla_broker::slow_requests";
/// When the disk is slow, all requests are: so many are logged in each window.
const LOGGED_MAX: u32 = 10;
const LOG_WINDOW: Duration = Duration::from_secs(10);
const CLIENT_ID_CHARACTERS_MAX: usize = 100;
const REJECTED_CONTENTS: [ErrorCode; 4] = [
    ErrorCode::InvalidTimestamp,
    ErrorCode::InvalidRecord,
    ErrorCode::MessageTooLarge,
    ErrorCode::RecordListTooLarge,
];

pub(crate) struct RequestObserver {
    clock: Arc<dyn Clock>,
    slow_after: Option<Duration>,
    slow_requests: Counter,
    logged: Mutex<LogWindow>,
    rejections: Mutex<LogWindow>,
    exporter: Option<SpanExporter>,
    /// A request gets a span if its hash is below this.
    sampled_below: u64,
    /// Makes the ids of spans differ between brokers and starts.
    seed: u64,
}

#[derive(Default)]
struct LogWindow {
    began: Duration,
    lines: u32,
    skipped: u64,
}

impl LogWindow {
    /// If a line may be written now: how many were skipped before it.
    fn admit(&mut self, now: Duration) -> Option<u64> {
        if now >= self.began + LOG_WINDOW {
            (self.began, self.lines) = (now, 0);
        }
        if self.lines == LOGGED_MAX {
            self.skipped += 1;
            return None;
        }
        self.lines += 1;
        Some(std::mem::take(&mut self.skipped))
    }
}

impl RequestObserver {
    /// # Errors
    /// `ottla.traces.endpoint` or its CA certificates cannot be used.
    pub(crate) fn new(
        config: &Config,
        clock: &Arc<dyn Clock>,
        random: &mut Random,
    ) -> Result<RequestObserver, TracesError> {
        let settings = &config.observability;
        let exporter = SpanExporter::open(config)?;
        Ok(RequestObserver {
            clock: Arc::clone(clock),
            slow_after: settings.slow_request,
            slow_requests: Counter::default(),
            logged: Mutex::default(),
            rejections: Mutex::default(),
            seed: exporter.as_ref().map_or(0, |_| random.next_u64()),
            exporter,
            sampled_below: (settings.traces_ratio * u64::MAX as f64) as u64,
        })
    }

    /// Sends spans as long as it is polled, if there is a collector.
    pub(crate) async fn export(self: Arc<Self>) {
        if let Some(exporter) = &self.exporter {
            exporter.run().await;
        }
    }

    pub(crate) fn observe(&self, request: &CompletedRequest<'_>) {
        let worked = request.time.saturating_sub(request.requested_wait);
        let is_slow = self.slow_after.is_some_and(|limit| worked > limit);
        if is_slow {
            self.slow_requests.add(1);
            self.log(request);
        }
        let Some(exporter) = &self.exporter else {
            return;
        };
        // Some clients repeat their correlation ids.
        let of_request = mix(
            u64::from(request.header.correlation_id.cast_unsigned()) << 32
                | u64::from(request.time.subsec_nanos()),
        );
        let hash = mix(mix(self.seed ^ request.peer.connection_id) ^ of_request);
        if is_slow || hash < self.sampled_below {
            exporter.push(RequestSpan::new(
                request,
                client_id(request.header),
                mix(hash),
                self.clock.now_ms(),
                is_slow,
            ));
        }
    }

    fn log(&self, request: &CompletedRequest<'_>) {
        let Some(not_logged) = self.logged.lock().admit(self.clock.monotonic()) else {
            return;
        };
        tracing::warn!(
            target: LOGGER,
            api = request.header.api.name,
            version = request.header.version,
            ms = request.time.as_millis(),
            client = %request.peer.address,
            client_id = ?client_id(request.header),
            principal = ?request.peer.principal.to_string(),
            correlation_id = request.header.correlation_id,
            request_bytes = request.request_bytes,
            response_bytes = request.response_bytes,
            not_logged,
            "A request was slow"
        );
    }

    /// Logs the batches that are rejected for their contents. A producer does not send those again, so their records are lost.
    pub(crate) fn log_rejected_batches(
        &self,
        request: HandledRequest<'_>,
        response: &ProduceResponse,
        image: &MetadataImage,
    ) {
        for topic in &response.responses {
            for partition in &topic.partition_responses {
                let error = ErrorCode::from_code(partition.error_code);
                if !REJECTED_CONTENTS.contains(&error) {
                    continue;
                }
                let Some(not_logged) = self.rejections.lock().admit(self.clock.monotonic()) else {
                    continue;
                };
                let by_id = image.topic_by_id(topic.topic_id.into());
                let name = by_id.map_or(topic.name.as_str(), |it| &it.name);
                tracing::warn!(
                    partition = %format_args!("{name}-{}", partition.index),
                    error = error.name(),
                    client = %request.peer.address,
                    client_id = ?client_id(request.header),
                    principal = ?request.peer.principal.to_string(),
                    not_logged,
                    "Rejected a batch of records"
                );
            }
        }
    }

    pub(crate) fn write_metrics(&self, page: &mut MetricsPage) {
        let (waiting, dropped) = self
            .exporter
            .as_ref()
            .map_or((0, 0), SpanExporter::waiting_and_dropped);
        page.sample("ottla_slow_requests_total", self.slow_requests.get());
        page.sample("ottla_traces_waiting_spans", waiting);
        page.sample("ottla_traces_dropped_spans_total", dropped);
    }
}

fn client_id(header: &RequestHeader) -> String {
    let id = header.client_id.as_deref().unwrap_or_default();
    id.chars().take(CLIENT_ID_CHARACTERS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_limited_and_the_next_one_tells_how_many_were_skipped() {
        let mut window = LogWindow::default();
        let admitted = (0..25).filter_map(|_| window.admit(Duration::from_secs(100)));
        assert_eq!(admitted.count(), 10);
        assert_eq!(window.admit(Duration::from_secs(109)), None);
        assert_eq!(window.admit(Duration::from_secs(110)), Some(16));
    }
}
