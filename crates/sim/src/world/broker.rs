//! A host with a broker node: the one that `ottla serve` runs, on simulated I/O.

use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ottla_broker::node::{Node, NodeOptions};
use ottla_broker_state::authorizer::Authorizer;
use ottla_broker_state::loggers::Loggers;
use ottla_config::{Config, Flags, PeerSecuritySettings, Sources};
use ottla_job_runner::JobService;
use ottla_platform::disk::Disk;
use ottla_platform::seed::Random;
use ottla_platform::sim::{SimClock, with_random};
use ottla_service::Service;
use tokio::time::sleep;

use super::job_host::SimulatedHost;
use super::nemesis::{BrokerHandle, InjectedFault};
use super::store::store_for;
use super::swarm::{FlushMode, RunConfig};
use super::workload;

pub(super) const BROKERS: i32 = 3;
/// The data directory on the node's disk.
pub(super) const DATA_DIR: &str = "data";
pub(super) const CLIENT_PORT: u16 = 9092;
const PEER_PORT: u16 = 9093;

pub(super) fn host_name(broker: i32) -> String {
    format!("b{broker}")
}

/// How often a broker that joins later checks whether it may start.
const ABSENT_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The pause before a broker that stopped because its disk was full is started again.
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// The text of the I/O error kind for a full disk.
const DISK_FULL_ERROR: &str = "no storage space";

/// Runs a node until it is told to stop. Nothing else may end it or keep it from starting, except a
/// crash of its host and faults of its disk.
pub(super) async fn run_host(
    broker: i32,
    swarm: RunConfig,
    handle: BrokerHandle,
) -> turmoil::Result {
    // A host starts at the beginning of a step, so that its clock is right.
    sleep(Duration::from_millis(1)).await;
    while !handle.has_joined.load(Ordering::Relaxed) {
        sleep(ABSENT_POLL_INTERVAL).await;
    }
    handle.conditions.apply_here();
    while run(broker, &swarm, &handle).await? == NodeEnd::DiskFull {
        // A supervisor would restart it.
        tracing::info!(broker, "Broker restarts after its disk was full");
        sleep(RESTART_DELAY).await;
    }
    Ok(())
}

#[derive(PartialEq, Eq)]
enum NodeEnd {
    Other,
    /// The disk became full while the metadata log was being truncated, which ends the node: the
    /// next start completes the truncation.
    DiskFull,
}

async fn run(
    broker: i32,
    swarm: &RunConfig,
    handle: &BrokerHandle,
) -> Result<NodeEnd, Box<dyn Error>> {
    let ended = |reason: String| {
        if handle.is_failure_expected.load(Ordering::Relaxed) {
            tracing::info!(
                broker,
                reason,
                "Broker stopped because of an injected disk fault"
            );
            Ok(NodeEnd::Other)
        } else {
            Err(format!("{} {reason}", host_name(broker)).into())
        }
    };
    let node = match Node::start(options(broker, swarm, handle)).await {
        Ok(node) => node,
        Err(error) if handle.is_start_failure_expected.load(Ordering::Relaxed) => {
            tracing::info!(broker, %error, "Broker cannot start because its disk is full");
            return Ok(NodeEnd::Other);
        }
        Err(error) if error.to_string().contains(DISK_FULL_ERROR) => return Ok(NodeEnd::DiskFull),
        Err(error) => return ended(format!("does not start: {error}")),
    };
    tracing::info!(broker, "Broker started");
    super::PathCounts::watch(&node);
    *handle.memory.lock() = node.memory_budgets().pop();
    let ending = tokio::select! {
        reason = node.failed() => if reason.contains(DISK_FULL_ERROR) {
            NodeEnd::DiskFull
        } else {
            return ended(format!("failed: {reason}"))
        },
        () = handle.stop.notified() => NodeEnd::Other,
    };
    match node.shutdown().await {
        Ok(()) => tracing::info!(broker, "Broker shut down"),
        Err(error) => tracing::info!(broker, %error, "Broker shut down with an error"),
    }
    Ok(ending)
}

/// The brokers that this one contacts for discovery: all if the cluster starts with all; else the
/// initial brokers and itself.
fn seeds(broker: i32, swarm: &RunConfig) -> Vec<String> {
    let known = (1..=BROKERS).filter(|seed| *seed <= swarm.initial_brokers || *seed == broker);
    known.map(host_name).collect()
}

