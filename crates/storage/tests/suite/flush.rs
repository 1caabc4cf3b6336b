//! When logs are synced, and what is released for idle ones.

use std::time::Duration;

use ottla_platform::disk::{Disk, OpenMode};
use ottla_protocol::Offset;
use ottla_storage::{FlushPolicy, Log, LogConfig, LogIndex};

use crate::support::*;

fn config() -> LogConfig {
    LogConfig {
        flush: FlushPolicy::Async,
        ..LogConfig::default()
    }
}

/// Appends and writes one record.
fn write(harness: &StorageHarness, log: &Log) {
    accepted(append(log, batch(1, 10, NOW)));
    commit(harness, log);
}

fn rounds(harness: &StorageHarness) -> u64 {
    harness.dir.stats().flush_rounds
}

#[test]
fn asynchronous_flush_syncs_after_flush_messages() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig {
        flush_messages: 10,
        ..config()
    });
    (0..9).for_each(|_| write(&harness, &log));
    assert_eq!(rounds(&harness), 0);
    write(&harness, &log);
    assert_eq!(rounds(&harness), 1);
    (0..10).for_each(|_| write(&harness, &log));
    assert_eq!(rounds(&harness), 2);
}

#[test]
fn asynchronous_flush_syncs_after_flush_ms() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig {
        flush_ms: 1_000,
        ..config()
    });
    write(&harness, &log);
    harness.clock.advance(Duration::from_millis(999));
    write(&harness, &log);
    assert_eq!(rounds(&harness), 0);
    harness.clock.advance(Duration::from_millis(1));
    harness.run_until_idle();
    assert_eq!(rounds(&harness), 1);
    // the timer starts again with the next write
    harness.clock.advance(Duration::from_millis(5_000));
    write(&harness, &log);
    assert_eq!(rounds(&harness), 1);
    harness.clock.advance(Duration::from_millis(1_000));
    harness.run_until_idle();
    assert_eq!(rounds(&harness), 2);
}

#[test]
fn asynchronous_flush_syncs_closed_segments_and_idle_logs() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig {
        segment_bytes: 200,
        ..config()
    });
    write(&harness, &log);
    write(&harness, &log);
    assert_eq!(rounds(&harness), 0);
    write(&harness, &log);
    assert_eq!(rounds(&harness), 1);
    write(&harness, &log);
    for _ in 0..4 {
        harness.dir.maintain().unwrap();
        harness.run_until_idle();
    }
    assert_eq!(rounds(&harness), 2);
}

#[test]
fn asynchronous_flush_syncs_every_few_mebibytes() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&config());
    for _ in 0..10 {
        accepted(append(&log, batch(1, 900_000, NOW)));
        commit(&harness, &log);
    }
    assert_eq!(rounds(&harness), 2);
}

#[test]
fn a_log_can_be_switched_from_asynchronous_flush_to_fsync() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&config());
    write(&harness, &log);
    log.set_config(LogConfig::default());
    write(&harness, &log);
    assert_eq!(rounds(&harness), 1);
    drop((log, harness.dir));
    // both records: the sync covered what was written before it
    harness.disk.power_on();
    let harness = StorageHarness::open(harness.disk).unwrap();
    assert_eq!(harness.log(&config()).state().log_end_offset, Offset(2));
}

#[test]
fn lost_writes_of_other_programs_do_not_fail_the_directory() {
    let disk = StorageHarness::new(1).disk;
    disk.set_faults(|faults| (faults.file_system_sync, faults.foreign_writes_fail) = (true, true));
    let harness = StorageHarness::open(disk).unwrap();
    let open = |n| harness.open_log(n, &LogConfig::default()).unwrap().0;
    let logs: Vec<Log> = (0..3).map(open).collect();
    for log in &logs {
        accepted(append(log, batch(1, 10, NOW)));
        log.submit(Box::new(|written| written.unwrap()));
    }
    harness.run_until_idle();
    logs.iter().for_each(|log| log.close().unwrap());
    drop(logs);
    harness.dir.close().unwrap();
    assert!(harness.failures.lock().is_empty());
    let harness = harness.after_power_cut();
    for n in 0..3 {
        let log = harness.open_log(n, &LogConfig::default()).unwrap().0;
        assert_eq!(log.state().log_end_offset, Offset(1));
    }
}

