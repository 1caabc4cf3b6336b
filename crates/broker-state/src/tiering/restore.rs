//! Restores a lost cluster from its object store, while the new one starts. The controller does it, and every step can be
//! repeated by the next one. No records are copied yet: tiered partitions begin with the remote lists of their manifests,
//! and the leaders of the others load their [backups](super::backups) afterwards.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use ottla_metadata::config::LEAVING_BROKERS;
use ottla_metadata::image::{MetadataImage, ResourceType, TopicImage};
use ottla_metadata::operations::{
    AlterStore, CreateClusterSecret, PRODUCER_IDS_SKIPPED, SCHEMA_IDS_SKIPPED,
};
use ottla_metadata::record::{
    self, ClusterSecret, MetadataRecord, SchemaContextRecord, StoreState,
};
use ottla_metadata::registry::DEFAULT_CONTEXT;
use ottla_metadata::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, is_internal};
use ottla_platform::seed::secret_bytes;
use ottla_tiering::layout::{ALIVE, ROOT};
use ottla_tiering::{Store, owner};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

use super::LOGGER;
use super::backups::{GroupOffsets, SavedRound, StoredBackups, TopicBackup, align_offsets};
use super::checkpoint::read_metadata;
use super::dependents::{DependentGroups, add_dependent};
use super::ownership::alter;
use super::restored_configs::RestoreDefaults;
use super::stored_topic::{PARTITIONS_AT_ONCE, StoredTopic};
use crate::context::BrokerContext;

const RETRY_PAUSE: Duration = Duration::from_millis(250);
const REMINDER_INTERVAL: Duration = Duration::from_secs(10);
/// So many partitions of all topics are read at once.
const READS_AT_ONCE: usize = 64;
/// A topic is read so often, with a growing pause, before the whole restore starts over.
const READ_ATTEMPTS_MAX: u32 = 5;
const IMPORT_BYTES: usize = 256 << 10;

fn rejection(text: String) -> io::Error {
    io::Error::new(ErrorKind::InvalidInput, text)
}

/// Returns when the cluster is restored, or at once if it is not to be.
///
/// # Errors
/// The cluster is not empty, or the store is not that of the named cluster.
pub fn restore(broker: &Arc<BrokerContext>) -> BoxFuture<'_, io::Result<()>> {
    Box::pin(attempt_until_restored(broker))
}

async fn attempt_until_restored(broker: &Arc<BrokerContext>) -> io::Result<()> {
    let Some(tiering) = &broker.storage.tiering else {
        return Ok(());
    };
    let mut reminded_at: Option<Instant> = None;
    loop {
        let lost = match (
            broker.metadata_cache.current().store_state(),
            tiering.settings.restored_cluster_id.clone(),
        ) {
            (StoreState::Claimed, _) | (StoreState::Unclaimed, None) => return Ok(()),
            (StoreState::Restoring, None) => return Err(rejection(
                "the cluster is being restored: keep this setting on all brokers until the restore is \
                 complete"
                    .into(),
            )),
            (_, Some(lost)) => lost,
        };
        let broker = Arc::clone(broker);
        match tiering
            .run(|store| async move { attempt(&broker, &store, &lost).await })
            .await
        {
            Err(error) if error.kind() == ErrorKind::InvalidInput => return Err(error),
            Err(reason) if reminded_at.is_none_or(|at| at.elapsed() > REMINDER_INTERVAL) => {
                reminded_at = Some(Instant::now());
                tracing::warn!(target: LOGGER, %reason, "Waiting for the restore from the object store");
            }
            Ok(()) => continue,
            Err(_) => {}
        }
        sleep(RETRY_PAUSE).await;
    }
}

