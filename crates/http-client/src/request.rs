//! A request, from the address to the response's body.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt, Limited};
pub use hyper::Uri as Url;
pub use hyper::header::HeaderValue;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderName, USER_AGENT};
use hyper::http::uri::Scheme;
pub use hyper::{Method, StatusCode};
use hyper::{Request, Response};
use ottla_security::tls::ClientConfig;
use percent_encoding::percent_decode_str;
use tokio::time::timeout;

use crate::error::{BODY_BYTES_MAX, HttpError};

/// From the look-up of the host to the end of the response.
const EXCHANGE_MAX: Duration = Duration::from_secs(10);
/// For a transfer of any size.
const TRANSFER_MAX: Duration = Duration::from_secs(300);

/// What matters of the response of a webhook.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct WebhookResponse {
    pub status: u16,
    pub retry_after_ms: Option<u64>,
    /// Only its beginning, if it is long.
    pub body: Vec<u8>,
}

/// How a request reaches its server.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum Route {
    Direct,
    /// Through the proxy that the environment names, and along the redirects of a GET request.
    Web,
}

/// Checks an address of `http:` or `https:`.
///
/// # Errors
/// It is another address.
pub fn parse_url(text: &str) -> Result<Url, HttpError> {
    let url: Url = text.parse().map_err(|_| HttpError::Url)?;
    let is_known = matches!(url.scheme_str(), Some("http" | "https"));
    if is_known && url.host().is_some_and(|host| !host.is_empty()) {
        Ok(url)
    } else {
        Err(HttpError::Url)
    }
}

/// Whether a request to this address needs TLS.
pub fn is_encrypted(url: &Url) -> bool {
    url.scheme() == Some(&Scheme::HTTPS)
}

/// Whether the address names this machine.
pub fn is_loopback(url: &Url) -> bool {
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|it: IpAddr| it.is_loopback())
}

/// Gets the document at an address. `tls` is for `https:`.
///
/// # Errors
/// See [`HttpError`].
pub async fn fetch(url: &Url, tls: Option<&Arc<ClientConfig>>) -> Result<Bytes, HttpError> {
    exchange(request(url, None, None)?, Route::Direct, tls).await
}

