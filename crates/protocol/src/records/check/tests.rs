use std::io::Write;

use super::*;
use crate::records::{Attributes, BatchBuilder, ProducerStamp, compress};
use crate::types::{Offset, ProducerEpoch};

fn rules() -> CheckRules {
    CheckRules {
        max_message_bytes: 1_048_588,
        max_decompressed_bytes: 1 << 20,
        decompressed_batch_bytes_max: 1 << 30,
        timestamp_type: TimestampType::CreateTime,
        timestamp_before_max_ms: i64::MAX,
        timestamp_after_max_ms: 3_600_000,
        now_ms: 1_000_000,
        compacted: false,
        recompress: None,
        zstd_allowed: true,
        commands: Default::default(),
    }
}

fn batch(codec: Compression) -> Batch {
    let mut builder = BatchBuilder::new(codec);
    builder.push(1000, Some(b"a"), Some(b"1"), &[("h", None)]);
    builder.push(3000, None, Some(b"2"), &[]);
    builder.push(2000, Some(b"c"), None, &[]);
    builder.build().unwrap()
}

/// Checks a valid batch after a change to its header.
fn changed(change: impl FnOnce(&mut Batch)) -> CheckError {
    let mut batch = batch(Compression::None);
    change(&mut batch);
    check(batch.with_length_and_crc().to_bytes(), &rules()).unwrap_err()
}

#[test]
fn a_valid_batch_is_unchanged_in_every_codec() {
    for id in 0..5 {
        let batch = batch(Compression::from_id(id).unwrap());
        let checked = check(batch.to_bytes(), &rules()).unwrap();
        assert_eq!(checked.batch(), &batch);
    }
}

#[test]
fn no_batch_and_two_batches_are_rejected_and_an_incomplete_second_one_is_ignored() {
    let one = batch(Compression::None).to_bytes();
    assert!(matches!(
        check(Bytes::new(), &rules()),
        Err(CheckError::NotOneBatch(_))
    ));
    assert!(matches!(
        check(one.slice(..70), &rules()),
        Err(CheckError::NotOneBatch(_))
    ));
    let two = [one.clone(), one.clone()].concat();
    assert!(matches!(
        check(two.into(), &rules()),
        Err(CheckError::NotOneBatch(_))
    ));
    let stump = [one.clone(), one.slice(..50)].concat();
    assert!(check(stump.into(), &rules()).is_ok());
}

#[test]
fn an_unknown_format_is_corrupt_and_an_old_one_invalid() {
    let of_format = |magic: u8| {
        let mut bytes = batch(Compression::None).to_bytes().to_vec();
        bytes[16] = magic;
        check(bytes.into(), &rules()).unwrap_err()
    };
    for magic in [0, 1] {
        assert!(matches!(of_format(magic), CheckError::NotOneBatch(_)));
    }
    for magic in [3, 0xff] {
        assert!(matches!(of_format(magic), CheckError::Corrupt(_)));
    }
}

#[test]
fn inconsistent_headers_are_rejected() {
    let cases: [fn(&mut Batch); 7] = [
        |b| b.header.base_offset = Offset(7),
        |b| b.header.record_count = 0,
        |b| b.header.record_count = i32::MAX,
        |b| b.header.last_offset_delta = 3,
        |b| b.header.attributes = b.header.attributes.with_control(true),
        |b| b.header.producer_id = 5,
        |b| b.header.attributes = b.header.attributes.with_transactional(true),
    ];
    for (case, change) in cases.into_iter().enumerate() {
        assert!(
            matches!(changed(change), CheckError::InvalidRecord(_)),
            "case {case}"
        );
    }
    let claims = changed(|b| {
        b.header.record_count = 4;
        b.header.last_offset_delta = 3;
    });
    assert!(matches!(claims, CheckError::CorruptRecords(_)), "{claims}");
    let fewer = changed(|b| {
        b.header.record_count = 2;
        b.header.last_offset_delta = 1;
    });
    assert!(matches!(fewer, CheckError::CorruptRecords(_)), "{fewer}");
}

