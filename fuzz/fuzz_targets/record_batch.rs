//! The records of a produce request: the first byte chooses the rules, the rest is a batch.
//!
//! A batch with a wrong CRC is also tried with its right one, else nothing would ever get past it.

#![no_main]

use std::ops::ControlFlow;

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use ottla_protocol::Offset;
use ottla_protocol::records::{
    Batch, CheckRules, Compression, CompressionError, Record, RecordReaders, TimestampType, check,
};

const LIMIT_BYTES: usize = 1 << 20;

fn rules(choice: u8) -> CheckRules {
    let recompress = [
        None,
        Some((Compression::Lz4, None)),
        Some((Compression::None, None)),
        None,
    ];
    CheckRules {
        max_message_bytes: LIMIT_BYTES,
        max_decompressed_bytes: LIMIT_BYTES,
        decompressed_batch_bytes_max: LIMIT_BYTES << 4,
        timestamp_type: if choice & 1 == 0 {
            TimestampType::CreateTime
        } else {
            TimestampType::LogAppendTime
        },
        timestamp_before_max_ms: i64::MAX,
        timestamp_after_max_ms: if choice & 2 == 0 { i64::MAX } else { 3_600_000 },
        now_ms: 1_700_000_000_000,
        compacted: choice & 4 != 0,
        recompress: recompress[usize::from(choice >> 3) % recompress.len()],
        zstd_allowed: choice & 32 == 0,
        commands: Default::default(),
    }
}

fn check_and_iterate(records: Bytes, rules: &CheckRules) {
    let Ok(checked) = check(records, rules) else {
        return;
    };
    let batch = checked.into_batch();
    assert_eq!(batch.verify_crc(), Ok(()));
    let count = batch.header.record_count;
    let records = batch.records(LIMIT_BYTES).expect("it was checked");
    let offsets = records.map(|read| offset_of(&read).expect("it was checked").0);
    assert!(offsets.eq(0..i64::from(count)));
    compact(&batch);
}

/// Compaction copies the records that it keeps without decoding them.
fn compact(batch: &Batch) {
    let all = |it: &Batch| Result::<Vec<Record>, _>::from_iter(it.records(LIMIT_BYTES)?);
    let kept = batch.retain(LIMIT_BYTES, None, |index, _| index % 2 == 1);
    if let (Ok(records), Ok(kept)) = (all(batch), kept) {
        let expected = Vec::from_iter(records.into_iter().skip(1).step_by(2));
        // A difference of timestamps that overflows wraps when it is written, and saturates when it is read.
        let fits = |it: &Record| it.timestamp.checked_sub(expected[0].timestamp).is_some();
        let found = all(&kept).expect("it has just been written");
        if expected.iter().all(fits) {
            assert_eq!(found, expected);
        }
    }
}

fn offset_of(read: &Result<Record, CompressionError>) -> Option<Offset> {
    match read {
        Ok(record) => Some(record.offset),
        Err(CompressionError::Oversized(it)) => Some(it.head.offset),
        Err(_) => None,
    }
}

/// A reader that pauses after each record returns the same as one that does not, as long as the offsets ascend.
fn read_in_steps(batch: &Batch, choice: u8) {
    let limit_bytes = 1 << (choice % 20);
    let Ok(records) = batch.records(limit_bytes) else {
        return;
    };
    let (readers, mut next) = (RecordReaders::new(limit_bytes), batch.header.base_offset);
    for expected in records.take(100) {
        let Some(offset) = offset_of(&expected).filter(|it| (next..Offset::MAX).contains(it))
        else {
            break;
        };
        let mut step = readers.records(batch, next).expect("it has a reader");
        let read = step.next().expect("it has this record");
        assert_eq!(
            read.map_err(|it| it.to_string()),
            expected.map_err(|it| it.to_string())
        );
        next = offset.saturating_add(1);
        step.pause(next, []);
    }
    let _ = batch.visit_keys(|_| ControlFlow::<()>::Continue(()));
}

fuzz_target!(|input: &[u8]| {
    let Some((&choice, bytes)) = input.split_first() else {
        return;
    };
    let rules = rules(choice);
    let records = Bytes::copy_from_slice(bytes);
    check_and_iterate(records.clone(), &rules);
    if let Ok(batch) = Batch::split_from(&mut records.clone()) {
        read_in_steps(&batch, choice);
        check_and_iterate(batch.with_length_and_crc().to_bytes(), &rules);
    }
});
