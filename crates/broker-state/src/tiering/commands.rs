//! Carries out the requests of `ottla store` and `ottla restore`. The command line shows the plan and drives the steps, and each step checks
//! again what it depends on.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use ottla_metadata::image::MetadataImage;
use ottla_metadata::operations::AlterStore;
use ottla_network::server::ClientPeer;
use ottla_protocol::TopicId;
use ottla_protocol::extensions::store_command::{
    DirectoryId, PrunedDirectory, StoreCommand, StoreDescription, StoreDirectory, StoreRelation,
    StoredOwner,
};
use ottla_replication::Partition;
use ottla_tiering::backup::{BackupDirectory, list_topics};
use ottla_tiering::layout::{backup_topic_directory, topic_directory};
use ottla_tiering::prune::{PruneCandidates, delete_unused_definition};
use ottla_tiering::{adoption, owner};
use serde::Serialize;

use super::abandoned_restore::abandon_restore;
use super::backups::request_round;
use super::ownership::{FoundOwner, alter, latest_image, object_use, write_proof};
use super::proof::OwnerVerdict;
use super::restorable::list_restorable;
use super::service::{TieredStorage, WriteInProgress};
use super::stored_topic::uses_store;
use super::topic_definition::{DEFINITIONS_AT_ONCE, TopicDefinition};
use super::{LOGGER, topic_restore, topics_in_store};
use crate::context::BrokerContext;

/// Returns the result as JSON.
///
/// # Errors
/// The command is rejected, or the store or the controller fails.
pub fn run_command(
    broker: Arc<BrokerContext>,
    peer: Arc<ClientPeer>,
    command: StoreCommand,
) -> BoxFuture<'static, io::Result<Vec<u8>>> {
    Box::pin(async move {
        let tiering = broker.storage.tiering.clone().ok_or_else(|| {
            io::Error::other("there is no object store, because ottla.remote.url is not set")
        })?;
        // The command ends when its client disconnects, so that abandoned commands do not pile up.
        let (runtime, mut running) = (tiering.runtime.handle(), tokio::task::JoinSet::new());
        let commands = async move {
            let commands = StoreCommands {
                broker: &broker,
                tiering: &tiering,
            };
            let _turn = tiering.command_turn.acquire().await;
            Box::pin(commands.run(&peer, command)).await
        };
        running.spawn_on(commands, &runtime);
        running.join_next().await.expect("the set has a task")?
    })
}

fn json(value: impl Serialize) -> io::Result<Vec<u8>> {
    Ok(serde_json::to_vec(&value)?)
}

fn backup_of(id: DirectoryId) -> BackupDirectory {
    BackupDirectory {
        topic_id: id.topic_id.0,
        partition: id.partition,
    }
}

/// What a directory in the store is to the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DirectoryUse {
    /// The partition's leader looks after it.
    Used,
    /// The controller sweeps it.
    Deleted,
    Unused,
}

fn use_of(image: &MetadataImage, id: DirectoryId) -> DirectoryUse {
    match image.topic_by_id(id.topic_id) {
        Some(topic) if id.is_backup && topic.partition(id.partition).is_some() => {
            DirectoryUse::Used
        }
        Some(topic)
            if !id.is_backup && uses_store(topic) && topic.partition(id.partition).is_some() =>
        {
            DirectoryUse::Used
        }
        None if image.has_recorded_deletion(id.topic_id) => DirectoryUse::Deleted,
        Some(_) | None => DirectoryUse::Unused,
    }
}

#[derive(Clone, Copy)]
pub(super) struct StoreCommands<'a> {
    pub(super) broker: &'a Arc<BrokerContext>,
    pub(super) tiering: &'a TieredStorage,
}

impl<'a> StoreCommands<'a> {
    async fn run(self, peer: &ClientPeer, command: StoreCommand) -> io::Result<Vec<u8>> {
        let store = &self.tiering.store;
        match command {
            StoreCommand::Describe => json(self.describe().await?),
            StoreCommand::ListDirectories => json(self.list_directories().await?),
            StoreCommand::Pause => json(alter(self.broker, AlterStore::SetPaused(true)).await?),
            StoreCommand::CheckSegments { directory, .. } if directory.is_backup => {
                json(adoption::check_backup(store, &self.led(directory).await?).await?)
            }
            // The leader keeps a backup that its log does not continue.
            StoreCommand::Supersede(directory) if directory.is_backup => json(()),
            StoreCommand::BackUp { since_ms } => json(request_round(self.broker, since_ms).await?),
            StoreCommand::DescribeRestore(name) => {
                let image = self.broker.metadata_cache.current();
                json(
                    image
                        .topic(&name)
                        .map(|topic| self.broker.restore_progress(topic))
                        .unwrap_or_default(),
                )
            }
            StoreCommand::Prune {
                directory,
                dry_run,
                kept,
            } if directory.is_backup => json(self.prune_backup(directory, &kept, dry_run).await?),
            StoreCommand::MarkRestored { directory, number } => {
                let _writing = self.begin_write().await?;
                json(backup_of(directory).mark_restored(store, number).await?)
            }
            StoreCommand::CheckSegments { directory, from } => {
                json(adoption::check_segments(store, &self.led(directory).await?, from).await?)
            }
            StoreCommand::Claim { owner } => json(self.claim(owner).await?),
            StoreCommand::Supersede(directory) => {
                if !self
                    .check_claimed()
                    .await?
                    .image
                    .store_ownership()
                    .is_paused
                {
                    return Err(io::Error::other("the object store is not being adopted"));
                }
                json(adoption::supersede(store, &self.led(directory).await?).await?)
            }
            StoreCommand::Resume => {
                self.check_claimed().await?;
                self.tiering.raise_revision();
                json(alter(self.broker, AlterStore::SetPaused(false)).await?)
            }
            StoreCommand::Prune {
                directory, dry_run, ..
            } => json(self.prune(directory, dry_run).await?),
            StoreCommand::ListTopics => {
                json(list_restorable(store, &*latest_image(self.broker).await?).await?)
            }
            StoreCommand::AbandonRestore { directory, at } => {
                json(abandon_restore(self, directory, &self.led(directory).await?, at).await?)
            }
            StoreCommand::RestoreTopic(request) => {
                json(topic_restore::restore(self, peer, request).await?)
            }
        }
    }

