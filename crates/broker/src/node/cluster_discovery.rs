//! Finds the cluster that an empty broker belongs to, by its seeds.
//!
//! An empty broker with `ottla.peer.seeds` queries its seeds repeatedly until it can decide what to do. If one of them
//! belongs to a cluster, it joins that cluster. If all are empty, have the same seeds and different node ids, the one
//! with the lowest id bootstraps a cluster of exactly these brokers, and the others join it. Until then the broker
//! waits, and logs what it is waiting for.
//!
//! A broker that would found a cluster alone may be the replacement of one that had no seeds. If its inter-broker address
//! was configured, it first listens for the calls of such a cluster, and uses a caller as its seed. If other machines
//! can reach that address, silence proves nothing, so the broker founds a cluster only if its settings name it as the founder.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use ottla_broker_state::metadata_runner::BootstrapState;
use ottla_config::Address;
use ottla_network::http_port::Health;
use ottla_platform::planted::PlantedBug;
use ottla_replication::transport::{ClusterCall, DiscoveryResponse, PeerSecurity, discover};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::startup_context::StartupContext;

/// Pause between two rounds of requests to the seeds.
const ROUND_PAUSE: Duration = Duration::from_millis(250);
/// How often the log repeats what the broker is waiting for.
const REMINDER_INTERVAL: Duration = Duration::from_secs(30);

/// How long a broker listens for calls before it founds a cluster alone. A cluster calls a missing broker every 500 ms.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// What an empty broker has to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DiscoveryDecision {
    /// Create a cluster id and bootstrap the cluster.
    Bootstrap(BootstrapState),
    /// Join this cluster.
    Join(String, BootstrapState),
    /// Query the seeds again; has the reason.
    Wait(String),
}

/// The response or error of each seed, by address.
pub(super) type SeedResponses = BTreeMap<String, Result<DiscoveryResponse, String>>;

/// Decides what to do after these responses.
pub(super) fn decide(me: &DiscoveryResponse, answers: &SeedResponses) -> DiscoveryDecision {
    let present = answers.values().filter_map(|answer| answer.as_ref().ok());
    let clusters: BTreeMap<&str, _> = present
        .filter_map(|other| other.cluster.as_ref())
        .map(|cluster| (cluster.cluster_id.as_str(), cluster))
        .collect();
    match clusters.len() {
        0 => decide_on_bootstrap(me, answers),
        1 => {
            let (cluster_id, cluster) = clusters.into_iter().next().expect("there is one");
            let same_id = cluster.brokers.iter().find(|it| it.node == me.me.node);
            let other = same_id.filter(|it| it.directory != me.me.directory);
            let active = other.filter(|it| !cluster.out_of_service.contains(&it.node));
            if let Some(other) = active {
                return DiscoveryDecision::Wait(format!(
                    "cluster {cluster_id} already has a broker with node.id {}, at {}:{}, with a different log \
                     directory. If this is a new broker, give it a unique node.id. If you replaced this \
                     broker's disk, wait until the cluster has fenced the old instance. If a majority of \
                     the disks is lost, run `ottla recover majority` on a surviving broker",
                    other.node, other.host, other.port
                ));
            }
            let is_known = same_id.is_some() && other.is_none();
            let beginning = BootstrapState {
                is_founder: is_known && cluster.founders.contains(&me.me.node),
                brokers: cluster.brokers.clone(),
            };
            DiscoveryDecision::Join(cluster_id.to_owned(), beginning)
        }
        _ => DiscoveryDecision::Wait(format!(
            "the brokers in ottla.peer.seeds belong to different clusters ({}): use the brokers of one cluster only",
            Vec::from_iter(clusters.into_keys()).join(", ")
        )),
    }
}

fn decide_on_bootstrap(me: &DiscoveryResponse, answers: &SeedResponses) -> DiscoveryDecision {
    let mut founders: BTreeMap<i32, &DiscoveryResponse> = BTreeMap::new();
    let seeds: BTreeSet<&String> = me.seeds.iter().collect();
    for (address, answer) in answers {
        let other = match answer {
            Ok(other) => other,
            Err(reason) => {
                return DiscoveryDecision::Wait(format!("waiting for {address}: {reason}"));
            }
        };
        if other.seeds.iter().collect::<BTreeSet<_>>() != seeds {
            return DiscoveryDecision::Wait(format!(
                "the broker at {address} has different seeds ({}): configure the same ottla.peer.seeds on \
                 all brokers",
                other.seeds.join(",")
            ));
        }
        let previous = founders.insert(other.me.node, other);
        if previous.is_some_and(|previous| previous.me.directory != other.me.directory) {
            let node = other.me.node;
            return DiscoveryDecision::Wait(format!(
                "{address} and another broker both have node.id {node}: give each broker a unique node.id"
            ));
        }
    }
    let same_id = founders.get(&me.me.node);
    if same_id.is_none_or(|founder| founder.me.directory != me.me.directory) {
        return DiscoveryDecision::Wait(match same_id {
            Some(other) => format!(
                "another broker, at {}:{}, also has node.id {}: give each broker a unique node.id",
                other.me.host, other.me.port, me.me.node
            ),
            None => {
                "waiting for the brokers in ottla.peer.seeds to bootstrap their cluster".to_owned()
            }
        });
    }
    let (first, _) = founders
        .first_key_value()
        .expect("this broker is one of them");
    if *first != me.me.node {
        return DiscoveryDecision::Wait(format!(
            "waiting for node {first} to bootstrap the cluster"
        ));
    }
    DiscoveryDecision::Bootstrap(BootstrapState {
        is_founder: true,
        brokers: founders.into_values().map(|it| it.me.clone()).collect(),
    })
}

