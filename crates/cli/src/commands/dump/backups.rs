//! Prints the file of a backup: its manifest, then its batches.

use std::path::Path;

use ottla_storage::inspect::FoundFrame;
use serde_json::{Value, json};

use super::decode::RecordDecoder;
use super::frames;
use crate::commands::backup::file::BackupReader;
use crate::commands::backup::manifest::{BackupManifest, OMITTED_RECORDS};
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;
use crate::timestamps::format_timestamp;

/// Prints records only with a decoder.
pub(super) fn print(
    path: &Path,
    decoder: Option<RecordDecoder>,
    as_json: bool,
    output: &mut Output,
) -> Result<(), CommandError> {
    let name = path.display().to_string();
    let (mut reader, manifest) = BackupReader::open(path)?;
    if as_json {
        output.json(&json!({"file": name, "manifest": manifest}))?
    } else {
        output.lines(&lines(&name, &manifest))?
    }
    let mut position = reader.position;
    while let Some(scanned) = reader.next_batch()? {
        let decoder = decoder.map(|it| it.of(&scanned.partition.to_string()));
        let records = decoder.map(|decoder| {
            let (name, reader) = (&name, &reader);
            scanned.records().map(move |record| {
                let record = record.map_err(|error| reader.damaged(error.to_string()))?;
                let decoded = decoder.map(|decoder| decoder.decode(&record)).transpose();
                let undecodable = |error| {
                    CommandError::failed(format!(
                        "{name}: cannot decode the record at offset {}: {error}",
                        record.offset
                    ))
                };
                Ok::<_, CommandError>((decoded.map_err(undecodable)?, record))
            })
        });
        let found = FoundFrame {
            position,
            crc: scanned.batch.verify_crc(),
            frame: scanned.batch.into(),
        };
        position = reader.position;
        if as_json {
            let mut object = Value::from(frames::to_json(&found));
            object["file"] = json!(name);
            object["topic"] = json!(*scanned.partition.topic);
            object["partition"] = json!(scanned.partition.partition);
            if let Some(records) = records {
                let values = records
                    .map(|it| it.map(|(decoded, record)| frames::record_json(&record, decoded)));
                object["data"] = values.collect::<Result<_, _>>()?;
            }
            output.json(&object)?;
        } else {
            output.line(&format!(
                "  {} {}",
                escaped(&scanned.partition.to_string()),
                frames::line(&found).trim_start()
            ))?;
            for record in records.into_iter().flatten() {
                let (decoded, record) = record?;
                output.line(&frames::record_line(&record, decoded.as_ref()))?;
            }
        }
    }
    Ok(())
}

fn lines(name: &str, manifest: &BackupManifest) -> Vec<String> {
    let time = format_timestamp(manifest.created_ms);
    let records = if manifest.has_data { "with" } else { "without" };
    let mut lines = vec![
        name.to_owned(),
        format!(
            "  backup of cluster {} at {time}, {records} records: {}",
            manifest.cluster_id,
            manifest.summary()
        ),
    ];
    lines.extend(manifest.topics.iter().map(|topic| {
        let configs: String = topic
            .configs
            .iter()
            .map(|(name, value)| format!(", {name}={value}"))
            .collect();
        let partitions = counted(topic.partitions, "partition");
        format!(
            "  topic {}: {partitions}, replication factor {}{configs}",
            topic.name, topic.replication_factor
        )
    }));
    lines.extend(manifest.groups.iter().map(|group| {
        format!(
            "  group {}: {}",
            group.id,
            counted(group.offsets.len(), "offset")
        )
    }));
    lines.extend(manifest.users.keys().map(|user| format!("  user {user}")));
    let defaults = manifest.topic_defaults.iter();
    let defaults: Vec<String> = defaults
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    for (what, items) in [
        ("topic defaults", defaults),
        (OMITTED_RECORDS, manifest.omitted_partitions()),
    ] {
        if !items.is_empty() {
            lines.push(format!("  {what}: {}", items.join(", ")));
        }
    }
    if manifest.schemas.is_none() {
        lines.push("  schemas are not in the backup".to_owned());
    }
    lines.iter().map(|line| escaped(line)).collect()
}
