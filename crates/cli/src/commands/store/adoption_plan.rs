//! What the adoption of an object store would do, and what it would lose. Pure.

use ottla_protocol::extensions::store_command::{
    SegmentCheck, StoreDescription, StoreDirectory, StoreRelation,
};

use super::session::partition_name;
use crate::quantities::counted;

const ITEMS_SHOWN_MAX: usize = 50;

pub(super) struct AdoptionPlan {
    pub(super) store: StoreDescription,
    pub(super) partitions: Vec<CheckedPartition>,
    /// The directories that belong to no partition of the cluster that is tiered or backed up.
    pub(super) unused: Vec<StoreDirectory>,
}

pub(super) struct CheckedPartition {
    pub(super) directory: StoreDirectory,
    /// `None` if the partition has no leader.
    pub(super) check: Option<SegmentCheck>,
}

impl AdoptionPlan {
    fn checks(&self) -> impl Iterator<Item = (&StoreDirectory, &SegmentCheck)> {
        let partitions = self.partitions.iter();
        partitions.filter_map(|partition| Some((&partition.directory, partition.check.as_ref()?)))
    }

    /// The partitions for which the store has newer objects than the cluster knows.
    pub(super) fn overtaken(&self) -> impl Iterator<Item = (&StoreDirectory, &SegmentCheck)> {
        self.checks().filter(|(_, check)| check.newer_end.is_some())
    }

    pub(super) fn has_loss(&self) -> bool {
        !self.losses().is_empty()
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let (url, owner) = (&self.store.url, self.store.owner.as_ref());
        let owner = owner.map_or("", |owner| &owner.cluster_id);
        let replaced = "Its saved metadata and committed offsets will be overwritten, so it can no longer be restored \
                        from this store.";
        let situation = match self.store.relation {
            StoreRelation::Owned => {
                format!("{url} is this cluster's paused object store, or a copy of it.")
            }
            StoreRelation::NoOwner => format!("{url} has no owner."),
            StoreRelation::StoreBehind => {
                format!("{url} is an outdated copy of this cluster's object store.")
            }
            StoreRelation::OtherCluster => {
                format!(
                    "{url} belongs to cluster {owner}, which will lose write access. {replaced}"
                )
            }
            StoreRelation::ClusterBehind => {
                format!(
                    "{url} belongs to a newer state of this cluster, which will lose write access. {replaced}"
                )
            }
        };
        let segments: usize = self.checks().map(|(_, check)| check.checked).sum();
        let checked = format!(
            "Checked {} of {}.",
            counted(segments, "segment"),
            counted(self.checks().count(), "partition")
        );
        let mut losses = self.losses();
        if losses.is_empty() {
            losses.push("No records will be lost.".to_owned());
        }
        [vec![situation, checked], losses].concat()
    }

    fn losses(&self) -> Vec<String> {
        let missing = self.checks().flat_map(|(directory, check)| {
            let name = partition_name(directory);
            check
                .missing
                .iter()
                .map(move |key| format!("{name}: {key}"))
        });
        let overtaken = self.overtaken().map(|(directory, check)| {
            format!(
                "{}: the store ends at offset {}, and this cluster's log at offset {}",
                partition_name(directory),
                check.newer_end.unwrap_or_default(),
                check.log_end
            )
        });
        // In the cluster's own store, they were unexplained before.
        let is_takeover = matches!(
            self.store.relation,
            StoreRelation::OtherCluster | StoreRelation::ClusterBehind | StoreRelation::NoOwner
        );
        let unused = self.unused.iter().filter(|_| is_takeover);
        let unchecked = self
            .partitions
            .iter()
            .filter(|partition| partition.check.is_none());
        [
            section(
                "These segments are missing or damaged. Unless the brokers still have them on disk, their records \
                 cannot be read:",
                missing,
            ),
            section(
                "The store has a newer state of these partitions. The cluster will continue from its own state, and \
                 will reuse the offsets of the records that it lacks:",
                overtaken,
            ),
            section(
                "The cluster does not use these partitions in the store. Their objects stay until you run \
                 `ottla store prune`, and `ottla restore --topic` can bring back a topic that the cluster lacks:",
                unused.map(partition_name),
            ),
            section(
                "These partitions have no leader, so they could not be checked:",
                unchecked.map(|partition| partition_name(&partition.directory)),
            ),
        ]
        .concat()
    }
}

/// Nothing if there are no items.
fn section(heading: &str, mut items: impl Iterator<Item = String>) -> Vec<String> {
    let mut lines: Vec<String> = items
        .by_ref()
        .take(ITEMS_SHOWN_MAX)
        .map(|item| format!("  {item}"))
        .collect();
    let more = items.count();
    if more > 0 {
        lines.push(format!("  and {more} more"));
    }
    if !lines.is_empty() {
        lines.insert(0, heading.to_owned());
    }
    lines
}

#[cfg(test)]
mod tests {
    use ottla_protocol::extensions::store_command::DirectoryId;
    use ottla_protocol::{Offset, TopicId};

    use super::*;

    fn plan(relation: StoreRelation, check: Option<SegmentCheck>) -> AdoptionPlan {
        let directory = StoreDirectory {
            id: DirectoryId {
                is_backup: false,
                topic_id: TopicId::ZERO,
                partition: 0,
            },
            topic: Some("t".to_owned()),
            is_used: true,
            leader: None,
        };
        AdoptionPlan {
            store: StoreDescription {
                url: "s3://bucket".to_owned(),
                owner: None,
                relation,
                is_writable: false,
                is_paused: true,
                owner_alive_ms: 0,
                owner_alive_until_ms: 0,
            },
            unused: vec![directory.clone()],
            partitions: vec![CheckedPartition { directory, check }],
        }
    }

    #[test]
    fn missing_newer_foreign_and_unchecked_objects_are_a_loss() {
        let intact = SegmentCheck::default;
        let missing = SegmentCheck {
            missing: vec!["key".to_owned(); ITEMS_SHOWN_MAX + 2],
            ..intact()
        };
        let newer = SegmentCheck {
            newer_end: Some(Offset(200)),
            ..intact()
        };
        for (relation, check, has_loss, text) in [
            (
                StoreRelation::Owned,
                Some(intact()),
                false,
                "No records will be lost",
            ),
            (StoreRelation::Owned, Some(missing), true, "and 2 more"),
            (
                StoreRelation::Owned,
                Some(newer),
                true,
                "t-0: the store ends at offset 200",
            ),
            (StoreRelation::Owned, None, true, "have no leader"),
            (
                StoreRelation::ClusterBehind,
                Some(intact()),
                true,
                "does not use these partitions",
            ),
        ] {
            let plan = plan(relation, check);
            assert_eq!(plan.has_loss(), has_loss, "{text}");
            assert!(plan.lines().concat().contains(text), "{text}");
        }
    }
}
