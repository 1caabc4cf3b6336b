//! Finds the [time](StateTime) by which the states on this broker expire.
//!
//! A function's time is no later than that of the functions that write its source, because records can wait there too.

use std::collections::BTreeMap;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_job_rules::hold::StateTime;
use ottla_metadata::image::{Configs, MetadataImage, TopicImage};
use ottla_protocol::Offset;
use ottla_protocol::extensions::function_state::{state_retention_ms, state_target};
use ottla_protocol::extensions::job_definition::{job_source, job_targets};
use ottla_protocol::extensions::job_kind::JobKind;

use crate::service::JobRunner;

/// A time stays where it was if the position or the end of the source cannot be read.
pub(super) async fn refresh(runner: &JobRunner) {
    let (broker, mut all) = (&runner.broker, BTreeMap::new());
    let (image, board) = (broker.metadata_cache.current(), &broker.statuses.jobs.holds);
    let earlier = board.state_times.lock().clone();
    let expires_here = |(_, configs): &(&str, &Configs)| {
        let target = state_retention_ms(configs).and_then(|_| image.topic(state_target(configs)?));
        target.is_some_and(|topic| {
            numbers(topic).any(|it| runner.open_replica(topic.id, it).is_some())
        })
    };
    let mut left = Vec::from_iter(image.stateful_functions().filter(expires_here));
    while let Some((group, configs)) = left.pop() {
        let source = job_source(configs).and_then(|it| image.topic(it));
        let Some(source) = source.filter(|_| !all.contains_key(group)) else {
            continue;
        };
        let mut now_ms = broker.clock.now_ms();
        for writer in writers_of(&image, &source.name) {
            let times = earlier.get(writer.0).into_iter().flatten();
            now_ms = now_ms.min(times.map(|it| it.1.applied_ms).min().unwrap_or(0));
            left.push(writer);
        }
        let mut times = earlier.get(group).cloned().unwrap_or_default();
        let mut read = read(runner, group, source).await.unwrap_or_default();
        times.retain(|number, _| (*number as usize) < source.partitions.len());
        for number in numbers(source) {
            let time: &mut StateTime = times.entry(number).or_default();
            if let Some((position, end)) = read.remove(&number) {
                *time = time.after(position, (now_ms, end));
            }
        }
        all.insert(group.to_owned(), times);
    }
    *board.state_times.lock() = all;
}

fn numbers(topic: &TopicImage) -> impl Iterator<Item = i32> + use<> {
    (0..).take(topic.partitions.len())
}

/// A function whose source is gone has no backlog.
fn writers_of<'a>(image: &'a MetadataImage, topic: &str) -> Vec<(&'a str, &'a Configs)> {
    let jobs = image.defined_jobs().map(|(group, it)| (group, &**it));
    Vec::from_iter(jobs.filter(|(_, configs)| {
        JobKind::of_group(configs) == Some(JobKind::Function)
            && job_targets(configs).any(|it| it == topic)
            && job_source(configs).is_some_and(|it| image.topic(it).is_some())
    }))
}

/// By partition, the position of the group and the end of the source.
async fn read(
    runner: &JobRunner,
    group: &str,
    source: &TopicImage,
) -> Result<BTreeMap<i32, (Offset, Offset)>, ClientError> {
    let partitions = numbers(source).map(|it| TopicPartition::new(source.name.clone(), it));
    let asked = BTreeMap::from_iter(partitions.map(|it| (it, OffsetSpec::Latest)));
    let reading = async |client: &Client| {
        let admin = client.admin();
        let ends = admin
            .list_offsets(asked, IsolationLevel::ReadCommitted)
            .await;
        let positions = admin.group_offsets(group).await?;
        let pairs = ends.into_iter().filter_map(|(partition, end)| {
            let position = positions.get(&partition).and_then(|it| it.as_ref().ok());
            let position = position.map_or(Offset::ZERO, |it| it.offset);
            Some((partition.partition, (position, end.ok()?.offset)))
        });
        Ok(pairs.collect())
    };
    Box::pin(runner.clients.with(&JobPrincipal::administrator(), reading)).await
}
