//! The phases of a mirror's log, and where it continues.

use ottla_metadata::config::MirrorConfig;
use ottla_protocol::extensions::links::{EPOCH_JUMP, MirrorState, MirrorStatus};
use ottla_protocol::records::BatchHeader;
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_storage::{EpochEnd, MirrorMark, MirrorPhase};

/// What the leader of a partition knows of its log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogFacts {
    pub(crate) mark: Option<MirrorMark>,
    pub(crate) term: LeaderEpoch,
    pub(crate) is_empty: bool,
    pub(crate) has_open_transaction: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum PhaseStep {
    Mark(MirrorMark),
    RaiseEpoch(LeaderEpoch),
    /// Aborts the open transactions, and then sets this mark.
    Finish(MirrorMark),
}

/// The next step that brings a log to the phase that its topic's configs ask for.
pub(crate) fn next_step(config: &MirrorConfig, log: LogFacts) -> Option<PhaseStep> {
    let promoting = |mark: MirrorMark| {
        let mut newest = log.term.max(mark.leader_epoch).max(mark.batch_epoch);
        // The other side may have been promoted from this log, even if the link has not seen that yet.
        if mark.generation > 1 && !is_promoted_above(newest, log.term) {
            newest.0 = newest.0.saturating_add(EPOCH_JUMP);
        }
        // A reopened log keeps its epoch. A failover of a standby that has not seen a higher one would not get above it.
        let is_reopened = config.is_reopened && mark.generation == config.generation;
        PhaseStep::Mark(MirrorMark {
            phase: MirrorPhase::Promoting,
            leader_epoch: if is_reopened {
                log.term
            } else {
                LeaderEpoch(newest.0.saturating_add(EPOCH_JUMP))
            },
            ..mark
        })
    };
    match log.mark {
        // This broker's metadata is older than the log.
        Some(mark) if mark.generation > config.generation => None,
        Some(mark)
            if mark.generation == config.generation
                && (config.is_mirror || mark.phase == MirrorPhase::Promoted) =>
        {
            None
        }
        Some(mark) if mark.phase < MirrorPhase::Promoting => Some(promoting(mark)),
        Some(mark) if mark.phase == MirrorPhase::Promoting && log.term < mark.leader_epoch => {
            Some(PhaseStep::RaiseEpoch(mark.leader_epoch))
        }
        Some(mark) if mark.phase == MirrorPhase::Promoting => Some(PhaseStep::Finish(MirrorMark {
            phase: MirrorPhase::Promoted,
            ..mark
        })),
        // The coordinator of a local transaction may have decided to commit it.
        _ if log.has_open_transaction => None,
        _ => Some(PhaseStep::Mark(MirrorMark {
            generation: config.generation,
            phase: MirrorPhase::Following,
            batch_epoch: if log.is_empty {
                LeaderEpoch::UNKNOWN
            } else {
                log.term
            },
            leader_epoch: LeaderEpoch::UNKNOWN,
            complete_ms: 0,
        })),
    }
}

/// Whether a leader epoch can only be the result of a promotion that has copied a partition with the other one.
pub(crate) fn is_promoted_above(epoch: LeaderEpoch, other: LeaderEpoch) -> bool {
    epoch.0 >= other.0.saturating_add(EPOCH_JUMP / 2)
}

/// Whether each partition that asks for a rejoin does so only because it last saw the source before its promotion.
pub(crate) fn awaits_comparison(
    partitions: &[MirrorStatus],
    mut source_epochs: impl Iterator<Item = LeaderEpoch>,
) -> bool {
    partitions.iter().all(|it| {
        let is_promoted = source_epochs
            .next()
            .is_some_and(|epoch| is_promoted_above(epoch, it.leader_epoch));
        !it.needs_rejoin() || (it.state != MirrorState::Stopped && is_promoted)
    })
}

/// What the source's leader reports about a partition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SourceFacts {
    pub(crate) leader_epoch: LeaderEpoch,
    pub(crate) start: Offset,
    /// The end of the epoch of our last batch, if we have one.
    pub(crate) epoch_end: Option<EpochEnd>,
    /// It has rejected a fetch at our end as out of range.
    pub(crate) has_rejected_end: bool,
    /// It has another batch where this log has its last one.
    pub(crate) contradicts: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Continuation {
    FetchFrom(Offset),
    /// The source's topic has not been promoted from the records that this one has of its own.
    AwaitPromotion,
    /// The source does not know the epoch of the last batch.
    AwaitEpoch,
    Stop(MirrorPhase),
}

/// Whether the log was writable, and has not been compared with the source since.
pub(crate) fn has_own_records(mark: &MirrorMark) -> bool {
    mark.leader_epoch == LeaderEpoch::UNKNOWN && mark.batch_epoch != LeaderEpoch::UNKNOWN
}

