//! Lists of groups of every type, with their lag: all groups, and those that read a topic.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;
use maud::{Html, html};
use ottla_client::admin::{GroupListing, SHARE_GROUP, ShareOffset};
use ottla_client::limits::GROUPS_IN_FLIGHT_MAX;
use ottla_client::offsets::positions::TotalLag;
use ottla_protocol::NodeId;

use super::group::{add_assigned, state_badge};
use super::topic::{topic_page, visible_topic};
use crate::console::error::PageResult;
use crate::console::figures::soon;
use crate::console::group_lag::{GroupOffsets, LogRanges, total_markup, total_of};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing, matching_rows};
use crate::console::paths;
use crate::console::text::{number, shown};
use crate::console::visit::PageRequest;
use crate::console::widgets::{link, options, warning};

/// In one request for offsets.
const GROUPS_AT_ONCE_MAX: usize = 500;
/// Each costs requests of its own.
const DESCRIBED_GROUPS_MAX: usize = 256;
const TOPICS_NAMED_MAX: usize = 3;

const TYPES: [(&str, &str); 5] = [
    ("", "All types"),
    ("classic", "classic"),
    ("consumer", "consumer"),
    ("share", "share"),
    ("streams", "streams"),
];

/// By group. One whose coordinator has not answered is missing.
type OffsetsByGroup = BTreeMap<String, GroupOffsets>;

struct GroupRow {
    group: GroupListing,
    topics: BTreeSet<Arc<str>>,
    lag: Option<TotalLag>,
}

impl GroupRow {
    fn backlog(&self) -> Option<i64> {
        self.lag
            .map(|it| it.records.saturating_add(it.uncommitted_records))
    }
}

pub(in crate::console) async fn list(visit: &PageRequest) -> PageResult {
    let (groups, missing) = listed_groups(visit).await;
    let table = table(visit, groups, None).await;
    let body = html! { (missing) (table) };
    Ok(ConsolePage::new(ConsoleSection::Groups, "Groups", body).respond(visit))
}

pub(in crate::console) async fn of_topic(visit: &PageRequest) -> PageResult {
    let topic = visible_topic(visit, visit.segment("topic")?)?;
    let (mut groups, missing) = listed_groups(visit).await;
    let offsets = committed(visit, &Vec::from_iter(&groups), Some(&topic.name)).await;
    let unknown = groups.len().saturating_sub(offsets.len());
    groups.retain(|group| offsets.get(&group.id).is_some_and(|it| !it.is_empty()));
    let table = table(visit, groups, Some(&offsets)).await;
    let body = html! {
        (missing)
        @if unknown > 0 { (warning(&format!("This list may be incomplete: the offsets of {} of \
             the groups could not be fetched.", number(unknown)))) }
        (table)
        p.footnote { "These groups have committed offsets for this topic, or members that read it. The lag shown is for \
             this topic only." }
    };
    Ok(topic_page(visit, topic, body).respond(visit))
}

/// Also returns a warning if some may be missing. A broker that does not respond must not hide the groups of the others.
async fn listed_groups(visit: &PageRequest) -> (Vec<GroupListing>, Html) {
    let admin = visit.client().admin();
    if let Some(groups) = soon(admin.list_groups(&[])).await {
        return (groups, missing_groups(visit).await);
    }
    let asked = visit
        .image
        .brokers()
        .map(|it| soon(admin.list_on(it.id, &[])));
    let found = join_all(Vec::from_iter(asked))
        .await
        .into_iter()
        .flatten()
        .flatten();
    let by_id = BTreeMap::from_iter(found.map(|it| (it.id.clone(), it)));
    let text = "This list may be incomplete: not all brokers have listed their groups in time.";
    (by_id.into_values().collect(), warning(text))
}

async fn missing_groups(visit: &PageRequest) -> Html {
    let checked = soon(visit.client().admin().check_coordinators()).await;
    html! {
        @if checked.is_none() {
            (warning("This list may be incomplete: some partitions of __consumer_offsets have no leader."))
        }
    }
}