async fn attempt(broker: &BrokerContext, store: &Store, lost: &str) -> io::Result<()> {
    let image = broker.metadata_cache.current();
    let ours = image.cluster_id().unwrap_or_default();
    if image.store_state() == StoreState::Unclaimed && image.topic_count() > 0 {
        return Err(rejection(
            "cannot restore into a cluster that already has topics: start with empty log directories".into(),
        ));
    }
    let found = owner::read(store).await?;
    let owner_id = match &found {
        Some(owner) => owner.cluster_id.clone(),
        None if store.list(ROOT).await?.is_empty() => {
            return Err(rejection(
                "there is nothing to restore, because no cluster has used this object store".into(),
            ));
        }
        // An incomplete copy of a store can lack its owner.
        None => read_metadata(store)
            .await?
            .cluster_id()
            .unwrap_or_default()
            .to_owned(),
    };
    if owner_id != ours && owner_id != lost {
        return Err(rejection(format!(
            "the object store belongs to cluster {owner_id}, not to {lost}"
        )));
    }
    let brokers = image.brokers().filter(|it| it.is_active()).count();
    if !broker.metadata.is_controller() {
        return Err(io::Error::other(
            "the restore runs on the controller; see the controller's log",
        ));
    } else if brokers < broker.config.peers.seeds.len() {
        return Err(io::Error::other(
            "not all brokers in ottla.peer.seeds are running",
        ));
    }
    if owner_id != ours {
        check_inactive(broker, store, lost).await?;
    }
    let old = read_metadata(store).await?;
    if owner_id != ours {
        check_replicas(broker, &old, brokers)?;
    }
    let defaults = RestoreDefaults::new(&old, &broker.dynamic_config.topic_defaults().configs);
    let backups = read_backups(store, &old).await?;
    // The offsets come last, as they are cut back to the ends of the topics.
    let internal = Vec::from_iter(
        [SHARE_GROUP_STATE, CONSUMER_OFFSETS]
            .iter()
            .filter_map(|it| old.topic(it)),
    );
    let topics = Vec::from_iter(old.topics().filter(|it| !is_internal(&it.name)));
    let restore = ClusterRestore {
        broker,
        store,
        old: &old,
        defaults,
        backups,
        brokers,
        count: topics.len() + internal.len(),
        reads: Semaphore::new(READS_AT_ONCE),
    };
    if owner_id != ours {
        // A store that cannot be restored is left as it is.
        tracing::info!(target: LOGGER, topics = restore.count, "Checking the object store before the restore");
        let checks = Vec::from_iter(topics.iter().chain(&internal).map(|it| restore.read(it)));
        let mut checks = stream::iter(checks).buffer_unordered(READS_AT_ONCE);
        while checks.try_next().await?.is_some() {}
        // Before the claim: an owner that is not being restored would overwrite the saved metadata.
        alter(broker, AlterStore::SetState(StoreState::Restoring)).await?;
        return owner::claim(store, found.as_ref(), ours).await;
    }
    alter(broker, AlterStore::SetState(StoreState::Restoring)).await?;
    import_records(broker, &old).await?;
    let has_backups = restore.create_all(&topics, &internal).await?;
    alter(broker, AlterStore::SetState(StoreState::Claimed)).await?;
    log_advice(has_backups);
    Ok(())
}

async fn check_inactive(broker: &BrokerContext, store: &Store, lost: &str) -> io::Result<()> {
    let alive = owner::read_alive(store).await?;
    let own_url = broker
        .storage
        .tiering
        .as_ref()
        .map(|it| owner::url_checksum(&it.settings.url));
    if alive.paused_url == own_url {
        return Err(io::Error::other(format!(
            "cluster {lost} has paused this object store, and may still be running. To rehearse a restore, use `ottla restore \
             URL` or a copy of the store. If that cluster is lost, delete {ALIVE} from the store"
        )));
    }
    let left_ms = alive.until_ms.saturating_sub(broker.clock.now_ms());
    if left_ms > 0 {
        return Err(io::Error::other(format!(
            "cluster {lost} may still be running: the restore starts if that cluster stays inactive for \
                 another {} s",
            left_ms / 1000 + 1
        )));
    }
    Ok(())
}

/// The restore waits instead of failing, because further brokers may be about to join.
fn check_replicas(broker: &BrokerContext, lost: &MetadataImage, brokers: usize) -> io::Result<()> {
    let is_allowed = broker
        .storage
        .tiering
        .as_ref()
        .is_some_and(|it| it.settings.allows_fewer_replicas);
    match lost.topics().max_by_key(|it| it.replication_factor()) {
        Some(topic) if topic.replication_factor() > brokers && !is_allowed => {
            Err(io::Error::other(format!(
                "topic {} had {} replicas, but the cluster has room for {brokers}: start more brokers, or set \
             ottla.remote.restore.allow.fewer.replicas=true",
                topic.name,
                topic.replication_factor()
            )))
        }
        Some(_) | None => Ok(()),
    }
}

