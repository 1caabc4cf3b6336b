//! Decodes records of Kafka's internal topics, with the codecs of the state machines that write them.

use clap::ValueEnum;
use ottla_metadata::record as metadata;
use ottla_protocol::NodeId;
use ottla_protocol::records::Record;
use ottla_record_formats::internal::InternalTopic;
use serde_json::{Value, json};

/// How records are decoded.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum RecordDecoder {
    /// Choose the decoder from the directory name: __consumer_offsets-…, __transaction_state-…,
    /// __share_group_state-… or __cluster_metadata-…
    Auto,
    /// Groups and their offsets
    Offsets,
    /// Transactional IDs and the states of their transactions
    Transactions,
    /// The delivery state of records in share groups
    ShareState,
    /// The cluster's metadata
    Metadata,
}

impl RecordDecoder {
    /// The decoder for the records of this directory, if there is one.
    pub(super) fn of(self, directory: &str) -> Option<RecordDecoder> {
        match self {
            RecordDecoder::Auto if directory.starts_with("__consumer_offsets-") => {
                Some(RecordDecoder::Offsets)
            }
            RecordDecoder::Auto if directory.starts_with("__transaction_state-") => {
                Some(RecordDecoder::Transactions)
            }
            RecordDecoder::Auto if directory.starts_with("__cluster_metadata-") => {
                Some(RecordDecoder::Metadata)
            }
            RecordDecoder::Auto if directory.starts_with("__share_group_state-") => {
                Some(RecordDecoder::ShareState)
            }
            RecordDecoder::Auto => None,
            chosen => Some(chosen),
        }
    }

    /// Decodes a record to JSON. An error means that it is not a record of this kind.
    pub(super) fn decode(self, record: &Record) -> Result<Value, String> {
        match self {
            RecordDecoder::Metadata => {
                let value = record.value.as_deref().unwrap_or_default();
                let decoded = metadata::decode(value).map_err(|error| error.to_string())?;
                Ok(metadata_json(&decoded))
            }
            RecordDecoder::Transactions => InternalTopic::Transactions.decode(record),
            RecordDecoder::ShareState => InternalTopic::ShareState.decode(record),
            RecordDecoder::Auto | RecordDecoder::Offsets => InternalTopic::Offsets.decode(record),
        }
    }
}

fn snapshot_json(record: &metadata::SnapshotRecord) -> Value {
    let contained = |encoded: &Vec<u8>| match metadata::decode(encoded) {
        // Parts are never nested, and following them could exhaust the stack.
        Ok(metadata::MetadataRecord::Snapshot(metadata::SnapshotRecord::Part(_))) => {
            json!({"type": "snapshot_part"})
        }
        Ok(record) => metadata_json(&record),
        Err(error) => json!({"error": error.to_string()}),
    };
    match record {
        metadata::SnapshotRecord::Begin { time_ms } => {
            json!({"type": "snapshot_begin", "time_ms": time_ms})
        }
        metadata::SnapshotRecord::Part(part) => json!({
            "type": "snapshot_part",
            "begin_offset": part.begin_offset,
            "records": part.records.iter().map(contained).collect::<Vec<_>>(),
        }),
        metadata::SnapshotRecord::End(end) => json!({
            "type": "snapshot_end",
            "begin_offset": end.begin_offset,
            "time_ms": end.time_ms,
            "parts": end.parts,
            "bytes": end.size_bytes,
        }),
    }
}

