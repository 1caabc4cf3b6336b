//! Tells each replica of a waiting topic which of its records have been delivered. It deletes no others.

use std::sync::Arc;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::TopicPartition;
use ottla_metadata::image::TopicImage;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::extensions::jobs::forwarding_group;
use ottla_storage::DeliveredRecords;
use tokio::time::sleep;

use crate::service::{JobRunner, waiting_topics};
use crate::session::position_of;

/// Runs twice as often as retention, until it is dropped.
pub(crate) async fn allow_deletion(runner: Arc<JobRunner>) {
    loop {
        sleep(runner.broker.config.log.retention_check_interval / 2).await;
        let topics =
            Vec::from_iter(waiting_topics(&runner.broker.metadata_cache.current()).cloned());
        for topic in topics {
            Box::pin(allow_in_topic(&runner, &topic)).await;
        }
    }
}

/// What fails now is tried again the next time.
async fn allow_in_topic(runner: &JobRunner, topic: &TopicImage) {
    let numbers = || (0..).take(topic.partitions.len());
    if numbers().all(|it| runner.replica(topic.id, it).is_none()) {
        return;
    }
    let (group, principal) = (forwarding_group(&topic.name), JobPrincipal::administrator());
    let Ok(offsets) = runner
        .clients
        .with(&principal, async |client| {
            client.admin().group_offsets(&group).await
        })
        .await
    else {
        return;
    };
    for number in numbers() {
        if let Some(Ok(committed)) =
            offsets.get(&TopicPartition::new(Arc::clone(&topic.name), number))
            && let Some(replica) = runner.replica(topic.id, number)
            && let Some(position) = position_of(replica.partition.log(), topic.id, Some(committed))
        {
            let delivered = DeliveredRecords {
                below: position.seen(),
                due_before_ms: if PlantedBug::PendingRecordsExpire.is_active() {
                    i64::MAX
                } else {
                    position.delivered_before_ms()
                },
            };
            replica.partition.log().set_delivered(delivered);
        }
    }
}
