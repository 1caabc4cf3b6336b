//! The reserve of a log directory: who may use it, and how a directory starts and frees space without it.

use std::path::Path;

use ottla_platform::disk::{Disk, OpenMode};
use ottla_platform::sim::SimDisk;
use ottla_protocol::Offset;
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_storage::{CleaningOptions, DiskSpace, Log, LogConfig, LogOpenError, NoRoom};

use crate::support::*;

const RESERVE: u64 = 1 << 20;
const CAPACITY: u64 = 12 << 20;

fn open(disk: SimDisk) -> StorageHarness {
    disk.restart_process();
    StorageHarness::open_with(disk, |options| options.reserve_bytes = RESERVE).unwrap()
}

fn small_disk() -> StorageHarness {
    let disk = StorageHarness::new(1).disk;
    disk.set_faults(|faults| faults.capacity_bytes = Some(CAPACITY));
    open(disk)
}

fn free_bytes(harness: &StorageHarness) -> u64 {
    harness.disk.free_bytes(Path::new(DATA)).unwrap()
}

/// Acts as another program that takes all but this much of the free space.
fn leave_free(disk: &SimDisk, bytes: u64) {
    let capacity = disk.used_bytes() + bytes;
    disk.set_faults(|faults| faults.capacity_bytes = Some(capacity));
}

#[test]
fn records_in_many_logs_fill_the_disk_up_to_the_reserve() {
    let harness = small_disk();
    let usable = free_bytes(&harness) - RESERVE;
    let logs: Vec<Log> = (0..50)
        .map(|n| harness.open_log(n, &LogConfig::default()).unwrap().0)
        .collect();
    let write_to_all = || {
        // One request covers all logs before anything is written.
        let has_room = |log: &&Log| log.check_room(5_000).is_ok();
        let submit = |log: &Log| {
            accepted(append(log, batch(1, 5_000, NOW)));
            log.submit(Box::new(Result::unwrap));
        };
        let count = logs.iter().filter(has_room).map(submit).count();
        harness.run_until_idle();
        assert!(free_bytes(&harness) > RESERVE * 3 / 4);
        count > 0
    };
    for _ in 0..2 {
        while write_to_all() {}
        harness.dir.maintain().unwrap();
    }
    let stored: u64 = logs.iter().map(Log::size_bytes).sum();
    assert!(stored > usable * 97 / 100, "{stored} of {usable}");
}

#[test]
fn each_kind_of_write_stops_at_its_own_part_of_the_reserve() {
    let harness = small_disk();
    let log = harness.log(&LogConfig::default());
    let internal = LogConfig {
        may_use_reserve: true,
        ..LogConfig::default()
    };
    let internal = harness.open_log(1, &internal).unwrap().0;
    let accepted_with = |free| {
        leave_free(&harness.disk, free);
        harness.dir.free_space().unwrap();
        let checks = [
            log.check_room(1),
            log.check_room_to_follow(),
            internal.check_room(1),
        ];
        (checks.map(|it| it.is_ok()), harness.dir.probe().space())
    };
    assert_eq!(accepted_with(RESERVE), ([true; 3], DiskSpace::Enough));
    assert_eq!(
        accepted_with(RESERVE - 1),
        ([false, true, true], DiskSpace::Full)
    );
    assert_eq!(
        accepted_with(RESERVE / 3),
        ([false, false, true], DiskSpace::Exhausted)
    );
    assert_eq!(
        accepted_with(0),
        ([false, false, true], DiskSpace::Exhausted),
        "the spare file makes room for internal topics"
    );
    assert_eq!(
        accepted_with(RESERVE / 9),
        ([false; 3], DiskSpace::Exhausted)
    );
    assert_eq!(log.check_room(1), Err(NoRoom::DiskFull));
    let created = harness.open_log(2, &LogConfig::default());
    assert!(
        matches!(created, Err(LogOpenError::Io(error)) if error.kind() == std::io::ErrorKind::StorageFull)
    );
}

#[test]
fn a_full_directory_does_not_keep_deleted_files() {
    let harness = small_disk();
    let log = harness.log(&LogConfig::default());
    accepted(append(&log, batch(1, 2 << 20, NOW)));
    commit(&harness, &log);
    log.delete().unwrap();
    drop(log);
    leave_free(&harness.disk, RESERVE / 2);
    harness.dir.free_space().unwrap();
    assert!(!harness.dir.is_full());
}

#[test]
fn a_directory_starts_without_a_free_byte_after_it_has_used_its_running_spare() {
    let harness = small_disk();
    let log = harness.log(&LogConfig::default());
    accepted(append(&log, batch(1, 100, NOW)));
    commit(&harness, &log);
    let expected = read_all(&log, 0, 1 << 20);
    let disk = harness.disk.clone();
    leave_free(&disk, 0);
    harness.dir.free_space().unwrap();
    assert!(free_bytes(&harness) > RESERVE / 8);
    drop((log, harness));
    // The journal has used up its preallocated space too.
    let journal = disk
        .open(&Path::new(DATA).join("state.journal"), OpenMode::Write)
        .unwrap();
    journal.set_len(journal.len().unwrap()).unwrap();
    leave_free(&disk, 0);
    let harness = open(disk);
    assert_eq!(
        read_all(&harness.log(&LogConfig::default()), 0, 1 << 20),
        expected
    );
    let spare_files = || {
        let names = harness.disk.read_dir(Path::new(DATA)).unwrap();
        names
            .iter()
            .filter(|it| it.name.starts_with(".spare"))
            .count()
    };
    assert_eq!(spare_files(), 0);
    leave_free(&harness.disk, RESERVE);
    harness.dir.maintain().unwrap();
    assert_eq!(spare_files(), 2);
}

