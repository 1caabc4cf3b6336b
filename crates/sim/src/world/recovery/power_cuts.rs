//! Incidents in which brokers lose power while acknowledged records are only in their write-ahead logs.

use std::sync::Arc;

use ottla_protocol::NodeId;

use super::clients;
use super::incidents::{Incident, run_incident, settle};
use super::site::{Outcome, Site};
use crate::world::nemesis::{WAL_ROUND_BYTES_MIN, acknowledged_wal_rounds};
use crate::world::run::RunReport;

const INCIDENTS: [Incident; 3] = [
    (3, 3, cut_all_power),
    (3, 3, damage_wal),
    (3, 3, cut_power_after_truncation),
];

pub(in crate::world) fn run(seed: u64) -> RunReport {
    run_incident(seed, &INCIDENTS)
}

/// All brokers lose power together, and some of them again while they start.
fn cut_all_power(site: &mut Site, hosts: Vec<String>) -> Outcome {
    for _ in 0..3 {
        // Long enough for a checkpoint in some runs.
        site.pause(0, 8_000)?;
        hosts.iter().for_each(|host| site.cut_power(host));
        for host in &hosts {
            site.start(host);
            if site.random.chance(1, 3) {
                site.pause(0, 30)?;
                site.cut_power(host);
                site.start(host);
            }
        }
        site.wait_for_writes()?;
    }
    // On slow disks, rounds of the write-ahead log overlap, and a later one can end first.
    let set_slowness = |site: &Site, factor| {
        let conditions = hosts
            .iter()
            .map(|it| site.installation(it).handle.conditions);
        conditions.for_each(|it| it.set_slowness(factor));
    };
    for _ in 0..6 {
        set_slowness(site, 20);
        site.pause(500, 1_000)?;
        hosts.iter().for_each(|host| site.cut_power(host));
        set_slowness(site, 1);
        hosts.iter().for_each(|host| site.start(host));
        site.wait_for_writes()?;
    }
    Ok(())
}

/// Two brokers acknowledge records and lose power. One returns with a damaged write-ahead log, and must not form a
/// majority with the third, which never had those records.
fn damage_wal(site: &mut Site, hosts: Vec<String>) -> Outcome {
    let (damaged, intact, behind) = (&hosts[0], &hosts[1], &hosts[2]);
    site.stop(behind)?;
    site.wait_for_writes()?;
    site.pause(500, 2_000)?;
    site.cut_power(damaged);
    site.cut_power(intact);
    let disk = site.installation(damaged).handle.disk;
    let rounds = acknowledged_wal_rounds(&disk);
    if !rounds.is_empty() {
        let (path, start) = &rounds[site.random.below(rounds.len() as u64) as usize];
        let byte = start + site.random.below(WAL_ROUND_BYTES_MIN);
        tracing::info!(host = damaged, path = %path.display(), byte, "Operator: a bit on the disk flips");
        disk.flip_bit(path, byte, 0)?;
        site.has_corrupt_disk = true;
    }
    site.start(damaged);
    site.start(behind);
    site.pause(3_000, 6_000)?;
    site.start(intact);
    Ok(())
}

/// A leader that is cut off appends the first record of a partition, and has to truncate it when it returns. The same place
/// in the same file is then taken by a record that is too large for the write-ahead log, and the broker loses power. It
/// returns together with a broker that never had this record.
fn cut_power_after_truncation(site: &mut Site, hosts: Vec<String>) -> Outcome {
    const TOPIC: &str = "truncated";
    // The backlog of a log has to exceed 192 KiB.
    const LARGE_BYTES: usize = 200_000;
    let (host, others) = (hosts[0].as_str(), &hosts[1..]);
    // The usual write-ahead log is so small that it would be reused before the truncation.
    site.stop(host)?;
    let mut installation = site.installation(host);
    let larger = "ottla.wal.bytes=2097152".to_owned();
    installation.settings.push(larger);
    site.install(host, installation);
    settle(site)?;
    let observed = Arc::clone(&site.observed);
    let replicas = hosts
        .iter()
        .map(|it| NodeId(site.installation(it).broker))
        .collect();
    let creation = clients::create_assigned(Arc::clone(&observed), TOPIC, vec![replicas]);
    site.run("another topic is created", creation)?;
    site.pause(300, 1_000)?;
    for other in others {
        site.sim.partition(host, other.as_str());
    }
    site.run(
        "a record is sent",
        clients::write_once(Arc::clone(&observed), TOPIC, 100),
    )?;
    // The others elect a leader.
    site.pause(1_000, 1_500)?;
    let (intact, behind) = (&others[0], &others[1]);
    site.kill(behind);
    for other in others {
        site.sim.repair(host, other.as_str());
    }
    let writer = Arc::clone(&observed);
    site.run("a large record is acknowledged", async move {
        while !clients::write_once(Arc::clone(&writer), TOPIC, LARGE_BYTES).await {}
    })?;
    site.cut_power(host);
    site.cut_power(intact);
    site.start(host);
    site.start(behind);
    site.pause(3_000, 6_000)?;
    site.start(intact);
    site.run(
        "the large record is read",
        clients::find_record(observed, TOPIC, LARGE_BYTES),
    )
}
