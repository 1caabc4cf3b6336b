//! OffsetFetch: the committed offsets of a group, for the requested partitions or for all.
//!
//! The state that is read may be ahead of the log's commit. The reply waits for that commit, as all
//! replies do, and so is stable, with one exception: a partition for which an open transaction has
//! an offset. Clients that require stable offsets get an error for it. Member ids and epochs are
//! checked in consumer and streams groups only.

use ottla_protocol::types::TopicId;
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset};

use crate::record::OffsetCommitValue;
use crate::state::{GroupCoordinatorState, LoggedGroup};

#[derive(Clone, Debug)]
pub struct OffsetFetch {
    pub group_id: String,
    /// Only set by members of consumer and streams groups.
    pub member_id: Option<String>,
    /// −1 for classic groups.
    pub member_epoch: i32,
    /// Whether to return an error for partitions for which an open transaction has an offset
    /// (KIP-447).
    pub require_stable: bool,
    /// `None` for all partitions that have an offset.
    pub topics: Option<Vec<OffsetFetchTopic>>,
}

#[derive(Clone, Debug)]
pub struct OffsetFetchTopic {
    pub name: String,
    /// Zero if it is not known. Offsets of another topic with the same name are not returned.
    pub topic_id: TopicId,
    pub partitions: Vec<i32>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetFetchTopicResult {
    pub name: String,
    /// As in the request; if all offsets were requested, as in the commit.
    pub topic_id: TopicId,
    pub partitions: Vec<OffsetFetchPartitionResult>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetFetchPartitionResult {
    pub partition: i32,
    /// The offset of the next record to consume; −1 if none was committed.
    pub offset: Offset,
    /// The leader epoch of the last consumed record; −1 if it was not committed.
    pub leader_epoch: LeaderEpoch,
    pub metadata: String,
    pub error: ErrorCode,
}

impl OffsetFetch {
    pub(crate) fn decide(
        self,
        state: &GroupCoordinatorState,
    ) -> Result<Vec<OffsetFetchTopicResult>, ErrorCode> {
        state.reject_share_group(&self.group_id)?;
        let group = state.group(&self.group_id);
        if let Some(modern) = group.and_then(LoggedGroup::modern)
            && (self.member_id.is_some() || self.member_epoch >= 0)
        {
            let member = self
                .member_id
                .as_deref()
                .and_then(|it| modern.member_epoch(it));
            let member = member.ok_or(ErrorCode::UnknownMemberId)?;
            if member.epoch != self.member_epoch {
                return Err(member.mismatch());
            }
        }
        Ok(match (self.topics, group) {
            (Some(topics), group) => {
                let topics = topics.into_iter();
                topics
                    .map(|topic| fetch_topic(topic, group, self.require_stable))
                    .collect()
            }
            (None, Some(group)) => fetch_all(group, self.require_stable),
            (None, None) => Vec::new(),
        })
    }
}

fn fetch_topic(
    topic: OffsetFetchTopic,
    group: Option<&LoggedGroup>,
    require_stable: bool,
) -> OffsetFetchTopicResult {
    let partitions = topic.partitions.iter().map(|&partition| {
        if require_stable
            && group.is_some_and(|group| group.has_pending_offset(&topic.name, partition))
        {
            return unstable(partition);
        }
        let value = group.and_then(|group| group.offset(&topic.name, partition));
        let value = value.filter(|value| belongs_to(value, topic.topic_id));
        fetched(partition, value)
    });
    OffsetFetchTopicResult {
        partitions: partitions.collect(),
        name: topic.name,
        topic_id: topic.topic_id,
    }
}

/// Whether the offset belongs to this topic; unknown topic ids match any.
pub(super) fn belongs_to(value: &OffsetCommitValue, topic_id: TopicId) -> bool {
    value.topic_id.is_zero() || topic_id.is_zero() || value.topic_id == topic_id
}

fn fetch_all(group: &LoggedGroup, require_stable: bool) -> Vec<OffsetFetchTopicResult> {
    let topics = group.offsets().iter().map(|(name, partitions)| {
        let mut ids = partitions.values().map(|value| value.topic_id);
        OffsetFetchTopicResult {
            name: name.clone(),
            topic_id: ids.find(|id| !id.is_zero()).unwrap_or(TopicId::ZERO),
            partitions: partitions
                .iter()
                .map(|(&partition, value)| {
                    if require_stable && group.has_pending_offset(name, partition) {
                        unstable(partition)
                    } else {
                        fetched(partition, Some(value))
                    }
                })
                .collect(),
        }
    });
    topics.collect()
}

/// The offset depends on how an open transaction ends.
fn unstable(partition: i32) -> OffsetFetchPartitionResult {
    OffsetFetchPartitionResult {
        error: ErrorCode::UnstableOffsetCommit,
        ..fetched(partition, None)
    }
}

fn fetched(partition: i32, value: Option<&OffsetCommitValue>) -> OffsetFetchPartitionResult {
    OffsetFetchPartitionResult {
        partition,
        offset: value.map_or(Offset::NONE, |value| value.offset),
        leader_epoch: value.map_or(LeaderEpoch::UNKNOWN, |value| value.leader_epoch),
        metadata: value
            .map(|value| value.metadata.clone())
            .unwrap_or_default(),
        error: ErrorCode::None,
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::machine::{GroupInput, GroupReply};
    use crate::operations::{OffsetCommit, OffsetCommitTopic};
    use crate::testing::*;

    fn fetched(
        harness: &mut GroupCoordinatorHarness,
        topics: Option<Vec<OffsetFetchTopic>>,
    ) -> Vec<OffsetFetchTopicResult> {
        match harness.execute(GroupInput::OffsetFetch(fetch(topics))) {
            GroupReply::OffsetFetch(Ok(topics)) => topics,
            other => panic!("{other:?}"),
        }
    }

    fn of(name: &str, topic_id: u128, partitions: &[i32]) -> OffsetFetchTopic {
        OffsetFetchTopic {
            name: name.into(),
            topic_id: TopicId(Uuid::from_u128(topic_id)),
            partitions: partitions.to_vec(),
        }
    }

    fn commit_for(topic_id: u128) -> OffsetCommit {
        let mut request = commit_many(2);
        request.topics[0].topic_id = TopicId(Uuid::from_u128(topic_id));
        request.topics[0].partitions[0].leader_epoch = LeaderEpoch(4);
        request.topics[0].partitions[0].metadata = Some("md".into());
        request
    }

    #[test]
    fn offsets_are_returned_and_minus_one_where_there_is_none() {
        let mut harness = GroupCoordinatorHarness::new();
        harness.commit(commit_for(0)).unwrap();
        let result = fetched(
            &mut harness,
            Some(vec![of("t", 0, &[0, 5]), of("u", 0, &[0])]),
        );
        let known = OffsetFetchPartitionResult {
            partition: 0,
            offset: Offset(7),
            leader_epoch: LeaderEpoch(4),
            metadata: "md".into(),
            error: ErrorCode::None,
        };
        let unknown = |partition| OffsetFetchPartitionResult {
            partition,
            offset: Offset::NONE,
            leader_epoch: LeaderEpoch::UNKNOWN,
            metadata: String::new(),
            error: ErrorCode::None,
        };
        assert_eq!(result[0].partitions, [known, unknown(5)]);
        assert_eq!(
            (result[1].name.as_str(), &result[1].partitions[..]),
            ("u", &[unknown(0)][..])
        );
    }

    #[test]
    fn all_offsets_are_returned_if_no_topics_are_requested() {
        let mut harness = GroupCoordinatorHarness::new();
        assert_eq!(fetched(&mut harness, None), []);
        let mut request = commit_for(3);
        let other = OffsetCommitTopic {
            name: "u".into(),
            ..request.topics[0].clone()
        };
        request.topics.push(other);
        harness.commit(request).unwrap();
        let result = fetched(&mut harness, None);
        let names: Vec<_> = result.iter().map(|topic| topic.name.as_str()).collect();
        assert_eq!(names, ["t", "u"]);
        assert_eq!(result[0].partitions.len(), 2);
        assert_eq!(result[0].topic_id, TopicId(Uuid::from_u128(3)));
    }

    #[test]
    fn offsets_of_another_topic_with_the_same_name_are_not_returned() {
        for (committed, requested, offset) in [(3, 3, 7), (3, 0, 7), (0, 3, 7), (3, 4, -1)] {
            let mut harness = GroupCoordinatorHarness::new();
            harness.commit(commit_for(committed)).unwrap();
            let result = fetched(&mut harness, Some(vec![of("t", requested, &[0])]));
            assert_eq!(
                result[0].partitions[0].offset,
                Offset(offset),
                "{committed} {requested}"
            );
        }
    }
}