/// Opens a log beside some idle ones, and writes records with ten keys until the disk is full.
fn filled_log(harness: &StorageHarness, config: &LogConfig) -> (Log, Vec<Log>) {
    let idle = (1..4).map(|n| harness.open_log(n, config).unwrap().0);
    let (idle, log) = (idle.collect(), harness.log(config));
    fill(harness, &log);
    (log, idle)
}

fn fill(harness: &StorageHarness, log: &Log) {
    for key in (0..10).cycle() {
        if log.check_room(20_000).is_err() {
            break;
        }
        let mut builder = BatchBuilder::new(Compression::None);
        builder.push(NOW, Some(&[key]), Some(&vec![key; 20_000]), &[]);
        accepted(append(log, builder.build().unwrap()));
        commit(harness, log);
    }
    harness.dir.free_space().unwrap();
    harness.run_until_idle();
}

fn compact(log: &Log) -> std::io::Result<()> {
    let need = log.compaction_need(NOW, Offset::MAX).unwrap().unwrap();
    assert!(need.is_due);
    let options = CleaningOptions {
        now_ms: NOW,
        memory_bytes: 1 << 20,
        load_factor: 0.9,
        record_bytes_max: 1 << 20,
        deletable_below: Offset::ZERO,
    };
    let mut pass = log.start_cleaning(need, options).unwrap();
    while pass.advance(1 << 20)?.is_some() {}
    Ok(())
}

#[test]
fn retention_by_size_finds_segments_to_delete_on_a_disk_that_is_smaller_than_one_segment() {
    let harness = small_disk();
    let config = LogConfig {
        retention_bytes: Some(CAPACITY / 4),
        ..LogConfig::default()
    };
    let (log, _idle) = filled_log(&harness, &config);
    let end = log.state().log_end_offset;
    let target = log.retention_target(NOW, end).unwrap().unwrap();
    assert!(target.0 > end.0 / 2, "{target:?} of {end:?}");
}

#[test]
fn compaction_frees_a_full_disk() {
    let harness = small_disk();
    let config = LogConfig {
        compact: true,
        min_cleanable_dirty_ratio: 1.0,
        ..LogConfig::default()
    };
    let (log, _idle) = filled_log(&harness, &config);
    leave_free(&harness.disk, RESERVE / 2);
    harness.dir.free_space().unwrap();
    compact(&log).unwrap();
    assert_eq!(log.check_room(1), Ok(()));
    assert!(free_bytes(&harness) > CAPACITY / 2);
}

#[test]
fn compaction_passes_over_a_segment_whose_live_records_do_not_fit() {
    let harness = small_disk();
    let config = LogConfig {
        compact: true,
        ..LogConfig::default()
    };
    let log = harness.log(&config);
    for key in 10..200 {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.push(NOW, Some(&[key]), Some(&vec![key; 20_000]), &[]);
        accepted(append(&log, builder.build().unwrap()));
        commit(&harness, &log);
    }
    fill(&harness, &log);
    assert!(log.has_space_for_marker());
    let error = compact(&log).unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::StorageFull);
    assert_eq!(log.compacted_to().unwrap(), Offset::ZERO);
    harness.dir.free_space().unwrap();
    assert_eq!(log.check_room(1), Ok(()));
}

#[test]
fn a_directory_without_inodes_is_full_and_still_starts() {
    let disk = StorageHarness::new(1).disk;
    disk.set_faults(|faults| faults.inodes_max = Some(500));
    let harness = open(disk);
    let logs = (0..).map_while(|n| harness.open_log(n, &LogConfig::default()).ok());
    let logs: Vec<Log> = logs.map(|it| it.0).collect();
    assert!(harness.dir.lacks_inodes());
    assert_eq!(logs[0].check_room(1), Err(NoRoom::DiskFull));
    // Another program takes the rest.
    let disk = harness.disk.clone();
    drop((logs, harness));
    let take = |n| disk.open(Path::new(&format!("other-{n}")), OpenMode::Create);
    assert!((0..).map_while(|n| take(n).ok()).count() > 10);
    let harness = open(disk);
    assert!(harness.disk.free_inodes(Path::new(DATA)).unwrap() > Some(10));
    for n in 0..50 {
        let (log, _) = harness.open_log(n, &LogConfig::default()).unwrap();
        log.delete().unwrap();
    }
    harness.dir.free_space().unwrap();
    assert!(!harness.dir.is_full());
}
