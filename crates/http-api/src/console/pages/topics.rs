//! The list of topics.

use maud::html;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_metadata::acl::ResourceType;
use ottla_metadata::image::TopicImage;
use ottla_metadata::topic_name::is_internal;

use crate::console::error::PageResult;
use crate::console::figures::{LedPartitions, PartitionHealth, partitions_of};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing, matching_rows};
use crate::console::paths;
use crate::console::text::{bytes_or_dash, number, number_or_dash, shown};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, link, switch};

struct TopicRow<'a> {
    topic: &'a TopicImage,
    health: PartitionHealth,
    records: Option<i64>,
    size_bytes: Option<u64>,
}

pub(in crate::console) fn visible_topics(visit: &PageRequest) -> impl Iterator<Item = &TopicImage> {
    let topics = visit.image.topics().map(|it| &**it);
    topics.filter(|it| visit.may(Operation::Describe, AclResource::Topic(&it.name)))
}

pub(in crate::console) async fn list(visit: &PageRequest) -> PageResult {
    let listing = listing(visit).await;
    let filters = html! {
        @if let Some(tenant) = Some(visit.query.get("tenant")).filter(|it| !it.is_empty()) {
            label.switch { input type="checkbox" name="tenant" value=(tenant) checked; "Only of " (shown(tenant)) }
        }
        (switch("internal", "Internal", visit.query.has("internal")))
        (switch("unhealthy", "Only unhealthy", visit.query.has("unhealthy")))
    };
    let body = listing.render(
        "topic",
        filters,
        |TopicRow {
             topic,
             health,
             records,
             size_bytes,
         }| {
            html! {
                td {
                    (link(&paths::topic(&topic.name), &topic.name))
                    @if is_internal(&topic.name) { " " (badge(Tone::Plain, "internal")) }
                }
                td { (health.badge()) }
                td.number { (number(topic.partitions.len())) }
                td.number { (topic.replication_factor()) }
                td.number { (number_or_dash(*records)) }
                td.number { (bytes_or_dash(*size_bytes)) }
            }
        },
    );
    let may_create =
        [AclResource::Cluster, AclResource::AnyTopic].map(|it| visit.may(Operation::Create, it));
    let buttons = html! {
        @if may_create.contains(&true) { a.button.primary href=(paths::action("create-topic")) { "Create topic" } }
    };
    let page = ConsolePage::new(ConsoleSection::Topics, "Topics", body);
    Ok(ConsolePage { buttons, ..page }.respond(visit))
}

/// The leaders are asked about all rows only if the order depends on their figures.
async fn listing(visit: &PageRequest) -> Listing<'_, TopicRow<'_>> {
    let (has_internal, only_unhealthy) =
        (visit.query.has("internal"), visit.query.has("unhealthy"));
    let tenant = visit.query.get("tenant");
    let rows = visible_topics(visit)
        .filter(|topic| {
            tenant.is_empty()
                || visit
                    .image
                    .tenants()
                    .owners(ResourceType::Topic, &topic.name)
                    .any(|it| *it.name == *tenant)
        })
        .filter(|topic| has_internal || !is_internal(&topic.name))
        .map(|topic| TopicRow {
            topic,
            health: PartitionHealth::of_topic(visit, topic),
            records: None,
            size_bytes: None,
        })
        .filter(|row| !only_unhealthy || row.health < PartitionHealth::Moving);
    let mut rows = matching_rows(visit, rows, |row, fits| fits(&row.topic.name));
    let is_sorted_by_figures = matches!(visit.query.get("sort"), "records" | "size");
    if is_sorted_by_figures {
        add_figures(visit, &mut rows).await;
    }
    let columns: Vec<ListColumn<TopicRow<'_>>> = vec![
        ListColumn::text("Name").sorted(|a, b| a.topic.name.cmp(&b.topic.name)),
        ListColumn::text("State").sorted(|a, b| a.health.cmp(&b.health)),
        ListColumn::number("Partitions")
            .sorted(|a, b| a.topic.partitions.len().cmp(&b.topic.partitions.len())),
        ListColumn::number("Replicas").sorted(|a, b| {
            a.topic
                .replication_factor()
                .cmp(&b.topic.replication_factor())
        }),
        ListColumn::number("Records").sorted(|a, b| a.records.cmp(&b.records)),
        ListColumn::number("Size").sorted(|a, b| a.size_bytes.cmp(&b.size_bytes)),
    ];
    let mut listing = Listing::new(visit, columns, rows, |_, _| true);
    if !is_sorted_by_figures {
        add_figures(visit, &mut listing.rows).await;
    }
    listing
}

async fn add_figures(visit: &PageRequest, rows: &mut [TopicRow<'_>]) {
    let led = LedPartitions::find(visit, rows.iter().flat_map(|it| partitions_of(it.topic)));
    let figures = led.figures(visit).await;
    for row in rows {
        (row.records, row.size_bytes) = (
            figures.records_of(row.topic),
            figures.size_bytes_of(row.topic),
        );
    }
}
