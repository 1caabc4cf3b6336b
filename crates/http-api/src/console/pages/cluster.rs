//! The first page: the brokers, and what is wrong. Partitions are counted of the topics that the visitor may see.

use std::collections::BTreeMap;
use std::sync::Arc;

use maud::{Html, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::metadata_runner::{METADATA_GROUP_ID, PEER_LISTENER};
use ottla_client::admin::LogDirDescription;
use ottla_metadata::image::BrokerRegistration;
use ottla_metadata::topic_name::is_internal;
use ottla_protocol::NodeId;

use super::activity::ClusterActivity;
use super::health::ClusterHealth;
use super::tenants;
use super::topics::visible_topics;
use crate::console::error::PageResult;
use crate::console::figures::{PartitionHealth, partition_statuses};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::paths;
use crate::console::text::{DASH, bytes_or_dash, counted, number, shown};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, fact, problem};

#[derive(Default)]
struct ClusterTally {
    /// Without internal ones.
    topics: usize,
    partitions: usize,
    internal_topics: usize,
    internal_partitions: usize,
    /// The topics with a partition that is not healthy.
    troubled: Vec<Arc<str>>,
    leaders: BTreeMap<NodeId, usize>,
    replicas: BTreeMap<NodeId, usize>,
}

pub(in crate::console) async fn overview(visit: &PageRequest) -> PageResult {
    let tally = ClusterTally::of(visit);
    let controller = visit
        .broker()
        .peers
        .leader(METADATA_GROUP_ID)
        .map(|it| it.node);
    let brokers: Vec<&BrokerRegistration> = visit.image.brokers().map(|it| &**it).collect();
    let up = Vec::from_iter(brokers.iter().filter(|it| is_up(visit, it)).map(|it| it.id));
    let (health, activity) = tokio::join!(
        ClusterHealth::of(visit, &tally.troubled),
        ClusterActivity::of(visit, &up)
    );
    let body = html! {
        @for stop in tenants::own_stops(visit) { (problem(&stop)) }
        (health.notices())
        dl.facts {
            (fact("Brokers in service", format!("{} of {}", up.len(), brokers.len())))
            (fact("Controller", controller.map_or(DASH.to_owned(), |it| format!("Broker {it}"))))
            (fact("Topics", html! { a href=(paths::TOPICS) { (number(tally.topics)) } }))
            (fact("Partitions", number(tally.partitions)))
            (activity.facts(visit))
            (health.backup_fact())
        }
        (activity.tables(visit))
        h2 { "Brokers" }
        section.card { .scrolls tabindex="0" role="region" aria-label="brokers" { table {
            thead { tr {
                @for label in ["Broker", "State", "Address"] { th scope="col" { (label) } }
                th.number scope="col" { "Leaders" } th.number scope="col" { "Replicas" } th scope="col" { "Disk" }
            } }
            tbody { @for broker in &brokers {
                tr { (cells(visit, broker, &tally, controller)) td { (disk(health.disks_of(broker.id))) } }
            } }
        } } }
        @if tally.internal_topics > 0 {
            p.footnote {
                "The numbers of topics and partitions leave out " (counted(tally.internal_topics, "internal topic")) " with "
                (counted(tally.internal_partitions, "partition")) ". The other numbers include them."
            }
        }
        p.footnote {
            "Cluster " code { (shown(visit.image.cluster_id().unwrap_or(DASH))) } ", as seen by broker " (visit.broker().node_id.0)
            ". Ottla " (env!("CARGO_PKG_VERSION")) "."
        }
    };
    let page = ConsolePage::new(ConsoleSection::Cluster, "Cluster", body);
    Ok(ConsolePage {
        badges: health.badge(),
        is_live: true,
        ..page
    }
    .respond(visit))
}

impl ClusterTally {
    fn of(visit: &PageRequest) -> ClusterTally {
        let mut tally = ClusterTally::default();
        for topic in visible_topics(visit) {
            if is_internal(&topic.name) {
                tally.internal_topics += 1;
                tally.internal_partitions += topic.partitions.len();
            } else {
                tally.topics += 1;
                tally.partitions += topic.partitions.len();
            }
            for (status, partition) in partition_statuses(visit, topic).zip(&topic.partitions) {
                if status.health != PartitionHealth::Healthy
                    && tally.troubled.last() != Some(&topic.name)
                {
                    tally.troubled.push(Arc::clone(&topic.name));
                }
                if let Some(leader) = status.leader {
                    *tally.leaders.entry(leader).or_default() += 1;
                }
                for replica in &partition.replicas {
                    *tally.replicas.entry(*replica).or_default() += 1;
                }
            }
        }
        tally
    }
}

fn is_up(visit: &PageRequest, broker: &BrokerRegistration) -> bool {
    !broker.fenced && visit.broker().is_alive(broker.id)
}

fn cells(
    visit: &PageRequest,
    broker: &BrokerRegistration,
    tally: &ClusterTally,
    controller: Option<NodeId>,
) -> Html {
    let state = match () {
        () if !is_up(visit, broker) => badge(Tone::Bad, "Out of service"),
        () if broker.in_controlled_shutdown => badge(Tone::Warning, "Stopping"),
        () if visit.image.is_leaving(broker.id) => badge(Tone::Warning, "Leaving"),
        () => badge(Tone::Good, "In service"),
    };
    let count =
        |counts: &BTreeMap<NodeId, usize>| number(counts.get(&broker.id).copied().unwrap_or(0));
    html! {
        td.whole {
            @if visit.may(Operation::DescribeConfigs, AclResource::Cluster) {
                a.name href=(paths::broker(broker.id)) { "Broker " (broker.id.0) }
            } @else { "Broker " (broker.id.0) }
            @if let Some(rack) = &broker.rack { div { small.muted { "rack " (shown(rack)) } } }
        }
        td.whole { (state) @if controller == Some(broker.id) { " " (badge(Tone::Plain, "Controller")) } }
        td.whole { @for endpoint in broker.endpoints.iter().filter(|it| it.name != PEER_LISTENER) {
            div { code { (shown(&endpoint.host)) ":" (endpoint.port) } " " small.muted { (shown(&endpoint.name)) } }
        } }
        td.number { (count(&tally.leaders)) }
        td.number { (count(&tally.replicas)) }
    }
}

fn disk(directories: &[LogDirDescription]) -> Html {
    html! {
        @if directories.is_empty() { (DASH) }
        @for directory in directories { .disk title=(shown(&directory.path)) {
            @if let (None, Some(total), Some(free)) = (directory.error, directory.total_bytes, directory.usable_bytes) {
                meter aria-label="Disk usage" max=(total) high=(total / 10 * 9) value=(total.saturating_sub(free)) {}
                small { (bytes_or_dash(Some(free))) " free" }
            } @else { (badge(Tone::Bad, "Failed")) }
        } }
    }
}
