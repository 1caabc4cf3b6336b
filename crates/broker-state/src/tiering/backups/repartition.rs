//! Kafka Streams deletes the records of a repartition topic soon after it has read them. After a restore it has the older
//! offsets of the last round, and needs those records again. The leader therefore postpones the deletion.

use std::time::Duration;

use futures::future::join_all;
use ottla_metadata::image::TopicImage;
use ottla_metadata::topic_name::is_repartition_topic;
use ottla_protocol::Offset;
use ottla_replication::Partition;
use tokio::time::{Instant, timeout};

use crate::context::BrokerContext;
use crate::tiering::service::TieredStorage;

/// If the rounds fail for this long, the disk matters more than the backup.
const DELAY_MAX: Duration = Duration::from_secs(3600);
const COMMIT_TIMEOUT: Duration = Duration::from_secs(2);

/// A new leader forgets it, because Kafka Streams sends further requests.
#[derive(Debug, Clone, Copy)]
pub(super) struct DeferredDeletion {
    requested: Offset,
    /// An earlier request, and the time at which it is carried out in any case.
    oldest: (Offset, Instant),
}

impl DeferredDeletion {
    fn new(requested: Offset, now: Instant) -> DeferredDeletion {
        DeferredDeletion {
            requested,
            oldest: (requested, now + DELAY_MAX),
        }
    }

    /// The offset below which records can be deleted now. `consumed` is the lowest offset of a group in the last round.
    fn due(&mut self, start: Offset, consumed: Option<Offset>, now: Instant) -> Offset {
        if self.oldest.0 <= start {
            *self = DeferredDeletion::new(self.requested, now);
        }
        let overdue = (self.oldest.1 <= now).then_some(self.oldest.0);
        consumed
            .max(overdue)
            .map_or(start, |it| it.min(self.requested))
    }
}

impl BrokerContext {
    /// Returns whether the leader will delete the records below an offset later, and the caller must not do it now.
    pub fn defer_deletion(
        &self,
        topic: &TopicImage,
        partition: &Partition,
        offset: Offset,
    ) -> bool {
        let marks = partition.watermarks();
        let Some(tiering) = self.storage.tiering.as_ref().filter(|_| {
            is_repartition_topic(&topic.name)
                && (marks.log_start_offset + 1..=marks.high_watermark).contains(&offset)
                && self
                    .dynamic_config
                    .topic_defaults()
                    .configs
                    .is_backed_up(&self.metadata_cache.current(), topic)
                && self.metadata_cache.current().has_used_backups()
        }) else {
            return false;
        };
        let id = (topic.id, partition.log().identity().partition);
        let deletions = &mut tiering.backups.state.lock().deletions;
        let deferred = deletions
            .entry(id)
            .or_insert_with(|| DeferredDeletion::new(offset, Instant::now()));
        deferred.requested = deferred.requested.max(offset);
        true
    }
}

pub(super) async fn carry_out_deletions(broker: &BrokerContext, tiering: &TieredStorage) {
    let ids = Vec::from_iter(tiering.backups.state.lock().deletions.keys().copied());
    let mut due = Vec::new();
    for id in ids {
        let led = broker
            .partitions
            .find(id.0, id.1)
            .ok()
            .filter(|it| it.partition.is_leader());
        let led = led.map(|it| (it.partition.watermarks().log_start_offset, it.partition));
        let state = &mut *tiering.backups.state.lock();
        match (led, state.deletions.get_mut(&id)) {
            (Some((start, partition)), Some(deferred)) if start < deferred.requested => {
                let offset = deferred.due(start, state.consumed.get(&id).copied(), Instant::now());
                due.extend((offset > start).then_some((partition, offset)));
            }
            _ => drop(state.deletions.remove(&id)),
        }
    }
    // What fails is due again in the next call.
    let deletions = Vec::from_iter(
        due.iter()
            .map(|(partition, offset)| partition.delete_records(*offset)),
    );
    let _ = timeout(COMMIT_TIMEOUT, join_all(deletions)).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_deleted_when_a_round_has_passed_them_or_after_an_hour() {
        let now = Instant::now();
        let mut deferred = DeferredDeletion {
            requested: Offset(20),
            ..DeferredDeletion::new(Offset(10), now)
        };
        let mut due = |start, consumed: Option<i64>, hours| {
            deferred
                .due(Offset(start), consumed.map(Offset), now + DELAY_MAX * hours)
                .0
        };
        assert_eq!(
            [due(0, None, 0), due(0, Some(5), 0), due(0, Some(99), 0)],
            [0, 5, 20]
        );
        // The later request has an hour of its own.
        assert_eq!(
            [due(0, Some(5), 1), due(10, Some(5), 1), due(10, Some(5), 2)],
            [10, 5, 20]
        );
    }
}
