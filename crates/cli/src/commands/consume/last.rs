//! The last records of some partitions that pass the filter.
//!
//! Each partition is read backwards in growing windows, because filters, compaction and transactions leave fewer
//! records than offsets. The partitions are then merged by time, each in its own order.

use std::collections::{BTreeMap, BinaryHeap, VecDeque};

use ottla_client::{OffsetSpec, StartFrom, TopicPartition};
use ottla_protocol::Offset;

use super::end_offsets::EndOffsets;
use super::printer::RecordPrinter;
use super::ranges::{PartitionOffsets, RangeReader, RecordSource};
use crate::failure::CommandError;

/// Of the records that are kept until all partitions have been read.
const KEPT_BYTES_MAX: usize = 1 << 30;
const WINDOW_GROWTH: i64 = 4;

/// Timestamps with formatted records, in the order of their offsets.
type KeptRecords = VecDeque<(i64, Vec<u8>)>;

pub(super) async fn print_last(
    source: &RecordSource,
    mut ends: PartitionOffsets,
    count: usize,
    printer: &mut RecordPrinter,
) -> Result<(), CommandError> {
    let firsts = source
        .offsets(&Vec::from_iter(ends.keys().cloned()), OffsetSpec::Earliest)
        .await?;
    let first_of =
        |partition: &TopicPartition| firsts.get(partition).copied().unwrap_or(Offset::ZERO);
    let mut kept: BTreeMap<TopicPartition, KeptRecords> = BTreeMap::new();
    let (mut window, mut kept_bytes) = (i64::try_from(count).unwrap_or(i64::MAX), 0);
    let size = |line: &[u8]| line.len() + size_of::<(i64, Vec<u8>)>();
    loop {
        ends.retain(|partition, end| {
            *end > first_of(partition) && kept.get(partition).is_none_or(|it| it.len() < count)
        });
        if ends.is_empty() {
            break;
        }
        let ranges = ends.iter_mut().map(|(partition, end)| {
            let start = Offset(end.0.saturating_sub(window)).max(first_of(partition));
            (partition.clone(), start, std::mem::replace(end, start))
        });
        let ranges = Vec::from_iter(ranges);
        let starts = ranges
            .iter()
            .map(|it| (it.0.clone(), StartFrom::Offset(it.1)))
            .collect();
        let mut reader = RangeReader::new(source, starts, Some(EndOffsets::new(ranges)));
        let mut earlier: BTreeMap<TopicPartition, KeptRecords> = BTreeMap::new();
        while let Some((fetched, end)) = reader.next().await? {
            let missing = count - kept.get(&fetched.partition).map_or(0, VecDeque::len);
            let found = earlier.entry(fetched.partition.clone()).or_default();
            for record in fetched.records() {
                let record = record.map_err(CommandError::failed)?;
                if record.offset >= end {
                    break;
                }
                if let Some(line) = printer.formatted(&fetched.partition, &record).await {
                    kept_bytes += size(line);
                    found.push_back((record.timestamp, line.to_vec()));
                }
                if found.len() > missing {
                    kept_bytes -= found.pop_front().map_or(0, |it| size(&it.1));
                }
                if kept_bytes > KEPT_BYTES_MAX {
                    return Err(CommandError::failed(
                        "--last needs more than 1 GiB of memory for these partitions: ask for fewer records, or use --from",
                    ));
                }
            }
        }
        for (partition, mut found) in earlier {
            found.extend(kept.remove(&partition).unwrap_or_default());
            kept.insert(partition, found);
        }
        window = window.saturating_mul(WINDOW_GROWTH);
    }
    let lines = merge_last(kept.into_values().collect(), count);
    Ok(lines
        .iter()
        .try_for_each(|line| printer.output.bytes(line))?)
}

/// The oldest comes first.
fn merge_last(mut partitions: Vec<KeptRecords>, count: usize) -> Vec<Vec<u8>> {
    let newest = partitions
        .iter()
        .enumerate()
        .filter_map(|(index, it)| Some((it.back()?.0, index)));
    let (mut newest, mut lines) = (BinaryHeap::from_iter(newest), Vec::new());
    while let Some((_, index)) = newest.pop().filter(|_| lines.len() < count) {
        lines.extend(partitions[index].pop_back().map(|it| it.1));
        newest.extend(partitions[index].back().map(|it| (it.0, index)));
    }
    lines.reverse();
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_are_merged_by_time_and_keep_their_own_order() {
        let partition = |times: &[u8]| times.iter().map(|it| (i64::from(*it), vec![*it])).collect();
        let all = vec![partition(&[1, 9, 7]), partition(&[]), partition(&[2, 3, 8])];
        assert_eq!(merge_last(all.clone(), 4).concat(), [3, 9, 7, 8]);
        assert_eq!(merge_last(all, 100).len(), 6);
    }
}
