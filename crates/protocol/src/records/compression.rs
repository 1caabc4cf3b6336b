//! The four codecs, always as streams and with a limit: the decompressed size is known only after
//! decompressing, so memory is never allocated by a claimed length.

use std::io::{self, BufRead, BufReader, Cursor, Read, Write};

use bytes::Bytes;
use flate2::bufread::GzDecoder;
use flate2::write::GzEncoder;

use super::snappy::{SnappyReader, SnappyWriter};
use super::zstd_reader::ZstdReader;
use super::{OversizedRecord, lz4_frame};

/// A compression codec, with its id in the batch attributes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Compression {
    /// Uncompressed.
    None,
    /// RFC 1952.
    Gzip,
    /// Snappy in the Java client's framing, or as a single raw block.
    Snappy,
    /// LZ4 frame format.
    Lz4,
    /// RFC 8878 (KIP-110).
    Zstd,
}

/// Why data cannot be decompressed.
#[derive(Debug, thiserror::Error)]
pub enum CompressionError {
    #[error("unknown compression type {0}")]
    UnknownCodec(i16),
    /// The decompressed size exceeds the limit.
    #[error("decompressed size exceeds the limit of {limit_bytes} bytes")]
    TooLarge { limit_bytes: usize },
    #[error(transparent)]
    Oversized(Box<OversizedRecord>),
    /// The compressed data is corrupt.
    #[error("corrupt {codec} data: {source}")]
    Corrupt {
        codec: &'static str,
        source: io::Error,
    },
}

impl From<CompressionError> for io::Error {
    fn from(error: CompressionError) -> io::Error {
        let kind = match error {
            CompressionError::TooLarge { .. } | CompressionError::Oversized(_) => {
                io::ErrorKind::FileTooLarge
            }
            CompressionError::UnknownCodec(_) | CompressionError::Corrupt { .. } => {
                io::ErrorKind::InvalidData
            }
        };
        io::Error::new(kind, error)
    }
}

const STREAM_BUFFER_BYTES: usize = 16 * 1024;

impl Compression {
    /// The codec with this id; `None` for 5–7.
    pub fn from_id(id: i16) -> Option<Compression> {
        use Compression::{Gzip, Lz4, None as Uncompressed, Snappy, Zstd};
        [Uncompressed, Gzip, Snappy, Lz4, Zstd]
            .into_iter()
            .find(|codec| codec.id() == id)
    }

    pub fn id(self) -> i16 {
        self as i16
    }

    /// The name in `compression.type`; `none` if uncompressed.
    pub fn name(self) -> &'static str {
        match self {
            Compression::None => "none",
            Compression::Gzip => "gzip",
            Compression::Snappy => "snappy",
            Compression::Lz4 => "lz4",
            Compression::Zstd => "zstd",
        }
    }

    /// A stream that decompresses `data`. It may be endless: the caller has to limit what it reads.
    pub(super) fn reader<'a>(
        self,
        data: impl AsRef<[u8]> + Clone + Send + Sync + 'a,
    ) -> io::Result<Box<dyn BufRead + Send + Sync + 'a>> {
        fn buffered<'a>(from: impl Read + Send + Sync + 'a) -> Box<dyn BufRead + Send + Sync + 'a> {
            Box::new(BufReader::with_capacity(STREAM_BUFFER_BYTES, from))
        }
        Ok(match self {
            Compression::None => Box::new(Cursor::new(data)),
            Compression::Gzip => buffered(GzipReader(GzDecoder::new(Cursor::new(data)))),
            Compression::Snappy => Box::new(SnappyReader::new(data)),
            Compression::Lz4 => buffered(lz4::Decoder::new(Cursor::new(data))?),
            Compression::Zstd => buffered(ZstdReader::new(data)),
        })
    }

    /// Whether Java's client supports this variant of the codec. Our library and others support more.
    pub(super) fn is_read_by_java(self, compressed: &[u8]) -> bool {
        self != Compression::Lz4 || lz4_frame::is_read_by_java(compressed)
    }

    pub(super) fn corrupt(self, source: io::Error) -> CompressionError {
        CompressionError::Corrupt {
            codec: self.name(),
            source,
        }
    }
}

