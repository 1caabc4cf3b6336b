//! Several directories of one broker: where logs go, which directories are rejected, and moves between them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use ottla_platform::disk::Disk;
use ottla_storage::{
    DirectoryMeta, DiskCondition, IoDriver, Log, LogCopy, LogDirOptions, LogDirSet, LogDirSetError,
    LogIndex, OnCorruption, PartitionIdentity, RaftOnly, WalOptions,
};
use uuid::Uuid;

use crate::support::*;

/// Opens these directories beside that of the harness; `first_id` numbers the new ones.
fn open_set(
    harness: &StorageHarness,
    others: &[&str],
    first_id: u128,
) -> Result<LogDirSet, LogDirSetError> {
    open_set_without(harness, others, first_id, &[])
}

fn open_set_without(
    harness: &StorageHarness,
    others: &[&str],
    first_id: u128,
    lost: &[String],
) -> Result<LogDirSet, LogDirSetError> {
    let other = |(path, id): (&&str, u128)| {
        let options = LogDirOptions {
            clock: harness.clock.clone(),
            io_driver: IoDriver::Manual,
            writers: 1,
            open_files_max: 3,
            mapped_files_max: 100,
            reserve_bytes: 0,
            memory: Default::default(),
            wal: WalOptions::default(),
            on_failure: Box::new(|_| ()),
        };
        (PathBuf::from(path), Uuid::from_u128(id), options)
    };
    LogDirSet::open(
        harness.dir.clone(),
        others.iter().zip(first_id..).map(other).collect(),
        lost,
    )
}

fn enrolled(harness: &StorageHarness, others: &[&str]) -> LogDirSet {
    let set = open_set(harness, others, 100).unwrap();
    set.enroll().unwrap();
    set
}

fn open_in(set: &LogDirSet, n: u64) -> Log {
    let name = format!("topic-{n}");
    let dir = set.locate(&name, identity(n), false).unwrap();
    let opened = Log::open(
        &dir,
        &name,
        identity(n),
        small_segments(),
        OnCorruption::Reject,
    );
    opened.unwrap().0
}

fn write(log: &Log, batches: i32) {
    (0..batches).for_each(|n| _ = accepted(append(log, batch(1 + n % 3, 60, NOW))));
    log.submit(Box::new(Result::unwrap));
    while log.directory().run_pending() {}
}

/// A log in the first of two directories, with a vote and several segments.
fn filled(seed: u64) -> (StorageHarness, LogDirSet, Log) {
    let harness = StorageHarness::new(seed);
    let set = enrolled(&harness, &["second"]);
    let log = open_in(&set, 0);
    log.append_raft_only(next_id(&log, 1), &RaftOnly::Blank);
    log.save_vote(Bytes::from_static(b"vote"), Box::new(Result::unwrap));
    write(&log, 30);
    (harness, set, log)
}

#[test]
fn a_new_log_goes_to_the_directory_with_the_fewest_unless_that_is_cordoned() {
    let harness = StorageHarness::new(1);
    let set = enrolled(&harness, &["second", "third"]);
    let place = |n| {
        set.position_of(
            &set.locate(&format!("topic-{n}"), identity(n), false)
                .unwrap(),
        )
        .unwrap()
    };
    assert_eq!([0, 1, 2, 3].map(place), [0, 1, 2, 0]);
    set.set_cordoned([1].into());
    assert_eq!([4, 5, 6, 1].map(place), [2, 0, 2, 1]);
}

#[test]
fn a_log_in_two_directories_is_not_opened() {
    let (harness, set, _log) = filled(1);
    harness
        .disk
        .create_dir_all(Path::new("second/topic-0"))
        .unwrap();
    let error = set.locate("topic-0", identity(0), false).err().unwrap();
    assert!(
        error.to_string().contains("topic-0 exists in both ")
            && error.to_string().contains(" and second:"),
        "{error}"
    );
}

#[test]
fn a_directory_is_missing_unless_it_was_closed_without_logs() {
    let harness = StorageHarness::new(1);
    let set = enrolled(&harness, &["second", "third"]);
    (0..2).for_each(|n| open_in(&set, n).close().unwrap());
    set.close().unwrap();
    drop(set);
    let harness = harness.after_power_cut();
    let set = open_set(&harness, &[], 200).unwrap();
    assert_eq!(set.missing(), ["AAAAAAAAAAAAAAAAAAAAZA"]);
    assert_eq!(Vec::from_iter(set.identities().unwrap()), [identity(0)]);

    // Once it is given up, its logs are outdated.
    set.enroll().unwrap();
    drop(set);
    let harness = harness.after_power_cut();
    assert!(matches!(
        open_set(&harness, &["second"], 300),
        Err(LogDirSetError::Foreign(_))
    ));
    assert!(
        open_set(&harness, &["third"], 300)
            .unwrap()
            .missing()
            .is_empty()
    );
}

