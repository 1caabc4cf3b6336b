//! Periodic maintenance of a broker: retention, compaction, cleaning up files, expiring producers, measuring the lag of
//! consumer groups and the progress of moves. It also applies changes of the dynamic configuration to the network layer and the log cleaner.
//!
//! Nothing is decided here: planners determine what is due, and these tasks carry it out.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::StreamExt;
use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::groups::LagMeter;
use ottla_broker_state::jobs::maintain_runs;
use ottla_broker_state::limits::{
    LOG_DIR_MAINTENANCE_INTERVAL, RETENTION_CONCURRENCY_MAX, RETENTION_TIMEOUT,
};
use ottla_config::{Config, LagLimits};
use ottla_network::server::SocketServer;
use ottla_platform::clock::Clock;
use ottla_platform::work::{DedicatedRuntime, blocking};
use ottla_replication::{Cleaner, CleanerConfig, Partition};
use ottla_storage::LogDir;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

use crate::{full_disk, lowered_retention, memory_monitor};

const COPY_SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// The running maintenance tasks.
pub struct LogMaintenance {
    tasks: Vec<JoinHandle<()>>,
}

impl LogMaintenance {
    pub fn start(
        broker: &Arc<BrokerContext>,
        network: &Arc<SocketServer>,
        cleaner: Cleaner,
    ) -> LogMaintenance {
        let settings = apply_dynamic_config(
            broker.dynamic_config.watch_broker_config(),
            Arc::clone(network),
            cleaner.config_sender(),
        );
        let mut tasks = vec![
            tokio::spawn(settings),
            tokio::spawn(retention(Arc::downgrade(broker))),
            tokio::spawn(full_disk::free_space(Arc::downgrade(broker))),
            tokio::spawn(lowered_retention::free_space(Arc::downgrade(broker))),
            tokio::spawn(measure_copies(Arc::downgrade(broker))),
            tokio::spawn(memory_monitor::run(
                Arc::downgrade(broker),
                Arc::clone(network),
            )),
            tokio::spawn(maintain_runs(broker)),
            tokio::spawn(compact(cleaner, Arc::downgrade(broker))),
        ];
        for directory in broker.storage.directories.iter() {
            let every = broker.config.producers.expiration_check_interval;
            let producer_bytes_max =
                broker.config.producers.memory_bytes / broker.storage.directories.iter().count();
            tasks.push(tokio::spawn(maintain_directory(
                directory.clone(),
                producer_bytes_max,
            )));
            tasks.push(tokio::spawn(expire_producers(directory.clone(), every)));
        }
        if broker.config.lags.listed_max > 0 {
            let (meter, clock) = (
                Arc::clone(&broker.groups.lag_meter),
                Arc::clone(&broker.clock),
            );
            tasks.push(tokio::spawn(measure_lags(meter, clock, broker.config.lags)));
        }
        LogMaintenance { tasks }
    }

    /// Stops the tasks; the log directory itself finishes what one of them has begun.
    pub async fn stop(self) {
        for task in &self.tasks {
            task.abort();
        }
        for task in self.tasks {
            // The task was aborted or had already ended.
            let _ = task.await;
        }
    }
}

/// Applies changes of the dynamic configuration to connection limits and the log cleaner. Logs get theirs from the
/// partition manager.
async fn apply_dynamic_config(
    mut running: watch::Receiver<Arc<Config>>,
    network: Arc<SocketServer>,
    pace: watch::Sender<CleanerConfig>,
) {
    loop {
        let config = Arc::clone(&running.borrow_and_update());
        network.set_connection_limits(&config.network);
        pace.send_replace(config.log.cleaner);
        if running.changed().await.is_err() {
            return;
        }
    }
}

