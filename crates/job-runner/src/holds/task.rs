//! The loop that looks at all holds on this broker's replicas: twice as often as retention runs, and every two seconds while
//! a disk or a tenant is short of room.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use ottla_broker_state::jobs::{Hold, JobPrincipal};
use ottla_client::admin::{AlterConfigOp, ConfigOperation, ConfigResource};
use ottla_job_rules::hold::{MISSED_LISTED_MAX, MissCause, MissedRecords, Room};
use ottla_platform::work::blocking;
use ottla_protocol::extensions::jobs::{ID_PREFIX, MISSED};
use ottla_protocol::{Offset, TopicId};
use ottla_replication::Partition;
use ottla_storage::HeldSize;
use tokio::time::{Instant, sleep, timeout};

use super::held_log::{HeldLog, HoldTimes, Holder};
use super::{positions, state_times};
use crate::service::JobRunner;

const SHORT_INTERVAL: Duration = Duration::from_secs(2);
const READS_AT_ONCE_MAX: usize = 4;

type PartitionKey = (TopicId, i32);
/// By group, the partitions in which its hold is to give way.
type Misses = BTreeMap<String, BTreeMap<i32, MissedRecords>>;

/// What a hold can use up.
#[derive(Clone, Eq, Ord, PartialEq, PartialOrd)]
enum Space {
    Disk(PathBuf),
    Tenant(Arc<str>),
}

/// Runs until it is dropped. It sleeps while the cluster has no hold.
pub(crate) async fn run(runner: Arc<JobRunner>) {
    let broker = &runner.broker;
    let mut changes = broker.metadata_cache.subscribe();
    let interval = broker.config.log.retention_check_interval / 2;
    let (mut watched, mut due_at) = (BTreeMap::new(), Instant::now());
    loop {
        changes.mark_unchanged();
        if watched.is_empty() && Hold::all_in(&broker.metadata_cache.current()).is_empty() {
            if changes.changed().await.is_err() {
                return;
            }
            continue;
        }
        sleep(interval.min(SHORT_INTERVAL)).await;
        let short = short_spaces(&runner).await;
        if !short.is_empty() || Instant::now() >= due_at {
            // The round after a shortage lets partitions accept records again, so it must follow soon.
            due_at = Instant::now()
                + if short.is_empty() {
                    interval
                } else {
                    Duration::ZERO
                };
            watched = Box::pin(round(&runner, &short, watched)).await;
            Box::pin(state_times::refresh(&runner)).await;
        }
    }
}

async fn short_spaces(runner: &JobRunner) -> BTreeMap<Space, Room> {
    let broker = Arc::clone(&runner.broker);
    let tenants = broker
        .clients
        .tenants
        .storage_rooms(&broker.metadata_cache.current());
    let disks = blocking(move || {
        let rooms = broker.storage.directories.iter().filter_map(|directory| {
            let volume = directory.volume().ok()?;
            let room = Room {
                left_bytes: volume
                    .usable_bytes
                    .saturating_sub(directory.reserve_bytes()),
                total_bytes: volume.total_bytes,
            };
            Some((Space::Disk(directory.path().to_owned()), room))
        });
        Vec::from_iter(rooms)
    });
    let tenants = tenants
        .into_iter()
        .map(|(name, room)| (Space::Tenant(name), room));
    let all = tenants.chain(disks.await.unwrap_or_default());
    all.filter(|(_, room)| room.is_short()).collect()
}

