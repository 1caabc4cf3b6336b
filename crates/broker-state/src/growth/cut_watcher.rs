//! The task that searches for the cuts of the parents that this broker leads.
//!
//! It reads the new batches of each parent from the log once a second, so that Produce never has to look at keys. A search
//! begins when the connections of the topic's clients have been closed, and again whenever the leader changes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::config::GrowthConfig;
use ottla_metadata::doubling::{CutSearch, PartitionHold};
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_network::server::TopicUse;
use ottla_platform::planted::PlantedBug;
use ottla_platform::work::blocking;
use ottla_protocol::{LeaderEpoch, Offset, TopicId};
use tokio::time::{Instant, sleep};

use super::LOGGER;
use super::board::SearchProgress;
use super::parent_log::visit_batches;
use crate::context::BrokerContext;
use crate::min_in_sync::check_min_in_sync;

const INTERVAL: Duration = Duration::from_secs(1);
/// All parents share this for each round. Under a higher load, only the first batches of each round are inspected.
const ROUND_BYTES_MAX: usize = 128 << 20;
/// A producer that still uses the old number of partitions has its connection closed again this often.
const CLOSE_INTERVAL_MS: i64 = 10_000;
/// For how long after a doubling late keys are counted. Clients keep their metadata for up to ten minutes by default.
const AFTERMATH_MS: i64 = 660_000;
/// A late producer keeps writing, so a sample is enough to find it.
const AFTERMATH_ROUND_BYTES_MAX: usize = 8 << 20;

struct CutWatcher {
    broker: Arc<BrokerContext>,
    /// The times below are counted from this one.
    started: Instant,
    doublings: BTreeMap<TopicId, WatchedDoubling>,
}

struct WatchedDoubling {
    parents: usize,
    closed_ms: i64,
    /// When a partition was last seen to be held.
    held_ms: i64,
    has_warned: bool,
    led: BTreeMap<i32, WatchedParent>,
}

struct WatchedParent {
    epoch: LeaderEpoch,
    next: Offset,
    search: CutSearch,
}

/// Runs until it is dropped.
pub async fn watch_cuts(broker: Arc<BrokerContext>) {
    let mut changes = broker.metadata_cache.subscribe();
    let mut watcher = CutWatcher {
        broker,
        started: Instant::now(),
        doublings: BTreeMap::new(),
    };
    loop {
        changes.mark_unchanged();
        let image = watcher.broker.metadata_cache.current();
        watcher.follow(&image);
        watcher.search(&image).await;
        if image.growing_topics().next().is_some() || !watcher.doublings.is_empty() {
            sleep(INTERVAL).await;
        } else if changes.changed().await.is_err() {
            return;
        }
    }
}

impl CutWatcher {
    fn now_ms(&self) -> i64 {
        self.started.elapsed().as_millis() as i64
    }

    /// Begins and ends the watch of doublings.
    fn follow(&mut self, image: &MetadataImage) {
        let (board, now_ms) = (&self.broker.statuses.growth, self.now_ms());
        board.forget_other_topics(image);
        let announced = board.announced.lock().clone();
        for (id, parents) in announced {
            let hold = image
                .topic_by_id(id)
                .and_then(|it| PartitionHold::of(&it.configs));
            if hold.is_none_or(|it| it.parents != parents || !it.keeps_order) {
                continue;
            }
            match self
                .doublings
                .get_mut(&id)
                .filter(|it| it.parents == parents)
            {
                Some(doubling) => doubling.held_ms = now_ms,
                None => {
                    let doubling = WatchedDoubling {
                        parents,
                        closed_ms: now_ms,
                        held_ms: now_ms,
                        has_warned: false,
                        led: BTreeMap::new(),
                    };
                    self.doublings.insert(id, doubling);
                }
            }
        }
        self.doublings.retain(|id, it| {
            let is_newest = image
                .topic_by_id(*id)
                .is_some_and(|topic| topic.partitions.len() == 2 * it.parents);
            is_newest && now_ms - it.held_ms < AFTERMATH_MS
        });
    }

