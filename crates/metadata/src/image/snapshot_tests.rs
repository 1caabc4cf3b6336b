//! A snapshot and the rest of the log result in the same image as the whole log, for every kind of state.

use std::collections::BTreeMap;

use ottla_protocol::extensions::function_state::FUNCTION_STATEFUL;
use ottla_protocol::extensions::job_definition::{FUNCTION_TO, FUNCTION_TOPIC};
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::extensions::links::LINK_RESOURCE;
use ottla_protocol::extensions::tenants::TENANT_RESOURCE;
use ottla_protocol::records::restored::RESTORING;
use ottla_protocol::{BrokerEpoch, NodeId, Offset};
use proptest::collection::vec;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use uuid::Uuid;

use super::MetadataImage;
use crate::config::MIRROR_HISTORY;
use crate::record::{self, ConfigRecord, MetadataRecord, arbitrary};
use crate::registry::{DEFAULT_CONTEXT, SchemaKey, SubjectName};
use crate::snapshot::{SnapshotProgress, SnapshotReader, snapshot_records};
use crate::testing::topic_id;

const NAMES: [&str; 3] = ["a", "b.c", "b_c"];
const GROUP: i8 = 32;

/// The resource type, name and value of configs from which the image derives something.
const CONFIGS: [(i8, &str, &str); 12] = [
    (2, "ottla.grown.at.ms", "1"),
    (2, MIRROR_HISTORY, "link"),
    (2, RESTORING, "true"),
    (2, "ottla.partitions.max", "8"),
    (2, "ottla.forward.to", "a"),
    (2, "remote.storage.enable", "true"),
    (4, "log.retention.ms", "5"),
    (GROUP, FUNCTION_STATEFUL, "true"),
    (GROUP, FUNCTION_TO, ""),
    (GROUP, FUNCTION_TOPIC, "a"),
    (LINK_RESOURCE, "bootstrap.servers", "other:9092"),
    (TENANT_RESOURCE, "prefixes", "acme."),
];

#[test]
fn a_snapshot_and_the_rest_of_the_log_equal_the_whole_log() {
    let mut runner = TestRunner::deterministic();
    let logs = vec((arbitrary::record(), 0..1_000_usize), 400);
    let mut was_used = BTreeMap::new();
    for _ in 0..12 {
        let mut whole = MetadataImage::default();
        // Each of these has begun with another snapshot.
        let mut restored: Vec<MetadataImage> = Vec::new();
        let log = logs.new_tree(&mut runner).unwrap().current();
        for ((record, choice), offset) in log.into_iter().zip(0..) {
            if offset % 40 == 39 {
                restored.push(through_snapshot(&whole, Offset(offset)));
                for (field, is_used) in used_fields(&whole) {
                    *was_used.entry(field).or_insert(false) |= is_used;
                }
            }
            let record = related(record, choice, &whole);
            whole.apply(&record);
            restored.iter_mut().for_each(|image| image.apply(&record));
        }
        restored.iter().for_each(|image| assert_eq!(*image, whole));
    }
    was_used.retain(|_, is_used| !*is_used);
    assert_eq!(was_used, BTreeMap::new(), "no snapshot had these fields");
}

fn through_snapshot(image: &MetadataImage, offset: Offset) -> MetadataImage {
    let mut reader = SnapshotReader::new(offset, MetadataImage::default());
    for written in snapshot_records(image, offset, 0).unwrap() {
        let encoded = record::encode(&MetadataRecord::Snapshot(written));
        let Ok(MetadataRecord::Snapshot(read)) = record::decode(&encoded) else {
            panic!("a record of a snapshot has changed its type");
        };
        if let SnapshotProgress::Complete(image) = reader.read(read).unwrap() {
            return *image;
        }
    }
    panic!("the snapshot is not complete");
}

/// Each field of the image, and whether it differs from that of an empty image.
fn used_fields(image: &MetadataImage) -> Vec<(&'static str, bool)> {
    let empty = MetadataImage::default();
    macro_rules! compare {
        ($($field:ident)+) => {{
            let MetadataImage { $($field),+ } = image;
            vec![$((stringify!($field), *$field != empty.$field)),+]
        }};
    }
    compare! {
        cluster_id features brokers unregistered_brokers topics names collisions configs partition_count
        changing_replicas continuing job_topics state_owners linked_topics restoring_topics growing_topics grown_topics next_group_id next_producer_id
        cluster_secret scram_users delegation_tokens acls acl_ids client_quotas tenants recovery registry store_state
        store_ownership has_used_backups deleted_topics last_snapshot allows_shortening
    }
}

/// Gives an arbitrary record one of a few keys, so that it changes or deletes what earlier records have created.
fn related(mut record: MetadataRecord, choice: usize, image: &MetadataImage) -> MetadataRecord {
    let (key, other) = (choice % NAMES.len(), choice / NAMES.len());
    let (name, topic) = (NAMES[key].to_owned(), topic_id(key as u128));
    let number = i32::try_from(key).unwrap();
    let broker = (NodeId(number), BrokerEpoch(number.into()));
    let acl_id = Uuid::from_u128(choice as u128 % 8);
    match &mut record {
        MetadataRecord::RegisterBroker(it) => (it.broker_id, it.broker_epoch) = broker,
        MetadataRecord::BrokerRegistrationChange(it) => (it.broker_id, it.broker_epoch) = broker,
        MetadataRecord::UnregisterBroker(it) => (it.broker_id, it.broker_epoch) = broker,
        MetadataRecord::Topic(it) => (it.name, it.topic_id) = (name, topic),
        MetadataRecord::Partition(it) => {
            (it.topic_id, it.partition) = (topic, i32::from(other % 3 == 0));
        }
        MetadataRecord::RemoveTopic(it) if other % 3 == 0 => it.topic_id = topic,
        MetadataRecord::TopicOrigin(it) => it.topic_id = topic,
        MetadataRecord::Config(_) | MetadataRecord::ProducerIds(_) if other % 7 > 0 => {
            let (resource_type, config, value) = CONFIGS[other % CONFIGS.len()];
            // The controller lets no two functions keep their state in the same topic.
            let value = if config == FUNCTION_TO { &name } else { value };
            let prefix = if resource_type == GROUP {
                ID_PREFIX
            } else {
                ""
            };
            return MetadataRecord::Config(ConfigRecord {
                resource_type,
                resource_name: format!("{prefix}{name}"),
                name: config.to_owned(),
                value: (other % 5 > 0).then(|| value.to_owned()),
            });
        }
        MetadataRecord::UserScramCredential(it) => (it.name, it.mechanism) = (name, 1),
        MetadataRecord::RemoveUserScramCredential(it) => (it.name, it.mechanism) = (name, 1),
        MetadataRecord::DelegationToken(it) => it.id = name,
        MetadataRecord::RemoveDelegationToken(it) => it.id = name,
        // The controller never replaces an ACL.
        MetadataRecord::AccessControlEntry(it) if !image.acls.contains_key(&acl_id) => {
            it.id = acl_id;
        }
        MetadataRecord::RemoveAccessControlEntry(it) => it.id = acl_id,
        MetadataRecord::Schema(it) => it.key = SchemaKey::new(DEFAULT_CONTEXT, number),
        MetadataRecord::SubjectVersion(it) => {
            it.subject = SubjectName::parse(&name, DEFAULT_CONTEXT);
            (it.version.version, it.version.id) = (1, number);
        }
        MetadataRecord::SchemaContext(it) if other % 2 == 0 => {
            it.context = DEFAULT_CONTEXT.to_owned();
        }
        _ => {}
    }
    record
}
