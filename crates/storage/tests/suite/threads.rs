//! Logs on a real disk, with the directory's own threads.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::thread::ThreadId;
use std::time::Duration;

use bytes::Bytes;
use ottla_platform::clock::SystemClock;
use ottla_platform::disk::RealDisk;
use ottla_protocol::Offset;
use ottla_protocol::records::Batches;
use ottla_storage::{
    CompletionCallback, DirectoryMeta, FlushPolicy, IoDriver, Log, LogConfig, LogDir, LogDirError,
    LogDirOptions, LogIndex, OnCorruption, RecoveryReport, WalOptions,
};
use uuid::Uuid;

use crate::support::*;

pub(crate) fn open_dir(path: &Path, mapped_files_max: usize) -> Result<LogDir, LogDirError> {
    let options = LogDirOptions {
        clock: Arc::new(SystemClock::default()),
        io_driver: IoDriver::Workers,
        writers: 3,
        open_files_max: 3,
        mapped_files_max,
        reserve_bytes: 0,
        memory: Default::default(),
        wal: WalOptions::default(),
        on_failure: Box::new(|text| panic!("{text}")),
    };
    LogDir::open(Arc::new(RealDisk), path, options)
}

pub(crate) fn format(path: &Path) {
    let meta = DirectoryMeta {
        format: DirectoryMeta::FIRST_FORMAT,
        starts: 1,
        directory_id: Uuid::from_u128(1),
        cluster_id: "c".into(),
        node_id: 1,
        bootstrap: None,
    };
    meta.write(&RealDisk, path).unwrap();
}

pub(crate) fn open_log(dir: &LogDir, n: u64, config: &LogConfig) -> (Log, RecoveryReport) {
    let name = format!("topic-{n}");
    Log::open(
        dir,
        &name,
        identity(n),
        config.clone(),
        OnCorruption::Reject,
    )
    .unwrap()
}

pub(crate) fn wait(log: &Log) {
    let (done, answer) = mpsc::channel();
    log.submit(Box::new(move |result| done.send(result).unwrap()));
    answer.recv().unwrap().unwrap();
}

/// The thread that called the callback.
fn callback_thread(log: &Log) -> ThreadId {
    let (done, answer) = mpsc::channel();
    log.submit(Box::new(move |result| {
        done.send((result, std::thread::current().id())).unwrap();
    }));
    let (result, thread) = answer.recv().unwrap();
    result.unwrap();
    thread
}

#[test]
fn small_writes_are_made_by_the_appending_thread_and_large_ones_by_the_writer() {
    let scratch = tempfile::tempdir().unwrap();
    format(scratch.path());
    let config = LogConfig {
        flush: FlushPolicy::Async,
        segment_bytes: 1 << 20,
        ..small_segments()
    };
    let dir = open_dir(scratch.path(), 10).unwrap();
    let log = open_log(&dir, 0, &config).0;
    let me = std::thread::current().id();
    // On a busy machine one write may take long, which leaves all writes to the writer for a
    // second.
    let was_written_here = (0..50).any(|_| {
        accepted(append(&log, batch(3, 50, NOW)));
        let is_mine = callback_thread(&log) == me;
        if !is_mine {
            std::thread::sleep(Duration::from_millis(100));
        }
        is_mine
    });
    assert!(was_written_here);
    accepted(append(&log, batch(1, 100_000, NOW)));
    assert_ne!(callback_thread(&log), me);
    check(&log);
}

#[test]
fn an_appending_thread_waits_for_no_other_write() {
    let scratch = tempfile::tempdir().unwrap();
    format(scratch.path());
    let config = LogConfig {
        flush: FlushPolicy::Async,
        ..LogConfig::default()
    };
    let dir = open_dir(scratch.path(), 10).unwrap();
    let [busy, other] = [0, 1].map(|n| open_log(&dir, n, &config).0);
    let (events, happened) = mpsc::channel();
    let report = |event: &'static str| -> CompletionCallback {
        let events = events.clone();
        Box::new(move |result| events.send(result.map(|()| event).unwrap()).unwrap())
    };
    // Keeps the writer inside its work for one log.
    let (release, released) = mpsc::channel::<()>();
    let large = report("large");
    accepted(append(&busy, batch(1, 100_000, NOW)));
    busy.submit(Box::new(move |result| {
        large(result);
        let _ = released.recv();
    }));
    assert_eq!(happened.recv(), Ok("large"));
    for (log, event) in [(&busy, "same log"), (&other, "other log")] {
        accepted(append(log, batch(1, 10, NOW)));
        log.submit(report(event));
    }
    assert_eq!(happened.try_iter().collect::<Vec<_>>(), ["other log"]);
    drop(release);
    assert_eq!(happened.recv(), Ok("same log"));
}

