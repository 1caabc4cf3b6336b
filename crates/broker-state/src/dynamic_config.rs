//! The dynamic configuration of this broker: its static configuration, overridden by what the cluster metadata has for
//! this broker and for all brokers, and the resulting defaults for topics.
//!
//! Only the metadata runner updates it, before it publishes the metadata image that contains the change.

use std::sync::Arc;

use arc_swap::ArcSwap;
use ottla_config::Config;
use ottla_metadata::config::DynamicBrokerConfigs;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::operations::CreationDefaults;
use tokio::sync::watch;

/// See the module documentation.
pub struct DynamicConfig {
    static_config: Arc<Config>,
    topic_defaults: ArcSwap<CreationDefaults>,
    broker_config: watch::Sender<Arc<Config>>,
}

impl DynamicConfig {
    /// Starts with the static configuration.
    pub fn new(static_config: Arc<Config>, topics: CreationDefaults) -> Self {
        DynamicConfig {
            topic_defaults: ArcSwap::from_pointee(topics),
            broker_config: watch::Sender::new(Arc::clone(&static_config)),
            static_config,
        }
    }

    /// The broker's current configuration, and each change of it.
    pub fn watch_broker_config(&self) -> watch::Receiver<Arc<Config>> {
        self.broker_config.subscribe()
    }

    /// The current defaults for topics and groups.
    pub fn topic_defaults(&self) -> Arc<CreationDefaults> {
        self.topic_defaults.load_full()
    }

    /// Applies the broker configurations of a metadata image.
    pub(crate) fn apply(&self, image: &MetadataImage) {
        let current = self.topic_defaults();
        let configs = DynamicBrokerConfigs::for_broker(image, self.static_config.node_id);
        self.broker_config
            .send_replace(Arc::new(self.static_config.with_dynamic_configs(configs)));
        self.topic_defaults.store(Arc::new(CreationDefaults {
            configs: current.configs.with_dynamic_configs(configs),
            groups: current.groups.with_dynamic_configs(configs),
            ..CreationDefaults::clone(&current)
        }));
    }
}
