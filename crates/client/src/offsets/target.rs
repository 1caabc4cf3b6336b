//! The offset to which a reset moves a group in one partition. Pure; the rules are those of kafka-consumer-groups.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_protocol::Offset;

use crate::partition::{OffsetSpec, TopicPartition};
use crate::text::timestamps::parse_timestamp;

/// The destination of a reset.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ResetTarget {
    Earliest,
    Latest,
    Offset(Offset),
    /// As it was written, without `@`.
    Moment(String),
    ShiftBy(i64),
    ByDuration(Duration),
    /// The offset that a file lists for each partition.
    Listed(BTreeMap<TopicPartition, Offset>),
}

/// Parses the value of `--to`.
pub fn parse_to(text: &str) -> Result<ResetTarget, String> {
    match &*text.to_ascii_lowercase() {
        "earliest" => return Ok(ResetTarget::Earliest),
        "latest" => return Ok(ResetTarget::Latest),
        _ => {}
    }
    let invalid = || {
        format!(
            "\"{text}\" is not earliest, latest, an offset, or a time such as 2026-11-23T10:00:00Z or -2h"
        )
    };
    match text.parse::<i64>() {
        Ok(offset @ 0..) => Ok(ResetTarget::Offset(Offset(offset))),
        Ok(_) => Err(invalid()),
        // Whether the time is valid does not depend on the current time.
        Err(_) => match parse_timestamp(text, 0) {
            Ok(_) => Ok(ResetTarget::Moment(text.trim_start_matches('@').to_owned())),
            Err(why) if text.starts_with('@') => Err(why),
            Err(_) => Err(invalid()),
        },
    }
}

#[derive(Clone, Copy, Debug)]
pub struct PartitionOffsets {
    pub start: Offset,
    pub end: Offset,
    pub committed: Option<Offset>,
    /// The first offset at or after the requested time, if there is one.
    pub at_timestamp: Option<Offset>,
    /// The offset that the file lists.
    pub listed: Option<Offset>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ResolvedOffset {
    pub offset: Offset,
    /// Why it is not the requested offset.
    pub warning: Option<String>,
}

impl ResetTarget {
    /// The timestamp whose offset has to be looked up, if any.
    pub fn lookup_timestamp(&self, now_ms: i64) -> Result<Option<OffsetSpec>, String> {
        let ms = match self {
            ResetTarget::Moment(text) => parse_timestamp(text, now_ms)?,
            ResetTarget::ByDuration(span) => {
                let span_ms = i64::try_from(span.as_millis()).unwrap_or(i64::MAX);
                now_ms.saturating_sub(span_ms).max(0)
            }
            ResetTarget::Earliest
            | ResetTarget::Latest
            | ResetTarget::Offset(_)
            | ResetTarget::ShiftBy(_)
            | ResetTarget::Listed(_) => return Ok(None),
        };
        Ok(Some(OffsetSpec::Timestamp(ms)))
    }

