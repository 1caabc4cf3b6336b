//! ACLs, and what brokers answer to a client that lacks a right.
//!
//! The resources that are asked for are open to the client, except for one operation at a time.

use ottla_metadata::acl::{Operation, PatternType, Permission, ResourceType};
use ottla_protocol::api::ApiKey;
use serde_json::{Value, json};

use super::consumer_groups::{self, with};
use super::{share_groups, streams_groups};
use crate::compat::differential::batches;
use crate::compat::differential::broker_pair::BrokerPair;

const CLIENT: &str = "User:ANONYMOUS";
const LITERAL: i8 = PatternType::Literal.code();
const PREFIXED: i8 = PatternType::Prefixed.code();
const DENY: i8 = Permission::Deny.code();
const ALLOW: i8 = Permission::Allow.code();

const TOPIC: i8 = ResourceType::Topic.code();
const GROUP: i8 = ResourceType::Group.code();
const CLUSTER: i8 = ResourceType::Cluster.code();
const TRANSACTIONAL_ID: i8 = ResourceType::TransactionalId.code();

const ALL: i8 = Operation::All.code();
const READ: i8 = Operation::Read.code();
const WRITE: i8 = Operation::Write.code();
const CREATE: i8 = Operation::Create.code();
const DELETE: i8 = Operation::Delete.code();
const ALTER: i8 = Operation::Alter.code();
const DESCRIBE: i8 = Operation::Describe.code();
const DESCRIBE_CONFIGS: i8 = Operation::DescribeConfigs.code();
const ALTER_CONFIGS: i8 = Operation::AlterConfigs.code();
const IDEMPOTENT_WRITE: i8 = Operation::IdempotentWrite.code();

const GUARDED: &str = "guarded";
const CLUSTER_NAME: &str = "kafka-cluster";
/// The code of filters for everything.
const ANY: i8 = 1;

fn creation(resource: (i8, &str, i8), principal: &str, operation: i8, permission: i8) -> Value {
    let (resource_type, name, pattern) = resource;
    json!({ "ResourceType": resource_type, "ResourceName": name, "ResourcePatternType": pattern,
            "Principal": principal, "Host": "*", "Operation": operation, "PermissionType": permission })
}

/// A filter for the ACLs of a resource; a name of `None` is any.
fn filter(resource: (i8, Option<&str>, i8), operation: i8, permission: i8) -> Value {
    let (resource_type, name, pattern) = resource;
    json!({ "ResourceTypeFilter": resource_type, "ResourceNameFilter": name, "PatternTypeFilter": pattern,
            "PrincipalFilter": null, "HostFilter": null, "Operation": operation, "PermissionType": permission })
}

pub(crate) fn managed(pair: &mut BrokerPair) {
    let api = ApiKey::CreateAcls;
    for creations in [
        json!([]),
        json!([
            creation((TOPIC, "acls-a", LITERAL), "User:ann", READ, ALLOW),
            creation((TOPIC, "acls-", PREFIXED), "User:ann", WRITE, DENY),
            creation((GROUP, "acls-g", LITERAL), "User:*", READ, ALLOW),
            creation((GROUP, "acls-g", LITERAL), "User:*", READ, ALLOW),
        ]),
        json!([creation((ANY, "acls-a", LITERAL), "User:ann", READ, ALLOW)]),
        json!([creation((TOPIC, "", LITERAL), "User:ann", READ, ALLOW)]),
        json!([creation((TOPIC, "acls-a", ANY), "User:ann", READ, ALLOW)]),
        json!([creation((TOPIC, "acls-a", 2), "User:ann", READ, ALLOW)]),
        json!([creation((TOPIC, "acls-a", LITERAL), "ann", READ, ALLOW)]),
        json!([creation((TOPIC, "acls-a", LITERAL), "", READ, ALLOW)]),
        json!([creation((TOPIC, "acls-a", LITERAL), "User:ann", ANY, ALLOW)]),
        json!([creation((TOPIC, "acls-a", LITERAL), "User:ann", 99, ALLOW)]),
        json!([creation((TOPIC, "acls-a", LITERAL), "User:ann", READ, ANY)]),
        json!([creation(
            (CLUSTER, "another", LITERAL),
            "User:ann",
            READ,
            ALLOW
        )]),
    ] {
        pair.request_in_all_versions(api, json!({ "Creations": creations }));
    }
    wait_for(pair, &filter((GROUP, Some("acls-g"), LITERAL), ANY, ANY), 1);
    let filters = [
        filter((TOPIC, Some("acls-a"), LITERAL), ANY, ANY),
        filter((TOPIC, Some("acls-"), PREFIXED), ANY, ANY),
        filter((TOPIC, Some("acls-a"), 2), ANY, ANY),
        filter((TOPIC, Some("acls-a"), ANY), ANY, ANY),
        filter((ANY, None, ANY), ANY, ANY),
        filter((ANY, None, ANY), READ, ALLOW),
        filter((TOPIC, Some("acls-b"), ANY), ANY, ANY),
        filter((0, None, ANY), ANY, ANY),
        filter((ANY, None, 0), ANY, ANY),
        filter((ANY, None, ANY), 0, ANY),
        filter((ANY, None, ANY), ANY, 0),
    ];
    for one in &filters {
        pair.request_in_all_versions(ApiKey::DescribeAcls, one.clone());
    }
    for one in &filters {
        pair.request_in_all_versions(ApiKey::DeleteAcls, json!({ "Filters": [one] }));
    }
    pair.request_in_all_versions(ApiKey::DeleteAcls, json!({ "Filters": [] }));
    wait_for(pair, &filter((ANY, None, ANY), ANY, ANY), 0);
}

