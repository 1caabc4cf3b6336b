//! The format of a WAL file. All integers are big-endian.
//!
//! The file begins with two copies of its header, at positions 0 and 4096. A header is an envelope (see [`crate::codec`])
//! with magic `OTWL` and version 1:
//!
//! | bytes | field |
//! |---|---|
//! | 8 | generation: the file with the lower one has the earlier rounds |
//! | 8 | salt: a random number that tells the rounds of this generation from older bytes, and from clients' data |
//! | 8 | length of the file |
//!
//! Position 4608 may have an end mark, which shows that invalid rounds at the end were not interrupted but damaged:
//!
//! | bytes | field |
//! |---|---|
//! | 4 | CRC-32C of the rest of the mark |
//! | 8 | salt |
//! | 8 | the sequence number of a round in this file that has been synced |
//!
//! Rounds follow from position 8192, each at the next multiple of 512. This program fills the last page of a round with
//! a record of zeros, which belongs to no log. So no page is written twice, and a torn write cannot damage an earlier round.
//!
//! | bytes | field |
//! |---|---|
//! | 4 | CRC-32C of the rest of the round |
//! | 8 | salt |
//! | 8 | sequence number: one more than that of the round before, which may be in the other file |
//! | 4 | length of the records |
//!
//! A record:
//!
//! | bytes | field |
//! |---|---|
//! | 16 + 4 + 8 | topic id, partition, group id |
//! | 8 + 4 | base offset of the segment, and position in its `.log` file |
//! | 8 | the Raft index after the last frame |
//! | 4 + n | length and bytes of the frames |
//!
//! Rounds [overlap](super::rounds), so a crash can leave an invalid round before a valid one. If earlier rounds were under way
//! when a round began, it has a record of no log with their number in place of the Raft index. All rounds before those were synced.

use std::io;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ottla_protocol::Offset;
use uuid::Uuid;

use super::window::FileWindow;
use crate::codec::{ENVELOPE_LEN, MalformedData, decode_envelope, encode_envelope};
use crate::{LogIndex, PartitionIdentity};

const MAGIC: [u8; 4] = *b"OTWL";
const VERSION: u16 = 1;
const FILE_HEADER_LEN: usize = ENVELOPE_LEN + 24;
const SECTOR: u64 = 512;
/// Writes end at a multiple of this, so that the kernel need not read the rest of the page.
pub(super) const PAGE: u64 = 4096;
pub(super) const HEADER_POSITIONS: [u64; 2] = [0, PAGE];
const END_MARK_POSITION: u64 = PAGE + SECTOR;
const END_MARK_LEN: usize = 20;
/// A round takes at most this fraction of a file, and the rest of its last page.
pub(super) const ROUNDS_PER_FILE_MIN: u64 = 8;
pub(super) const FIRST_ROUND_POSITION: u64 = 2 * PAGE;
pub(super) const ROUND_HEADER_LEN: usize = 24;
pub(super) const RECORD_HEADER_LEN: usize = 52;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FileHeader {
    pub(super) generation: u64,
    pub(super) salt: u64,
    pub(super) file_bytes: u64,
}

impl FileHeader {
    /// A page that begins with the header.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut body = BytesMut::new();
        body.put_u64(self.generation);
        body.put_u64(self.salt);
        body.put_u64(self.file_bytes);
        let mut page = encode_envelope(MAGIC, VERSION, &body).to_vec();
        page.resize(PAGE as usize, 0);
        page
    }

    /// The file's second page, with an end mark for this round.
    pub(super) fn encode_with_end_mark(&self, sequence: u64) -> Vec<u8> {
        let mut page = self.encode();
        page[(END_MARK_POSITION - PAGE) as usize..][..END_MARK_LEN]
            .copy_from_slice(&encode_end_mark(self.salt, sequence));
        page
    }

    fn decode(bytes: &[u8]) -> Result<FileHeader, MalformedData> {
        let mut body = decode_envelope(MAGIC, VERSION, bytes)?;
        Ok(FileHeader {
            generation: body.try_get_u64()?,
            salt: body.try_get_u64()?,
            file_bytes: body.try_get_u64()?,
        })
    }
}

