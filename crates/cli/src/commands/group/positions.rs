//! A group's committed offsets, with the log end offsets and the lag.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::admin::{GroupDescription, ListedOffset, SHARE_GROUP, ShareOffset};
use ottla_client::client::PerPartition;
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::{ErrorCode, Offset};
use serde_json::{Value, json};

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct GroupPosition {
    pub(super) partition: TopicPartition,
    /// Of a share group, the start offset.
    pub(super) committed: Option<Offset>,
    /// The log end offset; `None` if the leader did not return it.
    pub(super) end: Option<Offset>,
    /// The lag of a share group, which does not count the records after the start offset that are finished.
    pub(super) share_lag: Option<i64>,
}

impl GroupPosition {
    /// The log end offset minus the committed offset. Negative if the log has become shorter.
    pub(super) fn lag(&self) -> Option<i64> {
        self.share_lag
            .or_else(|| Some(self.end?.saturating_sub(self.committed?)))
    }

    pub(super) fn to_json(&self) -> Value {
        json!({
            "topic": self.partition.topic.as_ref(),
            "partition": self.partition.partition,
            "committed_offset": self.committed,
            "end_offset": self.end,
            "lag": self.lag(),
        })
    }

    /// Topic, partition, committed offset, end and lag, in the columns of [`HEADS`].
    pub(super) fn cells(&self) -> Vec<String> {
        vec![
            self.partition.topic.to_string(),
            self.partition.partition.to_string(),
            number_or_dash(self.committed),
            number_or_dash(self.end),
            number_or_dash(self.lag()),
        ]
    }
}

/// Column headings, in the order of `cells`.
pub(super) const HEADS: [&str; 5] = ["TOPIC", ">PARTITION", ">COMMITTED", ">END", ">LAG"];

/// The number, or a dash if there is none.
pub(super) fn number_or_dash(number: Option<impl ToString>) -> String {
    number.map_or("-".to_owned(), |number| number.to_string())
}

/// The total lag of all partitions where it is known.
pub(super) fn total_lag(positions: &[GroupPosition]) -> i64 {
    let lags = positions.iter().filter_map(GroupPosition::lag);
    lags.fold(0, |total, lag| total.saturating_add(lag.max(0)))
}

/// The positions in all partitions of the topics that the group reads: those in which it has committed an offset, and
/// those that are assigned to its members.
pub(super) async fn positions(
    client: &Client,
    group: &str,
    described: Option<&GroupDescription>,
) -> Result<Vec<GroupPosition>, ClientError> {
    let committed = committed(client, group, described.is_some_and(is_share)).await?;
    let assigned = described
        .iter()
        .flat_map(|it| &it.members)
        .flat_map(|member| &member.assigned);
    let mut partitions: BTreeSet<TopicPartition> =
        committed.keys().chain(assigned).cloned().collect();
    let topics: BTreeSet<_> = partitions.iter().map(|one| one.topic.clone()).collect();
    for topic in topics {
        let described = match client.admin().describe_topic(&topic).await {
            Ok(described) => described,
            // Offsets of a deleted topic may still be there.
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => continue,
            Err(error) => return Err(error),
        };
        let numbers = (0..).take(described.partitions.len());
        partitions.extend(numbers.map(|number| TopicPartition::new(topic.clone(), number)));
    }
    let ends = lookup_offsets(client, &partitions, OffsetSpec::Latest).await;
    let position = |partition: TopicPartition| GroupPosition {
        committed: committed.get(&partition).and_then(|it| it.start),
        share_lag: committed.get(&partition).and_then(|it| it.lag),
        end: ends
            .get(&partition)
            .and_then(|end| Some(end.as_ref().ok()?.offset)),
        partition,
    };
    Ok(partitions.into_iter().map(position).collect())
}

pub(super) fn is_share(group: &GroupDescription) -> bool {
    group.group_type == SHARE_GROUP
}

/// The group's committed offsets or start offsets by partition.
pub(super) async fn committed(
    client: &Client,
    group: &str,
    is_share: bool,
) -> Result<BTreeMap<TopicPartition, ShareOffset>, ClientError> {
    if is_share {
        return client.admin().share_offsets(group).await;
    }
    let committed = client.admin().group_offsets(group).await?;
    let known = committed.into_iter().map(|(partition, offset)| {
        Ok((
            partition,
            ShareOffset {
                start: Some(offset?.offset),
                lag: None,
            },
        ))
    });
    known.collect()
}

/// Looks up one offset in each partition.
pub(super) async fn lookup_offsets(
    client: &Client,
    partitions: &BTreeSet<TopicPartition>,
    spec: OffsetSpec,
) -> PerPartition<ListedOffset> {
    let questions = partitions.iter().map(|partition| (partition.clone(), spec));
    let admin = client.admin();
    admin
        .list_offsets(questions.collect(), IsolationLevel::ReadUncommitted)
        .await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn position(committed: Option<i64>, end: Option<i64>) -> GroupPosition {
        GroupPosition {
            share_lag: None,
            partition: TopicPartition::new("t", 0),
            committed: committed.map(Offset),
            end: end.map(Offset),
        }
    }

    #[test]
    fn lag_is_the_end_minus_the_committed_offset_if_both_are_known() {
        assert_eq!(position(Some(3), Some(10)).lag(), Some(7));
        assert_eq!(position(None, Some(10)).lag(), None);
        assert_eq!(position(Some(3), None).lag(), None);
        let all = [
            position(Some(3), Some(10)),
            position(Some(12), Some(10)),
            position(None, Some(10)),
        ];
        assert_eq!(total_lag(&all), 7);
        assert_eq!(all[1].cells(), ["t", "0", "12", "10", "-2"]);
    }
}
