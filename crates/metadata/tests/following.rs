//! After any changes of the metadata, a node that carries out the plans of `reconcile` has exactly
//! the replicas that the image assigns to it.

use std::collections::{BTreeMap, BTreeSet};

use ottla_metadata::image::{Configs, MetadataDelta, MetadataImage, PartitionRegistration};
use ottla_metadata::reconcile::{
    LocalNode, LocalReplica, ReconcileAction, ReplicaId, ReplicaOrigin, reconcile, strays,
};
use ottla_metadata::record::{
    ConfigRecord, MetadataRecord, PartitionRecord, RemoveTopicRecord, TopicRecord,
};
use ottla_protocol::types::{NodeId, TopicId};
use proptest::prelude::*;
use uuid::Uuid;

const NODE: NodeId = NodeId(1);

fn node() -> LocalNode {
    LocalNode {
        id: NODE,
        directories: BTreeSet::from([directory(0), directory(1)]),
    }
}

/// Directories 0 and 1 belong to the node, 2 is missing.
fn directory(number: u128) -> Uuid {
    Uuid::from_u128(500 + number)
}

fn topic_id(number: u128) -> TopicId {
    TopicId(Uuid::from_u128(900 + number))
}

/// The node's replicas.
#[derive(Debug, Default, PartialEq)]
struct Local(BTreeMap<ReplicaId, FollowedReplica>);

#[derive(Debug, PartialEq)]
struct FollowedReplica {
    group_id: u64,
    wanted: Vec<(NodeId, Uuid)>,
    directory: Uuid,
    configs: Configs,
    online: bool,
}

impl Local {
    fn apply(&mut self, change: ReconcileAction) {
        match change {
            ReconcileAction::Delete(id) => {
                assert!(self.0.remove(&id).is_some(), "{id:?} is not here")
            }
            ReconcileAction::Open(replica) => self.host(replica, true),
            ReconcileAction::Offline(replica) => self.host(replica, false),
            ReconcileAction::ChangeMembers { id, wanted, .. } => {
                let hosted = self.0.get_mut(&id).expect("a resized replica is here");
                assert_ne!(hosted.wanted, wanted, "nothing to resize");
                hosted.wanted = wanted;
            }
            ReconcileAction::UpdateConfigs {
                topic_id, configs, ..
            } => {
                let of_topic = self.0.iter_mut().filter(|(id, _)| id.topic_id == topic_id);
                of_topic.for_each(|(_, hosted)| hosted.configs = (*configs).clone());
            }
        }
    }

    fn host(&mut self, replica: LocalReplica, online: bool) {
        let LocalReplica {
            id,
            group_id,
            target_members: wanted,
            directory,
            configs,
            ..
        } = replica;
        let configs = (*configs).clone();
        let hosted = FollowedReplica {
            group_id,
            wanted,
            directory,
            configs,
            online,
        };
        let name = format!("{id:?}");
        assert!(
            self.0.insert(id, hosted).is_none(),
            "{name} is here already"
        );
    }

    /// The replicas that the image assigns to the node.
    fn expected(image: &MetadataImage, node: &LocalNode) -> Self {
        let mut expected = BTreeMap::new();
        for topic in image.topics() {
            for (partition, number) in topic.partitions.iter().zip(0..) {
                let Some(directory) = partition.directory(node.id) else {
                    continue;
                };
                let topic_name = topic.name.clone();
                let id = ReplicaId {
                    topic_id: topic.id,
                    partition: number,
                    topic: topic_name,
                };
                let hosted = FollowedReplica {
                    group_id: partition.group_id,
                    wanted: partition.target_voters(),
                    directory,
                    configs: (*topic.configs).clone(),
                    online: node.directories.contains(&directory),
                };
                expected.insert(id, hosted);
            }
        }
        Self(expected)
    }
}

/// Arbitrary topic records, valid or not, over few ids and names, so that they interact.
fn record() -> impl Strategy<Value = MetadataRecord> {
    let replicas = prop::sample::subsequence(vec![NodeId(1), NodeId(2), NodeId(3)], 1..=3);
    let partition = (
        0..6u128,
        0..4i32,
        replicas.prop_shuffle(),
        0..3u128,
        1..40u64,
        prop::collection::vec((1..4i32).prop_map(NodeId), 0..2),
    );
    prop_oneof![
        2 => (0..6u128).prop_map(|number| {
            // Ids 0 to 5 share three names, so that a topic can be created again with the same
            // name.
            let name = format!("topic.{}", number % 3);
            MetadataRecord::Topic(TopicRecord { name, topic_id: topic_id(number) })
        }),
        6 => partition.prop_map(|(topic, partition, replicas, own, group_id, removing)| {
            let directories = replicas.iter().map(|id| match *id {
                NODE => directory(own),
                other => Uuid::from_u128(other.0.unsigned_abs().into()),
            });
            let directories = directories.collect();
            let created = PartitionRegistration::new(replicas, directories, group_id);
            let state = PartitionRegistration { removing, ..created };
            MetadataRecord::Partition(PartitionRecord {
                partition,
                topic_id: topic_id(topic),
                state,
            })
        }),
        2 => (0..3u128, any::<Option<bool>>()).prop_map(|(number, value)| {
            MetadataRecord::Config(ConfigRecord {
                resource_type: 2,
                resource_name: format!("topic.{number}"),
                name: "preallocate".into(),
                value: value.map(|value| value.to_string()),
            })
        }),
        1 => (0..6u128).prop_map(|number| {
            MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: topic_id(number) })
        }),
    ]
}