fn log_advice(has_backups: bool) {
    let advice = if has_backups {
        "The cluster is restored, and the leaders now load the topics that have backups; `ottla cluster health` shows \
         their progress. Before you start applications, delete the local state of Kafka Streams and rewind the source \
         connectors of Kafka Connect. The output of an application may be missing from tiered topics without a backup; \
         in that case, rewind its consumer group with `ottla group reset-offsets`"
    } else {
        "The restore is complete, but each topic was restored to a different point in time, so an \
         application's output may be missing for input that it has already consumed. In that case, rewind its \
         consumer group with `ottla group reset-offsets` before you start the application"
    };
    tracing::warn!(target: LOGGER, "{advice}");
}

async fn read_backups(store: &Store, old: &MetadataImage) -> io::Result<StoredBackups> {
    if !old.has_used_backups() {
        return Ok(StoredBackups::default());
    }
    let round = SavedRound::read(store).await.map_err(|error| match error.kind() {
        ErrorKind::InvalidData => io::Error::other(format!(
            "{error}; if it is damaged, move it out of the store, and groups get their last saved offsets instead"
        )),
        _ => error,
    })?;
    StoredBackups::list(store, round).await
}

/// One attempt of the controller.
struct ClusterRestore<'a> {
    broker: &'a BrokerContext,
    store: &'a Store,
    old: &'a MetadataImage,
    defaults: RestoreDefaults,
    backups: StoredBackups,
    brokers: usize,
    /// The number of topics.
    count: usize,
    /// Has a permit for each partition that is being read.
    reads: Semaphore,
}

