//! Compaction that is interrupted, and compacted logs that are corrupt, truncated or closed.

use std::io::ErrorKind;

use ottla_protocol::Offset;
use ottla_storage::{CheckProgress, CleaningPass, Corruption, LogIndex};

use super::*;

/// A frame of the compacted log does not fit at its position in the other log, and vice versa.
#[test]
fn a_corrupt_segment_is_rewritten_if_the_frames_of_another_replica_do_not_fit() {
    let mut repaired = 0;
    for seed in 300..310 {
        let mut run = CompactionRun::new(seed);
        (0..90).for_each(|_| run.step());
        run.commit();
        run.clean(1 << 20, i64::MAX).unwrap();
        let [compacted, plain] = &run.logs;
        let committed = plain.state().last.unwrap();
        for (corrupt, directory, other) in [(compacted, 0, plain), (plain, 1, compacted)] {
            let directory = std::path::Path::new(DATA).join(format!("topic-{directory}"));
            for first_index in corrupt.segment_first_indexes() {
                let before = visible(corrupt);
                let mut check = corrupt.check_segment(first_index).unwrap().unwrap();
                let id = corrupt.entry(first_index).unwrap();
                let file = directory.join(format!("{:020}.log", id.base_offset));
                let Ok(bytes) = run.harness.disk.contents(&file) else {
                    continue;
                };
                if bytes.len() < 70 {
                    continue;
                }
                run.harness.disk.flip_bit(&file, 65, 2).unwrap();
                let CheckProgress::Corrupt(damage) = check.advance(1 << 20).unwrap() else {
                    panic!("a flipped bit went unnoticed");
                };
                let frames = other.frames(damage.index, other.state().next_index, 900);
                let checked = frames
                    .unwrap()
                    .into_iter()
                    .map(|(meta, frame)| CheckedFrame::check(meta.id.index, frame).unwrap());
                let is_repaired = check.repair_frames(committed, checked.collect()).unwrap() > 0;
                if is_repaired {
                    assert_eq!(run.harness.disk.contents(&file).unwrap(), bytes);
                    assert_eq!(visible(corrupt), before);
                } else if repair(corrupt, &damage, other, committed) {
                    repaired += 1;
                    assert_eq!(state(&visible(corrupt)), state(&before));
                } else {
                    // only the active segment cannot be rewritten
                    assert_eq!(corrupt.segment_first_indexes().last(), Some(&first_index));
                    run.harness.disk.flip_bit(&file, 65, 2).unwrap();
                }
            }
        }
        run.check_entries();
        let end = plain.state().log_end_offset;
        run.check_reads(end.0);
        let run = run.reopen(|harness, logs| {
            drop(logs);
            harness.after_power_cut()
        });
        run.check();
    }
    assert!(repaired > 20, "{repaired}");
}

/// Rewrites the corrupt segment with frames of another replica.
fn repair(log: &Log, damage: &Corruption, other: &Log, committed: LogId) -> bool {
    let Some(mut repair) = log.rewrite_segment(damage).unwrap() else {
        return false;
    };
    while let Some(index) = repair.next_needed() {
        let frames = other.frames(index, other.state().next_index, 400).unwrap();
        let checked = frames
            .into_iter()
            .map(|(meta, frame)| CheckedFrame::check(meta.id.index, frame).unwrap());
        if repair.add_frames(committed, checked.collect()).unwrap() == 0 {
            break;
        }
    }
    repair.finish().unwrap()
}