/// Deletes records that exceed a topic's retention, and frees their disk space.
async fn retention(broker: Weak<BrokerContext>) {
    let Some(every) = broker
        .upgrade()
        .map(|it| it.config.log.retention_check_interval)
    else {
        return;
    };
    let mut ticks = interval(every);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // The first tick fires immediately, too soon after the startup for anything new to have expired.
    ticks.tick().await;
    loop {
        ticks.tick().await;
        let Some(broker) = broker.upgrade() else {
            return;
        };
        let now_ms = broker.clock.now_ms();
        let mut replicas = broker.replicas_to_clean();
        let due = blocking(move || {
            replicas.retain(|it| {
                it.partition
                    .log()
                    .needs_retention(now_ms, it.partition.is_leader())
            });
            replicas
        });
        let mut replicas = due.await.unwrap_or_default();
        replicas.extend(broker.storage.witnesses.open_replicas());
        futures::stream::iter(replicas)
            .for_each_concurrent(RETENTION_CONCURRENCY_MAX, |replica| async move {
                // A partition that cannot commit must not hold up the others. Its deletion stays proposed.
                let _ = timeout(
                    RETENTION_TIMEOUT,
                    apply_retention(&replica.partition, now_ms),
                )
                .await;
                warn_of_future_timestamps(&replica.partition, now_ms).await;
            })
            .await;
    }
}

async fn warn_of_future_timestamps(partition: &Partition, now_ms: i64) {
    let log = partition.log().clone();
    if partition.is_leader()
        && let Ok(Ok(Some(timestamp))) =
            blocking(move || log.timestamp_delaying_retention(now_ms)).await
    {
        tracing::warn!(
            partition = %partition.log().name(), timestamp,
            "Retention cannot delete the oldest segment, because it has a record with a timestamp in the future; correct \
             the producer's clock, and set retention.bytes if you need the space now"
        );
    }
}

pub(crate) async fn apply_retention(partition: &Partition, now_ms: i64) {
    let name = partition.log().name();
    match partition.apply_retention(now_ms).await {
        Ok(Some(log_start_offset)) => {
            tracing::info!(
                partition = %name, log_start_offset = log_start_offset.0,
                "Deleted records that exceeded the retention limit"
            );
        }
        Ok(None) => {}
        Err(error) => {
            tracing::warn!(
                partition = %name, %error,
                "Could not apply the retention policy; retrying at the next retention check"
            );
        }
    }
    if let Err(error) = partition.purge().await {
        tracing::warn!(
            partition = %name, %error,
            "Could not free the disk space of deleted records; retrying at the next retention check"
        );
    }
}

/// Compacts the logs of topics with `cleanup.policy=compact`, on threads with a low priority if they can be started.
async fn compact(cleaner: Cleaner, broker: Weak<BrokerContext>) {
    let open = move || {
        let open = broker
            .upgrade()
            .into_iter()
            .flat_map(|it| it.replicas_to_compact());
        open.map(|replica| replica.partition).collect()
    };
    let Ok(runtime) = DedicatedRuntime::start_background("ottla-cleaner", 1) else {
        return cleaner.run(open).await;
    };
    // The set ends the task when this future is dropped.
    let mut running = JoinSet::new();
    running.spawn_on(cleaner.run(open), &runtime.handle());
    running.join_next().await;
}

/// Measures the lag of consumer groups.
async fn measure_lags(meter: Arc<LagMeter>, clock: Arc<dyn Clock>, limits: LagLimits) {
    let mut ticks = interval(limits.interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        meter.measure(clock.now_ms(), limits.listed_max).await;
    }
}

async fn measure_copies(broker: Weak<BrokerContext>) {
    loop {
        sleep(COPY_SAMPLE_INTERVAL).await;
        let Some(broker) = broker.upgrade() else {
            return;
        };
        let (image, now) = (broker.metadata_cache.current(), broker.clock.monotonic());
        broker
            .statuses
            .copies
            .measure(&image, &broker.partitions, now);
    }
}

/// Expires the state of idle producers.
async fn expire_producers(directory: LogDir, every: Duration) {
    let mut ticks = interval(every);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // The first tick fires immediately: recovered producers expire no sooner than on a running broker.
    ticks.tick().await;
    loop {
        ticks.tick().await;
        directory.expire_producers();
    }
}

async fn maintain_directory(directory: LogDir, producer_bytes_max: usize) {
    let mut ticks = interval(LOG_DIR_MAINTENANCE_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    while !directory.has_failed() {
        ticks.tick().await;
        let log_dir = directory.clone();
        let outcome = blocking(move || {
            log_dir.limit_producer_memory(producer_bytes_max);
            log_dir.maintain()
        })
        .await;
        if let Ok(Err(error)) = outcome
            && !directory.has_failed()
        {
            let directory = directory.path().display();
            tracing::warn!(%directory, %error,
                "Log directory maintenance failed (removing deleted files, checking free space or syncing \
                 to disk); retrying in a few seconds");
        }
    }
}
