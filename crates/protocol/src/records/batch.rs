//! A whole batch, with header and payload separate, so that the log can assign offset and epoch without
//! copying or changing the payload.

use bytes::{Bytes, BytesMut};

use super::BatchHeader;
use super::header::{HEADER_LEN, LENGTH_PREFIX, MAGIC};

/// A batch: its decoded header, and its payload as received (compressed or not). Invariant:
/// `header.batch_length` matches the sizes of header and payload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch {
    pub header: BatchHeader,
    /// The records, encoded and possibly compressed.
    pub payload: Bytes,
}

/// Why a batch cannot be decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// Fewer bytes than the header, or than the length field claims.
    #[error("the record batch is truncated: only {have} of {need} bytes are present")]
    Truncated { have: usize, need: usize },
    /// A length field below the size of a header.
    #[error("batch length {0} is smaller than a batch header")]
    BadLength(i32),
    #[error("record format version {0} is not supported: only version 2 is accepted")]
    BadMagic(i8),
    #[error("checksum mismatch: stored {stored:#010x}, computed {computed:#010x}")]
    BadCrc { stored: u32, computed: u32 },
}

impl Batch {
    /// Takes the first batch from the front of `bytes`. Checks lengths and magic, not the CRC. The payload is
    /// a slice, not a copy.
    ///
    /// # Errors
    /// The bytes do not begin with a complete batch of format 2.
    pub fn split_from(bytes: &mut Bytes) -> Result<Batch, BatchError> {
        let header = parse_header(bytes)?;
        let mut whole = bytes.split_to(header.size_bytes());
        Ok(Batch {
            header,
            payload: whole.split_off(HEADER_LEN),
        })
    }

    /// The size of the whole batch, header included.
    pub fn size_bytes(&self) -> usize {
        HEADER_LEN + self.payload.len()
    }

    /// Verifies the CRC.
    ///
    /// # Errors
    /// [`BatchError::BadCrc`].
    pub fn verify_crc(&self) -> Result<(), BatchError> {
        let (stored, computed) = (self.header.crc, self.header.crc_with(&self.payload));
        if stored == computed {
            Ok(())
        } else {
            Err(BatchError::BadCrc { stored, computed })
        }
    }

    /// Updates the length and CRC in the header to match the contents.
    #[must_use]
    pub fn with_length_and_crc(mut self) -> Batch {
        let length = HEADER_LEN - LENGTH_PREFIX + self.payload.len();
        self.header.batch_length = i32::try_from(length).unwrap_or(i32::MAX);
        self.header.crc = self.header.crc_with(&self.payload);
        self
    }

    /// Copies header and payload to one buffer.
    pub fn to_bytes(&self) -> Bytes {
        let mut all = BytesMut::with_capacity(self.size_bytes());
        all.extend_from_slice(&self.header.encode());
        all.extend_from_slice(&self.payload);
        all.freeze()
    }
}

/// Iterates over the batches in a buffer until its end or the first error. An incomplete batch at the end is
/// an error, which a fetching client may ignore.
#[derive(Debug, Clone)]
pub struct Batches(pub Bytes);

impl Iterator for Batches {
    type Item = Result<Batch, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.0.is_empty() {
            return None;
        }
        let result = Batch::split_from(&mut self.0);
        if result.is_err() {
            self.0.clear();
        }
        Some(result)
    }
}

/// Parses the header of a batch that must be complete in `bytes`.
fn parse_header(bytes: &[u8]) -> Result<BatchHeader, BatchError> {
    let truncated = |need| BatchError::Truncated {
        have: bytes.len(),
        need,
    };
    let header = BatchHeader::parse(bytes).ok_or(truncated(HEADER_LEN))?;
    if header.magic != MAGIC {
        return Err(BatchError::BadMagic(header.magic));
    }
    if header.size_bytes() < HEADER_LEN {
        return Err(BatchError::BadLength(header.batch_length));
    }
    if header.size_bytes() > bytes.len() {
        return Err(truncated(header.size_bytes()));
    }
    Ok(header)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{BatchBuilder, Compression};

    fn sample() -> Batch {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.push(5, Some(b"k"), Some(b"v"), &[]);
        builder.build().unwrap()
    }

    #[test]
    fn two_batches_in_one_buffer_are_separated() {
        let bytes = [sample().to_bytes(), sample().to_bytes()].concat();
        let all: Vec<_> = Batches(bytes.into()).map(Result::unwrap).collect();
        assert_eq!(all, vec![sample(), sample()]);
        all[0].verify_crc().unwrap();
    }

    #[test]
    fn the_error_for_a_truncated_batch_has_the_missing_size() {
        let bytes = sample().to_bytes();
        let need = bytes.len();
        for have in 0..need {
            let error = Batch::split_from(&mut bytes.slice(..have)).unwrap_err();
            assert!(
                matches!(error, BatchError::Truncated { have: h, .. } if h == have),
                "{error}"
            );
        }
    }

    #[test]
    fn wrong_magic_length_and_crc_are_different_errors() {
        let mut bytes = sample().to_bytes().to_vec();
        bytes[16] = 1;
        let error = Batch::split_from(&mut Bytes::from(bytes.clone())).unwrap_err();
        assert_eq!(error, BatchError::BadMagic(1));
        bytes[16] = 2;
        bytes[8..12].copy_from_slice(&(-7i32).to_be_bytes());
        let error = Batch::split_from(&mut Bytes::from(bytes)).unwrap_err();
        assert_eq!(error, BatchError::BadLength(-7));
        let mut flipped = sample();
        flipped.header.max_timestamp ^= 1;
        assert!(matches!(
            flipped.verify_crc(),
            Err(BatchError::BadCrc { .. })
        ));
    }
}