/// Reads all gzip members. Like Java, ignores data after the last one that does not begin another.
struct GzipReader<D>(GzDecoder<Cursor<D>>);

impl<D: AsRef<[u8]> + Clone> Read for GzipReader<D> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.0.read(into)?;
            if count > 0 || into.is_empty() {
                return Ok(count);
            }
            let next = GzDecoder::new(self.0.get_ref().clone());
            if next.header().is_none() {
                return Ok(0);
            }
            self.0 = next;
        }
    }
}

/// Decompresses `data` up to `limit_bytes`. Memory use grows with the actual output.
///
/// # Errors
/// The data is corrupt, or exceeds the limit.
pub fn decompress(
    codec: Compression,
    data: &[u8],
    limit_bytes: usize,
) -> Result<Bytes, CompressionError> {
    let mut uncompressed = Vec::new();
    let most = (limit_bytes as u64).saturating_add(1);
    codec
        .reader(data)
        .and_then(|reader| reader.take(most).read_to_end(&mut uncompressed))
        .map_err(|source| codec.corrupt(source))?;
    if uncompressed.len() > limit_bytes {
        return Err(CompressionError::TooLarge { limit_bytes });
    }
    Ok(uncompressed.into())
}

/// Compresses `data` at `level`, in the ranges of Kafka's `compression.*.level` configs (gzip −1 or 1–9, lz4
/// 1–17, zstd −131072–22; ignored by the others). `None` is the codec's default.
///
/// # Errors
/// Compression fails, which happens only when memory is exhausted.
pub fn compress(codec: Compression, level: Option<i32>, data: &[u8]) -> io::Result<Bytes> {
    let mut encoder = Encoder::new(codec, level)?;
    encoder.write_all(data)?;
    encoder.finish().map(Bytes::from)
}

/// Compresses to memory.
pub(super) enum Encoder {
    None(Vec<u8>),
    Gzip(GzEncoder<Vec<u8>>),
    Snappy(SnappyWriter),
    Lz4(lz4::Encoder<Vec<u8>>),
    Zstd(zstd::stream::write::Encoder<'static, Vec<u8>>),
}

impl Encoder {
    pub(super) fn new(codec: Compression, level: Option<i32>) -> io::Result<Encoder> {
        Ok(match codec {
            Compression::None => Encoder::None(Vec::new()),
            Compression::Gzip => {
                let level = level.and_then(|level| u32::try_from(level).ok());
                let level = level.map_or(flate2::Compression::default(), flate2::Compression::new);
                Encoder::Gzip(GzEncoder::new(Vec::new(), level))
            }
            Compression::Snappy => Encoder::Snappy(SnappyWriter::new()),
            Compression::Lz4 => Encoder::Lz4(
                lz4::EncoderBuilder::new()
                    .level(level.unwrap_or(0).max(0).unsigned_abs())
                    .block_size(lz4::BlockSize::Max64KB)
                    .block_mode(lz4::BlockMode::Independent)
                    .checksum(lz4::ContentChecksum::NoChecksum)
                    .build(Vec::new())?,
            ),
            Compression::Zstd => Encoder::Zstd(zstd::stream::write::Encoder::new(
                Vec::new(),
                level.unwrap_or(zstd::DEFAULT_COMPRESSION_LEVEL),
            )?),
        })
    }

    /// The compressed size so far.
    pub(super) fn compressed_bytes(&self) -> usize {
        match self {
            Encoder::None(bytes) => bytes.len(),
            Encoder::Gzip(encoder) => encoder.get_ref().len(),
            Encoder::Snappy(encoder) => encoder.compressed_bytes(),
            Encoder::Lz4(encoder) => encoder.writer().len(),
            Encoder::Zstd(encoder) => encoder.get_ref().len(),
        }
    }

