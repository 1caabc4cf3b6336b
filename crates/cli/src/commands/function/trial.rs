//! `ottla function test`. It runs the program in a worker process, as a broker does.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use clap::Args;
use ottla_client::Client;
use ottla_job_rules::function::codec::{ALL_TARGETS, FunctionCodec, SchemaLookup, as_json};
use ottla_job_rules::function::state::{PreviousState, StoredState};
use ottla_job_runner::SystemHost;
use ottla_job_runner::function::modules::read_module;
use ottla_job_runner::function::{FunctionWorker, WorkerError, WorkerEvents, worker_start};
use ottla_platform::clock;
use ottla_protocol::Offset;
use ottla_protocol::extensions::function_state::KeyRule;
use ottla_protocol::extensions::job_definition::{
    DEFAULT_FORMAT, FUNCTION_TO, FUNCTION_TOPIC, FunctionDefinition, FunctionProgram,
    JobDefinition, PartFormat,
};
use ottla_protocol::records::Record;
use ottla_record_formats::decode::{data_of, schema_reference};
use ottla_record_formats::{RecordPart, SchemaName, SchemaSource};
use ottla_schema::compact_json;
use serde_json::{Value, json};

use super::program::ProgramArgs;
use super::samples::{last_records, parse_record};
use super::targets::TrialTargets;
use crate::commands::produce::json_values;
use crate::commands::schema::cache::SchemaCache;
use crate::commands::schema::registry::RegistryUrlArg;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;

/// The defaults of `ottla.functions.memory.bytes` and `ottla.functions.record.cpu.ms`.
const MEMORY_BYTES: u64 = 128 << 20;
const RECORD_CPU: Duration = Duration::from_secs(1);
/// It stands for a topic that the options do not name.
const NO_TOPIC: &str = "-";
pub(super) const PARTS: [RecordPart; 2] = [RecordPart::Key, RecordPart::Value];

/// Run a program on sample records and print its results, without writing to a topic
///
/// Without --topic, the command needs no cluster. It then reads JSON objects with key, value, headers and timestamp from
/// standard input. With --stateful, each key begins without state. The exit status is 1 if a record fails.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla function test --jq-file big.jq --topic orders --last 20
  echo '{\"key\": \"a\", \"value\": {\"total\": 150}}' | ottla function test --jq '.value.total *= 2'")]
pub(crate) struct TestFunctionArgs {
    #[command(flatten)]
    program: ProgramArgs,

    /// Use the newest records of this topic
    #[arg(short, long, value_name = "TOPIC")]
    topic: Option<String>,

    /// How many records of the topic to use [default: 10]
    #[arg(long, value_name = "COUNT", requires = "topic", value_parser = clap::value_parser!(u32).range(1..))]
    last: Option<u32>,

    /// Check that each result is for one of these topics, and with --topic, encode and validate it as the function would
    #[arg(long, value_name = "TOPIC,…", value_delimiter = ',')]
    to: Vec<String>,

    #[command(flatten)]
    registry: RegistryUrlArg,

    #[command(flatten)]
    connect: ConnectArgs,
}

struct FunctionTrial {
    function: FunctionDefinition,
    source: String,
    /// Without --to, a result can name any topic.
    has_targets: bool,
    targets: TrialTargets,
    schemas: Option<SchemaCache>,
    worker: FunctionWorker,
    /// By key, for a stateful function.
    states: BTreeMap<Bytes, Option<StoredState>>,
    output: Output,
    records: u64,
    results: usize,
    failures: u64,
}

struct ProgramOutput;

impl WorkerEvents for ProgramOutput {
    fn printed(&self, output: &[u8]) {
        crate::message::print_lines(&String::from_utf8_lossy(output));
    }
}

