//! A topic: the frame of its pages, and its partitions.

use std::sync::Arc;

use maud::{Html, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_client::text::durations::format_seconds;
use ottla_client::text::quantities::format_bytes;
use ottla_client::{OffsetSpec, TopicPartition};
use ottla_metadata::config::TopicConfig;
use ottla_metadata::image::TopicImage;
use ottla_metadata::registry::{DEFAULT_CONTEXT, SubjectName};
use ottla_metadata::topic_name::is_internal;

use crate::console::error::{PageError, PageResult};
use crate::console::figures::{
    LedPartitions, PartitionHealth, PartitionStatus, partition_statuses, partitions_of,
};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing};
use crate::console::paths;
use crate::console::text::{DASH, bytes_or_dash, number, number_or_dash};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, fact};

struct PartitionRow {
    status: PartitionStatus,
    partition: TopicPartition,
    records: Option<i64>,
    size_bytes: Option<u64>,
}

pub(in crate::console) fn visible_topic<'a>(
    visit: &'a PageRequest,
    name: &str,
) -> Result<&'a Arc<TopicImage>, PageError> {
    let topic = visit.image.topic(name);
    let topic = topic.filter(|_| visit.may(Operation::Describe, AclResource::Topic(name)));
    topic.ok_or_else(|| PageError::not_found("topic", name))
}

/// With the defaults of the brokers.
pub(in crate::console) fn topic_config(visit: &PageRequest, topic: &TopicImage) -> TopicConfig {
    visit
        .broker()
        .dynamic_config
        .topic_defaults()
        .configs
        .resolve(&topic.configs)
}

/// With the tabs and buttons that the visitor has the rights for.
pub(in crate::console) fn topic_page(
    visit: &PageRequest,
    topic: &TopicImage,
    body: Html,
) -> ConsolePage {
    let may = |operation| visit.may(operation, AclResource::Topic(&topic.name));
    let tabs = [
        ("Partitions", "", Operation::Describe),
        ("Messages", "/messages", Operation::Read),
        ("Groups", "/groups", Operation::Describe),
        ("Charts", "/charts", Operation::Describe),
        ("Settings", "/settings", Operation::DescribeConfigs),
    ];
    let tabs = tabs.into_iter().filter(|it| may(it.2));
    let action = |action| paths::action_on(action, &topic.name);
    let mut actions = vec![
        (
            format!(
                "{}?partitions={}",
                action("grow-topic"),
                2 * topic.partitions.len()
            ),
            "Double partitions",
            Operation::AlterConfigs,
        ),
        (action("add-partitions"), "Add partitions", Operation::Alter),
        (
            action("delete-records"),
            "Delete records",
            Operation::Delete,
        ),
        (action("delete-topic"), "Delete topic", Operation::Delete),
    ];
    actions.retain(|it| may(it.2) && (it.2 == Operation::Alter || !is_internal(&topic.name)));
    ConsolePage {
        is_detail: true,
        badges: PartitionHealth::of_topic(visit, topic).badge(),
        buttons: html! {
            @match &Vec::from_iter(super::jobs::visible_jobs(visit).filter(|it| it.topic == topic.name))[..] {
                [] => {}
                [job] => a.button href=(paths::job(&job.name)) { "Show the job" },
                _ => a.button href=(paths::jobs_matching(&topic.name)) { "Show the jobs" },
            }
            @if may(Operation::Write) && !is_internal(&topic.name) { a.button href={ (paths::topic(&topic.name)) "/produce" } { "Produce" } }
            @if !actions.is_empty() {
                details.menu {
                    summary.button { "Actions" }
                    .card { @for (link, label, _) in &actions { a.danger[label.starts_with("Delete")] href=(link) { (label) } } }
                }
            }
        },
        tabs: tabs
            .map(|(name, end, _)| (name, paths::topic(&topic.name) + end))
            .collect(),
        ..ConsolePage::new(ConsoleSection::Topics, &topic.name, body)
    }
}

