//! Setting the compatibility of a subject, and deleting it. Each is a request to the registry, shown as one of curl.

use axum::body::{Body, to_bytes};
use hyper::header::HOST;
use hyper::{Method, Request};
use maud::{Html, html};
use serde_json::{Value, json};

use super::preview::Preview;
use super::steps::{ConsoleAction, choice_field, named};
use crate::console::error::PageError;
use crate::console::layout::ConsoleSection;
use crate::console::pages::schemas::{level, visible_subject};
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::text::counted;
use crate::console::visit::PageRequest;
use crate::registry::config::LEVELS;

const RESPONSE_BYTES_MAX: usize = 1 << 20;

pub(super) struct SetCompatibilityAction {
    subject: String,
    level: &'static str,
}

pub(super) struct DeleteSubjectAction(String);

pub(in crate::console) struct RegistryRequest {
    pub(in crate::console) method: Method,
    pub(in crate::console) path: String,
    pub(in crate::console) body: Option<Value>,
}

impl SetCompatibilityAction {
    fn request(&self) -> RegistryRequest {
        RegistryRequest {
            method: Method::PUT,
            path: format!("/config/{}", segment(&self.subject)),
            body: Some(json!({"compatibility": self.level})),
        }
    }
}

impl ConsoleAction for SetCompatibilityAction {
    const TITLE: &str = "Set compatibility";
    const SECTION: ConsoleSection = ConsoleSection::Schemas;

    async fn fields(visit: &PageRequest) -> Result<Html, PageError> {
        let (subject, _) = visible_subject(visit, visit.segment("name")?)?;
        let now = level(visit.image.registry(), &subject);
        let chosen = Some(visit.query.get("level")).filter(|it| !it.is_empty());
        Ok(html! {
            p { "The subject " (named(subject.as_str())) " has the compatibility level " (now) "." }
            (choice_field("level", "Level", &LEVELS.map(|it| (it, it)), chosen.unwrap_or(&now)))
        })
    }

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        let level = LEVELS
            .into_iter()
            .find(|it| *it == visit.query.get("level"));
        Ok(SetCompatibilityAction {
            subject: visit.segment("name")?.to_owned(),
            level: level.ok_or_else(|| PageError::invalid("Choose a compatibility level."))?,
        })
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        visible_subject(visit, &self.subject)?;
        Ok(Preview::of(
            html! { p { "New versions of " (named(&self.subject)) " will be checked with the compatibility level " (self.level) "." } },
        ))
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        self.request().command(visit)
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        self.request().send(visit).await?;
        Ok(Self::origin(visit))
    }

    fn origin(visit: &PageRequest) -> String {
        paths::subject(visit.segment("name").unwrap_or_default())
    }
}

impl DeleteSubjectAction {
    fn request(&self) -> RegistryRequest {
        RegistryRequest {
            method: Method::DELETE,
            path: format!("/subjects/{}", segment(&self.0)),
            body: None,
        }
    }
}

impl ConsoleAction for DeleteSubjectAction {
    const TITLE: &str = "Delete subject";
    const SECTION: ConsoleSection = ConsoleSection::Schemas;
    const HAS_FORM: bool = false;

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        let (subject, _) = visible_subject(visit, visit.segment("name")?)?;
        // The registry would delete the other subject, whose name nobody has confirmed.
        if visit.image.registry().resolve_alias(subject.clone()) != subject {
            return Err(PageError::invalid(
                "This subject is an alias of another subject. Remove the alias first.",
            ));
        }
        Ok(DeleteSubjectAction(visit.segment("name")?.to_owned()))
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        let (subject, _) = visible_subject(visit, &self.0)?;
        let versions = counted(
            visit.image.registry().live_versions(&subject).count(),
            "version",
        );
        Ok(Preview::of(html! {
            p { "The subject " (named(&self.0)) " will be soft-deleted, including its " (versions) ". Consumers can still fetch the schemas by ID." }
        }))
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        self.request().command(visit)
    }

    fn destroys(&self) -> Option<&str> {
        Some(&self.0)
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        self.request().send(visit).await?;
        Ok(paths::SCHEMAS.to_owned())
    }

    fn origin(visit: &PageRequest) -> String {
        paths::subject(visit.segment("name").unwrap_or_default())
    }
}

/// curl would take dots alone for steps in the path, so they get their context before them.
pub(in crate::console) fn segment(subject: &str) -> String {
    match subject {
        "" | "." | ".." => format!(":.:{subject}"),
        _ => paths::encoded(subject),
    }
}

impl RegistryRequest {
    pub(in crate::console) fn command(&self, visit: &PageRequest) -> ShellCommand {
        let scheme = if visit.admission.connection.is_encrypted {
            "https"
        } else {
            "http"
        };
        let host = visit.head.headers.get(HOST).and_then(|it| it.to_str().ok());
        ShellCommand::new("curl --fail-with-body")
            .option("--request", &self.method)
            .options("--json", &self.body)
            .name(&format!(
                "{scheme}://{}{}",
                host.unwrap_or("localhost"),
                self.path
            ))
    }

    /// Returns the response's JSON.
    pub(in crate::console) async fn send(self, visit: &PageRequest) -> Result<Value, PageError> {
        let body = self
            .body
            .map_or_else(Body::empty, |it| it.to_string().into());
        let request = Request::builder()
            .method(self.method)
            .uri(self.path)
            .body(body);
        let request = request.map_err(|_| PageError::no_such_page())?;
        let response = visit.admission.clone().send(request).await;
        let status = response.status();
        let bytes = to_bytes(response.into_body(), RESPONSE_BYTES_MAX)
            .await
            .unwrap_or_default();
        let answer: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        if status.is_success() {
            return Ok(answer);
        }
        Err(PageError::new(
            status,
            answer["message"]
                .as_str()
                .unwrap_or("The schema registry rejected the request."),
        ))
    }
}