#[test]
fn more_logs_than_file_descriptors_are_written_and_read() {
    let harness = StorageHarness::new(1);
    let open = |n| harness.open_log(n, &LogConfig::default()).unwrap().0;
    let logs: Vec<Log> = (0..20).map(open).collect();
    harness
        .disk
        .set_faults(|faults| faults.open_files_max = Some(30));
    for round in 1..=3 {
        let answers: Vec<SubmissionResult> = (logs.iter())
            .map(|log| {
                accepted(append(log, batch(1, 10, NOW)));
                let answer = SubmissionResult::default();
                log.submit(answer.callback());
                answer
            })
            .collect();
        harness.run_until_idle();
        assert!(answers.iter().all(SubmissionResult::is_ok), "round {round}");
    }
    for log in &logs {
        assert_eq!(
            log.frames(LogIndex(0), LogIndex(3), usize::MAX)
                .unwrap()
                .len(),
            3
        );
        assert_eq!(
            log.max_timestamp(Offset(3)).unwrap().unwrap().offset,
            Offset(0)
        );
    }
    assert!(harness.failures.lock().is_empty());
}

#[test]
fn one_flush_round_serves_all_waiting_logs() {
    for whole_sync in [false, true] {
        let disk = StorageHarness::new(1).disk;
        disk.set_faults(|faults| faults.file_system_sync = whole_sync);
        let harness = StorageHarness::open(disk).unwrap();
        let logs: Vec<Log> = (0..20)
            .map(|n| harness.open_log(n, &LogConfig::default()).unwrap().0)
            .collect();
        let answers: Vec<SubmissionResult> = logs
            .iter()
            .map(|log| {
                accepted(append(log, batch(1, 10, NOW)));
                let answer = SubmissionResult::default();
                log.submit(answer.callback());
                answer
            })
            .collect();
        let before = harness.disk.operations();
        harness.dir.run_pending();
        assert!(answers.iter().all(SubmissionResult::is_ok));
        assert_eq!(rounds(&harness), 1);
        // a write and an allocation for each log, and the syncs
        let syncs = harness.disk.operations() - before - 40;
        assert_eq!(syncs, if whole_sync { 1 } else { 20 });
        drop((logs, harness.dir));
        harness.disk.power_on();
        let harness = StorageHarness::open(harness.disk).unwrap();
        for n in 0..20 {
            let log = harness.open_log(n, &LogConfig::default()).unwrap().0;
            assert_eq!(log.state().log_end_offset, Offset(1));
        }
    }
}

#[test]
fn a_busy_log_closes_the_files_of_its_old_segments() {
    let disk = StorageHarness::new(1).disk;
    let harness = StorageHarness::open_with(disk, |it| it.open_files_max = 10_000).unwrap();
    let log = harness.log(&small_segments());
    for _ in 0..200 {
        write(&harness, &log);
        harness.dir.maintain().unwrap();
    }
    assert!(harness.files().len() > 40);
    harness
        .disk
        .set_faults(|faults| faults.open_files_max = Some(20));
    let another = harness
        .disk
        .open(&harness.path("another"), OpenMode::Create);
    another.expect("fewer than 20 files are open");
}

#[test]
fn an_idle_log_is_read_from_its_files_only() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    (0..30).for_each(|_| write(&harness, &log));
    let before = (
        read_all(&log, 0, 400),
        log.entries(LogIndex(0)..LogIndex(30)).unwrap(),
    );
    for _ in 0..5 {
        harness.dir.maintain().unwrap();
        harness.run_until_idle();
    }
    assert_eq!(
        (
            read_all(&log, 0, 400),
            log.entries(LogIndex(0)..LogIndex(30)).unwrap()
        ),
        before
    );
    // the index of the active segment is complete, for tools that read it meanwhile
    let index = harness
        .files()
        .into_iter()
        .rfind(|name| name.ends_with(".index"));
    assert!(
        !harness
            .disk
            .contents(&harness.path(&index.unwrap()))
            .unwrap()
            .is_empty()
    );
    write(&harness, &log);
    assert_eq!(log.entry(LogIndex(30)).unwrap().next_offset, Offset(31));
    assert!(
        harness
            .disk
            .exists(&harness.path("partition.metadata"))
            .unwrap()
    );
}