#[test]
fn an_older_copy_of_a_directory_is_refused() {
    let harness = StorageHarness::new(1);
    drop(enrolled(&harness, &["second"]));
    let old = DirectoryMeta::read(&harness.disk, Path::new("second"))
        .unwrap()
        .unwrap();
    let harness = harness.after_kill();
    drop(enrolled(&harness, &["second"]));
    old.write(&harness.disk, Path::new("second")).unwrap();
    let harness = harness.after_kill();
    assert!(matches!(
        open_set(&harness, &["second"], 200),
        Err(LogDirSetError::Outdated(_))
    ));
}

/// Makes the directory of this log fail. Only its next sync fails, so that the failure can be recorded.
fn fail_directory_of(harness: &StorageHarness, log: &Log) {
    accepted(append(log, batch(1, 60, NOW)));
    log.submit(Box::new(drop));
    harness
        .disk
        .set_faults(|faults| faults.sync_fails_once = true);
    while log.directory().run_pending() {}
    assert_eq!(log.directory().condition(), DiskCondition::Failed);
}

/// The position of the directory that a log is in or would get.
fn place(set: &LogDirSet, n: u64) -> Option<usize> {
    set.position_of(&set.locate(&format!("topic-{n}"), identity(n), false).ok()?)
}

#[test]
fn no_log_is_created_in_place_of_one_that_a_failed_directory_may_hold() {
    let harness = StorageHarness::new(1);
    let set = enrolled(&harness, &["second"]);
    (0..4).for_each(|n| write(&open_in(&set, n), 3));
    drop(set);
    // Log 1 is open when the directory fails, and log 3 is not open yet.
    let harness = harness.after_kill();
    let set = enrolled(&harness, &["second"]);
    fail_directory_of(&harness, &open_in(&set, 1));
    let (first, second) = (Some(0), Some(1));
    assert_eq!(
        [0, 1, 3, 4].map(|n| place(&set, n)),
        [first, None, None, first]
    );
    set.close().unwrap();
    drop(set);

    harness
        .disk
        .rename(Path::new("second"), Path::new("away"))
        .unwrap();
    let mut harness = harness;
    for listed in [&["second"][..], &[]] {
        harness = harness.after_kill();
        let set = enrolled(&harness, listed);
        assert!(set.missing().is_empty() && set[1].has_failed());
        assert_eq!([0, 1, 5].map(|n| place(&set, n)), [first, None, None]);
        set.set_assigned_logs(&(0..4).map(identity).collect())
            .unwrap();
        assert_eq!([1, 3, 5].map(|n| place(&set, n)), [None, None, first]);
    }

    harness
        .disk
        .rename(Path::new("away"), Path::new("second"))
        .unwrap();
    let harness = harness.after_kill();
    let set = enrolled(&harness, &["second"]);
    assert_eq!([1, 3].map(|n| place(&set, n)), [second, second]);
    assert_eq!(open_in(&set, 3).state().next_index, LogIndex(3));
}

#[test]
fn a_failed_directory_that_is_declared_lost_is_missing_and_can_be_replaced() {
    let harness = StorageHarness::new(1);
    let set = enrolled(&harness, &["second"]);
    set.set_cordoned([0].into());
    fail_directory_of(&harness, &open_in(&set, 0));
    let lost = [set[1].id()];
    drop(set);
    harness.disk.remove_dir_all(Path::new("second")).unwrap();
    let harness = harness.after_kill();
    let set = open_set_without(&harness, &["second"], 200, &lost).unwrap();
    assert_eq!((set.missing(), set.usable().count()), (lost.into(), 2));
    set.enroll().unwrap();
    drop(set);
    let set = open_set(&harness.after_kill(), &["second"], 300).unwrap();
    assert!(set.missing().is_empty() && set.len() == 2);
}

