//! Recovery points: a start after a crash and a truncation read only the end of a segment, with the same result.

use std::path::Path;
use std::time::Duration;

use ottla_platform::disk::{Disk, OpenMode};
use ottla_platform::seed::Random;
use ottla_platform::sim::SimDisk;
use ottla_protocol::Offset;
use ottla_protocol::records::CheckedBatch;
use ottla_storage::{Log, LogConfig, LogIndex, LogOpenError, RaftOnly, is_corruption};

use crate::support::*;
use crate::transactions::{end, send};

const POINT: &str = "recovery.point";
const SEGMENT: &str = "00000000000000000000.log";
const BATCH_BYTES: usize = 50_000;
/// Enough for a point.
const BATCHES: usize = 25;

fn write(harness: &StorageHarness, log: &Log, batches: usize) {
    for n in 0..batches {
        accepted(append(log, batch(1, BATCH_BYTES, NOW + n as i64)));
    }
    commit(harness, log);
}

/// Commits the whole log, and lets maintenance save a point.
fn save_point(harness: &StorageHarness, log: &Log) -> std::io::Result<()> {
    log.raise_committed(log.state().last.unwrap());
    for _ in 0..3 {
        harness.clock.advance(Duration::from_secs(5));
        harness.dir.maintain()?;
        harness.run_until_idle();
    }
    Ok(())
}

fn with_point() -> (StorageHarness, Log) {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig::default());
    write(&harness, &log, BATCHES);
    save_point(&harness, &log).unwrap();
    (harness, log)
}

#[test]
fn a_start_reads_only_what_follows_the_point() {
    let (harness, log) = with_point();
    write(&harness, &log, 2);
    let expected = read_all(&log, 0, 1 << 20);
    drop(log);
    let harness = harness.after_power_cut();
    let (log, report) = harness.open_log(0, &LogConfig::default()).unwrap();
    assert_eq!(report.scanned_bytes as usize / BATCH_BYTES, 2);
    assert_eq!(read_all(&log, 0, 1 << 20), expected);
}

#[test]
fn a_point_is_saved_only_in_committed_frames() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig::default());
    write(&harness, &log, BATCHES);
    for _ in 0..4 {
        harness.dir.maintain().unwrap();
        harness.run_until_idle();
    }
    assert!(!harness.files().contains(&POINT.to_owned()));
    save_point(&harness, &log).unwrap();
    assert!(harness.files().contains(&POINT.to_owned()));
}

#[test]
fn a_truncation_does_not_read_what_precedes_the_point() {
    let (harness, log) = with_point();
    write(&harness, &log, 2);
    harness
        .disk
        .flip_bit(&harness.path(SEGMENT), 1_000, 0)
        .unwrap();
    log.truncate_after(Some(LogIndex(BATCHES as u64))).unwrap();
    assert_eq!(log.state().log_end_offset, Offset(BATCHES as i64 + 1));
}

#[test]
fn a_truncation_uses_a_point_that_an_append_has_taken() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig::default());
    write(&harness, &log, 340);
    harness
        .disk
        .flip_bit(&harness.path(SEGMENT), 1_000, 0)
        .unwrap();
    log.truncate_after(Some(LogIndex(338))).unwrap();
    assert_eq!(read_all(&log, 338, 1 << 20).len() / BATCH_BYTES, 1);
}

#[test]
fn corruption_that_a_truncation_finds_closes_only_that_log() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig::default());
    write(&harness, &log, 3);
    harness
        .disk
        .flip_bit(&harness.path(SEGMENT), 1_000, 0)
        .unwrap();
    assert!(is_corruption(
        &log.truncate_after(Some(LogIndex(1))).unwrap_err()
    ));
    assert!(log.is_closed() && !harness.dir.has_failed());
    drop(log);
    let opened = harness.open_log(0, &LogConfig::default());
    assert!(matches!(opened, Err(LogOpenError::Corrupt(_))));
}