/// Gets a key set or a discovery document. The request uses the proxy that `https_proxy`, `http_proxy` and `no_proxy` name,
/// unless the server is on this machine. It follows redirects, but never from `https:` to `http:`, and its credentials go to
/// no other server.
///
/// # Errors
/// See [`HttpError`].
pub async fn ask_authorization_server(
    url: &Url,
    authorization: Option<HeaderValue>,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Bytes, HttpError> {
    exchange(request(url, authorization, None)?, Route::Web, tls).await
}

/// Posts a JSON document.
///
/// # Errors
/// See [`HttpError`].
pub async fn post_json(
    url: &Url,
    body: String,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Bytes, HttpError> {
    let request = request(url, None, Some((body, "application/json")))?;
    exchange(request, Route::Direct, tls).await
}

/// Gets a document of any size, or posts a text. `take` gets each piece of the response's body, whatever the status, and
/// says whether it wants more.
///
/// # Errors
/// See [`HttpError`].
pub async fn transfer(
    url: &Url,
    authorization: Option<&HeaderValue>,
    text: Option<String>,
    tls: Option<&Arc<ClientConfig>>,
    take: impl FnMut(StatusCode, &[u8]) -> bool,
) -> Result<StatusCode, HttpError> {
    let body = text.map(|text| (text, "text/plain; charset=utf-8"));
    receive(request(url, authorization.cloned(), body)?, tls, take).await
}

/// Like [`transfer`], with any method, any headers, and a JSON document as the body.
///
/// # Errors
/// See [`HttpError`].
pub async fn transfer_json(
    (method, url): (Method, &Url),
    headers: Vec<(String, String)>,
    json: Option<String>,
    tls: Option<&Arc<ClientConfig>>,
    take: impl FnMut(StatusCode, &[u8]) -> bool,
) -> Result<StatusCode, HttpError> {
    let mut request = request(url, None, json.map(|json| (json, "application/json")))?;
    *request.method_mut() = method;
    receive(with_headers(request, headers)?, tls, take).await
}

/// Posts to an authorization server, through the proxy of the environment. Returns the response whatever its status.
pub(crate) async fn post_with_headers(
    url: &Url,
    (headers, body): (Vec<(String, String)>, Bytes),
    tls: Option<&Arc<ClientConfig>>,
) -> Result<WebhookResponse, HttpError> {
    let mut request = with_headers(request(url, None, None)?, headers)?;
    (*request.method_mut(), *request.body_mut()) = (Method::POST, body);
    let exchanging = async {
        let (head, body) = send(request, Route::Web, tls).await?.into_parts();
        let body = Limited::new(body, BODY_BYTES_MAX).collect().await;
        Ok(WebhookResponse {
            status: head.status.as_u16(),
            retry_after_ms: None,
            body: body.map_err(|_| HttpError::Body)?.to_bytes().into(),
        })
    };
    let exchanged = timeout(EXCHANGE_MAX, exchanging).await;
    exchanged.unwrap_or(Err(HttpError::TimedOut(EXCHANGE_MAX)))
}

fn with_headers(
    mut request: Request<Bytes>,
    headers: Vec<(String, String)>,
) -> Result<Request<Bytes>, HttpError> {
    for (name, value) in headers {
        let header = HeaderName::try_from(&name).ok().zip(value.parse().ok());
        let (name, value) = header.ok_or(HttpError::Header(name))?;
        request.headers_mut().insert(name, value);
    }
    Ok(request)
}

async fn receive(
    request: Request<Bytes>,
    tls: Option<&Arc<ClientConfig>>,
    mut take: impl FnMut(StatusCode, &[u8]) -> bool,
) -> Result<StatusCode, HttpError> {
    let sending = async {
        let mut response = send(request, Route::Direct, tls).await?;
        while let Some(frame) = response.frame().await {
            if !take(response.status(), &frame?.into_data().unwrap_or_default()) {
                break;
            }
        }
        Ok(response.status())
    };
    let sent = timeout(TRANSFER_MAX, sending).await;
    sent.unwrap_or(Err(HttpError::TimedOut(TRANSFER_MAX)))
}

/// Returns the body of a response with a status from 200 to 299.
async fn exchange(
    request: Request<Bytes>,
    route: Route,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Bytes, HttpError> {
    let exchanging = async {
        let response = send(request, route, tls).await?;
        let status = response.status();
        if !status.is_success() {
            return Err(HttpError::Status(status));
        }
        let body = Limited::new(response.into_body(), BODY_BYTES_MAX)
            .collect()
            .await;
        body.map(|it| it.to_bytes()).map_err(|_| HttpError::Body)
    };
    let exchanged = timeout(EXCHANGE_MAX, exchanging).await;
    exchanged.unwrap_or(Err(HttpError::TimedOut(EXCHANGE_MAX)))
}

/// Returns when the head of the response has arrived.
#[cfg_attr(
    ottla_sim,
    expect(unused_variables, reason = "the simulator sends nothing")
)]
async fn send(
    request: Request<Bytes>,
    route: Route,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Response<BoxBody<Bytes, HttpError>>, HttpError> {
    if is_encrypted(request.uri()) && tls.is_none() {
        return Err(HttpError::Tls("TLS is not configured".to_owned()));
    }
    #[cfg(ottla_sim)]
    return Err(HttpError::Connect(std::io::ErrorKind::Unsupported.into()));
    #[cfg(not(ottla_sim))]
    {
        let may_use_proxy = !is_loopback(request.uri());
        let tls = tls.map(Arc::as_ref);
        Box::pin(crate::transport::send(request, route, may_use_proxy, tls)).await
    }
}

/// `body` comes with its content type. Without `authorization`, the user and password of the URL are sent.
fn request(
    url: &Url,
    authorization: Option<HeaderValue>,
    body: Option<(String, &str)>,
) -> Result<Request<Bytes>, HttpError> {
    let authority = url.authority().ok_or(HttpError::Url)?.as_str();
    let (credentials, host) = match authority.rsplit_once('@') {
        Some((credentials, host)) => (Some(credentials), host),
        None => (None, authority),
    };
    let path = url.path_and_query().map_or("/", |path| path.as_str());
    let scheme = url.scheme().ok_or(HttpError::Url)?;
    let mut request = Request::builder()
        .uri(format!("{scheme}://{host}{path}"))
        .header(USER_AGENT, concat!("ottla/", env!("CARGO_PKG_VERSION")));
    if let Some(authorization) = authorization.or_else(|| credentials.map(basic)) {
        request = request.header(AUTHORIZATION, authorization);
    }
    let request = match body {
        None => request.body(Bytes::new()),
        Some((body, content_type)) => request
            .method(Method::POST)
            .header(CONTENT_TYPE, content_type)
            .body(Bytes::from(body)),
    };
    request.map_err(|_| HttpError::Url)
}

fn basic(credentials: &str) -> HeaderValue {
    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
    let decoded: Vec<u8> = percent_decode_str(&format!("{user}:{password}")).collect();
    let header = HeaderValue::try_from(format!("Basic {}", BASE64_STANDARD.encode(decoded)));
    let mut header = header.expect("base64 is valid in a header");
    header.set_sensitive(true);
    header
}

#[cfg(test)]
mod tests;
