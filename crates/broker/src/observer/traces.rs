//! Spans of requests, sent to an OpenTelemetry collector as OTLP over HTTP, in its JSON encoding. Kafka's requests carry
//! no trace context, so each span is a trace of its own. Requests never wait for the collector.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ottla_config::Config;
use ottla_http_client::{HttpError, Url, is_encrypted, parse_url, post_json};
use ottla_network::metrics::Counter;
use ottla_network::server::CompletedRequest;
use ottla_platform::files::read_limited;
use ottla_platform::seed::mix;
use ottla_protocol::NodeId;
use ottla_security::tls::{ClientConfig, FILE_BYTES_MAX, TlsError, web_client_config};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::sleep;

const WAITING_MAX: usize = 4096;
const SPANS_PER_POST_MAX: usize = 512;
const EXPORT_INTERVAL: Duration = Duration::from_secs(1);
const SPAN_KIND_SERVER: u8 = 2;

pub(super) struct RequestSpan {
    id: u64,
    api: &'static str,
    version: i16,
    ended_ms: i64,
    time: Duration,
    client: SocketAddr,
    client_id: String,
    correlation_id: i32,
    request_bytes: usize,
    response_bytes: usize,
    is_slow: bool,
}

impl RequestSpan {
    pub(super) fn new(
        request: &CompletedRequest<'_>,
        client_id: String,
        id: u64,
        ended_ms: i64,
        is_slow: bool,
    ) -> RequestSpan {
        RequestSpan {
            // 0 is not a valid id.
            id: id.max(1),
            api: request.header.api.name,
            version: request.header.version,
            ended_ms,
            time: request.time,
            client: request.peer.address,
            client_id,
            correlation_id: request.header.correlation_id,
            request_bytes: request.request_bytes,
            response_bytes: request.response_bytes,
            is_slow,
        }
    }

    fn to_json(&self) -> Value {
        let ended = Duration::from_millis(self.ended_ms.unsigned_abs());
        json!({
            "traceId": format!("{:016x}{:016x}", mix(self.id), self.id),
            "spanId": format!("{:016x}", self.id),
            "name": self.api,
            "kind": SPAN_KIND_SERVER,
            "startTimeUnixNano": ended.saturating_sub(self.time).as_nanos().to_string(),
            "endTimeUnixNano": ended.as_nanos().to_string(),
            "attributes": [
                text("messaging.system", "kafka"),
                text("messaging.client.id", &self.client_id),
                text("client.address", self.client.ip()),
                number("client.port", self.client.port()),
                number("ottla.api.version", self.version),
                number("ottla.correlation.id", self.correlation_id),
                number("ottla.request.bytes", self.request_bytes),
                number("ottla.response.bytes", self.response_bytes),
                {"key": "ottla.slow", "value": {"boolValue": self.is_slow}},
            ],
        })
    }
}

fn text(key: &str, value: impl ToString) -> Value {
    json!({"key": key, "value": {"stringValue": value.to_string()}})
}

/// Numbers of 64 bits are strings in this encoding.
fn number(key: &str, value: impl ToString) -> Value {
    json!({"key": key, "value": {"intValue": value.to_string()}})
}

/// Why spans cannot be exported.
#[derive(Debug, thiserror::Error)]
pub enum TracesError {
    #[error("ottla.traces.endpoint: {0}")]
    Url(#[from] HttpError),
    #[error("ottla.traces.ssl.ca.location: {0}")]
    Tls(TlsError),
    #[error(
        "ottla.traces.ssl.ca.location is not set, and this machine has no system CA certificates"
    )]
    NoTrustStore,
}

pub(super) struct SpanExporter {
    url: Url,
    tls: Option<Arc<ClientConfig>>,
    node_id: NodeId,
    waiting: Mutex<Vec<RequestSpan>>,
    dropped: Counter,
}

impl SpanExporter {
    /// `None` without `ottla.traces.endpoint`.
    pub(super) fn open(config: &Config) -> Result<Option<SpanExporter>, TracesError> {
        let settings = &config.observability;
        let Some(url) = &settings.traces_endpoint else {
            return Ok(None);
        };
        let url = parse_url(url.expose())?;
        let read = |path: &Path| read_limited(path, FILE_BYTES_MAX);
        let tls = is_encrypted(&url)
            .then(|| web_client_config(settings.traces_trust_store.clone(), read));
        Ok(Some(SpanExporter {
            url,
            tls: tls.transpose().map_err(|error| match error {
                TlsError::NoTrustStore => TracesError::NoTrustStore,
                other => TracesError::Tls(other),
            })?,
            node_id: config.node_id,
            waiting: Mutex::default(),
            dropped: Counter::default(),
        }))
    }

    pub(super) fn push(&self, span: RequestSpan) {
        let mut waiting = self.waiting.lock();
        if waiting.len() < WAITING_MAX {
            waiting.push(span)
        } else {
            self.dropped.add(1)
        }
    }

    pub(super) fn waiting_and_dropped(&self) -> (usize, u64) {
        (self.waiting.lock().len(), self.dropped.get())
    }

    /// Runs forever. What the collector does not take is dropped, with one log line for each outage.
    pub(super) async fn run(&self) {
        let mut is_failing = false;
        loop {
            sleep(EXPORT_INTERVAL).await;
            let spans = std::mem::take(&mut *self.waiting.lock());
            for (sent, some) in (0..)
                .step_by(SPANS_PER_POST_MAX)
                .zip(spans.chunks(SPANS_PER_POST_MAX))
            {
                let Err(error) = post_json(&self.url, self.body(some), self.tls.as_ref()).await
                else {
                    is_failing = false;
                    continue;
                };
                self.dropped.add((spans.len() - sent) as u64);
                if !std::mem::replace(&mut is_failing, true) {
                    tracing::warn!(
                        %error,
                        "Could not export trace spans to ottla.traces.endpoint; spans are dropped until the \
                         collector accepts them again"
                    );
                }
                break;
            }
        }
    }

    fn body(&self, spans: &[RequestSpan]) -> String {
        let resource = [
            text("service.name", "ottla"),
            text("service.version", env!("CARGO_PKG_VERSION")),
            text("service.instance.id", self.node_id),
        ];
        let spans: Vec<Value> = spans.iter().map(RequestSpan::to_json).collect();
        let of_broker = json!({"resource": {"attributes": resource}, "scopeSpans": [{"scope": {"name": "ottla"}, "spans": spans}]});
        json!({"resourceSpans": [of_broker]}).to_string()
    }
}
