//! The page with the records of a topic: its form, where a search begins, and how it goes on.

use std::collections::BTreeMap;
use std::sync::Arc;

use maud::{Markup, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_client::text::timestamps::parse_timestamp;
use ottla_client::{ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::Offset;

use super::filter::RecordFilter;
use super::search::{RecordSearch, SearchOutcome, UnreadRanges};
use crate::console::error::{PageError, PageResult};
use crate::console::layout::ConsolePage;
use crate::console::pages::topic::{topic_page, visible_topic};
use crate::console::stream::{PageStream, streamed};
use crate::console::text::{counted, number};
use crate::console::visit::PageRequest;
use crate::console::widgets::{options, problem, warning};

/// The parameter with the ranges that a page before has left: `0.10.25_1.0.7`.
const UNREAD: &str = "unread";
/// A request may have 16 KiB with its headers.
const LINK_BYTES_MAX: usize = 8 << 10;

/// Where a search begins.
enum SearchStart {
    Edge,
    Offset(Offset),
    Time(i64),
    Unread(UnreadRanges),
}

pub(in crate::console) async fn show(visit: &PageRequest) -> PageResult {
    let topic = visible_topic(visit, visit.segment("topic")?)?;
    if !visit.may(Operation::Read, AclResource::Topic(&topic.name)) {
        let message = "You do not have READ permission on this topic.";
        return Err(PageError::new(hyper::StatusCode::FORBIDDEN, message));
    }
    let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    let asked = RecordFilter::parse(&visit.query)
        .and_then(|it| Ok((it, partitions(visit, count)?, start(visit)?)));
    let (filter, partitions, start) = match asked {
        Ok(asked) => asked,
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
    let search = Arc::new(RecordSearch {
        admission: visit.admission.clone(),
        client: visit.client().clone(),
        topic: Arc::clone(&topic.name),
        is_backward: visit.query.get("order") != "oldest",
        filter,
    });
    let link = visit.link_with(&[(UNREAD, "-")]);
    streamed(
        visit,
        topic_page(visit, topic, form(visit)),
        |page| async move {
            page.progress("Searching").await?;
            let unread = unread_ranges(&search, partitions, start, &page).await?;
            let outcome = Arc::clone(&search).run(unread, &page).await?;
            page.send(ending(&search, &outcome, &link)).await
        },
    )
}

fn form(visit: &PageRequest) -> Markup {
    let field = |name: &str, label: &str, hint: &str| {
        let kind = if name == "q" { "search" } else { "text" };
        html! { label { (label) input type=(kind) name=(name) value=(visit.query.get(name)) placeholder=(hint) autocomplete="off" spellcheck="false"; } }
    };
    html! {
        form.card.search role="search" action=(visit.head.uri.path()) {
            (field("q", "Text", "anywhere"))
            (field("key", "Key", "the whole key"))
            (field("header", "Header", "name=value"))
            (field("path", "JSON path", "$.total > 100"))
            label { "Order" select name="order" aria-label="Order" { (options(&[("newest", "Newest first"), ("oldest", "Oldest first")], visit.query.get("order"))) } }
            (field("at", "Begin at", "offset or time"))
            (field("partition", "Partition", "all"))
            button.primary { "Search" }
        }
    }
}

fn partitions(visit: &PageRequest, count: i32) -> Result<Vec<i32>, PageError> {
    match visit.query.get("partition").trim() {
        "" => Ok((0..count).collect()),
        text => {
            let number = text.parse().ok().filter(|it| (0..count).contains(it));
            let wrong = || {
                PageError::invalid(format!(
                    "The partition must be a number from 0 to {}.",
                    count - 1
                ))
            };
            Ok(vec![number.ok_or_else(wrong)?])
        }
    }
}

fn start(visit: &PageRequest) -> Result<SearchStart, PageError> {
    if visit.query.has(UNREAD) {
        let range = |text: &str| {
            let (partition, (start, end)) = text
                .split_once('.')
                .and_then(|(it, rest)| Some((it, rest.split_once('.')?)))?;
            Some((
                partition.parse().ok()?,
                Offset(start.parse().ok()?)..Offset(end.parse().ok()?),
            ))
        };
        let ranges: Option<_> = visit.query.get(UNREAD).split('_').map(range).collect();
        return ranges
            .map(SearchStart::Unread)
            .ok_or_else(|| PageError::invalid("This search link is invalid. Start a new search."));
    }
    match visit.query.get("at").trim() {
        "" => Ok(SearchStart::Edge),
        text => match text.parse() {
            Ok(offset @ 0..) => Ok(SearchStart::Offset(Offset(offset))),
            _ => parse_timestamp(text, visit.broker().clock.now_ms())
                .map(SearchStart::Time)
                .map_err(|_| {
                    PageError::invalid(
                        "The start position must be an offset such as 1500, or a time \
                     such as -2h, 2026-11-23 or 2026-11-23T10:00:00Z.",
                    )
                }),
        },
    }
}

/// A partition that does not answer is named and left out.
async fn unread_ranges(
    search: &RecordSearch,
    partitions: Vec<i32>,
    start: SearchStart,
    page: &PageStream,
) -> Result<UnreadRanges, PageError> {
    let (starts, ends) = tokio::join!(
        offsets(search, &partitions, OffsetSpec::Earliest),
        offsets(search, &partitions, OffsetSpec::Latest)
    );
    let mut at_time = match start {
        SearchStart::Time(ms) => offsets(search, &partitions, OffsetSpec::Timestamp(ms)).await,
        _ => BTreeMap::new(),
    };
    let (mut ranges, mut errors) = (Vec::new(), Vec::new());
    for ((partition, first), end) in starts.into_iter().zip(ends.into_values()) {
        let (first, end, at_time) = match first
            .and_then(|first| Ok((first, end?, at_time.remove(&partition).transpose()?)))
        {
            Ok(found) => found,
            Err(error) => {
                errors.push(error);
                continue;
            }
        };
        let from = |at: Offset| {
            if search.is_backward {
                first..at
            } else {
                at..end
            }
        };
        let range = match &start {
            SearchStart::Edge => first..end,
            SearchStart::Offset(offset) => {
                from(Offset(offset.0.saturating_add(search.is_backward.into())))
            }
            SearchStart::Time(_) => from(at_time.filter(|it| it.0 >= 0).unwrap_or(end)),
            SearchStart::Unread(unread) => unread
                .iter()
                .find(|it| it.0 == partition)
                .map_or(end..end, |it| it.1.clone()),
        };
        ranges.push((partition, range.start.max(first)..range.end.min(end)));
    }
    if let Some(error) = errors.first() {
        page.send(problem(&format!(
            "{} cannot be searched: {error}",
            counted(errors.len(), "partition")
        )))
        .await?;
    }
    ranges.retain(|it| !it.1.is_empty());
    Ok(ranges)
}

async fn offsets(
    search: &RecordSearch,
    partitions: &[i32],
    spec: OffsetSpec,
) -> BTreeMap<i32, Result<Offset, ClientError>> {
    let asked = partitions
        .iter()
        .map(|it| (TopicPartition::new(Arc::clone(&search.topic), *it), spec));
    let listed = search
        .client
        .admin()
        .list_offsets(asked.collect(), IsolationLevel::ReadUncommitted)
        .await;
    listed
        .into_iter()
        .map(|(partition, it)| (partition.partition, it.map(|it| it.offset)))
        .collect()
}

/// `link` ends with a dash in place of the ranges.
fn ending(search: &RecordSearch, outcome: &SearchOutcome, link: &str) -> Markup {
    let ranges = outcome
        .unread
        .iter()
        .map(|(partition, range)| format!("{partition}.{}.{}", range.start, range.end));
    let link = link.trim_end_matches('-').to_owned() + &ranges.collect::<Vec<_>>().join("_");
    let label = match (outcome.is_page_full, search.is_backward) {
        (false, _) => "Continue search",
        (true, true) => "Older",
        (true, false) => "Newer",
    };
    html! {
        p.summary role="status" {
            @if search.filter.is_empty() { (counted(outcome.shown, "record")) "." }
            @else { (number(outcome.shown)) " found in " (outcome.read.text()) "." }
            @if outcome.unread.is_empty() { " End of results." }
            @else if !outcome.is_page_full { " The search paused after reaching its size limit \
                 (ottla.http.search.bytes.max) or time limit (40 seconds)." }
        }
        @if link.len() > LINK_BYTES_MAX { (warning("The search cannot continue, because it covers too many \
             partitions. Choose one partition, or enter a start time.")) }
        @else if !outcome.unread.is_empty() { p.buttons { a.button href=(link) { (label) } } }
    }
}
