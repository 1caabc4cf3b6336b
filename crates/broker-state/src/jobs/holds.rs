//! Which records retention and compaction must leave alone, because the brokers' own work still needs them.
//!
//! The metadata says which holds exist, and the job runner finds out how far each has advanced. A hold whose position is not
//! known keeps all records. A job's hold ends in a partition only when the job's configs say that it has given way there.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_job_rules::hold::{MISSED_LISTED_MAX, MissedRecords, StateTime};
use ottla_metadata::config::forwarding_targets;
use ottla_metadata::image::{Configs, MetadataImage, TopicImage};
use ottla_protocol::extensions::job_definition::{dead_letter_topic, job_source, redrive_topic};
use ottla_protocol::extensions::jobs::{
    FORWARD_DEAD_TO, ID_PREFIX, MISSED, forwarding_group, redrive_number,
};
use ottla_protocol::{Offset, TopicId};
use parking_lot::Mutex;

use crate::context::BrokerContext;
use crate::partitions::OpenReplica;
use crate::topic_settings::TopicSettings;

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum HoldKind {
    /// What a function, a push subscription or a capture has not finished in its source. Only this kind gives way.
    Backlog,
    /// The same in the job's redrive topic.
    RedriveBacklog,
    /// A group's dead letters that are neither redriven nor discarded.
    DeadLetters,
    /// The pending records of a waiting topic. Its log knows them one by one, so the hold has no position.
    Delayed,
}

/// The records that one group needs in one topic.
#[derive(Clone)]
pub struct Hold {
    pub kind: HoldKind,
    pub group: String,
    pub topic: Arc<TopicImage>,
    /// Those of the group, or of the waiting topic.
    pub configs: Arc<Configs>,
    missed: Vec<MissedRecords>,
}

type HoldKey = (TopicId, HoldKind, String);
/// By partition, the first offset that is still needed.
pub type HoldPositions = BTreeMap<i32, Offset>;

/// What this broker last found out about the holds on its replicas. Each table has at most one entry for each hold.
#[derive(Default)]
pub struct HoldBoard {
    /// With the configs at that time. After a change, the job may be a new one, or its offsets may have been reset.
    positions: Mutex<BTreeMap<HoldKey, (Arc<Configs>, HoldPositions)>>,
    /// By group and kind, and then by partition that this broker leads, the bytes that are held.
    pub bytes: Mutex<BTreeMap<(String, HoldKind), BTreeMap<i32, u64>>>,
    /// By group and partition, for the functions whose states expire and for those that feed them. A state without an entry keeps
    /// all records.
    pub state_times: Mutex<BTreeMap<String, BTreeMap<i32, StateTime>>>,
}

impl HoldKind {
    pub fn is_backlog(self) -> bool {
        matches!(self, HoldKind::Backlog | HoldKind::RedriveBacklog)
    }

    /// The label of the metric.
    pub fn name(self) -> &'static str {
        ["backlog", "redrive_backlog", "dead_letters", "delayed"][self as usize]
    }
}

impl Hold {
    pub fn all_in(image: &MetadataImage) -> Vec<Hold> {
        let mut all = Vec::new();
        let mut add = |kind: HoldKind, group: &str, topic: Option<&str>, configs: &Arc<Configs>| {
            all.extend(
                topic
                    .and_then(|it| image.topic(it.trim()))
                    .map(|topic| Hold {
                        kind,
                        group: group.to_owned(),
                        topic: Arc::clone(topic),
                        configs: Arc::clone(configs),
                        missed: missed_records(configs),
                    }),
            );
        };
        for (group, configs) in image.defined_jobs() {
            add(HoldKind::Backlog, group, job_source(configs), configs);
            add(
                HoldKind::RedriveBacklog,
                group,
                redrive_topic(configs),
                configs,
            );
        }
        for (group, configs) in image.configured_groups() {
            add(
                HoldKind::DeadLetters,
                group,
                dead_letter_topic(configs),
                configs,
            );
        }
        for topic in image.job_topics() {
            let (group, configs) = (forwarding_group(&topic.name), &topic.configs);
            if forwarding_targets(configs).next().is_some() {
                let dead = configs.get(FORWARD_DEAD_TO).map(String::as_str);
                add(HoldKind::Delayed, &group, Some(&topic.name), configs);
                add(HoldKind::DeadLetters, &group, dead, configs);
            }
        }
        all
    }

    /// The number under which the job shows a partition of the topic.
    pub fn status_number(&self, partition: i32) -> i32 {
        if self.kind == HoldKind::RedriveBacklog {
            redrive_number(partition)
        } else {
            partition
        }
    }