#[test]
fn a_false_count_of_two_billion_records_costs_no_memory() {
    let error = changed(|b| {
        b.header.record_count = i32::MAX;
        b.header.last_offset_delta = i32::MAX - 1;
    });
    assert!(matches!(error, CheckError::CorruptRecords(_)));
}

#[test]
fn unknown_codecs_and_zstd_in_old_requests_are_unsupported() {
    let error = changed(|b| b.header.attributes = Attributes(6));
    assert!(matches!(error, CheckError::UnsupportedCompression(_)));
    let old = CheckRules {
        zstd_allowed: false,
        ..rules()
    };
    let error = check(batch(Compression::Zstd).to_bytes(), &old).unwrap_err();
    assert!(matches!(error, CheckError::ZstdTooEarly));
}

#[test]
fn a_flipped_bit_anywhere_after_the_crc_is_corrupt() {
    let sound = batch(Compression::None).to_bytes();
    for at in 21..sound.len() {
        let mut flipped = sound.to_vec();
        flipped[at] ^= 4;
        let error = check(flipped.into(), &rules()).unwrap_err();
        let expected = matches!(error, CheckError::Corrupt(BatchError::BadCrc { .. }))
            // The codec bits are checked first.
            || (at == 22 && matches!(error, CheckError::UnsupportedCompression(_)));
        assert!(expected, "byte {at}: {error}");
    }
}

#[test]
fn compressed_and_decompressed_sizes_are_limited() {
    let small = CheckRules {
        max_message_bytes: 80,
        ..rules()
    };
    let error = check(batch(Compression::None).to_bytes(), &small).unwrap_err();
    assert!(matches!(
        error,
        CheckError::TooLarge {
            limit_bytes: 80,
            ..
        }
    ));

    let mut builder = BatchBuilder::new(Compression::Zstd);
    builder.push(0, None, Some(&vec![0; 2_000_000]), &[]);
    let error = check(builder.build().unwrap().to_bytes(), &rules()).unwrap_err();
    assert!(
        matches!(error, CheckError::DecompressedTooLarge { .. }),
        "{error}"
    );
}

/// The value of each record has `size_bytes` bytes.
fn heavy(codec: Compression, records: usize, size_bytes: usize) -> Batch {
    let mut builder = BatchBuilder::new(codec);
    let value = vec![0; size_bytes];
    for _ in 0..records {
        builder.push(0, None, Some(&value), &[]);
    }
    builder.build().unwrap()
}

#[test]
fn the_decompressed_size_limit_applies_to_single_records() {
    let limited = CheckRules {
        max_decompressed_bytes: 1_000,
        ..rules()
    };
    for id in 1..5 {
        let codec = Compression::from_id(id).unwrap();
        assert!(check(heavy(codec, 5_000, 900).to_bytes(), &limited).is_ok());
        let error = check(heavy(codec, 1, 1_000).to_bytes(), &limited).unwrap_err();
        let is_told = matches!(
            error,
            CheckError::DecompressedTooLarge { limit_bytes: 1_000 }
        );
        assert!(is_told, "{codec:?}: {error}");
    }
    let plain = heavy(Compression::None, 1, 1_000);
    assert!(check(plain.to_bytes(), &limited).is_ok());
}

#[test]
fn decompressing_for_a_topic_stops_at_its_largest_batch_size() {
    let rules = CheckRules {
        recompress: Some((Compression::None, None)),
        ..rules()
    };
    let error = check(heavy(Compression::Zstd, 5_000, 900).to_bytes(), &rules).unwrap_err();
    assert!(matches!(error, CheckError::TooLarge { .. }), "{error}");
}

