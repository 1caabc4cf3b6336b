//! The rules for the topics in which coordinators keep their state.
//!
//! The number of partitions decides where each group or transaction is stored, and the cleanup configs decide whether its
//! records stay. A change of either would lose that state.

use ottla_protocol::ErrorCode;

use super::MetadataError;
use crate::image::Configs;
use crate::topic_name::{fixed_configs, internal_topic_contents};

pub(super) fn check_may_add_partitions(topic: &str) -> Result<(), MetadataError> {
    internal_topic_contents(topic).map_or(Ok(()), |contents| {
        Err(MetadataError::new(
            ErrorCode::InvalidPartitions,
            format!(
                "partitions cannot be added to the internal topic {topic}, because that would lose {contents}; \
                 to spread its load, move its partitions"
            ),
        ))
    })
}

/// A wrong value that the topic already has does not prevent other changes.
pub(super) fn check_fixed_configs(
    topic: &str,
    current: &Configs,
    next: &Configs,
) -> Result<(), MetadataError> {
    for &(name, fixed) in fixed_configs(topic) {
        let value = next.get(name);
        if value != current.get(name) && value.is_none_or(|it| it.trim() != fixed) {
            let contents = internal_topic_contents(topic).unwrap_or_default();
            return Err(MetadataError::new(
                ErrorCode::InvalidConfig,
                format!(
                    "the internal topic {topic} must keep {name}={fixed}, because another value could delete {contents}"
                ),
            ));
        }
    }
    Ok(())
}
