//! Why a page cannot be shown or an action cannot be done, and the page that says so.

use axum::body::Body;
use hyper::{Response, StatusCode};
use maud::html;
use ottla_client::ClientError;
use ottla_protocol::ErrorCode;

use super::layout::{ConsolePage, ConsoleSection};
use super::text::{shown, shown_message};
use super::visit::PageRequest;
use super::{paths, session};

pub(super) type PageResult = Result<Response<Body>, PageError>;

#[derive(Debug)]
pub(super) struct PageError {
    pub(super) status: StatusCode,
    pub(super) message: String,
}

impl PageError {
    pub(super) fn new(status: StatusCode, message: impl Into<String>) -> PageError {
        let message = message.into();
        PageError { status, message }
    }

    /// Something is wrong with what the visitor has entered.
    pub(super) fn invalid(message: impl Into<String>) -> PageError {
        PageError::new(StatusCode::BAD_REQUEST, message)
    }

    /// For a message that was written for the command line.
    pub(super) fn sentence(message: impl ToString) -> PageError {
        PageError::invalid(super::text::sentence(&message.to_string()))
    }

    /// The same for what does not exist and what is hidden, so that names do not leak.
    pub(super) fn not_found(kind: &str, name: &str) -> PageError {
        let message = format!(
            "The {kind} \"{}\" does not exist, or you do not have permission to view it.",
            shown(name)
        );
        PageError::new(StatusCode::NOT_FOUND, message)
    }

    pub(super) fn no_such_page() -> PageError {
        PageError::new(StatusCode::NOT_FOUND, "This page does not exist.")
    }

    pub(super) fn page(&self, visit: &PageRequest) -> Response<Body> {
        let title = match self.status {
            StatusCode::NOT_FOUND => "Not found",
            StatusCode::FORBIDDEN => "Permission denied",
            status if status.is_client_error() => "Invalid request",
            _ => "Request failed",
        };
        let may_help = self.status.is_client_error() && !visit.is_signed_in();
        let body = html! {
            .card.empty {
                p role="alert" { (shown_message(&self.message)) }
                p.buttons {
                    @if may_help && visit.admission.services.sign_in.has_users() {
                        a.button.primary href=(session::sign_in_link(&visit.head.uri)) { "Sign in" }
                    }
                    a.button href=(paths::CLUSTER) { "Go to the cluster overview" }
                }
            }
        };
        let mut response = ConsolePage::new(ConsoleSection::None, title, body).respond(visit);
        *response.status_mut() = self.status;
        response
    }
}

impl From<ClientError> for PageError {
    fn from(error: ClientError) -> PageError {
        use ErrorCode::*;
        let status = match error.code() {
            Some(
                TopicAuthorizationFailed | GroupAuthorizationFailed | ClusterAuthorizationFailed,
            ) => StatusCode::FORBIDDEN,
            Some(UnknownTopicOrPartition | GroupIdNotFound) => StatusCode::NOT_FOUND,
            Some(code) if !code.retriable() => StatusCode::BAD_REQUEST,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        PageError::new(status, error.to_string())
    }
}
