use ottla_platform::sim::SimDisk;
use ottla_protocol::LeaderEpoch;

use super::*;

fn identity(n: u64) -> PartitionIdentity {
    PartitionIdentity {
        topic_id: Uuid::from_u128(1 << 100),
        partition: 3,
        group_id: n,
    }
}

fn state(n: u64) -> JournaledState {
    JournaledState {
        vote: Some(Bytes::copy_from_slice(&n.to_be_bytes())),
        committed: Some(LogId {
            term: LeaderEpoch(1),
            index: LogIndex(n),
        }),
        log_start_offset: Offset(n as i64),
        durable_index: LogIndex(n + 1),
        truncating_to: n.is_multiple_of(2).then_some(LogIndex(n)),
        vote_may_be_stale: false,
    }
}

fn open(disk: &SimDisk) -> (StateJournal, bool) {
    open_with(disk, false, &[])
}

/// Opens the journal of a directory that has these partitions.
fn open_with(
    disk: &SimDisk,
    was_clean: bool,
    partitions: &[PartitionIdentity],
) -> (StateJournal, bool) {
    disk.create_dir_all(Path::new("d")).unwrap();
    disk.sync_dir(Path::new("")).unwrap();
    let partitions = || Ok(partitions.to_vec());
    let disk = Arc::new(disk.clone());
    StateJournal::open(disk, Path::new("d"), was_clean, 99, partitions).unwrap()
}

#[test]
fn the_last_synced_state_survives_a_power_cut() {
    for seed in 0..100 {
        let disk = SimDisk::new(seed);
        let (mut journal, _) = open(&disk);
        journal.set(identity(1), state(1));
        journal.set(identity(2), state(2));
        journal.sync().unwrap();
        journal.set(identity(1), state(10));
        journal.remove(identity(2));
        journal.write().unwrap();
        disk.power_on();
        let (journal, damaged) = open(&disk);
        assert!(!damaged, "seed {seed}");
        let first = journal.get(&identity(1)).unwrap();
        assert!(
            [state(1), state(10)].contains(first),
            "seed {seed}: {first:?}"
        );
        assert!([None, Some(&state(2))].contains(&journal.get(&identity(2))));
    }
}

#[test]
fn a_power_cut_before_a_sync_puts_no_vote_in_doubt() {
    for seed in 0..100 {
        let disk = SimDisk::new(seed);
        let (mut journal, _) = open(&disk);
        journal.set(identity(0), state(0));
        journal.sync().unwrap();
        for n in 1..100 {
            journal.set(identity(n % 7), state(n));
            journal.write().unwrap();
        }
        disk.power_on();
        let all = [0, 1].map(identity);
        assert!(!open_with(&disk, false, &all).1, "seed {seed}");
    }
}

#[test]
fn corruption_before_a_later_record_is_reported_and_a_torn_end_is_not() {
    let disk = SimDisk::new(0);
    let (mut journal, _) = open(&disk);
    for n in 1..=3 {
        journal.set(identity(n), state(n));
        journal.sync().unwrap();
    }
    let bytes = disk.contents(Path::new("d/state.journal")).unwrap();
    let without = bytes.len() - HEAD_LEN - 8;
    let record = without / 3;
    for at in 0..bytes.len() {
        let mut flipped = bytes.clone();
        flipped[at] ^= 0x20;
        let (generation, saved, damaged) = read_all(&flipped);
        let last = at >= HEAD_LEN + 2 * record + 8;
        assert_eq!(damaged, !last, "byte {at}");
        let in_head = at < HEAD_LEN;
        assert_eq!(
            (generation.is_none(), saved.len()),
            (in_head, if in_head { 3 } else { 2 })
        );
        assert!(!read_all(&bytes[..at]).2, "cut at {at}");
    }
}

/// Whether votes are in doubt if the first of two records is lost, and its sync had ended or not when the
/// second one was made.
fn is_in_doubt(has_synced: bool) -> bool {
    let disk = SimDisk::new(0);
    let (mut journal, _) = open(&disk);
    journal.set(identity(1), state(1));
    journal.write().unwrap();
    let (file, len) = journal.unsynced().unwrap();
    if has_synced {
        file.sync_data().unwrap();
        journal.record_synced(&file, len);
    }
    journal.set(identity(2), state(2));
    journal.sync().unwrap();
    assert!(journal.unsynced().is_none());
    let in_first = HEAD_LEN as u64 + 12;
    disk.flip_bit(Path::new("d/state.journal"), in_first, 0)
        .unwrap();
    open_with(&disk, false, &[identity(1)]).1
}

#[test]
fn a_record_counts_as_synced_only_when_the_sync_has_ended() {
    assert!(is_in_doubt(true));
    assert!(!is_in_doubt(false));
}

#[test]
fn an_unclean_shutdown_begins_a_new_generation() {
    let disk = SimDisk::new(0);
    assert_eq!(open(&disk).0.generation(), 99);
    assert_eq!(open(&disk).0.generation(), 100);
    assert_eq!(open_with(&disk, true, &[]).0.generation(), 100);
}

#[test]
fn a_vote_stays_in_doubt_after_a_loss_until_it_is_confirmed() {
    let path = Path::new("d/state.journal");
    let all = [1, 2].map(identity);
    let is_stale = |journal: &StateJournal, n| journal.get(&identity(n)).unwrap().vote_may_be_stale;
    for is_missing in [true, false] {
        let disk = SimDisk::new(0);
        let (mut journal, _) = open_with(&disk, false, &[]);
        journal.set(identity(1), state(1));
        journal.sync().unwrap();
        if is_missing {
            disk.remove_file(path).unwrap()
        } else {
            disk.flip_bit(path, 7, 0).unwrap()
        }
        assert!(open_with(&disk, false, &all).1);
        let (mut journal, is_lost_again) = open_with(&disk, false, &all);
        assert!(!is_lost_again && is_stale(&journal, 1) && is_stale(&journal, 2));
        journal.set(identity(1), state(2));
        journal.sync().unwrap();
        let (journal, _) = open_with(&disk, false, &all);
        assert!(!is_stale(&journal, 1) && is_stale(&journal, 2));
    }
}

#[test]
fn a_long_journal_is_rewritten_with_all_its_state() {
    let disk = SimDisk::new(0);
    let (mut journal, _) = open(&disk);
    journal.set(identity(0), state(0));
    for n in 0..20_000 {
        journal.set(identity(1), state(n));
        journal.write().unwrap();
    }
    assert!(journal.len <= REWRITE_BYTES);
    journal.sync().unwrap();
    drop(journal);
    let (journal, _) = open(&disk);
    assert_eq!(journal.get(&identity(0)), Some(&state(0)));
    assert_eq!(journal.get(&identity(1)), Some(&state(19_999)));
}

#[test]
fn a_state_that_was_read_earlier_does_not_replace_a_later_one() {
    let (mut journal, _) = open(&SimDisk::new(1));
    let read = |journal: &StateJournal, n| JournalUpdate {
        identity: identity(1),
        state: state(n),
        stamp: journal.stamps.next(),
    };
    let (first, second) = (read(&journal, 1), read(&journal, 2));
    journal.update(second);
    journal.update(first);
    assert_eq!(journal.get(&identity(1)), Some(&state(2)));
    let before_removal = read(&journal, 3);
    journal.remove(identity(1));
    journal.update(before_removal);
    assert_eq!(journal.get(&identity(1)), None);
}
