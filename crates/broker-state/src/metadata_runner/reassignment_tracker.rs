//! Tracks reassignments: a partition's leader reports when its replicas are where they are to be.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use ottla_metadata::image::MetadataImage;
use ottla_metadata::operations::CompleteReassignment;
use tokio::time::sleep;

use super::MetadataHandle;
use crate::metadata_cache::MetadataCache;
use crate::partitions::{ReplicaManager, replica_keys};

/// Time between two checks while replicas move.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
const REPORTS_AT_ONCE_MAX: usize = 32;

pub struct ReassignmentTracker {
    pub metadata_cache: Arc<MetadataCache>,
    pub partitions: Arc<ReplicaManager>,
    /// Receives completed reassignments.
    pub metadata: MetadataHandle,
}

impl ReassignmentTracker {
    /// Runs forever. It costs nothing while no replicas move.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(self.run_loop())
    }

    async fn run_loop(self) {
        let mut published = self.metadata_cache.subscribe();
        loop {
            published.mark_unchanged();
            let image = self.metadata_cache.current();
            for some in self.completed_here(&image).chunks(REPORTS_AT_ONCE_MAX) {
                // What fails now is reported again.
                join_all(
                    some.iter()
                        .map(|it| self.metadata.complete_reassignment(it.clone())),
                )
                .await;
            }
            match image.moving().next() {
                Some(_) => sleep(CHECK_INTERVAL).await,
                None if published.changed().await.is_err() => return,
                None => {}
            }
        }
    }

    /// Partitions led here whose members are the wanted ones.
    fn completed_here(&self, image: &MetadataImage) -> Vec<CompleteReassignment> {
        let settled = image.moving().filter_map(|(topic, number, partition)| {
            let replica = self.partitions.find_hosted(topic.id, number).ok()?;
            let leader_epoch = replica.partition.leading_epoch()?;
            let held_by = partition.target_voters();
            let is_held = replica
                .partition
                .has_committed_members(&replica_keys(held_by.clone()));
            is_held.then_some(CompleteReassignment {
                topic_id: topic.id,
                partition: number,
                members: held_by,
                leader_epoch,
            })
        });
        settled.collect()
    }
}
