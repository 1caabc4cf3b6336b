//! The keys of the configurations of jobs, which are groups.

use ottla_protocol::extensions::function_state::{
    FUNCTION_STATE_RETENTION, FUNCTION_STATEFUL, KEY_RULE, REBUILDING,
};
use ottla_protocol::extensions::job_definition::{
    CAPTURE_CATALOG, CAPTURE_FROM, CAPTURE_HISTORY, CAPTURE_HOLD, CAPTURE_INTERVAL,
    CAPTURE_PARTITION_BY, CAPTURE_RETENTION, CAPTURE_TOPIC, CAPTURE_VALUE_FORMAT, CAPTURE_WRITERS,
    DEFAULT_FORMAT, FLUSH, FUNCTION_ENV, FUNCTION_JQ, FUNCTION_KEY_FORMAT, FUNCTION_KEY_IMMUTABLE,
    FUNCTION_KEY_MESSAGE, FUNCTION_PARTITIONER, FUNCTION_TO, FUNCTION_TOMBSTONES, FUNCTION_TOPIC,
    FUNCTION_VALUE_FORMAT, FUNCTION_VALUE_MESSAGE, FUNCTION_WASM, PLACEMENT, PUSH_CLIENT_ID,
    PUSH_CLIENT_SECRET, PUSH_CONCURRENCY, PUSH_FILTER, PUSH_HEADERS, PUSH_OAUTH_PARAMETERS,
    PUSH_PREVIOUS_SECRET, PUSH_SCOPE, PUSH_SECRET, PUSH_TIMEOUT, PUSH_TOKEN_URL, PUSH_TOPIC,
    PUSH_URL, PUSH_VALUE_FORMAT, PartFormat, REDRIVE_TOPIC, RESTART, TARGET_SCHEMAS,
    TimePartitioning,
};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::{MISSED, PAUSED, REPEATS_ACCEPTED, SKIP};

use super::group_table::{GroupKey, GroupValueRule};
use super::{ConfigType, JOB_PRINCIPAL};
use crate::image::Configs;

/// The configs of a job's group that only brokers set.
pub const BROKER_JOB_CONFIGS: [&str; 3] = [JOB_PRINCIPAL, DEFAULT_FORMAT, TARGET_SCHEMAS];

/// The defaults of a push subscription that differ from those of other share groups.
const PUSH_DEFAULTS: [(&str, &str); 4] = [
    ("errors.deadletterqueue.copy.record.enable", "true"),
    ("ottla.share.backoff.ms", "1000"),
    ("share.auto.offset.reset", "earliest"),
    ("share.isolation.level", "read_committed"),
];

const FORMAT: GroupValueRule = GroupValueRule::OneOf(&PartFormat::NAMES);