    /// The offset to commit.
    pub fn resolve(&self, known: PartitionOffsets) -> Result<ResolvedOffset, String> {
        let plain = |offset| ResolvedOffset {
            offset,
            warning: None,
        };
        match self {
            ResetTarget::Earliest => Ok(plain(known.start)),
            ResetTarget::Latest => Ok(plain(known.end)),
            ResetTarget::Offset(offset) => Ok(clamp_to_log(known, *offset)),
            ResetTarget::Listed(_) => {
                let listed = known
                    .listed
                    .ok_or("the file has no offset for this partition")?;
                Ok(clamp_to_log(known, listed))
            }
            ResetTarget::ShiftBy(by) => {
                let committed = known
                    .committed
                    .ok_or("there is no committed offset to shift")?;
                Ok(clamp_to_log(known, committed.saturating_add(*by)))
            }
            ResetTarget::Moment(_) | ResetTarget::ByDuration(_) => Ok(match known.at_timestamp {
                Some(offset) => plain(offset),
                None => ResolvedOffset {
                    offset: known.end,
                    warning: Some(
                        "there is no record at or after this time: using the log end offset"
                            .to_owned(),
                    ),
                },
            }),
        }
    }
}

/// The end of a message about an offset that is out of range, if the number may have been meant as a time.
pub fn time_advice(offset: Offset) -> Option<String> {
    (offset.0 >= 1_000_000_000)
        .then(|| "; if you mean a time, write @ and the milliseconds since 1970".to_owned())
}

/// The offset in the log that is the nearest to the one wanted.
fn clamp_to_log(known: PartitionOffsets, wanted: Offset) -> ResolvedOffset {
    let offset = wanted.clamp(known.start, known.end.max(known.start));
    let warning = (offset != wanted).then(|| {
        let (start, end) = (known.start, known.end);
        let advice = time_advice(wanted).unwrap_or_default();
        format!(
            "offset {wanted} is out of range ({start} to {end}): using {offset} instead{advice}"
        )
    });
    ResolvedOffset { offset, warning }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: PartitionOffsets = PartitionOffsets {
        start: Offset(10),
        end: Offset(20),
        committed: Some(Offset(15)),
        at_timestamp: Some(Offset(17)),
        listed: Some(Offset(14)),
    };

    fn offset(target: &ResetTarget) -> (i64, bool) {
        let decision = target.resolve(KNOWN).unwrap();
        (decision.offset.0, decision.warning.is_some())
    }

    #[test]
    fn offsets_are_kept_within_the_log_with_a_warning() {
        for (target, expected) in [
            (ResetTarget::Earliest, (10, false)),
            (ResetTarget::Latest, (20, false)),
            (ResetTarget::Offset(Offset(12)), (12, false)),
            (ResetTarget::Offset(Offset(20)), (20, false)),
            (ResetTarget::Offset(Offset(3)), (10, true)),
            (ResetTarget::Offset(Offset(300)), (20, true)),
            (ResetTarget::ShiftBy(-2), (13, false)),
            (ResetTarget::ShiftBy(-9), (10, true)),
            (ResetTarget::ShiftBy(i64::MAX), (20, true)),
            (ResetTarget::Moment("0".to_owned()), (17, false)),
            (ResetTarget::Listed(BTreeMap::new()), (14, false)),
        ] {
            assert_eq!(offset(&target), expected, "{target:?}");
        }
    }

    #[test]
    fn a_time_after_all_records_is_the_end_and_a_shift_needs_an_offset() {
        let known = PartitionOffsets {
            committed: None,
            at_timestamp: None,
            ..KNOWN
        };
        let decision = ResetTarget::ByDuration(Duration::from_secs(1))
            .resolve(known)
            .unwrap();
        assert!(decision.offset == Offset(20) && decision.warning.is_some());
        assert!(ResetTarget::ShiftBy(1).resolve(known).is_err());
    }

    #[test]
    fn targets_are_parsed_in_each_form() {
        assert_eq!(parse_to("earliest"), Ok(ResetTarget::Earliest));
        assert_eq!(parse_to("latest"), Ok(ResetTarget::Latest));
        assert_eq!(parse_to("42"), Ok(ResetTarget::Offset(Offset(42))));
        assert_eq!(parse_to("@-2h"), Ok(ResetTarget::Moment("-2h".to_owned())));
        assert_eq!(parse_to("-2h"), parse_to("@-2h"));
        for wrong in ["", "-1", "@", "@noon", "soon"] {
            assert!(parse_to(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn only_times_and_durations_need_a_lookup() {
        let moment = |target: ResetTarget| target.lookup_timestamp(10_000).unwrap();
        let asked = |ms| Some(OffsetSpec::Timestamp(ms));
        assert_eq!(moment(ResetTarget::Moment("-1s".to_owned())), asked(9_000));
        assert_eq!(
            moment(ResetTarget::ByDuration(Duration::from_secs(99))),
            asked(0)
        );
        assert_eq!(moment(ResetTarget::ShiftBy(1)), None);
    }
}
