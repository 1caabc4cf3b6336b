//! Deleting the state that a share group has of topics: DeleteShareGroupOffsets, and the first step of DeleteGroups.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::{ErrorCode, TopicId};

use super::ShareContext;
use crate::operations::GroupRejection;
use crate::operations::modern::GroupStep;

/// For a group without members.
#[derive(Clone, Debug)]
pub struct ForgetShareTopics {
    pub group_id: String,
    /// `None` for all.
    pub topics: Option<BTreeSet<TopicId>>,
}

/// A task for the broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareDeletion {
    pub group_id: String,
    /// States of a later epoch stay.
    pub state_epoch: i32,
    /// Those of the topics that the group has a state of, with their numbers of partitions.
    pub topics: BTreeMap<TopicId, i32>,
}

/// The result of a task.
#[derive(Clone, Debug)]
pub struct ShareTopicsDeleted {
    pub group_id: String,
    pub state_epoch: i32,
    pub succeeded: Vec<TopicId>,
}

impl ForgetShareTopics {
    pub(crate) fn decide(self, step: GroupStep<'_>) -> Result<ShareDeletion, GroupRejection> {
        if self.group_id.is_empty() {
            return Err(ErrorCode::InvalidGroupId.into());
        }
        let mut context = ShareContext::open(step, &self.group_id)?;
        context.require_empty_group()?;
        let before = context.group.state_partitions();
        let begun = before.initializing.iter().chain(&before.initialized);
        let known =
            begun.map(|(id, it)| (*id, &it.topic, it.partitions.last().map(|last| last + 1)));
        let known = known.chain(before.deleting.iter().map(|(id, name)| (*id, name, None)));
        let (mut after, mut topics) = ((*before).clone(), BTreeMap::new());
        for (id, name, count) in known {
            if self.topics.as_ref().is_none_or(|asked| asked.contains(&id)) {
                after.forget(id);
                after.deleting.insert(id, name.clone());
                let count = context
                    .facts
                    .topics
                    .by_id(id)
                    .map(|it| it.partition_count)
                    .or(count);
                topics.insert(id, count.unwrap_or(0));
            }
        }
        if !topics.is_empty() {
            context.set_states(after);
            context.raise_epoch(context.group.metadata_hash(), ());
        }
        context.finish()?;
        Ok(ShareDeletion {
            group_id: self.group_id.clone(),
            state_epoch: context.group.epoch(),
            topics,
        })
    }
}

impl ShareTopicsDeleted {
    pub(crate) fn decide(self, step: GroupStep<'_>) -> Result<(), GroupRejection> {
        let mut context = ShareContext::open(step, &self.group_id)?;
        context.require_group("Group")?;
        if context.group.epoch() != self.state_epoch {
            let message = "The group changed while its offsets were being deleted. Stop the group's \
                 consumers and try again.";
            return Err(GroupRejection::new(ErrorCode::NonEmptyGroup, message));
        }
        let mut states = (*context.group.state_partitions()).clone();
        for topic_id in &self.succeeded {
            states.deleting.remove(topic_id);
        }
        context.set_states(states);
        context.finish()
    }
}
