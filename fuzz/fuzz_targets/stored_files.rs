//! What Ottla reads from an object store, a backup file or the write-ahead log. The first byte chooses the format, and checksums
//! are added.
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

#[path = "stored_files/wal.rs"]
mod wal;

use bytes::{Buf, BufMut, BytesMut};
use libfuzzer_sys::fuzz_target;
use ottla_client::text::quantities;
use ottla_iceberg::manifest_list::read_list;
use ottla_iceberg::metadata::TableMetadata;
use ottla_storage::SegmentSnapshot;
use ottla_storage::codec::{encode_envelope, put_bytes};
use ottla_tiering::backup::BackupManifest;
use ottla_tiering::layout::{StoredName, segment_key};
use ottla_tiering::object::ObjectIndex;

/// A partition's manifest in the store. The first byte is its version.
fn segment_snapshot(input: &[u8]) -> bytes::Bytes {
    let (version, body) = input.split_first().unwrap_or((&1, &[]));
    encode_envelope(*b"OTLB", (*version).into(), body)
}

/// The snapshot of the tiered segments comes first, after its length as a uint16. It is empty for version 1. The fields of a
/// manifest without kept numbers follow, which take 46 bytes, and then its own snapshot.
fn store_backup(mut input: &[u8]) {
    let length = input.try_get_u16().unwrap_or(0);
    let (tiered, input) = input.split_at(input.len().min(length.into()));
    let (fields, snapshot) = input.split_at(input.len().min(46));
    let (mut body, mut version) = (BytesMut::new(), 1);
    put_bytes(&mut body, &segment_snapshot(snapshot));
    body.put_slice(fields);
    if !tiered.is_empty() {
        put_bytes(&mut body, &segment_snapshot(tiered));
        version = 2;
    }
    if let Ok(manifest) = BackupManifest::decode(&encode_envelope(*b"OTBM", version, &body)) {
        let _ = (manifest.size_bytes(), manifest.tiered_segments());
        let tiered_end = manifest.tiered.map(|it| it.next_offset);
        assert_eq!(tiered_end, (version == 2).then_some(manifest.start));
    }
}

fn object_name(input: &[u8]) {
    let parse = |name: &str| StoredName::parse(Default::default(), name);
    if let Some(StoredName::Segment(object)) = parse(&String::from_utf8_lossy(input)) {
        let again = segment_key(object, 0).rsplit('/').next().and_then(parse);
        assert_eq!(again, Some(StoredName::Segment(object)));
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
    match choice % 8 {
        0 => {
            if let Ok(snapshot) = SegmentSnapshot::decode(&segment_snapshot(rest)) {
                assert!(SegmentSnapshot::decode(&snapshot.encode()).is_ok());
            }
        }
        1 => drop(ObjectIndex::decode(&encode_envelope(*b"OTRS", 1, rest))),
        2 => store_backup(rest),
        3 => backup_file(rest),
        4 => drop(read_list(rest)),
        6 => object_name(rest),
        7 => wal::write_and_read(rest),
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