/// Takes and returns the replicas that have holds, so that nothing remains of a hold that has ended.
async fn round(
    runner: &JobRunner,
    short: &BTreeMap<Space, Room>,
    earlier: BTreeMap<PartitionKey, Partition>,
) -> BTreeMap<PartitionKey, Partition> {
    let (broker, mut logs) = (&runner.broker, read_holds(runner).await);
    let watched = BTreeMap::from_iter(logs.iter().map(|(key, it)| (*key, it.partition.clone())));
    for (key, partition) in earlier {
        logs.entry(key).or_insert_with(|| held_log(partition));
    }
    let now_ms = broker.clock.now_ms();
    let measured = blocking(move || {
        let mut logs = Vec::from_iter(logs.into_values());
        for log in &mut logs {
            if let Err(error) = log.measure(now_ms) {
                tracing::debug!(partition = %log.partition.log().name(), %error, "A hold could not be measured");
            }
        }
        logs
    });
    let logs = measured.await.unwrap_or_default();
    publish(runner, &logs);
    let firm = excess(runner, &logs, short, HeldLog::firm_holder);
    for (index, log) in logs.iter().enumerate() {
        let is_over = firm.contains_key(&index);
        if log.partition.set_over_hold(is_over) != is_over && is_over {
            tracing::warn!(
                partition = %log.partition.log().name(),
                "A partition rejects new records, because its delayed records or dead letters would fill the disk or the tenant's storage"
            );
        }
    }
    let rejecting = firm.keys().filter_map(|it| logs[*it].firm_holder());
    *runner.metrics.rejecting_topics.lock() = rejecting
        .map(|it| Arc::clone(&it.hold.topic.name))
        .collect();
    for (group, missed) in misses(runner, &logs, short, now_ms) {
        give_way(runner, &group, missed.into_values()).await;
    }
    if !short.is_empty() {
        apply_retention(runner, &watched).await;
    }
    watched
}

fn held_log(partition: Partition) -> HeldLog {
    HeldLog {
        partition,
        holders: Vec::new(),
        wait: None,
    }
}

/// Reads the positions of the holds on this broker's replicas. One that cannot be read stays where it was.
async fn read_holds(runner: &JobRunner) -> BTreeMap<PartitionKey, HeldLog> {
    let board = &runner.broker.statuses.jobs.holds;
    let replicas = |hold: &Hold| {
        let (topic_id, numbers) = (hold.topic.id, (0..).take(hold.topic.partitions.len()));
        numbers.filter_map(move |it| Some((it, runner.open_replica(topic_id, it)?.partition)))
    };
    let mut holds = Hold::all_in(&runner.broker.metadata_cache.current());
    holds.retain(|it| replicas(it).next().is_some());
    let read = futures::stream::iter(holds).map(async |hold| {
        let read = Box::pin(positions::read(runner, &hold)).await;
        let read = read.inspect_err(|error| {
            tracing::debug!(group = hold.group, %error, "The position of a hold could not be read");
        });
        let (is_current, positions) = (
            read.is_ok(),
            read.unwrap_or_else(|_| board.positions(&hold)),
        );
        (Arc::new(hold), positions, is_current)
    });
    let read: Vec<_> = read.buffered(READS_AT_ONCE_MAX).collect().await;
    let mut logs = BTreeMap::new();
    for (hold, positions, is_current) in &read {
        for (number, partition) in replicas(hold) {
            let log = logs
                .entry((hold.topic.id, number))
                .or_insert_with(|| held_log(partition));
            log.holders
                .extend((!hold.has_given_way(number)).then(|| Holder {
                    hold: Arc::clone(hold),
                    from: positions.get(&number).copied().unwrap_or(Offset::ZERO),
                    is_current: *is_current,
                    size: HeldSize::default(),
                    overdue: None,
                }));
        }
    }
    board.replace_positions(
        read.iter()
            .map(|(hold, positions, _)| (&**hold, positions.clone())),
    );
    logs
}

fn publish(runner: &JobRunner, logs: &[HeldLog]) {
    let mut bytes = BTreeMap::<_, BTreeMap<i32, u64>>::new();
    for log in logs.iter().filter(|it| it.partition.is_leader()) {
        for Holder { hold, size, .. } in &log.holders {
            let of_hold = bytes.entry((hold.group.clone(), hold.kind)).or_default();
            of_hold.insert(log.partition.log().identity().partition, size.bytes);
        }
    }
    *runner.broker.statuses.jobs.holds.bytes.lock() = bytes;
}

