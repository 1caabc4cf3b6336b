//! The links, and the mirrors of one.

use maud::{Html, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_client::admin::{LinkDescription, LinkedTopic};
use ottla_client::text::durations::format_seconds;
use ottla_protocol::extensions::links::MirrorState;

use crate::console::error::{PageError, PageResult};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing};
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::text::{DASH, number_or_dash, shown, shown_message};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, command, fact, link};

const REASONS_SHOWN_MAX: usize = 10;

fn visible_links(visit: &PageRequest) -> impl Iterator<Item = &str> {
    let is_visible = visit.may(Operation::DescribeConfigs, AclResource::Cluster);
    visit
        .image
        .link_configs()
        .map(|it| it.0)
        .filter(move |_| is_visible)
}

pub(in crate::console) async fn list(visit: &PageRequest) -> PageResult {
    let mut links = Vec::new();
    for name in Vec::from_iter(visible_links(visit)) {
        links.extend(visit.client().admin().describe_link(name).await?);
    }
    let columns: Vec<ListColumn<LinkDescription>> = vec![
        ListColumn::text("Link").sorted(|a, b| a.name.cmp(&b.name)),
        ListColumn::text("State").sorted(|a, b| b.state().cmp(&a.state())),
        ListColumn::number("Mirrors"),
        ListColumn::number("Lag"),
        ListColumn::text("Source"),
    ];
    let listing = Listing::new(visit, columns, links, |it, fits| {
        fits(&it.name) || fits(&it.settings.servers)
    });
    let example = ShellCommand::new("ottla link create")
        .name("LINK")
        .option("--source", "HOST:PORT")
        .option("--topic", "TOPIC");
    if !visit.may(Operation::DescribeConfigs, AclResource::Cluster) {
        let body = html! { p.card.empty.muted { "To see the links, you need DESCRIBE_CONFIGS permission on the cluster." } };
        return Ok(ConsolePage::new(ConsoleSection::Links, "Links", body).respond(visit));
    }
    let body = html! {
        (listing.render("link", html! {}, |it| html! {
            td { (link(&paths::link(&it.name), &it.name)) }
            td { (state_badge(it.state())) }
            td.number { (it.mirrors().count()) }
            td.number { (lag(it.lag(), it.mirrors().next().is_some())) }
            td { (shown(&it.settings.servers)) }
        }))
        p.footnote { "A link copies topics from another cluster, and keeps their offsets:" }
        (command(&example))
    };
    Ok(ConsolePage {
        is_live: true,
        ..ConsolePage::new(ConsoleSection::Links, "Links", body)
    }
    .respond(visit))
}

pub(in crate::console) async fn mirrors(visit: &PageRequest) -> PageResult {
    let name = visit.segment("link")?;
    let is_visible = visible_links(visit).any(|it| it == name);
    let found = if is_visible {
        visit.client().admin().describe_link(name).await?
    } else {
        None
    };
    let found = found.ok_or_else(|| PageError::not_found("link", name))?;
    let columns: Vec<ListColumn<(&String, &LinkedTopic)>> = vec![
        ListColumn::text("Topic").sorted(|a, b| a.0.cmp(b.0)),
        ListColumn::text("State").sorted(|a, b| b.1.state().cmp(&a.1.state())),
        ListColumn::number("Partitions"),
        ListColumn::number("Lag").sorted(|a, b| a.1.lag().cmp(&b.1.lag())),
        ListColumn::number("Behind").sorted(|a, b| a.1.lag_ms().cmp(&b.1.lag_ms())),
    ];
    let listing = Listing::new(visit, columns, found.topics.iter(), |it, fits| {
        fits(it.0) || fits(it.1.state().name())
    });
    let report = found.report.clone().unwrap_or_default();
    let reasons =
        found
            .reasons()
            .into_iter()
            .take(REASONS_SHOWN_MAX)
            .map(|(reason, partitions)| match partitions.len() {
                1 => format!("{}: {reason}", partitions[0]),
                count => format!("{} and {} more: {reason}", partitions[0], count - 1),
            });
    let body = html! {
        @for text in reasons.chain(report.source_error).chain(report.problems) { p.notice.warning { (shown_message(&text)) } }
        dl.facts {
            (fact("Source", html! { (shown(&found.settings.servers)) }))
            (fact("This cluster", html! { @if found.settings.is_primary { "Primary" } @else { "Standby" } }))
            (fact("Lag", lag(found.lag(), found.mirrors().next().is_some())))
        }
        (listing.render("topic", html! {}, |(name, topic)| html! {
            td { (link(&paths::topic(name), name)) }
            td { (state_badge(topic.state())) }
            td.number { (topic.partitions.len()) }
            td.number { (lag(topic.lag(), topic.is_mirror)) }
            td.number { (topic.lag_ms().map_or(DASH.to_owned(), |it| format_seconds(it as f64 / 1000.0))) }
        }))
        @for note in &report.notes { p.footnote { (shown_message(note)) } }
    };
    let page = ConsolePage {
        is_detail: true,
        is_live: true,
        badges: state_badge(found.state()),
        ..ConsolePage::new(ConsoleSection::Links, name, body)
    };
    Ok(page.respond(visit))
}

fn lag(offsets: Option<u64>, is_expected: bool) -> Html {
    html! { @if offsets.is_none() && is_expected { "Unknown" } @else { (number_or_dash(offsets)) } }
}

fn state_badge(state: MirrorState) -> Html {
    match state {
        MirrorState::Following => badge(Tone::Good, "Following"),
        MirrorState::Promoted => badge(Tone::Plain, "Promoted"),
        MirrorState::Promoting => badge(Tone::Plain, "Promoting"),
        MirrorState::Starting => badge(Tone::Plain, "Starting"),
        MirrorState::Paused => badge(Tone::Warning, "Paused"),
        MirrorState::Waiting => badge(Tone::Warning, "Waiting"),
        MirrorState::Stopped => badge(Tone::Bad, "Stopped"),
    }
}
