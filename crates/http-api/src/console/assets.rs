//! Style, script and pictures. They are part of the program, and their names have a hash, so browsers may keep them.

use std::sync::LazyLock;

use axum::body::Body;
use hyper::header::{CACHE_CONTROL, HeaderValue};
use hyper::{Response, StatusCode};
use md5::{Digest, Md5};

use crate::reply::response;

pub(super) const DIRECTORY: &str = "/ui/assets/";

const CSS: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

/// Name, type and content.
#[rustfmt::skip]
const ASSETS: &[(&str, &str, &str)] = &[
    ("console.css", CSS, include_str!("assets/console.css")),
    ("console.js", SCRIPT, include_str!("assets/console.js")),
    ("charts.css", CSS, include_str!("assets/charts.css")),
    ("records.css", CSS, include_str!("assets/records.css")),
    ("records.js", SCRIPT, include_str!("assets/records.js")),
    ("stream.js", SCRIPT, include_str!("assets/stream.js")),
    ("icon.svg", "image/svg+xml", include_str!("assets/icon.svg")),
];

static HASHED_NAMES: LazyLock<Vec<String>> = LazyLock::new(|| {
    let hashed = |(name, _, content): &(&str, &str, &str)| {
        format!("{}-{name}", &hex::encode(Md5::digest(content))[..12])
    };
    ASSETS.iter().map(hashed).collect()
});

pub(super) fn url(name: &str) -> String {
    let at = ASSETS.iter().position(|it| it.0 == name);
    format!(
        "{DIRECTORY}{}",
        HASHED_NAMES[at.expect("it is in the table")]
    )
}

pub(super) fn respond(hashed_name: &str) -> Response<Body> {
    let Some(at) = HASHED_NAMES.iter().position(|it| it == hashed_name) else {
        let mut missing = response("text/plain", "File not found.\n");
        *missing.status_mut() = StatusCode::NOT_FOUND;
        return missing;
    };
    let (_, content_type, content) = ASSETS[at];
    let mut found = response(content_type, content);
    let for_good = HeaderValue::from_static("max-age=31536000, immutable");
    found.headers_mut().insert(CACHE_CONTROL, for_good);
    found
}