impl TestFunctionArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (mut trial, client) = self.start().await?;
        if let (Some(client), Some(topic)) = (client, &self.topic) {
            for (partition, record) in
                last_records(&client, topic, self.last.unwrap_or(10) as usize).await?
            {
                let place = format!("{topic}-{partition} at offset {}", record.offset);
                trial.process(&place, Ok((partition, record))).await?;
            }
        } else {
            let (mut batches, now_ms) = (json_values::read(io::stdin()), clock::system().now_ms());
            while let Some(batch) = batches.recv().await {
                let batch = batch.map_err(CommandError::failed)?;
                for (json, line) in batch.lines().zip(&batch.numbers) {
                    trial
                        .process(
                            &format!("line {line}"),
                            parse_record(json, Offset(trial.records as i64), now_ms),
                        )
                        .await?;
                }
                trial.output.flush()?;
            }
        }
        trial.output.finish()?;
        trial.worker.finish().await;
        let summary = format!(
            "{} gave {}",
            counted(trial.records, "record"),
            counted(trial.results, "result")
        );
        if trial.failures > 0 {
            return Err(CommandError::Failed(format!(
                "{summary}, and {} failed",
                trial.failures
            )));
        }
        message!("{summary}");
        Ok(())
    }

    async fn start(&self) -> Result<(FunctionTrial, Option<Client>), CommandError> {
        let (configs, mut module) = self.program.read_required()?;
        let mut configs = BTreeMap::from_iter(
            configs
                .into_iter()
                .filter_map(|it| Some((it.0.to_owned(), it.1?))),
        );
        let source = self.topic.as_deref().unwrap_or(NO_TOPIC);
        let targets = if self.to.is_empty() {
            NO_TOPIC.to_owned()
        } else {
            self.to.join(",")
        };
        configs.extend([
            (FUNCTION_TOPIC.to_owned(), source.to_owned()),
            (FUNCTION_TO.to_owned(), targets),
        ]);
        let (mut client, mut schemas, mut known) = (None, None, TrialTargets::default());
        if self.topic.is_some() {
            let client = &*client.insert(self.connect.client_without_settings().await?);
            let cache = schemas.insert(SchemaCache::new(client, &self.connect, &self.registry));
            if latest_id(cache, &format!("{source}-value"))
                .await?
                .is_some()
            {
                configs.insert(
                    DEFAULT_FORMAT.to_owned(),
                    PartFormat::Schema.name().to_owned(),
                );
            }
            known = TrialTargets::read(client, cache, &self.to).await?;
        }
        let Some(JobDefinition::Function(function)) =
            JobDefinition::parse(&configs).map_err(CommandError::Usage)?
        else {
            unreachable!("the configs are those of a function");
        };
        let function = FunctionDefinition {
            target_schemas: known.latest.clone(),
            ..function
        }
        .without_unused_schemas();
        if let (FunctionProgram::Wasm(hash), None) = (&function.program, &module) {
            module = Some(
                read_module(&self.connect.client_without_settings().await?, hash)
                    .await
                    .map_err(CommandError::Failed)?,
            );
        }
        let start = worker_start(&function, module, MEMORY_BYTES, RECORD_CPU);
        let mut worker =
            FunctionWorker::new(Arc::new(SystemHost), "test", start, Arc::new(ProgramOutput));
        worker
            .start()
            .await
            .map_err(|it| CommandError::Failed(escaped(&it.to_string())))?;
        let (source, has_targets, output) = (source.to_owned(), !self.to.is_empty(), Output::new());
        Ok((
            FunctionTrial {
                function,
                source,
                has_targets,
                targets: known,
                schemas,
                worker,
                states: BTreeMap::new(),
                output,
                records: 0,
                results: 0,
                failures: 0,
            },
            client,
        ))
    }
}

/// Says why the jq program in these configs of a job does not compile. It needs no cluster.
pub(in crate::commands) async fn program_error(
    configs: &BTreeMap<String, String>,
) -> Option<String> {
    let Ok(Some(JobDefinition::Function(function))) = JobDefinition::parse(configs) else {
        return None;
    };
    if !matches!(function.program, FunctionProgram::Jq(_)) {
        return None;
    }
    let start = worker_start(&function, None, MEMORY_BYTES, RECORD_CPU);
    let mut worker =
        FunctionWorker::new(Arc::new(SystemHost), "test", start, Arc::new(ProgramOutput));
    // If no worker can run on this machine, the broker still checks the program when the function is created.
    let error = worker.start().await.err();
    error
        .filter(|it| matches!(it, WorkerError::Invalid(_)))
        .map(|it| escaped(&it.to_string()))
}

/// A cluster without a registry has no subjects.
pub(in crate::commands) async fn latest_id(
    schemas: &mut SchemaCache,
    subject: &str,
) -> Result<Option<i32>, CommandError> {
    match schemas.named(subject).await {
        Ok(found) => Ok(found.and_then(|it| {
            if let SchemaName::Id(id) = it.name {
                Some(id)
            } else {
                None
            }
        })),
        Err(error) if schemas.has_url() => Err(error),
        Err(_) => Ok(None),
    }
}

impl FunctionTrial {
    async fn process(
        &mut self,
        place: &str,
        sample: Result<(i32, Record), String>,
    ) -> Result<(), CommandError> {
        self.records += 1;
        match async { self.results_of(sample?).await }.await {
            Ok(lines) => {
                self.results += lines.len();
                Ok(self.output.lines(&lines)?)
            }
            Err(reason) => {
                self.failures += 1;
                self.output.flush()?;
                message!("ottla: {place}: {}", escaped(&reason));
                Ok(())
            }
        }
    }

