//! The topics and settings of the queue, and what its clients share.

use std::cell::Cell;
use std::time::Duration;

use ottla_client::admin::{AlterConfigOp, ConfigOperation, ConfigResource, NewTopic};
use ottla_client::{Client, IfMissing};
use ottla_protocol::TopicId;
use tokio::time::sleep;

use crate::queue_history::QueueEvent;
use crate::world::shared::{RunPhase, RunState, TOPIC};
use crate::world::swarm::ShareStateConfig;
use crate::world::workload::connect::RETRY_DELAY;
use crate::world::workload::groups::{chance, group_id, now, pick, random_duration};
use crate::world::workload::writer::replicate_offsets_topic;

pub(super) const PARTITIONS: [i32; 2] = [0, 1];
pub(super) const LETTER_TOPIC: &str = "dlq.t";
pub(super) const STATE_TOPIC: &str = "__share_group_state";
pub(super) const HEARTBEAT_MS: u64 = 300;
const SESSION_MS: u64 = 1_500;
/// The least that a broker allows.
const LOCK_MS_MIN: u64 = 1_000;
/// The same for the records that are locked, and for those that wait.
pub(super) const RECORD_LIMIT_MIN: u64 = 100;
/// A little longer than there are faults.
const LETTER_TOPIC_DELAY_MS_MAX: u64 = 9_000;
/// How long a broker waits for an acknowledgement to be saved.
pub(super) const WRITE_TIMEOUT_MS: u64 = 800;

/// The settings of brokers that allow such short times, and prune the state several times in a run.
pub(in crate::world) fn queue_broker_settings(state: ShareStateConfig) -> Vec<String> {
    let (prune_ms, updates) = (state.prune_ms, state.updates_per_snapshot);
    vec![
        format!("group.share.min.session.timeout.ms={SESSION_MS}"),
        format!("group.share.session.timeout.ms={SESSION_MS}"),
        format!("group.share.min.heartbeat.interval.ms={HEARTBEAT_MS}"),
        format!("group.share.heartbeat.interval.ms={HEARTBEAT_MS}"),
        format!("group.share.assignment.interval.ms={HEARTBEAT_MS}"),
        format!("group.share.min.record.lock.duration.ms={LOCK_MS_MIN}"),
        format!("share.coordinator.write.timeout.ms={WRITE_TIMEOUT_MS}"),
        "share.coordinator.state.topic.num.partitions=1".to_owned(),
        format!("share.coordinator.state.topic.prune.interval.ms={prune_ms}"),
        format!("share.coordinator.cold.partition.snapshot.interval.ms={prune_ms}"),
        format!("share.coordinator.snapshot.update.records.per.snapshot={updates}"),
    ]
}

pub(super) struct SimulatedQueue {
    pub(super) shared: RunState,
    pub(super) topic_id: TopicId,
    pub(super) lock_duration: Duration,
    /// Whether its limits are [`RECORD_LIMIT_MIN`].
    pub(super) has_low_limits: bool,
    pub(super) has_breaker: bool,
    pub(super) copies_records: bool,
    /// Of each partition, by the newest metadata; 0 before there is any.
    pub(super) leaders: [Cell<i32>; PARTITIONS.len()],
    pub(super) has_delivered: Cell<bool>,
}

impl SimulatedQueue {
    /// Creates its topic, and gives the group random settings.
    pub(super) async fn create(shared: RunState, client: &Client) -> SimulatedQueue {
        let (topic_id, _) = tokio::join!(
            create_topic(client, TOPIC, PARTITIONS.len() as i32, &[]),
            replicate_offsets_topic(client),
        );
        let (order, breaker) = (pick(&["none", "key"]), pick(&["0", "0", "20", "40"]));
        let copies = pick(&["true", "false"]);
        let lock_ms = LOCK_MS_MIN + pick(&[0, 0, 300, 700]);
        let has_low_limits = chance(4);
        let limit = if has_low_limits {
            RECORD_LIMIT_MIN
        } else {
            2_000
        };
        let (lock_text, limit) = (lock_ms.to_string(), limit.to_string());
        let settings = [
            ("share.record.lock.duration.ms", lock_text.as_str()),
            ("share.partition.max.record.locks", limit.as_str()),
            ("ottla.share.waiting.max", limit.as_str()),
            ("share.auto.offset.reset", "earliest"),
            ("share.delivery.count.limit", pick(&["2", "3", "5"])),
            ("errors.deadletterqueue.topic.name", LETTER_TOPIC),
            ("errors.deadletterqueue.copy.record.enable", copies),
            ("ottla.share.backoff.ms", pick(&["0", "0", "30", "150"])),
            ("ottla.share.backoff.max.ms", "300"),
            ("ottla.share.breaker.percent", breaker),
            ("ottla.share.breaker.open.ms", "200"),
            ("ottla.share.order", order),
        ];
        tracing::info!(?settings, "The share group gets its settings");
        configure_group(client, &settings).await;
        let queue = SimulatedQueue {
            shared,
            topic_id,
            lock_duration: Duration::from_millis(lock_ms),
            has_low_limits,
            has_breaker: breaker != "0",
            copies_records: copies == "true",
            leaders: Default::default(),
            has_delivered: Cell::new(false),
        };
        queue.record(QueueEvent::Configured {
            lock_duration: queue.lock_duration,
            is_ordered_by_key: order == "key",
        });
        queue
    }

    pub(super) fn is_healed(&self) -> bool {
        self.shared.phase() == RunPhase::Healed
    }

    /// True once in so many times, until all faults are healed.
    pub(super) fn misbehaves(&self, once_in: u64) -> bool {
        !self.is_healed() && chance(once_in)
    }

    pub(super) fn record(&self, event: QueueEvent) {
        self.shared.record_queue_event(now(), event);
    }
}

/// In a third of the runs it comes late, so that letters wait through changes of leaders.
pub(super) async fn create_letter_topic(client: Client) {
    if chance(3) {
        sleep(random_duration(LETTER_TOPIC_DELAY_MS_MAX)).await;
    }
    let letters = [("errors.deadletterqueue.group.enable", "true")];
    create_topic(&client, LETTER_TOPIC, 1, &letters).await;
}

async fn create_topic(
    client: &Client,
    name: &str,
    partitions: i32,
    configs: &[(&str, &str)],
) -> TopicId {
    let configs = configs.iter().map(|it| (it.0.to_owned(), it.1.to_owned()));
    let topics = [NewTopic {
        name: name.to_owned(),
        partitions: Some(partitions),
        replication_factor: Some(3),
        configs: configs.collect(),
        ..NewTopic::default()
    }];
    loop {
        let created = client.admin().create_topics(&topics, false).await;
        tracing::debug!(?created, "A topic of the queue is created");
        if let Ok(topic) = client.topic(name, IfMissing::Fail).await {
            return topic.id;
        }
        sleep(RETRY_DELAY).await;
    }
}

async fn configure_group(client: &Client, settings: &[(&str, &str)]) {
    let group = ConfigResource::Group(group_id().to_string());
    let changes = settings.iter().map(|(name, value)| AlterConfigOp {
        name: (*name).to_owned(),
        operation: ConfigOperation::Set((*value).to_owned()),
    });
    let changes: Vec<_> = changes.collect();
    while let Err(error) = client.admin().alter_configs(&group, &changes, false).await {
        tracing::debug!(%error, "The share group has no settings yet");
        sleep(RETRY_DELAY).await;
    }
}
