//! What must be true before the result of a redriven record may replace the value of its key in a compacted topic.
//!
//! The source orders the records of one key exactly. Nothing in the source says which records a program gives the same new
//! key, so the timestamps in the target decide that. Equal timestamps cannot be ordered, and count against the redrive.

use std::collections::BTreeMap;

use bytes::Bytes;
use ottla_protocol::Offset;
use ottla_protocol::records::Record;

use crate::redriven::{RecordOrigin, as_in_source};

/// Which records of a key are newer than a redriven one.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum NewerRecords {
    AfterOffset(Offset),
    FromTimestamp(i64),
    /// Any record may be, because the source has lost the records that would show their order.
    Unknown,
}

/// The claim that a partition has no newer record with a key.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct KeyClaim {
    /// The offset of the record in the redrive topic.
    pub redriven: Offset,
    pub key: Bytes,
    pub newer: NewerRecords,
}

/// The topics of a function whose redriven records must not bring old values back.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct GuardedTopics {
    /// The ID of the source, as text.
    pub source_id: String,
    /// Otherwise the function reads its source, in which only results of redriven records are of concern.
    pub reads_redrive_topic: bool,
    /// For each target, whether it replaces timestamps by the time of the append.
    pub has_append_time: Vec<bool>,
}

/// The claims of one transaction.
#[derive(Debug, Default)]
pub struct KeyClaims {
    /// By partition.
    pub in_source: BTreeMap<i32, Vec<KeyClaim>>,
    /// By the index of the target, and by partition.
    pub in_targets: BTreeMap<(usize, usize), Vec<KeyClaim>>,
}

impl NewerRecords {
    pub fn include(self, offset: Offset, timestamp: i64) -> bool {
        match self {
            NewerRecords::AfterOffset(own) => offset > own,
            NewerRecords::FromTimestamp(first) => timestamp >= first,
            NewerRecords::Unknown => true,
        }
    }
}

impl KeyClaims {
    /// Adds the claims for a result that goes to a partition of a target.
    pub fn add(
        &mut self,
        topics: &GuardedTopics,
        redriven: &Record,
        (target, partition): (usize, usize),
        result: &Record,
    ) {
        let Some(key) = &result.key else {
            return;
        };
        let origin = RecordOrigin::of(redriven);
        // Most records of a source were never redriven. If one was and keeps its key, that key has been checked already.
        if !topics.reads_redrive_topic && (origin.is_none() || redriven.key == result.key) {
            return;
        }
        let claim = |newer| KeyClaim {
            redriven: redriven.offset,
            key: key.clone(),
            newer,
        };
        let mut first_newer = result.timestamp.min(as_in_source(redriven).timestamp);
        if let Some(origin) = origin.filter(|_| redriven.key == result.key) {
            // All records of a source that was created again are newer.
            let is_same_topic = origin.topic_id.is_none_or(|it| it == topics.source_id);
            let own = if is_same_topic {
                origin.offset
            } else {
                Offset::NONE
            };
            let claims = self.in_source.entry(origin.partition).or_default();
            claims.push(claim(NewerRecords::AfterOffset(own)));
            // The target can still have a newer record from another key, or from another partition of the source.
            first_newer = if topics.has_append_time[target] {
                i64::MAX
            } else {
                result.timestamp.saturating_add(1)
            };
        }
        let claims = self.in_targets.entry((target, partition)).or_default();
        claims.push(claim(NewerRecords::FromTimestamp(first_newer)));
    }
}

impl KeyClaim {
    /// Whether a source that begins at this offset still has all records that could refute this claim about it.
    pub fn can_be_checked(&self, log_start: Offset) -> bool {
        matches!(self.newer, NewerRecords::AfterOffset(own) if own >= Offset::ZERO && own.saturating_add(1) >= log_start)
    }
}

