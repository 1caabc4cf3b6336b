//! Keeps each key of a topic in one partition, when a new function writes to the topic or when it gets expected offsets.

use std::collections::BTreeMap;
use std::thread;

use ottla_client::{Client, ClientError, IsolationLevel};
use ottla_job_rules::placement::base_of_keys;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::function_state::KeyRule;
use ottla_protocol::partitioner::partition_for_key;

use crate::countdown::Countdown;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::scan;

/// The keys come from this many offsets at the end of this many partitions.
const OFFSETS_READ: i64 = 100;
const PARTITIONS_READ: usize = 32;
/// Each character of a program can begin a level of nesting.
const STACK_BYTES_PER_CHARACTER: usize = 32 << 10;

/// Returns the value of `ottla.job.placement`, or `None` if the default rule is good for all targets.
///
/// The keys that a target already has decide, so that a function that replaces another moves none. Otherwise, murmur2 places all
/// keys of a program that may change some, because a changed key can equal an unchanged one. `jq` is `None` for a module.
pub(in crate::commands) async fn new_placement(
    client: &Client,
    (source, jq): (&str, Option<&str>),
    targets: &[String],
) -> Result<Option<String>, CommandError> {
    let Some(source_count) = partition_count(client, source).await? else {
        return Ok(None);
    };
    let keeps_keys = jq.is_some_and(keeps_keys);
    let mut items = Vec::new();
    for target in targets {
        let Some(count @ 2..) = partition_count(client, target).await? else {
            continue;
        };
        let keys = newest_keys(client, target, count).await.map_err(|error| {
            let CommandError::Failed(cause) = error else {
                return error;
            };
            CommandError::Failed(format!(
                "the function could move the keys of topic {} to other partitions, because they cannot be read: {cause}\n\
                 ottla: run the command when the topic is available and you have the READ permission on it, or choose a \
                 rule with --partitioner",
                escaped(target)
            ))
        })?;
        let base = base_of_keys(&keys, source_count, count).or((!keeps_keys).then_some(0));
        let base = base.filter(|it| *it > 0 || count == source_count);
        items.extend(base.map(|it| format!("{target}:{it}")));
    }
    Ok((!items.is_empty()).then(|| items.join(",")))
}

/// Returns false for a program that is too long to examine.
fn keeps_keys(code: &str) -> bool {
    let thread = thread::Builder::new().stack_size((code.len() + 64) * STACK_BYTES_PER_CHARACTER);
    thread::scope(|scope| {
        let parsing = thread.spawn_scoped(scope, || ottla_function_worker::keeps_keys(code));
        parsing.is_ok_and(|it| it.join().unwrap_or(false))
    })
}

/// Fails if a recent key of the topic is not in the partition in which expected offsets would look for it.
pub(in crate::commands) async fn require_java_placement(
    client: &Client,
    topic: &str,
) -> Result<(), CommandError> {
    let Some(count @ 2..) = partition_count(client, topic).await? else {
        return Ok(());
    };
    let keys = newest_keys(client, topic, count).await?;
    match keys
        .iter()
        .find(|it| partition_for_key(&it.0, count) != it.1)
    {
        Some((_, partition)) => Err(CommandError::failed(format!(
            "expected offsets would overlook the records of topic {}, because partition {partition} has keys that the Java \
             client's partitioner puts elsewhere: copy the records to a new topic that has expected offsets, for example with \
             `ottla function create --jq .`",
            escaped(topic)
        ))),
        None => Ok(()),
    }
}

/// The value of `ottla.job.keys` for a stateful function, so that a few stray keys do not decide about all others.
pub(super) async fn key_rule(
    client: &Client,
    source: &str,
) -> Result<Option<String>, CommandError> {
    let Some(count @ 2..) = partition_count(client, source).await? else {
        return Ok(None);
    };
    let items = KeyRule::of_most(&newest_keys(client, source, count).await?, count).items();
    Ok(Some(items).filter(|it| !it.is_empty()))
}

/// Returns `None` if the topic does not exist for this user. The cluster then decides about the function.
async fn partition_count(client: &Client, topic: &str) -> Result<Option<usize>, ClientError> {
    use ErrorCode::{InvalidTopicException, TopicAuthorizationFailed, UnknownTopicOrPartition};
    match client.admin().describe_topic(topic).await {
        Ok(described) => Ok(Some(described.partitions.len())),
        Err(error) => match error.code() {
            Some(UnknownTopicOrPartition | InvalidTopicException | TopicAuthorizationFailed) => {
                Ok(None)
            }
            _ => Err(error),
        },
    }
}

/// Each key comes with its partition.
async fn newest_keys(
    client: &Client,
    topic: &str,
    count: usize,
) -> Result<Vec<(Vec<u8>, usize)>, CommandError> {
    let partitions = Vec::from_iter(scan::partitions_of(topic, count as i32).take(PARTITIONS_READ));
    let mut ranges = scan::ranges(client, &partitions, IsolationLevel::ReadCommitted).await?;
    for range in ranges.values_mut() {
        range.start = range.start.max(range.end.saturating_add(-OFFSETS_READ));
    }
    let total = ranges.values().map(scan::span).sum();
    let mut countdown = Countdown::start("reading the newest keys", total);
    let mut keys = BTreeMap::new();
    scan::scan(client, ranges, &mut countdown, |batch| {
        let partition = batch.partition.partition as usize;
        for record in batch.records() {
            let key = record.map_err(CommandError::failed)?.key;
            keys.extend(key.map(|it| (it.to_vec(), partition)));
        }
        Ok(())
    })
    .await?;
    Ok(Vec::from_iter(keys))
}
