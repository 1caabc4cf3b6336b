//! `ottla restore --list`.

use std::io;
use std::path::Path;

use ottla_broker_state::tiering::{list_restorable, read_metadata};
use ottla_client::text::timestamps::format_timestamp_ms;
use ottla_protocol::extensions::store_command::{RestorableTopic, SourceState, StoreCommand};
use ottla_tiering::Store;
use serde_json::json;

use crate::commands::backup::file::BackupReader;
use crate::commands::store::session::StoreSession;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::timestamps::format_timestamp;

/// Lists the store at a URL, or else that of the cluster. Without `wanted`, it lists all topics.
pub(super) async fn of_store(
    url: Option<&str>,
    connect: &ConnectArgs,
    wanted: &[String],
    as_json: bool,
) -> Result<(), CommandError> {
    let mut topics: Vec<RestorableTopic> = match url {
        Some(url) => Box::pin(read(url)).await.map_err(|error| {
            CommandError::Failed(escaped(&format!("cannot read the object store: {error}")))
        })?,
        None => {
            StoreSession::open(connect)
                .await?
                .send(&StoreCommand::ListTopics)
                .await?
        }
    };
    topics.retain(|it| wanted.is_empty() || it.name.as_ref().is_some_and(|it| wanted.contains(it)));
    let mut output = Output::new();
    if as_json {
        for topic in &topics {
            let mut object = json!(topic);
            object["id"] = json!(topic.id.to_string());
            output.json(&object)?;
        }
    } else {
        output.table(
            &["TOPIC", "ID", "STATE", "RESTORABLE"],
            &Vec::from_iter(topics.iter().map(row)),
        )?;
    }
    Ok(output.finish()?)
}

async fn read(url: &str) -> io::Result<Vec<RestorableTopic>> {
    let store = Store::open(url)?;
    list_restorable(&store, &read_metadata(&store).await?).await
}

fn row(topic: &RestorableTopic) -> Vec<String> {
    let state = match (topic.state, topic.deleted_ms) {
        (SourceState::Existing, _) => "exists".to_owned(),
        (SourceState::Deleted, Some(ms)) => format!("deleted at about {}", format_timestamp(ms)),
        (SourceState::Deleted, None) => "deleted".to_owned(),
        (SourceState::Unknown, _) => "unknown to the cluster".to_owned(),
    };
    let restorable = match topic.rounds {
        Some(rounds) if rounds.count == 1 => {
            format!("1 round at {}", format_timestamp_ms(rounds.last_ms))
        }
        Some(rounds) => format!(
            "{} rounds from {} to {}",
            rounds.count,
            format_timestamp_ms(rounds.first_ms),
            format_timestamp_ms(rounds.last_ms)
        ),
        None if topic.has_records => "only the newest records in the store".to_owned(),
        None => "no: the store has no backup of it".to_owned(),
    };
    let name = topic.name.as_deref().map_or("-".to_owned(), escaped);
    vec![name, topic.id.to_string(), state, restorable]
}

pub(super) fn of_file(path: &Path, wanted: &[String], as_json: bool) -> Result<(), CommandError> {
    let (_, manifest) = BackupReader::open(path)?;
    let names = manifest.topics.iter().map(|it| &it.name);
    let mut names = names.filter(|it| wanted.is_empty() || wanted.contains(it));
    let mut output = Output::new();
    if as_json {
        let (created_ms, has_records) = (manifest.created_ms, manifest.has_data);
        names.try_for_each(|name| {
            output
                .json(&json!({"name": name, "created_ms": created_ms, "has_records": has_records}))
        })?;
    } else {
        let records = if manifest.has_data { "with" } else { "without" };
        let restorable = format!(
            "as of {}, {records} records",
            format_timestamp(manifest.created_ms)
        );
        output.table(
            &["TOPIC", "RESTORABLE"],
            &Vec::from_iter(names.map(|it| vec![escaped(it), restorable.clone()])),
        )?;
    }
    Ok(output.finish()?)
}
