//! A group of any type: the frame of its pages, its offsets and its members.

use std::collections::BTreeMap;

use hyper::StatusCode;
use maud::{Html, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_client::TopicPartition;
use ottla_client::admin::{GroupDescription, GroupMember, ShareOffset};
use ottla_client::offsets::positions::{GroupPosition, TotalLag, committed, is_share};

use crate::console::error::{PageError, PageResult};
use crate::console::group_lag::{GroupOffsets, LogRanges, total_markup, total_of};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing};
use crate::console::paths;
use crate::console::text::{DASH, counted, number, number_or_dash, shown, shown_lines};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, fact, link, warning};

const PARTITIONS_NAMED_MAX: usize = 8;
const FOLDED_CHARACTERS_MAX: usize = 20_000;

pub(in crate::console) async fn visible_group(
    visit: &PageRequest,
    id: &str,
) -> Result<GroupDescription, PageError> {
    let described = visit.client().admin().describe_group(id).await;
    described.map_err(|error| match PageError::from(error) {
        error if matches!(error.status, StatusCode::FORBIDDEN | StatusCode::NOT_FOUND) => {
            PageError::not_found("group", id)
        }
        error => error,
    })
}

pub(in crate::console) fn group_page(
    visit: &PageRequest,
    group: &GroupDescription,
    body: Html,
) -> ConsolePage {
    let may = |operation| visit.may(operation, AclResource::Group(&group.id));
    let tabs = [
        ("Offsets", "", Operation::Describe),
        ("Members", "/members", Operation::Describe),
        ("Charts", "/charts", Operation::Describe),
        ("Settings", "/settings", Operation::DescribeConfigs),
    ];
    let tabs = tabs.into_iter().filter(|it| may(it.2));
    let action = |action| paths::action_on(action, &group.id);
    ConsolePage {
        is_detail: true,
        badges: html! { (state_badge(&group.state)) (badge(Tone::Plain, group.group_type)) },
        buttons: html! {
            @if may(Operation::Read) { a.button href=(action("reset-offsets")) { "Reset offsets" } }
            @if may(Operation::Delete) { a.button.danger href=(action("delete-group")) { "Delete group" } }
        },
        tabs: tabs
            .map(|(name, end, _)| (name, paths::group(&group.id) + end))
            .collect(),
        ..ConsolePage::new(ConsoleSection::Groups, &group.id, body)
    }
}

pub(super) fn state_badge(state: &str) -> Html {
    match state {
        "Stable" => badge(Tone::Good, state),
        "Empty" | "Dead" => badge(Tone::Plain, state),
        _ => badge(Tone::Warning, state),
    }
}

pub(in crate::console) async fn offsets(visit: &PageRequest) -> PageResult {
    let group = visible_group(visit, visit.segment("group")?).await?;
    let positions = positions(visit, &group).await?;
    let (lag, omissions) = (total_of(&positions), TotalLag::of(&positions).omissions());
    let mut readers: BTreeMap<&TopicPartition, Vec<&GroupMember>> = BTreeMap::new();
    for member in &group.members {
        for partition in &member.assigned {
            readers.entry(partition).or_default().push(member);
        }
    }
    let columns: Vec<ListColumn<GroupPosition>> = vec![
        ListColumn::text("Topic").sorted(|a, b| a.partition.cmp(&b.partition)),
        ListColumn::number("Partition"),
        ListColumn::number("Lag").sorted(|a, b| a.lag().cmp(&b.lag())),
        ListColumn::number(if is_share(&group) {
            "Start"
        } else {
            "Committed"
        }),
        ListColumn::number("End"),
        ListColumn::text("Consumer"),
        ListColumn::text(""),
    ];
    let may_reset = visit.may(Operation::Read, AclResource::Group(&group.id));
    let reset = paths::action_on("reset-offsets", &group.id);
    let listing = Listing::new(visit, columns, positions, |it, fits| {
        fits(&it.partition.topic)
    });
    let table = listing.render("partition", html! {}, |it| {
        html! {
            td { (link(&paths::topic(&it.partition.topic), &it.partition.topic)) }
            td.number { (it.partition.partition) }
            td.number { (number_or_dash(it.lag())) }
            td.number { (committed_offset(visit, it)) }
            td.number { (number_or_dash(it.end.map(|it| it.0))) }
            td { @match readers.get(&it.partition).map_or(&[][..], Vec::as_slice) {
                [] => (DASH),
                [member] => {
                    a href=(paths::with_query(&(paths::group(&group.id) + "/members"), &[("q", &member.id)])) { (shown(&member.client_id)) }
                    " " code { (shown(&member.host)) }
                    div { small.muted { (shown(&member.id)) } }
                },
                members => (counted(members.len(), "member")),
            } }
            td.number { @if may_reset {
                @let query = [("topic", &*it.partition.topic), ("partition", &it.partition.partition.to_string())];
                a href=(paths::with_query(&reset, &query)) aria-label={ "Reset " (shown(&it.partition.to_string())) } { "Reset" }
            } }
        }
    });
    let body = html! {
        dl.facts {
            (fact("Lag", total_markup(lag)))
            (fact("Members", number(group.members.len())))
            (fact("Coordinator", format!("Broker {}", group.coordinator.id)))
            @if !group.protocol.is_empty() { (fact("Assignor", shown(&group.protocol))) }
            @if let Some(epochs) = &group.epochs { (fact("Epoch", epochs.group)) }
        }
        @if let Some(omissions) = omissions { (warning(&format!("The backlog may be larger than the lag: {omissions}."))) }
        (table)
    };
    Ok(ConsolePage {
        is_live: true,
        ..group_page(visit, &group, body)
    }
    .respond(visit))
}