pub(crate) fn missing_rights(pair: &mut BrokerPair) {
    pair.create_topic(GUARDED, 1, &[]);
    share_groups::wait_for_coordinators(pair, GUARDED);
    for key_type in [0, 1] {
        let body = json!({ "Key": GUARDED, "KeyType": key_type });
        pair.wait_until(ApiKey::FindCoordinator, 2, body, |response| {
            response["ErrorCode"] == 0
        });
    }
    let cluster = (CLUSTER, CLUSTER_NAME);
    for (resource, operations, requests) in [
        (
            (TOPIC, GUARDED),
            &[
                READ,
                WRITE,
                DESCRIBE,
                ALTER,
                DESCRIBE_CONFIGS,
                ALTER_CONFIGS,
                CREATE,
                DELETE,
            ][..],
            topic_requests as fn(&mut BrokerPair),
        ),
        ((GROUP, GUARDED), &[READ, DESCRIBE, DELETE], group_requests),
        (
            (TRANSACTIONAL_ID, GUARDED),
            &[WRITE, DESCRIBE],
            transaction_requests,
        ),
        (
            cluster,
            &[DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE],
            cluster_requests,
        ),
    ] {
        for operation in operations {
            deny(pair, resource, *operation);
            let mut missing = right(resource.0, *operation);
            // Who may do it in the whole cluster needs no right for the topic.
            let cluster_suffices = resource.0 == TOPIC && [CREATE, DELETE].contains(operation);
            if cluster_suffices {
                deny(pair, cluster, *operation);
                missing = format!("{missing} and {}", right(CLUSTER, *operation));
            }
            pair.missing_right = Some(missing);
            requests(pair);
            if (resource.0, *operation) == (TOPIC, DELETE) {
                let topics = json!([{ "Name": GUARDED }]);
                let body =
                    json!({ "Topics": topics, "TopicNames": [GUARDED], "TimeoutMs": 10_000 });
                pair.request(ApiKey::DeleteTopics, 5, body.clone());
                pair.request(ApiKey::DeleteTopics, 6, body);
            }
            if (resource.0, *operation) == (GROUP, DELETE) {
                pair.request(ApiKey::DeleteGroups, 2, json!({ "GroupsNames": [GUARDED] }));
            }
            pair.missing_right = None;
            allow_again(pair, resource);
            if resource.0 == GROUP {
                // Kafka forgets an empty consumer group when it rejects a classic member.
                pair.request(ApiKey::DeleteGroups, 2, json!({ "GroupsNames": [GUARDED] }));
            }
            if cluster_suffices {
                allow_again(pair, cluster);
            }
        }
    }
}