/// The three records of [`batch`], with these offset deltas.
fn with_offsets(codec: Compression, deltas: [u8; 3]) -> Batch {
    let mut batch = batch(Compression::None);
    let mut plain = batch.payload.to_vec();
    let mut at = 0;
    for delta in deltas {
        let varint_bytes = usize::from(plain[at + 2] >= 0x80);
        plain[at + 3 + varint_bytes] = delta * 2;
        at += usize::from(plain[at] / 2) + 1;
    }
    batch.payload = compress(codec, None, &plain).unwrap();
    batch.header.attributes = batch.header.attributes.with_compression(codec);
    batch.with_length_and_crc()
}

#[test]
fn wrong_offset_deltas_are_corrected() {
    for id in 0..5 {
        let codec = Compression::from_id(id).unwrap();
        let sound = check(batch(codec).to_bytes(), &rules()).unwrap();
        for deltas in [[0, 0, 0], [0, 5, 60], [2, 1, 0]] {
            let odd = check(with_offsets(codec, deltas).to_bytes(), &rules()).unwrap();
            odd.batch().verify_crc().unwrap();
            let records = |batch: &Batch| -> Vec<_> {
                let records = batch.records(1 << 20).unwrap();
                records.map(Result::unwrap).collect()
            };
            assert_eq!(records(odd.batch()), records(sound.batch()), "{codec:?}");
            assert_eq!(
                odd.batch().header.attributes,
                sound.batch().header.attributes
            );
        }
    }
}

/// A batch whose records are compressed by `pack`.
fn packed(codec: Compression, pack: impl FnOnce(&[u8]) -> Vec<u8>) -> Batch {
    let mut batch = batch(Compression::None);
    batch.payload = pack(&batch.payload).into();
    batch.header.attributes = batch.header.attributes.with_compression(codec);
    batch.with_length_and_crc()
}

#[test]
fn data_that_java_cannot_read_is_rejected() {
    let linked = |plain: &[u8]| {
        let mut encoder = lz4::EncoderBuilder::new()
            .block_mode(lz4::BlockMode::Linked)
            .build(Vec::new())
            .unwrap();
        encoder.write_all(plain).unwrap();
        encoder.finish().0
    };
    let endless = |plain: &[u8]| {
        let packed = compress(Compression::Lz4, None, plain).unwrap();
        packed[..packed.len() - 4].to_vec()
    };
    for batch in [
        packed(Compression::Lz4, linked),
        packed(Compression::Lz4, endless),
    ] {
        let mut records = batch.records(1 << 20).unwrap();
        assert!(records.all(|record| record.is_ok()), "we read it");
        let error = check(batch.to_bytes(), &rules()).unwrap_err();
        assert!(matches!(error, CheckError::CorruptRecords(_)), "{error}");
    }
}

#[test]
fn snappy_with_several_headers_is_accepted() {
    let snappy = |plain: &[u8]| compress(Compression::Snappy, None, plain).unwrap();
    let two = |plain: &[u8]| [&snappy(&plain[..9])[..], &snappy(&plain[9..]), &[0; 3]].concat();
    check(packed(Compression::Snappy, two).to_bytes(), &rules()).unwrap();
}

#[test]
fn several_gzip_members_are_read_and_other_trailing_data_is_ignored() {
    let gzip = |plain: &[u8]| compress(Compression::Gzip, None, plain).unwrap();
    let two = |plain: &[u8]| [gzip(&plain[..9]), gzip(&plain[9..])].concat();
    let with_zeros = |plain: &[u8]| [&gzip(plain)[..], &[0; 30]].concat();
    for batch in [
        packed(Compression::Gzip, two),
        packed(Compression::Gzip, with_zeros),
    ] {
        check(batch.to_bytes(), &rules()).unwrap();
    }
}