    async fn results_of(
        &mut self,
        (partition, record): (i32, Record),
    ) -> Result<Vec<String>, String> {
        self.load_schemas(&record).await;
        let (cache, source) = (self.schemas.as_ref(), self.source.as_str());
        let schemas = |topic: &str, part, name| {
            let cache = cache.ok_or("a record with a schema can be decoded only with --topic")?;
            // A part that the program has left unchanged has a schema of the source.
            cache
                .find(topic, part, name)
                .or_else(|_| cache.find(source, part, name))
                .map(|it| it.schema)
                .map_err(|it| it.to_string())
        };
        let (targets, mut function) = (&self.targets, self.function.clone());
        let codec = FunctionCodec {
            function: &self.function,
            source,
            schemas: &schemas,
            are_distinct_events: &|_, _, _| false,
            is_in_subject: &|topic, part, name| targets.is_in_subject(topic, part, name),
        };
        let input = [codec.input(&record).map_err(|it| it.to_string())?];
        let key = function
            .is_stateful
            .then(|| codec.state_key(&record, &mut KeyRule::default(), (0, 1)));
        let previous = key.as_ref().map(|key| {
            let state = key
                .as_ref()
                .ok()
                .and_then(|it| self.states.get(it)?.as_ref());
            state
                .map(|it| codec.previous(it))
                .transpose()
                .map(PreviousState::Given)
        });
        let previous = previous.transpose().map_err(|it| it.to_string())?;
        let outcomes = self
            .worker
            .run((source, partition), &input, previous.as_slice())
            .await;
        let results = outcomes.map_err(|it| it.to_string())?.swap_remove(0)?;
        // A program can leave out a record that has no key.
        let key = key
            .filter(|it| it.is_ok() || !results.is_empty())
            .transpose()?;
        if !self.has_targets && !function.is_stateful {
            let named = results.iter().filter_map(|it| it.topic.clone());
            function
                .targets
                .extend(named.filter(|it| it != ALL_TARGETS));
        }
        let (codec, mut records) = (
            FunctionCodec {
                function: &function,
                ..codec
            },
            Vec::new(),
        );
        match &key {
            Some(key) => codec
                .state_result(
                    &record,
                    (key, self.states.get(key).and_then(Option::as_ref)),
                    &results,
                )
                .map(|it| records.extend(it.map(|it| (0, it)))),
            None => codec.outputs(&record, &results, &mut records),
        }
        .map_err(|it| it.to_string())?;
        let lines = records.iter().map(|(index, written)| {
            let target = &function.targets[*index];
            targets.check(target, written)?;
            Ok(shown(&function, &schemas, target, written))
        });
        let lines = lines.collect::<Result<_, String>>()?;
        if let Some((key, (_, result))) = key.zip(records.first()) {
            self.states
                .insert(key, StoredState::of(result, Offset::ZERO));
        }
        Ok(lines)
    }

    async fn load_schemas(&mut self, record: &Record) {
        let Some(cache) = &mut self.schemas else {
            return;
        };
        cache.make_room();
        for (part, format) in PARTS
            .into_iter()
            .zip([self.function.key_format, self.function.value_format])
        {
            // A part in any format is decoded if a target needs it in another schema.
            let is_needed =
                format == PartFormat::Schema || !self.function.target_schemas.is_empty();
            if let Some((name, _)) = schema_reference(record, part).filter(|_| is_needed) {
                cache.load(&self.source, part, name).await;
            }
            for target in &self.function.targets {
                if let Some(id) = self
                    .function
                    .target_schemas
                    .get(&format!("{target}-{}", part.name()))
                {
                    cache.load(target, part, SchemaName::Id(*id)).await;
                }
            }
        }
    }
}

/// Returns a result in the form in which a jq program sees a record.
fn shown(
    function: &FunctionDefinition,
    schemas: SchemaLookup<'_>,
    target: &str,
    record: &Record,
) -> String {
    let text = |bytes: &[u8]| Value::from(String::from_utf8_lossy(bytes));
    let mut members =
        Vec::from_iter((target != NO_TOPIC).then(|| format!("\"topic\":{}", json!(target))));
    for (part, format) in PARTS
        .into_iter()
        .zip([function.key_format, function.value_format])
    {
        let decoded = as_json(schemas, target, record, part).ok().flatten();
        let (suffix, json) = match (decoded.as_deref().or(data_of(record, part)), format) {
            (None, _) => ("", "null".to_owned()),
            (Some(data), PartFormat::Bytes) if decoded.is_none() => {
                ("", json!(BASE64_STANDARD.encode(data)).to_string())
            }
            (Some(data), _) => match compact_json(data) {
                Ok(json) if format != PartFormat::Text || decoded.is_some() => ("", json),
                _ if str::from_utf8(data).is_ok() => ("", text(data).to_string()),
                _ => ("_base64", json!(BASE64_STANDARD.encode(data)).to_string()),
            },
        };
        members.push(format!("\"{}{suffix}\":{json}", part.name()));
    }
    let headers = record.headers.iter().map(|it| {
        format!(
            "{}:{}",
            text(&it.key),
            it.value.as_deref().map_or(Value::Null, text)
        )
    });
    format!(
        "{{{},\"headers\":{{{}}},\"timestamp\":{}}}",
        members.join(","),
        Vec::from_iter(headers).join(","),
        record.timestamp
    )
}