#[expect(clippy::too_many_lines, reason = "one arm for each record")]
fn metadata_json(record: &metadata::MetadataRecord) -> Value {
    match record {
        metadata::MetadataRecord::Cluster(record) => json!({
            "type": "cluster",
            "cluster_id": record.cluster_id,
            "next_group_id": record.next_group_id,
        }),
        metadata::MetadataRecord::FeatureLevel(record) => json!({
            "type": "feature_level",
            "name": record.name,
            "level": record.level,
        }),
        metadata::MetadataRecord::RegisterBroker(record) => json!({
            "type": "register_broker",
            "broker": record.broker_id.0,
            "epoch": record.broker_epoch,
            "incarnation_id": record.incarnation_id.to_string(),
            "endpoints": record.endpoints.iter().map(|endpoint| {
                format!("{}://{}:{}", endpoint.name, endpoint.host, endpoint.port)
            }).collect::<Vec<String>>(),
            "rack": record.rack,
            "fenced": record.fenced,
        }),
        metadata::MetadataRecord::BrokerRegistrationChange(record) => json!({
            "type": "broker_registration_change",
            "broker": record.broker_id.0,
            "epoch": record.broker_epoch,
            "fenced": record.fenced,
            "in_controlled_shutdown": record.in_controlled_shutdown,
            "generation": record.generation.map(|it| it.number),
        }),
        metadata::MetadataRecord::Recovery(record) => json!({
            "type": "recovery",
            "revoked_directories": record.revoked_directories,
            "copied_at": record.copied_at,
        }),
        metadata::MetadataRecord::Snapshot(record) => snapshot_json(record),
        metadata::MetadataRecord::LogShortening(_) => json!({"type": "log_shortening"}),
        metadata::MetadataRecord::StoreBackups(_) => json!({"type": "store_backups"}),
        metadata::MetadataRecord::UnregisterBroker(record) => json!({
            "type": "unregister_broker",
            "broker": record.broker_id.0,
            "epoch": record.broker_epoch,
        }),
        metadata::MetadataRecord::Topic(record) => json!({
            "type": "topic",
            "name": record.name,
            "topic_id": record.topic_id.to_string(),
        }),
        metadata::MetadataRecord::Partition(record) => json!({
            "type": "partition",
            "topic_id": record.topic_id.to_string(),
            "partition": record.partition,
            "replicas": nodes(&record.state.replicas),
            "adding": nodes(&record.state.adding),
            "removing": nodes(&record.state.removing),
            "emptied": nodes(&record.state.possibly_empty),
            "group_id": record.state.group_id,
            "continuation": record.state.continuation.as_deref(),
            "forced_leader": record.state.forced_leader.as_ref().map(|it| it.node),
        }),
        metadata::MetadataRecord::Config(record) => json!({
            "type": "config",
            "resource_type": record.resource_type,
            "resource": record.resource_name,
            "name": record.name,
            "value": record.value.as_deref().map(|value| shown_config(record, value)),
        }),
        metadata::MetadataRecord::RemoveTopic(record) => json!({
            "type": "remove_topic",
            "topic_id": record.topic_id.to_string(),
        }),
        metadata::MetadataRecord::ProducerIds(record) => json!({
            "type": "producer_ids",
            "broker": record.broker_id.0,
            "epoch": record.broker_epoch,
            "next_producer_id": record.next_producer_id,
        }),
        // No salts, keys or secrets: people copy this into messages.
        metadata::MetadataRecord::StoreState(record) => {
            json!({"type": "store_state", "state": record.state})
        }
        metadata::MetadataRecord::StoreOwnership(record) => json!({
            "type": "store_ownership",
            "paused": record.is_paused,
            "generation": record.proof.map(|proof| proof.generation),
        }),
        metadata::MetadataRecord::TopicOrigin(record) => json!({
            "type": "topic_origin",
            "topic_id": record.topic_id.to_string(),
            "restored": record.origin.is_restored,
            "sources": record.origin.sources.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "end_offsets": record.origin.end_offsets,
        }),
        metadata::MetadataRecord::ClusterSecret(_) => json!({"type": "cluster_secret"}),
        metadata::MetadataRecord::UserScramCredential(record) => json!({
            "type": "user_scram_credential",
            "user": record.name,
            "mechanism": record.mechanism,
            "iterations": record.credential.iterations,
        }),
        metadata::MetadataRecord::RemoveUserScramCredential(record) => json!({
            "type": "remove_user_scram_credential",
            "user": record.name,
            "mechanism": record.mechanism,
        }),
        metadata::MetadataRecord::DelegationToken(record) => json!({
            "type": "delegation_token",
            "id": record.id,
            "owner": record.token.owner,
            "requester": record.token.requester,
            "renewers": record.token.renewers,
            "issued_ms": record.token.issued_ms,
            "max_ms": record.token.max_ms,
            "expires_ms": record.token.expires_ms,
        }),
        metadata::MetadataRecord::Schema(record) => json!({
            "type": "schema",
            "context": &*record.key.context,
            "id": record.key.id,
            "schema": &*record.schema,
        }),
        metadata::MetadataRecord::SubjectVersion(record) => json!({
            "type": "subject_version",
            "subject": record.subject,
            "version": record.version.version,
            "id": record.version.id,
            "deleted": record.version.is_deleted,
            "removed": record.is_removed,
        }),
        metadata::MetadataRecord::RegistrySetting(record) => json!({
            "type": "registry_setting",
            "scope": record.scope,
            "name": record.name,
            "value": record.value,
        }),
        metadata::MetadataRecord::SchemaContext(record) => json!({
            "type": "schema_context",
            "context": record.context,
            "last_id": record.last_id,
            "deleted": record.is_deleted,
        }),
        metadata::MetadataRecord::RemoveDelegationToken(record) => json!({
            "type": "remove_delegation_token",
            "id": record.id,
        }),
        metadata::MetadataRecord::AccessControlEntry(record) => json!({
            "type": "access_control_entry",
            "id": record.id.to_string(),
            "resource_type": record.acl.resource_type.name(),
            "pattern_type": record.acl.pattern_type.name(),
            "resource_name": record.acl.resource_name,
            "principal": record.acl.principal,
            "host": record.acl.host.as_str(),
            "operation": record.acl.operation.name(),
            "permission": record.acl.permission.name(),
        }),
        metadata::MetadataRecord::RemoveAccessControlEntry(record) => json!({
            "type": "remove_access_control_entry",
            "id": record.id.to_string(),
        }),
        metadata::MetadataRecord::ClientQuota(record) => json!({
            "type": "client_quota",
            "entity": record.entity.to_string(),
            "key": record.key.name(),
            "rate": record.rate.map(|rate| rate.0),
        }),
    }
}

