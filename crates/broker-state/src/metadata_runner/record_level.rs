//! Registers this broker again after an upgrade of the cluster.
//!
//! In a rolling upgrade, a newer broker can be registered by an older controller, which does not
//! record the newest record level that the broker reads. The broker repeats its registration as soon
//! as a newer one is the controller; until then the cluster treats it as an older broker.

use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::image::MetadataImage;
use ottla_metadata::operations::RegisterBroker;
use ottla_protocol::NodeId;
use ottla_replication::cluster::Cluster;
use tokio::time::sleep;

use super::{METADATA_GROUP_ID, MetadataHandle};
use crate::metadata_cache::MetadataCache;

/// Time between two checks, until the registration is complete.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

pub struct RecordLevelUpdate {
    pub metadata_cache: Arc<MetadataCache>,
    pub peers: Arc<Cluster>,
    pub metadata: MetadataHandle,
    /// As it was sent at the start.
    pub registration: RegisterBroker,
}

impl RecordLevelUpdate {
    /// Ends at once if the registration is complete.
    pub async fn run(self) {
        while !is_complete(&self.metadata_cache.current(), &self.registration) {
            let controller = self.peers.leader(METADATA_GROUP_ID).map(|it| it.node);
            let is_newer = controller.is_some_and(|node| {
                records_levels(&self.metadata_cache.current(), &self.registration, node)
            });
            if is_newer {
                // What fails now is tried again.
                let _ = self.metadata.register(self.registration.clone()).await;
            }
            sleep(CHECK_INTERVAL).await;
        }
    }
}

fn is_complete(image: &MetadataImage, own: &RegisterBroker) -> bool {
    let known = image.broker(own.broker);
    known.is_some_and(|known| known.record_level >= own.record_level)
}

/// Whether this controller records the levels of brokers: if it is this broker, or has recorded its
/// own.
fn records_levels(image: &MetadataImage, own: &RegisterBroker, controller: NodeId) -> bool {
    let known = image.broker(controller);
    controller == own.broker || known.is_some_and(|known| known.record_level > 0)
}

#[cfg(test)]
mod tests {
    use ottla_metadata::record::{MetadataRecord, RegisterBrokerRecord, VoterPolicy};
    use ottla_protocol::BrokerEpoch;
    use uuid::Uuid;

    use super::*;

    fn image(levels: &[(i32, i16)]) -> MetadataImage {
        let mut image = MetadataImage::default();
        for (node, record_level) in levels {
            image.apply(&MetadataRecord::RegisterBroker(RegisterBrokerRecord {
                broker_id: NodeId(*node),
                incarnation_id: Uuid::nil(),
                broker_epoch: BrokerEpoch(7),
                endpoints: Vec::new(),
                features: Vec::new(),
                rack: None,
                fenced: false,
                in_controlled_shutdown: false,
                log_dirs: Vec::new(),
                voter_policy: VoterPolicy::AsNeeded,
                start_count: 1,
                record_level: *record_level,
                is_statically_cordoned: false,
                other_log_dirs: 0,
                replicas_max: 0,
                generation: None,
            }));
        }
        image
    }

    #[test]
    fn a_registration_is_repeated_once_the_controller_records_levels() {
        let own = RegisterBroker {
            cluster_id: "test".into(),
            broker: NodeId(1),
            incarnation_id: Uuid::nil(),
            endpoints: Vec::new(),
            features: Vec::new(),
            rack: None,
            directories: Vec::new(),
            start_count: 1,
            record_level: 1,
            is_statically_cordoned: false,
            other_log_dirs: 0,
            replicas_max: 0,
            generations: None,
        };
        assert!(!is_complete(&image(&[]), &own));
        assert!(!is_complete(&image(&[(1, 0), (2, 1)]), &own));
        assert!(is_complete(&image(&[(1, 1), (2, 0)]), &own));
        let old_cluster = image(&[(1, 0), (2, 0)]);
        assert!(!records_levels(&old_cluster, &own, NodeId(2)));
        assert!(records_levels(&old_cluster, &own, NodeId(1)));
        assert!(records_levels(&image(&[(1, 0), (2, 1)]), &own, NodeId(2)));
    }
}
