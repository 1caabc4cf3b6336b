//! What happens in a run, step by step. After each incident the cluster has to acknowledge records again.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::NodeId;

use super::clients;
use super::site::{Installation, Outcome, Site};
use crate::history::RunHistory;
use crate::oracle::judge;
use crate::recovery_history::{DirectoryKind, Recovered};
use crate::world::run::{RunReport, SHORT_RUN_STEP, simulation};
use crate::world::trace::{self, RunTrace};

/// An incident, after the number of brokers and the replication factor that it needs.
pub(super) type Incident = (i32, i32, fn(&mut Site, Vec<String>) -> Outcome);

const INCIDENTS: [Incident; 7] = [
    (3, 3, start_stale_copy),
    (3, 3, move_cluster),
    (3, 3, lose_disk_and_seeds),
    (3, 3, lose_majority),
    (5, 5, lose_majority),
    (3, 2, lose_newer_replica),
    (3, 3, stall_disk),
];

/// Part of the log line of a replica that an unclean election has chosen. Keep it in step with that of replication.
const TAKE_OVER_TEXT: &str = "continues the partition without its former majority";

pub(in crate::world) fn run(seed: u64) -> RunReport {
    run_incident(seed, &INCIDENTS)
}

pub(super) fn run_incident(seed: u64, incidents: &[Incident]) -> RunReport {
    let (brokers, replicas, incident) = incidents[(seed % incidents.len() as u64) as usize];
    let mut site = Site::new(simulation(seed, SHORT_RUN_STEP), seed, brokers);
    let mut hosts: Vec<String> = (1..=replicas).map(|it| format!("b{it}")).collect();
    hosts.sort_by_cached_key(|_| site.random.next_u64());
    let outcome = begin(&mut site, brokers, replicas)
        .and_then(|()| incident(&mut site, hosts))
        .and_then(|()| finish(&mut site));
    report(site, outcome)
}

pub(super) fn report(site: Site, outcome: Outcome) -> RunReport {
    let mut corruption_reports = trace::take_corruption_reports();
    corruption_reports.retain(|_| !site.has_corrupt_disk);
    let history = RunHistory {
        recovery: site.observed.lock().history.clone(),
        corruption_reports,
        stuck: Vec::from_iter(outcome.err().map(|it| it.to_string())),
        ..RunHistory::default()
    };
    let report = RunReport {
        violations: judge(&history).iter().map(ToString::to_string).collect(),
        simulated_time: site.sim.elapsed(),
        fault_count: site.fault_count,
        acknowledged_records: history.recovery.acknowledged.len(),
        group: None,
        queue: None,
        trace: RunTrace {
            events: 0,
            checksum: 0,
        },
    };
    trace::ignoring_logs(|| drop(site));
    report
}

pub(super) fn begin(site: &mut Site, brokers: i32, replicas: i32) -> Outcome {
    site.wait_until("all brokers start", |site| {
        site.observed.lock().history.starts.len() == brokers as usize
    })?;
    site.run(
        "the topic is created",
        clients::create_topic(Arc::clone(&site.observed), replicas),
    )?;
    settle(site)?;
    site.pause(0, 3_500)
}

pub(super) fn settle(site: &mut Site) -> Outcome {
    site.wait_for_writes()?;
    site.run(
        "all replicas catch up",
        clients::wait_until_settled(Arc::clone(&site.observed), 3),
    )
}

pub(super) fn finish(site: &mut Site) -> Outcome {
    settle(site)?;
    site.pause(500, 1_500)?;
    let acknowledged = site.observed.lock().history.acknowledged.clone();
    let readable = site.run(
        "all records are read",
        clients::read_all(Arc::clone(&site.observed)),
    )?;
    let hosts = site.observed.lock().bootstrap.clone();
    let saved = hosts.iter().map(|host| site.records_on(host, "-stray"));
    let saved = saved
        .collect::<Outcome<Vec<_>>>()?
        .into_iter()
        .flatten()
        .collect();
    let history = &mut site.observed.lock().history;
    (history.acknowledged, history.readable, history.saved) = (acknowledged, Some(readable), saved);
    Ok(())
}

/// A copy of a broker is started several times: beside the original, or in its place.
fn start_stale_copy(site: &mut Site, hosts: Vec<String>) -> Outcome {
    let (host, other) = (&hosts[0], &hosts[1]);
    site.stop(host)?;
    let original = site.installation(host);
    let copy = Installation {
        directory: DirectoryKind::StaleCopy,
        ..original.copy()
    };
    site.start(host);
    site.wait_for_start(host)?;
    settle(site)?;
    // The other brokers learn of the start through the metadata log.
    site.pause(1_000, 2_000)?;
    let is_in_place = site.random.chance(2, 3);
    let place = if is_in_place { host } else { "c1" };
    if is_in_place {
        site.stop(host)?;
        if site.random.chance(1, 2) {
            site.kill(other);
            site.start(other);
        }
    }
    for _ in 0..3 {
        site.install(place, copy.clone());
        site.pause(500, 5_000)?;
        site.kill(place);
    }
    if is_in_place {
        site.install(host, original);
    }
    Ok(())
}

