//! Small parts that many pages have.

use maud::{Html, ToHtml, html};
use ottla_client::text::timestamps::{describe_timestamp, format_timestamp_ms, parse_timestamp};

use super::shell_command::ShellCommand;
use super::text::{DASH, shown, shown_message};
use super::visit::PageRequest;

/// The colour of a state. Its text always says the same.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Tone {
    Bad,
    Warning,
    Good,
    Plain,
}

pub(super) fn badge(tone: Tone, text: &str) -> Html {
    let class = match tone {
        Tone::Bad => "badge bad",
        Tone::Warning => "badge warning",
        Tone::Good => "badge good",
        Tone::Plain => "badge",
    };
    html! { span class=(class) { (shown(text)) } }
}

/// A link with a name that others have chosen.
pub(super) fn link(path: &str, name: &str) -> Html {
    html! { a.name href=(path) { @if name.is_empty() { em { "(empty)" } } @else { (shown(name)) } } }
}

/// A figure with its label, for a `dl.facts`.
pub(super) fn fact(label: &str, value: impl ToHtml) -> Html {
    html! { div { dt { (label) } dd { (value) } } }
}

/// In UTC. The script changes it to the visitor's time zone.
pub(super) fn time(ms: i64) -> Html {
    let text = format_timestamp_ms(ms);
    html! { @if ms < 0 { time { (DASH) } } @else { time datetime=(text) { (text) } } }
}

/// Says how a time that the visitor has entered was understood.
pub(super) fn understood_time(visit: &PageRequest, text: &str) -> Html {
    let now_ms = visit.broker().clock.now_ms();
    html! {
        @if let Ok(ms) = parse_timestamp(text, now_ms) {
            p.muted { "The time " code { (shown(text)) } " means " (describe_timestamp(ms, now_ms)) "." }
        }
    }
}

/// The script shows it, with the name of the time zone in use.
pub(super) fn time_zone_button() -> Html {
    html! { button.small type="button" data-zone {} }
}

pub(super) fn problem(message: &str) -> Html {
    html! { p.notice.bad role="alert" { (shown_message(message)) } }
}

/// A message of the command line, with its commands as code.
pub(super) fn with_code(message: &str) -> Html {
    html! { @for (index, part) in shown_message(message).split('`').enumerate() { @if index % 2 == 1 { code { (part) } } @else { (part) } } }
}

pub(super) fn warning(message: &str) -> Html {
    html! { p.notice.warning { (message) } }
}

pub(super) fn command(command: &ShellCommand) -> Html {
    html! {
        @if let Some(line) = command.line() {
            .command { pre { code { (line) } } button.small type="button" data-copy { "Copy" } }
        } @else {
            p.muted { "There is no equivalent command, because shell arguments cannot contain \
                 NUL characters." }
        }
    }
}

/// Options as values and labels.
pub(super) fn options(all: &[(impl AsRef<str>, impl AsRef<str>)], chosen: &str) -> Html {
    html! {
        @for (value, label) in all {
            option value=(value.as_ref()) selected[value.as_ref() == chosen] { (shown(label.as_ref())) }
        }
    }
}

/// A filter of a list that is on or off.
pub(super) fn switch(name: &str, label: &str, is_on: bool) -> Html {
    html! { label.switch { input type="checkbox" name=(name) checked[is_on]; (label) } }
}
