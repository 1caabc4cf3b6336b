//! The records of consumer, share and streams groups as JSON.

use std::collections::BTreeMap;

use ottla_group_coordinator::record::{
    ConsumerProtocol, MemberValue, ModernRecord, NamedPartitions, ShareProtocol, StreamsProtocol,
};
use ottla_group_coordinator::state::ModernProtocol;
use ottla_group_coordinator::topology::InternalTopic;
use ottla_protocol::TopicId;
use serde_json::{Value, json};

pub(super) fn consumer_json(group_id: &str, record: &ModernRecord<ConsumerProtocol>) -> Value {
    let details = |member: &MemberValue<ConsumerProtocol>| {
        json!({
            "topics": member.subscription.topics,
            "regex": member.subscription.pattern,
            "assignor": member.details.assignor,
            "is_classic": member.details.classic.is_some(),
        })
    };
    let mut object = record_json(group_id, record, details, partition_name);
    if let ModernRecord::Source(pattern, value) = record {
        object["type"] = json!("consumer_group_regex");
        object["regex"] = json!(pattern);
        object["value"] = json!(value.as_ref().map(|it| json!({"topics": it.topics})));
    }
    object
}

pub(super) fn share_json(group_id: &str, record: &ModernRecord<ShareProtocol>) -> Value {
    let details =
        |member: &MemberValue<ShareProtocol>| json!({"topics": member.subscription.topics});
    let mut object = record_json(group_id, record, details, partition_name);
    if let ModernRecord::Source((), value) = record {
        let by_name = |topics: &BTreeMap<TopicId, NamedPartitions>| -> Value {
            topics
                .values()
                .map(|it| (it.topic.clone(), json!(it.partitions)))
                .collect()
        };
        object["type"] = json!("share_group_state_partitions");
        object["value"] = json!(value.as_ref().map(|it| json!({
            "initializing": by_name(&it.initializing),
            "initialized": by_name(&it.initialized),
            "deleting": it.deleting.values().collect::<Vec<_>>(),
        })));
    }
    object
}

fn partition_name((topic_id, partition): &(TopicId, i32)) -> String {
    format!("{topic_id}:{partition}")
}

pub(super) fn streams_json(group_id: &str, record: &ModernRecord<StreamsProtocol>) -> Value {
    let details = |member: &MemberValue<StreamsProtocol>| {
        let endpoint = member.details.endpoint.as_ref();
        json!({
            "topology_epoch": member.details.topology_epoch,
            "process_id": member.details.process_id,
            "endpoint": endpoint.map(|it| format!("{}:{}", it.host, it.port)),
            "client_tags": member.details.client_tags,
        })
    };
    let mut object = record_json(group_id, record, details, |(role, (id, partition))| {
        format!("{} {id}_{partition}", format!("{role:?}").to_lowercase())
    });
    if let ModernRecord::Source((), value) = record {
        let names =
            |topics: &[InternalTopic]| json!(topics.iter().map(|it| &it.name).collect::<Vec<_>>());
        object["type"] = json!("streams_group_topology");
        object["value"] = json!(value.as_ref().map(|topology| json!({
            "epoch": topology.epoch,
            "subtopologies": topology.subtopologies.iter().map(|it| json!({
                "id": &*it.id,
                "source_topics": it.source_topics,
                "repartition_sink_topics": it.repartition_sink_topics,
                "repartition_source_topics": names(&it.repartition_source_topics),
                "state_changelog_topics": names(&it.state_changelog_topics),
            })).collect::<Vec<Value>>(),
        })));
    }
    object
}

/// Of a source, only the group.
fn record_json<P: ModernProtocol>(
    group_id: &str,
    record: &ModernRecord<P>,
    details: impl Fn(&MemberValue<P>) -> Value,
    unit: impl Fn(&P::Unit) -> String,
) -> Value {
    let with_epochs = |units: &BTreeMap<P::Unit, i32>| -> BTreeMap<String, i32> {
        units.iter().map(|(it, epoch)| (unit(it), *epoch)).collect()
    };
    let (name, member, value) = match record {
        ModernRecord::GroupEpoch(value) => {
            let value = value
                .as_ref()
                .map(|it| json!({"epoch": it.epoch, "metadata_hash": it.metadata_hash}));
            ("epoch", None, value)
        }
        ModernRecord::Member(id, value) => {
            let value = value.as_ref().map(|it| {
                let mut object = details(it);
                object["instance_id"] = json!(it.instance_id);
                object["rack"] = json!(it.rack);
                object["client_id"] = json!(it.client_id);
                object["client_host"] = json!(it.client_host);
                object["rebalance_timeout_ms"] = json!(it.rebalance_timeout_ms);
                object
            });
            ("member", Some(id), value)
        }
        ModernRecord::TargetEpoch(value) => {
            let value = value.map(|it| json!({"epoch": it.epoch, "timestamp": it.timestamp_ms}));
            ("target_epoch", None, value)
        }
        ModernRecord::Target(id, value) => {
            let value = value
                .as_ref()
                .map(|it| json!(it.iter().map(&unit).collect::<Vec<_>>()));
            ("target_assignment", Some(id), value)
        }
        ModernRecord::Current(id, value) => {
            let value = value.as_ref().map(|it| {
                json!({
                    "epoch": it.epoch,
                    "previous_epoch": it.previous_epoch,
                    "state": format!("{:?}", it.state),
                    "assigned": with_epochs(&it.assigned),
                    "revoking": with_epochs(&it.revoking),
                })
            });
            ("current_assignment", Some(id), value)
        }
        ModernRecord::Source(..) => ("source", None, None),
    };
    let mut object =
        json!({"type": format!("{}_group_{name}", P::NAME), "group": group_id, "value": value});
    if let Some(member) = member {
        object["member"] = json!(&**member);
    }
    object
}
