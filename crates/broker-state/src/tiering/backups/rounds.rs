//! The controller's task, which runs the rounds and ends the restores that are complete.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use ottla_metadata::config::backup_source;
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_metadata::operations::AlterStore;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::extensions::store_report::{REPORTED_NAMES_MAX, RoundProgress};
use ottla_protocol::{Offset, TopicId};
use ottla_tiering::layout::BACKUP_OFFSETS;
use tokio::time::{Instant, timeout};

use super::board::{
    Announcement, BackupAnswer, BackupQuestion, RoundRequest, RoundStatus, ask_all,
};
use super::history::{HistoryWriter, RoundTopics};
use super::saved_round::{GroupOffsets, SavedRound};
use crate::context::BrokerContext;
use crate::partitions::PartitionId;
use crate::tiering::ownership::{alter, latest_image};
use crate::tiering::task::StoreTasks;
use crate::tiering::topic_definition::TopicDefinition;

const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_secs(5);
const CHANGES_AT_ONCE: usize = 64;

struct Round {
    request: RoundRequest,
    began_at: Instant,
    /// What is saved when no partition remains.
    result: SavedRound,
    topics: RoundTopics,
    remaining: BTreeSet<PartitionId>,
}

/// What a controller remembers until it loses its role.
struct RoundController<'a> {
    tasks: &'a StoreTasks,
    round: Option<Round>,
    /// The next round is due at this time, or at once.
    due_at: Option<Instant>,
    /// The time of the last round that this controller has tried to begin.
    tried_ms: Option<i64>,
    error: Option<String>,
    /// `None` until the store has been asked for the last complete round, and while no topic is backed up.
    completed_ms: Option<Option<i64>>,
    consumed: Vec<(PartitionId, Offset)>,
    /// The store has no offsets of a round, because no topic is backed up.
    is_cleared: bool,
    history: HistoryWriter,
}

/// The number of partitions of each topic that is backed up.
pub(super) fn backed_up_topics(
    broker: &BrokerContext,
    image: &MetadataImage,
) -> BTreeMap<TopicId, usize> {
    let defaults = broker.dynamic_config.topic_defaults();
    let topics = image
        .topics()
        .filter(|topic| defaults.configs.is_backed_up(image, topic));
    topics
        .map(|topic| (topic.id, topic.partitions.len()))
        .collect()
}

pub(in crate::tiering) async fn run_rounds(tasks: Arc<StoreTasks>) {
    let mut controller = None;
    loop {
        let mut pause = PAUSE_MAX.min(tasks.tiering.settings.backup_interval);
        if tasks.broker.metadata.is_controller() {
            let controller = controller.get_or_insert_with(|| RoundController::new(&tasks));
            Box::pin(controller.step()).await;
            pause = controller.pause().min(pause);
        } else {
            controller = None;
        }
        // An operator's request ends the pause.
        let _ = timeout(pause, tasks.tiering.backups.requests.notified()).await;
    }
}

