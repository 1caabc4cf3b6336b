//! What a search asks for, from the parameters of its URL, and which offsets that covers.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use hyper::StatusCode;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::leader::find_serving_leader;
use ottla_client::text::timestamps::{NUMBER_MIN, parse_timestamp};
use ottla_client::{ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_metadata::image::TopicImage;
use ottla_protocol::Offset;
use ottla_record_formats::filter::FilterExpression;
use ottla_record_formats::{DataFormat, RecordFilter, RecordFormats};
use tokio::time::timeout;

use super::search::{RecordSearch, SearchOutput, UnreadRanges};
use crate::console::error::PageError;
use crate::console::pages::topic::visible_topic;
use crate::console::text::counted;
use crate::console::visit::{FormFields, PageRequest};

/// A partition without a leader holds up the others for this long, in each request for offsets.
const ELECTION_WAIT_MAX: Duration = Duration::from_secs(1);
/// The parameter with the ranges that a page before has left: `0.10.25_1.0.7`.
pub(super) const UNREAD: &str = "unread";
/// The parameter with the ends of the partitions when the page before was made, as ranges from 0. Empty partitions are
/// left out.
pub(super) const AFTER: &str = "after";
/// The parameter with the ID of the topic when the page before was made.
pub(super) const TOPIC_ID: &str = "id";
/// The parameter with the position of a single record: `0:25`.
pub(in crate::console) const RECORD: &str = "record";

/// How far timestamps may be out of order without a search for the place of a time.
const DISORDER_OFFSETS: i64 = 200;

pub(super) struct SearchQuery {
    pub(super) search: RecordSearch,
    partitions: Vec<i32>,
    leaderless: BTreeSet<i32>,
    pub(super) start: SearchStart,
    /// Whether the topic that was followed has been deleted and created again.
    pub(super) is_recreated: bool,
}

/// Where a search begins.
pub(super) enum SearchStart {
    Edge,
    Offset(Offset),
    Time(i64),
    Unread(UnreadRanges),
    After(UnreadRanges),
    Record(Offset),
}

pub(super) struct SearchScope {
    pub(super) unread: UnreadRanges,
    /// The value of [`AFTER`] for the records that arrive from now on.
    pub(super) ends: UnreadRanges,
    /// Names the partitions that did not answer. They are left out.
    pub(super) problem: Option<String>,
    /// Whether an open transaction hides the newest records of a partition.
    pub(super) is_held_back: bool,
}

pub(in crate::console) fn readable_topic<'a>(
    visit: &'a PageRequest,
    name: &str,
) -> Result<&'a Arc<TopicImage>, PageError> {
    let topic = visible_topic(visit, name)?;
    if !visit.may(Operation::Read, AclResource::Topic(&topic.name)) {
        let message = "You do not have READ permission on this topic.";
        return Err(PageError::new(StatusCode::FORBIDDEN, message));
    }
    Ok(topic)
}

pub(in crate::console) fn record_position(visit: &PageRequest) -> Result<(i32, Offset), PageError> {
    let parts = visit.query.get(RECORD).split_once(':');
    let position = parts.and_then(|(partition, offset)| {
        Some((partition.parse().ok()?, Offset(offset.parse().ok()?)))
    });
    position.ok_or_else(|| PageError::invalid("This link to a record is invalid."))
}

pub(super) fn ranges_text(ranges: &UnreadRanges) -> String {
    let texts = ranges
        .iter()
        .map(|(partition, range)| format!("{partition}.{}.{}", range.start, range.end));
    Vec::from_iter(texts).join("_")
}

/// `default` applies if the field is empty.
pub(super) fn format_in(
    fields: &FormFields,
    name: &str,
    default: DataFormat,
) -> Result<DataFormat, PageError> {
    match fields.get(name) {
        "" => Ok(default),
        text => text
            .parse()
            .map_err(|why| PageError::invalid(format!("{name}: {why}."))),
    }
}

