//! The workload `lasting`: a fault stays, and new clients have to do everything nevertheless, whichever broker they ask first.
//!
//! They are asked when the fault begins, and again after the controller has had time to fence a broker. The settings that
//! concern elections and sessions are the defaults.

use std::sync::Arc;
use std::time::Duration;

use ottla_platform::sim::LinkFault;
use ottla_protocol::NodeId;

use super::incidents::{begin, finish, report, settle};
use super::newcomers::{self, CREATED, IDLE, PAIRS};
use super::site::{Outcome, Site};
use crate::world::run::{RunReport, SHORT_RUN_STEP, simulation};
use crate::world::shared::TOPIC;
use crate::world::trace;

/// How long a new client may need for its work.
const PROGRESS_MAX: Duration = Duration::from_secs(20);
/// The time until all links of a broker are known to lose large packets, the session timeout, and a little more.
const FENCED_AFTER_MS: u64 = 14_000;
/// The elections that a partition may have because of a broker that comes and goes.
const FLAPPING_ELECTIONS_MAX: i32 = 4;
/// Part of the log line of a leader that has committed new voters. Keep it in step with that of replication.
const VOTERS_CHANGED_TEXT: &str = "voting replicas set to 1, 2, 3";
/// The same for the controller's line about a fence.
const FENCED_TEXT: &str = "Fenced a broker that sent no heartbeat";

/// Causes a fault, given the hosts in a random order. Returns the topics that have to work.
type Fault = fn(&mut Site, &[String]) -> Outcome<&'static [&'static str]>;

/// Partitions with two replicas tolerate one failure at a time, and some faults begin with another one.
const ALL_TOPICS: &[&str] = &[TOPIC, IDLE, PAIRS];
const WITH_THREE_REPLICAS: &[&str] = &[TOPIC, IDLE];

/// Each with the number of brokers that it needs, or 0 for either three or five.
const FAULTS: [(i32, Fault); 16] = [
    (0, kill),
    (0, isolate),
    (0, cut_link),
    (0, cut_one_way),
    (0, block_outgoing),
    (0, block_incoming),
    (0, lose_large_packets),
    (0, flap),
    (0, kill_during_creation),
    (0, kill_during_move),
    (3, return_former_leader),
    (3, kill_after_adding_voter),
    (5, lose_zone),
    (5, leave_one_neighbour),
    (5, restart_with_cut_link),
    (0, create_after_stop),
];

pub(in crate::world) fn run(seed: u64) -> RunReport {
    let number = (seed % FAULTS.len() as u64) as usize;
    let (brokers, fault) = match FAULTS[number] {
        (0, fault) if (seed / FAULTS.len() as u64).is_multiple_of(2) => (3, fault),
        (0, fault) => (5, fault),
        fixed => fixed,
    };
    let has_witnesses = !std::ptr::fn_addr_eq(fault, kill_after_adding_voter as Fault);
    let settings = |broker: i32| {
        vec![
            "broker.session.timeout.ms=9000".to_owned(),
            "offsets.topic.num.partitions=3".to_owned(),
            "transaction.state.log.num.partitions=3".to_owned(),
            format!("broker.rack=zone-{}", broker % 3),
            format!("ottla.witness.enable={has_witnesses}"),
        ]
    };
    LinkFault::end_all();
    let mut site = Site::with_settings(simulation(seed, SHORT_RUN_STEP), seed, brokers, settings);
    let mut hosts = site.observed.lock().bootstrap.clone();
    hosts.sort_by_cached_key(|_| site.random.next_u64());
    let outcome = run_with(&mut site, &hosts, fault);
    report(site, outcome)
}

fn run_with(site: &mut Site, hosts: &[String], fault: Fault) -> Outcome {
    begin(site, hosts.len() as i32, 3)?;
    site.run(
        "topics are created",
        newcomers::create_topics(hosts.to_vec()),
    )?;
    expect_progress(site, hosts, ALL_TOPICS)?;
    site.pause(1_000, 3_000)?;
    site.fault_count += 1;
    let topics = fault(site, hosts)?;
    tracing::info!("Operator: the fault stays");
    expect_progress(site, hosts, topics)?;
    site.pause(FENCED_AFTER_MS, FENCED_AFTER_MS)?;
    expect_progress(site, hosts, topics)?;
    tracing::info!("Operator: the fault ends");
    trace::watch_for(FENCED_TEXT);
    repair(site, hosts);
    for host in hosts {
        if !site.sim.is_host_running(host.as_str()) {
            site.start(host);
        }
    }
    expect_progress(site, hosts, ALL_TOPICS)?;
    if trace::has_seen() {
        return Err("a broker was fenced after the fault had ended"
            .to_owned()
            .into());
    }
    finish(site)
}