/// Says where some adjacent frames belong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RecordHeader {
    pub(crate) identity: PartitionIdentity,
    pub(crate) base_offset: Offset,
    pub(crate) position: u32,
    pub(crate) next_index: LogIndex,
    pub(crate) len: u32,
}

impl RecordHeader {
    pub(super) fn encode_to(&self, to: &mut Vec<u8>) {
        to.put_u128(self.identity.topic_id.as_u128());
        to.put_i32(self.identity.partition);
        to.put_u64(self.identity.group_id);
        to.put_i64(self.base_offset.0);
        to.put_u32(self.position);
        to.put_u64(self.next_index.0);
        to.put_u32(self.len);
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) header: RecordHeader,
    pub(crate) frames: Bytes,
}

impl Record {
    fn decode(from: &mut &[u8]) -> Result<Record, MalformedData> {
        let header = RecordHeader {
            identity: PartitionIdentity {
                topic_id: Uuid::from_u128(from.try_get_u128()?),
                partition: from.try_get_i32()?,
                group_id: from.try_get_u64()?,
            },
            base_offset: Offset(from.try_get_i64()?),
            position: from.try_get_u32()?,
            next_index: LogIndex(from.try_get_u64()?),
            len: from.try_get_u32()?,
        };
        if header.len as usize > from.len() {
            return Err(MalformedData);
        }
        let frames = from.copy_to_bytes(header.len as usize);
        Ok(Record { header, frames })
    }
}

/// Where the next round begins, after one of `len` bytes at `position` that has not been completed yet.
pub(super) fn position_after(position: u64, len: usize) -> u64 {
    (position + len as u64).next_multiple_of(PAGE)
}

/// Adds the record that says how many earlier rounds are under way.
pub(super) fn note_overlap(round: &mut Vec<u8>, earlier_rounds: u64) {
    round.put_bytes(0, RECORD_HEADER_LEN - 12);
    round.put_u64(earlier_rounds);
    round.put_u32(0);
}

/// Completes a round that consists of space for its header and of records, and pads it to the end of its last page.
pub(super) fn complete_round(round: &mut Vec<u8>, salt: u64, sequence: u64, position: u64) {
    let padded_len = (position_after(position, round.len()) - position) as usize;
    if let Some(zeros) = (padded_len - round.len()).checked_sub(RECORD_HEADER_LEN) {
        round.put_bytes(0, RECORD_HEADER_LEN - 4);
        round.put_u32(zeros as u32);
        round.put_bytes(0, zeros);
    }
    let records_len = (round.len() - ROUND_HEADER_LEN) as u32;
    let mut header = &mut round[4..ROUND_HEADER_LEN];
    header.put_u64(salt);
    header.put_u64(sequence);
    header.put_u32(records_len);
    let crc = crc32c::crc32c(&round[4..]);
    round[..4].copy_from_slice(&crc.to_be_bytes());
    round.resize(padded_len, 0);
}

fn encode_end_mark(salt: u64, sequence: u64) -> Vec<u8> {
    let fields = [salt.to_be_bytes(), sequence.to_be_bytes()].concat();
    [&crc32c::crc32c(&fields).to_be_bytes()[..], &fields].concat()
}

/// The sequence number in an end mark, if the mark is valid and has this salt.
fn decode_end_mark(bytes: &[u8], salt: u64) -> Option<u64> {
    let sequence = u64::from_be_bytes(*bytes.last_chunk()?);
    (bytes == encode_end_mark(salt, sequence)).then_some(sequence)
}