impl SearchQuery {
    pub(super) fn read(
        visit: &PageRequest,
        topic: &TopicImage,
        output: SearchOutput,
    ) -> Result<SearchQuery, PageError> {
        let field = |name| Some(visit.query.get(name)).filter(|it| !it.is_empty());
        let expression = field("path")
            .filter(|it| !it.trim().is_empty())
            .map(|it| FilterExpression::parse(it, true))
            .transpose();
        let expression =
            expression.map_err(|why: String| PageError::invalid(format!("T{}.", &why[1..])))?;
        let columns = visit.query.get("columns").parse();
        let columns = columns.map_err(|why: String| {
            PageError::invalid(format!(
                "T{}.",
                why[1..].replacen("filter", "list of columns", 1)
            ))
        })?;
        let is_backward = visit.query.get("order") != "oldest";
        let entered = entered_start(visit)?;
        let search = RecordSearch {
            until_ms: match entered {
                SearchStart::Time(ms) if is_backward => Some(ms),
                _ => None,
            },
            columns,
            admission: visit.admission.clone(),
            client: visit.client().clone(),
            topic: Arc::clone(&topic.name),
            filter: RecordFilter::new(field("q"), field("key"), field("header"), expression)
                .pasted(),
            formats: RecordFormats {
                key: format_in(&visit.query, "key-format", DataFormat::Auto)?,
                value: format_in(&visit.query, "value-format", DataFormat::Auto)?,
            },
            isolation: match field("uncommitted").or(field(RECORD)) {
                Some(_) => IsolationLevel::ReadUncommitted,
                None => IsolationLevel::ReadCommitted,
            },
            is_backward,
            output,
        };
        let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        let existing = |number: Option<i32>| {
            let wrong = || {
                PageError::invalid(format!(
                    "The partition must be a number from 0 to {}.",
                    count - 1
                ))
            };
            number
                .filter(|it| (0..count).contains(it))
                .map(|it| vec![it])
                .ok_or_else(wrong)
        };
        let is_recreated = field(TOPIC_ID).is_some_and(|it| it != topic.id.to_string());
        let start = if is_recreated {
            SearchStart::After(Vec::new())
        } else {
            continued_start(visit)?.unwrap_or(entered)
        };
        let (partitions, start) = match visit.query.get("partition").trim() {
            _ if visit.query.has(RECORD) => {
                let (partition, offset) = record_position(visit)?;
                (existing(Some(partition))?, SearchStart::Record(offset))
            }
            "" => ((0..count).collect(), start),
            text => (existing(text.parse().ok())?, start),
        };
        Ok(SearchQuery {
            search,
            partitions,
            leaderless: BTreeSet::from_iter(
                (0..)
                    .take(topic.partitions.len())
                    .filter(|it| find_serving_leader(visit.broker(), topic, *it).is_none()),
            ),
            start,
            is_recreated,
        })
    }

    pub(super) async fn scope(&self) -> SearchScope {
        let isolation = self.search.isolation;
        // These come first, so that a record that arrives meanwhile is not taken for a hidden one.
        let (starts, written) = tokio::join!(
            self.offsets(OffsetSpec::Earliest, isolation),
            self.offsets(OffsetSpec::Latest, IsolationLevel::ReadUncommitted)
        );
        let ends = self.offsets(OffsetSpec::Latest, isolation).await;
        let is_held_back = ends
            .values()
            .zip(written.values())
            .any(|it| matches!(it, (Ok(end), Ok(written)) if end < written));
        let mut at_time = match self.start {
            SearchStart::Time(ms) => {
                self.offsets(
                    OffsetSpec::Timestamp(ms.saturating_add(self.search.is_backward.into())),
                    isolation,
                )
                .await
            }
            _ => BTreeMap::new(),
        };
        let (mut unread, mut reached, mut errors) = (Vec::new(), Vec::new(), Vec::new());
        for ((partition, first), end) in starts.into_iter().zip(ends.into_values()) {
            let listed = |ranges: &UnreadRanges| {
                ranges
                    .iter()
                    .find(|it| it.0 == partition)
                    .map(|it| it.1.clone())
            };
            let found =
                first.and_then(|first| Ok((first, end?, at_time.remove(&partition).transpose()?)));
            let (first, end, at_time) = match found {
                Ok(found) => found,
                Err(error) => {
                    errors.push(error);
                    if let SearchStart::After(ends) = &self.start {
                        reached.extend(listed(ends).map(|it| (partition, it)));
                    }
                    continue;
                }
            };
            let from = |at: Offset| {
                if self.search.is_backward {
                    first..at
                } else {
                    at..end
                }
            };
            let range = match &self.start {
                SearchStart::Edge => first..end,
                SearchStart::Offset(offset) => {
                    from(offset.saturating_add(self.search.is_backward.into()))
                }
                SearchStart::Time(ms) => match at_time.filter(|it| it.0 >= 0) {
                    Some(later) if self.search.is_backward => {
                        first..self.end_of_time(partition, later..end, *ms).await
                    }
                    found => from(found.unwrap_or(end)),
                },
                SearchStart::Unread(ranges) => listed(ranges).unwrap_or(end..end),
                SearchStart::After(ends) => listed(ends).map_or(first, |it| it.end)..end,
                SearchStart::Record(offset) => *offset..offset.saturating_add(1),
            };
            unread.push((partition, range.start.max(first)..range.end.min(end)));
            reached.extend((end > first).then_some((partition, Offset::ZERO..end)));
        }
        unread.retain(|it| !it.1.is_empty());
        let problem = |error| {
            format!(
                "{} cannot be searched: {error}",
                counted(errors.len(), "partition")
            )
        };
        SearchScope {
            unread,
            ends: reached,
            problem: errors.first().map(problem),
            is_held_back,
        }
    }

