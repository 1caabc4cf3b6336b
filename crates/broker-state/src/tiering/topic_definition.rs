//! The name and configs of each topic that is tiered or backed up, which the controller saves in the store. Unlike the checkpoint of the
//! metadata, they outlive the topic for the delete delay.
//!
//! Each object is an envelope `OTTD` of version 1 that contains a [`TopicDefinition`] as JSON.

use std::collections::BTreeMap;
use std::io;

use futures::{StreamExt, stream};
use ottla_metadata::config::TopicConfigDefaults;
use ottla_metadata::image::{Configs, TopicImage};
use ottla_protocol::TopicId;
use ottla_storage::codec::{MalformedData, decode_envelope, encode_envelope};
use ottla_tiering::Store;
use ottla_tiering::layout::definition_key;
use serde::{Deserialize, Serialize};

use super::restored_configs::retention_defaults;
use super::service::TieredStorage;
use crate::context::BrokerContext;

const MAGIC: [u8; 4] = *b"OTTD";
const VERSION: u16 = 1;
pub(super) const DEFINITIONS_AT_ONCE: usize = 16;

/// The default is for a topic whose definition was never saved.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct TopicDefinition {
    pub(super) name: String,
    pub(super) partitions: usize,
    /// `None` if it follows the number of brokers.
    pub(super) replication_factor: Option<usize>,
    pub(super) configs: Configs,
    /// The cluster's defaults for retention.
    pub(super) defaults: Option<Configs>,
    /// The topics whose objects it may share.
    pub(super) sources: Vec<TopicId>,
}

impl TopicDefinition {
    pub(super) fn of(topic: &TopicImage, defaults: &TopicConfigDefaults) -> TopicDefinition {
        TopicDefinition::with_defaults(topic, retention_defaults(defaults))
    }

    pub(super) fn with_defaults(topic: &TopicImage, defaults: Configs) -> TopicDefinition {
        let grows = topic.partitions.iter().all(|it| it.auto_replication_factor);
        TopicDefinition {
            name: topic.name.to_string(),
            partitions: topic.partitions.len(),
            replication_factor: (!grows).then(|| topic.replication_factor()),
            configs: Configs::clone(&topic.configs)
                .into_iter()
                .filter(|it| !ottla_protocol::extensions::links::needs_link(&it.0))
                .filter(|it| !ottla_protocol::extensions::growth::is_growth_state(&it.0))
                .filter(|it| it.0 != ottla_metadata::config::BACKUP_SOURCE)
                .collect(),
            defaults: Some(defaults),
            sources: topic
                .origin
                .iter()
                .flat_map(|it| &it.sources)
                .copied()
                .collect(),
        }
    }

    /// `None` if the store has no definition of the topic.
    pub(super) async fn read(store: &Store, id: TopicId) -> io::Result<Option<TopicDefinition>> {
        let decode = |bytes: &[u8]| {
            serde_json::from_slice(decode_envelope(MAGIC, VERSION, bytes)?)
                .map_err(|_| MalformedData)
        };
        store.get(&definition_key(id.0), decode).await
    }

    /// Like [`read`](Self::read), but a damaged definition counts as missing, so that it does not keep other topics or
    /// the topic's own segments from being restored.
    pub(super) async fn read_if_intact(
        store: &Store,
        id: TopicId,
    ) -> io::Result<Option<TopicDefinition>> {
        match TopicDefinition::read(store, id).await {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                tracing::warn!(target: super::LOGGER, %error, "Ignoring a damaged topic definition");
                Ok(None)
            }
            read => read,
        }
    }
}

/// The name of a topic whose definition is in the store.
pub async fn stored_name(store: &Store, id: TopicId) -> io::Result<Option<String>> {
    Ok(TopicDefinition::read_if_intact(store, id)
        .await?
        .map(|it| it.name))
}

/// Remembers the checksum of each definition that is in the store, so that an unchanged topic costs no request.
#[derive(Default)]
pub(super) struct DefinitionWriter {
    store_revision: u64,
    written: BTreeMap<TopicId, u32>,
}

impl DefinitionWriter {
    pub(super) async fn write_changed(
        &mut self,
        broker: &BrokerContext,
        tiering: &TieredStorage,
    ) -> io::Result<()> {
        let _writing = tiering.begin_write();
        let (image, revision) = (broker.metadata_cache.current(), tiering.revision());
        let is_same_store = std::mem::replace(&mut self.store_revision, revision) == revision;
        self.written
            .retain(|id, _| is_same_store && image.topic_by_id(*id).is_some());
        let current = broker.dynamic_config.topic_defaults();
        let defaults = retention_defaults(&current.configs);
        let mut changed = Vec::new();
        for topic in image
            .topics()
            .filter(|topic| topic.is_tiered() || current.configs.is_backed_up(&image, topic))
        {
            let json =
                serde_json::to_vec(&TopicDefinition::with_defaults(topic, defaults.clone()))?;
            let checksum = crc32c::crc32c(&json);
            if self.written.get(&topic.id) != Some(&checksum) {
                changed.push((topic.id, checksum, encode_envelope(MAGIC, VERSION, &json)));
            }
        }
        let writes = stream::iter(changed).map(|(id, checksum, envelope)| async move {
            if !tiering.is_writable() {
                return Ok(None);
            }
            tiering
                .store
                .put_if_changed(&definition_key(id.0), envelope)
                .await?;
            io::Result::Ok(Some((id, checksum)))
        });
        let mut writes = writes.buffered(DEFINITIONS_AT_ONCE);
        while let Some(written) = writes.next().await {
            self.written.extend(written?);
        }
        Ok(())
    }
}
