//! Small parts that many pages have.

use maud::{Markup, Render, html};

use super::shell_command::ShellCommand;
use super::text::{shown, shown_message};

/// The colour of a state. Its text always says the same.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Tone {
    Bad,
    Warning,
    Good,
    Plain,
}

pub(super) fn badge(tone: Tone, text: &str) -> Markup {
    let class = match tone {
        Tone::Bad => "badge bad",
        Tone::Warning => "badge warning",
        Tone::Good => "badge good",
        Tone::Plain => "badge",
    };
    html! { span class=(class) { (shown(text)) } }
}

/// A link with a name that others have chosen.
pub(super) fn link(path: &str, name: &str) -> Markup {
    html! { a.name href=(path) { @if name.is_empty() { em { "(empty)" } } @else { (shown(name)) } } }
}

/// A figure with its label, for a `dl.facts`.
pub(super) fn fact(label: &str, value: impl Render) -> Markup {
    html! { div { dt { (label) } dd { (value) } } }
}

pub(super) fn problem(message: &str) -> Markup {
    html! { p.notice.bad role="alert" { (shown_message(message)) } }
}

pub(super) fn warning(message: &str) -> Markup {
    html! { p.notice.warning { (message) } }
}

pub(super) fn command(command: &ShellCommand) -> Markup {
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
pub(super) fn options(all: &[(impl AsRef<str>, impl AsRef<str>)], chosen: &str) -> Markup {
    html! {
        @for (value, label) in all {
            option value=(value.as_ref()) selected[value.as_ref() == chosen] { (shown(label.as_ref())) }
        }
    }
}

/// A filter of a list that is on or off.
pub(super) fn switch(name: &str, label: &str, is_on: bool) -> Markup {
    html! { label.switch { input type="checkbox" name=(name) checked[is_on]; (label) } }
}
