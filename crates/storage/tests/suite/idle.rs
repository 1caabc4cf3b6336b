//! Logs that are not used cost nothing, and are not taken for unchanged when they are.

use std::time::Duration;

use ottla_platform::clock::Clock;
use ottla_protocol::Offset;
use ottla_storage::{Log, LogConfig, LogIndex};

use crate::support::*;

fn write(harness: &StorageHarness, log: &Log) {
    accepted(append(log, batch(2, 80, NOW)));
    commit(harness, log);
}

fn let_sleep(harness: &StorageHarness) {
    for _ in 0..5 {
        harness.dir.maintain().unwrap();
        harness.run_until_idle();
        harness.clock.advance(Duration::from_secs(5));
    }
}

/// A directory with one log of two records, after a clean restart.
fn restarted(seed: u64) -> (StorageHarness, Log) {
    let harness = StorageHarness::new(seed);
    let log = harness.log(&LogConfig::default());
    write(&harness, &log);
    let harness = harness.restart(vec![log]);
    let log = harness.log(&LogConfig::default());
    (harness, log)
}

#[test]
fn a_log_sleeps_until_it_is_written_read_or_trimmed() {
    let (harness, log) = restarted(1);
    let uses: [&dyn Fn(); 3] = [
        &|| write(&harness, &log),
        &|| assert!(!read_all(&log, 0, 1 << 20).is_empty()),
        &|| log.advance_log_start(Offset(1)),
    ];
    for use_log in uses {
        let_sleep(&harness);
        let before = harness.clock.monotonic();
        assert!(!log.is_awake() && harness.dir.logs_used_since(before).is_empty());
        use_log();
        assert!(log.is_awake());
        let_sleep(&harness);
        assert_eq!(harness.dir.logs_used_since(before), [log.identity()]);
    }
    drop(log);
    let log = harness.after_kill().log(&LogConfig::default());
    assert_eq!(log.state().log_start_offset, Offset(1));
}

#[test]
fn closing_an_unchanged_log_does_not_touch_the_disk() {
    let (harness, log) = restarted(1);
    let before = harness.disk.operations();
    log.close().unwrap();
    assert_eq!(harness.disk.operations(), before);
    let harness = harness.restart(vec![log]);
    let (log, recovered) = harness.open_log(0, &LogConfig::default()).unwrap();
    assert!(recovered.clean_shutdown && log.state().log_end_offset == Offset(2));
}

#[test]
fn a_changed_log_is_not_taken_for_unchanged_wherever_the_power_fails() {
    for (operations, is_replaced) in (0..40).flat_map(|it| [(it, false), (it, true)]) {
        let (harness, log) = restarted(operations);
        if is_replaced {
            // The log ends where it did before, with other records.
            log.truncate_after(None::<LogIndex>).unwrap();
        }
        accepted(append(&log, batch(2, 80, NOW + 1)));
        commit(&harness, &log);
        let written = read_all(&log, 0, 1 << 20);
        harness.disk.cut_power_in(operations);
        let closed = log.close().and_then(|()| harness.dir.close());
        assert!(
            closed.is_ok() || operations < 39,
            "the loop covers a whole shutdown"
        );
        harness.disk.cut_power();
        drop(log);
        let log = harness.after_power_cut().log(&LogConfig::default());
        assert_eq!(
            read_all(&log, 0, 1 << 20),
            written,
            "after {operations} operations"
        );
    }
}
