//! The groups that read a topic which grows. They get offset 0 in its new partitions, because a consumer with
//! `auto.offset.reset=latest` would otherwise skip the first records there.
//!
//! A classic group also rebalances. librdkafka would otherwise assign the new partitions only after its periodic refresh.

use std::collections::BTreeMap;
use std::ops::Range;

use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_statemachine::{Outbox, Timestamp};

use super::offset_fetch::belongs_to;
use super::retention::try_records;
use super::{OperationContext, TopicNameAndId};
use crate::machine::{GroupReply, GroupStateMachine};
use crate::record::{GroupRecord, OffsetCommitKey, OffsetCommitValue, StreamsProtocol};
use crate::state::{GroupCoordinatorState, LoggedGroup, ModernProtocol};
use crate::volatile::{ClassicGroup, GroupPhase, GroupVolatileState};

/// The name of the assignor of Kafka Streams in a classic group.
const STREAMS_ASSIGNOR: &str = "stream";
/// Kafka Streams commits a version byte and a timestamp as metadata, in Base64. This identifies its group while it is stopped.
const STREAMS_METADATA_PREFIXES: [&str; 2] = ["AQAAA", "AgAAA"];

#[derive(Clone, Debug)]
pub struct FindTopicReaders {
    pub topic: TopicNameAndId,
    pub new_partitions: Range<i32>,
    /// An assignment from before this time may lack the new partitions.
    pub known_since_ms: Option<i64>,
    /// A group whose last member has left after this time may only be restarting.
    pub restarting_since_ms: i64,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ReaderKind {
    Consumers,
    Streams,
    Share,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TopicReader {
    pub group_id: String,
    pub kind: ReaderKind,
    /// Whether it has members that subscribe to the topic.
    pub is_active: bool,
    /// Whether it has been without members only for a short time.
    pub is_restarting: bool,
    /// A share group has none.
    pub offsets: BTreeMap<i32, Offset>,
}

impl FindTopicReaders {
    pub(crate) fn decide(
        self,
        state: &GroupCoordinatorState,
        volatile: &mut GroupVolatileState,
        now: Timestamp,
        out: &mut Outbox<GroupStateMachine>,
    ) {
        let mut readers = Vec::new();
        for (group_id, logged) in state.groups() {
            let is_outdated = |it: &ClassicGroup| {
                it.phase == GroupPhase::Stable
                    && it.is_subscribed_to(&self.topic.name)
                    && it.phase_since_ms < self.known_since_ms
            };
            if volatile.group(group_id).is_some_and(is_outdated)
                && let Some(mut context) =
                    OperationContext::take(state, volatile, group_id, now, out)
            {
                context.prepare_rebalance();
                context.put(volatile);
            }
            let Some(reader) = self.reader(group_id, logged, volatile) else {
                continue;
            };
            if !self.start_new_partitions(&reader, logged, now, out) {
                return out.reply(GroupReply::TopicReaders(None));
            }
            readers.push(reader);
        }
        out.reply(GroupReply::TopicReaders(Some(readers)));
    }

    fn reader(
        &self,
        group_id: &str,
        logged: &LoggedGroup,
        volatile: &GroupVolatileState,
    ) -> Option<TopicReader> {
        let (name, classic) = (&self.topic.name, volatile.group(group_id));
        let committed = logged.offsets().get(name).into_iter().flatten();
        let committed = committed.filter(|(_, it)| belongs_to(it, self.topic.topic_id));
        let is_active = match logged.modern() {
            Some(group) => group.is_subscribed_to(name),
            None => classic.is_some_and(|it| !it.members.is_empty() && it.is_subscribed_to(name)),
        };
        let has_streams_metadata = |value: &OffsetCommitValue| {
            STREAMS_METADATA_PREFIXES
                .iter()
                .any(|it| value.metadata.starts_with(it))
        };
        let is_streams = logged
            .streams()
            .is_some_and(|it| StreamsProtocol::is_subscribed_to(it, name))
            || (is_active
                && classic.is_some_and(|it| it.protocol.as_deref() == Some(STREAMS_ASSIGNOR)))
            || committed.clone().any(|(_, it)| has_streams_metadata(it));
        let left_ms = if logged.modern().is_some() {
            // A new coordinator does not know when the members left, but they usually commit before they do.
            let commits = committed.clone().filter(|it| it.1.offset > Offset::ZERO);
            volatile
                .emptied_ms(group_id)
                .max(commits.map(|it| it.1.commit_timestamp_ms).max())
        } else {
            let empty = logged.metadata().filter(|it| it.members.is_empty());
            empty.map(|it| it.current_state_timestamp_ms)
        };
        let is_restarting = !is_active && left_ms > Some(self.restarting_since_ms);
        let offsets = BTreeMap::from_iter(committed.map(|(partition, it)| (*partition, it.offset)));
        let kind = match logged.share() {
            _ if is_streams => ReaderKind::Streams,
            Some(_) if is_active || is_restarting => ReaderKind::Share,
            None if !offsets.is_empty() => ReaderKind::Consumers,
            _ => return None,
        };
        Some(TopicReader {
            group_id: group_id.to_owned(),
            kind,
            is_active,
            is_restarting,
            offsets,
        })
    }

    /// Returns whether all records fitted the batch.
    fn start_new_partitions(
        &self,
        reader: &TopicReader,
        logged: &LoggedGroup,
        now: Timestamp,
        out: &mut Outbox<GroupStateMachine>,
    ) -> bool {
        // Jobs and share groups begin new partitions at their start by themselves.
        if reader.offsets.is_empty() || reader.group_id.starts_with(ID_PREFIX) {
            return true;
        }
        let is_missing = |it: &i32| {
            !reader.offsets.contains_key(it) && !logged.has_pending_offset(&self.topic.name, *it)
        };
        self.new_partitions
            .clone()
            .filter(is_missing)
            .all(|partition| {
                let key = OffsetCommitKey {
                    group_id: reader.group_id.clone(),
                    topic: self.topic.name.clone(),
                    partition,
                };
                let value = Some(OffsetCommitValue {
                    offset: Offset::ZERO,
                    leader_epoch: LeaderEpoch::UNKNOWN,
                    metadata: String::new(),
                    commit_timestamp_ms: now.0,
                    expire_timestamp_ms: None,
                    topic_id: self.topic.topic_id,
                });
                try_records([GroupRecord::OffsetCommit { key, value }], out)
            })
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::TopicId;

    use super::*;
    use crate::machine::GroupInput;
    use crate::testing::*;

    fn find(
        harness: &mut GroupCoordinatorHarness,
        topic: &str,
        new_partitions: Range<i32>,
    ) -> Option<Vec<TopicReader>> {
        let topic = TopicNameAndId {
            name: topic.into(),
            topic_id: TopicId::ZERO,
        };
        match harness.execute(GroupInput::FindTopicReaders(FindTopicReaders {
            known_since_ms: (!new_partitions.is_empty()).then_some(i64::MAX),
            topic,
            new_partitions,
            restarting_since_ms: 0,
        })) {
            GroupReply::TopicReaders(readers) => readers,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_group_with_offsets_gets_offset_zero_where_it_has_none() {
        let mut harness = GroupCoordinatorHarness::with_records_max(3);
        harness.commit(commit(7)).unwrap();
        assert_eq!(find(&mut harness, "other", 0..5), Some(Vec::new()));
        // The first call fills its batch.
        assert_eq!(find(&mut harness, "t", 0..5), None);
        let readers = find(&mut harness, "t", 0..5).unwrap();
        assert_eq!(
            (readers[0].kind, readers[0].is_active),
            (ReaderKind::Consumers, false)
        );
        assert_eq!([0, 1, 4, 5].map(|it| harness.offset(it)), [7, 0, 0, -1]);
    }

    #[test]
    fn a_group_counts_once_it_has_committed_and_is_active_while_it_has_members() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(1);
        assert_eq!(find(&mut harness, "t", 0..0), Some(Vec::new()));
        harness
            .commit(commit_as(&members[0], generation, 3))
            .unwrap();
        assert!(find(&mut harness, "t", 0..0).unwrap()[0].is_active);
        assert_eq!(harness.state(), "Stable");
        // It still counts while it rebalances because of new partitions.
        assert!(find(&mut harness, "t", 1..2).unwrap()[0].is_active);
        assert_eq!(harness.state(), "PreparingRebalance");
    }

    #[test]
    fn a_group_whose_members_have_left_may_be_restarting() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(1);
        harness
            .commit(commit_as(&members[0], generation, 3))
            .unwrap();
        assert!(!find(&mut harness, "t", 0..0).unwrap()[0].is_restarting);
        harness.leave(&[(&members[0], None)]);
        let reader = find(&mut harness, "t", 0..0).unwrap().remove(0);
        assert_eq!((reader.is_active, reader.is_restarting), (false, true));
    }

    #[test]
    fn a_stopped_streams_application_is_known_by_its_commits() {
        let (mut harness, mut commit) = (GroupCoordinatorHarness::new(), commit(7));
        commit.topics[0].partitions[0].metadata = Some("AgAAAZQx8m5k".into());
        harness.commit(commit).unwrap();
        assert_eq!(
            find(&mut harness, "t", 0..0).unwrap()[0].kind,
            ReaderKind::Streams
        );
    }
}