/// Runs a new client for each broker, which it asks first.
fn expect_progress(site: &mut Site, hosts: &[String], topics: &'static [&'static str]) -> Outcome {
    let deadline = site.sim.elapsed() + PROGRESS_MAX;
    let mut clients = Vec::new();
    for first in 0..hosts.len() {
        let mut bootstrap = hosts.to_vec();
        bootstrap.rotate_left(first);
        let name = format!("{CREATED}-{}", site.random.next_u64());
        let step = Arc::default();
        let done = site.spawn(newcomers::work(bootstrap, topics, name, Arc::clone(&step)));
        clients.push((&hosts[first], step, done));
    }
    let unfinished = || clients.iter().find(|(.., done)| done.lock().is_none());
    site.wait_until("time passes", |site| {
        unfinished().is_none() || site.sim.elapsed() > deadline
    })?;
    match unfinished() {
        None => Ok(()),
        Some((host, step, _)) => Err(format!(
            "a new client that asks {host} first cannot {} within {PROGRESS_MAX:?}",
            step.lock()
        )
        .into()),
    }
}

fn repair(site: &mut Site, hosts: &[String]) {
    LinkFault::end_all();
    for (at, one) in hosts.iter().enumerate() {
        for other in &hosts[..at] {
            site.sim.repair(one.as_str(), other.as_str());
        }
    }
}

fn cut(site: &mut Site, host: &str, others: &[String]) {
    tracing::info!(host, ?others, "Operator: links are cut");
    for other in others.iter().filter(|it| *it != host) {
        site.sim.partition(host, other.as_str());
    }
}

/// The second host, or all but the first.
fn one_or_all<'a>(site: &mut Site, hosts: &'a [String]) -> &'a [String] {
    if site.random.chance(1, 3) {
        &hosts[1..2]
    } else {
        &hosts[1..]
    }
}

fn begin_fault(site: &Site, fault: LinkFault, from: &str, to: &str) {
    tracing::info!(from, to, ?fault, "Operator: traffic is lost");
    fault.begin(site.sim.lookup(from), site.sim.lookup(to));
}

fn host_of(broker: NodeId) -> String {
    format!("b{broker}")
}

fn kill(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    site.stop(&hosts[0])?;
    Ok(ALL_TOPICS)
}

fn isolate(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    cut(site, &hosts[0], hosts);
    Ok(ALL_TOPICS)
}

fn cut_link(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    cut(site, &hosts[0], &hosts[1..2]);
    Ok(ALL_TOPICS)
}

fn cut_one_way(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    for other in one_or_all(site, hosts) {
        site.sim.partition_oneway(hosts[0].as_str(), other.as_str());
    }
    Ok(ALL_TOPICS)
}

fn block_outgoing(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    for other in one_or_all(site, hosts) {
        begin_fault(site, LinkFault::OpenedConnections, &hosts[0], other);
    }
    Ok(ALL_TOPICS)
}

/// The leader of a busy partition can still replicate it.
fn block_incoming(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    let (leader, _) = leaders(site, hosts, TOPIC)?[0];
    let leader = host_of(leader);
    for other in hosts.iter().filter(|it| **it != leader) {
        begin_fault(site, LinkFault::OpenedConnections, other, &leader);
    }
    Ok(ALL_TOPICS)
}

/// The links fail one after the other, as large packets are sent. A witness may get records that the other replica lacks.
fn lose_large_packets(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    let is_incoming = site.random.chance(1, 2);
    for other in one_or_all(site, hosts) {
        if is_incoming {
            begin_fault(site, LinkFault::LargePackets, other, &hosts[0])
        } else {
            begin_fault(site, LinkFault::LargePackets, &hosts[0], other)
        }
    }
    Ok(WITH_THREE_REPLICAS)
}