/// It links to the record that the group reads next.
fn committed_offset(visit: &PageRequest, position: &GroupPosition) -> Html {
    let TopicPartition { topic, partition } = &position.partition;
    let is_linked = position.lag().is_some_and(|it| it > 0)
        && visit.may(Operation::Read, AclResource::Topic(topic));
    html! {
        @match position.committed {
            Some(offset) if is_linked => {
                // There may be no record at the offset itself.
                @let query = [("partition", &*partition.to_string()), ("at", &offset.to_string()), ("order", "oldest")];
                a href=(paths::with_query(&(paths::topic(topic) + "/messages"), &query)) { (number(offset.0)) }
            },
            offset => (number_or_dash(offset.map(|it| it.0))),
        }
    }
}

/// In the topics that the group reads, except in empty partitions that have neither an offset nor a member.
async fn positions(
    visit: &PageRequest,
    group: &GroupDescription,
) -> Result<Vec<GroupPosition>, PageError> {
    let offsets = offsets_in_use(visit, group).await?;
    let topics = offsets.keys().map(|it| it.topic.clone()).collect();
    let mut positions = LogRanges::of(visit, &topics)
        .await
        .positions(visit, &topics, &offsets);
    positions
        .retain(|it| offsets.contains_key(&it.partition) || it.uncommitted_records() != Some(0));
    Ok(positions)
}

/// The group's offsets, and an empty one for each other partition that is assigned.
pub(in crate::console) async fn offsets_in_use(
    visit: &PageRequest,
    group: &GroupDescription,
) -> Result<GroupOffsets, PageError> {
    let mut offsets = committed(visit.client(), &group.id, is_share(group)).await?;
    add_assigned(visit, group, &mut offsets);
    Ok(offsets)
}

pub(super) fn add_assigned(
    visit: &PageRequest,
    group: &GroupDescription,
    offsets: &mut GroupOffsets,
) {
    for partition in group
        .members
        .iter()
        .flat_map(|it| &it.assigned)
        .filter(|it| is_visible(visit, it))
    {
        offsets.entry(partition.clone()).or_insert(ShareOffset {
            start: None,
            lag: None,
        });
    }
}

fn is_visible(visit: &PageRequest, partition: &TopicPartition) -> bool {
    visit.may(Operation::Describe, AclResource::Topic(&partition.topic))
}

pub(in crate::console) async fn members(visit: &PageRequest) -> PageResult {
    let group = visible_group(visit, visit.segment("group")?).await?;
    let columns: Vec<ListColumn<&GroupMember>> = vec![
        ListColumn::text("Client").sorted(|a, b| a.client_id.cmp(&b.client_id)),
        ListColumn::text("Host").sorted(|a, b| a.host.cmp(&b.host)),
        ListColumn::number("Epoch"),
        ListColumn::text("Assigned"),
    ];
    let listing = Listing::new(visit, columns, &group.members, |it, fits| {
        fits(&it.client_id) || fits(&it.id) || fits(&it.host)
    });
    let body = listing.render("member", html! {}, |member| {
        let partitions = member.assigned.iter().filter(|it| is_visible(visit, it));
        let tasks = member.progress.iter().flat_map(|it| {
            let active = it.active_tasks.iter().map(|task| format!("task {task}"));
            active.chain(it.standby_tasks.iter().map(|task| format!("standby {task}")))
        });
        let assigned: Vec<String> = tasks.chain(partitions.map(ToString::to_string)).collect();
        html! {
            td {
                (shown(&member.client_id))
                @if let Some(instance) = &member.instance_id { " " (badge(Tone::Plain, instance)) }
                div { small.muted { (shown(&member.id)) } }
            }
            td.whole { code { (shown(&member.host)) } }
            td.number { (number_or_dash(member.progress.as_ref().map(|it| it.epoch))) }
            td {
                @for name in assigned.iter().take(PARTITIONS_NAMED_MAX) { (badge(Tone::Plain, name)) " " }
                @if assigned.len() > PARTITIONS_NAMED_MAX { details {
                    summary.muted { "and " (assigned.len() - PARTITIONS_NAMED_MAX) " more" }
                    (shown_lines(&assigned[PARTITIONS_NAMED_MAX..].join(", "), FOLDED_CHARACTERS_MAX))
                } }
            }
        }
    });
    Ok(ConsolePage {
        is_live: true,
        ..group_page(visit, &group, body)
    }
    .respond(visit))
}