#[test]
fn a_directory_is_stalled_while_its_work_waits_and_gets_no_new_logs() {
    let harness = StorageHarness::new(1);
    let set = enrolled(&harness, &["second"]);
    let logs = [0, 1, 2].map(|n| open_in(&set, n));
    harness.clock.advance(Duration::from_secs(60));
    accepted(append(&logs[1], batch(1, 60, NOW)));
    logs[1].submit(Box::new(Result::unwrap));
    assert_eq!(set[1].condition(), DiskCondition::Healthy);
    harness.clock.advance(Duration::from_secs(5));
    assert!(set[1].condition().is_stalled() && !set[0].condition().is_stalled());
    assert_eq!([1, 3].map(|n| place(&set, n)), [Some(1), Some(0)]);
    while set[1].run_pending() {}
    harness.clock.advance(Duration::from_secs(60));
    assert_eq!(set[1].condition(), DiskCondition::Healthy);
}

#[test]
fn a_move_copies_what_is_appended_and_truncated_meanwhile() {
    let (_harness, set, log) = filled(1);
    let mut copy = LogCopy::begin(log.clone(), set[1].clone()).unwrap();
    while copy.advance(700).unwrap() > 0 {}
    assert_eq!(copy.copied_and_remaining_bytes(), (log.size_bytes(), 0));
    log.truncate_after(Some(LogIndex(12))).unwrap();
    log.append_raft_only(next_id(&log, 2), &RaftOnly::Blank);
    write(&log, 20);
    copy.advance(100).unwrap();
    let before = (read_all(&log, 0, 500), log.state());
    log.close().unwrap();
    copy.complete().unwrap();
    copy.switch().unwrap();
    drop(log);

    let opened = Log::open(
        &set[1],
        "topic-0",
        identity(0),
        small_segments(),
        OnCorruption::Reject,
    );
    let (log, recovered) = opened.unwrap();
    assert!(recovered.clean_shutdown);
    assert_eq!((read_all(&log, 0, 500), log.state()), before);
    assert!(set.first().partition_directories().unwrap().is_empty());
}

/// Moves the log to the directory at this position, and opens it there.
fn try_to_move(set: &LogDirSet, log: Log, to: usize) -> std::io::Result<()> {
    let mut copy = LogCopy::begin(log.clone(), set[to].clone())?;
    copy.advance(2_000)?;
    log.close()?;
    copy.complete()?;
    copy.switch()
}

#[test]
fn a_power_cut_at_any_step_of_a_move_loses_neither_records_nor_the_vote() {
    let (mut places, mut resumed) = ([0, 0], 0);
    for step in 1.. {
        let (harness, set, log) = filled(step);
        let records = read_all(&log, 0, 500);
        // There and back: the target has the deleted directory of the same log.
        try_to_move(&set, log, 1).unwrap();
        let log = open_in(&set, 0);
        harness.disk.cut_power_in(step);
        let is_done = try_to_move(&set, log, 0).is_ok();
        drop(set);

        let harness = harness.after_power_cut();
        let set = open_set(&harness, &["second"], 200).unwrap();
        assert!(
            set.identities().unwrap().contains(&identity(0)),
            "step {step}"
        );
        let interrupted: Vec<(PartitionIdentity, usize)> = set.enroll().unwrap();
        let log = open_in(&set, 0);
        assert_eq!(read_all(&log, 0, 500), records, "step {step}");
        assert_eq!(
            log.read_vote().as_deref(),
            Some(&b"vote"[..]),
            "step {step}"
        );
        places[set.position_of(log.directory()).unwrap()] += 1;
        resumed += usize::from(interrupted == [(identity(0), 0)]);
        if is_done {
            break;
        }
    }
    assert!(
        places[0] > 1 && places[1] > 1 && resumed > 1,
        "{places:?} {resumed}"
    );
}

#[test]
fn the_folder_of_a_witness_is_found_whatever_the_length_of_its_topic() {
    let harness = StorageHarness::new(1);
    let witness = PartitionIdentity {
        group_id: 1_003 | PartitionIdentity::WITNESS_BIT,
        ..identity(3)
    };
    assert_eq!(witness.directory_name("orders"), "orders-3.1003-witness");
    let name = witness.directory_name(&"t".repeat(249));
    assert_eq!(name.len(), 255);
    let set = LogDirSet::from(harness.dir.clone());
    Log::open(
        &harness.dir,
        &name,
        witness,
        small_segments(),
        OnCorruption::Reject,
    )
    .unwrap();
    assert_eq!(Vec::from_iter(set.identities().unwrap()), [witness]);
}