/// Returns the id of the cluster to join, if there is one, and the brokers to begin with, if there are any.
pub(super) async fn find_cluster(
    context: &StartupContext,
    me: &DiscoveryResponse,
    mut calls: watch::Receiver<Option<ClusterCall>>,
) -> (Option<String>, Option<BootstrapState>) {
    let (peers, security, health) = (
        &context.config.peers,
        &context.peer_security,
        &context.health,
    );
    let mut decided = None;
    if !peers.seeds.is_empty() {
        decided = Some(discover_cluster(me, &peers.seeds, security, health).await);
    }
    let is_alone = decided
        .as_ref()
        .is_none_or(|(id, it)| id.is_none() && it.brokers.len() == 1);
    let may_found = !peers.seeds.is_empty()
        || context.config.follows_kafka_quorum
        || peers.advertised.is_loopback()
        || peers.security.generates_secret();
    if is_alone
        && peers.is_listener_configured
        && !PlantedBug::FoundAtOnce.is_active()
        && let Some(caller) = wait_for_call(&mut calls, may_found, health).await
    {
        tracing::warn!(
            %caller,
            "A cluster expects a broker with this node.id at this address, so this broker joins it instead of \
             founding a new cluster. Add the other brokers to ottla.peer.seeds"
        );
        decided = Some(discover_cluster(me, &[caller], security, health).await);
    }
    decided.map_or((None, None), |(id, beginning)| (id, Some(beginning)))
}

/// The address of a broker that calls this one, or `None` if nobody calls and this broker may found a cluster.
async fn wait_for_call(
    calls: &mut watch::Receiver<Option<ClusterCall>>,
    may_found: bool,
    health: &Health,
) -> Option<Address> {
    let mut logged = String::new();
    loop {
        let reason = if let Ok(changed) = timeout(CALL_TIMEOUT, calls.changed()).await {
            changed.ok()?;
            let call = calls.borrow_and_update().clone()?;
            if let Some((host, port)) = call.address {
                return Some(Address { host, port });
            }
            format!(
                "cluster {} expects a broker with this node.id at this address: to join it, set \
                 ottla.peer.seeds to its other brokers",
                call.cluster_id.escape_debug()
            )
        } else if may_found {
            return None;
        } else {
            "it has no seeds, and may be replacing a member of an existing one: set ottla.peer.seeds to the \
             inter-broker addresses of the cluster's brokers, or only to this broker's own address to found a new cluster"
                .to_owned()
        };
        if reason != logged {
            tracing::warn!("This broker does not found a new cluster, because {reason}");
            health.set_not_ready(&format!("no cluster yet: {reason}"));
            logged = reason;
        }
    }
}