/// Whether a log that ends at `end` is a prefix of the source's.
pub(crate) fn continuation(
    mark: &MirrorMark,
    end: Offset,
    has_open_transaction: bool,
    source: SourceFacts,
) -> Continuation {
    match source.epoch_end {
        _ if has_own_records(mark) && !is_promoted_above(source.leader_epoch, mark.batch_epoch) => {
            Continuation::AwaitPromotion
        }
        Some(it) if it.end_offset < Offset::ZERO && source.leader_epoch >= mark.batch_epoch => {
            Continuation::AwaitEpoch
        }
        Some(it) if it.end_offset < end || it.epoch < mark.batch_epoch => {
            Continuation::Stop(MirrorPhase::Diverged)
        }
        _ if source.contradicts => Continuation::Stop(MirrorPhase::Diverged),
        _ if source.start <= end && source.has_rejected_end => {
            Continuation::Stop(MirrorPhase::Diverged)
        }
        _ if source.start > end && has_open_transaction => {
            Continuation::Stop(MirrorPhase::Overtaken)
        }
        _ => Continuation::FetchFrom(end.max(source.start)),
    }
}

/// The offset below which a partition that has diverged can share its records with the source.
pub(crate) fn shared_end(end: Offset, epoch_end: Option<EpochEnd>) -> Offset {
    epoch_end.map_or(end, |it| it.end_offset.clamp(Offset::ZERO, end))
}

/// Whether the batches that both sides return for the last shared offset contradict each other. Either side may have deleted or
/// compacted its batch.
pub(crate) fn contradict(
    last: Offset,
    here: Option<&BatchHeader>,
    source: Option<&BatchHeader>,
) -> bool {
    let is_whole = |it: &&BatchHeader| {
        it.base_offset <= last
            && it.record_count > it.last_offset_delta
            && !it.attributes.has_delete_horizon()
    };
    let pair = here.filter(is_whole).zip(source.filter(is_whole));
    pair.is_some_and(|(here, source)| {
        (here.base_offset, here.crc) != (source.base_offset, source.crc)
    })
}

#[cfg(test)]
mod tests {
    use MirrorPhase::*;
    use ottla_protocol::records::{BatchBuilder, Compression};

    use super::*;

    #[test]
    fn a_comparison_from_before_the_promotion_asks_for_no_rejoin() {
        let status = |state, is_unrelated| MirrorStatus {
            state,
            is_unrelated,
            is_read_only: true,
            leader_epoch: LeaderEpoch(3),
            ..MirrorStatus::default()
        };
        let awaits = |second: MirrorStatus, epochs: &[i32]| {
            let partitions = [status(MirrorState::Following, false), second];
            awaits_comparison(&partitions, epochs.iter().map(|it| LeaderEpoch(*it)))
        };
        let (unrelated, promoted) = (status(MirrorState::Waiting, true), 3 + EPOCH_JUMP);
        assert!(awaits(unrelated.clone(), &[0, promoted]));
        assert!(!awaits(unrelated.clone(), &[promoted, 4]));
        assert!(!awaits(unrelated, &[promoted]));
        assert!(!awaits(status(MirrorState::Stopped, false), &[0, promoted]));
    }

    fn mark(
        generation: i32,
        phase: MirrorPhase,
        batch_epoch: i32,
        leader_epoch: i32,
    ) -> MirrorMark {
        MirrorMark {
            generation,
            phase,
            batch_epoch: LeaderEpoch(batch_epoch),
            leader_epoch: LeaderEpoch(leader_epoch),
            complete_ms: 0,
        }
    }

    fn step(
        (generation, is_mirror): (i32, bool),
        mark: Option<MirrorMark>,
        term: i32,
        has_open_transaction: bool,
    ) -> Option<PhaseStep> {
        let config = MirrorConfig {
            link: String::new(),
            generation,
            is_mirror,
            is_reopened: false,
            source_id: None,
        };
        next_step(
            &config,
            LogFacts {
                mark,
                term: LeaderEpoch(term),
                is_empty: mark.is_none(),
                has_open_transaction,
            },
        )
    }

