//! Which letters a page is about. Its parameters are the options of `ottla group dead-letters`.

use std::sync::Arc;

use hyper::StatusCode;
use maud::{Html, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_client::Client;
use ottla_client::text::timestamps::parse_timestamp;
use ottla_dead_letters::{
    CAUSES, DeadLetterLimits, DeadLetterQueue, LetterError, LetterNotice, LetterSelection,
    parse_place,
};

use crate::console::error::PageError;
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::visit::{FormFields, PageRequest};
use crate::console::widgets::{options, time_zone_button};

const LIMITS: DeadLetterLimits = DeadLetterLimits {
    // About 5 MiB.
    blocks_max: 100_000,
    readers_max: 2,
};

/// Parameters and their options.
pub(super) const FIELDS: [(&str, &str); 7] = [
    ("cause", "--cause"),
    ("reason", "--reason"),
    ("since", "--since"),
    ("until", "--until"),
    ("key", "--key"),
    ("letter", "--letter"),
    ("limit", "--limit"),
];

/// The group in the path.
pub(super) fn visible_group(visit: &PageRequest) -> Result<Arc<str>, PageError> {
    let group = visit.segment("group")?;
    if visit.may(Operation::DescribeConfigs, AclResource::Group(group)) {
        Ok(group.into())
    } else {
        Err(PageError::not_found("group", group))
    }
}

pub(super) fn letters_page(group: &str, body: Html) -> ConsolePage {
    ConsolePage {
        is_detail: true,
        assets: &["records.css"],
        buttons: html! { (time_zone_button()) a.button href=(paths::group(group)) { "Show the group" } },
        ..ConsolePage::new(ConsoleSection::DeadLetters, group, body)
    }
}

pub(super) fn parse(fields: &FormFields, now_ms: i64) -> Result<LetterSelection, PageError> {
    let field = |name| Some(fields.get(name)).filter(|it| !it.is_empty());
    let time = |name| {
        field(name)
            .map(|it| parse_timestamp(it, now_ms))
            .transpose()
            .map_err(PageError::invalid)
    };
    if field("cause").is_some_and(|it| !CAUSES.contains(&it)) {
        return Err(PageError::invalid(format!(
            "The cause must be one of: {}.",
            CAUSES.join(", ")
        )));
    }
    let limit = field("limit").map(str::parse).transpose();
    Ok(LetterSelection {
        cause: field("cause").map(str::to_owned).into_iter().collect(),
        reason: field("reason").map(str::to_owned),
        since: time("since")?,
        until: time("until")?,
        key: field("key").map(str::to_owned),
        letter: field("letter")
            .map(parse_place)
            .into_iter()
            .collect::<Result<_, _>>()
            .map_err(PageError::invalid)?,
        limit: limit
            .map_err(|_| PageError::invalid("The limit must be a non-negative integer."))?,
    })
}

pub(super) fn with_options(
    command: ShellCommand,
    fields: &FormFields,
    names: &[(&str, &'static str)],
) -> ShellCommand {
    let given = names.iter().filter(|it| fields.has(it.0));
    given.fold(command, |command, (name, option)| {
        command.option(option, fields.get(name))
    })
}

pub(super) fn field(fields: &FormFields, name: &str, label: &str, hint: &str) -> Html {
    html! { label data-time[["since", "until"].contains(&name)] { (label) input name=(name) value=(fields.get(name)) placeholder=(hint) autocomplete="off" spellcheck="false"; } }
}

pub(super) fn form_fields(fields: &FormFields) -> Html {
    let causes: Vec<_> = [("", "any")]
        .into_iter()
        .chain(CAUSES.map(|it| (it, it)))
        .collect();
    html! {
        label { "Cause" select name="cause" aria-label="Cause" { (options(&causes, fields.get("cause"))) } }
        (field(fields, "reason", "Reason", "contains text"))
        (field(fields, "key", "Key", "the whole key"))
        (field(fields, "since", "Since", "-2h or a date"))
        (field(fields, "until", "Until", "now"))
        @if fields.has("letter") { (field(fields, "letter", "Dead letter", "any")) }
    }
}

pub(super) async fn open(
    client: Client,
    group: &str,
    notify: impl Fn(LetterNotice) + Send + Sync + 'static,
) -> Result<DeadLetterQueue, PageError> {
    Ok(DeadLetterQueue::open(client, group, LIMITS, notify).await?)
}

impl From<LetterError> for PageError {
    fn from(error: LetterError) -> PageError {
        match error {
            LetterError::Client(error) => error.into(),
            LetterError::Usage(text) => PageError::invalid(text),
            LetterError::Failed(text) => PageError::new(StatusCode::SERVICE_UNAVAILABLE, text),
        }
    }
}
