//! What groups depend on outside their own log.

use std::collections::BTreeMap;

use super::topics::TopicCatalog;
use crate::config::GroupSettings;

/// The coordinator gets these as an input when it starts, and whenever they have changed.
#[derive(Clone, Debug, Default)]
pub struct ClusterFacts {
    pub topics: TopicCatalog,
    /// For groups without settings of their own.
    pub default_settings: GroupSettings,
    /// By group id.
    pub group_settings: BTreeMap<String, GroupSettings>,
    /// The simulator's `PlantedBug::FreeWhileRevoking`, which a pure crate cannot ask for.
    #[cfg(ottla_sim)]
    pub is_free_while_revoking: bool,
}

impl ClusterFacts {
    pub fn settings(&self, group_id: &str) -> &GroupSettings {
        let own = self.group_settings.get(group_id);
        own.unwrap_or(&self.default_settings)
    }
}
