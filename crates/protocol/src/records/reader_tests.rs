//! Tests of the reader of records, and of its pauses.

use bytes::Bytes;
use proptest::prelude::*;

use super::*;
use crate::Offset;

const LIMIT: usize = 100_000;
const CODECS: [Compression; 4] = [
    Compression::Gzip,
    Compression::Snappy,
    Compression::Lz4,
    Compression::Zstd,
];

/// Records from offset 100 on, with values of these sizes.
fn batch_of(codec: Compression, sizes: &[usize]) -> (Batch, Vec<Record>) {
    let (mut builder, mut records) = (BatchBuilder::new(codec), Vec::new());
    for (number, size) in (0..).zip(sizes) {
        let (key, value) = (format!("key {number}"), vec![number as u8; *size]);
        builder.push(number, Some(key.as_bytes()), Some(&value), &[("h", None)]);
        records.push(Record {
            offset: Offset(100 + number),
            timestamp: number,
            key: Some(key.into()),
            value: Some(value.into()),
            headers: vec![RecordHeader {
                key: Bytes::from_static(b"h"),
                value: None,
            }],
        });
    }
    let mut batch = builder.build().unwrap();
    batch.header.base_offset = Offset(100);
    (batch, records)
}

/// An oversized record becomes its head.
fn or_head(read: Result<Record, CompressionError>) -> Record {
    match read {
        Err(CompressionError::Oversized(it)) => it.head,
        read => read.unwrap(),
    }
}

fn sizes() -> impl Strategy<Value = Vec<usize>> {
    let size = prop_oneof![8 => 0..40usize, 3 => 20_000..90_000usize, 1 => LIMIT..2 * LIMIT];
    proptest::collection::vec(size, 1..16)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 60,
        rng_seed: proptest::test_runner::RngSeed::Fixed(122),
        ..ProptestConfig::default()
    })]

    /// Each step skips some offsets or goes back, reads some records, and gives some of those back.
    #[test]
    fn a_reader_that_stops_and_continues_anywhere_returns_the_same_records(
        codec in 0i16..5,
        sizes in sizes(),
        steps in proptest::collection::vec((-1i64..3, 0usize..5, 0usize..3), 1..12),
    ) {
        let codec = Compression::from_id(codec).unwrap();
        let (batch, mut expected) = batch_of(codec, &sizes);
        for (record, size) in expected.iter_mut().zip(&sizes) {
            if *size >= LIMIT && codec != Compression::None {
                (record.value, record.headers) = (None, Vec::new());
            }
        }
        let (readers, mut next) = (RecordReaders::new(LIMIT), Offset(100));
        for (jump, count, unused) in steps {
            next = next.saturating_add(jump);
            let mut records = readers.records(&batch, next).unwrap();
            let mut read = Vec::from_iter(records.by_ref().take(count).map(or_head));
            let wanted = expected.iter().filter(|it| it.offset >= next).take(count);
            prop_assert!(read.iter().eq(wanted), "from {next}");
            let unused = read.split_off(read.len().saturating_sub(unused));
            next = read.last().map_or(next, |it| it.offset.saturating_add(1));
            records.pause(next, unused);
        }
    }

    #[test]
    fn a_damaged_batch_ends_with_an_error(codec in 0i16..5, sizes in sizes(), kept in 0.0..1.0) {
        let codec = Compression::from_id(codec).unwrap();
        let (mut batch, expected) = batch_of(codec, &sizes);
        batch.payload.truncate((batch.payload.len() as f64 * kept) as usize);
        let read = Vec::from_iter(batch.records(RECORD_BYTES_ANY).unwrap());
        let sound = Vec::from_iter(read.iter().map_while(|it| it.as_ref().ok()).cloned());
        prop_assert!(expected.starts_with(&sound));
        prop_assert_eq!(read.len(), expected.len().min(sound.len() + 1));
    }
}

#[test]
fn steps_decompress_a_batch_only_once_after_the_first() {
    for codec in CODECS {
        let (batch, _) = batch_of(codec, &[10_000; 100]);
        let readers = RecordReaders::new(LIMIT);
        for next in (100..200).step_by(10) {
            let mut records = readers.records(&batch, Offset(next)).unwrap();
            let ahead = records.nth(10).map(Result::unwrap);
            assert!(records.skipped_bytes() < 11 * 10_000, "{codec:?} at {next}");
            records.pause(Offset(next + 10), ahead);
        }
        assert_eq!(readers.paused_bytes(), 0);
    }
}

#[test]
fn a_paused_reader_serves_only_its_own_batch_and_the_oldest_is_dropped() {
    let readers = RecordReaders::new(LIMIT);
    for size in 1..50 {
        let (mut batch, expected) = batch_of(Compression::Zstd, &[size; 3]);
        (batch.header.crc, batch.header.batch_length) = (0, 0);
        let mut records = readers.records(&batch, Offset(101)).unwrap();
        let second = records.next().unwrap().unwrap();
        assert_eq!(second, expected[1]);
        records.pause(Offset(101), [second]);
        assert!((1..=16 << 20).contains(&readers.paused_bytes()));
    }
}

#[test]
fn an_oversized_record_has_its_offset_and_size_and_its_key_can_be_read() {
    for codec in CODECS {
        let (batch, _) = batch_of(codec, &[1, 3 * LIMIT, 1]);
        let error = batch.records(LIMIT).unwrap().nth(1).unwrap().unwrap_err();
        assert_eq!(
            error.to_string(),
            "the record at offset 101 has 300016 bytes when it is decompressed, which exceeds the limit of 100000 bytes"
        );
        let (records, mut seen) = (batch.records(LIMIT).unwrap(), Vec::new());
        let visited = records
            .with_parts(RecordParts::WithoutValue)
            .visit(|_, it| {
                seen.push((
                    it.key.unwrap()[4],
                    it.value.unwrap().len(),
                    it.headers().count(),
                ));
                std::ops::ControlFlow::<()>::Continue(())
            });
        assert!(visited.unwrap().is_continue());
        assert_eq!(seen, [(b'0', 1, 1), (b'1', 0, 1), (b'2', 1, 1)]);
    }
}

#[test]
fn the_headers_of_a_record_take_no_more_memory_than_the_limit() {
    let mut builder = BatchBuilder::new(Compression::Zstd);
    builder.push(0, None, None, &[("", None); 1000]);
    let batch = builder.build().unwrap();
    let read = |limit_bytes| batch.records(limit_bytes).unwrap().next().unwrap();
    let needed_bytes = 1000 * size_of::<RecordHeader>();
    assert_eq!(read(needed_bytes).unwrap().headers.len(), 1000);
    assert!(read(needed_bytes - 1).is_err());
}