fn flap(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    let before = leaders(site, hosts, IDLE)?;
    let others = one_or_all(site, hosts);
    for _ in 0..10 {
        cut(site, &hosts[0], others);
        site.pause(200, 3_000)?;
        repair(site, hosts);
        site.pause(200, 3_000)?;
    }
    let after = leaders(site, hosts, IDLE)?;
    let elections = before.iter().zip(&after).map(|(old, new)| new.1 - old.1);
    match elections.max() {
        Some(count) if count > FLAPPING_ELECTIONS_MAX => {
            Err(format!("a flapping link has caused {count} elections of one partition").into())
        }
        _ => Ok(ALL_TOPICS),
    }
}

fn kill_during_creation(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    trace::watch_for(newcomers::CREATING_TEXT);
    site.spawn(newcomers::create_late_topics(hosts[1..].to_vec()));
    site.wait_until("the creation begins", |_| trace::has_seen())?;
    site.pause(0, 120)?;
    site.kill(&hosts[0]);
    Ok(&[TOPIC, IDLE, PAIRS, newcomers::LATE, newcomers::LATE_PAIRS])
}

/// A broker that has stopped cleanly gets no partitions, not even those with a single replica.
fn create_after_stop(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    site.shut_down(&hosts[0])?;
    site.spawn(newcomers::create_late_topics(hosts[1..].to_vec()));
    site.spawn(newcomers::create(
        hosts[1..].to_vec(),
        newcomers::SINGLES,
        5,
        1,
    ));
    Ok(&[
        PAIRS,
        newcomers::LATE,
        newcomers::LATE_PAIRS,
        newcomers::SINGLES,
    ])
}

fn kill_during_move(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    let shift = 1 + site.random.below(hosts.len() as u64 - 1) as i32;
    let moving = newcomers::shift_replicas(hosts.to_vec(), &[IDLE, PAIRS], shift);
    site.run("the move begins", moving)?;
    site.pause(0, 4_000)?;
    site.kill(&hosts[0]);
    Ok(ALL_TOPICS)
}

/// An idle leader misses an election, and is then needed for the majority.
fn return_former_leader(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    cut(site, &hosts[0], hosts);
    site.pause(3_000, 6_000)?;
    site.cut_power(&hosts[1]);
    site.pause(0, 500)?;
    repair(site, hosts);
    Ok(WITH_THREE_REPLICAS)
}

/// The leader fails before its followers know that the change from two voters to three is committed.
fn kill_after_adding_voter(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    let (leader, _) = leaders(site, hosts, PAIRS)?[0];
    trace::watch_for(VOTERS_CHANGED_TEXT);
    site.spawn(newcomers::add_third_replica(hosts.to_vec(), PAIRS, leader));
    site.wait_until("a third replica votes", |_| trace::has_seen())?;
    site.cut_power(&host_of(leader));
    let written = newcomers::write_until_done(hosts.to_vec(), PAIRS, 0);
    site.run("the partition with a new voter takes records", written)?;
    Ok(WITH_THREE_REPLICAS)
}

fn lose_zone(site: &mut Site, _: &[String]) -> Outcome<&'static [&'static str]> {
    let first = 1 + site.random.below(2) as i32;
    for broker in [first, first + 3] {
        site.kill(&host_of(NodeId(broker)));
    }
    Ok(ALL_TOPICS)
}

/// A broker reaches only one other, which cannot reach the controller directly. So it has majorities, but no relay to the
/// controller.
fn leave_one_neighbour(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    let controller = site.run(
        "the controller is found",
        newcomers::controller(hosts.to_vec()),
    )?;
    let controller = host_of(controller);
    let mut others = hosts.to_vec();
    others.retain(|it| *it != controller);
    cut(site, &others[1], std::slice::from_ref(&controller));
    site.pause(2_000, 2_000)?;
    cut(site, &others[0], &[&others[2..], &[controller]].concat());
    Ok(WITH_THREE_REPLICAS)
}

fn restart_with_cut_link(site: &mut Site, hosts: &[String]) -> Outcome<&'static [&'static str]> {
    cut(site, &hosts[0], &hosts[1..2]);
    for host in hosts {
        site.shut_down(host)?;
        expect_progress(site, hosts, WITH_THREE_REPLICAS)?;
        site.start(host);
        site.wait_for_start(host)?;
        settle(site)?;
    }
    Ok(ALL_TOPICS)
}

/// The leader and the epoch of each partition of a topic.
fn leaders(site: &mut Site, hosts: &[String], topic: &'static str) -> Outcome<Vec<(NodeId, i32)>> {
    site.run(
        "leaders are found",
        newcomers::leaders(hosts.to_vec(), topic),
    )
}
