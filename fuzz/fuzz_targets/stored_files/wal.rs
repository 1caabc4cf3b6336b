//! Writes the two files of a write-ahead log, and compares what is read with what has been written.
//!
//! | bytes | input |
//! |---|---|
//! | 8 | the sequence number of the first round |
//! | 1 each | the flags of a round; bits 4 and 5 count the earlier rounds that were under way |
//! | 1 | 0xff |
//! | rest | further records of the last round. With any, the result is not compared |

use bytes::BufMut;
use ottla_storage::codec::encode_envelope;
use ottla_storage::fuzzing::read_wal;

const IS_TORN: u8 = 1;
/// The next round is in the second file.
const ENDS_FILE: u8 = 2;
const HAS_END_MARK: u8 = 4;

const ROUNDS_MAX: usize = 16;
const PAGE_BYTES: usize = 4096;
const SECTOR_BYTES: usize = 512;
const SALT: u64 = 7;

fn with_crc(sequence: u64, rest: &[u8]) -> Vec<u8> {
    let fields = [&SALT.to_be_bytes(), &sequence.to_be_bytes(), rest].concat();
    [&crc32c::crc32c(&fields).to_be_bytes()[..], &fields].concat()
}

/// It has one record whose frames are the sequence number, and one with the overlap.
fn round(sequence: u64, overlap: u64, further: &[u8]) -> Vec<u8> {
    let mut records = vec![1; 48];
    records.put_u32(8);
    records.put_u64(sequence);
    records.put_bytes(0, 40);
    records.put_u64(overlap);
    records.put_u32(0);
    records.put_slice(further);
    with_crc(
        sequence,
        &[&(records.len() as u32).to_be_bytes()[..], &records].concat(),
    )
}

pub fn write_and_read(input: &[u8]) {
    let Some((first, rest)) = input.split_first_chunk() else {
        return;
    };
    let mut parts = rest.splitn(2, |it| *it == 0xff);
    let [flags, further] = [(); 2].map(|()| parts.next().unwrap_or_default());
    let rounds = (u64::from_be_bytes(*first)..=u64::MAX).zip(flags);
    let rounds = Vec::from_iter(rounds.take(ROUNDS_MAX));
    let mut files = [(); 2].map(|()| vec![0; 2 * PAGE_BYTES]);
    let (mut current, mut synced_below, mut intact, mut torn) = (0, 0, Vec::new(), Vec::new());
    for (index, &(sequence, flags)) in rounds.iter().enumerate() {
        let (file, overlap) = (&mut files[current], u64::from(flags >> 4 & 3));
        let is_last = index + 1 == rounds.len();
        let mut round = round(sequence, overlap, if is_last { further } else { &[] });
        if flags & IS_TORN == 0 {
            intact.push(sequence.to_be_bytes().to_vec());
            synced_below = synced_below.max(sequence.saturating_sub(overlap));
        } else {
            round[0] ^= 1;
            torn.push(sequence);
        }
        if flags & HAS_END_MARK != 0 {
            (&mut file[PAGE_BYTES + SECTOR_BYTES..]).put_slice(&with_crc(sequence, &[]));
            synced_below = synced_below.max(sequence.saturating_add(1));
        }
        file.extend(round);
        file.resize(file.len().next_multiple_of(SECTOR_BYTES), 0);
        current |= usize::from(flags & ENDS_FILE != 0);
    }
    for (generation, file) in (1..).zip(&mut files) {
        let header = [generation, SALT, file.len() as u64].map(u64::to_be_bytes);
        (&mut file[..]).put_slice(&encode_envelope(*b"OTWL", 1, &header.concat()));
    }
    let (frames, is_damaged) = read_wal([&files[1], &files[0]]).expect("the disk has room");
    if further.is_empty() {
        assert_eq!(frames, intact);
    }
    // No count of synced rounds can include the greatest sequence number.
    if further.is_empty() && rounds.iter().all(|it| it.0 < u64::MAX) {
        let lacks_synced = torn.first().is_some_and(|it| *it < synced_below);
        // The files do not say how many rounds precede the first valid one, so the reader assumes one.
        let begins_with_two_torn = torn.get(1).is_some_and(|it| *it == rounds[1].0);
        assert!(is_damaged == lacks_synced || lacks_synced && begins_with_two_torn);
    }
}
