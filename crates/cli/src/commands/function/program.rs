//! The options that say what a function does.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use clap::Args;
use ottla_job_runner::function::modules::module_hash;
use ottla_platform::files::read_limited;
use ottla_protocol::extensions::function_state::FUNCTION_STATEFUL;
use ottla_protocol::extensions::job_definition::{
    FUNCTION_ENV, FUNCTION_JQ, FUNCTION_KEY_FORMAT, FUNCTION_KEY_IMMUTABLE, FUNCTION_KEY_MESSAGE,
    FUNCTION_TOMBSTONES, FUNCTION_VALUE_FORMAT, FUNCTION_VALUE_MESSAGE, FUNCTION_WASM,
    MODULE_BYTES_MAX, PartFormat, is_module_hash,
};

use crate::commands::job::definition::{JobChanges, read_text};
use crate::failure::CommandError;

#[derive(Args, Debug)]
pub(super) struct ProgramArgs {
    /// A jq program; its input and its results are objects with key, value, headers and timestamp
    #[arg(
        long,
        value_name = "PROGRAM",
        group = "code",
        allow_hyphen_values = true
    )]
    jq: Option<String>,

    /// A file with a jq program
    #[arg(long, value_name = "FILE", group = "code")]
    jq_file: Option<PathBuf>,

    /// A WebAssembly module that is built with Redpanda's transform SDK, or the hash of an uploaded one
    #[arg(long, value_name = "FILE", group = "code", conflicts_with_all = ["key", "value", "key_message", "value_message"])]
    wasm: Option<PathBuf>,

    /// An environment variable of the program; repeat the option for each variable
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_variable)]
    env: Vec<(String, String)>,

    /// How a jq program sees keys: json, text, bytes (in base64) or schema [default: text]
    #[arg(long, value_name = "FORMAT")]
    key: Option<PartFormat>,

    /// How a jq program sees values [default: schema if the topic has a subject, otherwise json]
    #[arg(long, value_name = "FORMAT")]
    value: Option<PartFormat>,

    /// The message type of keys in a target with a Protobuf schema [default: the type in the source, or else the first]
    #[arg(long, value_name = "NAME")]
    key_message: Option<String>,

    /// The message type of values in a target with a Protobuf schema [default: the type in the source, or else the first]
    #[arg(long, value_name = "NAME")]
    value_message: Option<String>,

    /// Whether a record with a null value deletes the results of its key in the targets, or is run like any other record [default: forward]
    #[arg(long, value_name = "ACTION", value_parser = ["forward", "run"])]
    tombstones: Option<String>,

    /// The fields from which the program takes the key never change, so it can index a compacted topic by them
    #[arg(long)]
    immutable_key: bool,

    /// Give the jq program its newest result for each record's key, as .previous; the only target keeps that state
    #[arg(long, conflicts_with_all = ["wasm", "key_message"])]
    pub(super) stateful: bool,
}

fn parse_variable(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').filter(|it| !it.0.is_empty());
    pair.map(|(name, value)| (name.to_owned(), value.to_owned()))
        .ok_or_else(|| "expected NAME=VALUE".to_owned())
}

pub(super) fn read_module(path: &Path) -> Result<Bytes, CommandError> {
    let invalid =
        |why: &dyn std::fmt::Display| CommandError::Usage(format!("{}: {why}", path.display()));
    let code = read_limited(path, MODULE_BYTES_MAX as u64).map_err(|it| invalid(&it))?;
    if !code.starts_with(b"\0asm") {
        return Err(invalid(
            &"the file is not a WebAssembly module: build it for the target wasm32-wasip1",
        ));
    }
    Ok(code.into())
}

impl ProgramArgs {
    /// Returns the configs of the options that are given, and the module if it is in a file.
    pub(super) fn read(&self) -> Result<(JobChanges, Option<Bytes>), CommandError> {
        let uploaded = self
            .wasm
            .as_deref()
            .and_then(Path::to_str)
            .filter(|it| is_module_hash(it));
        let module = self
            .wasm
            .as_deref()
            .filter(|_| uploaded.is_none())
            .map(read_module)
            .transpose()?;
        let env = BTreeMap::from_iter(self.env.iter().cloned());
        let configs = [
            (
                FUNCTION_JQ,
                self.jq_file
                    .as_deref()
                    .map(read_text)
                    .transpose()?
                    .or_else(|| self.jq.clone()),
            ),
            (
                FUNCTION_WASM,
                module
                    .as_deref()
                    .map(module_hash)
                    .or(uploaded.map(str::to_owned)),
            ),
            (
                FUNCTION_ENV,
                (!env.is_empty()).then(|| serde_json::json!(env).to_string()),
            ),
            (FUNCTION_KEY_FORMAT, self.key.map(|it| it.name().to_owned())),
            (
                FUNCTION_VALUE_FORMAT,
                self.value.map(|it| it.name().to_owned()),
            ),
            (FUNCTION_KEY_MESSAGE, self.key_message.clone()),
            (FUNCTION_VALUE_MESSAGE, self.value_message.clone()),
            (FUNCTION_TOMBSTONES, self.tombstones.clone()),
            (FUNCTION_STATEFUL, self.stateful.then(|| true.to_string())),
            (
                FUNCTION_KEY_IMMUTABLE,
                self.immutable_key.then(|| true.to_string()),
            ),
        ];
        if configs[0].1.as_ref().is_some_and(|it| it.trim().is_empty()) {
            return Err(CommandError::Usage(
                "the jq program is empty: to copy all records, use the program .".to_owned(),
            ));
        }
        Ok((
            configs.into_iter().filter(|it| it.1.is_some()).collect(),
            module,
        ))
    }

    /// Fails if no program is given.
    pub(super) fn read_required(&self) -> Result<(JobChanges, Option<Bytes>), CommandError> {
        if self.jq.is_none() && self.jq_file.is_none() && self.wasm.is_none() {
            return Err(CommandError::Usage(
                "a function needs a program: use --jq, --jq-file or --wasm".to_owned(),
            ));
        }
        let (configs, module) = self.read()?;
        warn_of_missing_state(&configs, self.stateful);
        Ok((configs, module))
    }
}

/// Without state, `.previous` is always null, so a sum would silently be that of one record.
pub(super) fn warn_of_missing_state(configs: &JobChanges, is_stateful: bool) {
    let code = configs
        .get(FUNCTION_JQ)
        .and_then(Option::as_deref)
        .unwrap_or_default();
    let is_in_path = |it: char| it.is_alphanumeric() || "_])\"?".contains(it);
    let is_of_record = |(at, name): (usize, &str)| {
        !code[..at].ends_with(is_in_path)
            && !code[at + name.len()..].starts_with(|it: char| it.is_alphanumeric() || it == '_')
    };
    if !is_stateful && code.match_indices(".previous").any(is_of_record) {
        message!(
            "warning: the program uses .previous, which a record has only in a function that is created with --stateful"
        );
    }
}
