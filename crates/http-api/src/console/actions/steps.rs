//! The steps of an action: its form, a review with the command that does the same, and the confirmation.
//!
//! What the visitor has entered is in the URL, and the confirmation is sent to the URL of the review. Hidden fields would not do
//! for that, because browsers change the ends of lines in them.

use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use maud::{Html, html};
use ottla_client::Address;
use tokio::time::timeout;

use super::preview::{Preview, TOKEN, redeem, token_field};
use crate::console::error::{PageError, PageResult};
use crate::console::layout::{ConsolePage, ConsoleSection, redirect};
use crate::console::shell_command::ShellCommand;
use crate::console::text::{shown, shown_message};
use crate::console::visit::PageRequest;
use crate::console::{paths, session, widgets};

/// The parameter that says that the form was filled in.
const REVIEW: &str = "review";
/// The ID by which a review adds fields to its confirmation.
pub(super) const CONFIRMATION_FORM: &str = "confirmation-form";
/// How long this broker waits to learn of a change, so that the next page shows it.
const CATCH_UP_MAX: Duration = Duration::from_secs(2);

pub(in crate::console) trait ConsoleAction: Sized + Send + Sync {
    /// Also the label of its button.
    const TITLE: &str;
    const SECTION: ConsoleSection;
    const HAS_FORM: bool = true;

    /// The fields of its form.
    fn fields(_: &PageRequest) -> impl Future<Output = Result<Html, PageError>> + Send {
        async { Ok(Html::default()) }
    }

    /// From the URL.
    fn read(visit: &PageRequest) -> Result<Self, PageError>;

    /// What it would do. It fails if that can be foreseen.
    fn review(
        &self,
        visit: &PageRequest,
    ) -> impl Future<Output = Result<Preview, PageError>> + Send;

    fn command(&self, visit: &PageRequest) -> ShellCommand;

    /// The name of what it destroys, which has to be typed.
    fn destroys(&self) -> Option<&str> {
        None
    }

    /// Fields of the confirmation, for what must not be in a URL.
    fn secret_fields(&self, _: &PageRequest) -> Html {
        Html::default()
    }

    /// Returns the page that shows the result.
    fn run(&self, visit: &PageRequest) -> impl Future<Output = Result<String, PageError>> + Send;

    /// The page that it was begun from.
    fn origin(visit: &PageRequest) -> String;
}

pub(super) fn step<A: ConsoleAction>(visit: &PageRequest) -> BoxFuture<'_, PageResult> {
    let responding = async move {
        if A::HAS_FORM && !visit.query.has(REVIEW) && !visit.is_change() {
            return form::<A>(visit, None).await;
        }
        let action = match A::read(visit) {
            Ok(action) => action,
            Err(error) if A::HAS_FORM => return form::<A>(visit, Some(error)).await,
            Err(error) => return Err(error),
        };
        let mut problem = None;
        if visit.is_change() {
            match confirmed(&action, visit).await {
                Ok(next) => return done(visit, visit.segment("action")?, &next).await,
                Err(error) => problem = Some(error),
            }
        }
        match action.review(visit).await {
            Ok(preview) => Ok(page::<A>(visit, review(&action, visit, &preview), problem)),
            Err(error) if A::HAS_FORM => form::<A>(visit, problem.or(Some(error))).await,
            Err(error) => Err(problem.unwrap_or(error)),
        }
    };
    responding.boxed()
}

async fn confirmed(action: &impl ConsoleAction, visit: &PageRequest) -> Result<String, PageError> {
    let typed = visit.form.get("confirmation").trim();
    if action
        .destroys()
        .is_some_and(|name| shown(name).trim() != typed)
    {
        return Err(PageError::invalid(
            "The name that you typed does not match. Nothing was changed.",
        ));
    }
    if visit.form.has(TOKEN) {
        let basis = basis_of(visit, &action.review(visit).await?);
        redeem(visit, visit.form.get(TOKEN), &basis).await?;
    }
    action.run(visit).await
}

/// A topic that has been created again is another one.
fn basis_of(visit: &PageRequest, preview: &Preview) -> String {
    let topic = visit
        .segment("name")
        .ok()
        .and_then(|it| visit.image.topic(it));
    format!(
        "{} {:?} {}",
        visit.link_with(&[]),
        topic.map(|it| it.id),
        preview.basis
    )
}

/// Leads to the next page, which says that the action is done.
pub(in crate::console) async fn done(visit: &PageRequest, action: &str, next: &str) -> PageResult {
    // The registry is part of the metadata, so this catches up with all of it.
    let _ = timeout(CATCH_UP_MAX, visit.broker().catch_up_with_registry()).await;
    let joint = if next.contains('?') { '&' } else { '?' };
    let action = paths::encoded(action);
    Ok(redirect(&format!("{next}{joint}{}={action}", paths::DONE)))
}

async fn form<A: ConsoleAction>(visit: &PageRequest, problem: Option<PageError>) -> PageResult {
    let fields = A::fields(visit).await?;
    let body = html! {
        form.fields action=(visit.head.uri.path()) {
            (fields)
            input type="hidden" name=(REVIEW) value="on";
            .buttons { button.primary { "Review" } a.button href=(A::origin(visit)) { "Cancel" } }
        }
    };
    Ok(page::<A>(visit, body, problem))
}

