//! What is special about streams groups: the topology, and tasks in several roles.

use std::sync::Arc;

use ottla_protocol::TopicId;

use super::{LoggedGroup, ModernGroup, ModernProtocol};
use crate::common::assignment::{TaskInRole, TaskRole};
use crate::record::StreamsProtocol;
use crate::topology::{Subtopology, Topology};

pub type StreamsGroup = ModernGroup<StreamsProtocol>;

impl ModernProtocol for StreamsProtocol {
    const NAME: &'static str = "streams";
    const UNITS: &'static str = "tasks";

    fn of(logged: &LoggedGroup) -> Option<&StreamsGroup> {
        logged.streams()
    }

    fn is_subscribed_to(group: &StreamsGroup, topic: &str) -> bool {
        group.reader_of(topic).is_some()
    }

    /// A task is active once in the group. A process has it once in any role, because its members
    /// share a state directory.
    fn is_free(group: &StreamsGroup, member_id: &str, (role, task): &TaskInRole) -> bool {
        let member = group.members().get(member_id);
        let process_id = member.map(|it| &it.details.process_id);
        TaskRole::ALL.into_iter().all(|held_as| {
            let is_exclusive = (*role, held_as) == (TaskRole::Active, TaskRole::Active);
            let held = (held_as, task.clone());
            let mut holders = group.other_holders(member_id, &held);
            !holders.any(|it| is_exclusive || Some(&it.details.process_id) == process_id)
        })
    }

    fn unit_of(
        group: &StreamsGroup,
        (topic, _): (&str, TopicId),
        partition: i32,
    ) -> Option<TaskInRole> {
        let subtopology = group.reader_of(topic)?;
        Some((TaskRole::Active, (subtopology.id.clone(), partition)))
    }

    fn as_active((role, task): &TaskInRole) -> Option<TaskInRole> {
        (*role != TaskRole::Active).then(|| (TaskRole::Active, task.clone()))
    }

    fn is_ready(group: &StreamsGroup) -> bool {
        let validated = group.epoch_details();
        let validated = validated.and_then(|it| it.validated_topology_epoch);
        validated.is_some() && validated == group.topology().map(|it| it.epoch)
    }
}

impl StreamsGroup {
    pub fn topology(&self) -> Option<&Arc<Topology>> {
        self.sources().get(&())
    }

    /// The subtopology that consumes a topic.
    fn reader_of(&self, topic: &str) -> Option<&Subtopology> {
        self.topology()?.subtopologies.iter().find(|subtopology| {
            let repartitioned = subtopology.repartition_source_topics.iter();
            let mut sources = repartitioned
                .map(|it| &it.name)
                .chain(&subtopology.source_topics);
            sources.any(|name| name == topic)
        })
    }
}