    async fn search(&mut self, image: &MetadataImage) {
        let mut doublings = std::mem::take(&mut self.doublings);
        let led: usize = doublings.values().map(|it| it.led.len()).sum();
        let mut searches = BTreeMap::new();
        for (id, doubling) in &mut doublings {
            let topic = image
                .topic_by_id(*id)
                .expect("`follow` has kept only topics of this image");
            let (hold, parents) = (PartitionHold::of(&topic.configs), doubling.parents);
            let bytes_max = if hold.is_some() {
                ROUND_BYTES_MAX
            } else {
                AFTERMATH_ROUND_BYTES_MAX
            };
            let bytes_max = (bytes_max / led.max(1)).max(1);
            let mut before = std::mem::take(&mut doubling.led);
            for number in (0..).take(parents) {
                let inspected =
                    self.inspect(topic, (number, parents), before.remove(&number), bytes_max);
                let Some((parent, stale_batches)) = inspected.await else {
                    continue;
                };
                if stale_batches > 0 {
                    let is_late = !hold
                        .as_ref()
                        .is_some_and(|it| it.holds(it.child_of(number)));
                    self.report_stale(
                        topic,
                        doubling,
                        (number, &parent.search),
                        is_late.then_some(stale_batches),
                    );
                }
                let progress = SearchProgress {
                    parents,
                    epoch: parent.epoch,
                    cut: parent.search.cut,
                    stale_producer: parent.search.stale_producer,
                };
                searches.insert((*id, number), progress);
                doubling.led.insert(number, parent);
            }
        }
        self.doublings = doublings;
        *self.broker.statuses.growth.searches.lock() = searches;
    }

    /// Returns the number of new batches with keys of the child, or `None` if this broker does not lead the parent.
    async fn inspect(
        &self,
        topic: &TopicImage,
        (number, parents): (i32, usize),
        before: Option<WatchedParent>,
        bytes_max: usize,
    ) -> Option<(WatchedParent, u64)> {
        let replica = self.broker.partitions.find(topic.id, number).ok()?;
        let epoch = replica.partition.leading_epoch()?;
        let (now_ms, end) = (self.now_ms(), replica.partition.watermarks().high_watermark);
        let mut parent = before
            .filter(|it| it.epoch == epoch)
            .unwrap_or_else(|| WatchedParent {
                epoch,
                next: end,
                search: CutSearch::new(number as usize, parents, now_ms),
            });
        if PlantedBug::CutAtStart.is_active() {
            parent.search.reach(end, now_ms, 0);
            return Some((parent, 0));
        }
        let takes_writes = replica.partition.can_serve_as_leader()
            && replica.partition.log().check_room(1).is_ok()
            && check_min_in_sync(&self.broker, topic, number, &replica).is_ok();
        let quiet_ms = GrowthConfig::of(&topic.configs).quiet_ms;
        let inspected = blocking(move || {
            let mut stale_batches = 0;
            let is_read = visit_batches(&replica.partition, parent.next..end, bytes_max, |batch| {
                stale_batches += u64::from(parent.search.inspect(batch, now_ms));
            });
            if !is_read || !takes_writes {
                parent.search.interrupt(now_ms);
            }
            parent.next = end;
            parent.search.reach(end, now_ms, quiet_ms);
            (parent, stale_batches)
        });
        inspected.await.ok()
    }

    /// A parent has received keys of its child. `late_batches` is set if the child has already been released.
    fn report_stale(
        &self,
        topic: &TopicImage,
        doubling: &mut WatchedDoubling,
        (partition, search): (i32, &CutSearch),
        late_batches: Option<u64>,
    ) {
        if self.now_ms() - doubling.closed_ms >= CLOSE_INTERVAL_MS {
            doubling.closed_ms = self.now_ms();
            self.broker
                .metrics
                .connections
                .close_users_of(topic.id, TopicUse::Produce);
        }
        let Some(count) = late_batches else {
            return;
        };
        self.broker.statuses.growth.late_batches.add(count);
        if !std::mem::replace(&mut doubling.has_warned, true) {
            tracing::warn!(
                target: LOGGER, topic = %topic.name, partition, producer_id = search.stale_producer,
                "A producer has written keys to their old partition after the new one became readable, so consumers may read \
                 them out of order; raise ottla.partitions.quiet.ms, or lower the producer's metadata.max.age.ms"
            );
        }
    }
}
