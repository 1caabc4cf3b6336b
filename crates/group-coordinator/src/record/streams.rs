//! What the records of streams groups (KIP-1071) have beside the fields in `modern.rs`.
//!
//! | record | fields |
//! |---|---|
//! | group epoch (17) | int32 epoch, int64 metadata hash; in tags 0 to 3: validated topology epoch, assignment configs, two epochs of KIP-1331 |
//! | member (19) | int32 rebalance timeout, int32 topology epoch, process id, nullable endpoint, client tags |
//! | units (21, 22) | for each role an array of subtopology id and partitions; for active tasks, assignment epochs in tag 0 |
//! | topology (23) | int32 epoch, subtopologies |

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_protocol::fields::{FieldError, FieldReader, FieldWriter, tag_bytes};

use super::modern::{read_by_key, read_strings, write_by_key, write_strings};
use super::{GroupEpochValue, GroupRecord, MemberValue, ModernRecord, ModernSchema};
use crate::common::assignment::{TaskInRole, TaskRole};
use crate::topology::{CopartitionGroup, InternalTopic, Subtopology, Topology};

const VALIDATED_TOPOLOGY_EPOCH_TAG: u32 = 0;
const ASSIGNMENT_CONFIGS_TAG: u32 = 1;

/// Stands for streams groups in what they share with consumer groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StreamsProtocol;

/// Kafka also stores which topology descriptions its plug-in has. There is none here, so that is
/// dropped.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsEpochDetails {
    /// The epoch of the topology, if all its topics are as it needs them.
    pub validated_topology_epoch: Option<i32>,
    /// The settings that the assignment depends on.
    pub assignment_configs: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsDetails {
    pub topology_epoch: i32,
    /// The same for all members in one instance of the application.
    pub process_id: String,
    pub endpoint: Option<UserEndpoint>,
    pub client_tags: BTreeMap<String, String>,
}

/// Where a member answers interactive queries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserEndpoint {
    pub host: String,
    pub port: u16,
}

impl ModernSchema for StreamsProtocol {
    const TYPES: [i16; 6] = [17, 19, 20, 21, 22, 23];
    const STABLE_STATE: i8 = 1;

    type Unit = TaskInRole;
    type EpochDetails = StreamsEpochDetails;
    type MemberDetails = StreamsDetails;
    type SourceKey = ();
    type Source = Topology;

    fn wrap(group_id: String, record: ModernRecord<Self>) -> GroupRecord {
        GroupRecord::Streams { group_id, record }
    }

    fn write_epoch(value: &GroupEpochValue<Self>, to: &mut FieldWriter) {
        to.i32(value.epoch);
        to.i64(value.metadata_hash);
        let mut tags = Vec::new();
        if let Some(epoch) = value.details.validated_topology_epoch {
            tags.push((VALIDATED_TOPOLOGY_EPOCH_TAG, tag_bytes(|to| to.i32(epoch))));
        }
        let configs = &value.details.assignment_configs;
        if !configs.is_empty() {
            let bytes = tag_bytes(|to| write_pairs(configs, to));
            tags.push((ASSIGNMENT_CONFIGS_TAG, bytes));
        }
        to.tags(&tags);
    }

    fn read_epoch(from: &mut FieldReader<'_>) -> Result<GroupEpochValue<Self>, FieldError> {
        let (epoch, metadata_hash) = (from.i32()?, from.i64()?);
        let mut details = StreamsEpochDetails::default();
        from.tags(|tag, from| {
            match tag {
                VALIDATED_TOPOLOGY_EPOCH_TAG => {
                    details.validated_topology_epoch = Some(from.i32()?).filter(|it| *it != -1);
                }
                ASSIGNMENT_CONFIGS_TAG => details.assignment_configs = read_pairs(from)?,
                _ => {}
            }
            Ok(())
        })?;
        Ok(GroupEpochValue {
            epoch,
            metadata_hash,
            details,
        })
    }

    fn write_member(value: &MemberValue<Self>, to: &mut FieldWriter) {
        to.i32(value.rebalance_timeout_ms);
        to.i32(value.details.topology_epoch);
        to.string(&value.details.process_id);
        match &value.details.endpoint {
            None => to.i8(-1),
            Some(endpoint) => {
                to.i8(1);
                to.string(&endpoint.host);
                to.u16(endpoint.port);
                to.tags(&[]);
            }
        }
        write_pairs(&value.details.client_tags, to);
        to.tags(&[]);
    }

    fn read_member(
        value: &mut MemberValue<Self>,
        from: &mut FieldReader<'_>,
    ) -> Result<(), FieldError> {
        value.rebalance_timeout_ms = from.i32()?;
        value.details.topology_epoch = from.i32()?;
        value.details.process_id = from.string()?;
        if from.i8()? >= 0 {
            let (host, port) = (from.string()?, from.u16()?);
            from.skip_tags()?;
            value.details.endpoint = Some(UserEndpoint { host, port });
        }
        value.details.client_tags = read_pairs(from)?;
        from.skip_tags()
    }

