//! Inputs that are made of what releases have stored, from the archives of the suite `upgrade`.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use ottla_metadata::record::{self, MetadataRecord};
use ottla_protocol::Offset;
use ottla_protocol::extensions::recovery::BackupContinuation;
use ottla_protocol::records::Batches;
use ottla_storage::SegmentSnapshot;

const ARCHIVES: [&str; 3] = ["release-0.2.0", "release-0.3.0", "format-10"];
/// Larger inputs are slow to run and to change.
const SEED_BYTES_MAX: usize = 8 << 10;
/// The bytes of an envelope before its body: magic, version and checksum.
const ENVELOPE_BYTES: usize = 10;

fn paths_in(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        paths.extend(if path.is_dir() {
            paths_in(&path)?
        } else {
            vec![path]
        });
    }
    Ok(paths)
}

/// The path and the contents of each file in the archives.
fn files() -> io::Result<Vec<(String, Vec<u8>)>> {
    let (mut files, unpacked) = (Vec::new(), Path::new("corpus/unpacked"));
    for directory in ARCHIVES {
        for archive in paths_in(&Path::new("../tests/product/upgrade/data").join(directory))? {
            std::fs::create_dir_all(unpacked)?;
            let mut tar = Command::new("tar");
            if !tar
                .arg("-xzf")
                .arg(&archive)
                .arg("-C")
                .arg(unpacked)
                .status()?
                .success()
            {
                return Err(io::Error::other(format!(
                    "cannot unpack {}",
                    archive.display()
                )));
            }
            for path in paths_in(unpacked)? {
                files.push((path.display().to_string(), std::fs::read(path)?));
            }
            std::fs::remove_dir_all(unpacked)?;
        }
    }
    Ok(files)
}

fn distinct(mut seeds: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
    seeds.retain(|it| it.len() <= SEED_BYTES_MAX);
    seeds.sort();
    seeds.dedup();
    seeds
}

/// The version and the body of a segment snapshot.
fn snapshot(file: &[u8]) -> Option<Vec<u8>> {
    file.starts_with(b"OTLB")
        .then(|| [&file[5..6], &file[ENVELOPE_BYTES..]].concat())
}

pub fn peer_messages() -> io::Result<Vec<Vec<u8>>> {
    let (vote, id) = (
        b"\0\0\0\x01\0\0\0\x01\x01",
        b"\x01\0\0\0\x01\0\0\0\0\0\0\0\0",
    );
    let mut seeds = vec![[&vote[..], id, b"\0"].concat()];
    seeds.extend(crate::written::peer_messages());
    for (path, file) in files()? {
        seeds.extend(snapshot(&file).map(|it| [&vote[..], &it].concat()));
        if path.ends_with(".log") {
            let frames = Batches(file.into()).map_while(Result::ok).take(4);
            seeds.extend(frames.map(|it| [&vote[..], id, id, &it.to_bytes()].concat()));
        }
    }
    Ok(distinct(seeds))
}

/// A partition's record with a field that no release has written yet.
fn with_continuation(value: &[u8]) -> Option<Vec<u8>> {
    let Ok(MetadataRecord::Partition(mut partition)) = record::decode(value) else {
        return None;
    };
    partition.state.continuation = Some(Arc::new(BackupContinuation {
        manifest: 3,
        end_offset: Offset(100),
    }));
    let is_first = partition.partition == 0;
    is_first.then(|| record::encode(&MetadataRecord::Partition(partition)).to_vec())
}

pub fn internal_records() -> io::Result<Vec<Vec<u8>>> {
    let logs = [
        "__cluster_metadata",
        "__consumer_offsets",
        "__transaction_state",
        "__share_group_state",
    ];
    let field = |it: &[u8]| [&(it.len() as u16).to_be_bytes(), it].concat();
    let mut seeds = Vec::new();
    for (path, file) in files()? {
        let choice = logs.iter().position(|it| path.contains(it));
        let Some(choice) = choice.filter(|_| path.ends_with(".log")) else {
            continue;
        };
        let batches = Batches(file.into()).map_while(Result::ok);
        let records = batches
            .filter_map(|it| it.records(1 << 20).ok())
            .flat_map(|it| it.map_while(Result::ok));
        let fields = Vec::from_iter(records.map(|it| {
            let continued = it
                .value
                .as_deref()
                .filter(|_| choice == 0)
                .and_then(with_continuation);
            seeds.extend(continued.map(|it| [vec![0], field(&it)].concat()));
            [it.key, it.value]
                .iter()
                .flatten()
                .flat_map(|it| field(it))
                .collect::<Vec<u8>>()
        }));
        // Metadata records refer to those before them.
        for some in fields.chunks(if choice == 0 { 12 } else { 1 }) {
            seeds.push([vec![choice as u8], some.concat()].concat());
        }
    }
    Ok(distinct(seeds))
}

/// The snapshot of a backup without objects, which continues the tiered segments in this file.
fn outline_after(file: &[u8]) -> Option<Vec<u8>> {
    let end = SegmentSnapshot::decode(file).ok()?.next_offset;
    let outline = SegmentSnapshot {
        log_start_offset: end,
        next_offset: end,
        ..SegmentSnapshot::default()
    };
    snapshot(&outline.encode())
}

/// The metadata of a table as a catalog returns it after the creation.
fn unnumbered(file: &[u8]) -> Option<Vec<u8>> {
    let mut table: serde_json::Value = serde_json::from_slice(file).ok()?;
    table["properties"]["ottla.columns"] = "new".into();
    Some(table.to_string().into())
}

pub fn stored_files() -> io::Result<Vec<Vec<u8>>> {
    let mut seeds = crate::written::stored_files();
    for (path, file) in files()? {
        let mut add =
            |choice: u8, parts: &[&[u8]]| seeds.push([vec![choice], parts.concat()].concat());
        if let Some(snapshot) = snapshot(&file) {
            add(0, &[&snapshot]);
            add(2, &[&[0; 48], &snapshot]);
            if let Some(outline) = outline_after(&file) {
                let length = (snapshot.len() as u16).to_be_bytes();
                add(2, &[&length, &snapshot, &[0; 46], &outline]);
            }
        } else if path.ends_with(".segment") {
            let index = file.windows(4).rposition(|it| it == b"OTRS");
            add(1, &[index.map_or(&[], |it| &file[it + ENVELOPE_BYTES..])]);
        } else if let Some(frames) = file.strip_prefix(b"OTTLABAK\0\0\0\x01") {
            let content = |frame: &[u8]| {
                frame[5..][..bytes::Buf::get_u32(&mut &frame[1..]) as usize].to_vec()
            };
            let manifest = content(frames);
            add(
                3,
                &[&manifest, &[0], &content(&frames[manifest.len() + 9..])],
            );
        } else if path.ends_with(".avro") {
            add(4, &[&file]);
        } else if path.ends_with(".metadata.json") {
            add(5, &[&file]);
            add(5, &[&unnumbered(&file).unwrap_or_default()]);
        }
    }
    Ok(distinct(seeds))
}
