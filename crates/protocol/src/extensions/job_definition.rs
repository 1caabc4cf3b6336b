//! Functions, push subscriptions and captures. Each is defined by the configs of its group, `ottla.job.NAME`.

use std::collections::BTreeMap;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::capture_definition::parse_capture;
pub use super::capture_definition::{
    CaptureDefinition, CaptureStart, TimePartitioning, capture_writers,
};
use super::function_state::{FUNCTION_STATEFUL, KEY_RULE, REBUILDING, check_state, state_target};
use super::jobs::{FORWARD_PREFIX, MISSED, PAUSED, REPEATS_ACCEPTED, SKIP};

pub(super) type Configs = BTreeMap<String, String>;

pub const FUNCTION_PREFIX: &str = "ottla.function.";
pub const FUNCTION_TOPIC: &str = "ottla.function.topic";
pub const FUNCTION_TO: &str = "ottla.function.to";
pub const FUNCTION_JQ: &str = "ottla.function.jq";
pub const FUNCTION_WASM: &str = "ottla.function.wasm";
pub const FUNCTION_ENV: &str = "ottla.function.env";
pub const FUNCTION_KEY_FORMAT: &str = "ottla.function.key.format";
pub const FUNCTION_VALUE_FORMAT: &str = "ottla.function.value.format";
pub const FUNCTION_KEY_MESSAGE: &str = "ottla.function.key.message";
pub const FUNCTION_VALUE_MESSAGE: &str = "ottla.function.value.message";
pub const FUNCTION_TOMBSTONES: &str = "ottla.function.tombstones";
pub const FUNCTION_KEY_IMMUTABLE: &str = "ottla.function.key.immutable";
pub const FUNCTION_PARTITIONER: &str = "ottla.function.partitioner";

pub const PUSH_PREFIX: &str = "ottla.push.";
pub const PUSH_TOPIC: &str = "ottla.push.topic";
pub const PUSH_URL: &str = "ottla.push.url";
pub const PUSH_CONCURRENCY: &str = "ottla.push.concurrency";
pub const PUSH_TIMEOUT: &str = "ottla.push.timeout.ms";
pub const PUSH_VALUE_FORMAT: &str = "ottla.push.value.format";
pub const PUSH_SECRET: &str = "ottla.push.secret";
pub const PUSH_PREVIOUS_SECRET: &str = "ottla.push.previous.secret";
/// A read-only config with a hash of the signing secret, by which a link can tell whether both clusters have the same one.
pub const PUSH_SECRET_FINGERPRINT: &str = "ottla.job.secret.fingerprint";
pub const PUSH_HEADERS: &str = "ottla.push.headers";
pub const PUSH_FILTER: &str = "ottla.push.filter";
pub const PUSH_OAUTH_PREFIX: &str = "ottla.push.oauth.";
pub const PUSH_TOKEN_URL: &str = "ottla.push.oauth.token.url";
pub const PUSH_CLIENT_ID: &str = "ottla.push.oauth.client.id";
pub const PUSH_CLIENT_SECRET: &str = "ottla.push.oauth.client.secret";
pub const PUSH_SCOPE: &str = "ottla.push.oauth.scope";
pub const PUSH_OAUTH_PARAMETERS: &str = "ottla.push.oauth.parameters";

