//! Topologies and tasks between the messages of streams groups and the coordinator.

use std::collections::BTreeSet;

use ottla_group_coordinator::common::assignment::TaskId;
use ottla_group_coordinator::operations::TaskList;
use ottla_group_coordinator::record::UserEndpoint;
use ottla_group_coordinator::topology::{CopartitionGroup, InternalTopic, Subtopology, Topology};
use ottla_protocol::messages::StrBytes;
use ottla_protocol::messages::streams_group_heartbeat as wire;

use super::modern::text;

pub(super) fn read_topology(topology: wire::Topology) -> Topology {
    let names = |names: Vec<StrBytes>| names.iter().map(|it| it.to_string()).collect();
    let topics = |topics: Vec<wire::TopicInfo>| topics.into_iter().map(read_topic).collect();
    let subtopologies = topology.subtopologies.into_iter().map(|it| {
        let groups = it
            .copartition_groups
            .into_iter()
            .map(|group| CopartitionGroup {
                source_topics: group.source_topics,
                source_topic_regex: group.source_topic_regex,
                repartition_source_topics: group.repartition_source_topics,
            });
        Subtopology {
            id: it.subtopology_id.as_str().into(),
            source_topics: names(it.source_topics),
            source_topic_regex: names(it.source_topic_regex),
            state_changelog_topics: topics(it.state_changelog_topics),
            repartition_sink_topics: names(it.repartition_sink_topics),
            repartition_source_topics: topics(it.repartition_source_topics),
            copartition_groups: groups.collect(),
        }
    });
    Topology {
        epoch: topology.epoch,
        subtopologies: subtopologies.collect(),
    }
}

fn read_topic(topic: wire::TopicInfo) -> InternalTopic {
    InternalTopic {
        name: topic.name.to_string(),
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        configs: read_pairs(topic.topic_configs),
    }
}

/// All topics that a topology names.
pub(super) fn topics_of(topology: &Topology) -> BTreeSet<&str> {
    let subtopologies = topology.subtopologies.iter();
    let sinks = subtopologies.flat_map(|it| &it.repartition_sink_topics);
    let mut topics = topology.required_topics();
    topics.extend(sinks.map(String::as_str));
    topics
}

pub(super) fn read_pairs<C: FromIterator<(String, String)>>(pairs: Vec<wire::KeyValue>) -> C {
    let pairs = pairs.iter();
    pairs
        .map(|it| (it.key.to_string(), it.value.to_string()))
        .collect()
}

pub(super) fn write_pairs<'a>(
    pairs: impl IntoIterator<Item = (&'a String, &'a String)>,
) -> Vec<wire::KeyValue> {
    let pairs = pairs.into_iter().map(|(key, value)| wire::KeyValue {
        key: text(key),
        value: text(value),
        ..Default::default()
    });
    pairs.collect()
}

pub(super) fn read_tasks(tasks: Vec<wire::TaskIds>) -> TaskList {
    let tasks = tasks.into_iter();
    tasks
        .map(|it| (it.subtopology_id.as_str().into(), it.partitions))
        .collect()
}

pub(super) fn write_tasks(tasks: TaskList) -> Vec<wire::TaskIds> {
    let tasks = tasks.into_iter().map(|(id, partitions)| wire::TaskIds {
        subtopology_id: text(&id),
        partitions,
        ..Default::default()
    });
    tasks.collect()
}

pub(super) fn read_offsets(offsets: Vec<wire::TaskOffset>) -> Vec<(TaskId, i64)> {
    let offsets = offsets.iter();
    offsets
        .map(|it| ((it.subtopology_id.as_str().into(), it.partition), it.offset))
        .collect()
}

pub(super) fn write_offsets<'a>(
    offsets: impl IntoIterator<Item = (&'a TaskId, &'a i64)>,
) -> Vec<wire::TaskOffset> {
    let offsets = offsets
        .into_iter()
        .map(|((id, partition), offset)| wire::TaskOffset {
            subtopology_id: text(id),
            partition: *partition,
            offset: *offset,
            ..Default::default()
        });
    offsets.collect()
}

pub(super) fn write_endpoint(endpoint: &UserEndpoint) -> wire::Endpoint {
    wire::Endpoint {
        host: text(&endpoint.host),
        port: endpoint.port,
        ..Default::default()
    }
}