fn review<A: ConsoleAction>(action: &A, visit: &PageRequest, preview: &Preview) -> Html {
    let ways_back = html! {
        @if A::HAS_FORM { a.button href=(visit.link_with(&[(REVIEW, "")])) { "Back" } }
        a.button href=(A::origin(visit)) { "Cancel" }
    };
    html! {
        (preview.effects)
        h2 { "Equivalent command" }
        (widgets::command(&action.command(visit)))
        @if visit.may_make_changes() {
            p.footnote { "Add credentials to the command if the cluster requires them." }
            form.fields id=(CONFIRMATION_FORM) method="post" action=(visit.link_with(&[])) {
                (token_field(visit, &basis_of(visit, preview)))
                (action.secret_fields(visit))
                @if let Some(name) = action.destroys() {
                    label {
                        span { "Type " code { (shown(name)) } " to confirm" }
                        input name="confirmation" autofocus autocomplete="off" autocapitalize="none" spellcheck="false";
                    }
                }
                .buttons {
                    button class=(if action.destroys().is_some() { "primary danger" } else { "primary" }) { (A::TITLE) }
                    (ways_back)
                }
            }
        } @else {
            (sign_in_needed(visit, &ways_back))
        }
    }
}

/// In the place of the button that makes a change.
pub(in crate::console) fn sign_in_needed(visit: &PageRequest, ways_back: &Html) -> Html {
    html! {
        @if visit.admission.services.sign_in.has_users() {
            p { "You must sign in to make changes." }
            .buttons { a.button.primary href=(session::sign_in_link(&visit.head.uri)) { "Sign in" } (ways_back) }
        } @else {
            h2 { "To make this change in the console" }
            (session::no_users(&visit.admission.services))
            .buttons { (ways_back) }
        }
    }
}

fn page<A: ConsoleAction>(
    visit: &PageRequest,
    body: Html,
    problem: Option<PageError>,
) -> hyper::Response<axum::body::Body> {
    form_page(visit, (A::SECTION, A::TITLE), &body, problem)
}

pub(in crate::console) fn form_page(
    visit: &PageRequest,
    (section, title): (ConsoleSection, &str),
    body: &Html,
    problem: Option<PageError>,
) -> hyper::Response<axum::body::Body> {
    let body = html! {
        .card.padded.narrow {
            @if let Some(problem) = &problem { (widgets::problem(&problem.message)) }
            (body)
        }
    };
    let page = ConsolePage::new(section, title, body);
    let mut response = ConsolePage {
        is_detail: true,
        assets: &["records.css"],
        ..page
    }
    .respond(visit);
    if let Some(problem) = problem {
        *response.status_mut() = problem.status;
    }
    response
}

/// The command for this cluster, and not for the one that a shell happens to be set up for.
pub(in crate::console) fn at_this_broker(
    visit: &PageRequest,
    command: ShellCommand,
) -> ShellCommand {
    let broker = visit.image.broker(visit.broker().node_id);
    let addresses = broker
        .iter()
        .flat_map(|it| &it.endpoints)
        .map(|it| Address::new(&it.host, it.port));
    // A broker in a container has one listener for its host, and one for other containers.
    let address = addresses.min_by_key(|it| it.is_loopback() != visit.names_loopback());
    command.options("-b", address.map(|it| it.to_string()))
}

/// A line of a form, with what the URL has for it.
pub(in crate::console) fn text_field(
    visit: &PageRequest,
    name: &str,
    label: &str,
    hint: &str,
) -> Html {
    line_field(name, label, visit.query.get(name), hint)
}

/// The script adds the time zone of the page to a time that has none.
pub(in crate::console) fn time_field(
    visit: &PageRequest,
    name: &str,
    label: &str,
    hint: &str,
) -> Html {
    html! { .field data-time { (text_field(visit, name, label, hint)) div { (widgets::time_zone_button()) } } }
}

pub(in crate::console) fn line_field(name: &str, label: &str, value: &str, hint: &str) -> Html {
    html! {
        .field {
            label {
                span { (label) }
                input name=(name) value=(value) aria-describedby={ (name) "-hint" }
                    autocomplete="off" autocapitalize="none" spellcheck="false";
            }
            small.muted id={ (name) "-hint" } { (hint) }
        }
    }
}

pub(in crate::console) fn area_field(
    name: &str,
    label: &str,
    (value, rows): (&str, u8),
    hint: &str,
) -> Html {
    html! {
        .field {
            label for=(name) { span { (label) } }
            // Browsers drop a line feed at the start of the element.
            textarea id=(name) name=(name) rows=(rows) aria-describedby={ (name) "-hint" } spellcheck="false" { "\n" (value) }
            small.muted id={ (name) "-hint" } { (hint) }
        }
    }
}

pub(in crate::console) fn choice_field(
    name: &str,
    label: &str,
    all: &[(impl AsRef<str>, impl AsRef<str>)],
    chosen: &str,
) -> Html {
    html! { .field { label for=(name) { span { (label) } } select id=(name) name=(name) { (widgets::options(all, chosen)) } } }
}

/// `None` if the field is empty.
pub(in crate::console) fn count_in<T: TryFrom<u32>>(
    visit: &PageRequest,
    name: &str,
) -> Result<Option<T>, PageError> {
    let text = visit.query.get(name).trim();
    let count = text
        .parse::<u32>()
        .ok()
        .filter(|it| *it > 0)
        .and_then(|it| T::try_from(it).ok());
    if count.is_some() || text.is_empty() {
        Ok(count)
    } else {
        Err(PageError::invalid(format!(
            "\"{}\" is not a valid number of {name}.",
            shown(text)
        )))
    }
}

/// A name within a sentence.
pub(in crate::console) fn named(name: &str) -> Html {
    html! { strong.name { (shown_message(name)) } }
}
