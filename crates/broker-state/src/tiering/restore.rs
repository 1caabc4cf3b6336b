//! Restores a lost cluster from its object store, while the new one starts. The controller does it, and every step can be
//! repeated by the next one. No records are copied: the partitions begin with the remote lists of their manifests.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_metadata::config::LEAVING_BROKERS;
use ottla_metadata::image::{MetadataImage, ResourceType, TopicImage, TopicOrigin};
use ottla_metadata::operations::{AlterStore, CreateClusterSecret, TopicSpec};
use ottla_metadata::record::{self, ClusterSecret, MetadataRecord, StoreState};
use ottla_metadata::topic_name::{CONSUMER_OFFSETS, is_internal};
use ottla_platform::seed::secret_bytes;
use ottla_tiering::layout::topic_directory;
use ottla_tiering::{Store, owner, read_manifest};
use tokio::time::{Instant, sleep};

use super::LOGGER;
use super::checkpoint::read_metadata;
use super::ownership::alter;
use crate::context::BrokerContext;

const RETRY_PAUSE: Duration = Duration::from_millis(250);
const REMINDER_INTERVAL: Duration = Duration::from_secs(10);
const IMPORT_BYTES: usize = 256 << 10;
const MANIFESTS_AT_ONCE: usize = 16;
/// More than the lost cluster can have given out after its last checkpoint.
const PRODUCER_IDS_SKIPPED: i64 = 1 << 32;

fn rejection(text: String) -> io::Error {
    io::Error::new(ErrorKind::InvalidInput, text)
}

/// Returns when the cluster is restored, or at once if it is not to be.
///
/// # Errors
/// The cluster is not empty, or the store is not that of the named cluster.
pub async fn restore(broker: &Arc<BrokerContext>) -> io::Result<()> {
    let Some(tiering) = &broker.tiering else {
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
    let found = owner::read(store).await?.ok_or_else(|| {
        rejection(
            "there is nothing to restore, because no cluster has used this object store".into(),
        )
    })?;
    if found.cluster_id != ours && found.cluster_id != lost {
        return Err(rejection(format!(
            "the object store belongs to cluster {}, not to {lost}",
            found.cluster_id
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
    if found.cluster_id != ours {
        let left_ms = owner::read_alive(store)
            .await?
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
    // Before the claim: an owner that has no topics and is not being restored would delete all objects.
    alter(broker, AlterStore::SetState(StoreState::Restoring)).await?;
    if found.cluster_id != ours {
        return owner::claim(store, Some(&found), ours).await;
    }
    import_records(broker, &old).await?;
    // The offsets come last, as they are cut back to the ends of the topics.
    let topics: Vec<_> = old
        .topics()
        .filter(|it| !is_internal(&it.name))
        .chain(old.topic(CONSUMER_OFFSETS))
        .collect();
    for (done, topic) in topics.iter().enumerate() {
        if image.topic_by_id(topic.id).is_none() {
            let restored = restore_topic(broker, store, topic, brokers).await;
            restored.map_err(|error| io::Error::other(format!("topic {}: {error}", topic.name)))?;
            tracing::info!(target: LOGGER, topic = %topic.name, with_records = topic.is_tiered(), "Restored topic {} of {}", done + 1, topics.len());
        }
    }
    alter(broker, AlterStore::SetState(StoreState::Claimed)).await
}

/// Users, ACLs, quotas, schemas, and the settings that are not those of one broker or topic.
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
    for mut record in old.to_records() {
        let is_wanted = match &mut record {
            MetadataRecord::ProducerIds(ids) => {
                ids.next_producer_id = ids.next_producer_id.saturating_add(PRODUCER_IDS_SKIPPED);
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
            | MetadataRecord::SchemaContext(_) => true,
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

async fn restore_topic(
    broker: &BrokerContext,
    store: &Store,
    old: &TopicImage,
    brokers: usize,
) -> io::Result<()> {
    let partitions = i32::try_from(old.partitions.len()).unwrap_or(i32::MAX);
    let mut origin = None;
    // Objects of a topic that was tiered once are swept only by a log that has a remote list.
    if old.is_tiered()
        || &*old.name == CONSUMER_OFFSETS
        || !store.list(&topic_directory(old.id.0)).await?.is_empty()
    {
        let manifests = stream::iter(0..partitions)
            .map(|it| read_manifest(store, old.id.0, it))
            .buffered(MANIFESTS_AT_ONCE);
        origin = Some(TopicOrigin {
            is_restored: true,
            sources: old
                .origin
                .as_ref()
                .map(|it| it.sources.clone())
                .unwrap_or_default(),
            end_offsets: manifests
                .map_ok(|it| it.unwrap_or_default().next_offset)
                .try_collect()
                .await?,
        });
    }
    let topic = TopicSpec {
        name: old.name.to_string(),
        id: old.id,
        num_partitions: partitions,
        replication_factor: i16::try_from(old.replication_factor().min(brokers))
            .unwrap_or(i16::MAX),
        assignments: Vec::new(),
        auto_replication_factor: old.replication_factor() > brokers
            || old.partitions.iter().all(|it| it.auto_replication_factor),
        configs: old
            .configs
            .iter()
            .map(|(key, value)| (key.clone(), Some(value.clone())))
            .collect(),
        clone_of: None,
    };
    alter(
        broker,
        AlterStore::RestoreTopic {
            topic,
            origin,
            defaults: broker.dynamic_config.topic_defaults(),
        },
    )
    .await
}
