//! The first page: the brokers, and what is wrong. Partitions are counted of the topics that the visitor may see.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::{join, join_all};
use maud::{Markup, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::metadata_runner::{METADATA_GROUP_ID, PEER_LISTENER};
use ottla_client::admin::LogDirDescription;
use ottla_metadata::image::BrokerRegistration;
use ottla_metadata::topic_name::is_internal;
use ottla_protocol::NodeId;

use super::object_store::StoreHealth;
use super::topics::visible_topics;
use crate::console::error::PageResult;
use crate::console::figures::{PartitionHealth, partition_statuses, soon};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::paths;
use crate::console::text::{DASH, bytes_or_dash, counted, number, shown};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, fact};

#[derive(Default)]
struct ClusterTally {
    /// Without internal ones.
    topics: usize,
    partitions: usize,
    internal_topics: usize,
    internal_partitions: usize,
    offline: usize,
    under_replicated: usize,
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
    let up = brokers
        .iter()
        .filter(|it| is_up(visit, it))
        .map(|it| it.id)
        .collect();
    let (disks, store) = join(disks(visit, &brokers), StoreHealth::of(visit, up)).await;
    let down = brokers.iter().filter(|it| !is_up(visit, it)).count();
    let unhealthy = paths::with_query(paths::TOPICS, &[("unhealthy", "on"), ("internal", "on")]);
    let body = html! {
        @if controller.is_none() {
            p.notice.bad { "The cluster has no active controller, so topics and settings cannot \
                 be changed. A majority of the metadata voters must be running." }
        }
        @if down > 0 { p.notice.warning { (counted(down, "broker")) " out of service." } }
        @if tally.offline > 0 {
            p.notice.bad { (counted(tally.offline, "partition")) " without a leader. " a href=(unhealthy) { "Show the topics" } }
        }
        @if tally.under_replicated > 0 {
            p.notice.warning {
                (counted(tally.under_replicated, "partition")) " with replicas that are not in sync. "
                a href=(unhealthy) { "Show the topics" }
            }
        }
        (store.notices())
        dl.facts {
            (fact("Brokers in service", format!("{} of {}", brokers.len() - down, brokers.len())))
            (fact("Controller", controller.map_or(DASH.to_owned(), |it| format!("Broker {it}"))))
            (fact("Topics", html! { a href=(paths::TOPICS) { (number(tally.topics)) } }))
            (fact("Partitions", number(tally.partitions)))
            (fact("Under-replicated", number(tally.under_replicated)))
            (fact("Without a leader", number(tally.offline)))
            (store.fact())
        }
        h2 { "Brokers" }
        section.card { .scrolls tabindex="0" role="region" aria-label="brokers" { table {
            thead { tr {
                @for label in ["Broker", "State", "Address"] { th scope="col" { (label) } }
                th.number scope="col" { "Leaders" } th.number scope="col" { "Replicas" } th scope="col" { "Disk" }
            } }
            tbody { @for (broker, disks) in brokers.iter().zip(&disks) {
                tr { (cells(visit, broker, &tally, controller)) td { (disk(disks.as_deref())) } }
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
            ". Ottla " (env!("CARGO_PKG_VERSION")) ". " code { "ottla cluster health" } " runs more detailed checks."
        }
    };
    let badges = match () {
        () if controller.is_none() || tally.offline > 0 => {
            badge(Tone::Bad, "Partially unavailable")
        }
        () if down + tally.under_replicated > 0 || store.has_problem() => {
            badge(Tone::Warning, "Degraded")
        }
        () => badge(Tone::Good, "Healthy"),
    };
    let page = ConsolePage::new(ConsoleSection::Cluster, "Cluster", body);
    Ok(ConsolePage {
        badges,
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
                tally.offline += usize::from(status.health == PartitionHealth::Offline);
                tally.under_replicated +=
                    usize::from(status.health == PartitionHealth::UnderReplicated);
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

async fn disks(
    visit: &PageRequest,
    brokers: &[&BrokerRegistration],
) -> Vec<Option<Vec<LogDirDescription>>> {
    let may_ask = visit.may(Operation::Describe, AclResource::Cluster);
    let mut asked = Vec::new();
    for broker in brokers {
        asked.push(async move {
            (may_ask && is_up(visit, broker)).then_some(())?;
            soon(
                visit
                    .client()
                    .admin()
                    .describe_log_dirs_of(broker.id, &BTreeSet::new()),
            )
            .await
        });
    }
    join_all(asked).await
}

fn cells(
    visit: &PageRequest,
    broker: &BrokerRegistration,
    tally: &ClusterTally,
    controller: Option<NodeId>,
) -> Markup {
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

fn disk(directories: Option<&[LogDirDescription]>) -> Markup {
    let Some(directories) = directories else {
        return html! { (DASH) };
    };
    html! {
        @for directory in directories { .disk title=(shown(&directory.path)) {
            @if let (None, Some(total), Some(free)) = (directory.error, directory.total_bytes, directory.usable_bytes) {
                meter aria-label="Disk usage" max=(total) high=(total / 10 * 9) value=(total.saturating_sub(free)) {}
                small { (bytes_or_dash(Some(free))) " free" }
            } @else { (badge(Tone::Bad, "Failed")) }
        } }
    }
}
