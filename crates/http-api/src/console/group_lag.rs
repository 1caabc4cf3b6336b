//! The lag of groups, with what a sum leaves out. Unlike the command, it does not wait for partitions without a leader.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join;
use maud::{Html, html};
use ottla_client::admin::ShareOffset;
use ottla_client::offsets::positions::{GroupPosition, TotalLag};
use ottla_client::{OffsetSpec, TopicPartition};
use ottla_protocol::Offset;

use super::figures::{LedPartitions, partitions_of};
use super::text::{DASH, number};
use super::visit::PageRequest;

/// A group's committed offsets, or a share group's start offsets.
pub(super) type GroupOffsets = BTreeMap<TopicPartition, ShareOffset>;

/// Where the logs of some topics begin and end.
pub(super) struct LogRanges {
    starts: BTreeMap<TopicPartition, i64>,
    ends: BTreeMap<TopicPartition, i64>,
}

impl LogRanges {
    pub(super) async fn of(visit: &PageRequest, topics: &BTreeSet<Arc<str>>) -> LogRanges {
        let led = LedPartitions::find(visit, partitions(visit, topics));
        let (starts, ends) = join(
            led.offsets(visit, OffsetSpec::Earliest),
            led.offsets(visit, OffsetSpec::Latest),
        )
        .await;
        LogRanges { starts, ends }
    }

    /// The group's positions in all partitions of these topics.
    pub(super) fn positions(
        &self,
        visit: &PageRequest,
        topics: &BTreeSet<Arc<str>>,
        offsets: &GroupOffsets,
    ) -> Vec<GroupPosition> {
        let position = |partition: TopicPartition| GroupPosition {
            committed: offsets.get(&partition).and_then(|it| it.start),
            share_lag: offsets.get(&partition).and_then(|it| it.lag),
            log_start: self.starts.get(&partition).copied().map(Offset),
            end: self.ends.get(&partition).copied().map(Offset),
            partition,
        };
        partitions(visit, topics).map(position).collect()
    }
}

fn partitions<'a>(
    visit: &'a PageRequest,
    topics: &'a BTreeSet<Arc<str>>,
) -> impl Iterator<Item = TopicPartition> + 'a {
    topics
        .iter()
        .filter_map(|it| visit.image.topic(it))
        .flat_map(|it| partitions_of(it))
}

/// `None` if nothing is known of any partition.
pub(super) fn total_of(positions: &[GroupPosition]) -> Option<TotalLag> {
    positions
        .iter()
        .any(|it| it.lag().is_some() || it.uncommitted_records() > Some(0))
        .then(|| TotalLag::of(positions))
}

/// A sum that may be too low says so, because it would reassure.
pub(super) fn total_markup(total: Option<TotalLag>) -> Html {
    html! {
        @match total {
            Some(total @ TotalLag { records: 0, unknown_partitions: 0, uncommitted_records: 1.., .. }) => span title=[total.omissions()] { "up to " (number(total.uncommitted_records)) },
            Some(total) => span title=[total.omissions()] { @if total.is_partial() { "at least " } (number(total.records)) },
            None => (DASH),
        }
    }
}
