//! The logs of waiting topics.

use ottla_protocol::Offset;
use ottla_storage::{DeliveredRecords, Log, LogConfig};

use crate::support::*;

const DAY: i64 = 86_400_000;

fn waiting() -> LogConfig {
    LogConfig {
        is_waiting: true,
        ..LogConfig::default()
    }
}

fn timers(log: &Log) -> Vec<(i64, Offset)> {
    log.due_after(i64::MIN, Offset::NONE)
        .unwrap()
        .map(Result::unwrap)
        .collect()
}

/// Appends a batch that is large enough for a run, and cuts that run.
fn add_run(harness: &StorageHarness, log: &Log, due_ms: i64) {
    accepted(append(log, batch(5000, 1, due_ms)));
    commit(harness, log);
    assert!(log.cut_runs(log.state().log_end_offset).unwrap());
}

#[test]
fn runs_return_every_timer_in_order_when_merged_and_after_a_power_cut() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&waiting());
    for days in [3, 1, 4, 1, 5, 9, 2, 6] {
        add_run(&harness, &log, NOW + days * DAY);
    }
    let all = timers(&log);
    assert!(all.len() == 40_000 && all.is_sorted());
    let (due_ms, offset) = all[12_345];
    assert!(
        log.due_after(due_ms, offset)
            .unwrap()
            .map(Result::unwrap)
            .eq(all[12_346..].iter().copied())
    );
    log.merge_runs().unwrap();
    assert_eq!(
        harness
            .files()
            .iter()
            .filter(|it| it.ends_with(".due"))
            .count(),
        1
    );
    assert_eq!(timers(&log), all);

    drop(log);
    let harness = harness.after_power_cut();
    let log = harness.log(&waiting());
    while log.cut_runs(log.state().log_end_offset).unwrap() {}
    assert_eq!(timers(&log), all);
}

#[test]
fn no_timer_points_beyond_a_truncation() {
    let harness = StorageHarness::new(2);
    let log = harness.log(&waiting());
    add_run(&harness, &log, NOW);
    let (index, before) = (log.state().next_index, timers(&log));
    add_run(&harness, &log, NOW + DAY);
    log.truncate_after(Some(index - 1)).unwrap();
    assert_eq!(timers(&log), before);
}

#[test]
fn future_timestamps_do_not_roll_segments() {
    let harness = StorageHarness::new(3);
    let log = harness.log(&waiting());
    for days in 0..10 {
        accepted(append(&log, batch(1, 10, NOW + days * 30 * DAY)));
    }
    commit(&harness, &log);
    assert_eq!(
        harness
            .files()
            .iter()
            .filter(|it| it.ends_with(".log"))
            .count(),
        1
    );
}

#[test]
fn retention_deletes_only_what_is_known_to_be_delivered() {
    let harness = StorageHarness::new(4);
    let log = harness.log(&LogConfig {
        retention_ms: Some(1),
        ..waiting()
    });
    accepted(append(&log, batch(2, 10, NOW)));
    commit(&harness, &log);
    let target = |delivered: Option<(i64, i64)>| {
        delivered.inspect(|it| {
            log.set_delivered(DeliveredRecords {
                below: Offset(it.0),
                due_before_ms: it.1,
            })
        });
        log.retention_target(NOW + 100 * DAY, Offset(2)).unwrap()
    };
    assert_eq!(
        [None, Some((1, NOW + DAY)), Some((2, NOW))].map(target),
        [None; 3]
    );
    assert_eq!(target(Some((2, NOW + DAY))), Some(Offset(2)));
}
