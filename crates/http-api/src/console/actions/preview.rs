//! A preview is the plan that runs: its confirmation is valid once, and only while what it was based on has not changed.
//!
//! The form carries a token with the broker that has shown the preview, a random ticket, and a digest of the basis. The token
//! guards against accidents and grants nothing, so a request without one is carried out as it is.

use hyper::StatusCode;
use maud::{Html, html};
use md5::{Digest, Md5};
use ottla_platform::seed::secret_bytes;
use ottla_protocol::NodeId;

use crate::console::error::PageError;
use crate::console::visit::PageRequest;

/// The field with the token.
pub(in crate::console) const TOKEN: &str = "reviewed";

pub(in crate::console) struct Preview {
    pub(super) effects: Html,
    /// If this is different at the confirmation, the preview is shown again.
    pub(super) basis: String,
}

impl Preview {
    /// It depends on all that it shows.
    pub(super) fn of(effects: Html) -> Preview {
        Preview {
            basis: effects.clone().into_string(),
            effects,
        }
    }
}

pub(in crate::console) fn new_token(visit: &PageRequest, basis: &str) -> String {
    let (broker, ticket) = (visit.broker(), u64::from_le_bytes(secret_bytes()));
    broker.statuses.previews.open(ticket);
    format!("{}.{ticket}.{}", broker.node_id, digest(basis))
}

pub(in crate::console) fn token_field(visit: &PageRequest, basis: &str) -> Html {
    html! { input type="hidden" name=(TOKEN) value=(new_token(visit, basis)); }
}

/// Uses up the token, and fails unless it was unused and made for this basis.
pub(in crate::console) async fn redeem(
    visit: &PageRequest,
    token: &str,
    basis: &str,
) -> Result<(), PageError> {
    if token.is_empty() {
        return Ok(());
    }
    let mut parts = token.split('.');
    let ticket = parts
        .next()
        .and_then(|node| Some((NodeId(node.parse().ok()?), parts.next()?.parse().ok()?)));
    let is_unused = match ticket {
        Some((node, ticket)) => visit.broker().close_preview(node, ticket).await,
        None => false,
    };
    if !is_unused {
        let message = "This confirmation has already been used, or has expired, so this request has changed nothing. \
                       Before you confirm again, check whether the change has been made.";
        Err(PageError::new(StatusCode::CONFLICT, message))
    } else if parts.next() == Some(&digest(basis)) {
        Ok(())
    } else {
        Err(outdated())
    }
}

pub(in crate::console) fn outdated() -> PageError {
    let message = "The preview was out of date, so nothing was changed. Check the new preview, and confirm again.";
    PageError::new(StatusCode::CONFLICT, message)
}

fn digest(basis: &str) -> String {
    hex::encode(Md5::digest(basis))
}
