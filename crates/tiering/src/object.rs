//! A segment in the store: its batches as in a Kafka log, then an index. The batches are read in *chunks*.
//!
//! The index is an envelope `OTRS` of version 1 with two lists, big-endian:
//!
//! | list | fields |
//! |---|---|
//! | chunks | position 8, size 4, next offset 8, largest timestamp 8, CRC-32C of the batches' headers 4 |
//! | aborted transactions with records here | producer id 8, first offset 8, offset of the marker 8 |
//!
//! Each header has the checksum of its records, so every byte is covered.

use std::io;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ottla_platform::work::blocking;
use ottla_protocol::Offset;
use ottla_protocol::records::Batch;
use ottla_storage::codec::{MalformedData, decode_envelope, encode_envelope, get_list, put_list};
use ottla_storage::{CompletedTransaction, ObjectId, RemoteSegment};

use crate::store::Store;

const MAGIC: [u8; 4] = *b"OTRS";
const VERSION: u16 = 1;
/// How much of an object's end is read in each attempt to find its index. Only many aborted transactions make an
/// index larger than the first size.
const SEARCHED_BYTES: [u64; 3] = [1 << 17, 1 << 22, 1 << 28];
/// How many occurrences of the magic bytes are tried. Each costs a checksum, and records can contain any number.
const CANDIDATES_MAX: usize = 64;
/// Unless one batch is larger. It is what consumers ask of a partition by default.
pub(crate) const CHUNK_BYTES: usize = if cfg!(ottla_sim) { 1 << 10 } else { 1 << 20 };

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Chunk {
    pub position: u64,
    pub size_bytes: u32,
    pub next_offset: Offset,
    pub max_timestamp: i64,
    crc: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObjectIndex {
    pub chunks: Vec<Chunk>,
    pub aborted: Vec<CompletedTransaction>,
}

impl Chunk {
    /// Describes whole batches; `None` if one is corrupt, or is not as `is_expected` wants it.
    pub(crate) fn of(
        position: u64,
        slices: &[Bytes],
        mut is_expected: impl FnMut(&Batch) -> bool,
    ) -> Option<Chunk> {
        let mut chunk = Chunk {
            position,
            max_timestamp: -1,
            ..Chunk::default()
        };
        for mut rest in slices.iter().cloned() {
            chunk.size_bytes = chunk.size_bytes.checked_add(rest.len().try_into().ok()?)?;
            while !rest.is_empty() {
                let batch = Batch::split_from(&mut rest)
                    .ok()
                    .filter(|it| it.verify_crc().is_ok() && is_expected(it))?;
                chunk.crc = crc32c::crc32c_append(chunk.crc, &batch.header.encode());
                chunk.next_offset = batch.header.next_offset();
                chunk.max_timestamp = chunk.max_timestamp.max(batch.header.max_timestamp);
            }
        }
        Some(chunk)
    }

    pub(crate) fn end(&self) -> u64 {
        self.position.saturating_add(self.size_bytes.into())
    }

    pub fn matches(&self, bytes: &Bytes) -> bool {
        Chunk::of(self.position, std::slice::from_ref(bytes), |_| true) == Some(*self)
    }

    /// Its batches, checked.
    pub async fn download(self, store: &Store, key: &str) -> io::Result<Bytes> {
        let bytes = store.get_range(key, self.position..self.end()).await?;
        let checked = blocking(move || self.matches(&bytes).then_some(bytes)).await?;
        checked.ok_or_else(|| store.corrupt(key))
    }
}

/// Whether the store has the object of a listed segment, with the right size and an intact index.
pub(crate) async fn is_stored(
    store: &Store,
    key: &str,
    segment: &RemoteSegment,
) -> io::Result<bool> {
    let size = store.size(key).await?;
    if size != Some(segment.size_bytes + u64::from(segment.index_bytes)) {
        return Ok(false);
    }
    match ObjectIndex::download(store, key, segment).await {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(false),
        checked => checked.map(|_| true),
    }
}

impl ObjectIndex {
    pub async fn download(
        store: &Store,
        key: &str,
        segment: &RemoteSegment,
    ) -> io::Result<ObjectIndex> {
        let end = segment
            .size_bytes
            .saturating_add(segment.index_bytes.into());
        let bytes = store.get_range(key, segment.size_bytes..end).await?;
        ObjectIndex::decode(&bytes).map_err(|_| store.corrupt(key))
    }

    /// Finds the index at the end of an object whose sizes no list records. `None` if there is no such object.
    pub(crate) async fn search(store: &Store, key: &str) -> io::Result<Option<ObjectIndex>> {
        let Some(size) = store.size(key).await? else {
            return Ok(None);
        };
        for tail_bytes in SEARCHED_BYTES.into_iter().filter(|_| size > 0) {
            let start = size.saturating_sub(tail_bytes);
            let tail = store.get_range(key, start..size).await?;
            if let Some(index) = ObjectIndex::at_end_of(&tail, start) {
                return Ok(Some(index));
            }
        }
        let text = format!(
            "{key} is incomplete or damaged: copy it into the store again, or move it out of the store"
        );
        Err(io::Error::new(io::ErrorKind::InvalidInput, text))
    }

    /// `tail` is the end of an object, from the position `start`.
    fn at_end_of(tail: &[u8], start: u64) -> Option<ObjectIndex> {
        let candidates = (0..tail.len())
            .rev()
            .filter(|at| tail[*at..].starts_with(&MAGIC));
        candidates.take(CANDIDATES_MAX).find_map(|at| {
            let index = ObjectIndex::decode(&tail[at..]).ok()?;
            (index.batch_bytes() == start + at as u64).then_some(index)
        })
    }

    fn batch_bytes(&self) -> u64 {
        self.chunks.last().map_or(0, Chunk::end)
    }

    /// The entry in a remote list for the object that has this index.
    pub(crate) fn describe(
        &self,
        object: ObjectId,
        next_offset: Offset,
        now_ms: i64,
    ) -> io::Result<RemoteSegment> {
        let timestamps = self.chunks.iter().map(|chunk| chunk.max_timestamp);
        let max_timestamp = timestamps.max().unwrap_or(-1);
        Ok(RemoteSegment {
            object,
            next_offset,
            size_bytes: self.batch_bytes(),
            index_bytes: self.encode().len().try_into().map_err(io::Error::other)?,
            max_timestamp,
            newest_ms: if max_timestamp < 0 {
                now_ms
            } else {
                max_timestamp
            },
        })
    }

    /// The chunks that end after an offset.
    pub(crate) fn chunks_from(&self, offset: Offset) -> &[Chunk] {
        &self.chunks[self.chunks.partition_point(|it| it.next_offset <= offset)..]
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut body = BytesMut::new();
        put_list(&mut body, &self.chunks, |to, chunk| {
            to.put_u64(chunk.position);
            to.put_u32(chunk.size_bytes);
            to.put_i64(chunk.next_offset.0);
            to.put_i64(chunk.max_timestamp);
            to.put_u32(chunk.crc);
        });
        put_list(&mut body, &self.aborted, |to, aborted| {
            aborted.encode_to(to)
        });
        encode_envelope(MAGIC, VERSION, &body)
    }

    pub fn decode(bytes: &[u8]) -> Result<ObjectIndex, MalformedData> {
        let from = &mut decode_envelope(MAGIC, VERSION, bytes)?;
        let chunks = get_list(from, 32, |from| {
            Ok(Chunk {
                position: from.try_get_u64()?,
                size_bytes: from.try_get_u32()?,
                next_offset: Offset(from.try_get_i64()?),
                max_timestamp: from.try_get_i64()?,
                crc: from.try_get_u32()?,
            })
        })?;
        Ok(ObjectIndex {
            chunks,
            aborted: get_list(from, 24, CompletedTransaction::decode_from)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::records::{BatchBuilder, Compression};

    use super::*;

    #[test]
    fn every_flipped_bit_and_every_missing_byte_of_a_chunk_is_noticed() {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.push(7, Some(b"key"), Some(b"value"), &[]);
        let bytes = Bytes::from(builder.build().unwrap().to_bytes().repeat(2));
        let chunk = Chunk::of(0, std::slice::from_ref(&bytes), |_| true).unwrap();
        assert!(chunk.matches(&bytes));
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.to_vec();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(!chunk.matches(&flipped.into()), "bit {bit}");
            assert!(!chunk.matches(&bytes.slice(..bit / 8)));
        }
    }

    /// Two chunks, which end at the offsets 10 and 20.
    fn index() -> ObjectIndex {
        let chunk = |position, next_offset| Chunk {
            position,
            size_bytes: 100,
            next_offset: Offset(next_offset),
            max_timestamp: 7,
            crc: 9,
        };
        ObjectIndex {
            chunks: vec![chunk(0, 10), chunk(100, 20)],
            aborted: Vec::new(),
        }
    }

    #[test]
    fn a_read_begins_with_the_chunk_that_has_its_offset() {
        let index = index();
        for (offset, position) in [
            (0, Some(0)),
            (9, Some(0)),
            (10, Some(100)),
            (19, Some(100)),
            (20, None),
        ] {
            let first = index.chunks_from(Offset(offset)).first();
            assert_eq!(first.map(|chunk| chunk.position), position, "{offset}");
        }
    }

    #[test]
    fn an_index_is_decoded_only_if_it_is_complete() {
        let bytes = index().encode();
        assert_eq!(ObjectIndex::decode(&bytes).ok(), Some(index()));
        for length in 0..bytes.len() {
            assert!(ObjectIndex::decode(&bytes[..length]).is_err(), "{length}");
        }
    }

    #[test]
    fn an_index_is_found_only_directly_after_its_batches() {
        let object = [&MAGIC.repeat(50)[..], &index().encode()].concat();
        assert_eq!(ObjectIndex::at_end_of(&object, 0), Some(index()));
        assert_eq!(ObjectIndex::at_end_of(&object[150..], 150), Some(index()));
        assert_eq!(ObjectIndex::at_end_of(&object[150..], 0), None);
        assert_eq!(ObjectIndex::at_end_of(&object[..object.len() - 1], 0), None);
    }
}