    #[test]
    fn a_promotion_stops_copying_then_raises_the_epoch_then_aborts() {
        let (following, promoting, promoted) = (
            mark(1, Following, 5, 7),
            mark(1, Promoting, 5, 10_007),
            mark(1, Promoted, 5, 10_007),
        );
        assert_eq!(
            step((1, true), None, 2, false),
            Some(PhaseStep::Mark(mark(1, Following, -1, -1)))
        );
        assert_eq!(step((1, true), Some(following), 2, true), None);
        assert_eq!(
            step((1, false), Some(following), 2, true),
            Some(PhaseStep::Mark(promoting))
        );
        assert_eq!(
            step((1, false), Some(mark(1, Diverged, 5, 7)), 2, true),
            Some(PhaseStep::Mark(promoting))
        );
        assert_eq!(
            step((1, false), Some(promoting), 3, true),
            Some(PhaseStep::RaiseEpoch(LeaderEpoch(10_007)))
        );
        assert_eq!(
            step((1, false), Some(promoting), 10_008, true),
            Some(PhaseStep::Finish(promoted))
        );
        assert_eq!(step((1, false), Some(promoted), 10_008, true), None);
    }

    #[test]
    fn a_former_source_gets_above_a_promotion_that_it_has_not_seen() {
        for (seen, expected) in [(-1, 30_008), (7, 30_008), (20_009, 30_009)] {
            let following = mark(2, Following, 10_008, seen);
            assert_eq!(
                step((2, false), Some(following), 10_008, false),
                Some(PhaseStep::Mark(mark(2, Promoting, 10_008, expected)))
            );
        }
    }

    #[test]
    fn old_metadata_changes_nothing_and_local_transactions_end_first() {
        let promoted = Some(mark(1, Promoted, 5, 10_007));
        assert_eq!(step((1, true), promoted, 10_008, false), None);
        assert_eq!(
            step((1, false), Some(mark(2, Following, 5, 7)), 2, false),
            None
        );
        assert_eq!(step((2, true), promoted, 10_008, true), None);
        assert_eq!(
            step((2, true), promoted, 10_008, false),
            Some(PhaseStep::Mark(mark(2, Following, 10_008, -1)))
        );
    }

    #[test]
    fn a_log_continues_only_if_the_source_has_its_records() {
        use Continuation::*;
        let source = |leader_epoch, start, (epoch, end)| SourceFacts {
            leader_epoch: LeaderEpoch(leader_epoch),
            start: Offset(start),
            epoch_end: Some(EpochEnd {
                epoch: LeaderEpoch(epoch),
                end_offset: Offset(end),
            }),
            has_rejected_end: false,
            contradicts: false,
        };
        let copy = |source, has_open| {
            continuation(&mark(1, Following, 5, 6), Offset(100), has_open, source)
        };
        assert_eq!(copy(source(7, 0, (5, 100)), true), FetchFrom(Offset(100)));
        assert_eq!(copy(source(7, 0, (5, 99)), false), Stop(Diverged));
        assert_eq!(copy(source(7, 0, (4, 250)), false), Stop(Diverged));
        assert_eq!(copy(source(2, 0, (-1, -1)), false), Stop(Diverged));
        assert_eq!(
            copy(
                SourceFacts {
                    has_rejected_end: true,
                    ..source(5, 0, (5, 100))
                },
                false
            ),
            Stop(Diverged)
        );
        assert!(matches!(copy(source(7, 0, (-1, -1)), false), AwaitEpoch));
        assert_eq!(
            copy(source(7, 300, (5, 300)), false),
            FetchFrom(Offset(300))
        );
        assert_eq!(copy(source(7, 300, (5, 300)), true), Stop(Overtaken));
        let former_source =
            |source| continuation(&mark(1, Following, 5, -1), Offset(100), false, source);
        assert!(matches!(
            former_source(source(9, 0, (4, 20))),
            AwaitPromotion
        ));
        assert_eq!(
            former_source(source(10_006, 0, (5, 100))),
            FetchFrom(Offset(100))
        );
        assert_eq!(former_source(source(10_006, 0, (5, 80))), Stop(Diverged));
        let promoted_twice = SourceFacts {
            contradicts: true,
            ..source(30_006, 0, (5, 100))
        };
        assert_eq!(former_source(promoted_twice), Stop(Diverged));
    }

    #[test]
    fn a_mirror_shares_only_what_the_epochs_and_the_last_batch_confirm() {
        let end = |it| {
            Some(EpochEnd {
                epoch: LeaderEpoch(5),
                end_offset: Offset(it),
            })
        };
        assert_eq!(
            [80, 120, -1].map(|it| shared_end(Offset(100), end(it)).0),
            [80, 100, 0]
        );
        let header = |value: &[u8]| {
            let mut batch = BatchBuilder::new(Compression::None);
            batch.push(0, None, Some(value), &[]);
            batch.build().unwrap().header
        };
        let (one, other) = (header(b"one"), header(b"other"));
        let later = BatchHeader {
            base_offset: Offset(1),
            ..other
        };
        let results = [Some(&one), Some(&other), Some(&later), None]
            .map(|it| contradict(Offset(0), Some(&one), it));
        assert_eq!(results, [false, true, false, false]);
    }
}