pub const CAPTURE_PREFIX: &str = "ottla.capture.";
pub const CAPTURE_TOPIC: &str = "ottla.capture.topic";
pub const CAPTURE_FROM: &str = "ottla.capture.from";
pub const CAPTURE_INTERVAL: &str = "ottla.capture.interval.ms";
pub const CAPTURE_VALUE_FORMAT: &str = "ottla.capture.value.format";
pub const CAPTURE_PARTITION_BY: &str = "ottla.capture.partition.by";
pub const CAPTURE_WRITERS: &str = "ottla.capture.writers";
pub const CAPTURE_HOLD: &str = "ottla.capture.hold.ms";
pub const CAPTURE_CATALOG: &str = "ottla.capture.catalog";
pub const CAPTURE_HISTORY: &str = "ottla.capture.history.ms";
pub const CAPTURE_RETENTION: &str = "ottla.capture.retention.ms";
/// A read-only config with the columns for `ottla capture view`. It is described only if it is asked for by name.
pub const TABLE_VIEW: &str = "ottla.job.view";
/// Any change of it makes a capture commit at once.
pub const FLUSH: &str = "ottla.job.flush";
/// `TIME:START` makes a capture continue at `START`, once. `TIME` must be later than that of the last restart.
pub const RESTART: &str = "ottla.job.restart";
/// A list of `TARGET:BASE`, with which the controller keeps a job from moving keys when its topics grow.
pub const PLACEMENT: &str = "ottla.job.placement";
/// A second source of a function or a push subscription, to which a redrive writes the job's dead letters.
pub const REDRIVE_TOPIC: &str = "ottla.job.redrive.topic";
pub const REDRIVE_SUFFIX: &str = ".redrive";

/// Functions and push subscriptions name their dead-letter topic as a share group does.
pub const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";

/// Only brokers set this config. It has the format of values for a job that names none.
pub const DEFAULT_FORMAT: &str = "ottla.job.default.format";
/// Only brokers set this config. It is a list of `TOPIC-key:ID` and `TOPIC-value:ID`, the schemas of a function's results.
/// For a capture, it has the schema of the source, from which the table gets its first columns.
pub const TARGET_SCHEMAS: &str = "ottla.job.schemas";
/// A read-only config with the recent output of a function's worker. It is described only if it is asked for by name.
pub const WORKER_LOG: &str = "ottla.job.log";

/// The compacted topic that stores WebAssembly modules. The key of each piece is `SHA256/NUMBER`.
pub const MODULES_TOPIC: &str = "_ottla_modules";
pub const MODULE_BYTES_MAX: usize = 16 << 20;
/// Java's clients cannot send or receive a config of 32 KiB.
pub const TEXT_BYTES_MAX: usize = 32_000;
const NAME_CHARACTERS_MAX: usize = 200;
const TARGETS_MAX: usize = 100;

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum JobDefinition {
    Function(FunctionDefinition),
    Push(PushDefinition),
    Capture(CaptureDefinition),
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct FunctionDefinition {
    /// The first is the default.
    pub targets: Vec<String>,
    pub program: FunctionProgram,
    /// For a module, it also has the variables that name the source and the targets.
    pub env: BTreeMap<String, String>,
    pub key_format: PartFormat,
    pub value_format: PartFormat,
    /// The Protobuf message types of the results, if the user has named them.
    pub key_message: Option<String>,
    pub value_message: Option<String>,
    /// Otherwise, a tombstone deletes the results of its key in the targets.
    pub runs_on_tombstones: bool,
    /// The program sees the newest result of each record's key, which the only target keeps.
    pub is_stateful: bool,
    /// The IDs by `TOPIC-key` and `TOPIC-value`.
    pub target_schemas: BTreeMap<String, i32>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum FunctionProgram {
    Jq(String),
    /// The SHA-256 hash of the module, in hexadecimal.
    Wasm(String),
}

/// It leaves out the secrets, so that it can be printed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PushDefinition {
    pub url: String,
    pub concurrency: usize,
    pub timeout_ms: u64,
    pub value_format: PartFormat,
    /// The format is JSON because the user has chosen it, and not by default.
    pub requires_json: bool,
    /// An expression as `ottla consume --filter` takes it.
    pub filter: Option<String>,
    pub oauth: Option<OAuthClient>,
}

/// How a push subscription gets its access tokens.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct OAuthClient {
    pub token_url: String,
    pub client_id: String,
    pub scope: Option<String>,
    pub parameters: Option<String>,
}

/// How a job reads a key or a value.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum PartFormat {
    Json,
    Text,
    Bytes,
    Schema,
}

impl PartFormat {
    pub const NAMES: [&str; 4] = ["json", "text", "bytes", "schema"];

