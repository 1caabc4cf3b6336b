//! A request, from the address to the response's body.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt, Limited};
pub use hyper::Uri as Url;
pub use hyper::header::HeaderValue;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use hyper::http::uri::Scheme;
use hyper::{Method, Request, Response, StatusCode};
use ottla_security::tls::ClientConfig;
use tokio::time::timeout;

use crate::error::{BODY_BYTES_MAX, HttpError};

/// From the look-up of the host to the end of the response.
const EXCHANGE_MAX: Duration = Duration::from_secs(10);
/// For a transfer of any size.
const TRANSFER_MAX: Duration = Duration::from_secs(300);

/// A form to be sent, with the value of the header `Authorization`.
pub struct Form {
    pub authorization: Option<HeaderValue>,
    pub body: String,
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

/// Gets the document at an address, or posts a form there. Only the status 200 counts. `tls` is for `https:`.
///
/// # Errors
/// See [`HttpError`].
pub async fn fetch(
    url: &Url,
    form: Option<Form>,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Bytes, HttpError> {
    let body = form.map(|form| (form, "application/x-www-form-urlencoded"));
    timeout(EXCHANGE_MAX, exchange(url, body, tls))
        .await
        .unwrap_or(Err(HttpError::TimedOut(EXCHANGE_MAX)))
}

/// Posts a JSON document to an address of `http:`. Only the status 200 counts.
///
/// # Errors
/// See [`HttpError`].
pub async fn post_json(url: &Url, body: String) -> Result<Bytes, HttpError> {
    let form = Form {
        authorization: None,
        body,
    };
    let posted = timeout(
        EXCHANGE_MAX,
        exchange(url, Some((form, "application/json")), None),
    );
    posted
        .await
        .unwrap_or(Err(HttpError::TimedOut(EXCHANGE_MAX)))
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
    mut take: impl FnMut(StatusCode, &[u8]) -> bool,
) -> Result<StatusCode, HttpError> {
    let form = text.map(|body| Form {
        authorization: None,
        body,
    });
    let mut request = request(url, form.map(|form| (form, "text/plain; charset=utf-8")))?;
    request
        .headers_mut()
        .extend(authorization.map(|it| (AUTHORIZATION, it.clone())));
    let sending = async {
        let mut response = send(request, tls).await?;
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

/// `form` comes with its content type.
async fn exchange(
    url: &Url,
    form: Option<(Form, &str)>,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Bytes, HttpError> {
    let response = send(request(url, form)?, tls).await?;
    if response.status() != StatusCode::OK {
        return Err(HttpError::Status(response.status()));
    }
    let body = Limited::new(response.into_body(), BODY_BYTES_MAX);
    let body = body.collect().await.map_err(|_| HttpError::Body)?;
    Ok(body.to_bytes())
}

/// Returns when the head of the response has arrived.
async fn send(
    request: Request<Bytes>,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Response<BoxBody<Bytes, HttpError>>, HttpError> {
    if is_encrypted(request.uri()) && tls.is_none() {
        return Err(HttpError::Tls("TLS is not configured".to_owned()));
    }
    #[cfg(ottla_sim)]
    return Err(HttpError::Connect(std::io::ErrorKind::Unsupported.into()));
    #[cfg(not(ottla_sim))]
    Box::pin(crate::transport::send(request, tls.map(Arc::as_ref))).await
}

fn request(url: &Url, form: Option<(Form, &str)>) -> Result<Request<Bytes>, HttpError> {
    let host = url.authority().ok_or(HttpError::Url)?.as_str();
    // A user and password in the URL are never sent.
    let host = host.rsplit('@').next().unwrap_or(host);
    let path = url.path_and_query().map_or("/", |path| path.as_str());
    let scheme = url.scheme().ok_or(HttpError::Url)?;
    let request = Request::builder()
        .uri(format!("{scheme}://{host}{path}"))
        .header(HOST, host);
    let request = match form {
        None => request.body(Bytes::new()),
        Some((
            Form {
                authorization,
                body,
            },
            content_type,
        )) => {
            let mut request = request
                .method(Method::POST)
                .header(CONTENT_TYPE, content_type);
            if let Some(authorization) = authorization {
                request = request.header(AUTHORIZATION, authorization);
            }
            request.body(Bytes::from(body))
        }
    };
    request.map_err(|_| HttpError::Url)
}

#[cfg(test)]
mod tests;
