//! Restores a lost cluster from its object store, while the new one starts. The controller does it, and every step can be
//! repeated by the next one. No records are copied: the partitions begin with the remote lists of their manifests.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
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
use ottla_tiering::layout::ROOT;
use ottla_tiering::{Store, owner};
use tokio::time::{Instant, sleep};

use super::LOGGER;
use super::checkpoint::read_metadata;
use super::ownership::alter;
use super::restored_configs::RestoreDefaults;
use super::stored_topic::StoredTopic;
use crate::context::BrokerContext;

const RETRY_PAUSE: Duration = Duration::from_millis(250);
const REMINDER_INTERVAL: Duration = Duration::from_secs(10);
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
        let left_ms = owner::read_alive(store)
            .await?
            .until_ms
            .saturating_sub(broker.clock.now_ms());
        if left_ms > 0 {
            return Err(io::Error::other(format!(
                "cluster {lost} may still be running: the restore starts if that cluster stays inactive for \
                 another {} s",
                left_ms / 1000 + 1
            )));
        }
    }
    let old = read_metadata(store).await?;
    let defaults = RestoreDefaults::new(&old, &broker.dynamic_config.topic_defaults().configs);
    // The offsets come last, as they are cut back to the ends of the topics.
    let topics: Vec<_> = old
        .topics()
        .filter(|it| !is_internal(&it.name))
        .chain(old.topic(SHARE_GROUP_STATE))
        .chain(old.topic(CONSUMER_OFFSETS))
        .collect();
    let now_ms = broker.clock.now_ms();
    if owner_id != ours {
        // A store that cannot be restored is left as it is.
        tracing::info!(target: LOGGER, topics = topics.len(), "Checking the object store before the restore");
        for topic in topics {
            let checked = StoredTopic::read(store, &old, topic, &defaults, now_ms).await;
            checked.map_err(|error| of_topic(topic, &error))?;
        }
        // Before the claim: an owner that is not being restored would overwrite the saved metadata.
        alter(broker, AlterStore::SetState(StoreState::Restoring)).await?;
        return owner::claim(store, found.as_ref(), ours).await;
    }
    alter(broker, AlterStore::SetState(StoreState::Restoring)).await?;
    import_records(broker, &old).await?;
    for (done, topic) in topics.iter().enumerate() {
        if image.topic_by_id(topic.id).is_none() {
            let stored = StoredTopic::read(store, &old, topic, &defaults, now_ms).await;
            let stored = stored.map_err(|error| of_topic(topic, &error))?;
            let creation = AlterStore::RestoreTopic {
                topic: stored.spec(brokers),
                origin: stored.origin(),
                defaults: broker.dynamic_config.topic_defaults(),
            };
            alter(broker, creation)
                .await
                .map_err(|error| of_topic(topic, &error))?;
            stored.log_restored(&defaults, done + 1, topics.len());
        }
    }
    alter(broker, AlterStore::SetState(StoreState::Claimed)).await?;
    tracing::warn!(
        target: LOGGER,
        "The restore is complete, but each topic was restored to a different point in time, so an \
         application's output may be missing for input that it has already consumed. In that case, rewind its \
         consumer group with `ottla group reset-offsets` before you start the application"
    );
    Ok(())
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
