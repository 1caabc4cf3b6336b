//! What the image remembers of disaster recoveries.

use std::sync::Arc;

use uuid::Uuid;

use super::{BrokerRegistration, MetadataImage};
use crate::record::RecoveryRecord;

impl MetadataImage {
    /// The log directories that an operator has declared lost.
    pub fn revoked_directories(&self) -> &[Uuid] {
        self.recovery
            .as_ref()
            .map_or(&[], |it| &it.revoked_directories)
    }

    /// Whether a broker was registered with a log directory that can never join the cluster again.
    pub fn is_revoked(&self, broker: &BrokerRegistration) -> bool {
        let revoked = self.revoked_directories();
        broker.directories.iter().any(|it| revoked.contains(it))
    }

    /// The registered brokers, without those that were declared lost and have not returned with a new disk, and without
    /// nodes that are only controllers.
    pub fn surviving_brokers(&self) -> impl Iterator<Item = &BrokerRegistration> {
        self.brokers()
            .filter(|it| !self.is_revoked(it) && !it.is_only_controller())
            .map(|it| &**it)
    }

    /// Whether a registration was made in the cluster from which this one was copied. Its addresses and its generation
    /// are then those of the original broker.
    pub fn is_from_original(&self, broker: &BrokerRegistration) -> bool {
        let recovery = self.recovery.as_ref();
        recovery.is_some_and(|it| broker.epoch < it.copied_at)
    }

    pub(super) fn apply_recovery(&mut self, record: &RecoveryRecord) {
        let all = Arc::make_mut(self.recovery.get_or_insert_default());
        all.copied_at = all.copied_at.max(record.copied_at);
        all.revoked_directories.extend(&record.revoked_directories);
        all.revoked_directories.sort_unstable();
        all.revoked_directories.dedup();
    }
}
