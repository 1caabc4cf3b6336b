//! The state of a log that copies a partition of another cluster.
//!
//! The leader changes it with a raft-only frame, which takes effect when it is appended. The frame is void if the log does
//! not end where the leader expected, or if it would undo a later step.
//!
//! | bytes | field of the frame |
//! |---|---|
//! | 8 | the expected end of the log |
//! | 4 | generation |
//! | 1 | phase, in the order of [`MirrorPhase`] |
//! | 4 + 4 + 8 | batch epoch, leader epoch, time of the last complete copy |

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ottla_protocol::{LeaderEpoch, Offset};

use crate::codec::{MalformedData, get_option, put_option};
use crate::{EpochStart, LogId, LogIndex};

/// Within a generation, a log only moves to later phases.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MirrorPhase {
    /// Only copies are appended.
    Following,
    /// This log has records that the source lacks. In this and the next two phases, nothing is appended.
    Diverged,
    /// The source has deleted the end of a transaction that is open here.
    Overtaken,
    /// The source may have removed tombstones or markers that were not copied.
    Outdated,
    /// Only the markers that abort open transactions are appended.
    Promoting,
    /// The log is an ordinary one, and has forgotten the source's producers.
    Promoted,
}

const PHASES: [MirrorPhase; 6] = [
    MirrorPhase::Following,
    MirrorPhase::Diverged,
    MirrorPhase::Overtaken,
    MirrorPhase::Outdated,
    MirrorPhase::Promoting,
    MirrorPhase::Promoted,
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MirrorMark {
    /// It grows each time that the topic becomes a mirror.
    pub generation: i32,
    pub phase: MirrorPhase,
    /// The leader epoch that the last batch has in the source.
    pub batch_epoch: LeaderEpoch,
    /// The source's newest known leader epoch. From [`MirrorPhase::Promoting`] on, the epoch that this log has to reach.
    pub leader_epoch: LeaderEpoch,
    /// The log has all that the source had at this time, unless it was empty then.
    pub complete_ms: i64,
}

/// The content of the frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MirrorChange {
    pub log_end_offset: Offset,
    pub mark: MirrorMark,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MirrorLog {
    pub mark: MirrorMark,
    /// Of the frame that has set the mark.
    pub index: LogIndex,
    /// The last promotion. For clients, all earlier epochs end there, because they may know them from the source.
    pub promotion: Option<EpochStart>,
}

impl MirrorChange {
    /// The state after this frame, or `None` if the frame is void.
    pub(crate) fn apply(
        self,
        before: Option<&MirrorLog>,
        id: LogId,
        log_end_offset: Offset,
    ) -> Option<MirrorLog> {
        let step = |it: &MirrorMark| (it.generation, it.phase);
        let is_next = |it: &MirrorLog| {
            step(&it.mark) < step(&self.mark)
                || step(&it.mark) == (self.mark.generation, MirrorPhase::Following)
        };
        let promotion = match self.mark.phase {
            MirrorPhase::Promoting => Some(EpochStart {
                epoch: self.mark.leader_epoch,
                start_offset: log_end_offset,
            }),
            // A promotion that never reached its epoch was given up.
            _ => before
                .and_then(|it| it.promotion)
                .filter(|it| it.epoch <= id.term),
        };
        let after = MirrorLog {
            mark: self.mark,
            index: id.index,
            promotion,
        };
        (self.log_end_offset == log_end_offset && before.is_none_or(is_next)).then_some(after)
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut to = BytesMut::new();
        to.put_i64(self.log_end_offset.0);
        self.mark.encode_to(&mut to);
        to.freeze()
    }

    pub(crate) fn decode(mut from: &[u8]) -> Result<MirrorChange, MalformedData> {
        Ok(MirrorChange {
            log_end_offset: Offset(from.try_get_i64()?),
            mark: MirrorMark::decode_from(&mut from)?,
        })
    }
}

impl MirrorMark {
    fn encode_to(&self, to: &mut BytesMut) {
        to.put_i32(self.generation);
        to.put_u8(self.phase as u8);
        to.put_i32(self.batch_epoch.0);
        to.put_i32(self.leader_epoch.0);
        to.put_i64(self.complete_ms);
    }

    fn decode_from(from: &mut &[u8]) -> Result<MirrorMark, MalformedData> {
        Ok(MirrorMark {
            generation: from.try_get_i32()?,
            phase: *PHASES
                .get(usize::from(from.try_get_u8()?))
                .ok_or(MalformedData)?,
            batch_epoch: LeaderEpoch(from.try_get_i32()?),
            leader_epoch: LeaderEpoch(from.try_get_i32()?),
            complete_ms: from.try_get_i64()?,
        })
    }
}

impl MirrorLog {
    pub(crate) fn encode_to(&self, to: &mut BytesMut) {
        self.mark.encode_to(to);
        to.put_u64(self.index.0);
        put_option(to, self.promotion, |to, it| {
            to.put_i32(it.epoch.0);
            to.put_i64(it.start_offset.0);
        });
    }

    pub(crate) fn decode_from(from: &mut &[u8]) -> Result<MirrorLog, MalformedData> {
        Ok(MirrorLog {
            mark: MirrorMark::decode_from(from)?,
            index: LogIndex(from.try_get_u64()?),
            promotion: get_option(from, |from| {
                Ok(EpochStart {
                    epoch: LeaderEpoch(from.try_get_i32()?),
                    start_offset: Offset(from.try_get_i64()?),
                })
            })?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::MirrorPhase::*;
    use super::*;

    fn change(generation: i32, phase: MirrorPhase) -> MirrorChange {
        let mark = MirrorMark {
            generation,
            phase,
            batch_epoch: LeaderEpoch(3),
            leader_epoch: LeaderEpoch(10_004),
            complete_ms: 5,
        };
        MirrorChange {
            log_end_offset: Offset(8),
            mark,
        }
    }

    fn apply(before: Option<MirrorLog>, change: MirrorChange, term: i32) -> Option<MirrorLog> {
        change.apply(
            before.as_ref(),
            LogId {
                term: LeaderEpoch(term),
                index: LogIndex(2),
            },
            Offset(8),
        )
    }

    #[test]
    fn a_log_never_returns_to_an_earlier_step() {
        for (from, to) in PHASES
            .into_iter()
            .flat_map(|from| PHASES.map(|to| (from, to)))
        {
            let before = apply(None, change(2, from), 1);
            let takes_effect = |generation| apply(before, change(generation, to), 1).is_some();
            assert_eq!(
                [1, 2, 3].map(takes_effect),
                [false, to > from || from == Following, true],
                "{from:?} to {to:?}"
            );
        }
    }

    #[test]
    fn a_frame_at_another_offset_is_void() {
        assert_eq!(
            apply(
                None,
                MirrorChange {
                    log_end_offset: Offset(7),
                    ..change(1, Following)
                },
                1
            ),
            None
        );
    }

    #[test]
    fn only_a_promotion_that_reached_its_epoch_is_remembered() {
        let promoting = apply(None, change(1, Promoting), 1);
        let promotion = |term| {
            apply(promoting, change(2, Following), term)
                .unwrap()
                .promotion
        };
        assert_eq!(
            promotion(10_005),
            Some(EpochStart {
                epoch: LeaderEpoch(10_004),
                start_offset: Offset(8)
            })
        );
        assert_eq!(promotion(2), None);
    }

    #[test]
    fn frames_and_states_round_trip() {
        for phase in PHASES {
            let (change, mut bytes) = (change(1, phase), BytesMut::new());
            assert_eq!(MirrorChange::decode(&change.encode()).ok(), Some(change));
            let state = apply(None, change, 1).unwrap();
            state.encode_to(&mut bytes);
            assert_eq!(MirrorLog::decode_from(&mut &bytes[..]).ok(), Some(state));
        }
    }
}