impl<'a> RoundController<'a> {
    fn new(tasks: &'a StoreTasks) -> RoundController<'a> {
        RoundController {
            tasks,
            round: None,
            due_at: None,
            tried_ms: None,
            error: None,
            completed_ms: None,
            consumed: Vec::new(),
            is_cleared: false,
            history: HistoryWriter::default(),
        }
    }

    /// A short round is noticed soon, and a long one causes few requests.
    fn pause(&self) -> Duration {
        let pause = match (&self.round, self.due_at) {
            (Some(round), _) => round.began_at.elapsed() / 10,
            (None, Some(due_at)) => due_at.saturating_duration_since(Instant::now()),
            (None, None) => PAUSE_MAX,
        };
        pause.max(PAUSE_MIN)
    }

    async fn step(&mut self) {
        let broker = &self.tasks.broker;
        let image = broker.metadata_cache.current();
        let topics = backed_up_topics(broker, &image);
        if topics.is_empty() {
            return self.idle(&image).await;
        }
        self.is_cleared = false;
        let requested_ms = self.tasks.tiering.backups.state.lock().requested_ms;
        let is_requested =
            requested_ms > self.tried_ms && requested_ms <= Some(broker.clock.now_ms());
        if is_requested || self.round.is_none() && self.due_at.is_none_or(|it| it <= Instant::now())
        {
            let checks_objects = requested_ms > self.completed_ms.flatten();
            let (began_at, interval) =
                (Instant::now(), self.tasks.tiering.settings.backup_interval);
            let begun = self.begin(checks_objects).await;
            self.due_at = Some(
                began_at
                    + if begun.is_ok() {
                        interval
                    } else {
                        interval.min(RETRY_PAUSE)
                    },
            );
            self.error = begun.as_ref().err().map(ToString::to_string);
            self.round = begun.ok();
        }
        let answers = self.announce(&image).await;
        self.finish_restores(&image, &answers).await;
        let Some(round) = &mut self.round else {
            return;
        };
        // A topic that was deleted or switched off meanwhile no longer counts.
        let topics = backed_up_topics(broker, &broker.metadata_cache.current());
        round
            .result
            .partitions
            .retain(|id, _| topics.contains_key(id));
        round.topics.retain(|id, _| topics.contains_key(id));
        let manifests = answers.iter().flat_map(|it| &it.manifests);
        round.result.manifests.extend(
            manifests
                .filter(|it| round.remaining.contains(&it.0))
                .copied(),
        );
        let confirmed = BTreeSet::from_iter(answers.into_iter().flat_map(|it| it.confirmed));
        round
            .remaining
            .retain(|id| topics.contains_key(&id.0) && !confirmed.contains(id));
        if round.remaining.is_empty() {
            self.error = self
                .complete(&image)
                .await
                .err()
                .map(|error| error.to_string());
            self.announce(&image).await;
        }
    }

    async fn idle(&mut self, image: &MetadataImage) {
        (self.round, self.due_at, self.completed_ms) = (None, None, None);
        if !image.has_used_backups() && self.tasks.tiering.backups.state.lock().status.is_none() {
            return;
        }
        let answers = ask_all(
            &self.tasks.broker,
            &BackupQuestion::Poll(Announcement::default()),
        )
        .await;
        self.finish_restores(image, &answers).await;
        let (tiering, _writing) = (&self.tasks.tiering, self.tasks.tiering.begin_write());
        if !self.is_cleared && tiering.is_writable() {
            self.is_cleared = tiering.store.delete(BACKUP_OFFSETS).await.is_ok();
        }
    }

    async fn begin(&mut self, checks_objects: bool) -> io::Result<Round> {
        let StoreTasks {
            broker, tiering, ..
        } = self.tasks;
        let (began_at, time_ms) = (Instant::now(), broker.clock.now_ms());
        self.tried_ms = Some(time_ms);
        if self.completed_ms.is_none() {
            self.completed_ms = match SavedRound::read(&tiering.store).await {
                Ok(saved) => Some(saved.map(|it| it.time_ms)),
                Err(error) if error.kind() == io::ErrorKind::InvalidData => Some(None),
                Err(error) => return Err(error),
            };
        }
        check_writable(self.tasks)?;
        if !broker.metadata_cache.current().has_used_backups() {
            alter(broker, AlterStore::BeginBackups).await?;
        }
        // If a broker does not answer, the round has older offsets, which are as safe.
        ask_all(broker, &BackupQuestion::SaveOffsets).await;
        let offsets = GroupOffsets::read(&tiering.store, &broker.metadata_cache.current()).await?;
        // Only afterwards, so that the list has every partition that those groups have written to.
        let (image, defaults) = (
            latest_image(broker).await?,
            broker.dynamic_config.topic_defaults(),
        );
        let partitions = backed_up_topics(broker, &image);
        let topics = image.topics().filter(|it| partitions.contains_key(&it.id));
        let topics = RoundTopics::from_iter(
            topics.map(|it| (it.id, TopicDefinition::of(it, &defaults.configs))),
        );
        self.tasks.save_metadata().await?;
        self.tasks.save_definitions().await?;
        let ids = partitions
            .iter()
            .flat_map(|(id, count)| (0..).take(*count).map(|number| (*id, number)));
        Ok(Round {
            request: RoundRequest {
                id: broker.random_uuid(),
                checks_objects,
            },
            began_at,
            remaining: ids.collect(),
            result: SavedRound {
                time_ms,
                partitions,
                manifests: BTreeMap::new(),
                offsets,
            },
            topics,
        })
    }

    async fn complete(&mut self, image: &MetadataImage) -> io::Result<()> {
        let (tiering, round) = (
            &self.tasks.tiering,
            self.round.as_mut().expect("a round is running"),
        );
        if PlantedBug::OffsetsReadAfterBackups.is_active() {
            ask_all(&self.tasks.broker, &BackupQuestion::SaveOffsets).await;
            round.result.offsets = GroupOffsets::read(&tiering.store, image).await?;
        }
        let _writing = tiering.begin_write();
        check_writable(self.tasks)?;
        let now_ms = self.tasks.broker.clock.now_ms();
        self.history
            .write(tiering, &round.result, &round.topics, now_ms)
            .await?;
        round.result.write(&tiering.store).await?;
        self.completed_ms = Some(Some(round.result.time_ms));
        self.consumed = round.result.offsets.consumed_of_repartition_topics(image);
        self.round = None;
        Ok(())
    }

    async fn announce(&self, image: &MetadataImage) -> Vec<BackupAnswer> {
        let broker = &self.tasks.broker;
        // The previous controller has announced what this one may be unable to read from the store.
        let known = self.tasks.tiering.backups.state.lock().status.clone();
        let remaining = self.round.iter().flat_map(|it| &it.remaining);
        let names = remaining
            .clone()
            .filter_map(|(id, number)| Some(format!("{}-{number}", image.topic_by_id(*id)?.name)));
        let status = RoundStatus {
            completed_ms: self
                .completed_ms
                .unwrap_or(known.as_ref().and_then(|it| it.completed_ms)),
            needed_since_ms: known.map_or_else(|| broker.clock.now_ms(), |it| it.needed_since_ms),
            progress: RoundProgress {
                partitions: self
                    .round
                    .iter()
                    .flat_map(|it| it.result.partitions.values())
                    .sum(),
                remaining: remaining.count(),
                delaying: names.take(REPORTED_NAMES_MAX).collect(),
                error: self.error.clone(),
            },
        };
        let announced = Announcement {
            round: self.round.as_ref().map(|it| it.request),
            status: Some(status),
            consumed: self.consumed.clone(),
        };
        ask_all(broker, &BackupQuestion::Poll(announced)).await
    }

    async fn finish_restores(&self, image: &MetadataImage, answers: &[BackupAnswer]) {
        let restored = BTreeSet::from_iter(answers.iter().flat_map(|it| &it.restored).copied());
        let is_complete = |topic: &TopicImage| {
            let count = topic.origin.as_ref().map_or(0, |it| it.end_offsets.len());
            (0..)
                .take(count)
                .all(|number| restored.contains(&(topic.id, number)))
        };
        let topics = image
            .backup_restores()
            .filter(|(topic, _)| is_complete(topic));
        let topics = topics.map(|(topic, _)| AlterStore::FinishRestore(topic.id));
        // While its topic is being restored, a partition needs the end that a recovery has given it.
        let partitions = image.continuing().filter(|(topic, number, _)| {
            restored.contains(&(topic.id, *number)) && backup_source(&topic.configs).is_none()
        });
        let partitions = partitions.map(|(topic, partition, state)| AlterStore::SetContinuation {
            topic_id: topic.id,
            partition,
            previous: state.continuation.as_deref().copied(),
            next: None,
        });
        let changes = Vec::from_iter(
            topics
                .chain(partitions)
                .map(|it| alter(&self.tasks.broker, it)),
        );
        // After a failure, the next step tries again.
        stream::iter(changes)
            .buffer_unordered(CHANGES_AT_ONCE)
            .count()
            .await;
    }
}

fn check_writable(tasks: &StoreTasks) -> io::Result<()> {
    if tasks.tiering.is_writable() {
        return Ok(());
    }
    Err(io::Error::other(
        "the controller does not write to the object store at the moment: `ottla cluster health` shows why",
    ))
}
