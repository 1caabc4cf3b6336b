//! The page that finds a key with the topic's index.

use std::sync::Arc;
use std::time::Duration;

use futures::TryStreamExt;
use hyper::StatusCode;
use maud::{Html, html};
use ottla_client::admin::TransactionOutcome;
use ottla_client::consumer::{KeyLookup, KeyPages, KeyPlace, LookupError, LookupPage};
use ottla_metadata::image::TopicImage;
use ottla_protocol::Offset;
use ottla_protocol::extensions::lookup::KeyIndex;
use ottla_record_formats::filter::RecordColumns;
use ottla_record_formats::key_encodings::KeyEncodingError;
use ottla_record_formats::{DataFormat, DecodedRecord, RecordFormats};

use super::page::headings;
use super::query::{format_in, readable_topic};
use super::record::{SHOWN_BYTES_MAX, ShownRecord, rights_of};
use crate::console::error::{PageError, PageResult};
use crate::console::layout::ConsolePage;
use crate::console::pages::topic::topic_page;
use crate::console::paths;
use crate::console::text::counted;
use crate::console::visit::PageRequest;
use crate::console::widgets::{options, problem, switch, warning};
use crate::record_schemas::encode_key;

const PAGE_RECORDS: u32 = 100;
/// Further partitions with the key are only linked.
const SHOWN_PARTITIONS_MAX: usize = 4;
const WAIT: Duration = Duration::from_secs(5);

/// It is empty for a topic without an index.
pub(super) fn form(visit: &PageRequest, topic: &TopicImage) -> Html {
    let formats = DataFormat::ALL.map(|(_, name)| (name, name));
    html! {
        @if topic.key_index() != KeyIndex::None {
            form.card.search role="search" aria-label="Find key" action={ (paths::topic(&topic.name)) "/key" } {
                label { "Find key" input type="search" name="find" value=(visit.query.get("find")) placeholder="the whole key" required autocomplete="off" spellcheck="false"; }
                label { "Type of the key" select name="find-format" aria-label="Type of the key" { (options(&formats, visit.query.get("find-format"))) } }
                @if topic.key_index() == KeyIndex::History { (switch("history", "All records of the key", visit.query.has("history"))) }
                button.primary { "Find" }
            }
        }
    }
}

pub(in crate::console) async fn show(visit: &PageRequest) -> PageResult {
    let topic = readable_topic(visit, visit.segment("topic")?)?;
    let found = match topic.key_index() {
        KeyIndex::None => warning(
            "This topic has no key index. Set its config ottla.key.index, or use the search under Messages.",
        ),
        _ if !visit.query.has("find") => html! {},
        _ => find(visit, topic)
            .await
            .unwrap_or_else(|error| problem(&error.message)),
    };
    let page = topic_page(visit, topic, html! { (form(visit, topic)) (found) });
    Ok(ConsolePage {
        assets: &["records.css"],
        ..page
    }
    .respond(visit))
}

async fn find(visit: &PageRequest, topic: &TopicImage) -> Result<Html, PageError> {
    let formats = RecordFormats {
        key: format_in(&visit.query, "find-format", DataFormat::Auto)?,
        value: DataFormat::Auto,
    };
    let (admission, name, text) = (
        visit.admission.clone(),
        Arc::clone(&topic.name),
        visit.query.get("find").to_owned(),
    );
    let encode = move || {
        let encodings = |format| encode_key(rights_of(&admission), &name, format, &text);
        let mut keys = encodings(formats.key)?;
        if formats.key == DataFormat::Auto {
            match encodings(DataFormat::Schema) {
                Err(KeyEncodingError::Mismatch(_)) => {}
                with_schema => keys.extend(with_schema?),
            }
        }
        Ok::<_, KeyEncodingError>(keys)
    };
    let key = visit
        .broker()
        .schemas
        .run(encode)
        .await
        .ok_or_else(stopping)?;
    let lookup = KeyLookup {
        is_history: visit.query.has("history"),
        after: visit.query.get("after").parse().ok().map(Offset),
        records_max: PAGE_RECORDS,
        timeout: WAIT,
        ..KeyLookup::of_encodings(
            key.map_err(|why| PageError::invalid(format!("The key cannot be encoded: {why}")))?,
        )
    };
    let place = visit
        .query
        .get("partition")
        .parse()
        .map_or(KeyPlace::Anywhere, KeyPlace::Partition);
    let failed = |error: LookupError| {
        PageError::new(
            StatusCode::SERVICE_UNAVAILABLE,
            format!("The lookup has failed: {error}."),
        )
    };
    let KeyPages { mut pages, order } = visit
        .client()
        .look_up(&topic.name, place, &lookup)
        .await
        .map_err(failed)?;
    let (mut parts, mut count, mut found_in) = (Vec::new(), 0, Vec::new());
    while let Some(page) = pages.try_next().await.map_err(failed)? {
        let number = page.partition.partition.to_string();
        let link = |after: Offset| {
            visit.link_with(&[("partition", &number), ("after", &after.to_string())])
        };
        if page.is_empty() {
            continue;
        }
        found_in.push(page.partition.partition);
        if parts.len() >= SHOWN_PARTITIONS_MAX {
            parts.push(html! { p.buttons { a.button href=(link(Offset::NONE)) { "Show partition " (number) } } });
            continue;
        }
        count += page.records.len();
        let next = page.more.then(|| link(page.read_through));
        let records = records(visit, page, formats, !lookup.is_history).await?;
        parts.push(html! { (records) @if let Some(next) = next { p.buttons { a.button rel="next" href=(next) { "Newer" } } } });
    }
    Ok(html! {
        @if !order.is_ordered(&found_in) { (warning("The key is in several partitions, whose records have no order among each other.")) }
        @if count > 0 { (headings(&RecordColumns::default())) }
        @for part in parts { (part) }
        p.summary role="status" { @if count == 0 { "No committed record has this key." @if formats.key == DataFormat::Auto { " If the keys are numbers or other binary data, choose their type." } } @else { (counted(count, "record")) "." } }
    })
}

async fn records(
    visit: &PageRequest,
    page: LookupPage,
    formats: RecordFormats,
    is_open: bool,
) -> Result<Html, PageError> {
    let admission = visit.admission.clone();
    let show = move || {
        let (place, columns) = (
            (&*page.partition.topic, page.partition.partition),
            RecordColumns::default(),
        );
        html! {
            @for record in &page.records {
                @let shown = ShownRecord::new(&admission, DecodedRecord::new(place, record, formats, &admission));
                (shown.markup(TransactionOutcome::NotTransactional, (is_open, &columns), SHOWN_BYTES_MAX))
            }
        }
    };
    visit.broker().schemas.run(show).await.ok_or_else(stopping)
}

fn stopping() -> PageError {
    PageError::new(StatusCode::SERVICE_UNAVAILABLE, "The broker is stopping.")
}
