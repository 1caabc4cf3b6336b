//! Corrupt and unreadable files other than the log: those that can be derived from the frames are
//! rebuilt, at a start or while the log is open.

use ottla_platform::disk::{Disk, OpenMode};
use ottla_platform::seed::Random;
use ottla_protocol::Offset;
use ottla_storage::{CheckProgress, Log, LogConfig, LogIndex, OnCorruption, RaftOnly};

use crate::corruption::reopened;
use crate::faults::{killed, logs_of, open};
use crate::support::*;
use crate::transactions::{end, send};

/// All files except the logs, with their content.
fn other_files(harness: &StorageHarness) -> Vec<(String, Vec<u8>)> {
    let files = harness.files().into_iter();
    let beside = files.filter(|it| !it.ends_with(".log"));
    let contents = |it: String| {
        let bytes = harness.disk.contents(&harness.path(&it)).unwrap();
        (it, bytes)
    };
    beside.map(contents).collect()
}

/// A log with several segments and with transactions, some of them aborted, reopened after a clean
/// shutdown.
fn with_transactions() -> (StorageHarness, Log) {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    for n in 0..40 {
        send(&log, n % 3, n as i32 / 3 * 2);
        if n % 7 == 6 {
            end(&log, n % 3, n % 2 == 0);
        }
    }
    (0..3).for_each(|producer| _ = end(&log, producer, producer == 1));
    (0..20).for_each(|_| _ = accepted(append(&log, batch(2, 60, NOW))));
    commit(&harness, &log);
    let harness = harness.restart(vec![log]);
    let log = harness.log(&small_segments());
    (harness, log)
}

/// Checks all segments, which must be valid.
pub(crate) fn check_all_segments(log: &Log) {
    for first_index in log.segment_first_indexes() {
        let mut check = log.check_segment(first_index).unwrap().unwrap();
        while check.advance(300).unwrap() == CheckProgress::InProgress {}
        assert_eq!(check.advance(300).unwrap(), CheckProgress::Complete);
    }
}

fn corrupt(harness: &StorageHarness, name: &str, random: &mut Random) {
    let path = harness.path(name);
    let len = harness.disk.contents(&path).unwrap().len() as u64;
    match (len, random.below(3)) {
        (0, _) => {}
        (_, 0) => harness.disk.lose_sector(&path, random.below(len)).unwrap(),
        (_, 1) => {
            let (byte, bit) = (random.below(len), random.below(8) as u32);
            harness.disk.flip_bit(&path, byte, bit).unwrap();
        }
        _ => harness.disk.remove_file(&path).unwrap(),
    }
}

#[test]
fn a_check_writes_nothing_if_nothing_is_corrupt() {
    let harness = killed(1, &small_segments());
    let recovered = open(&harness, OnCorruption::Reject).unwrap().0;
    for (harness, log) in [reopened(), with_transactions(), (harness, recovered)] {
        harness
            .disk
            .set_faults(|faults| faults.capacity_bytes = Some(1));
        check_all_segments(&log);
    }
}

#[test]
fn a_check_of_an_open_log_rebuilds_corrupt_indexes_and_segment_snapshots() {
    let mut random = Random::new(31);
    for _ in 0..60 {
        let (harness, log) = with_transactions();
        let whole = other_files(&harness);
        let end_offset = log.state().log_end_offset;
        let aborted = log.aborted_transactions(Offset(0), end_offset).unwrap();
        assert!(aborted.len() > 2);
        let last = logs_of(&harness).pop().unwrap();
        let last = last.trim_end_matches(".log");
        let ended = whole.iter().map(|(name, _)| name);
        let endings = ["index", ".boundary"];
        let ended: Vec<&String> = ended
            .filter(|it| endings.iter().any(|end| it.ends_with(end)) && !it.starts_with(last))
            .collect();
        for _ in 0..1 + random.below(3) {
            corrupt(
                &harness,
                ended[random.below(ended.len() as u64) as usize],
                &mut random,
            );
        }
        // rebuilding one file may need the snapshot that is rebuilt by another check
        check_all_segments(&log);
        check_all_segments(&log);
        for (name, bytes) in whole {
            let now = harness.disk.contents(&harness.path(&name)).unwrap();
            assert!(now == bytes, "{name}");
        }
        assert_eq!(
            log.aborted_transactions(Offset(0), end_offset).unwrap(),
            aborted
        );
    }
}

