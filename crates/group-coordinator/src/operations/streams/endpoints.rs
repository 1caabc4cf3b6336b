//! Who answers interactive queries for which partitions. Members are sent the whole list whenever
//! the *endpoint epoch* is not theirs.

use super::StreamsContext;
use crate::common::assignment::{TaskRole, TaskSet, group_by_key};
use crate::record::UserEndpoint;
use crate::topology::ConfiguredTopology;

/// The partitions, by topic, whose state a member has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointPartitions {
    pub endpoint: UserEndpoint,
    pub active: Vec<(String, Vec<i32>)>,
    pub standby: Vec<(String, Vec<i32>)>,
}

impl StreamsContext<'_> {
    /// For a new coordinator. The epoch has risen at most once for each record, so no member has this
    /// one from an earlier coordinator with another list.
    pub(crate) fn renew_endpoint_epoch(&mut self) {
        let offset = self.step.out.next_offset().0;
        self.local_mut().streams.endpoint_epoch = (offset % i64::from(i32::MAX)) as i32;
    }

    pub(super) fn endpoints(&self, configured: &ConfiguredTopology) -> Vec<EndpointPartitions> {
        let members = self.group.members().iter();
        let endpoints = members.filter_map(|(member_id, member)| {
            let endpoint = member.details.endpoint.clone()?;
            let current = self.group.current(member_id);
            let partitions = |is_active: bool| {
                let units = current.assigned.keys();
                let units = units.filter(|(role, _)| (*role == TaskRole::Active) == is_active);
                self.partitions_of(&units.map(|(_, task)| task.clone()).collect(), configured)
            };
            Some(EndpointPartitions {
                endpoint,
                active: partitions(true),
                standby: partitions(false),
            })
        });
        endpoints.collect()
    }

    /// A task reads the partition with its number of each source topic that has one.
    fn partitions_of(
        &self,
        tasks: &TaskSet,
        configured: &ConfiguredTopology,
    ) -> Vec<(String, Vec<i32>)> {
        let mut partitions = Vec::new();
        for (id, numbers) in group_by_key(tasks) {
            let Some(subtopology) = configured.subtopology(&id) else {
                continue;
            };
            let repartitioned = subtopology
                .repartition_source_topics
                .iter()
                .map(|it| &it.name);
            for name in subtopology.source_topics.iter().chain(repartitioned) {
                let count = self
                    .facts
                    .topics
                    .by_name(name)
                    .map_or(0, |it| it.partition_count);
                let existing: Vec<i32> = numbers.iter().copied().filter(|it| *it < count).collect();
                if !existing.is_empty() {
                    partitions.push((name.clone(), existing));
                }
            }
        }
        partitions
    }
}