/// The last scenario, since nobody can take the ACL away again.
pub(crate) fn unalterable(pair: &mut BrokerPair) {
    deny(pair, (CLUSTER, CLUSTER_NAME), ALTER);
    pair.missing_right = Some(right(CLUSTER, ALTER));
    let acl = creation((TOPIC, "a", LITERAL), "User:ann", READ, ALLOW);
    let any = filter((ANY, None, ANY), ANY, ANY);
    let partition = json!([{ "PartitionIndex": 0, "Replicas": [1] }]);
    let credential = json!({ "Name": "ann", "Mechanism": 1 });
    for (api, body) in [
        (ApiKey::CreateAcls, json!({ "Creations": [acl] })),
        (ApiKey::DeleteAcls, json!({ "Filters": [any] })),
        (
            ApiKey::AlterPartitionReassignments,
            json!({ "TimeoutMs": 10_000, "Topics": [{ "Name": GUARDED, "Partitions": partition }] }),
        ),
        (
            ApiKey::ElectLeaders,
            json!({ "TopicPartitions": [{ "Topic": GUARDED, "Partitions": [0] }], "TimeoutMs": 10_000 }),
        ),
        (
            ApiKey::AlterUserScramCredentials,
            json!({ "Deletions": [credential], "Upsertions": [] }),
        ),
        (
            ApiKey::UpdateFeatures,
            json!({ "timeoutMs": 10_000, "FeatureUpdates": [] }),
        ),
        (ApiKey::UnregisterBroker, json!({ "BrokerId": 7 })),
        (ApiKey::UnregisterController, json!({ "ControllerId": 7 })),
        (
            ApiKey::AlterReplicaLogDirs,
            json!({ "Dirs": [{ "Path": "/", "Topics": [{ "Name": "t", "Partitions": [0] }] }] }),
        ),
    ] {
        pair.request_in_all_versions(api, body);
    }
}

/// The right's name in Kafka's tools, such as `TOPIC:READ`.
fn right(resource_type: i8, operation: i8) -> String {
    let resource_type = ResourceType::from_code(resource_type).expect("it exists");
    let operation = Operation::from_code(operation).expect("it exists");
    format!("{}:{}", resource_type.name(), operation.name())
}

/// Allows all operations on a resource, except for one.
fn deny(pair: &mut BrokerPair, (resource_type, name): (i8, &str), operation: i8) {
    let resource = (resource_type, name, LITERAL);
    let creations = json!([
        creation(resource, CLIENT, ALL, ALLOW),
        creation(resource, CLIENT, operation, DENY),
    ]);
    // Brokers apply them one after the other.
    for creation in creations.as_array().expect("a list") {
        let body = json!({ "Creations": [creation] });
        pair.request(ApiKey::CreateAcls, 3, body);
    }
    let denied = filter((resource_type, Some(name), LITERAL), operation, DENY);
    if (resource_type, operation) != (CLUSTER, DESCRIBE) {
        wait_for(pair, &denied, 1);
    } else {
        pair.wait_until(ApiKey::DescribeAcls, 3, denied, |response| {
            response["ErrorCode"] != 0
        });
    }
}

fn allow_again(pair: &mut BrokerPair, (resource_type, name): (i8, &str)) {
    let all = filter((resource_type, Some(name), LITERAL), ANY, ANY);
    pair.request(ApiKey::DeleteAcls, 3, json!({ "Filters": [all] }));
    wait_for(pair, &all, 0);
}

/// Waits until the brokers have applied the ACLs of so many resources.
fn wait_for(pair: &mut BrokerPair, filter: &Value, resources: usize) {
    pair.wait_until(ApiKey::DescribeAcls, 3, filter.clone(), |response| {
        response["ErrorCode"] == 0
            && response["Resources"].as_array().map(Vec::len) == Some(resources)
    });
}

/// Sends a request in the newest version, and in an older one.
fn request(pair: &mut BrokerPair, api: ApiKey, older: i16, body: &Value) {
    pair.request(api, api.spec().max, body.clone());
    pair.request(api, older, body.clone());
}

