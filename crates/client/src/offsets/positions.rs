//! A group's committed offsets, with the log end offsets and the lag.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::extensions::lag::expired_records;
use ottla_protocol::{ErrorCode, Offset};

use crate::admin::{GroupDescription, ListedOffset, SHARE_GROUP, ShareOffset};
use crate::client::PerPartition;
use crate::text::quantities::counted;
use crate::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct GroupPosition {
    pub partition: TopicPartition,
    /// Of a share group, the start offset.
    pub committed: Option<Offset>,
    /// The log start offset. It is looked up only if the group has records left.
    pub log_start: Option<Offset>,
    /// The log end offset; `None` if the leader did not return it.
    pub end: Option<Offset>,
    /// The lag of a share group, which does not count the records after the start offset that are finished.
    pub share_lag: Option<i64>,
}

impl GroupPosition {
    /// The log end offset minus the committed offset. Negative if the log has become shorter.
    pub fn lag(&self) -> Option<i64> {
        self.share_lag
            .or_else(|| Some(self.end?.saturating_sub(self.committed?)))
    }

    /// The part of the lag that was deleted before the group committed it.
    pub fn expired_records(&self) -> i64 {
        let both = self.committed.zip(self.log_start);
        both.map_or(0, |(committed, start)| expired_records(committed, start))
    }

    /// The records in the partition, if the group has no committed offset in it.
    pub fn uncommitted_records(&self) -> Option<i64> {
        let records = self.end?.saturating_sub(self.log_start?).max(0);
        self.committed.is_none().then_some(records)
    }
}

/// The sum of a group's lags, and what the sum leaves out.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct TotalLag {
    /// The sum of the lags that are known.
    pub records: i64,
    /// The part of it that was deleted.
    pub expired_records: i64,
    /// Partitions that have records, but no committed offset.
    pub uncommitted_partitions: usize,
    pub uncommitted_records: i64,
    /// Partitions whose leader did not respond.
    pub unknown_partitions: usize,
}

impl TotalLag {
    pub fn of(positions: &[GroupPosition]) -> TotalLag {
        let mut total = TotalLag::default();
        for position in positions {
            total.expired_records = total
                .expired_records
                .saturating_add(position.expired_records());
            match (position.lag(), position.uncommitted_records()) {
                (Some(lag), _) => total.records = total.records.saturating_add(lag.max(0)),
                (None, Some(0)) => {}
                (None, Some(records)) => {
                    total.uncommitted_partitions += 1;
                    total.uncommitted_records = total.uncommitted_records.saturating_add(records);
                }
                (None, None) => total.unknown_partitions += 1,
            }
        }
        total
    }

    pub fn is_partial(&self) -> bool {
        self.uncommitted_partitions + self.unknown_partitions > 0
    }

    /// What the sum leaves out, such as `5 partitions without a committed offset hold 16960 records`.
    pub fn omissions(&self) -> Option<String> {
        let (uncommitted, unknown) = (self.uncommitted_partitions, self.unknown_partitions);
        let parts = [
            (uncommitted > 0).then(|| {
                let verb = if uncommitted == 1 { "holds" } else { "hold" };
                let (partitions, records) = (
                    counted(uncommitted, "partition"),
                    counted(self.uncommitted_records, "record"),
                );
                format!("{partitions} without a committed offset {verb} {records}")
            }),
            (unknown > 0)
                .then(|| format!("the lag of {} is unknown", counted(unknown, "partition"))),
        ];
        self.is_partial()
            .then(|| Vec::from_iter(parts.into_iter().flatten()).join(", and "))
    }
}

/// Adds the other partitions of the topics that these belong to.
pub(super) async fn add_other_partitions(
    client: &Client,
    partitions: &mut BTreeSet<TopicPartition>,
) -> Result<(), ClientError> {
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
    Ok(())
}

/// The positions in all partitions of the topics that the group reads: those in which it has committed an offset, and
/// those that are assigned to its members.
pub async fn positions(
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
    add_other_partitions(client, &mut partitions).await?;
    let ends = lookup_offsets(client, &partitions, OffsetSpec::Latest).await;
    let is_behind = |it: &&TopicPartition| {
        let end = ends.get(it).and_then(|end| Some(end.as_ref().ok()?.offset));
        committed.get(it).and_then(|it| it.start) < end
    };
    let behind = partitions.iter().filter(is_behind).cloned().collect();
    let starts = lookup_offsets(client, &behind, OffsetSpec::Earliest).await;
    let position = |partition: TopicPartition| GroupPosition {
        log_start: starts
            .get(&partition)
            .and_then(|it| Some(it.as_ref().ok()?.offset)),
        committed: committed.get(&partition).and_then(|it| it.start),
        share_lag: committed.get(&partition).and_then(|it| it.lag),
        end: ends
            .get(&partition)
            .and_then(|end| Some(end.as_ref().ok()?.offset)),
        partition,
    };
    Ok(partitions.into_iter().map(position).collect())
}

pub fn is_share(group: &GroupDescription) -> bool {
    group.group_type == SHARE_GROUP
}

/// The group's committed offsets or start offsets by partition.
pub async fn committed(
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
pub async fn lookup_offsets(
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

    #[test]
    fn a_total_says_what_it_leaves_out() {
        let position = |committed: Option<i64>, end: Option<i64>| GroupPosition {
            partition: TopicPartition::new("t", 0),
            committed: committed.map(Offset),
            log_start: Some(Offset(2)),
            end: end.map(Offset),
            share_lag: None,
        };
        let mut all = vec![
            position(Some(3), Some(10)),
            position(Some(12), Some(10)),
            position(None, Some(2)),
        ];
        assert_eq!(
            (TotalLag::of(&all).records, TotalLag::of(&all).omissions()),
            (7, None)
        );
        all.extend([position(None, Some(10)), position(Some(1), None)]);
        let expected = "1 partition without a committed offset holds 8 records, and the lag of 1 partition is unknown";
        assert_eq!(TotalLag::of(&all).omissions().unwrap(), expected);
        assert_eq!(TotalLag::of(&all).records, 7);
    }
}