/// The lag of all groups is fetched only if the order depends on it.
async fn table(
    visit: &PageRequest,
    groups: Vec<GroupListing>,
    offsets: Option<&OffsetsByGroup>,
) -> Html {
    let wanted = visit.query.get("type");
    let rows = groups
        .into_iter()
        .filter(|it| wanted.is_empty() || it.group_type.eq_ignore_ascii_case(wanted));
    let rows = rows.map(|group| GroupRow {
        group,
        topics: BTreeSet::new(),
        lag: None,
    });
    let mut rows = matching_rows(visit, rows, |row, fits| fits(&row.group.id));
    let is_sorted_by_lag = visit.query.get("sort") == "lag";
    if is_sorted_by_lag {
        add_lags(visit, &mut rows, offsets).await;
    }
    let columns: Vec<ListColumn<GroupRow>> = vec![
        ListColumn::text("Name").sorted(|a, b| a.group.id.cmp(&b.group.id)),
        ListColumn::number("Lag").sorted(|a, b| a.backlog().cmp(&b.backlog())),
        ListColumn::text("Type").sorted(|a, b| a.group.group_type.cmp(&b.group.group_type)),
        ListColumn::text("State").sorted(|a, b| a.group.state.cmp(&b.group.state)),
        ListColumn::text("Topics"),
    ];
    let mut listing = Listing::new(visit, columns, rows, |_, _| true);
    if !is_sorted_by_lag {
        add_lags(visit, &mut listing.rows, offsets).await;
    }
    let filters = html! { select name="type" aria-label="Type" { (options(&TYPES, wanted)) } };
    listing.render("group", filters, |GroupRow { group, topics, lag }| {
        html! {
            td { (link(&paths::group(&group.id), &group.id)) }
            td.number { (total_markup(*lag)) }
            td.whole { (shown(&group.group_type.to_ascii_lowercase())) }
            td { (state_badge(&group.state)) }
            td.names {
                @for topic in topics.iter().take(TOPICS_NAMED_MAX) { (link(&paths::topic(topic), topic)) " " }
                @if topics.len() > TOPICS_NAMED_MAX { span.muted { "and " (topics.len() - TOPICS_NAMED_MAX) " more" } }
            }
        }
    })
}

/// Fetches the groups' offsets unless they are given.
async fn add_lags(visit: &PageRequest, rows: &mut [GroupRow], known: Option<&OffsetsByGroup>) {
    let fetched;
    let offsets = if let Some(known) = known {
        known
    } else {
        let groups = Vec::from_iter(rows.iter().map(|it| &it.group));
        fetched = committed(visit, &groups, None).await;
        &fetched
    };
    for row in rows.iter_mut() {
        let partitions = offsets
            .get(&row.group.id)
            .into_iter()
            .flat_map(GroupOffsets::keys);
        row.topics = partitions.map(|it| it.topic.clone()).collect();
    }
    let topics = rows.iter().flat_map(|it| &it.topics).cloned().collect();
    let ranges = LogRanges::of(visit, &topics).await;
    for row in rows {
        row.lag = offsets
            .get(&row.group.id)
            .and_then(|it| total_of(&ranges.positions(visit, &row.topics, it)));
    }
}

async fn committed(
    visit: &PageRequest,
    groups: &[&GroupListing],
    topic: Option<&str>,
) -> OffsetsByGroup {
    let (mut shares, mut others) = (Vec::new(), BTreeMap::<NodeId, Vec<&str>>::new());
    for group in groups {
        if group.group_type.eq_ignore_ascii_case(SHARE_GROUP) {
            shares.push(&*group.id)
        } else {
            others.entry(group.coordinator).or_default().push(&group.id)
        }
    }
    let (admin, mut found) = (visit.client().admin(), OffsetsByGroup::new());
    for (coordinator, groups) in &others {
        for some in groups.chunks(GROUPS_AT_ONCE_MAX) {
            let Some(answered) = soon(admin.offsets_of_groups(*coordinator, some)).await else {
                break;
            };
            for (group, offsets) in answered {
                let known = offsets.into_iter().map(|(at, it)| {
                    (
                        at,
                        ShareOffset {
                            start: it.ok().map(|it| it.offset),
                            lag: None,
                        },
                    )
                });
                found.insert(group, known.collect());
            }
        }
    }
    shares.truncate(DESCRIBED_GROUPS_MAX);
    for some in shares.chunks(GROUPS_IN_FLIGHT_MAX) {
        let mut asked = Vec::new();
        for group in some {
            asked.push(soon(admin.share_offsets(group)));
        }
        let responses = join_all(asked).await;
        for (group, offsets) in some.iter().zip(responses) {
            if let Some(offsets) = offsets {
                found.insert((*group).to_owned(), offsets);
            }
        }
    }
    // A group that has never committed in a topic reads it too.
    let active = groups
        .iter()
        .filter(|it| !matches!(&*it.state, "Empty" | "Dead"))
        .map(|it| &*it.id);
    let active = Vec::from_iter(active.take(DESCRIBED_GROUPS_MAX));
    let described = soon(async { Ok::<_, ()>(admin.describe_groups(&active).await) }).await;
    for group in described.into_iter().flatten().flatten() {
        if let Some(offsets) = found.get_mut(&group.id) {
            add_assigned(visit, &group, offsets);
        }
    }
    for offsets in found.values_mut() {
        offsets.retain(|it, _| topic.is_none_or(|name| *it.topic == *name));
    }
    found
}