    /// For a command that writes to a store that the cluster is using.
    pub(super) async fn begin_write(self) -> io::Result<WriteInProgress<'a>> {
        let writing = self.tiering.begin_write();
        let found = FoundOwner::read(self.broker, &self.tiering.store).await?;
        let reason = match found.denial() {
            _ if found.image.store_ownership().is_paused => {
                "the object store is paused: run `ottla store adopt` to resume it".to_owned()
            }
            Some(reason) => reason,
            None if self.tiering.is_writable() => return Ok(writing),
            None => "the broker is not writing to the object store yet: `ottla cluster health` shows why".to_owned(),
        };
        Err(io::Error::other(reason))
    }

    async fn describe(self) -> io::Result<StoreDescription> {
        latest_image(self.broker).await?;
        let store = &self.tiering.store;
        let (found, alive) = (
            FoundOwner::read(self.broker, store).await?,
            owner::read_alive(store).await?,
        );
        let left_ms = alive.until_ms.saturating_sub(self.broker.clock.now_ms());
        Ok(StoreDescription {
            url: self.tiering.settings.url.clone(),
            owner: found.owner.map(|owner| StoredOwner {
                cluster_id: owner.cluster_id,
                generation: owner.generation,
            }),
            relation: found.verdict.relation(),
            is_writable: self.tiering.is_writable(),
            is_paused: found.image.store_ownership().is_paused,
            owner_alive_ms: left_ms
                .try_into()
                .ok()
                .filter(|_| !alive.has_stopped)
                .unwrap_or(0),
            owner_alive_until_ms: alive.until_ms,
        })
    }

    async fn list_directories(self) -> io::Result<Vec<StoreDirectory>> {
        let store = &self.tiering.store;
        let backups = list_topics(store)
            .await?
            .into_keys()
            .map(|id| (TopicId(id), true));
        let topics = Vec::from_iter(
            topics_in_store(store)
                .await?
                .into_iter()
                .map(|id| (id, false))
                .chain(backups),
        );
        let listings = stream::iter(topics).map(|(topic_id, is_backup)| async move {
            let path = if is_backup {
                backup_topic_directory
            } else {
                topic_directory
            };
            let names = store.list(&path(topic_id.0)).await?;
            let numbers = names.iter().filter_map(|name| name.parse().ok());
            io::Result::Ok(Vec::from_iter(numbers.map(|partition| DirectoryId {
                topic_id,
                partition,
                is_backup,
            })))
        });
        let mut ids =
            BTreeSet::from_iter(listings.buffered(DEFINITIONS_AT_ONCE).try_concat().await?);
        let image = latest_image(self.broker).await?;
        for topic in image.topics().filter(|topic| topic.is_tiered()) {
            let (topic_id, numbers) = (topic.id, (0..).take(topic.partitions.len()));
            ids.extend(numbers.map(|partition| DirectoryId {
                topic_id,
                partition,
                is_backup: false,
            }));
        }
        let (mut directories, mut names) = (Vec::new(), BTreeMap::<TopicId, Option<String>>::new());
        for id in ids {
            let usage = use_of(&image, id);
            if usage == DirectoryUse::Deleted {
                continue;
            }
            let topic = match (image.topic_by_id(id.topic_id), names.get(&id.topic_id)) {
                (Some(topic), _) => Some(topic.name.to_string()),
                (None, Some(name)) => name.clone(),
                (None, None) => TopicDefinition::read_if_intact(store, id.topic_id)
                    .await?
                    .map(|it| it.name),
            };
            names.insert(id.topic_id, topic.clone());
            let partition = image.partition(id.topic_id, id.partition);
            let leader =
                partition.and_then(|partition| self.broker.peers.leader(partition.group_id));
            directories.push(StoreDirectory {
                id,
                topic,
                is_used: usage == DirectoryUse::Used,
                leader: leader.map(|leader| leader.node),
            });
        }
        Ok(directories)
    }

    /// The partition, if this broker leads it.
    async fn led(self, id: DirectoryId) -> io::Result<Partition> {
        if let Ok(replica) = self
            .broker
            .partitions
            .find_hosted(id.topic_id, id.partition)
            && replica.partition.confirm_leadership().await
        {
            return Ok(replica.partition);
        }
        Err(io::Error::other(format!(
            "the broker does not lead the partition of {id}: run the command again"
        )))
    }

    async fn claim(self, expected: Option<StoredOwner>) -> io::Result<()> {
        let described = self.describe().await?;
        let rejection = if described.relation == StoreRelation::Owned && !described.is_paused {
            Some("the cluster already owns the object store")
        } else if described.owner != expected {
            Some("the owner of the object store has changed since the store was checked")
        } else if described.owner_alive_ms > 0 {
            Some("the cluster that owns the object store may still be running")
        } else {
            None
        };
        if let Some(text) = rejection {
            return Err(io::Error::other(text));
        }
        let proof = self.broker.metadata_cache.current().store_ownership().proof;
        // In an empty store, the numbers continue, so that the store that was used before looks outdated.
        let last = expected
            .map(|owner| owner.generation)
            .or(proof.map(|proof| proof.generation));
        let adopt = AlterStore::Adopt {
            generation: last.map_or(0, |generation| generation.saturating_add(1)),
            id: self.broker.random_uuid(),
        };
        alter(self.broker, adopt).await?;
        write_proof(self.broker, &self.tiering.store).await?;
        self.check_claimed().await?;
        tracing::warn!(target: LOGGER, previous_owner = ?described.owner, "An administrator has adopted the object store");
        Ok(())
    }

    async fn check_claimed(self) -> io::Result<FoundOwner> {
        latest_image(self.broker).await?;
        let found = FoundOwner::read(self.broker, &self.tiering.store).await?;
        match found.verdict {
            OwnerVerdict::Current | OwnerVerdict::Pending => Ok(found),
            OwnerVerdict::Unproven | OwnerVerdict::NotOwned(_) => Err(io::Error::other(
                "the broker's object store is not the one that the cluster has adopted, or another cluster has \
                 claimed it at the same time",
            )),
        }
    }

    /// Deletes kept backups of a partition, or the whole backup of one that the cluster does not know.
    async fn prune_backup(
        self,
        id: DirectoryId,
        named: &[u64],
        dry_run: bool,
    ) -> io::Result<PrunedDirectory> {
        let _writing = self.begin_write().await?;
        let (store, directory) = (&self.tiering.store, backup_of(id));
        let candidates = directory.prune_candidates(store).await?;
        let image = latest_image(self.broker).await?;
        let pruned = match use_of(&image, id) {
            _ if image.loads_backup_of(id.topic_id) => {
                return Ok(PrunedDirectory::default());
            }
            DirectoryUse::Deleted => return Ok(PrunedDirectory::default()),
            DirectoryUse::Used => directory.prune_kept(store, named, dry_run).await?,
            DirectoryUse::Unused if dry_run => candidates.summary(),
            DirectoryUse::Unused => candidates.delete_some(store).await?,
        };
        if !dry_run && pruned.objects > 0 {
            tracing::warn!(target: LOGGER, directory = %id, objects = pruned.objects, "An administrator has pruned objects");
            // The leader reads the newest manifest again.
            self.tiering.raise_revision();
        } else if !dry_run && image.topic_by_id(id.topic_id).is_none() {
            delete_unused_definition(store, id.topic_id.0).await?;
        }
        Ok(pruned)
    }

    async fn prune(self, id: DirectoryId, dry_run: bool) -> io::Result<PrunedDirectory> {
        let _writing = self.begin_write().await?;
        let store = &self.tiering.store;
        let mut candidates = PruneCandidates::list(store, id.topic_id.0, id.partition).await?;
        let image = latest_image(self.broker).await?;
        let usage = use_of(&image, id);
        match usage {
            DirectoryUse::Unused => {}
            DirectoryUse::Deleted => return Ok(PrunedDirectory::default()),
            DirectoryUse::Used => {
                let partition = self.led(id).await?;
                if partition.log().tiering().is_none() {
                    // Tiering is switched off, so the sweep deletes everything.
                    return Ok(PrunedDirectory::default());
                }
                let outline = partition.log().outline();
                candidates.keep_unexplained(&outline.remote, outline.log_start_offset)?;
            }
        }
        // After the list was read: a clone that is created later begins with a later list.
        candidates.spare_shared(
            object_use(self.broker, id.topic_id, id.partition)
                .await?
                .shared_below,
        );
        if dry_run {
            return Ok(candidates.summary());
        }
        let deleted = candidates.delete_some(store).await?;
        if deleted.objects > 0 {
            tracing::warn!(target: LOGGER, directory = %id, objects = deleted.objects, "An administrator has pruned objects");
        } else if usage == DirectoryUse::Used {
            // The next sweep updates what `ottla cluster health` reports.
            self.tiering.raise_revision();
        } else if image.topic_by_id(id.topic_id).is_none() {
            delete_unused_definition(store, id.topic_id.0).await?;
        }
        Ok(deleted)
    }
}