impl<'a> ClusterRestore<'a> {
    /// Returns whether any topic has a backup.
    async fn create_all(
        &self,
        topics: &[&'a Arc<TopicImage>],
        internal: &[&'a Arc<TopicImage>],
    ) -> io::Result<bool> {
        let (mut starts, mut empty, mut has_backups) = (BTreeMap::new(), BTreeSet::new(), false);
        let creations = Vec::from_iter(
            (1..)
                .zip(topics)
                .map(|(number, topic)| self.create(topic, number)),
        );
        let mut creations = stream::iter(creations).buffer_unordered(READS_AT_ONCE);
        while let Some(stored) = creations.try_next().await? {
            let topic = stored.saved;
            starts.extend(
                (0..)
                    .zip(&stored.partitions)
                    .map(|(index, it)| ((topic.id, index), it.start)),
            );
            empty.extend(stored.is_left_empty().then_some(&*topic.name));
            has_backups |= stored.backup.is_some() || self.backups.confirmed(topic.id) > 0;
        }
        let (image, now_ms) = (
            self.broker.metadata_cache.current(),
            self.broker.clock.now_ms(),
        );
        if internal.iter().any(|it| image.topic_by_id(it.id).is_none()) && has_backups {
            align_offsets(
                self.store,
                self.old,
                self.backups.round.as_ref(),
                &starts,
                now_ms,
            )
            .await?;
        }
        for (number, topic) in (topics.len() + 1..).zip(internal) {
            self.create(topic, number).await?;
        }
        self.log_empty_topics(&empty).await?;
        Ok(has_backups)
    }

    async fn read(&self, topic: &'a TopicImage) -> io::Result<StoredTopic<'a>> {
        let partitions = topic.partitions.len().min(PARTITIONS_AT_ONCE) as u32;
        let _turn = self.reads.acquire_many(partitions).await;
        let mut attempts = 1;
        loop {
            let now_ms = self.broker.clock.now_ms();
            let stored = StoredTopic::read(
                self.store,
                self.old,
                topic,
                &self.defaults,
                &self.backups,
                now_ms,
            );
            match Box::pin(stored).await {
                Err(error)
                    if error.kind() != ErrorKind::InvalidInput && attempts < READ_ATTEMPTS_MAX => {}
                read => return read.map_err(|error| of_topic(topic, &error)),
            }
            sleep(RETRY_PAUSE * (1 << attempts) / 2).await;
            attempts += 1;
        }
    }

    /// Creates the topic, unless an earlier attempt has done so.
    async fn create(&self, topic: &'a TopicImage, number: usize) -> io::Result<StoredTopic<'a>> {
        let stored = self.read(topic).await?;
        if self
            .broker
            .metadata_cache
            .current()
            .topic_by_id(topic.id)
            .is_some()
        {
            return Ok(stored);
        }
        if let Some(backup) = &stored.backup {
            backup.write_plans(self.store, topic.id).await?;
        }
        let creation = AlterStore::RestoreTopic {
            topic: stored.spec(self.brokers),
            origin: stored.origin(),
            backup_source: stored.backup.as_ref().map(TopicBackup::source),
            defaults: self.broker.dynamic_config.topic_defaults(),
        };
        alter(self.broker, creation)
            .await
            .map_err(|error| of_topic(topic, &error))?;
        stored.log_restored(&self.defaults, number, self.count);
        stored.log_backup(&self.defaults, &self.backups);
        Ok(stored)
    }

    /// Names each topic that has lost its records, with the groups that would continue without them.
    async fn log_empty_topics(&self, empty: &BTreeSet<&str>) -> io::Result<()> {
        if empty.is_empty() {
            return Ok(());
        }
        let (offsets, mut dependents) = (
            GroupOffsets::read(self.store, self.old).await?,
            DependentGroups::new(),
        );
        let shared = offsets
            .shared
            .keys()
            .filter_map(|key| Some((&key.group_id, &*self.old.topic_by_id(key.topic_id)?.name)));
        for (group, topic) in offsets
            .commits
            .keys()
            .map(|key| (&key.group_id, &*key.topic))
            .chain(shared)
        {
            add_dependent(&mut dependents, empty, group, [topic]);
        }
        for topic in empty {
            let groups = dependents.get(*topic).map(tracing::field::debug);
            tracing::warn!(
                target: LOGGER, %topic, dependent_groups = groups,
                "The topic was restored empty, because it was neither tiered nor backed up to the object store; \
                 before you start its clients, fill it from a backup file with `ottla restore FILE --topic {topic}`"
            );
        }
        Ok(())
    }
}

fn of_topic(topic: &TopicImage, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("topic {}: {error}", topic.name))
}

/// Users, ACLs, quotas, schemas, the deleted topics, and the settings that are not those of one broker or topic.
async fn import_records(broker: &BrokerContext, old: &MetadataImage) -> io::Result<()> {
    let created = broker
        .metadata
        .create_cluster_secret(CreateClusterSecret {
            secret: ClusterSecret(secret_bytes()),
        })
        .await;
    created
        .map_err(|code| io::Error::other(code.message()))?
        .map_err(io::Error::other)?;
    for records in batches_to_import(old, &broker.metadata_cache.current()) {
        alter(broker, AlterStore::ImportRecords(records)).await?;
    }
    Ok(())
}

fn batches_to_import(old: &MetadataImage, now: &MetadataImage) -> Vec<Vec<Vec<u8>>> {
    let present: BTreeSet<Vec<u8>> = now.to_records().map(|it| record::encode(&it)).collect();
    let (mut batches, mut batch, mut bytes) = (Vec::new(), Vec::new(), 0);
    // The first schema may have been registered after the checkpoint.
    let unused_registry = (!old.registry().is_used()).then(|| {
        MetadataRecord::SchemaContext(SchemaContextRecord {
            context: DEFAULT_CONTEXT.to_owned(),
            last_id: 0,
            is_deleted: false,
        })
    });
    for mut record in old.to_records().chain(unused_registry) {
        let is_wanted = match &mut record {
            MetadataRecord::ProducerIds(ids) => {
                ids.next_producer_id = ids.next_producer_id.saturating_add(PRODUCER_IDS_SKIPPED);
                true
            }
            MetadataRecord::SchemaContext(context) => {
                context.last_id = context.last_id.saturating_add(SCHEMA_IDS_SKIPPED);
                true
            }
            MetadataRecord::AccessControlEntry(entry) => now.acl_id(&entry.acl).is_none(),
            MetadataRecord::Config(config) => match ResourceType::from_code(config.resource_type) {
                Some(ResourceType::Broker) => {
                    config.resource_name.is_empty() && config.name != LEAVING_BROKERS
                }
                kind => kind != Some(ResourceType::Topic),
            },
            MetadataRecord::UserScramCredential(_)
            | MetadataRecord::ClientQuota(_)
            | MetadataRecord::Schema(_)
            | MetadataRecord::SubjectVersion(_)
            | MetadataRecord::RegistrySetting(_)
            | MetadataRecord::StoreBackups(_)
            | MetadataRecord::RemoveTopic(_) => true,
            _ => false,
        };
        let encoded = record::encode(&record);
        if is_wanted && !present.contains(&encoded) {
            bytes += record.size_bytes_max();
            batch.push(encoded);
        }
        if bytes > IMPORT_BYTES {
            batches.push(std::mem::take(&mut batch));
            bytes = 0;
        }
    }
    batches.push(batch);
    batches
}
