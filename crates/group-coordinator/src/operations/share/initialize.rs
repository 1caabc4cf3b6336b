//! Initialization: partitions get a state before they are assigned, or a new one by AlterShareGroupOffsets.
//!
//! Only the result of the latest task counts. An earlier one may have succeeded too, but the latest one could
//! still replace that state, and with it what members have acknowledged by then.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_protocol::fields::OLD_STRING_BYTES_MAX;
use ottla_protocol::{ErrorCode, Offset, TopicId};

use super::ShareContext;
use crate::common::assignment::TopicIdPartition;
use crate::operations::GroupRejection;
use crate::operations::modern::GroupStep;
use crate::record::{ModernRecord, NamedPartitions, StatePartitions};

/// When a task is handed out again that has no result. The broker gives up before that.
const TASK_TIMEOUT_MS: i64 = 15_000;
/// The same for one that has failed.
const RETRY_MS: i64 = 1_000;

/// A task for the broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareInitialization {
    pub group_id: String,
    pub state_epoch: i32,
    /// −1 leaves it to `share.auto.offset.reset`.
    pub start_offsets: BTreeMap<TopicIdPartition, Offset>,
}

/// Sets the start offsets of a group without members, which it creates if there is none.
#[derive(Clone, Debug)]
pub struct AlterShareOffsets {
    pub group_id: String,
    /// Of partitions that exist.
    pub start_offsets: BTreeMap<TopicIdPartition, Offset>,
}

/// The result of a task.
#[derive(Clone, Debug)]
pub struct ShareInitialized {
    pub group_id: String,
    pub state_epoch: i32,
    pub succeeded: Vec<TopicIdPartition>,
}

impl AlterShareOffsets {
    pub(crate) fn decide(self, step: GroupStep<'_>) -> Result<ShareInitialization, GroupRejection> {
        if self.group_id.is_empty() || self.group_id.len() > OLD_STRING_BYTES_MAX {
            return Err(ErrorCode::InvalidGroupId.into());
        }
        let mut context = ShareContext::open(step, &self.group_id)?;
        if context.logged().is_some() {
            context.require_empty_group()?;
        }
        context.begin(self.start_offsets.keys());
        context.raise_epoch(context.group.metadata_hash(), ());
        context.finish()?;
        Ok(context.initialization(self.start_offsets))
    }
}

impl ShareInitialized {
    pub(crate) fn decide(self, step: GroupStep<'_>) -> Result<(), GroupRejection> {
        let mut context = ShareContext::open(step, &self.group_id)?;
        context.require_group("Group")?;
        let latest = match context.local() {
            Some(local) => local.initialization.map(|(epoch, _)| epoch),
            None => Some(context.group.epoch()),
        };
        if latest != Some(self.state_epoch) {
            let message = "The group changed while its start offsets were being set. Stop the group's \
                 consumers and try again.";
            return Err(GroupRejection::new(ErrorCode::NonEmptyGroup, message));
        }
        let mut states = (*context.group.state_partitions()).clone();
        for &(topic_id, partition) in &self.succeeded {
            // Otherwise the topic was deleted.
            if let Some(begun) = states.initializing.get_mut(&topic_id) {
                begun.partitions.remove(&partition);
                add(&mut states.initialized, topic_id, &begun.topic, partition);
            }
        }
        states
            .initializing
            .retain(|_, it| !it.partitions.is_empty());
        let has_failed = !states.initializing.is_empty();
        context.set_states(states);
        context.finish()?;
        if context.local().is_some() {
            let as_if_at = context.step.now.plus_ms(RETRY_MS - TASK_TIMEOUT_MS);
            let local = context.local_mut();
            local.initialization = has_failed.then_some((self.state_epoch, as_if_at));
            local.checked_topics = None;
        }
        Ok(())
    }
}

impl ShareContext<'_> {
    pub(super) fn require_empty_group(&self) -> Result<(), GroupRejection> {
        self.require_group("Group")?;
        if self.group.members().is_empty() {
            Ok(())
        } else {
            Err(GroupRejection::new(
                ErrorCode::NonEmptyGroup,
                "The group is not empty.",
            ))
        }
    }

    pub(super) fn is_initialization_overdue(&self) -> bool {
        let task = self.local().and_then(|it| it.initialization);
        task.is_some_and(|(_, at)| self.step.now.since_ms(at) >= TASK_TIMEOUT_MS)
    }

    /// Begins to initialize the subscribed partitions that have no state, unless a task is under way.
    /// Partitions that were added to a topic start at 0: their first records must not be skipped.
    pub(super) fn begin_missing(&mut self) -> BTreeMap<TopicIdPartition, Offset> {
        let mut missing = BTreeMap::new();
        if self.local().is_some_and(|it| it.initialization.is_some())
            && !self.is_initialization_overdue()
        {
            return missing;
        }
        let states = self.group.state_partitions();
        let names = self.group.subscribed_topics().into_iter();
        for topic in names.filter_map(|name| self.facts.topics.by_name(name)) {
            let done = states.initialized.get(&topic.id).map(|it| &it.partitions);
            let last_done = done.and_then(|it| it.last());
            for partition in 0..topic.partition_count {
                let start = if last_done.is_some_and(|last| partition > *last) {
                    Offset::ZERO
                } else {
                    Offset::NONE
                };
                if done.is_none_or(|done| !done.contains(&partition)) {
                    missing.insert((topic.id, partition), start);
                }
            }
        }
        self.begin(missing.keys());
        missing
    }

    fn begin<'a>(&mut self, partitions: impl Iterator<Item = &'a TopicIdPartition>) {
        let mut states = (*self.group.state_partitions()).clone();
        for &(topic_id, partition) in partitions {
            if let Some(topic) = self.facts.topics.by_id(topic_id) {
                states.deleting.remove(&topic_id);
                add(&mut states.initializing, topic_id, &topic.name, partition);
            }
        }
        self.set_states(states);
    }

    pub(super) fn set_states(&mut self, states: StatePartitions) {
        if *self.group.state_partitions() != states {
            self.write(ModernRecord::Source((), Some(Arc::new(states))));
        }
    }

    /// For a step that has raised the group epoch.
    pub(super) fn initialization(
        &self,
        start_offsets: BTreeMap<TopicIdPartition, Offset>,
    ) -> ShareInitialization {
        ShareInitialization {
            group_id: self.group_id.to_owned(),
            state_epoch: self.group.epoch(),
            start_offsets,
        }
    }
}

fn add(topics: &mut BTreeMap<TopicId, NamedPartitions>, id: TopicId, name: &str, partition: i32) {
    let named = topics.entry(id).or_insert_with(|| NamedPartitions {
        topic: name.to_owned(),
        partitions: Default::default(),
    });
    named.partitions.insert(partition);
}
