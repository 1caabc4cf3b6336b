//! What logs charge to the memory budget, and what they do when it is short.

use ottla_platform::memory::MemoryBudget;
use ottla_protocol::Offset;
use ottla_storage::{CheckedFrame, Log, LogConfig, LogIndex, NoRoom, RaftOnly};

use crate::support::*;

const BUDGET_BYTES: usize = 4 << 20;

fn with_budget() -> (StorageHarness, MemoryBudget) {
    let (disk, budget) = (StorageHarness::new(1).disk, MemoryBudget::new(BUDGET_BYTES));
    let harness = StorageHarness::open_with(disk, |options| options.memory = budget.clone());
    (harness.unwrap(), budget)
}

#[test]
fn unwritten_frames_are_charged_until_they_are_written() {
    let (harness, budget) = with_budget();
    let [leader, follower] = [0, 1].map(|n| harness.open_log(n, &LogConfig::default()).unwrap().0);
    while leader.check_room(100_000).is_ok() {
        accepted(append(&leader, batch(1, 100_000, NOW)));
    }
    assert_eq!(leader.check_room(1), Err(NoRoom::Backlog));
    assert_eq!(
        leader.size_bytes() as usize / 100_000,
        BUDGET_BYTES / 4 / 100_000 + 1
    );
    assert_eq!(follower.check_room_to_follow(), Ok(()));
    for (meta, frame) in leader
        .frames(LogIndex(0), LogIndex::MAX, usize::MAX)
        .unwrap()
    {
        follower
            .append_follower(CheckedFrame::check(meta.id.index, frame).unwrap(), NOW)
            .unwrap();
    }
    assert_eq!(follower.check_room_to_follow(), Err(NoRoom::Backlog));
    commit(&harness, &leader);
    assert_eq!(
        (budget.unwritten.used_bytes(), leader.check_room(1)),
        (0, Ok(()))
    );
    follower.delete().unwrap();
    assert_eq!(budget.replication.used_bytes(), 0);
}

#[test]
fn active_logs_share_the_memory_for_tails_and_idle_ones_have_none() {
    let (harness, budget) = with_budget();
    let logs: Vec<Log> = (0..8)
        .map(|n| harness.open_log(n, &LogConfig::default()).unwrap().0)
        .collect();
    for _ in 0..600 {
        for log in &logs {
            accepted(append(log, batch(1, 10, NOW)));
            commit(&harness, log);
            log.raise_committed(log.state().last.unwrap());
        }
    }
    assert!((1..=budget.tails.limit_bytes()).contains(&budget.tails.used_bytes()));
    for _ in 0..4 {
        harness.dir.maintain().unwrap();
        harness.run_until_idle();
    }
    assert_eq!(budget.tails.used_bytes(), 0);
}

#[test]
fn a_read_of_many_small_ranges_is_one_charged_copy_and_shrinks_when_memory_is_short() {
    let (harness, budget) = with_budget();
    let log = harness.log(&LogConfig::default());
    let mut expected = Vec::new();
    for offset in 0..1_000 {
        accepted(append(&log, batch(1, 100, NOW)));
        expected.extend(
            log.read(Offset(offset), 1, true, Offset::MAX)
                .unwrap()
                .slices
                .concat(),
        );
        log.append_raft_only(next_id(&log, 1), &RaftOnly::RejectedEntry);
    }
    commit(&harness, &log);
    let read = |min_one| log.read(Offset(0), 1 << 20, min_one, Offset::MAX).unwrap();
    let first = read(true);
    assert!(first.slices.len() < 10 && first.size_bytes > 64_000 && first.size_bytes < 70_000);
    assert!(budget.responses.used_bytes() > first.size_bytes * 9 / 10);
    let all = budget.responses.charge(BUDGET_BYTES);
    assert!(read(false).size_bytes < 2_000);
    assert_eq!(read_all(&log, 0, 1 << 20), expected);
    assert!(budget.responses.shortages() > 0);
    drop((first, all));
    assert_eq!(budget.responses.used_bytes(), 0);
}
