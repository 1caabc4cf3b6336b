//! Batches that no client sends: corrupt ones, and consistent ones with unusual values.

use ottla_protocol::records::{Compression, compress};

use super::records::{KEEP_RECORDS, fetch_all, fetch_from, produce};
use crate::compat::differential::batches;
use crate::compat::differential::broker_pair::BrokerPair;

pub(crate) fn broken(pair: &mut BrokerPair) {
    pair.create_topic("broken", 40, KEEP_RECORDS);
    let batch = batches::plain(&["one", "two"]);
    let changed: Vec<(usize, Vec<u8>, bool)> = vec![
        (70, vec![0xff], false), // the CRC does not match
        (70, vec![0xff], true),  // a record with an invalid length
        (16, vec![1], false),    // magic
        (16, vec![0], false),
        (16, vec![3], false),
        (8, vec![0x7f, 0, 0, 0], false),
        (0, vec![0, 0, 0, 0, 0, 0, 0, 5], false), // base offset
        (12, vec![0, 0, 0, 9], false),            // leader epoch
        (21, vec![0, 5], true),                   // an unknown codec
        (21, vec![0, 7], true),
        (21, vec![0, 0x20], true),    // a control batch
        (21, vec![0, 0x10], true),    // transactional without a producer
        (21, vec![0x40, 0], true),    // unknown attribute bits
        (23, vec![0, 0, 0, 5], true), // last offset delta
        (23, vec![0xff, 0xff, 0xff, 0xff], true),
        (57, vec![0, 0, 0, 7], true),
        (35, vec![0, 0, 0, 0, 0, 0, 0, 1], true), // max timestamp
        (27, vec![0xff; 8], true),                // base timestamp
    ];
    let mut cases: Vec<String> = changed
        .iter()
        .map(|(at, bytes, sealed)| batches::with(&batch, *at, bytes, *sealed))
        .collect();
    cases.extend([
        batches::truncated(&batch, 1),
        batches::truncated(&batch, 70),
        batches::joined(&batch, &batch),
        format!("{batch}00"),
        "hex:00".to_owned(),
    ]);
    // Each case has a partition of its own, so that an accepted one does not change the offsets of
    // the next.
    for version in [3, 9, 13] {
        for (partition, case) in (0..).zip(&cases) {
            produce(pair, version, "broken", partition, case);
        }
    }
    fetch_all(pair, "broken", 0);
}

/// Consistent batches with headers that no client writes.
pub(crate) fn odd_heads(pair: &mut BrokerPair) {
    pair.create_topic("odd-heads", 20, KEEP_RECORDS);
    let batch = batches::plain(&["one", "two"]);
    let idempotent = batches::stamped(77, 0, 0, &["one", "two"]);
    let with_epoch_minus_1 = batches::stamped(78, -1, 0, &["one", "two"]);
    let with_epoch_minus_2 = batches::stamped(79, -2, 0, &["one", "two"]);
    let log_append_time = batches::with(&batch, 21, &[0, 8], true);
    let cases = [
        log_append_time.clone(),
        batches::with(&log_append_time, 35, &[0xff; 8], true), // without a max timestamp
        batches::with(&batch, 57, &[0; 4], true),              // a record count of 0
        batches::with(&batch, 57, &[0xff; 4], true),           // a record count of −1
        batches::with(&batch, 53, &[0; 4], true),              // a sequence without a producer
        batches::with(&batch, 51, &[0; 2], true),              // an epoch without a producer
        batches::with(&idempotent, 53, &[0xff; 4], true),      // a producer without a sequence
        with_epoch_minus_1.clone(),
        with_epoch_minus_2.clone(),
        batches::with(&with_epoch_minus_1, 53, &[0xff; 4], true),
        batches::with(
            &idempotent,
            43,
            &[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xfe],
            true,
        ), // producer id −2
        batches::with(&batch, 8, &[0, 0, 0, 1], false), // a length of 1
        batches::with(&batch, 8, &[0, 0, 0, 0], false),
        batches::with(&batch, 8, &[0xff; 4], false),
        batches::with(&batch, 8, &[0, 0, 0, 48], false),
        batches::with(&batch, 8, &[0, 0, 0, 49], false),
    ];
    for version in [3, 9, 13] {
        for (partition, case) in (0..).zip(&cases) {
            produce(pair, version, "odd-heads", partition, case);
            produce(pair, version, "odd-heads", partition, &batch);
        }
    }
    for (partition, _) in (0..).zip(&cases) {
        fetch_from(pair, "odd-heads", partition, 0);
    }
}

/// Batches whose offset deltas are not 0, 1, 2…
pub(crate) fn odd_offsets(pair: &mut BrokerPair) {
    let gzip = [("compression.type", "gzip"), ("retention.ms", "-1")];
    pair.create_topic("odd-offsets", 5, KEEP_RECORDS);
    pair.create_topic("odd-offsets-gzip", 5, &gzip);
    let codecs = [
        Compression::None,
        Compression::Gzip,
        Compression::Snappy,
        Compression::Lz4,
        Compression::Zstd,
    ];
    for (partition, codec) in (0..).zip(codecs) {
        let batch = batches::packed(codec, |plain| {
            let mut plain = plain.to_vec();
            plain[3] = 8; // the offset delta of the first record
            let packed = compress(codec, None, &plain);
            packed.expect("memory suffices").to_vec()
        });
        for topic in ["odd-offsets", "odd-offsets-gzip"] {
            produce(pair, 9, topic, partition, &batch);
        }
    }
}