/// The brokers restart at other addresses, some of which may be former addresses of each other.
fn move_cluster(site: &mut Site, hosts: Vec<String>) -> Outcome {
    let mut installations = Vec::new();
    for host in &hosts {
        site.stop(host)?;
        site.pause(0, 500)?;
        installations.push(site.installation(host));
    }
    let mut seeds = Vec::from_iter(
        hosts
            .into_iter()
            .chain(["c1", "c2", "c3"].map(str::to_owned)),
    );
    seeds.sort_by_cached_key(|_| site.random.next_u64());
    seeds.truncate(installations.len());
    site.observed.lock().bootstrap.clone_from(&seeds);
    for (host, installation) in seeds.iter().zip(installations) {
        let seeds = seeds.clone();
        site.install(
            host,
            Installation {
                seeds,
                ..installation
            },
        );
        site.pause(0, 2_000)?;
    }
    Ok(())
}

fn lose_disk_and_seeds(site: &mut Site, hosts: Vec<String>) -> Outcome {
    site.stop(&hosts[0])?;
    site.pause(0, 10_000)?;
    site.replace_disk(&hosts[0], Vec::new());
    site.wait_for_start(&hosts[0])
}

/// A majority of the disks is lost. If two survive, one of them is behind.
fn lose_majority(site: &mut Site, hosts: Vec<String>) -> Outcome {
    let (survivors, lost) = hosts.split_at(hosts.len() / 2);
    if let Some(behind) = survivors.get(1) {
        site.stop(behind)?;
        site.wait_for_writes()?;
    }
    for host in lost {
        site.pause(0, 300)?;
        site.kill(host);
    }
    if site.random.chance(1, 2) {
        site.kill(&survivors[0]);
        site.start(&survivors[0]);
    }
    survivors[1..].iter().for_each(|host| site.start(host));
    site.pause(500, 6_000)?;
    note_recovery(site, survivors, false)?;
    let asked = &survivors[site.random.below(survivors.len() as u64) as usize];
    let ids = lost
        .iter()
        .map(|host| NodeId(site.installation(host).broker))
        .collect();
    let command = site.spawn(clients::recover(
        site.installation(asked).config(asked),
        ids,
    ));
    if site.random.chance(1, 2) {
        site.pause(0, 1_500)?;
        site.kill(&survivors[0]);
        site.start(&survivors[0]);
    }
    site.wait_until("the recovery succeeds", |_| command.lock().is_some())?;
    site.wait_for_writes()?;
    if site.random.chance(2, 3) {
        let directory = DirectoryKind::Revoked;
        for host in lost {
            site.install(
                host,
                Installation {
                    directory,
                    ..site.installation(host)
                },
            );
        }
        site.pause(1_000, 4_000)?;
        lost.iter().for_each(|host| site.kill(host));
    }
    for host in lost {
        site.replace_disk(host, hosts.clone());
        site.pause(0, 1_000)?;
    }
    Ok(())
}

/// The replica that is behind is elected. The other one returns, possibly while the chosen one is cut off.
fn lose_newer_replica(site: &mut Site, hosts: Vec<String>) -> Outcome {
    let (ahead, behind) = (hosts[0].as_str(), hosts[1].as_str());
    site.stop(behind)?;
    site.wait_for_writes()?;
    site.pause(0, 1_000)?;
    site.kill(ahead);
    site.start(behind);
    site.pause(100, 1_000)?;
    note_recovery(site, &hosts[1..], true)?;
    trace::watch_for(TAKE_OVER_TEXT);
    site.spawn(clients::elect_unclean(
        Arc::clone(&site.observed),
        trace::has_seen,
    ));
    site.wait_until("a replica is elected", |_| trace::has_seen())?;
    let cut_off: &[&str] = if site.random.chance(2, 3) {
        &[ahead, "b3"]
    } else {
        &[]
    };
    cut_off
        .iter()
        .for_each(|other| site.sim.partition(behind, *other));
    site.pause(0, 2_000)?;
    site.start(ahead);
    site.pause(4_000, 12_000)?;
    cut_off
        .iter()
        .for_each(|other| site.sim.repair(behind, *other));
    Ok(())
}

/// The writes and syncs of a broker stop returning, while its network still works. Its followers acknowledge records for as
/// long as it has memory for them, so the test is that other brokers take its partitions.
fn stall_disk(site: &mut Site, hosts: Vec<String>) -> Outcome {
    let conditions = site.installation(&hosts[0]).handle.conditions;
    tracing::info!(host = hosts[0], "Operator: the disk stalls");
    site.fault_count += 1;
    conditions.set_stopped(true);
    let began = site.sim.elapsed();
    let stalled = NodeId(site.installation(&hosts[0]).broker);
    site.run(
        "the broker with the stalled disk leads no partition",
        clients::wait_until_replaced(Arc::clone(&site.observed), stalled),
    )?;
    let next = site.observed.lock().next_value;
    site.wait_until("time passes", |site| {
        site.observed.lock().has_progressed_since(next)
            || site.sim.elapsed() > began + Duration::from_secs(30)
    })?;
    site.observed.lock().history.wait_with_bad_disk = Some(site.sim.elapsed() - began);
    site.pause(0, 3_000)?;
    conditions.set_stopped(false);
    Ok(())
}

fn note_recovery(site: &Site, survivors: &[String], have_disks_returned: bool) -> Outcome {
    let mut surviving = BTreeSet::new();
    for host in survivors {
        surviving.append(&mut site.records_on(host, "")?);
    }
    let history = &mut site.observed.lock().history;
    let before = history.acknowledged.clone();
    history.recovery = Some(Recovered {
        before,
        surviving,
        have_disks_returned,
    });
    Ok(())
}