/// Ordered by name.
#[rustfmt::skip]
pub(super) const JOB_KEYS: &[GroupKey] = &[
    key((CAPTURE_CATALOG, ConfigType::Boolean, "false", GroupValueRule::ByType), "Whether the table is in the REST catalog \
        that the broker setting ottla.capture.catalog.uri names. It cannot be changed."),
    key((CAPTURE_FROM, ConfigType::String, "earliest", GroupValueRule::ByType), "Where a new table starts: earliest, latest, \
        or a time in milliseconds since 1970."),
    key((CAPTURE_HISTORY, ConfigType::Long, "86400000", GroupValueRule::Within(1000, 1 << 45)), "How long a snapshot of the \
        table can still be read after the next one has replaced it. It must be longer than the longest query."),
    key((CAPTURE_HOLD, ConfigType::Long, "604800000", GroupValueRule::Within(0, 1 << 45)), "How long retention and compaction \
        wait for the capture. If it is not set, the broker setting ottla.job.hold.ms applies."),
    key((CAPTURE_INTERVAL, ConfigType::Long, "300000", GroupValueRule::Within(10, 86_400_000)), "How often new records are \
        committed to the table. The longest interval is one day."),
    key((CAPTURE_PARTITION_BY, ConfigType::String, "day", GroupValueRule::OneOf(&TimePartitioning::NAMES)), "How a new table \
        is partitioned by the timestamps of the records: day, hour or none. It cannot be changed."),
    key((CAPTURE_RETENTION, ConfigType::Long, "-1", GroupValueRule::Within(-1, 1 << 45)), "A data file is deleted from the \
        table when the timestamps of all its rows are older than this. The value -1 keeps all rows."),
    text(CAPTURE_TOPIC, "The topic whose records become the rows of a table. It cannot be changed."),
    key((CAPTURE_VALUE_FORMAT, ConfigType::String, "", FORMAT), "With schema, each field of the values becomes a column. With \
        text, json or bytes, the value is one column. The default is schema if the topic had a subject when the job was \
        created. Otherwise, values that name a schema are decoded with it, and all others are text."),
    key((CAPTURE_WRITERS, ConfigType::Int, "1", GroupValueRule::Within(1, 64)), "The number of writers among which the \
        topic's partitions are divided, from 1 to 64."),
    text(FUNCTION_ENV, "The environment variables of the function, as a JSON object. Anyone who can describe the group's \
        configs can read them."),
    text(FUNCTION_JQ, "The jq program of the function, of at most 32,000 bytes."),
    key((FUNCTION_KEY_FORMAT, ConfigType::String, "text", FORMAT), "How a jq program sees keys: json, text, bytes (in \
        base64) or schema."),
    key((FUNCTION_KEY_IMMUTABLE, ConfigType::Boolean, "false", GroupValueRule::ByType), "Whether the fields from which a jq \
        program takes the key never change for a key of the source. Otherwise, such a program cannot read a compacted topic and \
        write to one with a key index."),
    text(FUNCTION_KEY_MESSAGE, "The message type of keys in a target with a Protobuf schema. The default is the type that \
        the key has in the source, or else the first message of the schema."),
    key((FUNCTION_PARTITIONER, ConfigType::String, "source", GroupValueRule::OneOf(&["source", "murmur2"])), "How results \
        with a key are placed. With source, an unchanged key keeps its partition if the topics have the same number of \
        partitions. With murmur2, every key is placed as the Java client would place it."),
    key((FUNCTION_STATE_RETENTION, ConfigType::Long, "-1", GroupValueRule::Within(-1, 1 << 45)), "How long a stateful function \
        keeps the state of a key after its last change, at least. It sets the retention of the target. The value -1 keeps all."),
    key((FUNCTION_STATEFUL, ConfigType::Boolean, "false", GroupValueRule::ByType), "Whether the jq program sees the newest \
        result for the key of each record, as .previous. It cannot be changed."),
    key((FUNCTION_TO, ConfigType::List, "", GroupValueRule::ByType), "The topics that the function can write to. A result \
        that names no topic goes to the first one."),
    key((FUNCTION_TOMBSTONES, ConfigType::String, "forward", GroupValueRule::OneOf(&["forward", "run"])), "What happens to \
        a record with a null value. With forward, it passes through the steps of a jq program that do not use the value, and \
        deletes the resulting key in the targets. With run, the whole program receives it like any other record."),
    text(FUNCTION_TOPIC, "The topic that the function reads. It cannot be changed."),
    key((FUNCTION_VALUE_FORMAT, ConfigType::String, "", FORMAT), "How a jq program sees values: json, text, bytes (in \
        base64) or schema. The default is schema if the topic had a subject when the job was created, and otherwise json."),
    text(FUNCTION_VALUE_MESSAGE, "The message type of values in a target with a Protobuf schema. The default is the type \
        that the value has in the source, or else the first message of the schema."),
    text(FUNCTION_WASM, "The SHA-256 hash of the function's WebAssembly module."),
    text(FLUSH, "Any change of this config makes a capture commit at once. ottla capture flush sets it."),
    key((KEY_RULE, ConfigType::List, "", GroupValueRule::ByType), "What a stateful function has learned about the keys of its \
        source: the partitioners that do not fit them, and the ID of their schema. The brokers set it."),
    key((MISSED, ConfigType::List, "", GroupValueRule::ByType), "Where retention and compaction have stopped waiting for the \
        job, as a list of PARTITION:OFFSET:CAUSE. The brokers set it, and the job stops until ottla job skip removes it."),
    key((PAUSED, ConfigType::Boolean, "false", GroupValueRule::ByType), "Whether the job that uses this group is paused. \
        Its records keep waiting meanwhile."),
    key((PLACEMENT, ConfigType::List, "", GroupValueRule::ByType), "For each target of the job, TOPIC:COUNT, where COUNT is \
        the number of partitions modulo which keys keep their partitions, or 0 for murmur2. The controller sets it when a \
        topic of the job grows, so that no key moves."),
    key((REBUILDING, ConfigType::Boolean, "false", GroupValueRule::ByType), "Whether the target of a stateful function is being \
        emptied. ottla function rebuild sets it."),
    text(REDRIVE_TOPIC, "The topic from which a function or a push subscription reads its redriven dead letters. The first \
        redrive sets it."),
    key((REPEATS_ACCEPTED, ConfigType::Long, "0", GroupValueRule::ByType), "The job does not wait for a decision about the \
        results that it has written up to this time. ottla job resume --accept-repeats sets it."),
    text(RESTART, "When and where a capture was told to continue, as TIME:START. ottla job resume --from sets it."),
    key((SKIP, ConfigType::List, "", GroupValueRule::PartitionOffsets), "The records that the job drops if they fail or \
        their target rejects them, as a list of partition:offset pairs."),
    key((PUSH_CONCURRENCY, ConfigType::Int, "16", GroupValueRule::Within(1, 256)), "The maximum number of requests that \
        each broker sends to the endpoint at the same time, from 1 to 256."),
    text(PUSH_FILTER, "Only the records for which this expression is true are sent. It is written as for ottla consume \
        --filter."),
    secret(PUSH_HEADERS, "Additional headers for each request, with one Name: value on each line. They are removed when \
        the URL changes."),
    text(PUSH_CLIENT_ID, "The client ID with which the brokers request OAuth access tokens."),
    secret(PUSH_CLIENT_SECRET, "The secret of that client. It is removed when the URL of the endpoint or of the token \
        endpoint changes."),
    text(PUSH_OAUTH_PARAMETERS, "Further parameters of the request for a token, such as audience=NAME or resource=URL, \
        separated by &."),
    text(PUSH_SCOPE, "The scope of the access tokens."),
    text(PUSH_TOKEN_URL, "The OAuth token endpoint. Each request then has an access token from the client credentials \
        grant. The broker setting ottla.push.allowed.urls must allow the URL."),
    secret(PUSH_PREVIOUS_SECRET, "The secret that ottla.push.secret has replaced. Requests have a second signature until \
        you remove this config."),
    secret(PUSH_SECRET, "The secret that signs the requests: whsec_ followed by 24 to 64 bytes in base64."),
    key((PUSH_TIMEOUT, ConfigType::Long, "15000", GroupValueRule::Within(100, 600_000)), "How long the endpoint has to \
        respond to a request, from 100 ms to 10 minutes."),
    text(PUSH_TOPIC, "The topic whose records are pushed. It cannot be changed."),
    text(PUSH_URL, "The URL of the endpoint. The broker setting ottla.push.allowed.urls must allow it."),
    key((PUSH_VALUE_FORMAT, ConfigType::String, "", FORMAT), "The format of the values: json, text, bytes or schema. It \
        sets the Content-Type header, and with schema, values are converted to JSON. The default is schema if the topic had \
        a subject when the job was created, and otherwise json."),
];

const fn key(
    (name, kind, default, rule): (&'static str, ConfigType, &'static str, GroupValueRule),
    documentation: &'static str,
) -> GroupKey {
    GroupKey {
        name,
        kind,
        setting: None,
        default,
        min: None,
        max: None,
        rule,
        is_internal: true,
        documentation,
    }
}

const fn text(name: &'static str, documentation: &'static str) -> GroupKey {
    key(
        (name, ConfigType::String, "", GroupValueRule::ByType),
        documentation,
    )
}

const fn secret(name: &'static str, documentation: &'static str) -> GroupKey {
    key(
        (name, ConfigType::String, "", GroupValueRule::ByType),
        documentation,
    )
}

/// The default of a key, if these are the configs of a push subscription and it has its own.
pub(super) fn push_default(configs: &Configs, name: &str) -> Option<&'static str> {
    let found = PUSH_DEFAULTS.iter().find(|it| it.0 == name);
    found
        .filter(|_| JobKind::of_group(configs) == Some(JobKind::Push))
        .map(|it| it.1)
}
