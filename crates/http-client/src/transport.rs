//! Sends a request with reqwest, and translates its errors. Limits for time and size are up to the caller.
//!
//! reqwest adds the header `Accept: */*`, and normalizes the URL as a browser does. It removes the header
//! `Authorization` when a redirect leads to another server. Its other defaults are turned off.

use std::error::Error;
use std::io;

use bytes::Bytes;
use http_body_util::BodyExt;
use http_body_util::combinators::BoxBody;
use hyper::{Method, Request, Response};
use ottla_security::tls::ClientConfig;
use reqwest::{Client, ClientBuilder, redirect, retry};

use crate::error::HttpError;
use crate::request::Route;

const REDIRECTS_MAX: usize = 5;

/// Sends the request on a new connection, and returns when the head of the response has arrived.
pub(crate) async fn send(
    request: Request<Bytes>,
    route: Route,
    may_use_proxy: bool,
    tls: Option<&ClientConfig>,
) -> Result<Response<BoxBody<Bytes, HttpError>>, HttpError> {
    let mut builder = Client::builder().referer(false);
    if route == Route::Direct || !may_use_proxy {
        // By default reqwest uses the proxies that environment variables name.
        builder = builder.no_proxy();
    }
    let builder = builder.redirect(match (route, request.method()) {
        (Route::Web, &Method::GET) => redirect::Policy::custom(follow),
        _ => redirect::Policy::none(),
    });
    let request = request.try_into().map_err(|_| HttpError::Url)?;
    let client = client(builder, tls).map_err(|error| HttpError::Tls(root_cause(&error)))?;
    let response = client.execute(request).await.map_err(translate)?;
    Ok(Response::from(response).map(|body| body.map_err(translate).boxed()))
}

fn follow(attempt: redirect::Attempt<'_>) -> redirect::Action {
    let was_encrypted = attempt.previous().iter().any(|url| url.scheme() == "https");
    if was_encrypted && attempt.url().scheme() != "https" {
        attempt.error("it leads from https:// to a URL without TLS")
    } else if attempt.previous().len() > REDIRECTS_MAX {
        attempt.error(format!("there are more than {REDIRECTS_MAX} redirects"))
    } else {
        attempt.follow()
    }
}

fn client(builder: ClientBuilder, tls: Option<&ClientConfig>) -> reqwest::Result<Client> {
    let builder = builder
        .retry(retry::never())
        .http1_only()
        .pool_max_idle_per_host(0)
        // The defaults would close a stalled connection before the caller's time limit.
        .tcp_keepalive(None)
        .tcp_keepalive_interval(None)
        .tcp_keepalive_retries(None);
    #[cfg(target_os = "linux")]
    let builder = builder.tcp_user_timeout(None);
    with_tls(builder, tls)
}

pub(crate) fn with_tls(
    builder: ClientBuilder,
    tls: Option<&ClientConfig>,
) -> reqwest::Result<Client> {
    match tls {
        Some(tls) => builder.tls_backend_preconfigured(tls.clone()).build(),
        // By default reqwest loads the system's CA certificates even for plain HTTP, and fails if there are none.
        None => builder.tls_certs_only([]).build(),
    }
}

/// Uses only the causes of the error, because its own message has the URL, whose query may be a secret.
pub(crate) fn translate(error: reqwest::Error) -> HttpError {
    if error.is_redirect() {
        return HttpError::Redirect(root_cause(&error));
    }
    if !error.is_connect() {
        let cause = find_cause::<hyper::Error>(&error);
        return HttpError::Http(cause.map_or_else(|| root_cause(&error), ToString::to_string));
    }
    let Some(cause) = find_cause::<io::Error>(&error) else {
        return HttpError::Connect(io::Error::other(root_cause(&error)));
    };
    // The connector wraps the I/O error of a handshake in another one, and that of a lookup or of TCP in a private type.
    match cause.get_ref().filter(|inner| inner.is::<io::Error>()) {
        Some(handshake) => HttpError::Tls(handshake.to_string()),
        None => HttpError::Connect(io::Error::new(cause.kind(), cause.to_string())),
    }
}

fn find_cause<T: Error + 'static>(error: &reqwest::Error) -> Option<&T> {
    causes(error).find_map(|cause| cause.downcast_ref())
}

/// The outer errors can have a URL with a token.
pub(crate) fn root_cause(error: &dyn Error) -> String {
    causes(error)
        .last()
        .map_or_else(|| "the cause is unknown".to_owned(), ToString::to_string)
}

fn causes(error: &dyn Error) -> impl Iterator<Item = &(dyn Error + 'static)> {
    std::iter::successors(error.source(), |&cause| cause.source())
}
