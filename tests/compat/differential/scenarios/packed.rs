//! Compressed records in formats that Ottla's client does not produce, and that a broker may or may
//! not accept.

use std::io::Write;

use ottla_protocol::records::{Compression, compress};

use super::records::{KEEP_RECORDS, fetch_from, produce};
use crate::compat::differential::batches;
use crate::compat::differential::broker_pair::BrokerPair;

type CompressFunction = fn(&[u8]) -> Vec<u8>;

/// The position of the flags in an LZ4 frame.
const LZ4_FLAGS: usize = 4;
const LZ4_MORE_FLAGS: usize = 5;

pub(crate) fn forms(pair: &mut BrokerPair) {
    let cases: &[(Compression, CompressFunction)] = &[
        (Compression::Lz4, |it| lz4_by(it, |_| {})), // linked blocks
        (Compression::Lz4, lz4),
        (Compression::Lz4, |it| {
            lz4_by(it, |by| {
                by.block_mode(lz4::BlockMode::Independent)
                    .block_size(lz4::BlockSize::Max4MB)
                    .block_checksum(lz4::liblz4::BlockChecksum::BlockChecksumEnabled)
                    .checksum(lz4::ContentChecksum::ChecksumEnabled);
            })
        }),
        (Compression::Lz4, |it| {
            lz4_by(it, |by| {
                by.block_mode(lz4::BlockMode::Independent)
                    .content_size(it.len() as u64);
            })
        }),
        (Compression::Lz4, |it| [lz4(it), vec![0; 20]].concat()),
        (Compression::Lz4, |it| {
            [lz4(&it[..11]), lz4(&it[11..])].concat()
        }),
        (Compression::Lz4, |it| {
            [&[0x50, 0x2a, 0x4d, 0x18, 0, 0, 0, 0], &lz4(it)[..]].concat()
        }),
        (Compression::Lz4, |it| changed(lz4(it), 0, 0x02)), // the legacy format
        (Compression::Lz4, |it| changed(lz4(it), LZ4_FLAGS, 0xa0)), // version 2
        (Compression::Lz4, |it| changed(lz4(it), LZ4_FLAGS, 0x62)), // a reserved bit
        (Compression::Lz4, |it| changed(lz4(it), LZ4_FLAGS, 0x61)), // a dictionary
        (Compression::Lz4, |it| {
            changed(lz4(it), LZ4_MORE_FLAGS, 0x30)
        }), // an unknown block size
        (Compression::Lz4, |it| {
            changed(lz4(it), LZ4_MORE_FLAGS + 1, 0)
        }), // the header checksum
        (Compression::Lz4, |it| cut(lz4(it), 4)),
        (Compression::Snappy, snappy),
        (Compression::Snappy, |it| changed(snappy(it), 11, 0)), // version 0
        (Compression::Snappy, |it| changed(snappy(it), 11, 2)),
        (Compression::Snappy, |it| changed(snappy(it), 15, 2)), // needs a reader of version 2
        (Compression::Snappy, |it| {
            [snappy(&it[..11]), snappy(&it[11..])].concat()
        }),
        (Compression::Snappy, |it| [snappy(it), vec![0; 3]].concat()),
        (Compression::Snappy, |it| [snappy(it), vec![0; 4]].concat()),
        (Compression::Snappy, |it| snappy(it)[20..].to_vec()), // one raw block
        (Compression::Gzip, |it| [gzip(it), vec![0; 5]].concat()),
        (Compression::Gzip, |it| [gzip(it), vec![0; 30]].concat()),
        (Compression::Gzip, |it| [gzip(it), vec![7; 30]].concat()),
        (Compression::Gzip, |it| {
            [gzip(&it[..11]), gzip(&it[11..])].concat()
        }),
        (Compression::Gzip, |it| cut(gzip(it), 1)),
        (Compression::Gzip, |it| {
            let packed = gzip(it);
            let at = packed.len() - 5;
            changed(packed, at, 0x55) // its checksum
        }),
        (Compression::Gzip, |it| named(gzip(it), 0x08)),
        (Compression::Gzip, |it| named(gzip(it), 0x10)), // a comment
        (Compression::Zstd, |it| {
            [zstd(&it[..11]), zstd(&it[11..])].concat()
        }),
        (Compression::Zstd, |it| [zstd(it), vec![0; 9]].concat()),
        (Compression::Zstd, |it| {
            [&[0x50, 0x2a, 0x4d, 0x18, 0, 0, 0, 0], &zstd(it)[..]].concat()
        }),
        (Compression::Zstd, |it| cut(zstd(it), 1)),
    ];
    let topic = "forms-of-codecs";
    let count = i32::try_from(cases.len()).expect("a few");
    pair.create_topic(topic, count, KEEP_RECORDS);
    // Each case has a partition of its own, so that an accepted one does not change the offsets of
    // the next.
    for (partition, (codec, pack)) in (0..).zip(cases) {
        produce(pair, 9, topic, partition, &batches::packed(*codec, pack));
    }
    for partition in 0..count {
        fetch_from(pair, topic, partition, 0);
    }
}

fn lz4(plain: &[u8]) -> Vec<u8> {
    packed(Compression::Lz4, plain)
}

fn snappy(plain: &[u8]) -> Vec<u8> {
    packed(Compression::Snappy, plain)
}

fn gzip(plain: &[u8]) -> Vec<u8> {
    packed(Compression::Gzip, plain)
}

fn zstd(plain: &[u8]) -> Vec<u8> {
    packed(Compression::Zstd, plain)
}

fn packed(codec: Compression, plain: &[u8]) -> Vec<u8> {
    compress(codec, None, plain)
        .expect("memory suffices")
        .to_vec()
}

fn lz4_by(plain: &[u8], settings: impl FnOnce(&mut lz4::EncoderBuilder)) -> Vec<u8> {
    let mut builder = lz4::EncoderBuilder::new();
    settings(&mut builder);
    let mut encoder = builder.build(Vec::new()).expect("memory suffices");
    encoder.write_all(plain).expect("memory suffices");
    encoder.finish().0
}

fn changed(mut packed: Vec<u8>, at: usize, byte: u8) -> Vec<u8> {
    packed[at] = byte;
    packed
}

fn cut(mut packed: Vec<u8>, count: usize) -> Vec<u8> {
    packed.truncate(packed.len() - count);
    packed
}

/// Adds a text to the header of gzip data.
fn named(mut packed: Vec<u8>, flag: u8) -> Vec<u8> {
    packed[3] = flag;
    packed.splice(10..10, *b"text\0");
    packed
}
