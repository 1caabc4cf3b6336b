//! The progress of moves, as the leaders of their partitions see it.
//!
//! A copy gains if it is faster than the producers. The bytes that are left do not tell that, because retention lowers them
//! too, and limits them while the copy falls further behind.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use ottla_metadata::image::MetadataImage;
use ottla_protocol::extensions::backlog_report::CopyProgress;
use ottla_storage::LogIndex;
use parking_lot::Mutex;

use super::{PartitionId, ReplicaManager};

/// Rates are those of this period, and a copy is stalled if it has not gained in it.
const WINDOW: Duration = Duration::from_secs(30);

/// It has an entry for each partition that is led here and gets new replicas.
#[derive(Default)]
pub struct CopyMeter(Mutex<BTreeMap<PartitionId, MeasuredCopy>>);

#[derive(Default)]
struct MeasuredCopy {
    topic: String,
    /// The ends of the slowest new replica and of the leader at the last sample.
    ends: (LogIndex, LogIndex),
    remaining_bytes: u64,
    /// The time, and the bytes that were copied and produced until then. Only the first is older than the window.
    samples: VecDeque<(Duration, u64, u64)>,
}

impl CopyMeter {
    /// To be called about once a second.
    pub fn measure(&self, image: &MetadataImage, partitions: &ReplicaManager, now: Duration) {
        let mut copies = self.0.lock();
        let mut before = std::mem::take(&mut *copies);
        let measured = image.moving().filter_map(|(topic, number, moving)| {
            let leader = partitions.find_hosted(topic.id, number).ok()?.partition;
            leader.is_leader().then_some(())?;
            let (log, voters) = (leader.log(), leader.voters());
            let new = moving.target_members().filter(|it| !voters.contains(&it.0));
            let copied_end = new.map(|it| leader.follower_next_index(it.0)).min()?;
            let end = log.state().next_index;
            let mut copy = before.remove(&(topic.id, number)).unwrap_or(MeasuredCopy {
                topic: topic.name.to_string(),
                ends: (copied_end, end),
                ..MeasuredCopy::default()
            });
            copy.remaining_bytes = log.size_from(copied_end);
            let copied = log
                .size_from(copy.ends.0)
                .saturating_sub(copy.remaining_bytes);
            copy.add_sample(now, copied, log.size_from(copy.ends.1));
            copy.ends = (copied_end, end);
            Some(((topic.id, number), copy))
        });
        copies.extend(measured);
    }

    pub fn report(&self) -> Vec<CopyProgress> {
        let copies = self.0.lock();
        copies.iter().map(|(id, it)| it.progress(id.1)).collect()
    }
}

impl MeasuredCopy {
    fn add_sample(&mut self, now: Duration, copied: u64, produced: u64) {
        let last = self.samples.back().copied().unwrap_or_default();
        self.samples
            .push_back((now, last.1 + copied, last.2 + produced));
        while self.samples.get(1).is_some_and(|it| it.0 + WINDOW <= now) {
            self.samples.pop_front();
        }
    }

    fn progress(&self, partition: i32) -> CopyProgress {
        let [first, last] =
            [self.samples.front(), self.samples.back()].map(|it| it.copied().unwrap_or_default());
        let (time, copied) = (last.0.saturating_sub(first.0), last.1 - first.1);
        let gained = copied.saturating_sub(last.2 - first.2);
        let seconds_left = time.as_secs_f64() * self.remaining_bytes as f64 / gained as f64;
        CopyProgress {
            topic: self.topic.clone(),
            partition,
            remaining_bytes: self.remaining_bytes,
            bytes_per_second: (copied as f64 / time.as_secs_f64().max(1.0)) as u64,
            seconds_left: (gained > 0).then_some(seconds_left),
            is_stalled: gained == 0 && time >= WINDOW,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(seconds: u64, copied: u64, produced: u64) -> (u64, Option<f64>, bool) {
        let mut copy = MeasuredCopy {
            remaining_bytes: 600,
            ..MeasuredCopy::default()
        };
        for second in 0..=seconds {
            copy.add_sample(Duration::from_secs(second), copied, produced);
        }
        assert!(copy.samples.len() <= 31);
        let progress = copy.progress(0);
        (
            progress.bytes_per_second,
            progress.seconds_left,
            progress.is_stalled,
        )
    }

    #[test]
    fn the_time_left_allows_for_producers_and_a_slower_copy_is_stalled() {
        assert_eq!(after(100, 30, 10), (30, Some(30.0), false));
        assert_eq!(after(5, 30, 40), (30, None, false));
        assert_eq!(after(30, 30, 40), (30, None, true));
        assert_eq!(after(100, 0, 0), (0, None, true));
    }
}
