//! The page with the records of a topic: its form, its tools, and how a search goes on.

use std::sync::Arc;

use maud::{Html, html};
use ottla_record_formats::DataFormat;
use ottla_record_formats::filter::RecordColumns;

use super::query::{
    AFTER, RECORD, SearchQuery, SearchScope, SearchStart, TOPIC_ID, UNREAD, ranges_text,
    readable_topic,
};
use super::search::{RecordSearch, SearchOutcome, SearchOutput};
use crate::console::error::PageResult;
use crate::console::layout::ConsolePage;
use crate::console::pages::topic::topic_page;
use crate::console::stream::streamed;
use crate::console::text::{counted, number, shown};
use crate::console::visit::PageRequest;
use crate::console::widgets::{
    options, problem, switch, time_zone_button, understood_time, warning,
};

/// A request may have 16 KiB with its headers.
const LINK_BYTES_MAX: usize = 8 << 10;

/// They are shown on request, so that the records fit on the screen.
const RARE_FIELDS: [&str; 8] = [
    "key",
    "header",
    "partition",
    "columns",
    "order",
    "key-format",
    "value-format",
    "uncommitted",
];

/// Each ends with a dash in place of the value of its last parameter.
struct SearchLinks {
    next: String,
    export: String,
    /// Only for a search that begins at the newest record.
    follow: Option<String>,
}

pub(in crate::console) async fn show(visit: &PageRequest) -> PageResult {
    let topic = readable_topic(visit, visit.segment("topic")?)?;
    let output = SearchOutput::Page {
        is_open: visit.query.has(RECORD),
    };
    let query = match SearchQuery::read(visit, topic, output) {
        Ok(query) => query,
        Err(error) => {
            let page = topic_page(
                visit,
                topic,
                html! { (form(visit)) (problem(&error.message)) },
            );
            return Ok(ConsolePage {
                assets: &["records.css"],
                ..page
            }
            .respond(visit));
        }
    };
    let is_at_end = query.search.is_backward
        && matches!(query.start, SearchStart::Edge | SearchStart::After(_));
    let links = SearchLinks {
        next: visit.link_with(&[(AFTER, ""), (TOPIC_ID, ""), (RECORD, ""), (UNREAD, "-")]),
        export: visit
            .link_with(&[(AFTER, ""), (TOPIC_ID, ""), (UNREAD, ""), ("format", "-")])
            .replacen("/messages?", "/export?", 1),
        follow: is_at_end
            .then(|| visit.link_with(&[(TOPIC_ID, &topic.id.to_string()), (AFTER, "-")])),
    };
    let body = html! {
        (super::find_key::form(visit, topic))
        (form(visit))
        @if query.is_recreated { p.notice.warning.gap { "The topic was deleted and created again. The records below this line are from the old topic." } }
        @if let SearchStart::Time(_) = query.start { (understood_time(visit, visit.query.get("at"))) }
    };
    streamed(visit, topic_page(visit, topic, body), |page| async move {
        page.progress("Searching").await?;
        let scope = query.scope().await;
        page.send(beginning(&scope, &links, &query.search.columns))
            .await?;
        let search = Arc::new(query.search);
        let outcome = Arc::clone(&search).run(scope.unread, &page).await?;
        page.send(ending(&search, &outcome, &links)).await
    })
}

