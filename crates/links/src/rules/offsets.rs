//! When the offsets of groups may be committed here, and which side wins.
//!
//! An application's position must not be ahead of its output. So offsets that were read at one moment wait until the mirrors have
//! all that was committed by then. Nobody knows which topics a group writes to, so they wait for all mirrors.

use ottla_client::TopicPartition;
use ottla_client::admin::{CommittedOffset, ShareOffset};
use ottla_protocol::Offset;

/// What is known of one mirrored partition. An offset is `None` if its leader has not responded.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PartitionFacts {
    /// The source's end after the offsets were read.
    pub(crate) source_end: Option<Offset>,
    /// The source's end once all transactions that were committed by then had their markers.
    pub(crate) settled_source_end: Option<Offset>,
    pub(crate) stable_end: Option<Offset>,
    pub(crate) end: Option<Offset>,
    /// It has stopped, or has waited for a long time.
    pub(crate) is_blocked: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Reach {
    Reached,
    /// It has the records, but a transaction is open.
    Unsettled,
    Behind,
    Blocked,
}

pub(crate) fn reach(facts: PartitionFacts) -> Reach {
    let covers = |here: Option<Offset>, source: Option<Offset>| source.is_some() && here >= source;
    if covers(facts.stable_end, facts.source_end) || covers(facts.end, facts.settled_source_end) {
        Reach::Reached
    } else if facts.is_blocked {
        Reach::Blocked
    } else if covers(facts.end, facts.source_end) {
        Reach::Unsettled
    } else {
        Reach::Behind
    }
}

/// A blocked partition, with its end here.
pub(crate) type BlockedPartition = (TopicPartition, Option<Offset>);

/// The blocked partition that holds back an offset: the offset lies beyond it, or the group is known to write to it. That is
/// so for the targets of a job, and for the internal topics of Kafka Streams. With `may_write_anywhere`, each one does.
pub(crate) fn blocker<'a>(
    (group, written): (&str, &[String]),
    (partition, offset): (&TopicPartition, Offset),
    blocked: &'a [BlockedPartition],
    may_write_anywhere: bool,
) -> Option<&'a TopicPartition> {
    let holds = |(it, end): &&BlockedPartition| {
        may_write_anywhere
            || (it == partition && Some(offset) > *end)
            || written.iter().any(|topic| **topic == *it.topic)
            || it
                .topic
                .strip_prefix(group)
                .is_some_and(|it| it.starts_with('-'))
    };
    blocked.iter().find(holds).map(|it| &it.0)
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum OffsetAction {
    Keep,
    Commit,
    /// The group has read further here. It may have moved, or someone has tried it out.
    Ahead,
}

/// `copied` is what this controller has committed last. Unless `source_wins`, an offset that the group has committed here never
/// moves back.
pub(crate) fn offset_action(
    source: &CommittedOffset,
    here: Option<&CommittedOffset>,
    copied: Option<&CommittedOffset>,
    source_wins: bool,
) -> OffsetAction {
    match here {
        Some(here) if here == source => OffsetAction::Keep,
        Some(here) if here.offset > source.offset && Some(here) != copied && !source_wins => {
            OffsetAction::Ahead
        }
        _ => OffsetAction::Commit,
    }
}

/// Where a share group continues, and how many finished records it will get again. Kafka's start offset can trail the
/// acknowledgements, but its lag does not. `end` was read before the lag.
pub(crate) fn share_position(it: ShareOffset, end: Option<Offset>) -> Option<(Offset, i64)> {
    let start = it.start?;
    Some(match (it.lag, end) {
        (Some(0), Some(end)) => (start.max(end), 0),
        (Some(lag @ 1..), Some(end)) => (start, (end - start).saturating_sub(lag).max(0)),
        _ => (start, 0),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_open_transaction_holds_offsets_only_until_the_committed_ones_are_settled() {
        let at = |it| Some(Offset(it));
        let open = PartitionFacts {
            source_end: at(9),
            stable_end: at(4),
            end: at(9),
            ..PartitionFacts::default()
        };
        for (facts, expected) in [
            (open, Reach::Unsettled),
            (
                PartitionFacts {
                    stable_end: at(9),
                    ..open
                },
                Reach::Reached,
            ),
            (
                PartitionFacts {
                    settled_source_end: at(9),
                    ..open
                },
                Reach::Reached,
            ),
            (
                PartitionFacts {
                    settled_source_end: at(10),
                    ..open
                },
                Reach::Unsettled,
            ),
            (PartitionFacts { end: at(8), ..open }, Reach::Behind),
            (
                PartitionFacts {
                    source_end: None,
                    ..open
                },
                Reach::Behind,
            ),
            (
                PartitionFacts {
                    end: None,
                    is_blocked: true,
                    ..open
                },
                Reach::Blocked,
            ),
        ] {
            assert_eq!(reach(facts), expected, "{facts:?}");
        }
    }

    #[test]
    fn a_blocked_partition_always_holds_back_what_depends_on_it() {
        let [input, store] = ["input", "app-store-changelog"].map(|it| TopicPartition::new(it, 0));
        let blocked = [(store.clone(), Some(Offset(5)))];
        let is_held = |group, written: &[String], partition, offset| {
            blocker(
                (group, written),
                (partition, Offset(offset)),
                &blocked,
                false,
            )
            .is_some()
        };
        assert!(!is_held("other", &[], &input, 90) && !is_held("ap", &[], &input, 90));
        assert!(!is_held("other", &[], &store, 5) && is_held("other", &[], &store, 6));
        assert!(is_held("app", &[], &input, 1));
        assert!(is_held("job", &[store.topic.to_string()], &input, 1));
    }

    #[test]
    fn an_offset_moves_back_only_if_it_was_copied_or_the_source_wins() {
        use OffsetAction::*;
        let [five, seven] = [5, 7].map(|it| CommittedOffset::new(Offset(it)));
        assert_eq!(offset_action(&five, None, Some(&five), false), Commit);
        assert_eq!(offset_action(&seven, Some(&five), None, false), Commit);
        assert_eq!(offset_action(&five, Some(&five), None, true), Keep);
        assert_eq!(
            offset_action(&five, Some(&seven), Some(&seven), false),
            Commit
        );
        assert_eq!(
            offset_action(&five, Some(&seven), Some(&five), false),
            Ahead
        );
        assert_eq!(offset_action(&five, Some(&seven), None, true), Commit);
    }

    #[test]
    fn the_lag_of_a_share_group_corrects_a_start_that_trails() {
        let position = |lag| {
            share_position(
                ShareOffset {
                    start: Some(Offset(0)),
                    lag,
                },
                Some(Offset(10)),
            )
        };
        assert_eq!(position(Some(0)), Some((Offset(10), 0)));
        assert_eq!(position(Some(3)), Some((Offset(0), 7)));
        assert_eq!(position(Some(12)), Some((Offset(0), 0)));
        assert_eq!(position(None), Some((Offset(0), 0)));
    }
}