    /// An offset after the last record of this time. The range begins with a later record, but that can be the only one with a wrong
    /// date. The search itself leaves out the later records.
    async fn end_of_time(&self, number: i32, mut range: Range<Offset>, ms: i64) -> Offset {
        let partition = TopicPartition::new(Arc::clone(&self.search.topic), number);
        let mut step = DISORDER_OFFSETS;
        while range.end - range.start > DISORDER_OFFSETS {
            let probe = range
                .start
                .saturating_add(step.min((range.end - range.start) / 2));
            let Ok(read) = self
                .search
                .client
                .admin()
                .read_one_batch(&partition, probe)
                .await
            else {
                break;
            };
            if read
                .batches
                .first()
                .is_some_and(|it| it.header.max_timestamp <= ms)
            {
                (range.start, step) = (probe, step.saturating_mul(4));
            } else {
                range.end = probe;
            }
        }
        range.end
    }

    async fn offsets(
        &self,
        spec: OffsetSpec,
        isolation: IsolationLevel,
    ) -> BTreeMap<i32, Result<Offset, ClientError>> {
        let (topic, admin) = (&self.search.topic, self.search.client.admin());
        let ask = |numbers: &[i32]| {
            let asked = numbers
                .iter()
                .map(|it| (TopicPartition::new(Arc::clone(topic), *it), spec));
            admin.list_offsets(asked.collect(), isolation)
        };
        let (leaderless, led): (Vec<i32>, Vec<i32>) = self
            .partitions
            .iter()
            .partition(|it| self.leaderless.contains(it));
        let (listed, late) = tokio::join!(ask(&led), timeout(ELECTION_WAIT_MAX, ask(&leaderless)));
        let no_leader = |partition| {
            (
                partition,
                Err(ClientError::NoLeader {
                    topic: topic.to_string(),
                    partition,
                }),
            )
        };
        let found = listed.into_iter().chain(late.unwrap_or_default());
        let found = found.map(|(partition, it)| (partition.partition, it.map(|it| it.offset)));
        let mut all = BTreeMap::from_iter(leaderless.into_iter().map(no_leader));
        all.extend(found);
        all
    }
}

/// Where the page before has left off.
fn continued_start(visit: &PageRequest) -> Result<Option<SearchStart>, PageError> {
    let ranges = |name| {
        let range = |text: &str| {
            let (partition, rest) = text.split_once('.')?;
            let (start, end) = rest.split_once('.')?;
            Some((
                partition.parse().ok()?,
                Offset(start.parse().ok()?)..Offset(end.parse().ok()?),
            ))
        };
        let ranges: Option<_> = visit.query.get(name).split('_').map(range).collect();
        ranges.ok_or_else(|| PageError::invalid("This search link is invalid. Start a new search."))
    };
    Ok(match () {
        () if visit.query.has(UNREAD) => Some(SearchStart::Unread(ranges(UNREAD)?)),
        () if visit.query.has(AFTER) => Some(SearchStart::After(ranges(AFTER)?)),
        () => None,
    })
}

fn entered_start(visit: &PageRequest) -> Result<SearchStart, PageError> {
    let text = visit.query.get("at").trim();
    match text.parse() {
        _ if text.is_empty() => Ok(SearchStart::Edge),
        Ok(offset @ 0..NUMBER_MIN) => Ok(SearchStart::Offset(Offset(offset))),
        _ => parse_timestamp(text, visit.broker().clock.now_ms()).map(SearchStart::Time).map_err(|why| {
            if text.starts_with('@') {
                return PageError::invalid(why);
            }
            PageError::invalid(
                "The start position must be an offset such as 1500, or a time such as -2h, 2026-11-23 or \
                 2026-11-23T10:00:00Z.",
            )
        }),
    }
}
