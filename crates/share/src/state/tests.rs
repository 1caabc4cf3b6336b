//! The share coordinator in the harness, which checks after each step that the encoded log replays to its state.

use ottla_protocol::{LeaderEpoch, Offset, TopicId};
use ottla_statemachine::harness::{StateMachineHarness, TestRandom};
use ottla_statemachine::{RunnerLimits, StateMachine};
use uuid::Uuid;

use super::ShareStateError::*;
use super::*;
use crate::batches::{FailureKind, LastFailure, StateBatch};
use crate::key::SharePartitionKey;

const CONFIG: ShareCoordinatorConfig = ShareCoordinatorConfig {
    updates_per_snapshot: 3,
    cold_snapshot_ms: 1_000,
};

struct ShareStateHarness(StateMachineHarness<ShareStateMachine>);

fn key(partition: i32) -> SharePartitionKey {
    SharePartitionKey {
        group_id: "g".into(),
        topic_id: TopicId(Uuid::from_u128(1)),
        partition,
    }
}

fn initialize(state_epoch: i32, start: i64) -> ShareStateOperation {
    ShareStateOperation::Initialize {
        state_epoch,
        start_offset: Offset(start),
        is_idempotent: true,
    }
}

fn read(leader_epoch: i32) -> ShareStateOperation {
    let leader_epoch = LeaderEpoch(leader_epoch);
    ShareStateOperation::Read { leader_epoch }
}

/// With the record after the start offset released.
fn write((state_epoch, leader_epoch): (i32, i32), start: i64) -> StateWrite {
    let batch = StateBatch {
        failure: Some(LastFailure {
            at_ms: 7,
            kind: FailureKind::Released,
        }),
        ..StateBatch::from_fields(start + 1, start + 1, 0, 1).unwrap()
    };
    StateWrite {
        state_epoch,
        leader_epoch: LeaderEpoch(leader_epoch),
        created_ms: None,
        progress: ShareProgress {
            start_offset: Offset(start),
            finished_count: 0,
            batches: vec![batch],
        },
    }
}

impl ShareStateHarness {
    /// With partition 0 initialized at state epoch 2, and read at leader epoch 5.
    fn new() -> Self {
        let persist = |record: &ShareStateRecord| {
            let bytes = encode(record);
            let size = bytes.key.iter().chain(&bytes.value).map(Vec::len);
            assert!(size.sum::<usize>() < record.size_bytes_max());
            let decoded = decode(bytes.key.as_deref(), bytes.value.as_deref());
            decoded.unwrap().unwrap()
        };
        let empty = ShareCoordinatorState::new(CONFIG);
        let mut harness = Self(StateMachineHarness::new(
            empty,
            RunnerLimits::default(),
            persist,
        ));
        harness.ask(0, initialize(2, -1)).unwrap();
        harness.ask(0, read(5)).unwrap();
        harness
    }

    fn ask(
        &mut self,
        partition: i32,
        operation: ShareStateOperation,
    ) -> Result<Option<ShareSnapshot>, ShareStateError> {
        match self
            .0
            .execute(ShareStateInput::Operation(key(partition), operation))
        {
            ShareStateReply::Operation(result) => result,
            other => panic!("{other:?}"),
        }
    }

    fn write(&mut self, write: StateWrite) -> Result<(), ShareStateError> {
        self.ask(0, ShareStateOperation::Write(write)).map(drop)
    }

    fn start_offset(&mut self) -> Option<i64> {
        let summary = self.ask(0, ShareStateOperation::Summarize).unwrap();
        summary.map(|it| it.progress.start_offset.0)
    }

