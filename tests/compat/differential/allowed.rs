//! The allowed differences, each with the reason why it does not affect clients.

use ottla_protocol::api::ApiKey;
use serde_json::Value;

use crate::compat::differential::batches::CUT;

/// What is still compared of a field.
#[derive(Clone, Copy, Debug)]
pub(crate) enum AllowedRule {
    /// The field only has to exist in both.
    Exists,
    /// Both are null, or neither is.
    Presence,
    /// Both are non-negative numbers.
    NonNegative,
    /// Exactly these values, first Kafka's and then Ottla's.
    Exactly(&'static str, &'static str),
    /// Only Kafka's response has the element.
    OnlyKafka,
    /// Only Ottla's response has the element.
    OnlyOttla,
}

pub(crate) struct AllowedDifference {
    /// `None` for all APIs.
    pub(crate) api: Option<ApiKey>,
    /// The field; a `*` at the beginning stands for any prefix, one at the end for any suffix.
    pub(crate) field: &'static str,
    /// The names of elements in the path, such as that of a config; empty for all.
    pub(crate) elements: &'static [&'static str],
    /// The scenario to which the difference is limited; `None` for all.
    pub(crate) scenario: Option<&'static str>,
    pub(crate) rule: AllowedRule,
    pub(crate) why: &'static str,
}

/// The index in [`ALLOWED`] of an entry that was needed.
pub(crate) type AllowedIndex = usize;

const fn everywhere(
    field: &'static str,
    rule: AllowedRule,
    why: &'static str,
) -> AllowedDifference {
    AllowedDifference {
        api: None,
        field,
        elements: &[],
        scenario: None,
        rule,
        why,
    }
}

const fn in_api(
    api: ApiKey,
    field: &'static str,
    rule: AllowedRule,
    why: &'static str,
) -> AllowedDifference {
    AllowedDifference {
        api: Some(api),
        ..everywhere(field, rule, why)
    }
}

const fn of(names: &'static [&'static str], allowed: AllowedDifference) -> AllowedDifference {
    AllowedDifference {
        elements: names,
        ..allowed
    }
}

const fn only_in(scenario: &'static str, allowed: AllowedDifference) -> AllowedDifference {
    AllowedDifference {
        scenario: Some(scenario),
        ..allowed
    }
}

/// Features that Ottla does not use.
const FEATURES: &[&str] = &["eligible.leader.replicas.version", "kraft.version"];

// Reasons that several entries share. Each reason is a table cell in docs/internals/compatibility.md and must stand alone.
const MESSAGE: &str = "Error messages are worded differently.";
const OPTIONAL_MESSAGE: &str = "The wording differs, and Kafka returns no message for some errors.";
const METADATA_OFFSET: &str = "The value is an offset in the cluster's metadata log.";
const REPLICATION_FEATURES: &str = "These features belong to Kafka's replication protocol.";
const CLOCK: &str = "The value comes from the broker's clock.";
const LOG_APPEND_TIME: &str =
    "For a topic that uses LogAppendTime, the value comes from the broker's clock.";
const MARKER_TIME: &str = "For a transaction marker, the value comes from the broker's clock.";
const UNKNOWN_FILTER_CODE: &str = "The filter has an unknown code. Kafka cannot parse the request, and Ottla rejects it as invalid.";