    /// Flushes the codec and returns the compressed data.
    pub(super) fn finish(self) -> io::Result<Vec<u8>> {
        match self {
            Encoder::None(bytes) => Ok(bytes),
            Encoder::Gzip(encoder) => encoder.finish(),
            Encoder::Snappy(encoder) => encoder.finish(),
            Encoder::Lz4(encoder) => {
                let (bytes, result) = encoder.finish();
                result.map(|()| bytes)
            }
            Encoder::Zstd(encoder) => encoder.finish(),
        }
    }
}

impl Write for Encoder {
    fn write(&mut self, uncompressed: &[u8]) -> io::Result<usize> {
        match self {
            Encoder::None(bytes) => bytes.write(uncompressed),
            Encoder::Gzip(encoder) => encoder.write(uncompressed),
            Encoder::Snappy(encoder) => encoder.write(uncompressed),
            Encoder::Lz4(encoder) => encoder.write(uncompressed),
            Encoder::Zstd(encoder) => encoder.write(uncompressed),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const ALL: [Compression; 5] = [
        Compression::None,
        Compression::Gzip,
        Compression::Snappy,
        Compression::Lz4,
        Compression::Zstd,
    ];

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn every_codec_round_trips(seed in proptest::collection::vec(any::<u8>(), 0..300), times in 1usize..400) {
            let uncompressed = seed.repeat(times);
            for codec in ALL {
                let compressed = compress(codec, None, &uncompressed).unwrap();
                prop_assert_eq!(decompress(codec, &compressed, uncompressed.len()).unwrap(), &uncompressed[..], "{:?}", codec);
            }
        }

        #[test]
        fn invalid_data_never_panics(data in proptest::collection::vec(any::<u8>(), 0..200)) {
            for codec in ALL {
                let _ = decompress(codec, &data, 1 << 16);
            }
        }
    }

    #[test]
    fn levels_at_both_ends_of_kafkas_ranges_work() {
        let uncompressed = b"the same words over and over ".repeat(500);
        let levels = [
            (Compression::Gzip, [-1, 9]),
            (Compression::Lz4, [1, 17]),
            (Compression::Zstd, [-131_072, 22]),
        ];
        for (codec, range) in levels {
            for level in range {
                let compressed = compress(codec, Some(level), &uncompressed).unwrap();
                assert_eq!(
                    decompress(codec, &compressed, uncompressed.len()).unwrap(),
                    &uncompressed[..]
                );
            }
        }
    }

    #[test]
    fn a_higher_level_compresses_better() {
        let uncompressed: Vec<u8> = (0..200_000u32)
            .flat_map(|i| (i.wrapping_mul(i) % 7919).to_be_bytes())
            .collect();
        for (codec, low, high) in [
            (Compression::Gzip, 1, 9),
            (Compression::Lz4, 1, 12),
            (Compression::Zstd, 1, 19),
        ] {
            let loose = compress(codec, Some(low), &uncompressed).unwrap().len();
            let tight = compress(codec, Some(high), &uncompressed).unwrap().len();
            assert!(tight < loose, "{codec:?}: {tight} against {loose}");
        }
    }

    #[test]
    fn decompression_stops_at_the_limit() {
        let zeros = vec![0; 10_000_000];
        for codec in [
            Compression::Gzip,
            Compression::Snappy,
            Compression::Lz4,
            Compression::Zstd,
        ] {
            let compressed = compress(codec, None, &zeros).unwrap();
            let result = decompress(codec, &compressed, 1000);
            assert!(
                matches!(
                    result,
                    Err(CompressionError::TooLarge { limit_bytes: 1000 })
                ),
                "{codec:?}"
            );
        }
    }

    #[test]
    fn a_raw_snappy_block_is_decompressed() {
        let compressed = snap::raw::Encoder::new()
            .compress_vec(b"hello hello hello")
            .unwrap();
        assert_eq!(
            decompress(Compression::Snappy, &compressed, 100).unwrap(),
            &b"hello hello hello"[..]
        );
    }

    #[test]
    fn a_snappy_block_that_claims_four_gigabytes_is_rejected_immediately() {
        let bomb = [0xff, 0xff, 0xff, 0xff, 0x0f, 0x00];
        assert!(decompress(Compression::Snappy, &bomb, usize::MAX).is_err());
    }
}
