//! Lists of groups of every type, with their lag: all groups, and those that read a topic.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;
use maud::{Markup, html};
use ottla_client::admin::{GroupListing, SHARE_GROUP};
use ottla_client::limits::GROUPS_IN_FLIGHT_MAX;
use ottla_client::offsets::positions::{GroupPosition, total_lag};
use ottla_client::{OffsetSpec, TopicPartition};
use ottla_protocol::{NodeId, Offset};

use super::group::state_badge;
use super::topic::{topic_page, visible_topic};
use crate::console::error::PageResult;
use crate::console::figures::{LedPartitions, soon};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing};
use crate::console::paths;
use crate::console::text::{number, number_or_dash, shown};
use crate::console::visit::PageRequest;
use crate::console::widgets::{link, options, warning};

/// In one request for offsets.
const GROUPS_AT_ONCE_MAX: usize = 500;
/// Each costs requests of its own.
const SHARE_GROUPS_MAX: usize = 256;
const TOPICS_NAMED_MAX: usize = 3;

const TYPES: [(&str, &str); 5] = [
    ("", "All types"),
    ("classic", "classic"),
    ("consumer", "consumer"),
    ("share", "share"),
    ("streams", "streams"),
];

/// By group. One whose coordinator has not answered is missing.
type PositionsByGroup = BTreeMap<String, Vec<GroupPosition>>;

pub(in crate::console) async fn list(visit: &PageRequest) -> PageResult {
    let groups = visit.client().admin().list_groups(&[]).await?;
    let listing = listing(visit, groups);
    let positions = committed(visit, &listing.rows, None).await;
    let body = table(visit, &listing, positions).await;
    Ok(ConsolePage::new(ConsoleSection::Groups, "Groups", body).respond(visit))
}

pub(in crate::console) async fn of_topic(visit: &PageRequest) -> PageResult {
    let topic = visible_topic(visit, visit.segment("topic")?)?;
    let mut groups = visit.client().admin().list_groups(&[]).await?;
    let positions = committed(visit, &groups, Some(&topic.name)).await;
    let unknown = groups.len().saturating_sub(positions.len());
    groups.retain(|group| positions.get(&group.id).is_some_and(|it| !it.is_empty()));
    let listing = listing(visit, groups);
    let table = table(visit, &listing, positions).await;
    let body = html! {
        @if unknown > 0 { (warning(&format!("This list may be incomplete: the offsets of {} of \
             the groups could not be fetched.", number(unknown)))) }
        (table)
        p.footnote { "These groups have committed offsets for this topic. The lag shown is for \
             this topic only." }
    };
    Ok(topic_page(visit, topic, body).respond(visit))
}

fn listing(visit: &PageRequest, groups: Vec<GroupListing>) -> Listing<'_, GroupListing> {
    let columns: Vec<ListColumn<GroupListing>> = vec![
        ListColumn::text("Name").sorted(|a, b| a.id.cmp(&b.id)),
        ListColumn::text("Type").sorted(|a, b| a.group_type.cmp(&b.group_type)),
        ListColumn::text("State").sorted(|a, b| a.state.cmp(&b.state)),
        ListColumn::text("Topics"),
        ListColumn::number("Lag"),
    ];
    let wanted = visit.query.get("type");
    let rows = groups
        .into_iter()
        .filter(|it| wanted.is_empty() || it.group_type.eq_ignore_ascii_case(wanted));
    Listing::new(visit, columns, rows, |group, fits| fits(&group.id))
}

async fn table(
    visit: &PageRequest,
    listing: &Listing<'_, GroupListing>,
    mut positions: PositionsByGroup,
) -> Markup {
    let of_rows = listing
        .rows
        .iter()
        .filter_map(|group| positions.get(&group.id))
        .flatten();
    let partitions: BTreeSet<TopicPartition> = of_rows.map(|it| it.partition.clone()).collect();
    let led = LedPartitions::find(visit, partitions.into_iter());
    let ends = led.offsets(visit, OffsetSpec::Latest).await;
    for position in positions.values_mut().flatten() {
        position.end = ends.get(&position.partition).copied().map(Offset);
    }
    let filters = html! { select name="type" aria-label="Type" { (options(&TYPES, visit.query.get("type"))) } };
    listing.render("group", filters, |group| {
        let positions = positions.get(&group.id).map_or(&[][..], Vec::as_slice);
        let topics: BTreeSet<&Arc<str>> = positions.iter().map(|it| &it.partition.topic).collect();
        html! {
            td { (link(&paths::group(&group.id), &group.id)) }
            td.whole { (shown(&group.group_type.to_ascii_lowercase())) }
            td { (state_badge(&group.state)) }
            td.names {
                @for topic in topics.iter().take(TOPICS_NAMED_MAX) { (link(&paths::topic(topic), topic)) " " }
                @if topics.len() > TOPICS_NAMED_MAX { span.muted { "and " (topics.len() - TOPICS_NAMED_MAX) " more" } }
            }
            td.number { (number_or_dash(known_lag(positions))) }
        }
    })
}

/// `None` without offsets, and if a part is missing: a sum that is too low would reassure.
pub(super) fn known_lag(positions: &[GroupPosition]) -> Option<i64> {
    let mut begun = positions
        .iter()
        .filter(|it| it.committed.is_some())
        .peekable();
    begun.peek()?;
    begun
        .all(|it| it.lag().is_some())
        .then(|| total_lag(positions))
}

/// Without the ends of the logs.
async fn committed(
    visit: &PageRequest,
    groups: &[GroupListing],
    topic: Option<&str>,
) -> PositionsByGroup {
    let is_wanted = |it: &GroupPosition| topic.is_none_or(|name| *it.partition.topic == *name);
    let (mut shares, mut others) = (Vec::new(), BTreeMap::<NodeId, Vec<&str>>::new());
    for group in groups {
        if group.group_type.eq_ignore_ascii_case(SHARE_GROUP) {
            shares.push(&*group.id)
        } else {
            others.entry(group.coordinator).or_default().push(&group.id)
        }
    }
    let (admin, mut found) = (visit.client().admin(), PositionsByGroup::new());
    for (coordinator, groups) in &others {
        for some in groups.chunks(GROUPS_AT_ONCE_MAX) {
            let Some(answered) = soon(admin.offsets_of_groups(*coordinator, some)).await else {
                break;
            };
            for (group, offsets) in answered {
                let known = offsets
                    .into_iter()
                    .map(|(at, it)| position(at, it.ok().map(|it| it.offset), None));
                found.insert(group, known.filter(is_wanted).collect());
            }
        }
    }
    shares.truncate(SHARE_GROUPS_MAX);
    for some in shares.chunks(GROUPS_IN_FLIGHT_MAX) {
        let mut asked = Vec::new();
        for group in some {
            asked.push(soon(admin.share_offsets(group)));
        }
        let responses = join_all(asked).await;
        for (group, offsets) in some.iter().zip(responses) {
            if let Some(offsets) = offsets {
                let known = offsets
                    .into_iter()
                    .map(|(at, it)| position(at, it.start, it.lag));
                found.insert((*group).to_owned(), known.filter(is_wanted).collect());
            }
        }
    }
    found
}

fn position(
    partition: TopicPartition,
    committed: Option<Offset>,
    share_lag: Option<i64>,
) -> GroupPosition {
    GroupPosition {
        partition,
        committed,
        end: None,
        share_lag,
    }
}