    fn prune(&mut self) -> usize {
        match self.0.execute(ShareStateInput::Prune) {
            ShareStateReply::Prune { needed_from } => usize::try_from(needed_from.0).unwrap(),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_new_leader_reads_what_was_written_and_fences_the_old_one() {
    let mut harness = ShareStateHarness::new();
    harness.write(write((2, 5), 10)).unwrap();
    harness.0.lose_leader(0);
    let state = harness.ask(0, read(6)).unwrap().unwrap();
    assert_eq!(state.progress, write((2, 5), 10).progress);
    harness.0.lose_leader(0);
    assert_eq!(harness.write(write((2, 5), 20)), Err(FencedLeaderEpoch));
    assert_eq!(harness.ask(0, read(5)), Err(FencedLeaderEpoch));
}

#[test]
fn a_write_with_newer_epochs_does_not_raise_them() {
    let mut harness = ShareStateHarness::new();
    harness.write(write((9, 9), 10)).unwrap();
    assert_eq!(harness.write(write((2, 5), 20)), Ok(()));
}

#[test]
fn negative_epochs_are_invalid_and_not_stale() {
    let mut harness = ShareStateHarness::new();
    assert_eq!(harness.write(write((-1, 5), 1)), Err(NegativeStateEpoch));
    assert_eq!(harness.write(write((2, -1), 1)), Err(NegativeLeaderEpoch));
    assert_eq!(harness.ask(0, read(-1)), Err(NegativeLeaderEpoch));
    assert_eq!(harness.ask(0, initialize(-1, 0)), Err(NegativeStateEpoch));
    assert_eq!(harness.ask(-1, read(1)), Err(NegativePartition));
    assert_eq!(harness.ask(1, read(1)), Err(Uninitialized));
}

#[test]
fn only_a_newer_initialization_lowers_the_start_offset() {
    let mut harness = ShareStateHarness::new();
    harness.write(write((2, 5), 20)).unwrap();
    harness.write(write((2, 5), 10)).unwrap();
    harness.ask(0, initialize(2, 0)).unwrap();
    assert_eq!(harness.ask(0, initialize(1, 0)), Err(FencedStateEpoch));
    assert_eq!(harness.start_offset(), Some(20));
    harness.ask(0, initialize(3, 4)).unwrap();
    assert_eq!(harness.write(write((2, 5), 30)), Err(FencedStateEpoch));
    assert_eq!(harness.start_offset(), Some(4));
}

#[test]
fn a_leader_of_a_deleted_group_cannot_write_to_its_namesake() {
    let mut harness = ShareStateHarness::new();
    let created_ms = harness.ask(0, read(5)).unwrap().map(|it| it.created_ms);
    let delete = |state_epoch| ShareStateOperation::Delete { state_epoch };
    harness.ask(0, delete(1)).unwrap();
    assert_eq!(harness.start_offset(), Some(-1), "the deletion was late");
    harness.ask(0, delete(2)).unwrap();
    assert_eq!(harness.start_offset(), None);
    harness.0.advance_ms(1);
    harness.ask(0, initialize(2, 0)).unwrap();
    let late = StateWrite {
        created_ms,
        ..write((2, 5), 30)
    };
    assert_eq!(harness.write(late), Err(FencedStateEpoch));
}

#[test]
fn a_write_without_news_takes_no_record() {
    let mut harness = ShareStateHarness::new();
    let mut same = write((2, 5), 10);
    harness.write(same.clone()).unwrap();
    let before = harness.0.records().len();
    same.progress.batches.clear();
    harness.write(same).unwrap();
    assert_eq!(harness.0.records().len(), before);
}

#[test]
fn the_number_of_batches_is_limited() {
    let mut huge = write((2, 5), 0);
    huge.progress.batches = vec![huge.progress.batches[0]; 100_001];
    assert_eq!(ShareStateHarness::new().write(huge), Err(TooManyBatches));
}

#[test]
fn the_state_of_a_deleted_topic_is_deleted() {
    let mut harness = ShareStateHarness::new();
    for (topic, left) in [(2, Some(-1)), (1, None)] {
        let topics = [TopicId(Uuid::from_u128(topic))].into();
        let reply = harness.0.execute(ShareStateInput::TopicsDeleted(topics));
        assert_eq!(reply, ShareStateReply::TopicsDeleted { is_complete: true });
        assert_eq!(harness.start_offset(), left);
    }
}

#[test]
fn a_pruned_log_replays_to_the_same_state_and_an_idle_one_stops_growing() {
    for seed in 0..50 {
        let (mut harness, mut random) = (ShareStateHarness::new(), TestRandom::new(seed));
        for step in 0..60 {
            let partition = i32::try_from(random.below(3)).unwrap();
            let operation = match random.below(10) {
                0 => initialize(2, 0),
                1 if random.once_in(3) => ShareStateOperation::Delete { state_epoch: 2 },
                _ => ShareStateOperation::Write(write((2, 5), step)),
            };
            let _ = harness.ask(partition, operation);
            harness.0.advance_ms(100);
            let needed_from = harness.prune();
            let mut replayed = ShareCoordinatorState::new(CONFIG);
            for (at, record) in harness.0.records().iter().enumerate().skip(needed_from) {
                ShareStateMachine::apply(&mut replayed, Offset::ZERO.plus(at), record);
            }
            assert_eq!(&replayed, harness.0.state(), "seed {seed}");
        }
        harness.0.advance_ms(CONFIG.cold_snapshot_ms);
        let needed_from = harness.prune();
        assert!(harness.0.records().len() - needed_from <= 3);
        harness.0.advance_ms(CONFIG.cold_snapshot_ms);
        assert_eq!(harness.prune(), needed_from);
    }
}

#[test]
fn what_is_known_about_records_beyond_a_new_end_is_forgotten() {
    let acknowledged = |first, last| StateBatch::from_fields(first, last, 2, 1).unwrap();
    for (end, start, batches) in [
        (60, 5, vec![acknowledged(7, 49)]),
        (10, 5, vec![acknowledged(7, 9)]),
        (3, 3, vec![]),
    ] {
        let (mut harness, mut progress) = (ShareStateHarness::new(), write((2, 5), 5));
        progress.progress.batches = vec![acknowledged(7, 49)];
        harness.write(progress).unwrap();
        let ends = [((key(0).topic_id, 0), Offset(end))].into();
        let reply = harness.0.execute(ShareStateInput::LowerOffsets(ends));
        assert_eq!(reply, ShareStateReply::LowerOffsets { is_complete: true });
        let found = harness.ask(0, read(6)).unwrap().unwrap().progress;
        assert_eq!((found.start_offset.0, found.batches), (start, batches));
    }
}