fn form(visit: &PageRequest) -> Html {
    let field = |name: &str, label: &str, hint: &str| {
        let kind = if name == "q" { "search" } else { "text" };
        html! { label.wide[["path", "columns"].contains(&name)].rare[RARE_FIELDS.contains(&name)] data-time[name == "at"] { (label) input type=(kind) name=(name) value=(visit.query.get(name)) placeholder=(hint) autocomplete="off" spellcheck="false"; } }
    };
    let choice = |name: &str, label: &str, all: &[(&str, &str)]| {
        html! { label.rare { (label) select name=(name) aria-label=(label) { (options(all, visit.query.get(name))) } } }
    };
    let formats = DataFormat::ALL.map(|(_, name)| (name, name));
    let is_default = |name| {
        matches!(
            (name, visit.query.get(name)),
            (_, "") | ("order", "newest") | ("key-format" | "value-format", "auto")
        )
    };
    let uses_more = !RARE_FIELDS.into_iter().all(is_default);
    html! {
        form.card.search role="search" aria-label="Records" action=(visit.head.uri.path()) {
            (field("q", "Text", "anywhere"))
            (field("path", "Filter", ".state == \"paid\" and .total > 100"))
            (field("at", "Begin at", "offset or time"))
            label.switch.more { input type="checkbox" checked[uses_more]; "More options" }
            (field("key", "Key", "the whole key"))
            (field("header", "Header", "name=value"))
            (field("partition", "Partition", "all"))
            (field("columns", "Columns", ".state, .customer.name"))
            (choice("order", "Order", &[("newest", "Newest first"), ("oldest", "Oldest first")]))
            (choice("key-format", "Key format", &formats))
            (choice("value-format", "Value format", &formats))
            .rare.wide { (switch("uncommitted", "Include aborted and open transactions", visit.query.has("uncommitted"))) }
            button.primary { "Search" }
        }
    }
}

fn beginning(scope: &SearchScope, links: &SearchLinks, columns: &RecordColumns) -> Html {
    let ends = if scope.ends.is_empty() {
        "0.0.0".to_owned()
    } else {
        ranges_text(&scope.ends)
    };
    let follow = links.follow.as_ref().and_then(|it| with_value(it, &ends));
    html! {
        @if let Some(message) = &scope.problem { (problem(message)) }
        @if scope.is_held_back { p.muted { "A transaction is still open, so the newest records are not shown. More options can include them." } }
        .tools {
            @if let Some(link) = follow { button.small type="button" data-follow=(link) aria-pressed="false" { "Follow live" } }
            @for (format, label) in [("json", "Export JSON"), ("csv", "Export CSV")] {
                @if let Some(link) = with_value(&links.export, format) { a.button.small href=(link) { (label) } }
            }
            (time_zone_button())
            span.muted.following role="status" {}
        }
        @if !scope.unread.is_empty() { (headings(columns)) }
    }
}

pub(super) fn headings(columns: &RecordColumns) -> Html {
    html! {
        .headings aria-hidden="true" {
            @for label in ["Time", "Partition:offset", "Key"] { span { (label) } }
            @if columns.headings().len() == 0 { span { "Value" } }
            @else { span.cells { @for heading in columns.headings() { span { (shown(heading)) } } } }
        }
    }
}

fn with_value(link: &str, value: &str) -> Option<String> {
    Some(link.strip_suffix('-')?.to_owned() + value).filter(|it| it.len() <= LINK_BYTES_MAX)
}

fn ending(search: &RecordSearch, outcome: &SearchOutcome, links: &SearchLinks) -> Html {
    let label = match (outcome.is_page_full, search.is_backward) {
        (false, _) => "Continue search",
        (true, true) => "Older",
        (true, false) => "Newer",
    };
    html! {
        p.summary role="status" data-unread=(outcome.unread.iter().map(|it| it.1.end - it.1.start).sum::<i64>()) {
            @if search.filter.is_empty() { (counted(outcome.shown, "record")) "." }
            @else { (number(outcome.shown)) " found in " (outcome.read.text()) "." }
            @if outcome.unread.is_empty() { " End of results." }
            @else if !outcome.is_page_full { " The search paused after reaching its size limit \
                 (ottla.http.search.bytes.max) or time limit (40 seconds)." }
            @for path in search.filter.missing_paths() { " " strong { "None of these records has the path " (shown(path)) "." } }
        }
        @if !outcome.unread.is_empty() {
            @match with_value(&links.next, &ranges_text(&outcome.unread)) {
                Some(link) => p.buttons { a.button rel="next" href=(link) { (label) } },
                None => (warning("The search cannot continue, because it covers too many partitions. Choose one \
                     partition, or enter a start time.")),
            }
        }
    }
}