fn topic_requests(pair: &mut BrokerPair) {
    modern_groups(pair, ("unguarded-consumers", "unguarded-streams"), GUARDED);
    share_group(pair, "unguarded-share", GUARDED);
    let id = format!("$id:{GUARDED}");
    let named = |partitions: Value| json!([{ "Name": GUARDED, "Partitions": partitions }]);
    request(
        pair,
        ApiKey::Metadata,
        4,
        &json!({ "Topics": [{ "Name": GUARDED }], "IncludeTopicAuthorizedOperations": true }),
    );
    let by_id = json!({ "Topics": [{ "Name": null, "TopicId": id }] });
    pair.request(ApiKey::Metadata, 12, by_id);
    let records = json!([{ "Index": 0, "Records": batches::plain(&["a"]) }]);
    request(
        pair,
        ApiKey::Produce,
        9,
        &json!({ "Acks": -1, "TimeoutMs": 10_000,
                 "TopicData": [{ "Name": GUARDED, "TopicId": id, "PartitionData": records }] }),
    );
    let partition = json!([{ "Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 1 }]);
    request(
        pair,
        ApiKey::Fetch,
        12,
        &json!({ "MaxWaitMs": 0, "MinBytes": 0,
                 "Topics": [{ "Topic": GUARDED, "TopicId": id, "Partitions": partition }] }),
    );
    let latest = named(json!([{ "PartitionIndex": 0, "Timestamp": -1 }]));
    request(
        pair,
        ApiKey::ListOffsets,
        4,
        &json!({ "ReplicaId": -1, "Topics": latest }),
    );
    let epoch = json!([{ "Partition": 0, "LeaderEpoch": 9 }]);
    let topics = json!([{ "Topic": GUARDED, "Partitions": epoch }]);
    request(
        pair,
        ApiKey::OffsetForLeaderEpoch,
        3,
        &json!({ "ReplicaId": -1, "Topics": topics }),
    );
    let first = named(json!([{ "PartitionIndex": 0, "Offset": 0 }]));
    request(
        pair,
        ApiKey::DeleteRecords,
        1,
        &json!({ "Topics": first, "TimeoutMs": 10_000 }),
    );
    request(
        pair,
        ApiKey::CreatePartitions,
        1,
        &json!({ "Topics": [{ "Name": GUARDED, "Count": 2 }], "TimeoutMs": 10_000, "ValidateOnly": true }),
    );
    request(
        pair,
        ApiKey::CreateTopics,
        5,
        &json!({ "Topics": [{ "Name": GUARDED, "NumPartitions": 1, "ReplicationFactor": 1 }], "validateOnly": true }),
    );
    configs(pair, 2, GUARDED, "retention.ms");
    pair.request(
        ApiKey::DescribeTopicPartitions,
        0,
        json!({ "Topics": [{ "Name": GUARDED }] }),
    );
    pair.request(
        ApiKey::DescribeProducers,
        0,
        json!({ "Topics": [{ "Name": GUARDED, "PartitionIndexes": [0] }] }),
    );
    offsets(pair, "unguarded");
}

/// Requests for a configuration. A change is only validated.
fn configs(pair: &mut BrokerPair, resource_type: i8, name: &str, key: &str) {
    request(
        pair,
        ApiKey::DescribeConfigs,
        1,
        &json!({ "Resources": [{ "ResourceType": resource_type, "ResourceName": name, "ConfigurationKeys": [key] }] }),
    );
    let body = |config: Value| {
        json!({ "Resources": [{ "ResourceType": resource_type, "ResourceName": name, "Configs": [config] }],
                "ValidateOnly": true })
    };
    let set = json!({ "Name": key, "ConfigOperation": 0, "Value": "1000000" });
    request(pair, ApiKey::IncrementalAlterConfigs, 0, &body(set));
    let all = json!({ "Name": key, "Value": "1000000" });
    request(pair, ApiKey::AlterConfigs, 1, &body(all));
}

/// A group's requests for the offsets of the topic.
fn offsets(pair: &mut BrokerPair, group: &str) {
    let id = format!("$id:{GUARDED}");
    let committed = json!([{ "PartitionIndex": 0, "CommittedOffset": 0 }]);
    request(
        pair,
        ApiKey::OffsetCommit,
        8,
        &json!({ "GroupId": group, "GenerationIdOrMemberEpoch": -1,
                 "Topics": [{ "Name": GUARDED, "TopicId": id, "Partitions": committed }] }),
    );
    for topics in [
        json!([{ "Name": GUARDED, "PartitionIndexes": [0] }]),
        json!(null),
    ] {
        let groups = json!([{ "GroupId": group, "MemberEpoch": -1, "Topics": topics }]);
        let one = json!({ "GroupId": group, "Topics": topics });
        pair.request(ApiKey::OffsetFetch, 7, one);
        pair.request(ApiKey::OffsetFetch, 9, json!({ "Groups": groups }));
    }
    pair.request(
        ApiKey::OffsetDelete,
        0,
        json!({ "GroupId": group, "Topics": [{ "Name": GUARDED, "Partitions": [{ "PartitionIndex": 9 }] }] }),
    );
}

/// The requests of consumer and streams groups that use a topic. The groups are left without members.
fn modern_groups(pair: &mut BrokerPair, (consumers, streams): (&str, &str), topic: &str) {
    let subscription = json!({ "SubscribedTopicNames": [topic] });
    let consumer = with(&consumer_groups::enter(consumers, "a"), subscription);
    let member = streams_groups::start(streams, "a", streams_groups::reading(topic));
    for (group, heartbeat, join, describe) in [
        (
            consumers,
            ApiKey::ConsumerGroupHeartbeat,
            consumer,
            ApiKey::ConsumerGroupDescribe,
        ),
        (
            streams,
            ApiKey::StreamsGroupHeartbeat,
            member,
            ApiKey::StreamsGroupDescribe,
        ),
    ] {
        pair.request(heartbeat, 1, join);
        request(
            pair,
            describe,
            0,
            &json!({ "GroupIds": [group], "IncludeAuthorizedOperations": true }),
        );
        pair.request(heartbeat, 0, consumer_groups::stay(group, "a", -1));
    }
}

/// The requests of a share group that use a topic. The group is deleted, if that is allowed.
fn share_group(pair: &mut BrokerPair, group: &str, topic: &str) {
    share_groups::alter_offset(pair, group, topic, 9, 0);
    share_groups::describe_offsets(pair, group, topic);
    share_groups::delete_offsets(pair, group, topic);
    let join = with(
        &share_groups::enter(group, "a", topic),
        json!({ "MemberEpoch": -1 }),
    );
    pair.request(ApiKey::ShareGroupHeartbeat, 1, join);
    pair.request(
        ApiKey::ShareGroupDescribe,
        1,
        json!({ "GroupIds": [group] }),
    );
    let topics =
        json!([{ "TopicId": format!("$id:{topic}"), "Partitions": [{ "PartitionIndex": 9 }] }]);
    for (api, epoch) in [(ApiKey::ShareFetch, 0), (ApiKey::ShareAcknowledge, -1)] {
        pair.request(api, 2, json!({ "GroupId": group, "MemberId": "a", "ShareSessionEpoch": epoch, "Topics": topics }));
    }
    pair.request(ApiKey::DeleteGroups, 2, json!({ "GroupsNames": [group] }));
}

fn group_requests(pair: &mut BrokerPair) {
    offsets(pair, GUARDED);
    request(
        pair,
        ApiKey::FindCoordinator,
        3,
        &json!({ "Key": GUARDED, "CoordinatorKeys": [GUARDED], "KeyType": 0 }),
    );
    let protocols = json!([{ "Name": "range", "Metadata": "hex:00" }]);
    pair.request(
        ApiKey::JoinGroup,
        9,
        json!({ "GroupId": GUARDED, "SessionTimeoutMs": 6000, "RebalanceTimeoutMs": 6000, "MemberId": "nobody",
                "ProtocolType": "consumer", "Protocols": protocols }),
    );
    let member = json!({ "GroupId": GUARDED, "GenerationId": 1, "MemberId": "nobody" });
    request(pair, ApiKey::SyncGroup, 3, &member);
    request(pair, ApiKey::Heartbeat, 3, &member);
    pair.request(
        ApiKey::LeaveGroup,
        5,
        json!({ "GroupId": GUARDED, "Members": [{ "MemberId": "nobody" }] }),
    );
    request(
        pair,
        ApiKey::DescribeGroups,
        3,
        &json!({ "Groups": [GUARDED], "IncludeAuthorizedOperations": true }),
    );
    request(pair, ApiKey::ListGroups, 2, &json!({}));
    pair.request(
        ApiKey::TxnOffsetCommit,
        3,
        json!({ "TransactionalId": "unguarded", "GroupId": GUARDED, "ProducerId": 1, "ProducerEpoch": 0,
                "GenerationIdOrMemberEpoch": -1, "Topics": [] }),
    );
    pair.request(
        ApiKey::AddOffsetsToTxn,
        3,
        json!({ "TransactionalId": "unguarded", "GroupId": GUARDED, "ProducerId": 1, "ProducerEpoch": 0 }),
    );
    modern_groups(pair, (GUARDED, GUARDED), "not-there");
    share_group(pair, GUARDED, GUARDED);
}

fn transaction_requests(pair: &mut BrokerPair) {
    request(
        pair,
        ApiKey::FindCoordinator,
        3,
        &json!({ "Key": GUARDED, "CoordinatorKeys": [GUARDED], "KeyType": 1 }),
    );
    let producer = json!({ "TransactionalId": GUARDED, "GroupId": "unguarded", "ProducerId": 1, "ProducerEpoch": 0,
                           "Committed": true, "GenerationIdOrMemberEpoch": -1, "Topics": [],
                           "V3AndBelowTransactionalId": GUARDED, "V3AndBelowProducerId": 1, "V3AndBelowProducerEpoch": 0,
                           "V3AndBelowTopics": [{ "Name": GUARDED, "Partitions": [0] }] });
    let only = |names: &[&str]| {
        let fields = names
            .iter()
            .map(|name| ((*name).to_owned(), producer[name].clone()));
        Value::Object(fields.collect())
    };
    let common = ["TransactionalId", "ProducerId", "ProducerEpoch"];
    let with = |more: &[&str]| only(&[&common[..], more].concat());
    pair.request(ApiKey::EndTxn, 3, with(&["Committed"]));
    pair.request(ApiKey::AddOffsetsToTxn, 3, with(&["GroupId"]));
    let commit = with(&["GroupId", "GenerationIdOrMemberEpoch", "Topics"]);
    pair.request(ApiKey::TxnOffsetCommit, 3, commit);
    let add = only(&[
        "V3AndBelowTransactionalId",
        "V3AndBelowProducerId",
        "V3AndBelowProducerEpoch",
        "V3AndBelowTopics",
    ]);
    pair.request(ApiKey::AddPartitionsToTxn, 3, add);
    pair.request(
        ApiKey::DescribeTransactions,
        0,
        json!({ "TransactionalIds": [GUARDED] }),
    );
    pair.request(
        ApiKey::InitProducerId,
        4,
        json!({ "TransactionalId": GUARDED, "TransactionTimeoutMs": -5 }),
    );
}

fn cluster_requests(pair: &mut BrokerPair) {
    let state = share_groups::state_request(GUARDED, GUARDED, json!({ "Partition": -1 }));
    for api in [
        ApiKey::InitializeShareGroupState,
        ApiKey::ReadShareGroupState,
        ApiKey::WriteShareGroupState,
        ApiKey::DeleteShareGroupState,
        ApiKey::ReadShareGroupStateSummary,
    ] {
        pair.request(api, 0, state.clone());
    }
    request(
        pair,
        ApiKey::DescribeCluster,
        0,
        &json!({ "IncludeClusterAuthorizedOperations": true }),
    );
    pair.request(
        ApiKey::Metadata,
        10,
        json!({ "Topics": [], "IncludeClusterAuthorizedOperations": true }),
    );
    request(
        pair,
        ApiKey::DescribeLogDirs,
        2,
        &json!({ "Topics": [{ "Topic": GUARDED, "Partitions": [0] }] }),
    );
    configs(pair, 4, "1", "log.retention.ms");
    for (api, body) in [
        (
            ApiKey::DescribeClientQuotas,
            json!({ "Components": [], "Strict": false }),
        ),
        (
            ApiKey::AlterClientQuotas,
            json!({ "Entries": [{ "Entity": [{ "EntityType": "user", "EntityName": "ann" }], "Ops": [] }], "ValidateOnly": true }),
        ),
        (
            ApiKey::DescribeUserScramCredentials,
            json!({ "Users": null }),
        ),
        (
            ApiKey::ListPartitionReassignments,
            json!({ "TimeoutMs": 10_000, "Topics": null }),
        ),
        (
            ApiKey::DescribeQuorum,
            json!({ "Topics": [{ "TopicName": "__cluster_metadata", "Partitions": [{ "PartitionIndex": 0 }] }] }),
        ),
        (ApiKey::DescribeAcls, filter((ANY, None, ANY), ANY, ANY)),
        (ApiKey::ListConfigResources, json!({})),
        (ApiKey::ListGroups, json!({})),
    ] {
        pair.request(api, api.spec().max, body);
    }
    const COORDINATOR_LOAD_IN_PROGRESS: i16 = 14;
    let body = json!({ "TransactionalId": null, "TransactionTimeoutMs": 1 });
    pair.request_until(ApiKey::InitProducerId, 5, &body, |response| {
        response["ErrorCode"] != COORDINATOR_LOAD_IN_PROGRESS
    });
}