fn nodes(nodes: &[NodeId]) -> Vec<i32> {
    nodes.iter().map(|node| node.0).collect()
}

/// As in DescribeConfigs, passwords are hidden, and so is a broker config that Ottla does not know.
fn shown_config<'a>(record: &metadata::ConfigRecord, value: &'a str) -> &'a str {
    let is_of_broker = record.resource_type == ottla_metadata::image::ResourceType::Broker.code();
    let is_password = ottla_config::key_store_setting(&record.name)
        .is_some_and(|(_, key)| key.kind == ottla_config::SettingType::Password);
    let is_of_link = record.resource_type == ottla_protocol::extensions::links::LINK_RESOURCE;
    let is_known = ottla_config::is_known_setting(&record.name)
        || ottla_metadata::config::is_throttled_rate(&record.name);
    if ottla_protocol::extensions::job_definition::is_job_secret(&record.name)
        || (is_of_link && ottla_protocol::extensions::links::is_secret(&record.name))
        || (is_of_broker && (is_password || !is_known))
    {
        "(hidden)"
    } else {
        value
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::Offset;

    use super::*;

    #[test]
    fn the_folder_selects_the_decoder_unless_the_flag_does() {
        assert_eq!(
            RecordDecoder::Auto.of("__consumer_offsets-7"),
            Some(RecordDecoder::Offsets)
        );
        assert_eq!(
            RecordDecoder::Auto.of("__cluster_metadata-0"),
            Some(RecordDecoder::Metadata)
        );
        assert_eq!(
            RecordDecoder::Auto.of("__transaction_state-4"),
            Some(RecordDecoder::Transactions)
        );
        assert_eq!(RecordDecoder::Auto.of("orders-0"), None);
        assert_eq!(
            RecordDecoder::Offsets.of("orders-0"),
            Some(RecordDecoder::Offsets)
        );
    }

    #[test]
    fn other_records_are_errors() {
        let record = Record {
            offset: Offset(0),
            timestamp: 0,
            key: None,
            value: Some(bytes::Bytes::from_static(b"hello")),
            headers: Vec::new(),
        };
        assert!(RecordDecoder::Metadata.decode(&record).is_err());
        assert!(RecordDecoder::Offsets.decode(&record).is_err());
    }
}
