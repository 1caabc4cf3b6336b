//! The workload `placement`: the balancer moves replicas whose retention is at work, while a disk is full and a broker never
//! returns. In the end that broker has no replica, nothing moves, and no acknowledged record is lost.

use std::time::Duration;

use ottla_client::admin::NewTopic;
use ottla_client::{Client, Producer, ProducerRecord};
use ottla_protocol::NodeId;
use tokio::time::{Instant, sleep};

use super::clients::producer_config;
use super::incidents::{begin, finish, report};
use super::newcomers::{self, connect, until};
use super::site::{Outcome, Site};
use crate::world::run::{RunReport, SHORT_RUN_STEP, simulation};
use crate::world::shared::TOPIC;
use crate::world::workload::RETRY_DELAY;

const BROKERS: i32 = 5;
const EXPIRING: &str = "expiring";
const EXPIRING_PARTITIONS: i32 = 4;
const MIB: u64 = 1 << 20;
/// The free space of a disk that rejects the records of leaders, of one that rejects producers, and of one that only rejects copies.
const FREE_BYTES: [u64; 3] = [20 * MIB, 50 * MIB, 100 * MIB];
/// The balancer is at rest if nothing has moved for this long.
const AT_REST_AFTER: Duration = Duration::from_secs(5);

pub(in crate::world) fn run(seed: u64) -> RunReport {
    let settings = |_| {
        [
            "ottla.balance.interval.ms=2000",
            "ottla.balance.all.partitions=true",
            "ottla.balance.rebuild.after.ms=4000",
            "ottla.balance.bytes.per.second=30000",
            "log.retention.check.interval.ms=500",
        ]
        .map(str::to_owned)
        .into()
    };
    let mut site = Site::with_settings(simulation(seed, SHORT_RUN_STEP), seed, BROKERS, settings);
    let mut hosts = site.observed.lock().bootstrap.clone();
    hosts.sort_by_cached_key(|_| site.random.next_u64());
    let outcome = run_with(&mut site, &hosts);
    report(site, outcome)
}

fn run_with(site: &mut Site, hosts: &[String]) -> Outcome {
    begin(site, BROKERS, 3)?;
    site.run("the topic is created", create_expiring(hosts.to_vec()))?;
    site.spawn(fill_expiring(hosts.to_vec()));
    site.pause(2_000, 6_000)?;
    let (full, dead) = (&hosts[0], &hosts[1]);
    let shift = 1 + site.random.below(BROKERS as u64 - 1) as i32;
    let settled = wait_until_at_rest(hosts.to_vec(), NodeId::NONE, Duration::ZERO);
    site.run("the first moves end", settled)?;
    // A manual move would wait for a broker that has failed, so it ends before the faults.
    if site.random.chance(1, 2) {
        let moving = newcomers::shift_replicas(hosts.to_vec(), &[EXPIRING, TOPIC], shift);
        site.run("a manual move begins", moving)?;
        let settled = wait_until_at_rest(hosts.to_vec(), NodeId::NONE, Duration::ZERO);
        site.run("the manual move ends", settled)?;
    }
    let free_bytes = FREE_BYTES[site.random.below(3) as usize];
    limit_disk(site, full, free_bytes);
    site.pause(0, 6_000)?;
    // A replica that lacks committed records and cannot get them is as good as a second failure.
    if free_bytes == FREE_BYTES[0] {
        limit_disk(site, full, FREE_BYTES[1]);
    }
    site.kill(dead);
    let dead = NodeId(site.installation(dead).broker);
    let rebuilt = wait_until_at_rest(hosts.to_vec(), dead, AT_REST_AFTER);
    site.run("the replicas of the dead broker are rebuilt", rebuilt)?;
    finish(site)
}

fn limit_disk(site: &mut Site, host: &str, free_bytes: u64) {
    tracing::info!(host, free_bytes, "Operator: another program fills the disk");
    site.fault_count += 1;
    let disk = site.installation(host).handle.disk;
    let capacity_bytes = disk.used_bytes() + free_bytes;
    disk.set_faults(|it| it.capacity_bytes = Some(capacity_bytes));
}

async fn create_expiring(hosts: Vec<String>) {
    let configs = [
        ("retention.bytes", "12000"),
        ("internal.segment.bytes", "4000"),
    ];
    let topic = [NewTopic {
        name: EXPIRING.to_owned(),
        partitions: Some(EXPIRING_PARTITIONS),
        replication_factor: Some(3),
        configs: configs
            .iter()
            .map(|it| (it.0.to_owned(), it.1.to_owned()))
            .collect(),
        ..NewTopic::default()
    }];
    let client = connect(hosts).await;
    until(async || {
        let _ = client.admin().create_topics(&topic, false).await;
        client.admin().describe_topic(EXPIRING).await.ok()
    })
    .await;
}

/// Writes for the rest of the run, whether or not the records are acknowledged.
async fn fill_expiring(hosts: Vec<String>) {
    let client = connect(hosts).await;
    let mut producer = Producer::new(&client, producer_config());
    for partition in (0..EXPIRING_PARTITIONS).cycle() {
        let record = ProducerRecord {
            topic: EXPIRING,
            partition: Some(partition),
            value: Some(&[b'-'; 1_000]),
            ..ProducerRecord::default()
        };
        if async { producer.send(record).await.ok()?.wait().await.ok() }
            .await
            .is_none()
        {
            producer = Producer::new(&client, producer_config());
        }
        sleep(Duration::from_millis(100)).await;
    }
}

/// Waits until `emptied` has no replica, and no partition has been moving for a time.
async fn wait_until_at_rest(hosts: Vec<String>, emptied: NodeId, time: Duration) {
    let (client, mut since) = (connect(hosts).await, Instant::now());
    loop {
        if is_at_rest(&client, emptied).await != Some(true) {
            since = Instant::now();
        } else if since.elapsed() >= time {
            return;
        }
        sleep(RETRY_DELAY).await;
    }
}

async fn is_at_rest(client: &Client, emptied: NodeId) -> Option<bool> {
    let moves = client.admin().list_reassignments().await.ok()?;
    let topics = client.admin().list_topics().await.ok()?;
    let mut partitions = topics.iter().flat_map(|it| &it.partitions);
    Some(moves.is_empty() && partitions.all(|it| !it.replicas.contains(&emptied)))
}
