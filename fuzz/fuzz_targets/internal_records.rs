//! The records of the metadata log and its snapshots, and of the coordinators' topics.
//!
//! The first byte chooses the log. Fields follow, each after its length as a uint16: metadata records, or a key and a value.

#![no_main]

use std::fmt::Debug;

use libfuzzer_sys::fuzz_target;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::record::{self, SnapshotPart, SnapshotRecord, SnapshotSummary};
use ottla_metadata::snapshot::{SnapshotProgress, SnapshotReader, snapshot_records};
use ottla_protocol::Offset;
use ottla_protocol::records::RecordBytes;

fn fields(mut input: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = input.split_first_chunk()?;
        let field;
        (field, input) = rest.split_at(rest.len().min(u16::from_be_bytes(*length).into()));
        Some(field)
    })
}

fn metadata(input: &[u8]) {
    let mut records = Vec::new();
    for field in fields(input) {
        let Ok(decoded) = record::decode(field) else {
            continue;
        };
        let encoded = record::encode(&decoded);
        assert!(encoded.len() <= decoded.size_bytes_max());
        let again = record::decode(&encoded).expect("it has just been encoded");
        assert_eq!(record::encode(&again), encoded);
        records.push(encoded);
    }
    let begin_offset = Offset::ZERO;
    let mut reader = SnapshotReader::new(begin_offset, MetadataImage::default());
    let part = SnapshotRecord::Part(SnapshotPart {
        begin_offset,
        records,
    });
    assert_eq!(reader.read(part), Ok(SnapshotProgress::Incomplete));
    let end = SnapshotRecord::End(SnapshotSummary {
        begin_offset,
        time_ms: 0,
        parts: 1,
        size_bytes: 0,
    });
    let Ok(SnapshotProgress::Complete(image)) = reader.read(end) else {
        panic!("the snapshot is complete, and all its records can be decoded");
    };
    // An image that no controller would have made may be rejected.
    if let Ok(records) = snapshot_records(&image, begin_offset, 0) {
        records.for_each(drop);
    }
}

type Decode<R, E> = fn(Option<&[u8]>, Option<&[u8]>) -> Result<Option<R>, E>;

fn coordinator<R, E: Debug>(input: &[u8], decode: Decode<R, E>, encode: fn(&R) -> RecordBytes) {
    let mut fields = fields(input);
    if let Ok(Some(record)) = decode(fields.next(), fields.next()) {
        let encoded = encode(&record);
        let again = decode(encoded.key.as_deref(), encoded.value.as_deref());
        let again = again.expect("it has just been encoded");
        assert_eq!(again.as_ref().map(encode), Some(encoded));
    }
}

fuzz_target!(|input: &[u8]| {
    use ottla_group_coordinator::record as groups;
    use ottla_share::state as shares;
    use ottla_transactions::record as transactions;

    let Some((choice, rest)) = input.split_first() else {
        return;
    };
    match choice % 4 {
        0 => metadata(rest),
        1 => coordinator(rest, groups::decode, groups::encode),
        2 => coordinator(rest, transactions::decode, transactions::encode),
        _ => coordinator(rest, shares::decode, shares::encode),
    }
});