/// The indexes of the logs in which the chosen holder keeps too much of a space that is short.
fn excess(
    runner: &JobRunner,
    logs: &[HeldLog],
    short: &BTreeMap<Space, Room>,
    holder_of: impl Fn(&HeldLog) -> Option<&Holder>,
) -> BTreeMap<usize, MissCause> {
    let (image, mut excess) = (runner.broker.metadata_cache.current(), BTreeMap::new());
    for (space, room) in short {
        let bytes_in = |log: &HeldLog| {
            let Holder { hold, size, .. } = holder_of(log)?;
            match space {
                Space::Disk(path) => {
                    (log.partition.log().directory().path() == path).then_some(size.local_bytes)
                }
                // A tenant's limit counts one copy of each record.
                Space::Tenant(name) => {
                    let mut owners = image
                        .tenants()
                        .owners(ottla_metadata::acl::ResourceType::Topic, &hold.topic.name);
                    (log.partition.is_leader() && owners.any(|it| it.name == *name))
                        .then_some(size.bytes)
                }
            }
        };
        let holds = logs
            .iter()
            .enumerate()
            .filter_map(|(index, it)| Some((index, bytes_in(it)?)));
        let cause = match space {
            Space::Disk(_) => MissCause::Disk,
            Space::Tenant(_) => MissCause::Tenant,
        };
        excess.extend(
            room.excess(holds.collect())
                .into_iter()
                .map(|it| (it, cause)),
        );
    }
    excess
}

fn misses(
    runner: &JobRunner,
    logs: &[HeldLog],
    short: &BTreeMap<Space, Room>,
    now_ms: i64,
) -> Misses {
    let config = &runner.broker.config;
    let milliseconds = |it: Duration| i64::try_from(it.as_millis()).unwrap_or(i64::MAX);
    let times = HoldTimes {
        hold_ms: milliseconds(config.jobs.hold_max),
        retention_check_ms: milliseconds(config.log.retention_check_interval),
    };
    let (too_large, mut misses) = (
        excess(runner, logs, short, HeldLog::last_job),
        Misses::new(),
    );
    for (index, log) in logs.iter().enumerate() {
        let last_from = log.last_job().map(|it| it.from);
        for holder in log.holders.iter().filter(|it| it.is_current) {
            let for_room = too_large
                .get(&index)
                .filter(|_| Some(holder.from) == last_from);
            let cause = for_room
                .copied()
                .or_else(|| log.lateness(holder, times, now_ms));
            if let (Some(cause), Some(overdue)) = (cause, &holder.overdue) {
                let number = holder
                    .hold
                    .status_number(log.partition.log().identity().partition);
                let missed = MissedRecords {
                    number,
                    from: overdue.offsets.start,
                    cause,
                };
                misses
                    .entry(holder.hold.group.clone())
                    .or_default()
                    .insert(number, missed);
            }
        }
    }
    misses
}

/// Records the decision in the job's configs. That stops the job, and ends its hold in these partitions on all brokers.
async fn give_way(runner: &JobRunner, group: &str, missed: impl Iterator<Item = MissedRecords>) {
    let items = Vec::from_iter(missed.take(MISSED_LISTED_MAX).map(|it| it.to_string())).join(",");
    let change = [AlterConfigOp {
        name: MISSED.to_owned(),
        operation: ConfigOperation::Append(items.clone()),
    }];
    let (principal, resource) = (
        JobPrincipal::administrator(),
        ConfigResource::Group(group.to_owned()),
    );
    let recording = runner.clients.with(&principal, async |client| {
        client
            .admin()
            .alter_configs(&resource, &change, false)
            .await
    });
    let job = group.strip_prefix(ID_PREFIX);
    match recording.await {
        Ok(()) => tracing::warn!(
            job,
            missed = items,
            "Retention and compaction no longer wait for a job, so it misses records and stops; see `ottla job describe`"
        ),
        Err(error) => {
            tracing::warn!(job, %error, "Could not end the hold of a job on its records; retrying")
        }
    }
}

/// Producers would be rejected before the next retention check.
async fn apply_retention(runner: &JobRunner, watched: &BTreeMap<PartitionKey, Partition>) {
    let (broker, now_ms) = (&runner.broker, runner.broker.clock.now_ms());
    let groups = BTreeSet::from_iter(watched.values().map(|it| it.log().identity().group_id));
    let mut replicas = broker.replicas_to_clean();
    replicas.retain(|it| groups.contains(&it.partition.log().identity().group_id));
    let applying =
        futures::stream::iter(replicas).for_each_concurrent(READS_AT_ONCE_MAX, async |it| {
            // The regular retention check reports errors.
            let _ = it.partition.apply_retention(now_ms).await;
            let _ = it.partition.purge().await;
        });
    let _ = timeout(SHORT_INTERVAL, applying).await;
}
