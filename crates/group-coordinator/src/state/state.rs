//! All groups of one partition of the log.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_protocol::ErrorCode;

use super::{LoggedGroup, TransactionalProducers};
use crate::config::GroupConfig;

/// The replicated state: the result of replaying the log.
///
/// It includes the settings because a state machine has no other place for them. They do not change
/// while the process runs, and no record reads or changes them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupCoordinatorState {
    config: Arc<GroupConfig>,
    pub(super) groups: BTreeMap<String, LoggedGroup>,
    pub(super) producers: TransactionalProducers,
    pub(super) offsets_bytes: usize,
}

impl GroupCoordinatorState {
    /// The state of an empty log.
    pub fn new(config: Arc<GroupConfig>) -> Self {
        Self {
            config,
            groups: BTreeMap::new(),
            producers: TransactionalProducers::default(),
            offsets_bytes: 0,
        }
    }

    pub fn config(&self) -> &GroupConfig {
        &self.config
    }

    pub fn group(&self, group_id: &str) -> Option<&LoggedGroup> {
        self.groups.get(group_id)
    }

    pub(crate) fn is_consumer_group(&self, group_id: &str) -> bool {
        self.group(group_id)
            .is_some_and(|it| it.consumer().is_some())
    }

    /// Share groups have no committed offsets.
    pub(crate) fn reject_share_group(&self, group_id: &str) -> Result<(), ErrorCode> {
        match self.group(group_id).and_then(LoggedGroup::share) {
            Some(_) => Err(ErrorCode::GroupIdNotFound),
            None => Ok(()),
        }
    }

    /// The producers that commit offsets in transactions.
    pub fn producers(&self) -> &TransactionalProducers {
        &self.producers
    }

    /// The estimated memory of all offsets, including those of open transactions.
    pub fn offsets_bytes(&self) -> usize {
        self.offsets_bytes
    }

    /// All groups, by group id.
    pub fn groups(&self) -> impl Iterator<Item = (&String, &LoggedGroup)> {
        self.groups.iter()
    }
}