    pub fn name(self) -> &'static str {
        Self::NAMES[self as usize]
    }
}

impl FromStr for PartFormat {
    type Err = String;

    fn from_str(text: &str) -> Result<PartFormat, String> {
        let all = [Self::Json, Self::Text, Self::Bytes, Self::Schema];
        let found = all
            .into_iter()
            .find(|it| it.name().eq_ignore_ascii_case(text.trim()));
        found.ok_or_else(|| "the format must be json, text, bytes or schema".to_owned())
    }
}

impl FunctionDefinition {
    /// A stateful function never encodes a key, because another version of the schema would make it another key.
    #[must_use]
    pub fn without_unused_schemas(mut self) -> FunctionDefinition {
        self.target_schemas
            .retain(|subject, _| !self.is_stateful || subject.ends_with("-value"));
        self
    }
}

impl JobDefinition {
    /// Returns `None` for the configs of any other group.
    ///
    /// # Errors
    /// A config is missing or invalid, or does not fit the others.
    pub fn parse(configs: &Configs) -> Result<Option<JobDefinition>, String> {
        let first = |prefix| configs.keys().find(|it| it.starts_with(prefix));
        match [FUNCTION_PREFIX, PUSH_PREFIX, CAPTURE_PREFIX].map(first) {
            [None, None, None] => Ok(None),
            [Some(_), None, None] => parse_function(configs).map(|it| Some(Self::Function(it))),
            [None, Some(_), None] => parse_push(configs).map(|it| Some(Self::Push(it))),
            [None, None, Some(_)] => parse_capture(configs).map(|it| Some(Self::Capture(it))),
            [Some(one), Some(other), _]
            | [Some(one), _, Some(other)]
            | [_, Some(one), Some(other)] => Err(format!(
                "{one} cannot be combined with {other}: create a second job"
            )),
        }
    }
}

/// The IDs of the schemas that the controller has chosen for a job, by subject.
pub fn chosen_schemas(configs: &Configs) -> BTreeMap<String, i32> {
    let schemas = items(text(configs, TARGET_SCHEMAS).unwrap_or_default()).filter_map(|it| {
        let (subject, id) = it.split_once(':')?;
        Some((subject.to_owned(), id.parse().ok()?))
    });
    schemas.collect()
}

fn parse_function(configs: &Configs) -> Result<FunctionDefinition, String> {
    required(configs, FUNCTION_TOPIC)?;
    let targets = Vec::from_iter(items(required(configs, FUNCTION_TO)?).map(str::to_owned));
    if !(1..=TARGETS_MAX).contains(&targets.len()) {
        return Err(format!(
            "{FUNCTION_TO} must name from 1 to {TARGETS_MAX} topics"
        ));
    }
    if let Some(dead) =
        dead_letter_topic(configs).filter(|it| targets.iter().any(|target| target == it))
    {
        return Err(format!(
            "{dead} cannot be both a target and the dead-letter topic"
        ));
    }
    let program = match (text(configs, FUNCTION_JQ), text(configs, FUNCTION_WASM)) {
        // Trimming it would change the line numbers in its errors.
        (Some(_), None) => FunctionProgram::Jq(configs[FUNCTION_JQ].clone()),
        (None, Some(hash)) if is_module_hash(hash) => FunctionProgram::Wasm(hash.to_owned()),
        (None, Some(_)) => {
            return Err(format!(
                "{FUNCTION_WASM} must be a SHA-256 hash, as `ottla function module upload` prints it"
            ));
        }
        _ => {
            return Err(format!(
                "a function needs either {FUNCTION_JQ} or {FUNCTION_WASM}"
            ));
        }
    };
    let formats = [
        FUNCTION_KEY_FORMAT,
        FUNCTION_VALUE_FORMAT,
        FUNCTION_KEY_MESSAGE,
        FUNCTION_VALUE_MESSAGE,
    ];
    if let (FunctionProgram::Wasm(_), Some(unused)) = (
        &program,
        formats.iter().find(|it| configs.contains_key(**it)),
    ) {
        return Err(format!(
            "{unused} has no effect on a WebAssembly module, which reads and writes bytes"
        ));
    }
    let env = text(configs, FUNCTION_ENV)
        .map(serde_json::from_str)
        .transpose();
    let env =
        env.map_err(|_| format!("{FUNCTION_ENV} must be a JSON object whose values are strings"))?;
    let mut env: BTreeMap<String, String> = env.unwrap_or_default();
    if matches!(program, FunctionProgram::Wasm(_)) {
        // Modules that are written for Redpanda find their topics in these variables.
        let source = required(configs, FUNCTION_TOPIC)?;
        env.entry("REDPANDA_INPUT_TOPIC".to_owned())
            .or_insert_with(|| source.to_owned());
        for (index, target) in targets.iter().enumerate() {
            env.entry(format!("REDPANDA_OUTPUT_TOPIC_{index}"))
                .or_insert_with(|| target.clone());
        }
    }
    check_state(configs)?;
    let function = FunctionDefinition {
        is_stateful: state_target(configs).is_some(),
        targets,
        program,
        env,
        key_format: parsed(configs, FUNCTION_KEY_FORMAT)?.unwrap_or(PartFormat::Text),
        value_format: value_format(configs, FUNCTION_VALUE_FORMAT)?,
        key_message: text(configs, FUNCTION_KEY_MESSAGE).map(str::to_owned),
        value_message: text(configs, FUNCTION_VALUE_MESSAGE).map(str::to_owned),
        runs_on_tombstones: text(configs, FUNCTION_TOMBSTONES) == Some("run"),
        target_schemas: chosen_schemas(configs),
    };
    Ok(function.without_unused_schemas())
}