#[test]
fn records_with_timestamps_out_of_range_are_reported() {
    let strict = CheckRules {
        timestamp_before_max_ms: 998_000,
        ..rules()
    };
    match check(batch(Compression::Lz4).to_bytes(), &strict) {
        Err(CheckError::InvalidTimestamps(errors)) => {
            assert_eq!(errors.len(), 1);
            assert_eq!(errors[0].batch_index, 0);
            assert!(
                errors[0].message.contains("[2000, 4600000]"),
                "{}",
                errors[0].message
            );
        }
        other => panic!("{other:?}"),
    }
    let append_time = CheckRules {
        timestamp_type: TimestampType::LogAppendTime,
        ..strict
    };
    assert!(check(batch(Compression::Lz4).to_bytes(), &append_time).is_ok());
}

#[test]
fn a_compacted_topic_requires_keys() {
    let compacted = CheckRules {
        compacted: true,
        ..rules()
    };
    match check(batch(Compression::None).to_bytes(), &compacted) {
        Err(CheckError::InvalidRecords(errors)) => assert_eq!(errors[0].batch_index, 1),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_wrong_max_timestamp_is_corrected() {
    let mut lying = batch(Compression::Gzip);
    lying.header.max_timestamp = 77;
    let checked = check(lying.with_length_and_crc().to_bytes(), &rules()).unwrap();
    assert_eq!(checked.batch(), &batch(Compression::Gzip));
}

#[test]
fn the_codec_of_the_topic_replaces_that_of_the_producer() {
    for from in 0..5 {
        for to in 0..5 {
            let to = Compression::from_id(to).unwrap();
            let from = batch(Compression::from_id(from).unwrap());
            let rules = CheckRules {
                recompress: Some((to, None)),
                ..rules()
            };
            let checked = check(from.to_bytes(), &rules).unwrap().into_batch();
            checked.verify_crc().unwrap();
            assert_eq!(checked.header.attributes.compression(), Some(to));
            let plain = |batch: &Batch| -> Vec<_> {
                batch
                    .records(1 << 20)
                    .unwrap()
                    .map(Result::unwrap)
                    .collect()
            };
            assert_eq!(plain(&checked), plain(&from));
        }
    }
}

#[test]
fn an_idempotent_batch_is_accepted() {
    let mut builder = BatchBuilder::new(Compression::None).with_producer(ProducerStamp {
        producer_id: 7,
        producer_epoch: ProducerEpoch(0),
        base_sequence: 0,
        transactional: true,
    });
    builder.push(-1, None, None, &[]);
    let batch = builder.build().unwrap();
    assert_eq!(batch.header.last_sequence(), 0);
    assert!(check(batch.to_bytes(), &rules()).is_ok());
}

#[test]
fn an_epoch_and_a_sequence_without_a_producer_id_are_ignored() {
    let changes: [fn(&mut Batch); 3] = [
        |b| b.header.base_sequence = 5,
        |b| b.header.producer_epoch = ProducerEpoch(5),
        |b| b.header.producer_id = -2,
    ];
    for change in changes {
        let mut batch = batch(Compression::None);
        change(&mut batch);
        assert!(!batch.header.has_producer());
        let checked = check(batch.clone().with_length_and_crc().to_bytes(), &rules()).unwrap();
        assert_eq!(checked.into_batch(), batch.with_length_and_crc());
    }
}

#[test]
fn log_append_time_from_a_client_becomes_create_time_if_the_topic_uses_it() {
    let sound = batch(Compression::None);
    let mut claims = sound.clone();
    let kind = TimestampType::LogAppendTime;
    claims.header.attributes = claims.header.attributes.with_timestamp_type(kind);
    let bytes = claims.with_length_and_crc().to_bytes();
    assert_eq!(check(bytes.clone(), &rules()).unwrap().into_batch(), sound);
    let stamps = CheckRules {
        timestamp_type: kind,
        ..rules()
    };
    let error = check(bytes, &stamps).unwrap_err();
    assert!(matches!(error, CheckError::InvalidTimestamps(records) if records.len() == 3));
}
