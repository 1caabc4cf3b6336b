//! The dynamic configuration of this broker: its static configuration, overridden by what the cluster metadata has for
//! this broker and for all brokers, and the resulting defaults for topics.
//!
//! The metadata runner updates it before it publishes the metadata image that contains the change.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arc_swap::ArcSwap;
use ottla_config::Config;
use ottla_metadata::config::DynamicBrokerConfigs;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::operations::CreationDefaults;
use ottla_protocol::NodeId;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};

/// Asks the task that owns the listeners' keys whether it could use the key stores of a configuration.
pub struct KeyStoreCheck {
    pub config: Config,
    /// If they are usable, the task also reloads the current files, as Kafka does when a path is set again.
    pub reloads: bool,
    pub result: oneshot::Sender<Result<(), String>>,
}

/// See the module documentation.
pub struct DynamicConfig {
    static_config: Arc<Config>,
    topic_defaults: ArcSwap<CreationDefaults>,
    broker_config: watch::Sender<Arc<Config>>,
    /// It has room for one check. Further requests wait, until their timeout.
    key_store_checks: mpsc::Sender<KeyStoreCheck>,
    unclaimed_checks: Mutex<Option<mpsc::Receiver<KeyStoreCheck>>>,
    /// The balancer sets it.
    pub(crate) outages: Mutex<BTreeMap<i32, String>>,
}

impl DynamicConfig {
    /// Starts with the static configuration.
    pub fn new(static_config: Arc<Config>, topics: CreationDefaults) -> Self {
        #[cfg(ottla_sim)]
        let topics = CreationDefaults {
            limits: ottla_metadata::operations::TopicLimits {
                forgets_grants: ottla_platform::planted::PlantedBug::GrantsNotCounted.is_active(),
                ..topics.limits
            },
            ..topics
        };
        let (key_store_checks, checks) = mpsc::channel(1);
        DynamicConfig {
            key_store_checks,
            outages: Mutex::default(),
            unclaimed_checks: Mutex::new(Some(checks)),
            topic_defaults: ArcSwap::from_pointee(topics),
            broker_config: watch::Sender::new(Arc::clone(&static_config)),
            static_config,
        }
    }

    /// The broker's current configuration, and each change of it.
    pub fn watch_broker_config(&self) -> watch::Receiver<Arc<Config>> {
        self.broker_config.subscribe()
    }

    /// The broker's capacity in bytes per second where it is known, in the order of `TenantLimit::RATES`.
    pub fn capacities(&self) -> [Option<u64>; 3] {
        self.broker_config.borrow().capacity.by_rate()
    }

    /// Checks that the listeners could use the key stores of this configuration. See [`KeyStoreCheck`].
    ///
    /// # Errors
    /// They could not, for this reason.
    pub async fn check_key_stores(&self, config: Config, reloads: bool) -> Result<(), String> {
        let (result, checked) = oneshot::channel();
        let check = KeyStoreCheck {
            config,
            reloads,
            result,
        };
        // A check that cannot be sent is dropped, which the receiver notices.
        let _ = self.key_store_checks.send(check).await;
        checked
            .await
            .unwrap_or_else(|_| Err("the broker is shutting down".to_owned()))
    }

    /// The checks, for the one task that answers them.
    ///
    /// # Panics
    /// It is called twice.
    pub fn take_key_store_checks(&self) -> mpsc::Receiver<KeyStoreCheck> {
        self.unclaimed_checks
            .lock()
            .take()
            .expect("one task owns the keys of the listeners")
    }

    /// The current defaults for topics and groups.
    pub fn topic_defaults(&self) -> Arc<CreationDefaults> {
        self.topic_defaults.load_full()
    }

    /// Applies the broker configurations of a metadata image.
    pub(crate) fn apply(&self, image: &MetadataImage) {
        let configs = DynamicBrokerConfigs::for_broker(image, self.static_config.node_id);
        self.broker_config
            .send_replace(Arc::new(self.static_config.with_dynamic_configs(configs)));
        self.topic_defaults.rcu(|current| CreationDefaults {
            configs: current.configs.with_dynamic_configs(configs),
            groups: current.groups.with_dynamic_configs(configs),
            ..CreationDefaults::clone(current)
        });
    }

    /// What the balancer's settings mean for each broker that is down.
    pub fn outages(&self) -> BTreeMap<i32, String> {
        self.outages.lock().clone()
    }

    /// Sets the brokers that new partitions avoid.
    pub(crate) fn set_short_of_space(&self, brokers: &BTreeSet<NodeId>) {
        if self.topic_defaults.load().short_of_space != *brokers {
            self.topic_defaults.rcu(|current| CreationDefaults {
                short_of_space: brokers.clone(),
                ..CreationDefaults::clone(current)
            });
        }
    }
}