proptest! {
    #[test]
    fn following_every_change_leads_to_the_replicas_assigned_by_the_image(
        batches in prop::collection::vec(prop::collection::vec(record(), 0..12), 1..12),
    ) {
        let node = node();
        let (mut image, mut local) = (MetadataImage::default(), Local::default());
        for batch in batches {
            let old = image.clone();
            batch.iter().for_each(|record| image.apply(record));
            let delta = MetadataDelta::between(&old, &image);
            prop_assert_eq!(delta.is_empty(), old.topics().eq(image.topics()));
            for change in reconcile(&delta, &image, &node) {
                local.apply(change);
            }
            prop_assert_eq!(&local, &Local::expected(&image, &node));
            let hosted = local.0.keys().cloned();
            prop_assert_eq!(strays(&image, NODE, hosted), vec![]);
        }
        let mut fresh = Local::default();
        for change in reconcile(&MetadataDelta::between(&MetadataImage::default(), &image), &image, &node) {
            fresh.apply(change);
        }
        prop_assert_eq!(&fresh, &local);
    }
}

fn applied(records: &[MetadataRecord]) -> MetadataImage {
    let mut image = MetadataImage::default();
    records.iter().for_each(|record| image.apply(record));
    image
}

fn topic(number: u128, name: &str) -> MetadataRecord {
    MetadataRecord::Topic(TopicRecord {
        name: name.into(),
        topic_id: topic_id(number),
    })
}

fn partition(topic: u128, number: i32, group_id: u64, own: u128) -> MetadataRecord {
    MetadataRecord::Partition(PartitionRecord {
        partition: number,
        topic_id: topic_id(topic),
        state: PartitionRegistration::new(vec![NODE], vec![directory(own)], group_id),
    })
}

#[test]
fn a_recreated_topic_is_deleted_before_it_is_opened() {
    let old = applied(&[topic(5, "t"), partition(5, 0, 1, 0)]);
    let new = applied(&[topic(1, "t"), partition(1, 0, 2, 0)]);
    let plan = reconcile(&MetadataDelta::between(&old, &new), &new, &node());
    let [ReconcileAction::Delete(gone), ReconcileAction::Open(opened)] = &plan[..] else {
        panic!("{plan:?}")
    };
    assert_eq!(
        (gone.topic_id, opened.id.topic_id),
        (topic_id(5), topic_id(1))
    );
    assert!(matches!(opened.origin, ReplicaOrigin::Created(_)));
}

fn broker_config(broker: &str, value: Option<&str>) -> MetadataRecord {
    MetadataRecord::Config(ConfigRecord {
        resource_type: 4,
        resource_name: broker.into(),
        name: "log.retention.ms".into(),
        value: value.map(str::to_owned),
    })
}

#[test]
fn changed_topic_defaults_update_the_topics_hosted_by_this_node() {
    let records = [
        topic(1, "here"),
        partition(1, 0, 1, 0),
        topic(2, "without.partitions"),
        broker_config("2", Some("5")),
    ];
    let old = applied(&records);
    for (broker, value, configured) in [
        ("", Some("5"), 1),
        ("1", Some("5"), 1),
        ("1", None, 0),
        ("2", None, 0),
        ("2", Some("6"), 0),
        ("10", Some("5"), 0),
    ] {
        let mut new = old.clone();
        new.apply(&broker_config(broker, value));
        let delta = MetadataDelta::between(&old, &new);
        assert_eq!(delta.is_empty(), old == new);
        let plan = reconcile(&delta, &new, &node());
        assert_eq!(plan.len(), configured, "{broker:?} {value:?}: {plan:?}");
        let of_topic = |change: &ReconcileAction| match change {
            ReconcileAction::UpdateConfigs { topic, .. } => **topic == *"here",
            _ => false,
        };
        assert!(plan.iter().all(of_topic), "{plan:?}");
    }
}

#[test]
fn a_replica_in_a_missing_directory_is_not_opened() {
    let image = applied(&[topic(1, "t"), partition(1, 0, 1, 2)]);
    let plan = reconcile(
        &MetadataDelta::between(&MetadataImage::default(), &image),
        &image,
        &node(),
    );
    assert!(
        matches!(&plan[..], [ReconcileAction::Offline(replica)] if replica.directory == directory(2))
    );
}

#[test]
fn only_replicas_not_assigned_to_the_node_are_strays() {
    let image = applied(&[topic(1, "t"), partition(1, 0, 1, 0)]);
    let id = |topic, partition| ReplicaId {
        topic_id: topic_id(topic),
        partition,
        topic: "t".into(),
    };
    let found = [id(1, 0), id(1, 1), id(2, 0)];
    assert_eq!(strays(&image, NODE, found.clone()), [id(1, 1), id(2, 0)]);
    assert_eq!(strays(&image, NodeId(2), found.clone()), found);
}

#[test]
fn a_stray_is_deleted_only_if_the_metadata_cannot_have_lost_its_partition() {
    use ottla_metadata::reconcile::is_removal_recorded;
    use ottla_metadata::record::{MetadataRecord, RecoveryRecord};

    let created = [topic(1, "t"), partition(1, 0, 1, 0)];
    let image = applied(&created);
    let next = image.next_group_id();
    assert!(is_removal_recorded(&image, next - 1));
    assert!(!is_removal_recorded(&image, next));
    let recovery = MetadataRecord::Recovery(RecoveryRecord::default());
    let recovered = applied(&[&created[..], &[recovery]].concat());
    assert!(!is_removal_recorded(&recovered, next - 1));
}