#[test]
fn a_start_can_rebuild_any_file_except_the_log() {
    let mut random = Random::new(32);
    let reference = killed(1, &small_segments());
    let log = reference.log(&small_segments());
    let whole = (
        read_all(&log, 0, 500),
        log.frames(LogIndex(0), LogIndex(40), usize::MAX).unwrap(),
    );
    for _ in 0..60 {
        let harness = killed(1, &small_segments());
        let names: Vec<String> = other_files(&harness)
            .into_iter()
            .map(|(it, _)| it)
            .collect();
        let name = &names[random.below(names.len() as u64) as usize];
        if name == "partition.metadata" {
            continue;
        }
        corrupt(&harness, name, &mut random);
        let (log, _) = open(&harness, OnCorruption::Reject).unwrap();
        let now = (
            read_all(&log, 0, 500),
            log.frames(LogIndex(0), LogIndex(40), usize::MAX).unwrap(),
        );
        assert!(now == whole, "{name}");
        accepted(append(&log, batch(2, 60, NOW)));
        commit(&harness, &log);
        let harness = harness.restart(vec![log]);
        let (log, recovered) = open(&harness, OnCorruption::Reject).unwrap();
        assert!(recovered.clean_shutdown, "{name}");
        assert_eq!(log.state().log_end_offset, Offset(82));
    }
}

#[test]
fn a_rebuilt_header_does_not_bring_back_what_a_truncation_cut_off() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig::default());
    log.append_raft_only(next_id(&log, 1), &RaftOnly::Blank);
    (0..10).for_each(|_| _ = accepted(append(&log, batch(1, 60, NOW))));
    commit(&harness, &log);
    log.truncate_after(Some(LogIndex(5))).unwrap();
    log.append_raft_only(next_id(&log, 2), &RaftOnly::Blank);
    (0..3).for_each(|_| _ = accepted(append(&log, batch(2, 90, NOW))));
    commit(&harness, &log);
    harness.dir.maintain().unwrap();
    let (frames, size_bytes) = (
        log.frames(LogIndex(0), LogIndex(10), usize::MAX).unwrap(),
        log.size_bytes(),
    );
    drop(log);

    let harness = harness.after_kill();
    let header = harness.path("00000000000000000005.raftindex");
    harness.disk.flip_bit(&header, 9, 0).unwrap();
    let log = harness.log(&LogConfig::default());
    assert_eq!(log.size_bytes(), size_bytes);
    assert_eq!(
        log.frames(LogIndex(0), LogIndex(10), usize::MAX).unwrap(),
        frames
    );
}

#[test]
fn a_segment_that_a_crash_left_short_and_without_its_header_grows_again() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    log.append_raft_only(next_id(&log, 1), &RaftOnly::Blank);
    (0..40).for_each(|_| _ = accepted(append(&log, batch(1, 60, NOW))));
    // The journal does not learn that these are durable, so that their loss is no corruption.
    commit(&harness, &log);
    drop(log);
    let harness = harness.after_kill();
    let mut logs = harness.files();
    logs.retain(|name| name.ends_with(".log"));
    assert!(logs.len() > 2);
    let open = |name: &str| {
        harness
            .disk
            .open(&harness.path(name), OpenMode::Write)
            .unwrap()
    };
    open(&logs[1]).set_len(300).unwrap();
    open(&logs[1].replace(".log", ".raftindex"))
        .set_len(0)
        .unwrap();

    let log = harness.log(&small_segments());
    (0..40).for_each(|_| _ = accepted(append(&log, batch(1, 70, NOW))));
    commit(&harness, &log);
    let records = read_all(&log, 0, 500);
    let harness = harness.restart(vec![log]);
    assert_eq!(read_all(&harness.log(&small_segments()), 0, 500), records);
}

