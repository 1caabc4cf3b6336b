//! Builds the response to a request for one of the port's own paths, and passes on the others.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::header::{
    ACCEPT, ALLOW, AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE, HeaderValue, LOCATION, RETRY_AFTER,
    WWW_AUTHENTICATE,
};
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode};
use parking_lot::Mutex;

use super::application::{HttpApplication, HttpBody, HttpConnection};
use super::guard::SiteGuard;
use super::health::Health;
use super::metrics_access::{MetricsAccess, MetricsRejection};
use super::sign_in::SignInRejection;
use crate::metrics::Metrics;

/// The data of the pages.
#[derive(Clone)]
pub struct Pages {
    /// For `/metrics`.
    pub metrics: Arc<Metrics>,
    pub metrics_access: Arc<MetricsAccess>,
    pub guard: Arc<SiteGuard>,
    /// For `/livez` and `/readyz`.
    pub health: Arc<Health>,
    /// For all other paths.
    pub application: ApplicationSlot,
}

/// Empty while the broker starts and stops.
pub type ApplicationSlot = Arc<Mutex<Option<Arc<dyn HttpApplication>>>>;

const OWN_PATHS: [&str; 5] = ["/", "/metrics", "/livez", "/readyz", "/readyz/replicas"];

const TEXT: &str = "text/plain; charset=utf-8";
const METRICS: &str = "text/plain; version=0.0.4; charset=utf-8";

const CHALLENGE: &str = "Basic realm=\"ottla\", charset=\"UTF-8\"";

const INDEX: &str = "\
ottla

/metrics  metrics in Prometheus text format
/livez    200 if the process is healthy, 503 if it must be restarted
/readyz   200 if the broker is ready for clients, otherwise 503 with the reason
/readyz/replicas  the same, but only after the broker's replicas have caught up
/subjects the schema registry (Confluent-compatible API)
/topics   the REST gateway
/ui/      the web console
";

impl Pages {
    /// Builds the response. For HEAD, the server does not send the body. A client that `lacks_tls` gets only the port's
    /// own paths, which have no records.
    pub(super) async fn respond(
        &self,
        request: Request<Incoming>,
        client: &HttpConnection,
        lacks_tls: bool,
    ) -> Response<HttpBody> {
        let own = if OWN_PATHS.contains(&request.uri().path()) {
            self.own_page(&request.into_parts().0, client).await
        } else if lacks_tls {
            let text = "this port requires TLS, as the Kafka listeners do: connect with https://\n";
            page(StatusCode::FORBIDDEN, TEXT, text)
        } else {
            let application = self.application.lock().clone();
            if let Some(application) = application {
                return application.respond(request, client).await;
            }
            let text = "the broker is starting or stopping: see /readyz for its status\n";
            page(StatusCode::SERVICE_UNAVAILABLE, TEXT, text)
        };
        own.map(|body| body.map_err(|never| match never {}).boxed_unsync())
    }

    async fn own_page(&self, request: &Parts, client: &HttpConnection) -> Response<Full<Bytes>> {
        let method = &request.method;
        // Clients of a schema registry test their connection in this way.
        if request.uri.path() == "/"
            && (method == Method::POST || (method == Method::GET && asks_for_json(request)))
        {
            return page(StatusCode::OK, "application/json", "{}");
        }
        if method != Method::GET && method != Method::HEAD {
            let rejection = "this path supports only GET and HEAD\n";
            let mut response = page(StatusCode::METHOD_NOT_ALLOWED, TEXT, rejection);
            let allowed = HeaderValue::from_static("GET, HEAD");
            response.headers_mut().insert(ALLOW, allowed);
            return response;
        }
        match request.uri.path() {
            "/metrics" => {
                if let Err(error) = self.guard.check(method, &request.headers) {
                    let status = StatusCode::MISDIRECTED_REQUEST;
                    return page(status, TEXT, error.message + "\n");
                }
                let authorization = request.headers.get(AUTHORIZATION);
                let authorization = authorization.map(HeaderValue::as_bytes);
                match self.metrics_access.check(client, authorization).await {
                    Ok(filter) => page(
                        StatusCode::OK,
                        METRICS,
                        self.metrics.render_filtered(filter),
                    ),
                    Err(rejection) => rejected(&rejection),
                }
            }
            "/livez" => probe(self.health.liveness()),
            "/readyz" => probe(self.health.readiness()),
            "/readyz/replicas" => probe(self.health.replica_readiness()),
            _ if asks_for_html(request) => {
                let mut response = page(StatusCode::SEE_OTHER, TEXT, INDEX);
                let console = HeaderValue::from_static("/ui/");
                response.headers_mut().insert(LOCATION, console);
                response
            }
            _ => page(StatusCode::OK, TEXT, INDEX),
        }
    }
}

fn asks_for_html(request: &Parts) -> bool {
    let accepted = request.headers.get(ACCEPT).and_then(|it| it.to_str().ok());
    accepted.is_some_and(|types| types.starts_with("text/html"))
}

fn asks_for_json(request: &Parts) -> bool {
    let accepted = request.headers.get(ACCEPT).and_then(|it| it.to_str().ok());
    accepted.is_some_and(|types| types.contains("json")) && !asks_for_html(request)
}

fn probe(state: Result<(), String>) -> Response<Full<Bytes>> {
    match state {
        Ok(()) => page(StatusCode::OK, TEXT, "ok\n"),
        Err(reason) => page(StatusCode::SERVICE_UNAVAILABLE, TEXT, format!("{reason}\n")),
    }
}

/// Says what to do, since people see the text in the state of Prometheus's target or from curl.
fn rejected(rejection: &MetricsRejection) -> Response<Full<Bytes>> {
    let (status, text) = match rejection {
        MetricsRejection::Starting => (
            StatusCode::SERVICE_UNAVAILABLE,
            "the broker is starting and cannot check permissions for metrics yet: see /readyz for its status".to_owned(),
        ),
        MetricsRejection::NotAuthenticated(why) => {
            let status = match why {
                SignInRejection::NoCredentials
                | SignInRejection::WrongPassword { .. }
                | SignInRejection::InvalidToken(_) => StatusCode::UNAUTHORIZED,
                SignInRejection::TooManyFailures { .. } => StatusCode::TOO_MANY_REQUESTS,
                SignInRejection::NotEncrypted | SignInRejection::NoCertificate => StatusCode::FORBIDDEN,
            };
            (status, why.to_string())
        }
        MetricsRejection::NotAuthorized(principal) => (
            StatusCode::FORBIDDEN,
            format!("{principal} is not authorized to read metrics: the Describe permission on the cluster is required"),
        ),
    };
    let mut response = page(status, TEXT, text + "\n");
    let headers = response.headers_mut();
    if status == StatusCode::UNAUTHORIZED {
        headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static(CHALLENGE));
    }
    if let MetricsRejection::NotAuthenticated(SignInRejection::TooManyFailures { wait }) = rejection
    {
        headers.insert(RETRY_AFTER, seconds(*wait).into());
    }
    response
}

/// Rounded up, so that nobody comes back too early.
fn seconds(time: Duration) -> u64 {
    time.as_secs() + u64::from(time.subsec_nanos() > 0)
}

fn page(
    status: StatusCode,
    content_type: &'static str,
    body: impl Into<Bytes>,
) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
