//! What this broker knows of topics that grow. Each map has entries only for such topics, and none of it is stored.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_metadata::doubling::PartitionHold;
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_network::metrics::{Counter, MetricsPage};
use ottla_protocol::extensions::growth::{GrowthState, GrowthStatus};
use ottla_protocol::{LeaderEpoch, Offset, TopicId};
use parking_lot::Mutex;

use crate::context::BrokerContext;
use crate::partitions::PartitionId;

/// Twice as long as most clients keep their metadata.
const RECENT: Duration = Duration::from_secs(600);

/// Only one of the locks is held at a time.
#[derive(Default)]
pub struct GrowthBoard {
    /// As the controller has last announced them.
    pub(super) statuses: Mutex<BTreeMap<TopicId, GrowthStatus>>,
    /// For each topic, the number of parents of the last hold for which connections were closed.
    pub(super) announced: Mutex<BTreeMap<TopicId, usize>>,
    /// When those connections were closed, on the monotonic clock, if that was recently.
    doubled_at: Mutex<BTreeMap<TopicId, Duration>>,
    pub(super) searches: Mutex<BTreeMap<PartitionId, SearchProgress>>,
    pub(crate) doublings: Counter,
    pub(crate) overdue_releases: Counter,
    pub(super) late_batches: Counter,
}

/// How far the search for the cut of a parent has come. It is valid only for this hold and this epoch.
#[derive(Clone, Copy)]
pub(super) struct SearchProgress {
    pub(super) parents: usize,
    pub(super) epoch: LeaderEpoch,
    pub(super) cut: Option<Offset>,
    pub(super) stale_producer: Option<i64>,
}

impl GrowthBoard {
    /// Returns `None` for a topic without configs of growth. The caller hides the group from clients that may not know it.
    pub fn status(&self, image: &MetadataImage, topic: &TopicImage) -> Option<GrowthStatus> {
        if !image.is_growing(topic.id) {
            return None;
        }
        // The metadata can be newer than the controller's last announcement.
        let hold = PartitionHold::of(&topic.configs);
        let announced = self.statuses.lock().get(&topic.id).cloned();
        let announced = announced.filter(|it| (it.state == GrowthState::Holding) == hold.is_some());
        let mut status = announced.unwrap_or_default();
        if let Some(hold) = hold {
            status.state = GrowthState::Holding;
            status.held_partitions = hold.held_partitions().collect();
        }
        Some(status)
    }

    /// Whether a client can still have metadata from before the last doubling of a topic.
    pub fn has_doubled_recently(&self, topic: TopicId, now: Duration) -> bool {
        self.doubled_at
            .lock()
            .get(&topic)
            .is_some_and(|it| now < *it + RECENT)
    }

    pub(super) fn note_doubling(&self, topic: TopicId, now: Duration) {
        let mut doubled_at = self.doubled_at.lock();
        doubled_at.retain(|_, it| now < *it + RECENT);
        doubled_at.insert(topic, now);
    }

    pub(super) fn forget_other_topics(&self, image: &MetadataImage) {
        self.statuses.lock().retain(|id, _| image.is_growing(*id));
        self.announced.lock().retain(|id, _| image.is_growing(*id));
    }
}

impl BrokerContext {
    pub fn write_growth_metrics(&self, page: &mut MetricsPage) {
        let (board, image) = (&self.statuses.growth, self.metadata_cache.current());
        let topics = image
            .growing_topics()
            .filter(|_| self.metadata.is_controller());
        let mut statuses =
            Vec::from_iter(topics.filter_map(|it| Some((it, board.status(&image, it)?))));
        let held: usize = statuses.iter().map(|it| it.1.held_partitions.len()).sum();
        // If there are too many topics, steady ones are left out first.
        statuses.sort_by_key(|it| it.1.state == GrowthState::Steady);
        statuses.truncate(self.config.observability.listed_topics_max);
        let mut family = page.family("ottla_growth_status");
        for (topic, status) in &statuses {
            let cause = status.cause.as_deref().unwrap_or("none");
            family.sample(
                &[
                    ("topic", &topic.name),
                    ("state", status.state.name()),
                    ("cause", cause),
                ],
                1,
            );
        }
        page.sample("ottla_growth_held_partitions", held);
        page.sample("ottla_growth_doublings_total", board.doublings.get());
        page.sample(
            "ottla_growth_overdue_releases_total",
            board.overdue_releases.get(),
        );
        page.sample("ottla_growth_late_batches_total", board.late_batches.get());
    }
}