fn parse_push(configs: &Configs) -> Result<PushDefinition, String> {
    required(configs, PUSH_TOPIC)?;
    // Without it, a record that the endpoint rejects would be lost.
    required(configs, DEAD_LETTER_TOPIC)?;
    let oauth = || {
        Ok::<_, String>(OAuthClient {
            token_url: required(configs, PUSH_TOKEN_URL)?.to_owned(),
            client_id: required(configs, PUSH_CLIENT_ID)?.to_owned(),
            scope: text(configs, PUSH_SCOPE).map(str::to_owned),
            parameters: text(configs, PUSH_OAUTH_PARAMETERS).map(str::to_owned),
        })
    };
    let has_oauth = configs.keys().any(|it| it.starts_with(PUSH_OAUTH_PREFIX));
    Ok(PushDefinition {
        requires_json: parsed(configs, PUSH_VALUE_FORMAT)? == Some(PartFormat::Json),
        filter: text(configs, PUSH_FILTER).map(str::to_owned),
        oauth: has_oauth.then(oauth).transpose()?,
        url: required(configs, PUSH_URL)?.to_owned(),
        concurrency: parsed(configs, PUSH_CONCURRENCY)?.unwrap_or(16),
        timeout_ms: parsed(configs, PUSH_TIMEOUT)?.unwrap_or(15_000),
        value_format: value_format(configs, PUSH_VALUE_FORMAT)?,
    })
}

fn value_format(configs: &Configs, name: &str) -> Result<PartFormat, String> {
    let default = parsed(configs, DEFAULT_FORMAT)?.unwrap_or(PartFormat::Json);
    Ok(parsed(configs, name)?.unwrap_or(default))
}

pub(super) fn text<'a>(configs: &'a Configs, name: &str) -> Option<&'a str> {
    Some(configs.get(name)?.trim()).filter(|it| !it.is_empty())
}

pub(super) fn required<'a>(configs: &'a Configs, name: &str) -> Result<&'a str, String> {
    text(configs, name).ok_or_else(|| format!("the job needs the config {name}"))
}

pub(super) fn parsed<T: FromStr<Err: std::fmt::Display>>(
    configs: &Configs,
    name: &str,
) -> Result<Option<T>, String> {
    let value = text(configs, name).map(str::parse).transpose();
    value.map_err(|why| format!("{name} is invalid: {why}"))
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|it| !it.is_empty())
}

