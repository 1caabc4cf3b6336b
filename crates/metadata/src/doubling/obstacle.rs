//! Why a topic does not grow.

use ottla_protocol::NodeId;
use ottla_protocol::extensions::growth::{GrowthState, GrowthStatus};

use crate::config::TopicConfig;

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum GrowthObstacle {
    #[error("the topic is compacted, and the older records of a moved key would never be replaced")]
    Compacted,
    #[error(
        "the topic has expected offsets, and the newest record of a moved key would be in another partition"
    )]
    ExpectedOffsets,
    #[error(
        "the topic is a waiting topic, and the pending records of a moved key would be in another partition"
    )]
    Waiting,
    #[error("the topic is a mirror, which has the partitions of its source")]
    Mirror,
    #[error("the topic is being restored")]
    Restoring,
    #[error(
        "twice as many partitions would exceed ottla.partitions.max={0}: raise it to allow more"
    )]
    Maximum(usize),
    #[error(
        "partition {0} is above the target, but most are not, so more partitions would not help: look for a hot key with `ottla topic analyze`"
    )]
    HotPartition(i32),
    #[error(
        "Kafka Streams reads the topic, and its state and joins depend on the number of partitions: delete the group if the application is no longer used"
    )]
    Streams { group: String },
    #[error(
        "recent keys in partition {0} were placed by a partitioner other than murmur2, CRC-32 and FNV-1a, so it is unknown where they would move"
    )]
    UnknownPartitioner(i32),
    #[error(
        "a group lags in partition {partition} by more than half of ottla.partitions.hold.max.ms, and would hold up all others: let it catch up, or stop it"
    )]
    Lag { group: String, partition: i32 },
    #[error("broker {0} is out of service: start it, or unregister it")]
    MissingBroker(NodeId),
    #[error("the new partitions would exceed a limit: {0}")]
    Limit(String),
    #[error("the new partitions were rejected: {0}")]
    Rejected(String),
    #[error("a group coordinator or the leader of a partition has not responded yet")]
    NoResponse,
}

impl GrowthObstacle {
    /// The obstacle that a topic's own configuration is, whatever its load.
    pub fn in_config(config: &TopicConfig) -> Option<GrowthObstacle> {
        let is_mirror = config.mirror.as_ref().is_some_and(|it| it.is_mirror);
        let all = [
            (is_mirror, GrowthObstacle::Mirror),
            (config.is_restoring, GrowthObstacle::Restoring),
            (config.forwarding.is_some(), GrowthObstacle::Waiting),
            (config.expected_offsets, GrowthObstacle::ExpectedOffsets),
            (config.cleanup.compact, GrowthObstacle::Compacted),
        ];
        all.into_iter().find(|it| it.0).map(|it| it.1)
    }

    pub fn status(&self) -> GrowthStatus {
        let (cause, group) = match self {
            GrowthObstacle::Compacted => ("compacted", None),
            GrowthObstacle::ExpectedOffsets => ("expected_offsets", None),
            GrowthObstacle::Waiting => ("waiting_topic", None),
            GrowthObstacle::Mirror => ("mirror", None),
            GrowthObstacle::Restoring => ("restoring", None),
            GrowthObstacle::Maximum(_) => ("maximum", None),
            GrowthObstacle::HotPartition(_) => ("hot_partition", None),
            GrowthObstacle::Streams { group } => ("streams", Some(group)),
            GrowthObstacle::UnknownPartitioner(_) => ("partitioner", None),
            GrowthObstacle::Lag { group, .. } => ("lag", Some(group)),
            GrowthObstacle::MissingBroker(_) => ("broker", None),
            GrowthObstacle::Limit(_) => ("limit", None),
            GrowthObstacle::Rejected(_) => ("rejected", None),
            GrowthObstacle::NoResponse => ("no_response", None),
        };
        GrowthStatus {
            state: match self {
                GrowthObstacle::NoResponse => GrowthState::Waiting,
                _ => GrowthState::Blocked,
            },
            cause: Some(cause.to_owned()),
            reason: Some(self.to_string()),
            group: group.cloned(),
            ..GrowthStatus::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::TopicConfigDefaults;
    use crate::image::Configs;

    #[test]
    fn a_topic_whose_keys_depend_on_their_past_does_not_grow() {
        for (text, expected) in [
            ("retention.ms=1", None),
            (
                "cleanup.policy=compact,delete",
                Some(GrowthObstacle::Compacted),
            ),
            (
                "ottla.expected.offsets=strict",
                Some(GrowthObstacle::ExpectedOffsets),
            ),
            ("ottla.forward.to=other", Some(GrowthObstacle::Waiting)),
            ("ottla.restoring=true", Some(GrowthObstacle::Restoring)),
            (
                "ottla.mirror=dr;ottla.mirror.history=1 dr",
                Some(GrowthObstacle::Mirror),
            ),
            ("ottla.mirror.history=1 dr", None),
        ] {
            let pairs = text.split(';').filter_map(|it| it.split_once('='));
            let configs: Configs = pairs
                .map(|(name, value)| (name.into(), value.into()))
                .collect();
            let config = TopicConfigDefaults::default().resolve(&configs);
            assert_eq!(GrowthObstacle::in_config(&config), expected, "{text}");
        }
    }
}