/// The valid part of a file.
#[derive(Debug, Default)]
pub(super) struct FileContent {
    generation: u64,
    /// The sequence numbers of the valid rounds.
    sequences: Vec<u64>,
    /// Whether an invalid round lies before the first valid one.
    begins_with_gap: bool,
    /// The file shows that the rounds below this sequence number were synced.
    synced_below: u64,
    records: Vec<Record>,
    /// A part of the file is missing or unreadable.
    is_damaged: bool,
}

impl FileContent {
    /// Finds all valid rounds, also behind invalid ones.
    pub(super) fn read(file: &mut FileWindow) -> io::Result<FileContent> {
        let mut headers = Vec::new();
        for position in HEADER_POSITIONS {
            headers.extend(FileHeader::decode(file.get(position, FILE_HEADER_LEN)?));
        }
        let Some(header) = headers.into_iter().max_by_key(|it| it.generation) else {
            return Ok(FileContent::damaged());
        };
        let marked = decode_end_mark(file.get(END_MARK_POSITION, END_MARK_LEN)?, header.salt);
        let mut content = FileContent {
            generation: header.generation,
            synced_below: marked.map_or(0, |it| it.saturating_add(1)),
            ..FileContent::default()
        };
        let mut position = FIRST_ROUND_POSITION;
        while position < file.file_len {
            let len = round_len(file.get(position, ROUND_HEADER_LEN)?, header).unwrap_or(0);
            let Ok(sequence) = content.add_round(file.get(position, len)?) else {
                position += SECTOR;
                continue;
            };
            content.begins_with_gap |=
                content.sequences.is_empty() && position != FIRST_ROUND_POSITION;
            content.sequences.push(sequence);
            position = (position + len as u64).next_multiple_of(SECTOR);
        }
        content.is_damaged = file.has_lost_bytes || file.file_len < header.file_bytes;
        Ok(content)
    }

    pub(super) fn damaged() -> FileContent {
        FileContent {
            is_damaged: true,
            ..FileContent::default()
        }
    }

    /// Adds the records of a round, if it is valid. Returns its sequence number.
    fn add_round(&mut self, round: &[u8]) -> Result<u64, MalformedData> {
        let (mut header, records) = round
            .split_at_checked(ROUND_HEADER_LEN)
            .ok_or(MalformedData)?;
        let (crc, _salt, sequence) = (header.get_u32(), header.get_u64(), header.get_u64());
        if crc32c::crc32c(&round[4..]) != crc {
            return Err(MalformedData);
        }
        let (mut rest, mut overlapped) = (records, 0);
        while !rest.is_empty() {
            let record = Record::decode(&mut rest)?;
            if record.header.identity.topic_id.is_nil() {
                overlapped = record.header.next_index.0.max(overlapped);
            } else {
                self.records.push(record);
            }
        }
        self.synced_below = sequence.saturating_sub(overlapped).max(self.synced_below);
        Ok(sequence)
    }
}

/// The length of the round that begins with these bytes, if they can be the header of a round in this file.
fn round_len(mut bytes: &[u8], file: FileHeader) -> Option<usize> {
    let (_crc, salt) = (bytes.try_get_u32().ok()?, bytes.try_get_u64().ok()?);
    let (_sequence, len) = (bytes.try_get_u64().ok()?, bytes.try_get_u32().ok()?);
    let is_possible = u64::from(len) <= file.file_bytes / ROUNDS_PER_FILE_MIN + PAGE;
    (salt == file.salt && is_possible).then_some(ROUND_HEADER_LEN + len as usize)
}

/// The valid records of both files.
#[derive(Debug, Default)]
pub(crate) struct WalContent {
    /// In the order in which they were written.
    pub(crate) records: Vec<Record>,
    /// Rounds that were acknowledged may be missing.
    pub(crate) is_damaged: bool,
}