/// The topic that a function, a push subscription or a capture reads. Returns `None` for the configs of any other group.
pub fn job_source(configs: &Configs) -> Option<&str> {
    [FUNCTION_TOPIC, PUSH_TOPIC, CAPTURE_TOPIC]
        .into_iter()
        .find_map(|it| text(configs, it))
}

/// The topics that the job writes to, including its dead-letter topic.
pub fn job_targets(configs: &Configs) -> impl Iterator<Item = &str> {
    items(text(configs, FUNCTION_TO).unwrap_or_default()).chain(dead_letter_topic(configs))
}

pub fn dead_letter_topic(configs: &Configs) -> Option<&str> {
    text(configs, DEAD_LETTER_TOPIC)
}

/// The topic from which the job reads redriven records, if it has one.
pub fn redrive_topic(configs: &Configs) -> Option<&str> {
    text(configs, REDRIVE_TOPIC)
}

/// The name that a job's redrive topic gets. It begins like the dead-letter topic, so that the same ACLs apply.
pub fn redrive_topic_name(dead_letter_topic: &str, job: &str) -> String {
    if dead_letter_topic
        .strip_suffix(job)
        .is_some_and(|it| it == "dlq.")
    {
        format!("{dead_letter_topic}{REDRIVE_SUFFIX}")
    } else {
        format!("{dead_letter_topic}.{job}{REDRIVE_SUFFIX}")
    }
}

/// The metadata of an offset in the group of a capture. It says that the table has existed since this restart, and repeats the
/// offset. A lower offset in the group therefore means that the log has lost its records from there on.
pub fn capture_offset_metadata(restart_ms: i64, offset: i64) -> String {
    format!("{restart_ms} {offset}")
}

/// Whether anybody who has the permissions of the job may change this config, and not only the job's user.
pub fn keeps_job_user(name: &str) -> bool {
    [PUSH_SECRET, PUSH_PREVIOUS_SECRET, REDRIVE_TOPIC].contains(&name)
}

/// Whether a group config says what a job reads, runs or writes.
pub fn defines_job(name: &str) -> bool {
    [FUNCTION_PREFIX, PUSH_PREFIX, CAPTURE_PREFIX]
        .iter()
        .any(|it| name.starts_with(it))
        || name == DEAD_LETTER_TOPIC
}

/// The configs with which commands and the controller operate a job. They are no part of its definition.
pub const OPERATING_CONFIGS: [&str; 10] = [
    REPEATS_ACCEPTED,
    KEY_RULE,
    REBUILDING,
    PAUSED,
    SKIP,
    MISSED,
    FLUSH,
    RESTART,
    PLACEMENT,
    REDRIVE_TOPIC,
];

/// The configs that cannot be changed once a job exists.
pub const FIXED_CONFIGS: [&str; 6] = [
    FUNCTION_TOPIC,
    FUNCTION_STATEFUL,
    PUSH_TOPIC,
    CAPTURE_TOPIC,
    CAPTURE_CATALOG,
    CAPTURE_PARTITION_BY,
];

/// Whether a group config is never described, logged, backed up or saved in the object store.
pub fn is_job_secret(name: &str) -> bool {
    [
        PUSH_SECRET,
        PUSH_PREVIOUS_SECRET,
        PUSH_HEADERS,
        PUSH_CLIENT_SECRET,
    ]
    .contains(&name)
}

pub fn is_module_hash(text: &str) -> bool {
    text.len() == 64
        && text
            .bytes()
            .all(|it| matches!(it, b'0'..=b'9' | b'a'..=b'f'))
}

/// # Errors
/// A capture cannot have this name, which is also that of its folder.
pub fn check_capture_name(name: &str) -> Result<(), String> {
    if name.starts_with('.') {
        return Err("the name of a capture must not begin with a dot".to_owned());
    }
    check_job_name(name)
}

