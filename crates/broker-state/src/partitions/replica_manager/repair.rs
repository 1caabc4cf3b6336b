//! Closes the replicas that have failed, and opens those that can be used again.

use futures::future::join_all;
use ottla_replication::{OpenPartitionError, Partition};

use super::{HostedState, LOGGER, PartitionId, ReplicaManager};

impl ReplicaManager {
    /// Opens replicas that could not be opened for lack of space, and closes those that have stopped, to be reopened by
    /// a later pass when nothing uses them any more. The first that still cannot be opened ends the pass and is
    /// returned: the next pass starts after it.
    pub(in crate::partitions) async fn repair(
        &self,
        after: Option<PartitionId>,
    ) -> Option<PartitionId> {
        self.close_in_failed_directories().await;
        for id in self.to_reopen(after) {
            let (topic_id, partition) = id;
            if let Ok(replica) = self.find_hosted(topic_id, partition) {
                self.close_stopped(id, replica.partition).await;
            } else if self.open_again(id).await.is_err() {
                return Some(id);
            }
        }
        None
    }

    /// Closes the replicas whose log directory has failed. They stay offline until the broker restarts.
    async fn close_in_failed_directories(&self) {
        if !self.groups.dirs().iter().any(|dir| dir.has_failed()) {
            return;
        }
        let mut closing = Vec::new();
        for (id, hosted) in self.hosted.write().iter_mut() {
            if let HostedState::Open(replica) = &hosted.state
                && replica.has_failed_directory()
            {
                let (topic, partition) = (&hosted.described.id.topic, id.1);
                tracing::error!(target: LOGGER, %topic, partition, "The partition is offline: its log directory has failed");
                closing.push(self.close_one(*id, replica.partition.clone()));
                hosted.state = HostedState::Offline;
            }
        }
        if !closing.is_empty() {
            self.changes.send_modify(|moves| *moves += 1);
            join_all(closing).await;
        }
    }

    /// The replicas to be opened, in order, starting after this one.
    fn to_reopen(&self, after: Option<PartitionId>) -> Vec<PartitionId> {
        if self.groups.dirs().first().has_failed() {
            return Vec::new();
        }
        let counts = Some((*self.changes.borrow(), self.groups.stop_count()));
        if *self.sound_at.lock() == counts {
            return Vec::new();
        }
        let hosted = self.hosted.read();
        let to_reopen = hosted.iter().filter(|(_, hosted)| hosted.needs_opening());
        let mut to_reopen: Vec<PartitionId> = to_reopen.map(|(id, _)| *id).collect();
        to_reopen.sort_unstable_by_key(|id| (after.is_some_and(|after| *id <= after), *id));
        *self.sound_at.lock() = counts.filter(|_| to_reopen.is_empty());
        to_reopen
    }

    async fn close_stopped(&self, id: PartitionId, replica: Partition) {
        if let Some(hosted) = self.hosted.write().get_mut(&id) {
            hosted.state = HostedState::AwaitingSpace;
            let (topic, partition) = (&hosted.described.id.topic, id.1);
            let reason = replica.stop_reason();
            tracing::error!(
                target: LOGGER, %topic, partition, reason,
                "The partition is offline: the replica stopped after an error, and its log will be reopened"
            );
        }
        self.changes.send_modify(|moves| *moves += 1);
        self.close_one(id, replica).await;
    }

    async fn open_again(&self, id: PartitionId) -> Result<(), OpenPartitionError> {
        let described = self.hosted.read().get(&id).map(|it| it.described.clone());
        let Some(described) = described else {
            return Ok(());
        };
        let _permit = self.opening_permit().await;
        let opened = self.try_to_open(&described).await;
        let (topic, partition) = (&described.id.topic, described.id.partition);
        let state = match opened {
            Ok(open) => {
                tracing::info!(target: LOGGER, %topic, partition, "The partition is online again");
                open
            }
            Err(error) if error.is_retriable() => return Err(error),
            Err(error) => {
                tracing::error!(target: LOGGER, %topic, partition, %error, "The partition is offline: its log could not be reopened; fix the cause and restart the broker");
                HostedState::Offline
            }
        };
        self.insert(described, state);
        Ok(())
    }
}
