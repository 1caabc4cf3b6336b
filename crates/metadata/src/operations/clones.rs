//! Clones: topics that begin with the records of another one. They get its settings, and replicas on its brokers.

use ottla_protocol::extensions::jobs::is_job_config;
use ottla_protocol::{ErrorCode, NodeId, Offset};
use serde::{Deserialize, Serialize};

use super::{ManualAssignment, MetadataError, TopicSpec};
use crate::image::{LOST_DIRECTORY, MetadataImage, PartitionRegistration, TopicImage, TopicOrigin};
use crate::topic_name::{TopicName, is_internal};

/// The config of a CreateTopics request that asks for a clone. It is not kept.
pub const CLONE_CONFIG: &str = "ottla.clone.of";
/// The most topics in a chain of clones.
pub const GENERATIONS_MAX: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CloneSource {
    pub topic: String,
    /// By partition.
    pub end_offsets: Vec<Offset>,
    /// The clone takes the place of the mirror with its name. Only a link asks for that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replaces_mirror: bool,
}

fn invalid(reason: impl std::fmt::Display) -> MetadataError {
    MetadataError::new(
        ErrorCode::InvalidConfig,
        format!("{CLONE_CONFIG}: {reason}"),
    )
}

impl CloneSource {
    /// The value of [`CLONE_CONFIG`].
    pub fn parse(text: &str) -> Result<CloneSource, MetadataError> {
        let (topic, offsets) = text.split_once(':').unwrap_or((text, ""));
        let offsets = offsets
            .split(',')
            .map(|it| it.trim().parse().ok().filter(|it| *it >= 0).map(Offset));
        let end_offsets = offsets.collect::<Option<_>>().ok_or_else(|| {
            invalid(
                "the value must be a topic name followed by an end offset for each partition, \
                 such as orders:120,98",
            )
        })?;
        Ok(CloneSource {
            topic: TopicName::parse(topic.trim())?.as_str().to_owned(),
            end_offsets,
            replaces_mirror: false,
        })
    }

    /// Checks the end of one partition against the source's last stable offset, which is `None` if no leader has
    /// reported it. The controller does not know offsets, so the broker that receives the request calls this.
    pub fn check_end(&self, partition: usize, stable: Option<Offset>) -> Result<(), MetadataError> {
        let name = &self.topic;
        let stable = stable.ok_or_else(|| {
            invalid(format!(
                "partition {name}-{partition} has no leader: try again later"
            ))
        })?;
        match self.end_offsets.get(partition) {
            Some(&end) if end > stable => Err(invalid(format!(
                "offset {end} is beyond the end of partition {name}-{partition}, whose last stable \
                 offset is {stable}"
            ))),
            _ => Ok(()),
        }
    }

    /// A former primary may have added partitions that the other cluster never got.
    fn drops_partitions_of(&self, source: &TopicImage) -> bool {
        self.replaces_mirror && (1..source.partitions.len()).contains(&self.end_offsets.len())
    }

    /// The source, and the clone as an ordinary topic with its origin.
    pub(super) fn resolve<'a>(
        &self,
        image: &'a MetadataImage,
        clone: &TopicSpec,
    ) -> Result<(&'a TopicImage, TopicSpec, TopicOrigin), MetadataError> {
        let name = &self.topic;
        let source = image
            .topic(name)
            .ok_or_else(|| invalid(format!("topic '{name}' does not exist")))?;
        let earlier = source.origin.iter().flat_map(|it| &it.sources).copied();
        // A mirror can get its old ID again if the object store has nothing of it.
        let earlier = earlier.filter(|_| !self.replaces_mirror || source.may_have_objects());
        let sources: Vec<_> = std::iter::once(source.id).chain(earlier).collect();
        if is_internal(name) || is_internal(&clone.name) {
            return Err(invalid(
                "internal topics cannot be the source or the target of a clone",
            ));
        } else if source.partitions.len() != self.end_offsets.len()
            && !self.drops_partitions_of(source)
        {
            return Err(invalid(format!(
                "topic '{name}' has {} partitions: specify exactly one end offset for each",
                source.partitions.len()
            )));
        } else if (
            clone.num_partitions,
            clone.replication_factor,
            clone.assignments.len(),
        ) != (-1, -1, 0)
        {
            return Err(invalid(
                "the number of partitions and the replicas cannot be set for a clone, because \
                 it inherits them from its source topic",
            ));
        } else if sources.len() > GENERATIONS_MAX {
            return Err(invalid(format!(
                "topic '{name}' cannot be cloned, because a chain of clones is limited to \
                 {GENERATIONS_MAX} generations"
            )));
        }
        let assignments = source
            .partitions
            .iter()
            .take(self.end_offsets.len())
            .zip(0..)
            .map(|(registration, partition)| {
                let replicas = replicas_of_clone(image, registration).ok_or_else(|| {
                    invalid(format!(
                        "partition {name}-{partition} is offline or being reassigned: try again later"
                    ))
                })?;
                Ok::<_, MetadataError>(ManualAssignment {
                    partition,
                    replicas,
                })
            });
        let inherited = source
            .configs
            .iter()
            // Both topics would forward the same records.
            .filter(|(key, _)| {
                !self.replaces_mirror
                    && !is_job_config(key)
                    && !ottla_protocol::extensions::links::is_mirror_config(key)
            })
            .map(|(key, value)| (key.clone(), Some(value.clone())));
        let spec = TopicSpec {
            assignments: assignments.collect::<Result<_, _>>()?,
            auto_replication_factor: source
                .partitions
                .iter()
                .all(|it| it.auto_replication_factor),
            configs: inherited.chain(clone.configs.iter().cloned()).collect(),
            ..clone.clone()
        };
        Ok((
            source,
            spec,
            TopicOrigin {
                is_restored: false,
                sources,
                end_offsets: self.end_offsets.clone(),
            },
        ))
    }
}

/// The first is to found the log, so it has to be there and have the records.
fn replicas_of_clone(image: &MetadataImage, source: &PartitionRegistration) -> Option<Vec<NodeId>> {
    let founder = source.target_members().position(|(node, directory)| {
        let is_there = image
            .broker(node)
            .is_some_and(|it| it.is_active() && it.directories.contains(&directory));
        is_there && directory != LOST_DIRECTORY && !source.may_begin_empty(node)
    })?;
    let mut replicas: Vec<NodeId> = source.target_members().map(|it| it.0).collect();
    replicas.rotate_left(founder);
    Some(replicas)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clone_ends_at_or_before_the_last_stable_offset() {
        let source = CloneSource::parse("t:0,5").unwrap();
        assert_eq!(source.check_end(0, Some(Offset(4))), Ok(()));
        assert_eq!(source.check_end(1, Some(Offset(5))), Ok(()));
        for (stable, reason) in [
            (Some(Offset(4)), "offset 5 is beyond"),
            (None, "t-1 has no leader"),
        ] {
            let error = source.check_end(1, stable).unwrap_err();
            assert!(error.message.contains(reason), "{error}");
        }
    }
}