    fn write_units(units: &[(&TaskInRole, Option<i32>)], to: &mut FieldWriter) {
        for role in TaskRole::ALL {
            let of_role = units.iter().filter(|((it, _), _)| *it == role);
            let tasks: Vec<_> = of_role
                .map(|((_, task), epoch)| (task, epoch.filter(|_| role == TaskRole::Active)))
                .collect();
            write_by_key(&tasks, to, |to, id| to.string(id));
        }
    }

    /// Only active tasks have an assignment epoch; that of the others is 0.
    fn read_units(
        default_epoch: i32,
        from: &mut FieldReader<'_>,
    ) -> Result<BTreeMap<TaskInRole, i32>, FieldError> {
        let mut units = BTreeMap::new();
        for role in TaskRole::ALL {
            let tasks = read_by_key(default_epoch, from, |from| from.string().map(Arc::from))?;
            for (task, epoch) in tasks {
                let epoch = if role == TaskRole::Active { epoch } else { 0 };
                units.insert((role, task), epoch);
            }
        }
        Ok(units)
    }

    fn write_source_key((): &(), _: &mut FieldWriter) {}

    fn read_source_key(_: &mut FieldReader<'_>) -> Result<(), FieldError> {
        Ok(())
    }

    fn write_source(topology: &Topology, to: &mut FieldWriter) {
        to.i32(topology.epoch);
        to.array(&topology.subtopologies, write_subtopology);
        to.tags(&[]);
    }

    fn read_source(from: &mut FieldReader<'_>) -> Result<Topology, FieldError> {
        let topology = Topology {
            epoch: from.i32()?,
            subtopologies: from.array(8, read_subtopology)?,
        };
        from.skip_tags()?;
        Ok(topology)
    }
}

fn write_subtopology(to: &mut FieldWriter, subtopology: &Subtopology) {
    to.string(&subtopology.id);
    write_strings(&subtopology.source_topics, to);
    write_strings(&subtopology.source_topic_regex, to);
    to.array(&subtopology.state_changelog_topics, write_topic);
    write_strings(&subtopology.repartition_sink_topics, to);
    to.array(&subtopology.repartition_source_topics, write_topic);
    to.array(&subtopology.copartition_groups, |to, group| {
        for indexes in [
            &group.source_topics,
            &group.source_topic_regex,
            &group.repartition_source_topics,
        ] {
            to.array(indexes, |to, index| to.i16(*index));
        }
        to.tags(&[]);
    });
    to.tags(&[]);
}

fn read_subtopology(from: &mut FieldReader<'_>) -> Result<Subtopology, FieldError> {
    let subtopology = Subtopology {
        id: from.string()?.into(),
        source_topics: read_strings(from)?,
        source_topic_regex: read_strings(from)?,
        state_changelog_topics: from.array(9, read_topic)?,
        repartition_sink_topics: read_strings(from)?,
        repartition_source_topics: from.array(9, read_topic)?,
        copartition_groups: from.array(4, |from| {
            let group = CopartitionGroup {
                source_topics: from.array(2, FieldReader::i16)?,
                source_topic_regex: from.array(2, FieldReader::i16)?,
                repartition_source_topics: from.array(2, FieldReader::i16)?,
            };
            from.skip_tags()?;
            Ok(group)
        })?,
    };
    from.skip_tags()?;
    Ok(subtopology)
}

fn write_topic(to: &mut FieldWriter, topic: &InternalTopic) {
    to.string(&topic.name);
    to.i32(topic.partitions);
    to.i16(topic.replication_factor);
    write_pairs(topic.configs.iter().map(|(key, value)| (key, value)), to);
    to.tags(&[]);
}

fn read_topic(from: &mut FieldReader<'_>) -> Result<InternalTopic, FieldError> {
    let topic = InternalTopic {
        name: from.string()?,
        partitions: from.i32()?,
        replication_factor: from.i16()?,
        configs: read_pairs(from)?,
    };
    from.skip_tags()?;
    Ok(topic)
}

fn write_pairs<'a>(
    pairs: impl IntoIterator<Item = (&'a String, &'a String)>,
    to: &mut FieldWriter,
) {
    let pairs: Vec<_> = pairs.into_iter().collect();
    to.array(&pairs, |to, (key, value)| {
        to.string(key);
        to.string(value);
        to.tags(&[]);
    });
}

/// Null is read as empty.
fn read_pairs<C: FromIterator<(String, String)>>(
    from: &mut FieldReader<'_>,
) -> Result<C, FieldError> {
    let pairs = from.nullable_array(3, |from| {
        let pair = (from.string()?, from.string()?);
        from.skip_tags()?;
        Ok(pair)
    })?;
    Ok(pairs.into_iter().flatten().collect())
}