#[test]
fn truncation_lowers_the_compacted_offset() {
    let mut run = CompactionRun::new(7);
    (0..100).for_each(|_| run.step());
    run.commit();
    let log = &run.logs[0];
    run.clean(1 << 20, i64::MAX).unwrap().unwrap();
    let compacted_to = log.compacted_to().unwrap();
    // an index in every kind of frame, including gaps
    for index in (5..log.state().next_index.0).rev().step_by(9) {
        log.truncate_after(Some(LogIndex(index))).unwrap();
        let state = log.state();
        assert!(state.next_index <= LogIndex(index + 1));
        assert!(log.compacted_to().unwrap() <= state.log_end_offset);
        let frames = log
            .frames(LogIndex(0), state.next_index, usize::MAX)
            .unwrap();
        let covered: u64 = frames
            .iter()
            .map(|(meta, _)| u64::from(meta.index_count))
            .sum();
        assert_eq!(covered, state.next_index.0);
    }
    assert!(log.compacted_to().unwrap() < compacted_to);
    let run = run.reopen(|harness, logs| {
        drop(logs);
        harness.after_power_cut()
    });
    let log = &run.logs[0];
    let state = log.state();
    assert!(log.compacted_to().unwrap() <= state.log_end_offset);
    for _ in 0..200 {
        let id = next_id(log, run.term + 1);
        if log.state().last.is_none_or(|last| last.term < id.term) {
            log.append_raft_only(id, &RaftOnly::Blank);
        }
        accepted(append(log, batch(2, 40, NOW)));
    }
    commit(&run.harness, log);
    assert!(
        log.compaction_need(NOW, Offset::MAX)
            .unwrap()
            .unwrap()
            .is_due
    );
}

/// A compaction pass that has begun to write.
fn started_pass(run: &mut CompactionRun) -> CleaningPass {
    (0..120).for_each(|_| run.step());
    run.commit();
    let log = &run.logs[0];
    let need = log.compaction_need(NOW, Offset::MAX).unwrap().unwrap();
    let options = CleaningOptions {
        now_ms: NOW,
        memory_bytes: 1 << 20,
        load_factor: 0.5,
        record_bytes_max: 1 << 20,
        deletable_below: Offset(0),
    };
    let mut pass = log.start_cleaning(need, options).unwrap();
    let busy = log
        .start_cleaning(need, options)
        .err()
        .map(|error| error.kind());
    assert_eq!(busy, Some(ErrorKind::ResourceBusy));
    while pass.cleaned().cleaned_to == Offset(0) {
        pass.advance(500).unwrap().unwrap();
    }
    pass.advance(500).unwrap().unwrap();
    pass
}

#[test]
fn a_pass_changes_nothing_if_the_log_is_truncated_or_closed_meanwhile() {
    let mut run = CompactionRun::new(8);
    let mut pass = started_pass(&mut run);
    let log = &run.logs[0];
    log.truncate_after(Some(LogIndex(3))).unwrap();
    let left = read_all(log, 0, 1 << 20);
    while pass.advance(500).unwrap().is_some() {}
    assert_eq!(read_all(log, 0, 1 << 20), left);

    let mut run = CompactionRun::new(8);
    let mut pass = started_pass(&mut run);
    let log = &run.logs[0];
    let left = read_all(log, 0, 1 << 20);
    log.close().unwrap();
    pass.advance(500).unwrap_err();
    pass.advance(500).unwrap_err();
    drop(pass);
    let run = run.reopen(StorageHarness::restart);
    assert_eq!(read_all(&run.logs[0], 0, 1 << 20), left);
    let files = run.harness.files();
    assert!(files.iter().all(|name| !name.ends_with(".cleaned")));
}

#[test]
fn a_power_failure_at_any_operation_of_a_pass_loses_nothing() {
    for seed in 200..201 {
        let before = |seed| {
            let mut run = CompactionRun::new(seed);
            (0..70).for_each(|_| run.step());
            run.commit();
            run
        };
        let run = before(seed);
        let begun = run.harness.disk.operations();
        run.clean(1 << 20, i64::MAX).unwrap().unwrap();
        let operations = run.harness.disk.operations() - begun;
        assert!(operations > 20, "{operations}");
        for cut_at in 1..=operations {
            let run = before(seed);
            run.harness.disk.cut_power_in(cut_at);
            run.clean(1 << 20, i64::MAX).unwrap_err();
            let run = run.reopen(|harness, logs| {
                drop(logs);
                harness.after_power_cut()
            });
            run.check();
            run.clean(1 << 20, i64::MAX).unwrap();
            run.check();
        }
    }
}
