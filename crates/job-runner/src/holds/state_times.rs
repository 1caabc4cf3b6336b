//! Finds the [time](StateTime) by which the states on this broker expire.

use std::collections::BTreeMap;
use std::convert::Infallible;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::{Client, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_job_rules::hold::StateTime;
use ottla_protocol::extensions::function_state::{state_retention_ms, state_target};
use ottla_protocol::extensions::job_definition::job_source;

use crate::service::JobRunner;

/// A time stays where it was if the position or the end of the source cannot be read.
pub(super) async fn refresh(runner: &JobRunner) {
    let (broker, mut times) = (&runner.broker, BTreeMap::<_, StateTime>::new());
    let (image, board) = (broker.metadata_cache.current(), &broker.statuses.jobs.holds);
    let earlier = board.state_times.lock().clone();
    for (group, configs) in Vec::from_iter(image.stateful_functions()) {
        let target = state_retention_ms(configs).and_then(|_| image.topic(state_target(configs)?));
        let Some((source, target)) = job_source(configs).zip(target) else {
            continue;
        };
        let numbers = (0..).take(target.partitions.len());
        let here = numbers.filter(|it| runner.open_replica(target.id, *it).is_some());
        let asked = BTreeMap::from_iter(
            here.map(|it| (TopicPartition::new(source, it), OffsetSpec::Latest)),
        );
        if asked.is_empty() {
            continue;
        }
        let now_ms = broker.clock.now_ms();
        let reading = async |client: &Client| {
            let admin = client.admin();
            let ends = admin.list_offsets(asked, IsolationLevel::ReadCommitted);
            Ok::<_, Infallible>((ends.await, admin.group_offsets(group).await))
        };
        let principal = JobPrincipal::administrator();
        let Ok((ends, positions)) = Box::pin(runner.clients.with(&principal, reading)).await;
        let positions = positions.unwrap_or_default();
        for (partition, end) in ends {
            let key = (target.id, partition.partition);
            let mut time = earlier.get(&key).copied().unwrap_or_default();
            if let (Some(Ok(position)), Ok(end)) = (positions.get(&partition), end) {
                time = time.after(position.offset, (now_ms, end.offset));
            }
            times.insert(key, time);
        }
    }
    *board.state_times.lock() = times;
}