impl WalContent {
    pub(super) fn of(mut files: [FileContent; 2]) -> WalContent {
        files.sort_by_key(|it| it.generation);
        let [mut earlier, later] = files;
        let mut valid = earlier.sequences.iter().chain(&later.sequences).peekable();
        // The later file is begun only after a round in the earlier one.
        let lacks_first = earlier.begins_with_gap || earlier.sequences.is_empty();
        let mut first_missing = valid
            .peek()
            .map_or(0, |it| it.saturating_sub(lacks_first.into()));
        while valid.next() == Some(&first_missing) {
            first_missing = first_missing.saturating_add(1);
        }
        let lacks_synced = first_missing < earlier.synced_below.max(later.synced_below);
        earlier.records.extend(later.records);
        WalContent {
            records: earlier.records,
            is_damaged: earlier.is_damaged || later.is_damaged || lacks_synced,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use ottla_platform::disk::{Disk, OpenMode};
    use ottla_platform::sim::SimDisk;

    use super::*;

    const FILE_BYTES: usize = 64 << 10;

    /// A file with one round for each sequence number. A round takes one page.
    fn file(generation: u64, sequences: std::ops::Range<u64>) -> Vec<u8> {
        overlapping(generation, sequences, 0)
    }

    /// The same, where each round has begun while this many earlier ones were under way.
    fn overlapping(generation: u64, sequences: std::ops::Range<u64>, overlap: u64) -> Vec<u8> {
        let mut file = vec![0; FILE_BYTES];
        write(&mut file, generation, sequences, overlap);
        file
    }

    fn write(file: &mut [u8], generation: u64, sequences: std::ops::Range<u64>, overlap: u64) {
        let header = FileHeader {
            generation,
            salt: 1_000 + generation,
            file_bytes: FILE_BYTES as u64,
        };
        let mut put = |position: u64, bytes: &[u8]| {
            file[position as usize..][..bytes.len()].copy_from_slice(bytes);
        };
        for position in HEADER_POSITIONS {
            put(position, &header.encode());
        }
        let mut position = FIRST_ROUND_POSITION;
        for sequence in sequences {
            let mut round = vec![0; ROUND_HEADER_LEN];
            let record = RecordHeader {
                identity: PartitionIdentity {
                    topic_id: Uuid::from_u128(7),
                    partition: 1,
                    group_id: 2,
                },
                base_offset: Offset(3),
                position: 4,
                next_index: LogIndex(sequence),
                len: 600,
            };
            record.encode_to(&mut round);
            assert_eq!(round.len(), ROUND_HEADER_LEN + RECORD_HEADER_LEN);
            round.put_bytes(9, 600);
            if overlap > 0 {
                note_overlap(&mut round, overlap);
            }
            let next = position_after(position, round.len());
            complete_round(&mut round, header.salt, sequence, position);
            put(position, &round);
            position = next;
        }
    }

    /// The sequence numbers of the valid rounds, and whether the WAL is damaged.
    fn read(files: [&[u8]; 2]) -> (Vec<u64>, bool) {
        let files = files.map(|bytes| {
            let file = SimDisk::new(1)
                .open(Path::new("wal"), OpenMode::Create)
                .unwrap();
            file.write_all_at(bytes, 0).unwrap();
            FileContent::read(&mut FileWindow::new(file).unwrap()).unwrap()
        });
        let content = WalContent::of(files);
        let found = content.records.iter().map(|it| it.header.next_index.0);
        (found.collect(), content.is_damaged)
    }

    fn with_damaged_round(mut file: Vec<u8>, round: usize) -> Vec<u8> {
        file[FIRST_ROUND_POSITION as usize + round * PAGE as usize + 100] ^= 1;
        file
    }

    #[test]
    fn rounds_are_read_in_the_order_of_the_generations() {
        assert_eq!(
            read([&file(3, 7..9), &file(2, 5..7)]),
            (vec![5, 6, 7, 8], false)
        );
        assert_eq!(read([&file(1, 0..0), &file(2, 0..0)]), (vec![], false));
    }

    #[test]
    fn rounds_of_an_earlier_generation_are_ignored() {
        let mut reused = file(1, 0..12);
        write(&mut reused, 3, 14..15, 0);
        assert_eq!(read([&reused, &file(2, 12..14)]), (vec![12, 13, 14], false));
    }

    #[test]
    fn a_round_can_have_the_greatest_sequence_number() {
        let (mut first, mut round) = (file(1, 0..0), vec![0; ROUND_HEADER_LEN]);
        complete_round(&mut round, 1_001, u64::MAX, FIRST_ROUND_POSITION);
        first[FIRST_ROUND_POSITION as usize..][..round.len()].copy_from_slice(&round);
        assert_eq!(read([&first, &file(2, 0..0)]), (vec![], false));
    }

    #[test]
    fn an_invalid_last_round_is_a_torn_write() {
        let torn = with_damaged_round(file(1, 0..3), 2);
        assert_eq!(read([&torn, &file(2, 0..0)]), (vec![0, 1], false));
    }

    #[test]
    fn an_invalid_last_round_is_damage_if_the_end_mark_covers_it() {
        let marked = |salt, sequence| {
            let mut file = with_damaged_round(file(1, 0..3), 2);
            let mark = encode_end_mark(salt, sequence);
            file[END_MARK_POSITION as usize..][..END_MARK_LEN].copy_from_slice(&mark);
            read([&file, &self::file(2, 0..0)])
        };
        assert_eq!(marked(1_001, 2), (vec![0, 1], true));
        assert_eq!(marked(1_001, 1), (vec![0, 1], false));
        assert_eq!(marked(999, 2), (vec![0, 1], false), "an earlier generation");
    }

    #[test]
    fn a_round_of_any_length_ends_in_the_last_sector_of_a_page() {
        for len in ROUND_HEADER_LEN..2 * PAGE as usize {
            let mut round = vec![0; len];
            complete_round(&mut round, 1, 1, FIRST_ROUND_POSITION);
            let stated = ROUND_HEADER_LEN as u64 + u64::from((&round[20..]).get_u32());
            assert_eq!(stated.next_multiple_of(SECTOR), round.len() as u64);
            assert_eq!(round.len(), len.next_multiple_of(PAGE as usize));
        }
    }

    #[test]
    fn an_invalid_round_before_a_valid_one_is_damage() {
        let empty = file(2, 0..0);
        let damaged = |round| with_damaged_round(file(1, 0..3), round);
        assert_eq!(read([&damaged(0), &empty]), (vec![1, 2], true));
        assert_eq!(read([&damaged(1), &empty]), (vec![0, 2], true));
        assert_eq!(read([&damaged(2), &file(2, 3..4)]), (vec![0, 1, 3], true));
        let only = with_damaged_round(file(1, 0..1), 0);
        assert_eq!(read([&only, &file(2, 1..2)]), (vec![1], true));
    }

    #[test]
    fn an_invalid_round_is_a_torn_write_only_if_all_later_ones_overlap_it() {
        for round in 0..6 {
            let torn = with_damaged_round(overlapping(1, 10..16, 2), round);
            assert_eq!(read([&torn, &file(2, 0..0)]).1, round < 3, "round {round}");
            assert_eq!(
                read([&torn, &overlapping(2, 16..17, 2)]).1,
                round < 4,
                "round {round}"
            );
            assert!(read([&torn, &file(2, 16..17)]).1, "round {round}");
        }
    }

    #[test]
    fn one_valid_copy_of_the_header_is_enough() {
        let (mut first, empty) = (file(1, 0..1), file(2, 0..0));
        first[20] ^= 1;
        assert_eq!(read([&first, &empty]), (vec![0], false));
        first[PAGE as usize + 20] ^= 1;
        assert_eq!(read([&first, &empty]), (vec![], true));
    }

    #[test]
    fn a_shortened_or_empty_file_is_damage() {
        let (first, empty) = (file(1, 0..2), file(2, 0..0));
        assert_eq!(read([&first[..12_400], &empty]), (vec![0], true));
        assert_eq!(read([&first, &[]]), (vec![0, 1], true));
    }
}
