//! A position as the committed offset of the job's group. The offset is the position's `seen`, and the metadata is text:
//!
//! ```text
//! 1 TOPIC_ID PRODUCER_ID:EPOCH FROM:DUE:OFFSET… [state=NEXT:START:LAST:IS_TOMBSTONE]
//! ```
//!
//! The first word is the version. There is one triple for each stretch. The producer and its epoch name the transaction
//! that has committed the position, so that a backup can leave out the output of later ones. The last word is the
//! [`StateMark`] of a stateful function.

use std::fmt::Write;

use ottla_protocol::{Offset, ProducerEpoch};

use crate::function::resume::StateMark;
use crate::position::{Position, STRETCHES_MAX, Stretch, Timer};

const VERSION: &str = "1";
const STATE: &str = " state=";

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SavedPosition {
    /// As text. A topic that was deleted and created again starts from its beginning.
    pub topic_id: String,
    pub transaction: (i64, ProducerEpoch),
    pub position: Position,
}

impl SavedPosition {
    /// The metadata of the committed offset.
    pub fn encode(&self) -> String {
        let (producer_id, epoch) = self.transaction;
        let mut text = format!("{VERSION} {} {producer_id}:{}", self.topic_id, epoch.0);
        for Stretch { from, mark } in &self.position.stretches {
            write!(text, " {from}:{}:{}", mark.due_ms, mark.offset)
                .expect("a string takes any text");
        }
        if let Some(StateMark {
            next,
            start,
            last,
            is_tombstone,
        }) = self.position.state
        {
            write!(text, "{STATE}{next}:{start}:{last}:{is_tombstone}")
                .expect("a string takes any text");
        }
        text
    }

    /// Returns `None` if the metadata is not a position, or the offset is negative.
    pub fn decode(offset: Offset, metadata: &str) -> Option<SavedPosition> {
        // A client can commit any number. Truncating to a negative one would break the order of the marks.
        if offset < Offset::ZERO {
            return None;
        }
        let (metadata, state) = match metadata.split_once(STATE) {
            Some((rest, word)) => (rest, Some(state_mark(word)?)),
            None => (metadata, None),
        };
        let mut words = metadata.split(' ');
        words.next().filter(|it| *it == VERSION)?;
        let topic_id = words.next()?.to_owned();
        let (producer_id, epoch) = words.next()?.split_once(':')?;
        let stretch = |word: &str| {
            let mut numbers = word.splitn(3, ':').map(str::parse::<i64>);
            let mut next = || numbers.next()?.ok();
            Some(Stretch {
                from: Offset(next()?),
                mark: Timer {
                    due_ms: next()?,
                    offset: Offset(next()?),
                },
            })
        };
        let stretches: Vec<Stretch> = words.map(stretch).collect::<Option<_>>()?;
        let is_valid = stretches.len() <= STRETCHES_MAX
            && stretches.is_sorted_by(|one, next| one.from <= next.from && one.mark >= next.mark);
        let mut position = Position {
            seen: offset.max(stretches.last()?.from),
            stretches,
            state,
        };
        // A restore from the object store lowers the offset to the end of the restored log, and keeps the metadata.
        if position.seen > offset {
            position.truncate(offset);
        }
        is_valid.then_some(SavedPosition {
            topic_id,
            transaction: (
                producer_id.parse().ok()?,
                ProducerEpoch(epoch.parse().ok()?),
            ),
            position,
        })
    }
}

fn state_mark(word: &str) -> Option<StateMark> {
    let mut parts = word.splitn(4, ':');
    let mut offset = || parts.next()?.parse().ok().map(Offset);
    Some(StateMark {
        next: offset()?,
        start: offset()?,
        last: offset()?,
        is_tombstone: parts.next()?.parse().ok()?,
    })
}

/// The position that a committed offset stands for in the topic with this ID. An offset without metadata comes from a
/// tool that has reset it. Returns `None` for metadata that this program does not understand.
pub fn position_in(topic_id: &str, offset: Offset, metadata: &str) -> Option<Position> {
    if metadata.is_empty() {
        return Some(Position::starting_at(offset));
    }
    let saved = SavedPosition::decode(offset, metadata)?;
    Some(if saved.topic_id == topic_id {
        saved.position
    } else {
        Position::starting_at(Offset::ZERO)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "1 abc 7:3 0:9000:5 8:100:9223372036854775807";

    #[test]
    fn a_position_is_read_as_it_was_written() {
        let saved = SavedPosition::decode(Offset(10), TEXT).unwrap();
        assert_eq!(saved.encode(), TEXT);
        assert_eq!(position_in("abc", Offset(10), TEXT), Some(saved.position));
    }

    #[test]
    fn the_mark_of_a_stateful_function_outlasts_a_lowered_offset() {
        let text = format!("{TEXT} state=10:0:-1:false");
        assert_eq!(
            SavedPosition::decode(Offset(10), &text).unwrap().encode(),
            text
        );
        let lowered = position_in("abc", Offset(3), &text).unwrap();
        assert_eq!(
            (lowered.seen(), lowered.state.unwrap().next),
            (Offset(3), Offset(10))
        );
        assert_eq!(
            position_in("abc", Offset(10), &format!("{TEXT} state=10:0")),
            None
        );
    }

    #[test]
    fn a_position_whose_offset_was_lowered_is_truncated() {
        let mut expected = position_in("abc", Offset(10), TEXT).unwrap();
        expected.truncate(Offset(3));
        assert_eq!(position_in("abc", Offset(3), TEXT), Some(expected));
    }

    #[test]
    fn a_negative_offset_is_not_a_position() {
        for offset in [-1, i64::MIN] {
            assert_eq!(position_in("abc", Offset(offset), TEXT), None);
        }
        assert!(position_in("abc", Offset::ZERO, TEXT).is_some());
    }

    #[test]
    fn a_reset_and_a_new_topic_start_again_and_other_text_is_rejected() {
        assert_eq!(
            position_in("abc", Offset(4), ""),
            Some(Position::starting_at(Offset(4)))
        );
        assert_eq!(
            position_in("new", Offset(10), TEXT),
            Some(Position::starting_at(Offset(0)))
        );
        for text in [
            "2 abc 7:3 0:1:2",
            "1 abc 7:3",
            "1 abc 7:3 0:1:2 1:5:2",
            "note",
        ] {
            assert_eq!(position_in("abc", Offset(10), text), None, "{text}");
        }
    }
}