/// Queries the seeds until the decision is made; returns the id of the cluster to join, if there is one.
async fn discover_cluster(
    me: &DiscoveryResponse,
    seeds: &[Address],
    security: &PeerSecurity,
    health: &Health,
) -> (Option<String>, BootstrapState) {
    let mut logged: Option<(String, Instant)> = None;
    loop {
        let requests = seeds.iter().map(|seed| async move {
            let answer = discover(security, &seed.host, seed.port).await;
            (seed.to_string(), answer)
        });
        let answers: SeedResponses = join_all(requests).await.into_iter().collect();
        let reason = match decide(me, &answers) {
            DiscoveryDecision::Bootstrap(beginning) => return (None, beginning),
            DiscoveryDecision::Join(cluster_id, beginning) => return (Some(cluster_id), beginning),
            DiscoveryDecision::Wait(reason) => reason,
        };
        let is_recent =
            |(text, at): &(String, Instant)| *text == reason && at.elapsed() < REMINDER_INTERVAL;
        if !logged.as_ref().is_some_and(is_recent) {
            tracing::info!("This broker has not joined a cluster yet: {reason}");
            health.set_not_ready(&format!("no cluster yet: {reason}"));
            logged = Some((reason, Instant::now()));
        }
        sleep(ROUND_PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use ottla_replication::transport::{BrokerAddress, ClusterInfo};
    use uuid::Uuid;

    use super::*;

    fn contact(node: i32) -> BrokerAddress {
        BrokerAddress {
            node,
            directory: Uuid::from_u128(node.unsigned_abs().into()),
            host: format!("b{node}"),
            port: 9093,
        }
    }

    fn empty(node: i32) -> DiscoveryResponse {
        DiscoveryResponse {
            me: contact(node),
            seeds: ["b1:9093", "b2:9093", "b3:9093"].map(String::from).to_vec(),
            cluster: None,
        }
    }

    fn of_cluster(
        node: i32,
        cluster: &str,
        brokers: &[i32],
        founders: &[i32],
    ) -> DiscoveryResponse {
        DiscoveryResponse {
            cluster: Some(ClusterInfo {
                registrations: Vec::new(),
                cluster_id: cluster.to_owned(),
                brokers: brokers.iter().copied().map(contact).collect(),
                founders: founders.to_vec(),
                out_of_service: Vec::new(),
            }),
            ..empty(node)
        }
    }

    fn answers(present: Vec<DiscoveryResponse>) -> SeedResponses {
        let silent = || Err("refused".to_owned());
        let mut answers: SeedResponses = empty(1)
            .seeds
            .into_iter()
            .map(|it| (it, silent()))
            .collect();
        for one in present {
            answers.insert(format!("{}:9093", one.me.host), Ok(one));
        }
        answers
    }

    fn waits(me: i32, present: Vec<DiscoveryResponse>) -> String {
        match decide(&empty(me), &answers(present)) {
            DiscoveryDecision::Wait(reason) => reason,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn the_broker_with_the_lowest_id_bootstraps_when_all_are_present_and_agree() {
        let all = || (1..=3).map(empty).collect::<Vec<_>>();
        let found = decide(&empty(1), &answers(all()));
        let brokers = (1..=3).map(contact).collect();
        let is_founder = true;
        let expected = BootstrapState {
            is_founder,
            brokers,
        };
        assert_eq!(found, DiscoveryDecision::Bootstrap(expected));
        assert_eq!(
            waits(2, all()),
            "waiting for node 1 to bootstrap the cluster"
        );
        let two = vec![empty(1), empty(2)];
        assert_eq!(waits(1, two), "waiting for b3:9093: refused");
    }

    #[test]
    fn an_existing_cluster_is_joined_even_if_other_seeds_are_silent() {
        let joined = |me: i32, founders: &[i32]| {
            let there = of_cluster(1, "ours", &[1, 2, 3], founders);
            match decide(&empty(me), &answers(vec![there])) {
                DiscoveryDecision::Join(cluster, beginning) => (cluster, beginning.is_founder),
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(joined(2, &[1, 2, 3]), ("ours".to_owned(), true));
        assert_eq!(joined(2, &[]), ("ours".to_owned(), false));
        assert_eq!(joined(4, &[1, 2, 3]), ("ours".to_owned(), false));
    }

    #[test]
    fn the_node_id_of_an_active_broker_is_not_reused() {
        let mut there = of_cluster(1, "ours", &[1, 2, 3], &[1, 2, 3]);
        there.cluster.as_mut().unwrap().brokers[1].directory = Uuid::from_u128(99);
        let reason = waits(2, vec![there]);
        assert!(
            reason.contains("with a different log directory"),
            "{reason}"
        );
    }

    #[test]
    fn a_fenced_broker_with_an_empty_disk_rejoins_without_bootstrapping() {
        let mut there = of_cluster(1, "ours", &[1, 2, 3], &[1, 2, 3]);
        let cluster = there.cluster.as_mut().unwrap();
        cluster.brokers[1].directory = Uuid::from_u128(99);
        cluster.out_of_service.push(2);
        match decide(&empty(2), &answers(vec![there])) {
            DiscoveryDecision::Join(cluster, beginning) => {
                assert_eq!((&*cluster, beginning.is_founder), ("ours", false));
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn contradictions_are_reported() {
        let mut twin = empty(2);
        twin.me.node = 1;
        let reason = waits(1, vec![empty(1), twin, empty(3)]);
        assert!(reason.contains("both have node.id 1"), "{reason}");
        let mut other = empty(2);
        other.seeds.pop();
        let reason = waits(1, vec![empty(1), other, empty(3)]);
        assert!(reason.contains("has different seeds"), "{reason}");
        let reason = waits(9, (1..=3).map(empty).collect());
        assert!(reason.contains("to bootstrap their cluster"), "{reason}");
        let two = vec![of_cluster(1, "a", &[1], &[]), of_cluster(2, "b", &[2], &[])];
        assert!(waits(3, two).contains("different clusters (a, b)"));
    }
}
