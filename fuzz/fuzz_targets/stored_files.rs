//! What Ottla reads from an object store or from a backup file. The first byte chooses the format, and checksums are added.
//!
//! The files of `ottla-cli` are included by their paths, because that crate would bring the whole broker into the build.

#![no_main]

#[allow(dead_code, reason = "only the reader is used")]
#[path = "../../crates/cli/src/commands"]
mod commands {
    mod backup {
        pub(super) mod file;
        mod manifest;
    }

    /// Returns whether the file could be read to its end.
    pub fn read_backup(path: &std::path::Path) -> bool {
        let Ok((mut reader, manifest)) = backup::file::BackupReader::open(path) else {
            return false;
        };
        let _ = (manifest.jobs(), manifest.summary(), manifest.counts_json());
        let _ = (manifest.omitted_partitions(), manifest.held_partitions());
        std::iter::from_fn(|| reader.next_batch().transpose()).all(|it| it.is_ok())
    }
}

/// These modules stand in for those of the command line.
mod failure {
    pub struct CommandError;

    impl CommandError {
        pub fn failed(_: String) -> CommandError {
            CommandError
        }
    }
}

mod scan {
    pub struct ScannedBatch {
        pub partition: ottla_client::TopicPartition,
        pub from: ottla_protocol::Offset,
        pub batch: ottla_protocol::records::Batch,
    }
}

mod topic_configs {
    pub type ConfigValues = std::collections::BTreeMap<String, String>;
}

use bytes::{BufMut, BytesMut};
use libfuzzer_sys::fuzz_target;
use ottla_client::text::quantities;
use ottla_iceberg::manifest_list::read_list;
use ottla_iceberg::metadata::TableMetadata;
use ottla_storage::SegmentSnapshot;
use ottla_storage::codec::{encode_envelope, put_bytes};
use ottla_tiering::backup::BackupManifest;
use ottla_tiering::object::ObjectIndex;

/// A partition's manifest in the store. The first byte is its version.
fn segment_snapshot(input: &[u8]) -> bytes::Bytes {
    let (version, body) = input.split_first().unwrap_or((&1, &[]));
    encode_envelope(*b"OTLB", (*version).into(), body)
}

/// The fields of a manifest without kept numbers take 46 bytes. A segment snapshot follows them here.
fn store_backup(input: &[u8]) {
    let (fields, snapshot) = input.split_at(input.len().min(46));
    let mut body = BytesMut::new();
    put_bytes(&mut body, &segment_snapshot(snapshot));
    body.put_slice(fields);
    if let Ok(manifest) = BackupManifest::decode(&encode_envelope(*b"OTBM", 1, &body)) {
        let _ = manifest.size_bytes();
    }
}

/// A zero byte separates the manifest from the content of one batch's frame.
fn backup_file(input: &[u8]) {
    let (mut file, mut crc) = (b"OTTLABAK\0\0\0\x01".to_vec(), 0);
    for (kind, content) in (1..)
        .zip(input.splitn(2, |it| *it == 0))
        .chain([(3, &[][..])])
    {
        let start = file.len();
        file.put_u8(kind);
        file.put_u32(content.len() as u32);
        file.put_slice(content);
        crc = crc32c::crc32c_append(crc, &file[start..]);
        file.put_u32(crc);
    }
    let path = std::env::temp_dir().join(format!("ottla-fuzz-{}", std::process::id()));
    let read = |bytes: &[u8]| {
        std::fs::write(&path, bytes).expect("the file can be written");
        let is_whole = commands::read_backup(&path);
        std::fs::remove_file(&path).expect("the file exists");
        is_whole
    };
    assert!(!(read(&file) && read(&file[..file.len() - 1])));
}

fuzz_target!(|input: &[u8]| {
    let Some((choice, rest)) = input.split_first() else {
        return;
    };
    match choice % 6 {
        0 => {
            if let Ok(snapshot) = SegmentSnapshot::decode(&segment_snapshot(rest)) {
                assert!(SegmentSnapshot::decode(&snapshot.encode()).is_ok());
            }
        }
        1 => drop(ObjectIndex::decode(&encode_envelope(*b"OTRS", 1, rest))),
        2 => store_backup(rest),
        3 => backup_file(rest),
        4 => drop(read_list(rest)),
        _ => {
            if let Ok(table) = TableMetadata::parse(rest) {
                let _ = (
                    table.current_snapshot(),
                    table.columns(),
                    table.partitioning(),
                );
            }
        }
    }
});