#[test]
fn a_start_scans_the_frames_if_the_transaction_index_is_unreadable() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    for n in 0..9 {
        send(&log, 1, n * 2);
        end(&log, 1, n % 2 == 0);
    }
    commit(&harness, &log);
    let end_offset = log.state().log_end_offset;
    let aborted = log.aborted_transactions(Offset(0), end_offset).unwrap();
    let name = logs_of(&harness)
        .pop()
        .unwrap()
        .replace(".log", ".txnindex");
    let harness = harness.restart(vec![log]);
    let whole = harness.disk.contents(&harness.path(&name)).unwrap();
    harness.disk.lose_sector(&harness.path(&name), 0).unwrap();
    let (log, recovered) = open(&harness, OnCorruption::Reject).unwrap();
    assert!(!recovered.clean_shutdown && recovered.scanned_bytes > 0);
    assert_eq!(
        log.aborted_transactions(Offset(0), end_offset).unwrap(),
        aborted
    );
    assert!(harness.disk.contents(&harness.path(&name)).unwrap() == whole);
}

#[test]
fn an_unreadable_transaction_index_is_an_error_until_it_is_rebuilt() {
    let (harness, log) = reopened();
    let first = harness.path(&logs_of(&harness)[0].replace(".log", ".txnindex"));
    let file = harness
        .disk
        .open(&first, ottla_platform::disk::OpenMode::Create)
        .unwrap();
    file.write_all_at(&[1; 34], 0).unwrap();
    harness.disk.lose_sector(&first, 0).unwrap();
    let log = harness.restart(vec![log]).log(&small_segments());
    log.aborted_transactions(Offset(0), Offset(3)).unwrap_err();
    check_all_segments(&log);
    assert!(
        log.aborted_transactions(Offset(0), Offset(3))
            .unwrap()
            .is_empty()
    );
}

#[test]
fn a_failed_sync_of_a_rebuilt_index_fails_the_directory() {
    let (harness, log) = reopened();
    let first = harness.path(&logs_of(&harness)[0].replace(".log", ".index"));
    harness.disk.remove_file(&first).unwrap();
    harness
        .disk
        .set_faults(|faults| faults.sync_fails_after = Some(0));
    let first_index = log.segment_first_indexes()[0];
    let mut check = log.check_segment(first_index).unwrap().unwrap();
    check.advance(u64::MAX).unwrap_err();
    assert_eq!(harness.failures.lock().len(), 1);
}

#[test]
fn a_folder_with_unreadable_identity_is_not_changed() {
    let harness = killed(1, &small_segments());
    harness
        .disk
        .lose_sector(&harness.path("partition.metadata"), 0)
        .unwrap();
    let before = harness.files();
    let error = open(&harness, OnCorruption::Truncate)
        .err()
        .unwrap()
        .to_string();
    assert!(error.contains("partition.metadata is corrupt"), "{error}");
    assert_eq!(harness.files(), before);
}

#[test]
fn votes_may_be_stale_if_the_journal_is_partly_unreadable() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    accepted(append(&log, batch(2, 60, NOW)));
    commit(&harness, &log);
    let answer = SubmissionResult::default();
    log.save_vote(bytes::Bytes::from_static(b"vote"), answer.callback());
    harness.run_until_idle();
    assert!(answer.is_ok());
    drop((log, harness.dir));
    harness.disk.restart_process();
    let journal = &std::path::Path::new(DATA).join("state.journal");
    let len = harness.disk.contents(journal).unwrap().len() as u64;
    harness.disk.lose_sector(journal, len - 1).unwrap();
    let harness = StorageHarness::open(harness.disk).unwrap();
    let (log, _) = open(&harness, OnCorruption::Reject).unwrap();
    assert!(log.vote_may_be_stale());
}