    pub fn has_given_way(&self, partition: i32) -> bool {
        let number = self.status_number(partition);
        self.kind.is_backlog()
            && (self.missed.len() >= MISSED_LISTED_MAX
                || self.missed.iter().any(|it| it.number == number))
    }

    fn key(&self) -> HoldKey {
        (self.topic.id, self.kind, self.group.clone())
    }
}

impl HoldBoard {
    pub fn positions(&self, hold: &Hold) -> HoldPositions {
        let all = self.positions.lock();
        let is_current = |configs| !hold.kind.is_backlog() || Arc::ptr_eq(configs, &hold.configs);
        let known = all.get(&hold.key()).filter(|it| is_current(&it.0));
        known.map(|it| it.1.clone()).unwrap_or_default()
    }

    /// The size of the overdue records that a job keeps in the partition with this status number.
    pub fn backlog_bytes(&self, group: &str, number: i32) -> u64 {
        let (kind, partition) = match number {
            0.. => (HoldKind::Backlog, number),
            _ => (HoldKind::RedriveBacklog, redrive_number(number)),
        };
        let all = self.bytes.lock();
        let bytes = all.get(&(group.to_owned(), kind));
        bytes
            .and_then(|it| it.get(&partition))
            .copied()
            .unwrap_or(0)
    }

    /// Takes the positions of all holds on this broker's replicas, and forgets all others.
    pub fn replace_positions<'a>(&self, all: impl Iterator<Item = (&'a Hold, HoldPositions)>) {
        let entries = all.map(|(hold, at)| (hold.key(), (Arc::clone(&hold.configs), at)));
        let entries = entries.collect();
        *self.positions.lock() = entries;
    }
}

impl BrokerContext {
    /// The open replicas, with their holds up to date. Whatever applies retention or compaction gets its replicas here.
    pub fn replicas_to_clean(&self) -> Vec<OpenReplica> {
        self.with_holds(self.partitions.open_replicas())
    }

    /// The same for the log cleaner.
    pub fn replicas_to_compact(&self) -> Vec<OpenReplica> {
        let is_cleaned = |it: &TopicSettings| it.log_config().compact || it.log_config().is_waiting;
        self.with_holds(self.partitions.open_replicas_with(is_cleaned))
    }

    fn with_holds(&self, replicas: Vec<OpenReplica>) -> Vec<OpenReplica> {
        let mut by_topic = BTreeMap::<TopicId, Vec<(HoldPositions, Hold)>>::new();
        let image = self.metadata_cache.current();
        let mut holds = Hold::all_in(&image);
        holds.retain(|it| it.kind != HoldKind::Delayed);
        for hold in holds {
            let positions = self.statuses.jobs.holds.positions(&hold);
            by_topic
                .entry(hold.topic.id)
                .or_default()
                .push((positions, hold));
        }
        let state_times = self.statuses.jobs.holds.state_times.lock().clone();
        for log in replicas.iter().map(|it| it.partition.log()) {
            let (topic_id, number) = (TopicId(log.identity().topic_id), log.identity().partition);
            let holds = by_topic.get(&topic_id).into_iter().flatten();
            let from = holds
                .filter(|(_, hold)| !hold.has_given_way(number))
                .map(|(positions, _)| positions.get(&number).copied().unwrap_or(Offset::ZERO));
            log.set_hold(from.min().unwrap_or(Offset::MAX));
            let topic = image.topic_by_id(topic_id);
            let owner = topic.and_then(|it| image.state_owner(&it.name));
            let time = owner.and_then(|it| state_times.get(it)?.get(&number));
            log.hold_retention_at(owner.map_or(i64::MAX, |_| time.map_or(0, |it| it.applied_ms)));
        }
        replicas
    }
}

fn missed_records(configs: &Configs) -> Vec<MissedRecords> {
    let list = configs.get(MISSED);
    list.map_or_else(Vec::new, |it| MissedRecords::parse_list(it))
}

/// Why a job has stopped, if one of its holds has given way.
pub fn missed_reason(group: &str, configs: &Configs) -> Option<String> {
    let missed = missed_records(configs);
    let MissedRecords {
        number,
        from,
        cause,
    } = *missed.first()?;
    let (topic, partition) = match number {
        0.. => (job_source(configs)?, number),
        _ => (redrive_topic(configs)?, redrive_number(number)),
    };
    let others = if missed.iter().any(|it| it.number != number) {
        ", and in other partitions"
    } else {
        ""
    };
    Some(format!(
        "it has missed records: retention and compaction stopped waiting for it at offset {from} of {topic}-{partition}{others}, \
         because {}. To continue without the records that are gone, run `ottla job skip {}`",
        cause.explanation(),
        group.strip_prefix(ID_PREFIX)?
    ))
}
