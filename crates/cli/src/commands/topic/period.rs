//! Chooses the same period in all partitions of a topic.
//!
//! Retention by size keeps a shorter period of a busy partition than of a quiet one, so the numbers of their records do not tell
//! how the records are distributed.

use ottla_client::admin::ListedOffset;
use ottla_client::{Client, IsolationLevel, OffsetSpec};
use ottla_protocol::Offset;

use crate::scan::{OffsetRanges, span};

/// The newest records of all partitions, from one time on.
pub(super) struct CommonPeriod {
    pub(super) ranges: OffsetRanges,
    pub(super) seconds: f64,
}

/// The longest period that all partitions have, shortened to at most twice so many records if their timestamps allow that.
/// `None` if the records have no timestamps, or if those cannot be looked up.
pub(super) async fn common_period(
    client: &Client,
    all: &OffsetRanges,
    records: u64,
) -> Option<CommonPeriod> {
    let firsts = look_up(client, all, OffsetSpec::Timestamp(0)).await?;
    let newest = look_up(client, all, OffsetSpec::MaxTimestamp).await?;
    let newest_ms = newest.iter().map(|it| it.timestamp).max()?;
    // The first record of a quiet partition does not say since when the partition is complete.
    let is_cut = |range: &std::ops::Range<Offset>| {
        span(range) * 2 * all.len() as u64 >= total(all) && range.start > Offset::ZERO
    };
    let cut = all.values().zip(&firsts).filter(|(range, _)| is_cut(range));
    let known = firsts.iter().map(|it| it.timestamp).filter(|it| *it >= 0);
    let mut from_ms = known
        .min()?
        .max(cut.map(|(_, it)| it.timestamp).max().unwrap_or(0));
    let (mut ranges, mut too_late_ms) = (
        since(client, all, from_ms).await?,
        newest_ms.saturating_add(1),
    );
    while total(&ranges) / 2 > records && too_late_ms - from_ms > 1 {
        let middle_ms = from_ms.midpoint(too_late_ms);
        match since(client, all, middle_ms).await? {
            later if total(&later) >= records => (ranges, from_ms) = (later, middle_ms),
            _ => too_late_ms = middle_ms,
        }
    }
    let seconds = (newest_ms - from_ms) as f64 / 1000.0;
    Some(CommonPeriod { ranges, seconds })
}

fn total(ranges: &OffsetRanges) -> u64 {
    ranges.values().map(span).sum()
}

async fn since(client: &Client, all: &OffsetRanges, from_ms: i64) -> Option<OffsetRanges> {
    let firsts = look_up(client, all, OffsetSpec::Timestamp(from_ms)).await?;
    let ranges = all.iter().zip(firsts).map(|((partition, range), first)| {
        let start = Some(first.offset).filter(|it| (Offset::ZERO..range.end).contains(it));
        (partition.clone(), start.unwrap_or(range.end)..range.end)
    });
    Some(ranges.collect())
}

async fn look_up(
    client: &Client,
    all: &OffsetRanges,
    spec: OffsetSpec,
) -> Option<Vec<ListedOffset>> {
    let asked = all.keys().map(|it| (it.clone(), spec)).collect();
    let listed = client
        .admin()
        .list_offsets(asked, IsolationLevel::ReadCommitted)
        .await;
    listed.into_values().map(Result::ok).collect()
}