fn options(broker: i32, swarm: &RunConfig, handle: &BrokerHandle) -> NodeOptions {
    let flush = match swarm.flush {
        FlushMode::Synced => "ottla.flush=fsync",
        FlushMode::Cached => "ottla.flush=async",
    };
    let mut set = vec![
        "offsets.topic.num.partitions=1".to_owned(),
        "log.cleaner.backoff.ms=500".to_owned(),
        "transaction.state.log.num.partitions=2".to_owned(),
        "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000".to_owned(),
        flush.to_owned(),
        format!("ottla.wal.bytes={}", swarm.wal_bytes),
        format!("ottla.worker.threads={}", swarm.worker_threads),
    ];
    set.extend(swarm.metadata_settings.iter().map(|it| (*it).to_owned()));
    if swarm.faults.contains(&InjectedFault::BitRot) {
        set.push("ottla.scrub.interval.ms=2000".to_owned());
        set.push("ottla.scrub.bytes.per.second=100000000".to_owned());
    }
    if swarm.has_witnesses || swarm.reassigns_replicas {
        // Logs are purged at these checks: those of witnesses, and those that are being copied.
        set.push("log.retention.check.interval.ms=5000".to_owned());
    }
    if swarm.has_jobs {
        set.push("log.retention.check.interval.ms=1000".to_owned());
    }
    if swarm.has_functions || swarm.has_state {
        set.push("ottla.push.allowed.urls=http://hooks.example".to_owned());
        set.extend(
            swarm
                .queue
                .is_none()
                .then(|| "share.coordinator.state.topic.num.partitions=2".to_owned()),
        );
    }
    if swarm.has_captures {
        set.push("ottla.capture.url=s3://lake".to_owned());
    }
    if swarm.has_growth {
        set.extend(
            [
                "group.consumer.assignment.interval.ms=0",
                // Tenants need an authorizer.
                "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "super.users=User:ANONYMOUS",
                "ottla.peer.secret=only-for-the-check-of-these-settings",
            ]
            .map(str::to_owned),
        );
    }
    if swarm.modern_group.is_some() {
        set.extend(workload::broker_settings());
    }
    if let Some(state) = swarm.queue {
        set.extend(workload::queue_broker_settings(state));
    }
    if swarm.is_tiered || swarm.has_everything {
        set.extend(
            [
                "ottla.remote.url=simulated",
                "remote.log.manager.task.interval.ms=200",
                "ottla.remote.max.lag.ms=3000",
                "ottla.remote.delete.delay.ms=300",
            ]
            .map(str::to_owned),
        );
        set.extend(
            handle
                .store
                .lock()
                .lost_cluster
                .as_ref()
                .map(|id| format!("ottla.remote.restore.cluster.id={id}")),
        );
    }
    if swarm.has_lookups {
        set.push("log.cleaner.backoff.ms=50".to_owned());
    }
    if swarm.has_backups {
        set.extend(workload::BACKUP_SETTINGS.map(str::to_owned));
    }
    let mut config = config_of(broker, &host_name(broker), &seeds(broker, swarm), set);
    // TLS has randomness that does not follow from the seed.
    config.peers.security = PeerSecuritySettings::Plaintext;
    if let Some(bytes) = swarm.memory_budget_bytes {
        config.log.memory_budget_bytes = bytes;
    }
    let mut services: Vec<Box<dyn Service>> = Vec::new();
    if swarm.has_jobs || swarm.has_functions || swarm.has_state || swarm.has_captures {
        services.push(Box::new(JobService(Arc::new(SimulatedHost(store_for(
            &handle.store,
            broker,
        ))))));
    }
    if swarm.has_everything {
        services.push(Box::new(workload::SchemaRegistrar));
    }
    NodeOptions {
        object_store: Some(store_for(&handle.store, broker)),
        services,
        ..node_options(config, handle)
    }
}

/// The configuration of a broker on a host. The seeds are host names.
pub(super) fn config_of(broker: i32, host: &str, seeds: &[String], mut set: Vec<String>) -> Config {
    set.push(format!("node.id={broker}"));
    set.push("ottla.wal.start.after.syncs=5".to_owned());
    if !set.iter().any(|it| it.starts_with("ottla.wal.bytes=")) {
        set.push("ottla.wal.bytes=131072".to_owned());
    }
    let seeds: Vec<String> = seeds.iter().map(|it| format!("{it}:{PEER_PORT}")).collect();
    let flags = Flags {
        listen: vec![format!("{host}:{CLIENT_PORT}")],
        advertise: vec![format!("{host}:{CLIENT_PORT}")],
        data: Some(DATA_DIR.to_owned()),
        http: Some("none".to_owned()),
        peer_listen: Some(format!("{host}:{PEER_PORT}")),
        join: Some(seeds.join(",")).filter(|it| !it.is_empty()),
        set,
        ..Flags::default()
    };
    let sources = Sources {
        flags,
        host_name: host.to_owned(),
        ..Sources::default()
    };
    let built = Config::build(sources).expect("these settings make sense");
    assert_eq!(built.config.data_dir, Path::new(DATA_DIR));
    built.config
}

/// The options of a node without an object store.
pub(super) fn node_options(config: Config, handle: &BrokerHandle) -> NodeOptions {
    let disk: Arc<dyn Disk> = Arc::new(handle.disk.clone());
    NodeOptions {
        config: Arc::new(config),
        disk,
        object_store: None,
        clock: Arc::new(SimClock::of(&handle.conditions)),
        random: Random::new(with_random(Random::next_u64)),
        authorizer: Authorizer::default(),
        loggers: Loggers::new("info", |_| Ok(())),
        services: Vec::new(),
    }
}