#[rustfmt::skip] // one line per entry
pub(crate) static ALLOWED: &[AllowedDifference] = &[
    everywhere("*ErrorMessage", AllowedRule::Presence, MESSAGE),
    everywhere("*ClusterId", AllowedRule::Presence, "The id is generated when the cluster is created."),
    everywhere("*LeaderEpoch", AllowedRule::Exactly("0", "1"),
        "The leader epoch is the partition's Raft term, and the first election ends in term 1."),
    of(&["ottla.flush"], everywhere("*", AllowedRule::OnlyOttla, "This setting exists only in Ottla.")),
    of(&["min.insync.replicas"], everywhere("*ConfigSource", AllowedRule::Exactly("3", "5"),
        "Kafka sets a cluster-wide value (source 3) when it enables its eligible leader replicas feature. Ottla reports the default (source 5).")),
    of(&["min.insync.replicas"], in_api(ApiKey::DescribeConfigs, "*Source", AllowedRule::Exactly("3", "5"), "Kafka reports its cluster-wide value (source 3), and Ottla reports the default (source 5).")),
    of(&["min.insync.replicas"], in_api(ApiKey::DescribeConfigs, "*Synonyms[]", AllowedRule::OnlyKafka, "Kafka lists its cluster-wide value as a synonym.")),
    in_api(ApiKey::DescribeConfigs, "*Documentation", AllowedRule::Presence, "The descriptions of settings are worded differently."),
    of(&["num.io.threads"], in_api(ApiKey::DescribeConfigs, "*Configs[]", AllowedRule::OnlyKafka, "Ottla has no such thread pool.")),
    in_api(ApiKey::IncrementalAlterConfigs, "Responses[].ErrorMessage", AllowedRule::Exists, MESSAGE),
    in_api(ApiKey::IncrementalAlterConfigs, "Responses[].ErrorCode", AllowedRule::Exactly("-1", "42"),
        "The request has an unknown operation code. Kafka fails internally."),
    only_in("settings_that_only_kafka_has", in_api(ApiKey::IncrementalAlterConfigs, "Responses[].ErrorCode", AllowedRule::Exactly("0", "42"),
        "The request changes a listener setting that Ottla does not have. Ottla rejects the change instead of ignoring it.")),
    of(&["71", "72"], in_api(ApiKey::ApiVersions, "ApiKeys[]", AllowedRule::OnlyOttla, "Kafka advertises the client telemetry APIs only if a plug-in receives the metrics.")),
    in_api(ApiKey::GetTelemetrySubscriptions, "SubscriptionId", AllowedRule::Exists, "The id is a checksum of the subscription."),
    in_api(ApiKey::GetTelemetrySubscriptions, "DeltaTemporality", AllowedRule::Exactly("true", "false"), "Ottla requests cumulative values, which Prometheus expects."),
    in_api(ApiKey::StreamsGroupHeartbeat, "TopologyDescriptionRequired", AllowedRule::Exactly("false", "true"),
        "Ottla requests the description from every member that joins, because an application can change without a new topology epoch."),
    in_api(ApiKey::ApiVersions, "FinalizedFeaturesEpoch", AllowedRule::NonNegative, METADATA_OFFSET),
    of(FEATURES, in_api(ApiKey::ApiVersions, "FinalizedFeatures[]", AllowedRule::OnlyKafka,
        REPLICATION_FEATURES)),
    in_api(ApiKey::AlterPartitionReassignments, "*ErrorMessage", AllowedRule::Exists,
        "The wording differs. Kafka returns no message if there is no reassignment to cancel, and an empty message for an empty request."),
    of(&["CONTROLLER"], in_api(ApiKey::DescribeQuorum, "Nodes[].Listeners[]", AllowedRule::OnlyKafka, "Kafka's voters communicate through the controller listener.")),
    of(&["PEER"], in_api(ApiKey::DescribeQuorum, "Nodes[].Listeners[]", AllowedRule::OnlyOttla, "Ottla's voters communicate through the peer listener.")),
    in_api(ApiKey::DescribeQuorum, "*Timestamp", AllowedRule::NonNegative, CLOCK),
    in_api(ApiKey::DescribeQuorum, "*LogEndOffset", AllowedRule::NonNegative, METADATA_OFFSET),
    in_api(ApiKey::DescribeQuorum, "*HighWatermark", AllowedRule::NonNegative, METADATA_OFFSET),
    in_api(ApiKey::DescribeQuorum, "*ReplicaDirectoryId", AllowedRule::Exists, "Kafka's statically configured voters have no directory id."),
    in_api(ApiKey::RemoveRaftVoter, "ErrorCode", AllowedRule::Exactly("35", "127"),
        "The voter does not exist. Kafka rejects all voter changes when its voters are statically configured."),
    in_api(ApiKey::CreatePartitions, "Results[].ErrorMessage", AllowedRule::Exists, "The wording differs, and Kafka returns no message for an unknown topic."),
    in_api(ApiKey::Metadata, "*ErrorCode", AllowedRule::Exactly("-1", "42"),
        "The request has a topic with neither a name nor an id, which no client sends. Kafka fails internally."),
    in_api(ApiKey::CreateAcls, "*ErrorCode", AllowedRule::Exactly("-1", "42"),
        "The ACL has an unknown code, such as an unknown operation. Kafka fails internally."),
    in_api(ApiKey::CreateAcls, "*ErrorMessage", AllowedRule::Exists, "The wording differs, and Kafka returns no message when it fails internally."),
    in_api(ApiKey::DescribeAcls, "(the whole answer)", AllowedRule::Exactly("closes the connection", "an answer"),
        UNKNOWN_FILTER_CODE),
    in_api(ApiKey::DeleteAcls, "(the whole answer)", AllowedRule::Exactly("closes the connection", "an answer"), UNKNOWN_FILTER_CODE),
    only_in("clients_without_a_right", everywhere("*ErrorMessage", AllowedRule::Exists, "For denied requests, the wording differs, and Kafka sometimes returns no message.")),
    only_in("clients_without_a_right", in_api(ApiKey::DescribeUserScramCredentials, "(the whole answer)",
        AllowedRule::Exactly("never answers", "an answer"), "The client lacks the DESCRIBE permission on the cluster. Kafka fails internally.")),
    of(FEATURES, in_api(ApiKey::ApiVersions, "SupportedFeatures[]", AllowedRule::OnlyKafka,
        REPLICATION_FEATURES)),
    in_api(ApiKey::Produce, "*ErrorMessage", AllowedRule::Exists, "The wording differs, and Kafka returns a message only for errors in individual records."),
    only_in("limits_of_records", in_api(ApiKey::Produce, "*LogAppendTimeMs", AllowedRule::NonNegative, LOG_APPEND_TIME)),
    only_in("records_that_are_null", in_api(ApiKey::Produce, "(the whole answer)", AllowedRule::Exactly("never answers", "an answer"),
        "The records field is null, which no client sends. Kafka fails internally, and Ottla returns INVALID_RECORD.")),
    only_in("codecs", in_api(ApiKey::Produce, "*ErrorCode", AllowedRule::Exactly("-1", "87"),
        "The batch cannot be decompressed. Kafka has no specific error code for this.")),
    only_in("forms_of_codecs", in_api(ApiKey::Produce, "*ErrorCode", AllowedRule::Exactly("-1", "87"), "The batch uses a malformed or unsupported variant of its compression format. Kafka has no specific error code for this.")),
    only_in("offsets_that_do_not_count", in_api(ApiKey::Produce, "*ErrorCode", AllowedRule::Exactly("-1", "0"),
        "The offsets within a batch are not consecutive from 0. Both brokers renumber them, but Kafka fails internally if the batch keeps its compression codec.")),
    only_in("offsets_that_do_not_count", in_api(ApiKey::Produce, "*BaseOffset", AllowedRule::Exactly("-1", "0"), "Ottla appends a batch with non-consecutive offsets that Kafka fails on, so only Ottla returns a base offset.")),
    only_in("batches_that_are_broken", in_api(ApiKey::Produce, "*ErrorCode", AllowedRule::Exactly("-1", "76"),
        "The batch names an unknown compression codec. Kafka has no specific error code for this.")),
    only_in("counts_that_are_negative", everywhere("(the whole answer)", AllowedRule::Exactly("an answer", "closes the connection"),
        "A nullable field has a negative length other than -1, which no client sends. Kafka treats the field as null, and Ottla treats the request as corrupt.")),
    only_in("readers_that_do_not_exist", everywhere("*ErrorCode", AllowedRule::Exactly("-1", "42"),
        "The request has an unknown isolation level. Both brokers reject the whole request, but Kafka fails internally.")),
    only_in("topic_partitions_of_odd_names", in_api(ApiKey::DescribeTopicPartitions, "Topics[].ErrorCode", AllowedRule::Exactly("-1", "17"),
        "The request has a topic without a name. Kafka fails internally if the request has no cursor, and otherwise returns the same error as Ottla.")),
    only_in("topic_partitions_of_odd_names", in_api(ApiKey::DescribeTopicPartitions, "Topics[].TopicAuthorizedOperations",
        AllowedRule::Exactly("-2147483648", "3576"), "The request has a topic without a name. Kafka fails internally and leaves the field unset.")),
    only_in("topics_that_a_question_creates", in_api(ApiKey::Metadata, "Topics[].ErrorCode", AllowedRule::Exactly("3", "0"),
        "For an auto-created topic, Kafka first returns an error and the client retries. Ottla responds once the topic exists.")),
    only_in("topics_that_a_question_creates", in_api(ApiKey::Metadata, "Topics[].Partitions[]", AllowedRule::OnlyOttla, "Ottla's first response already lists the partitions of an auto-created topic.")),
    only_in("topics_that_a_question_creates", in_api(ApiKey::Metadata, "Topics[].TopicId", AllowedRule::Exists, "Ottla's first response already contains the id of an auto-created topic.")),
    of(&[CUT], in_api(ApiKey::Fetch, "*Records[]", AllowedRule::OnlyKafka,
        "Kafka truncates the last batch at the size limit, and clients ignore the partial batch. Ottla returns only whole batches.")),
    in_api(ApiKey::Fetch, "*MaxTimestamp", AllowedRule::NonNegative, LOG_APPEND_TIME),
    in_api(ApiKey::Fetch, "SessionId", AllowedRule::NonNegative, "The id is generated when the fetch session starts."),
    in_api(ApiKey::InitProducerId, "ProducerId", AllowedRule::NonNegative, "Each broker allocates its own producer ids."),
    everywhere("*CoordinatorEpoch", AllowedRule::Exactly("0", "1"), "The coordinator epoch is a leader epoch, which starts at 1 in Ottla."),
    in_api(ApiKey::DescribeProducers, "*ErrorMessage", AllowedRule::Exists, "The wording differs, and Kafka returns no message for an unknown partition."),
    in_api(ApiKey::DescribeProducers, "*LastTimestamp", AllowedRule::NonNegative, MARKER_TIME),
    in_api(ApiKey::DescribeTransactions, "*TransactionStartTimeMs", AllowedRule::NonNegative, CLOCK),
    in_api(ApiKey::Fetch, "*BaseTimestamp", AllowedRule::NonNegative, MARKER_TIME),
    only_in("transactions_with_an_epoch_each", in_api(ApiKey::AddPartitionsToTxn, "(the whole answer)", AllowedRule::Exactly("never answers", "an answer"),
        "The request contains no transactions, which no broker sends.")),
    only_in("consumers_that_join_twice", in_api(ApiKey::ConsumerGroupHeartbeat, "ErrorCode", AllowedRule::Exactly("111", "0"),
        "A static member repeats its join request, for example after a lost response. Kafka treats it as a different member, which is fatal for a Java client.")),
    only_in("consumers_that_join_twice", in_api(ApiKey::ConsumerGroupHeartbeat, "*", AllowedRule::Exists, "When a static member repeats its join request, Ottla accepts it and Kafka does not, so the other fields differ too.")),
    only_in("consumers_that_join_twice", in_api(ApiKey::ConsumerGroupHeartbeat, "Assignment", AllowedRule::OnlyKafka, "When a static member repeats its join request, Kafka's error response has a null assignment, and Ottla returns an assignment.")),
    only_in("streams_get_internal_topics", in_api(ApiKey::StreamsGroupHeartbeat, "*StatusDetail", AllowedRule::Presence,
        "The wording differs, and Kafka lists missing internal topics in no particular order.")),
    only_in("streams_with_a_standby", in_api(ApiKey::StreamsGroupDescribe, "*StateChangelogTopics[].Partitions", AllowedRule::Exactly("0", "1"),
        "Kafka reports the partition counts of internal topics only after the group's second heartbeat.")),
    in_api(ApiKey::ShareGroupHeartbeat, "ErrorMessage", AllowedRule::Exists, OPTIONAL_MESSAGE),
    in_api(ApiKey::ShareFetch, "*ErrorMessage", AllowedRule::Exists, OPTIONAL_MESSAGE),
    in_api(ApiKey::ShareAcknowledge, "*ErrorMessage", AllowedRule::Exists, OPTIONAL_MESSAGE),
    only_in("share_records_are_delivered", in_api(ApiKey::DescribeShareGroupOffsets, "*StartOffset", AllowedRule::NonNegative,
        "Kafka stores a new start offset only with the next acknowledgement. The lag is the same.")),
    only_in("share_acknowledgements_are_refused", in_api(ApiKey::DescribeShareGroupOffsets, "*StartOffset", AllowedRule::Exactly("3", "4"), "After an acknowledgement fails, Kafka's stored start offset is behind until the next acknowledgement. The lag is the same.")),
    only_in("share_dead_letters", in_api(ApiKey::DescribeShareGroupOffsets, "*StartOffset", AllowedRule::Exactly("1", "2"), "After a dead letter is written, Kafka's stored start offset is behind until the next acknowledgement. The lag is the same.")),
    only_in("share_locks_are_renewed_and_end", in_api(ApiKey::DescribeShareGroupOffsets, "*StartOffset", AllowedRule::Exactly("0", "4"), "After locks are renewed and end, Kafka's stored start offset is behind until the next acknowledgement. The lag is the same.")),
    only_in("share_members_come_and_go", in_api(ApiKey::ShareGroupHeartbeat, "HeartbeatIntervalMs", AllowedRule::Exactly("5000", "200"),
        "Ottla asks the first member of a new group to send its next heartbeat sooner, so that it receives its partitions quickly.")),
    only_in("clients_without_a_right", in_api(ApiKey::AlterShareGroupOffsets, "*TopicId", AllowedRule::Exists, "Ottla does not reveal the id of a topic that the client has no permission to read.")),
    only_in("clients_without_a_right", in_api(ApiKey::ShareGroupDescribe, "*Epoch", AllowedRule::Exactly("1", "2"),
        "Ottla increases the group epoch when the group's offsets are set, which fences the leaders of its partitions.")),
    only_in("share_state", in_api(ApiKey::ReadShareGroupStateSummary, "*LeaderEpoch", AllowedRule::Exactly("0", "3"),
        "After the state is initialized again, Ottla still stores the epoch that fences earlier leaders. Kafka keeps it only in memory.")),
    only_in("share_settings", in_api(ApiKey::IncrementalAlterConfigs, "Responses[].ErrorCode", AllowedRule::Exactly("0", "40"),
        "The dead-letter topic name is not a valid topic name. Ottla rejects it immediately.")),
    of(&["ottla-cause", "ottla-reason", "ottla-source"], in_api(ApiKey::Fetch, "*Headers[]", AllowedRule::OnlyOttla, "Ottla adds headers that describe why and where the record failed.")),
    in_api(ApiKey::DescribeLogDirs, "*PartitionSize", AllowedRule::NonNegative, "An Ottla log contains Raft entries in addition to the records."),
    in_api(ApiKey::DescribeLogDirs, "Results[].UsableBytes", AllowedRule::NonNegative, "The free space is measured at different moments."),
];