/// # Errors
/// A function or a push subscription cannot have this name.
pub fn check_job_name(name: &str) -> Result<(), String> {
    let is_allowed = |it: u8| it.is_ascii_alphanumeric() || b"._-".contains(&it);
    if !(1..=NAME_CHARACTERS_MAX).contains(&name.len()) || !name.bytes().all(is_allowed) {
        Err(format!(
            "the name of a job must have from 1 to {NAME_CHARACTERS_MAX} letters, digits, '.', '_' or '-'"
        ))
    } else if name.starts_with(FORWARD_PREFIX) {
        Err(format!(
            "names that begin with \"{FORWARD_PREFIX}\" are reserved for jobs that forward delayed records"
        ))
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Option<JobDefinition>, String> {
        let pairs = text.split(' ').filter_map(|it| it.split_once('='));
        let pairs = pairs.map(|(name, value)| (format!("ottla.{name}"), value.to_owned()));
        JobDefinition::parse(&pairs.collect())
    }

    #[test]
    fn a_function_has_defaults_and_the_schemas_that_the_controller_chose() {
        let text = "function.topic=a function.to=b,c function.jq=. job.default.format=schema job.schemas=b-value:7";
        let Ok(Some(JobDefinition::Function(function))) = parse(text) else {
            panic!("it is a function");
        };
        assert_eq!(function.targets, ["b", "c"]);
        assert_eq!(
            (function.key_format, function.value_format),
            (PartFormat::Text, PartFormat::Schema)
        );
        assert_eq!(function.target_schemas, [("b-value".to_owned(), 7)].into());
        assert_eq!(parse("job.paused=true"), Ok(None));
    }

    #[test]
    fn only_a_module_gets_the_variables_that_name_its_topics() {
        let env =
            |program: &str| match parse(&format!("function.topic=a function.to=b,c {program}")) {
                Ok(Some(JobDefinition::Function(function))) => Vec::from_iter(
                    function
                        .env
                        .iter()
                        .map(|(name, value)| format!("{name}={value}")),
                ),
                other => panic!("{other:?}"),
            };
        assert_eq!(
            env(&format!("function.wasm={}", "0".repeat(64))),
            [
                "REDPANDA_INPUT_TOPIC=a",
                "REDPANDA_OUTPUT_TOPIC_0=b",
                "REDPANDA_OUTPUT_TOPIC_1=c"
            ]
        );
        assert!(env("function.jq=.").is_empty());
    }

    #[test]
    fn an_incomplete_or_mixed_definition_is_rejected() {
        let module = format!(
            "function.topic=a function.to=b function.wasm={}",
            "0".repeat(64)
        );
        for (text, words) in [
            ("function.jq=.", FUNCTION_TOPIC),
            (
                "function.topic=a function.to=, function.jq=.",
                "from 1 to 100",
            ),
            ("function.topic=a function.to=b", "either"),
            (
                "function.topic=a function.to=b function.wasm=f.wasm",
                "SHA-256",
            ),
            (
                "function.topic=a function.to=b function.jq=. function.env=[]",
                "JSON object",
            ),
            (&format!("{module} function.key.format=json"), "no effect"),
            (
                &format!("{module} function.stateful=true"),
                "only a jq program",
            ),
            (
                "function.topic=a function.to=b,c function.jq=. function.stateful=true",
                "one target",
            ),
            (
                "function.topic=a function.to=b function.jq=. function.state.retention.ms=5",
                "no effect",
            ),
            ("function.topic=a push.url=u", "cannot be combined"),
            ("push.topic=a push.url=u", DEAD_LETTER_TOPIC),
        ] {
            assert!(parse(text).unwrap_err().contains(words), "{text}");
        }
    }

    #[test]
    fn a_name_is_plain_and_not_that_of_a_forwarding_job() {
        assert_eq!(check_job_name("big-orders.v2"), Ok(()));
        for name in ["", "a b", "forward.orders", &"a".repeat(201)] {
            assert!(check_job_name(name).is_err(), "{name}");
        }
    }
}