#[test]
fn a_log_with_large_appends_keeps_its_order_and_delays_no_other_log() {
    let scratch = tempfile::tempdir().unwrap();
    format(scratch.path());
    let dir = open_dir(scratch.path(), 10).unwrap();
    let [busy, other] = [0, 1].map(|n| open_log(&dir, n, &LogConfig::default()).0);
    let (events, happened) = mpsc::channel();
    let report = |event: &'static str| -> CompletionCallback {
        let events = events.clone();
        Box::new(move |result| events.send(result.map(|()| event).unwrap()).unwrap())
    };
    // Keeps the thread that has synced the large append inside its work.
    let (release, released) = mpsc::channel::<()>();
    let large = report("large");
    accepted(append(&busy, batch(1, 200_000, NOW)));
    busy.submit(Box::new(move |result| {
        large(result);
        let _ = released.recv();
    }));
    assert_eq!(happened.recv(), Ok("large"));
    for (log, event) in [(&busy, "same log"), (&other, "other log")] {
        accepted(append(log, batch(1, 10, NOW)));
        log.submit(report(event));
    }
    assert_eq!(happened.recv(), Ok("other log"));
    wait(&other);
    assert!(happened.try_recv().is_err());
    drop(release);
    assert_eq!(happened.recv(), Ok("same log"));
}

#[test]
fn many_logs_are_written_read_and_opened_again() {
    for (flush, maps) in [
        (FlushPolicy::Fsync, 100),
        (FlushPolicy::Async, 3),
        (FlushPolicy::Fsync, 0),
    ] {
        let scratch = tempfile::tempdir().unwrap();
        format(scratch.path());
        let config = LogConfig {
            flush,
            ..small_segments()
        };
        let dir = open_dir(scratch.path(), maps).unwrap();
        let answered = AtomicU64::new(0);
        std::thread::scope(|scope| {
            for n in 0..8 {
                let (dir, config, answered) = (&dir, &config, &answered);
                scope.spawn(move || {
                    let log = open_log(dir, n, config).0;
                    for round in 0..40 {
                        (0..5).for_each(|_| _ = accepted(append(&log, batch(3, 50, NOW))));
                        wait(&log);
                        answered.fetch_add(1, Ordering::Relaxed);
                        let end = log.state().log_end_offset;
                        let read = log.read(end - 1, 1 << 20, true, end).unwrap();
                        assert_eq!(read.next_offset, end);
                        if round % 13 == 12 {
                            let last = log.state().last.unwrap().index;
                            log.truncate_after(Some(last - 2)).unwrap();
                        }
                    }
                    check(&log);
                    log.close().unwrap();
                });
            }
        });
        assert_eq!(answered.into_inner(), 8 * 40);
        dir.maintain().unwrap();
        dir.close().unwrap();
        drop(dir);
        let dir = open_dir(scratch.path(), maps).unwrap();
        assert!(dir.was_clean_shutdown());
        assert_eq!(dir.log_names().unwrap().len(), 8);
        for n in 0..8 {
            let (log, recovered) = open_log(&dir, n, &config);
            assert!(recovered.clean_shutdown);
            check(&log);
        }
        // the log was not closed: the next start scans everything
        drop(dir);
        let dir = open_dir(scratch.path(), maps).unwrap();
        for n in 0..8 {
            let (log, recovered) = open_log(&dir, n, &config);
            assert!(!recovered.clean_shutdown);
            check(&log);
        }
    }
}

/// All records exist, in order and with valid checksums.
fn check(log: &Log) {
    let state = log.state();
    let bytes = Bytes::from(read_all(log, 0, 2_000));
    let mut next = Offset(0);
    for batch in Batches(bytes) {
        let batch = batch.unwrap();
        batch.verify_crc().unwrap();
        assert_eq!(batch.header.base_offset, next);
        next = batch.header.next_offset();
    }
    assert_eq!(next, state.log_end_offset);
    assert_eq!(
        log.entries(LogIndex(0)..LogIndex::MAX).unwrap().len() as u64,
        state.next_index.0
    );
}

#[test]
fn a_directory_can_be_opened_only_once() {
    let scratch = tempfile::tempdir().unwrap();
    assert!(matches!(
        open_dir(scratch.path(), 1),
        Err(LogDirError::NotFormatted)
    ));
    format(scratch.path());
    let dir = open_dir(scratch.path(), 1).unwrap();
    assert!(matches!(
        open_dir(scratch.path(), 1),
        Err(LogDirError::Locked)
    ));
    let log = open_log(&dir, 0, &small_segments()).0;
    drop(dir);
    // a log keeps its directory open
    assert!(matches!(
        open_dir(scratch.path(), 1),
        Err(LogDirError::Locked)
    ));
    accepted(append(&log, batch(1, 1, NOW)));
    wait(&log);
    drop(log);
    open_dir(scratch.path(), 1).unwrap();
}

#[test]
fn votes_of_many_logs_share_syncs() {
    let scratch = tempfile::tempdir().unwrap();
    format(scratch.path());
    let dir = open_dir(scratch.path(), 1).unwrap();
    let logs: Vec<Log> = (0..50)
        .map(|n| open_log(&dir, n, &small_segments()).0)
        .collect();
    let (done, answers) = mpsc::channel();
    for (n, log) in logs.iter().enumerate() {
        let done = done.clone();
        let vote = Bytes::from(vec![n as u8; 20]);
        log.save_vote(vote, Box::new(move |result| done.send(result).unwrap()));
    }
    (0..50).for_each(|_| answers.recv().unwrap().unwrap());
    let stats = dir.stats();
    assert!(stats.flush_rounds <= 50 && stats.open_logs == 50);
    assert_eq!(
        stats.flush_micros_log2.iter().sum::<u64>(),
        stats.flush_rounds
    );
    drop((logs, dir));
    let dir = open_dir(scratch.path(), 1).unwrap();
    let vote = open_log(&dir, 7, &small_segments()).0.read_vote();
    assert_eq!(vote, Some(Bytes::from(vec![7; 20])));
}
