//! `ottla function module`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use ottla_client::admin::NewTopic;
use ottla_client::producer::ProducerRecord;
use ottla_client::{Client, Producer, ProducerConfig};
use ottla_job_runner::function::modules::{PIECE_BYTES, module_hash, piece_key, visit_pieces};
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::job_definition::{
    FUNCTION_WASM, MODULE_BYTES_MAX, MODULES_TOPIC, is_module_hash,
};
use serde_json::json;

use super::program::read_module;
use crate::confirm::ConfirmOrDryRunArgs;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::format_bytes;

/// Upload, list and delete WebAssembly modules
///
/// `ottla function create --wasm FILE` uploads its module itself.
#[derive(Debug, Subcommand)]
pub(crate) enum ModuleCommand {
    Upload(UploadModuleArgs),
    List(ListModulesArgs),
    Delete(DeleteModuleArgs),
}

/// Store a module in the cluster, and print the hash for ottla.function.wasm
#[derive(Args, Debug)]
pub(crate) struct UploadModuleArgs {
    /// The module
    #[arg(value_name = "FILE")]
    file: PathBuf,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// List the modules with the functions that use them
#[derive(Args, Debug)]
pub(crate) struct ListModulesArgs {
    /// Print one JSON object per module
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Delete a module that no function uses
#[derive(Args, Debug)]
pub(crate) struct DeleteModuleArgs {
    /// The hash of the module, as `ottla function module list` prints it
    #[arg(value_name = "HASH")]
    hash: String,

    #[command(flatten)]
    confirm: ConfirmOrDryRunArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

#[derive(Default)]
struct StoredModule {
    /// The size of each piece, by its number.
    pieces: BTreeMap<usize, usize>,
    functions: Vec<String>,
}

impl ModuleCommand {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut output = Output::new();
        match self {
            ModuleCommand::Upload(command) => {
                let code = read_module(&command.file)?;
                upload(&command.connect.client_without_settings().await?, &code).await?;
                output.line(&module_hash(&code))?;
            }
            ModuleCommand::List(command) => command.run(&mut output).await?,
            ModuleCommand::Delete(command) => command.run().await?,
        }
        Ok(output.finish()?)
    }
}

impl ListModulesArgs {
    async fn run(self, output: &mut Output) -> Result<(), CommandError> {
        let mut rows = Vec::new();
        for (hash, module) in read_all(&self.connect.client_without_settings().await?).await? {
            let bytes: usize = module.pieces.values().sum();
            if self.json {
                output
                    .json(&json!({"hash": hash, "bytes": bytes, "functions": module.functions}))?;
            } else {
                let functions = if module.functions.is_empty() {
                    "-".to_owned()
                } else {
                    module.functions.join(",")
                };
                rows.push(vec![hash, format_bytes(bytes as f64), functions]);
            }
        }
        Ok(output.table(&["MODULE", ">SIZE", "FUNCTIONS"], &rows)?)
    }
}

impl DeleteModuleArgs {
    async fn run(self) -> Result<(), CommandError> {
        let (client, hash) = (
            self.connect.client_without_settings().await?,
            self.hash.trim().to_ascii_lowercase(),
        );
        let Some(module) = read_all(&client).await?.remove(&hash) else {
            return Err(CommandError::Failed(format!(
                "module {} does not exist: see `ottla function module list`",
                escaped(&hash)
            )));
        };
        if let Some(name) = module.functions.first() {
            return Err(CommandError::Failed(format!(
                "function {name} uses the module: update or delete the function first"
            )));
        }
        self.confirm
            .ask_on_cluster(&client, &format!("delete module {hash}"))?;
        write_pieces(&client, &hash, module.pieces.keys().map(|it| (*it, None))).await?;
        message!("deleted module {hash}");
        Ok(())
    }
}

async fn read_all(client: &Client) -> Result<BTreeMap<String, StoredModule>, CommandError> {
    let mut modules = BTreeMap::<String, StoredModule>::new();
    let reading = visit_pieces(client, |hash, number, record| {
        if is_module_hash(hash) && number < MODULE_BYTES_MAX / PIECE_BYTES {
            let pieces = &mut modules.entry(hash.to_owned()).or_default().pieces;
            match &record.value {
                Some(piece) => pieces.insert(number, piece.len()),
                None => pieces.remove(&number),
            };
        }
    });
    reading.await.map_err(CommandError::Failed)?;
    modules.retain(|_, it| !it.pieces.is_empty());
    for job in client.admin().jobs().await? {
        if let Some(module) = job
            .configs
            .get(FUNCTION_WASM)
            .and_then(|it| modules.get_mut(it.trim()))
        {
            module.functions.push(job.name);
        }
    }
    Ok(modules)
}

/// Creates the topic if it is missing.
pub(super) async fn upload(client: &Client, code: &[u8]) -> Result<(), CommandError> {
    let admin = client.admin();
    if admin.describe_topic(MODULES_TOPIC).await.is_err() {
        let configs = [
            ("cleanup.policy", "compact".to_owned()),
            ("max.message.bytes", (2 * PIECE_BYTES).to_string()),
        ];
        let topic = NewTopic {
            name: MODULES_TOPIC.to_owned(),
            partitions: Some(1),
            replication_factor: Some(
                admin.describe_cluster().await?.brokers.len().clamp(1, 3) as i16
            ),
            assignments: Vec::new(),
            configs: configs.map(|(name, value)| (name.to_owned(), value)).into(),
        };
        match admin.create_topics(&[topic], false).await?.remove(0) {
            Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => {
                return Err(error.into());
            }
            _ => {}
        }
    }
    write_pieces(
        client,
        &module_hash(code),
        code.chunks(PIECE_BYTES).map(Some).enumerate(),
    )
    .await
}

async fn write_pieces(
    client: &Client,
    hash: &str,
    pieces: impl Iterator<Item = (usize, Option<&[u8]>)>,
) -> Result<(), CommandError> {
    let producer = Producer::new(client, ProducerConfig::default());
    for (number, value) in pieces {
        let key = piece_key(hash, number);
        let record = ProducerRecord {
            topic: MODULES_TOPIC,
            partition: Some(0),
            timestamp: None,
            key: Some(key.as_bytes()),
            value,
            headers: &[],
        };
        let written = async { producer.send(record).await?.wait().await };
        written.await.map_err(|error| {
            CommandError::Failed(format!("cannot write to topic {MODULES_TOPIC}: {error}"))
        })?;
    }
    producer.close().await;
    Ok(())
}