pub(in crate::console) async fn partitions(visit: &PageRequest) -> PageResult {
    let topic = visible_topic(visit, visit.segment("topic")?)?;
    let led = LedPartitions::find(visit, partitions_of(topic));
    let figures = led.figures(visit).await;
    let mut columns: Vec<ListColumn<PartitionRow>> = vec![
        ListColumn::text("Partition").sorted(|a, b| a.status.number.cmp(&b.status.number)),
        ListColumn::text("State").sorted(|a, b| a.status.health.cmp(&b.status.health)),
        ListColumn::text("Leader").sorted(|a, b| a.status.leader.cmp(&b.status.leader)),
        ListColumn::text("Replicas"),
        ListColumn::number("Start"),
        ListColumn::number("End"),
        ListColumn::number("Records").sorted(|a, b| a.records.cmp(&b.records)),
        ListColumn::number("Size").sorted(|a, b| a.size_bytes.cmp(&b.size_bytes)),
    ];
    let mut tiers = Vec::new();
    if topic.is_tiered() {
        for (head, spec) in [
            ("Local start offset", OffsetSpec::EarliestLocal),
            ("Remote end offset", OffsetSpec::EarliestPendingUpload),
        ] {
            columns.push(ListColumn::number(head));
            tiers.push(led.offsets(visit, spec).await);
        }
    }
    let source = topic
        .origin
        .as_ref()
        .and_then(|it| visit.image.topic_by_id(*it.sources.first()?));
    let source = source.filter(|it| visit.may(Operation::Describe, AclResource::Topic(&it.name)));
    let rows = partition_statuses(visit, topic)
        .zip(partitions_of(topic))
        .map(|(status, partition)| PartitionRow {
            records: figures.records(&partition),
            size_bytes: figures.sizes_bytes.get(&partition).copied(),
            status,
            partition,
        });
    let listing = Listing::new(visit, columns, rows, |it, fits| {
        fits(&it.status.number.to_string())
    });
    let table = listing.render("partition", html! {}, |row| {
        let PartitionRow { status, partition, .. } = row;
        html! {
            td { (status.number) }
            td { (status.health.badge()) }
            td.whole { (status.leader.map_or(DASH.to_owned(), |it| format!("Broker {it}"))) }
            td.whole { (replicas(topic, status)) }
            td.number { (number_or_dash(figures.starts.get(partition).copied())) }
            td.number { (number_or_dash(figures.ends.get(partition).copied())) }
            td.number { (number_or_dash(row.records)) }
            td.number { (bytes_or_dash(row.size_bytes)) }
            @for offsets in &tiers { td.number { (number_or_dash(offsets.get(partition).copied())) } }
        }
    });
    let body = html! {
        dl.facts {
            (fact("Partitions", number(topic.partitions.len())))
            (fact("Replicas", topic.replication_factor()))
            (fact("Records", number_or_dash(figures.records_of(topic))))
            (fact("Size of one replica", bytes_or_dash(figures.size_bytes_of(topic))))
            @if visit.may(Operation::DescribeConfigs, AclResource::Topic(&topic.name)) { (retention(&topic_config(visit, topic))) }
            @if let Some(source) = source { (fact("Clone of", html! { a href=(paths::topic(&source.name)) { (source.name) } })) }
            (schema(visit, topic, "key", "Key schema"))
            (schema(visit, topic, "value", "Value schema"))
        }
        (growth(visit, topic))
        (table)
    };
    Ok(ConsolePage {
        is_live: true,
        ..topic_page(visit, topic, body)
    }
    .respond(visit))
}

fn retention(config: &TopicConfig) -> Html {
    let policy = [
        ("compact", config.cleanup.compact),
        ("delete", config.cleanup.delete),
    ];
    let limits = [
        (config.retention_ms >= 0).then(|| format_seconds(config.retention_ms as f64 / 1000.0)),
        (config.retention_bytes >= 0).then(|| {
            format!(
                "{} per partition",
                format_bytes(config.retention_bytes as f64)
            )
        }),
    ];
    let limits = Vec::from_iter(
        limits
            .into_iter()
            .flatten()
            .filter(|_| config.cleanup.delete),
    );
    html! {
        (fact("Retention", if limits.is_empty() { "No limit".to_owned() } else { limits.join(" or ") }))
        (fact("Cleanup policy", Vec::from_iter(policy.into_iter().filter(|it| it.1).map(|it| it.0)).join(", ")))
    }
}

/// Whether the topic grows, and why not.
fn growth(visit: &PageRequest, topic: &TopicImage) -> Html {
    let mut status = visit.broker().statuses.growth.status(&visit.image, topic);
    status.take_if(|_| !visit.may(Operation::DescribeConfigs, AclResource::Topic(&topic.name)));
    if let Some(status) = &mut status {
        status
            .group
            .take_if(|it| !visit.may(Operation::Describe, AclResource::Group(it)));
    }
    html! { @if let Some(status) = status { p { "Growth: " (status) "." } } }
}

fn replicas(topic: &TopicImage, status: &PartitionStatus) -> Html {
    let partition = topic.partition(status.number);
    html! {
        @for replica in partition.iter().flat_map(|it| &it.replicas) {
            @if status.in_sync.contains(replica) { (badge(Tone::Plain, &replica.to_string())) }
            @else { (badge(Tone::Warning, &format!("{replica} (not in sync)"))) }
            " "
        }
        @for witness in partition.iter().flat_map(|it| &it.witnesses) { small.muted { "witness " (witness.broker.0) " " } }
    }
}

fn schema(visit: &PageRequest, topic: &TopicImage, part: &str, label: &str) -> Html {
    let subject = SubjectName::parse(&format!("{}-{part}", topic.name), DEFAULT_CONTEXT);
    let latest = visit.image.registry().latest(&subject);
    html! {
        @if let Some(latest) = latest.filter(|_| visit.subject_rights().shows(&subject)) {
            (fact(label, html! { a href=(paths::subject(subject.as_str())) { "Version " (latest.version) } }))
        }
    }
}
