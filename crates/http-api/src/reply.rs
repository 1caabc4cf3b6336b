//! Builds responses.

use std::convert::Infallible;

use axum::body::Body;
use hyper::header::{CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE};
use hyper::{Response, StatusCode};
use ottla_metadata::registry::RegistryError;
use serde::Serialize;

pub(crate) type Answer = Result<Response<Body>, RegistryError>;

pub(crate) const REGISTRY_JSON: &str = "application/vnd.schemaregistry.v1+json";
const CHALLENGE: &str = "Basic realm=\"ottla\", charset=\"UTF-8\"";
/// Long responses are made in pieces of about this size.
const PIECE_BYTES: usize = 32 << 10;

#[derive(Serialize)]
struct ErrorBody<'a> {
    error_code: u32,
    message: &'a str,
}

pub(crate) fn response(content_type: &'static str, body: impl Into<Body>) -> Response<Body> {
    let mut response = Response::new(body.into());
    let content_type = HeaderValue::from_static(content_type);
    response.headers_mut().insert(CONTENT_TYPE, content_type);
    response
}

pub(crate) fn json(value: &impl Serialize) -> Answer {
    Ok(response(REGISTRY_JSON, to_json(value)))
}

pub(crate) fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("all keys of maps are texts")
}

/// A body that is made as fast as its client reads it, so that slow readers hold little memory.
pub(crate) fn streamed(mut parts: impl Iterator<Item = String> + Send + 'static) -> Body {
    let pieces = std::iter::from_fn(move || {
        let mut piece = parts.next()?;
        while piece.len() < PIECE_BYTES
            && let Some(part) = parts.next()
        {
            piece += &part;
        }
        Some(Ok::<_, Infallible>(piece))
    });
    Body::from_stream(futures::stream::iter(pieces))
}

pub(crate) fn json_array<T: Serialize>(items: impl Iterator<Item = T> + Send + 'static) -> Answer {
    let items = items.enumerate();
    let items = items.map(|(at, item)| [if at == 0 { "" } else { "," }, &to_json(&item)].concat());
    let parts = ["[".to_owned()]
        .into_iter()
        .chain(items)
        .chain(["]".to_owned()]);
    Ok(response(REGISTRY_JSON, streamed(parts)))
}

pub(crate) fn rejection(error: &RegistryError) -> Response<Body> {
    let body = ErrorBody {
        error_code: error.code.number(),
        message: &error.message,
    };
    let mut response = response(REGISTRY_JSON, to_json(&body));
    let status = StatusCode::from_u16(error.code.http_status());
    *response.status_mut() = status.expect("each code begins with a status");
    if response.status() == StatusCode::UNAUTHORIZED {
        let challenge = HeaderValue::from_static(CHALLENGE);
        response.headers_mut().insert(WWW_AUTHENTICATE, challenge);
    }
    response
}
