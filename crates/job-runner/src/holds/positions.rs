//! Finds the first offset that a hold still needs in each partition.

use ottla_broker_state::jobs::{Hold, HoldKind, HoldPositions, JobPrincipal};
use ottla_client::{Client, ClientError, TopicPartition};
use ottla_dead_letters::{DeadLetterLimits, DeadLetterQueue, LetterError};
use ottla_platform::planted::PlantedBug;
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::{ErrorCode, Offset};
use ottla_storage::DeliveredRecords;

use crate::service::JobRunner;
use crate::session::position_of;

const LETTER_LIMITS: DeadLetterLimits = DeadLetterLimits {
    // About 50 MiB.
    blocks_max: 1_000_000,
    readers_max: 1,
};

/// The replicas of a waiting topic are told at once which records are delivered, and it has no positions.
pub(super) async fn read(runner: &JobRunner, hold: &Hold) -> Result<HoldPositions, LetterError> {
    let principal = JobPrincipal::administrator();
    let reading = runner
        .clients
        .with(&principal, async |client| match hold.kind {
            HoldKind::Backlog | HoldKind::RedriveBacklog => match of_job(client, hold).await {
                Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {
                    Ok(HoldPositions::new())
                }
                positions => Ok(positions?),
            },
            HoldKind::DeadLetters => of_dead_letters(runner, client, hold).await,
            HoldKind::Delayed => {
                note_delivered(runner, client, hold).await?;
                Ok(HoldPositions::new())
            }
        });
    reading.await
}

async fn of_job(client: &Client, hold: &Hold) -> Result<HoldPositions, ClientError> {
    let own = |partition: TopicPartition, offset: Option<Offset>| {
        (partition.topic == hold.topic.name).then_some((partition.partition, offset?))
    };
    Ok(if JobKind::of_group(&hold.configs) == Some(JobKind::Push) {
        let offsets = client.admin().share_offsets(&hold.group).await?;
        offsets
            .into_iter()
            .filter_map(|(partition, it)| own(partition, it.start))
            .collect()
    } else {
        let mut positions = HoldPositions::new();
        for (partition, committed) in client.admin().group_offsets(&hold.group).await? {
            positions.extend(own(partition, Some(committed?.offset)));
        }
        positions
    })
}

/// A handled dead letter never becomes open again, so the search continues where it last ended.
async fn of_dead_letters(
    runner: &JobRunner,
    client: &Client,
    hold: &Hold,
) -> Result<HoldPositions, LetterError> {
    let mut positions = runner.broker.statuses.jobs.holds.positions(hold);
    let mut queue = None;
    for number in (0..).take(hold.topic.partitions.len()) {
        let Some(replica) = runner.open_replica(hold.topic.id, number) else {
            continue;
        };
        let watermarks = replica.partition.watermarks();
        let position = positions.entry(number).or_insert(Offset::ZERO);
        let unread = watermarks.log_start_offset.max(*position)..watermarks.last_stable_offset;
        if unread.is_empty() {
            continue;
        }
        if queue.is_none() {
            let opening = DeadLetterQueue::open(client.clone(), &hold.group, LETTER_LIMITS, drop);
            queue = Some(opening.await?);
        }
        // The group may have been given another topic a moment ago.
        if let Some(queue) = queue.as_ref().filter(|it| *it.topic == *hold.topic.name) {
            *position = queue.first_unhandled(number, unread).await?;
        }
    }
    Ok(positions)
}

async fn note_delivered(
    runner: &JobRunner,
    client: &Client,
    hold: &Hold,
) -> Result<(), ClientError> {
    let topic = &hold.topic;
    for (partition, committed) in client.admin().group_offsets(&hold.group).await? {
        if let Ok(committed) = committed
            && partition.topic == topic.name
            && let Some(replica) = runner.replica(topic.id, partition.partition)
            && let Some(position) = position_of(replica.partition.log(), topic.id, Some(&committed))
        {
            replica.partition.log().set_delivered(DeliveredRecords {
                below: position.seen(),
                due_before_ms: if PlantedBug::PendingRecordsExpire.is_active() {
                    i64::MAX
                } else {
                    position.delivered_before_ms()
                },
            });
        }
    }
    Ok(())
}