/// An older program leaves the file when it replaces the frames before the point.
#[test]
fn a_point_of_other_frames_is_ignored_and_removed() {
    let (old, _log) = with_point();
    let point = old.disk.contents(&old.path(POINT)).unwrap();
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig::default());
    let other_term = next_id(&log, 2);
    log.append_leader(
        other_term,
        CheckedBatch::trusted(batch(1, BATCH_BYTES, NOW)),
        None,
        NOW,
    );
    for n in 1..=BATCHES {
        accepted(append(&log, batch(1, BATCH_BYTES, NOW + n as i64)));
    }
    commit(&harness, &log);
    log.close().unwrap();
    drop(log);
    let file = harness
        .disk
        .open(&harness.path(POINT), OpenMode::Create)
        .unwrap();
    file.write_all_at(&point, 0).unwrap();
    let harness = harness.after_kill();
    let (log, report) = harness.open_log(0, &LogConfig::default()).unwrap();
    assert_eq!(report.scanned_bytes, log.size_bytes());
    assert!(!harness.files().contains(&POINT.to_owned()));
}

/// Appends batches, transactions and terms, saves points, and truncates what is not committed, until the power fails.
fn run_until_power_fails(harness: &StorageHarness, random: &mut Random) -> std::io::Result<()> {
    let log = harness.log(&LogConfig::default());
    let (mut term, mut producer) = (1, 0);
    harness.disk.cut_power_in(20 + random.below(80));
    loop {
        for _ in 0..BATCHES {
            accepted(append(
                &log,
                batch(1, BATCH_BYTES, NOW + random.below(1_000) as i64),
            ));
            if random.chance(1, 4) {
                producer += 1;
                send(&log, producer, 0);
            }
            if producer > 0 && random.chance(1, 6) {
                end(&log, producer, random.chance(1, 2));
            }
        }
        log.submit(Box::new(drop));
        harness.run_until_idle();
        if random.chance(1, 4) {
            log.truncate_after(Some(log.state().next_index - 1 - random.below(4)))?;
            term += 1;
            log.append_raft_only(next_id(&log, term), &RaftOnly::Blank);
        } else {
            save_point(harness, &log)?;
        }
    }
}

/// The state of a recovered log and the bytes of its segment files after a clean shutdown, and how much was read.
fn recover(disk: SimDisk) -> (String, Vec<Vec<u8>>, u64) {
    let harness = StorageHarness::open(disk).unwrap();
    let (log, report) = harness.open_log(0, &LogConfig::default()).unwrap();
    let end = log.state().log_end_offset;
    let aborted = log.aborted_transactions(Offset(0), end).unwrap();
    let state = (
        log.state(),
        log.terms(),
        log.producers(),
        log.last_stable_offset(end),
        aborted,
    );
    log.close().unwrap();
    let files = harness
        .files()
        .into_iter()
        .filter(|it| it.ends_with("index") || it.ends_with(".log"));
    let files = files.map(|it| harness.disk.contents(&harness.path(&it)).unwrap());
    (format!("{state:?}"), files.collect(), report.scanned_bytes)
}

#[test]
fn recovery_from_a_point_equals_recovery_without_it_after_any_power_cut() {
    let mut shortened = 0;
    for seed in 0..16 {
        let harness = StorageHarness::new(seed);
        run_until_power_fails(&harness, &mut Random::new(seed)).unwrap_err();
        let disk = harness.disk.clone();
        drop(harness);
        disk.power_on();
        let without_point = disk.copy();
        let _ = without_point.remove_file(&Path::new(DATA).join("topic-0").join(POINT));
        let (found, expected) = (recover(disk), recover(without_point));
        assert_eq!(found.0, expected.0, "seed {seed}");
        assert!(found.1 == expected.1, "seed {seed}: the files differ");
        shortened += usize::from(found.2 < expected.2);
    }
    assert!(shortened >= 6, "only {shortened} runs used a point");
}