/// The context in which two responses are compared.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ComparisonContext {
    /// `None` for a frame that is not a request.
    pub(crate) api: Option<ApiKey>,
    pub(crate) scenario: &'static str,
}

/// The entry that allows these values of a field to differ.
pub(crate) fn find(
    exchange: ComparisonContext,
    pattern: &str,
    path: &str,
    values: (Option<&Value>, Option<&Value>),
) -> Option<AllowedIndex> {
    ALLOWED.iter().position(|entry| {
        (entry.api.is_none() || entry.api == exchange.api)
            && entry.scenario.is_none_or(|only| only == exchange.scenario)
            && matches(entry.field, pattern)
            && (entry.elements.is_empty()
                || entry.elements.iter().any(|name| path_contains(path, name)))
            && is_allowed(entry.rule, values)
    })
}

fn matches(field: &str, pattern: &str) -> bool {
    match (field.strip_prefix('*'), field.strip_suffix('*')) {
        (Some(end), _) => pattern.ends_with(end),
        (_, Some(beginning)) => pattern.starts_with(beginning),
        _ => field == pattern,
    }
}

fn path_contains(path: &str, name: &str) -> bool {
    path.contains(&format!("[{name}]"))
}

fn is_allowed(rule: AllowedRule, values: (Option<&Value>, Option<&Value>)) -> bool {
    let (kafka, ottla) = match values {
        (Some(kafka), Some(ottla)) => (kafka, ottla),
        (Some(_), None) => return matches!(rule, AllowedRule::OnlyKafka),
        _ => return matches!(rule, AllowedRule::OnlyOttla),
    };
    let is_non_negative = |value: &Value| value.as_i64().is_some_and(|number| number >= 0);
    match rule {
        AllowedRule::Exists => true,
        AllowedRule::Presence => kafka.is_null() == ottla.is_null(),
        AllowedRule::NonNegative => is_non_negative(kafka) && is_non_negative(ottla),
        AllowedRule::Exactly(one, other) => {
            let text = |value: &Value| {
                value
                    .as_str()
                    .map_or_else(|| value.to_string(), str::to_owned)
            };
            [text(kafka), text(ottla)] == [one, other]
        }
        AllowedRule::OnlyKafka | AllowedRule::OnlyOttla => false,
    }
}