/// The claims of one partition that follow a newer result with their key in the same transaction.
pub fn overtaken(claims: &[KeyClaim]) -> impl Iterator<Item = &KeyClaim> {
    let mut newest = BTreeMap::new();
    claims.iter().filter(move |claim| {
        let NewerRecords::FromTimestamp(own) = claim.newer else {
            return false;
        };
        let (timestamp, record) = newest.entry(&claim.key).or_insert((own, claim.redriven));
        let is_overtaken = *timestamp > own && *record != claim.redriven;
        if own >= *timestamp {
            (*timestamp, *record) = (own, claim.redriven);
        }
        is_overtaken
    })
}

#[cfg(test)]
mod tests {
    use NewerRecords::{AfterOffset, FromTimestamp};
    use ottla_protocol::records::RecordHeader;

    use super::*;
    use crate::redriven::{RECORD_TIMESTAMP, REDRIVEN_FROM, REDRIVEN_TOPIC_ID};

    /// What counts as newer for a result with this key, if the record `k` was at offset 17 and had the timestamp 5. Without
    /// the ID of a source, the record comes from an earlier function.
    fn newer(
        key: Option<&'static str>,
        source_id: &str,
        has_append_time: bool,
    ) -> Vec<NewerRecords> {
        let headers = [
            (REDRIVEN_FROM, "in-2@17"),
            (REDRIVEN_TOPIC_ID, "old"),
            (RECORD_TIMESTAMP, "5"),
        ];
        let header = |(key, value): (&'static str, &'static str)| RecordHeader {
            key: key.into(),
            value: Some(value.into()),
        };
        let redriven = Record {
            offset: Offset(0),
            timestamp: 900,
            key: Some("k".into()),
            value: None,
            headers: headers.map(header).into(),
        };
        let result = Record {
            key: key.map(Bytes::from),
            ..as_in_source(&redriven)
        };
        let topics = GuardedTopics {
            source_id: source_id.to_owned(),
            reads_redrive_topic: !source_id.is_empty(),
            has_append_time: vec![has_append_time],
        };
        let mut claims = KeyClaims::default();
        claims.add(&topics, &redriven, (0, 1), &result);
        let all = claims.in_source.values().chain(claims.in_targets.values());
        all.flatten().map(|it| it.newer).collect()
    }

    #[test]
    fn the_source_orders_an_unchanged_key_and_timestamps_order_a_new_one() {
        assert_eq!(
            newer(Some("k"), "old", false),
            [AfterOffset(Offset(17)), FromTimestamp(6)]
        );
        assert_eq!(
            newer(Some("k"), "new", true),
            [AfterOffset(Offset::NONE), FromTimestamp(i64::MAX)]
        );
        assert_eq!(newer(Some("other"), "old", false), [FromTimestamp(5)]);
        assert_eq!(newer(None, "old", false), []);
    }

    #[test]
    fn a_later_function_checks_only_the_keys_that_it_changes() {
        assert_eq!(newer(Some("k"), "", false), []);
        assert_eq!(newer(Some("other"), "", false), [FromTimestamp(5)]);
    }

    #[test]
    fn a_source_shows_the_order_only_while_it_has_all_later_records() {
        let can_be_checked = |(own, log_start)| {
            let claim = KeyClaim {
                redriven: Offset(0),
                key: "k".into(),
                newer: AfterOffset(Offset(own)),
            };
            claim.can_be_checked(Offset(log_start))
        };
        assert_eq!(
            [(17, 18), (17, 19), (-1, 0)].map(can_be_checked),
            [true, false, false]
        );
    }

    #[test]
    fn a_result_must_not_follow_a_newer_one_of_another_record() {
        let results = [
            (0, "a", 5),
            (0, "a", 4),
            (1, "b", 1),
            (2, "a", 3),
            (3, "a", 5),
        ];
        let claims = results.map(|(offset, key, timestamp)| KeyClaim {
            redriven: Offset(offset),
            key: key.into(),
            newer: FromTimestamp(timestamp),
        });
        assert_eq!(
            Vec::from_iter(overtaken(&claims).map(|it| it.redriven.0)),
            [2]
        );
    }
}
