//! Decodes the records of the internal topics, with the codecs of the state machines that write them.

use ottla_group_coordinator::record as groups;
use ottla_protocol::records::Record;
use ottla_transactions::record as transactions;
use serde_json::{Value, json};

use super::modern_groups::{consumer_json, share_json, streams_json};
use super::share_state::share_state_json;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum InternalTopic {
    Offsets,
    Transactions,
    ShareState,
}

impl InternalTopic {
    pub fn named(topic: &str) -> Option<InternalTopic> {
        match topic {
            "__consumer_offsets" => Some(InternalTopic::Offsets),
            "__transaction_state" => Some(InternalTopic::Transactions),
            "__share_group_state" => Some(InternalTopic::ShareState),
            _ => None,
        }
    }

    /// An object with the fields of the key, and with the value in the member `value`.
    ///
    /// # Errors
    /// It is not a record of this topic.
    pub fn decode(self, record: &Record) -> Result<Value, String> {
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        let decoded = match self {
            InternalTopic::Offsets => groups::decode(key, value)
                .map_err(|it| it.to_string())?
                .map(|it| group_json(&it)),
            InternalTopic::Transactions => transactions::decode(key, value)
                .map_err(|it| it.to_string())?
                .map(|it| transaction_json(&it)),
            InternalTopic::ShareState => ottla_share::state::decode(key, value)
                .map_err(|it| it.to_string())?
                .map(|it| share_state_json(&it)),
        };
        Ok(decoded.unwrap_or_else(|| json!({"type": "unknown"})))
    }
}

fn group_json(record: &groups::GroupRecord) -> Value {
    match record {
        groups::GroupRecord::OffsetCommit { key, value } => offset_json(key, value.as_ref()),
        groups::GroupRecord::TransactionalOffset { key, value, .. } => {
            offset_json(key, Some(value))
        }
        groups::GroupRecord::TransactionMarker { marker, .. } => json!({
            "type": "end_of_transaction",
            "commits": marker.commits,
        }),
        groups::GroupRecord::Consumer { group_id, record } => consumer_json(group_id, record),
        groups::GroupRecord::Share { group_id, record } => share_json(group_id, record),
        groups::GroupRecord::Streams { group_id, record } => streams_json(group_id, record),
        groups::GroupRecord::PartitionMetadataTombstone { group_id } => json!({
            "type": "consumer_group_partition_metadata",
            "group": group_id,
            "value": null,
        }),
        groups::GroupRecord::GroupMetadata { group_id, value } => json!({
            "type": "group_metadata",
            "group": group_id,
            "value": value.as_ref().map(|value| json!({
                "protocol_type": value.protocol_type,
                "generation": value.generation,
                "protocol": value.protocol,
                "leader": value.leader,
                "current_state_timestamp": value.current_state_timestamp_ms,
                "members": value.members.iter().map(|member| json!({
                    "id": member.member_id,
                    "instance_id": member.instance_id,
                    "client_id": member.client_id,
                    "client_host": member.client_host,
                    "rebalance_timeout_ms": member.rebalance_timeout_ms,
                    "session_timeout_ms": member.session_timeout_ms,
                })).collect::<Vec<Value>>(),
            })),
        }),
    }
}

fn offset_json(key: &groups::OffsetCommitKey, value: Option<&groups::OffsetCommitValue>) -> Value {
    json!({
        "type": "offset_commit",
        "group": key.group_id,
        "topic": key.topic,
        "partition": key.partition,
        "value": value.map(|value| json!({
            "offset": value.offset,
            "leader_epoch": value.leader_epoch,
            "metadata": value.metadata,
            "commit_timestamp": value.commit_timestamp_ms,
            "expire_timestamp": value.expire_timestamp_ms,
            "topic_id": value.topic_id.to_string(),
        })),
    })
}

fn transaction_json(record: &transactions::TransactionRecord) -> Value {
    let value = record.value.as_ref().map(|value| &value.transaction);
    json!({
        "type": "transaction",
        "transactional_id": record.transactional_id,
        "value": value.map(|it| json!({
            "producer_id": it.producer_id,
            "producer_epoch": it.producer_epoch,
            "state": it.phase.name(),
            "timeout_ms": it.timeout_ms,
            "partitions": it.partitions,
            "start_timestamp": it.started_ms,
            "last_update_timestamp": it.updated_ms,
        })),
    })
}
