//! The configuration of a run that follows from its seed (swarm testing): the brokers' settings,
//! the clients' work, and the possible faults. Each run has only some of them: with fewer kinds of
//! faults it reaches deeper states.

use ottla_platform::seed::{Random, mix};

use super::broker::BROKERS;
use super::nemesis::InjectedFault;

/// Lower seeds have no consumer or streams group: a further client would change all their random
/// choices, and those of tests/seeds.tsv would no longer do what they are there for.
const MODERN_GROUP_SEED_MIN: u64 = 100_000;

/// Seeds with this last digit have a phase with slow links. No pinned seed from before that phase existed has it.
const SLOW_LINKS_DIGIT: u64 = 3;
/// The same for a phase with full disks.
const FULL_DISKS_DIGIT: u64 = 9;

/// What is short for a long time, after the other faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shortage {
    SlowLinks,
    FullDisks,
}

/// The protocols of a group's members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum GroupKind {
    Consumer,
    /// Each member uses the consumer or the classic protocol, anew at each start.
    Migrating,
    Streams,
}

impl GroupKind {
    fn draw(random: &mut Random) -> GroupKind {
        [
            GroupKind::Consumer,
            GroupKind::Migrating,
            GroupKind::Streams,
        ][random.below(3) as usize]
    }
}

/// What acknowledged records are safe from, by the default of the topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FlushMode {
    /// The default: records are on the disks of a majority.
    Synced,
    /// Records are in the page caches of a majority.
    Cached,
}

/// How a writer produces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WriterMode {
    /// As an idempotent producer with acks=all.
    Idempotent,
    /// With acks=all, but not idempotent: records may be duplicated.
    AcksAll,
    /// With acks=1.
    AcksLeader,
    /// With acks=0.
    AcksNone,
}

/// How the brokers keep `__share_group_state`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ShareStateConfig {
    /// The time between two prunings, and the age at which a snapshot is written again.
    pub(super) prune_ms: u64,
    pub(super) updates_per_snapshot: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RunConfig {
    pub(super) flush: FlushMode,
    /// The number of brokers that the cluster starts with.
    pub(super) initial_brokers: i32,
    /// The kinds of faults that may occur, without duplicates.
    pub(super) faults: Vec<InjectedFault>,
    /// The longest time between two faults.
    pub(super) pause_ms_max: u64,
    /// Whether one broker loses its disk once and restarts with an empty one.
    pub(super) loses_a_disk: bool,
    pub(super) writers: Vec<WriterMode>,
    pub(super) readers: u32,
    /// Whether a client deletes records (DeleteRecords).
    pub(super) deletes_records: bool,
    /// Whether a client commits offsets for a group.
    pub(super) commits_offsets: bool,
    /// The number of members of the consumer group.
    pub(super) group_members: u32,
    /// A second group, with members of the newer protocols.
    pub(super) modern_group: Option<GroupKind>,
    /// A share group, which is then the only client.
    pub(super) queue: Option<ShareStateConfig>,
    /// The number of clients that transfer money in transactions.
    pub(super) bankers: u32,
    /// Whether a client writes to a compacted topic.
    pub(super) writes_compacted_topic: bool,
    /// Whether a client creates and deletes topics.
    pub(super) creates_topics: bool,
    /// Whether a client reassigns replicas and changes the voters of the metadata partition.
    pub(super) reassigns_replicas: bool,
    /// Whether all partitions of the writers' topic but the first have two replicas and a witness.
    pub(super) has_witnesses: bool,
    /// Whether the only clients are those of a tiered topic.
    pub(super) is_tiered: bool,
    /// Whether their topics are backed up instead.
    pub(super) has_backups: bool,
    /// Whether they look up keys instead.
    pub(super) has_lookups: bool,
    /// Whether the only clients use delayed records, retries and expected offsets.
    pub(super) has_jobs: bool,
    pub(super) has_functions: bool,
    pub(super) has_state: bool,
    pub(super) has_captures: bool,
    /// Whether the only clients are those of a topic that grows.
    pub(super) has_growth: bool,
    /// Whether the clients of all features run side by side, with a standby cluster.
    pub(super) has_everything: bool,
    /// Whether the disks can sync a whole file system at once, as some can.
    pub(super) has_whole_sync: bool,
    /// The size of the write-ahead log; 0 if there is none.
    pub(super) wal_bytes: u64,
    /// It decides the number of writers and of connections between brokers, although the simulator has one thread.
    pub(super) worker_threads: u64,
    /// A memory budget that is far below what the setting allows, so that the few clients of a run use it up.
    pub(super) memory_budget_bytes: Option<usize>,
    /// The brokers' settings for the metadata log.
    pub(super) metadata_settings: &'static [&'static str],
}

impl RunConfig {
    pub(super) fn from_seed(seed: u64) -> RunConfig {
        let mut random = Random::new(mix(seed ^ 3));
        let flush = match random.below(4) {
            0 => FlushMode::Cached,
            _ => FlushMode::Synced,
        };
        let grows = random.chance(1, 8);
        let moves = random.chance(1, 4);
        let never_loses_unsynced = flush == FlushMode::Cached && random.chance(1, 2);
        let loses_a_disk = random.chance(1, 3) && !grows && !moves;
        // If another disk is lost, or other brokers have lost unsynced data, there may be no intact
        // copy of a corrupt record.
        let may_flip = flush == FlushMode::Synced && !loses_a_disk && !grows && !moves;
        let may_happen = |fault: &InjectedFault| match fault {
            InjectedFault::BitRot => may_flip,
            fault => !(never_loses_unsynced && fault.loses_unsynced_data()),
        };
        let mut faults: Vec<InjectedFault> =
            InjectedFault::ALL.into_iter().filter(may_happen).collect();
        if random.chance(3, 4) {
            let few_kinds = random.chance(1, 2);
            faults.retain(|_| random.chance(if few_kinds { 1 } else { 2 }, 4));
        }
        if faults.is_empty() {
            faults.push(InjectedFault::Crash);
        }
        let writer = |random: &mut Random| match random.below(8) {
            0 => WriterMode::AcksAll,
            1 => WriterMode::AcksLeader,
            2 => WriterMode::AcksNone,
            _ => WriterMode::Idempotent,
        };
        let more = random.below(3);
        let writers = std::iter::once(WriterMode::Idempotent)
            .chain((0..more).map(|_| writer(&mut random)))
            .collect();
        let may_lose = loses_acknowledged(flush, &faults);
        let mut of_group = Random::new(mix(seed ^ 9));
        let has_modern_group = seed >= MODERN_GROUP_SEED_MIN && !may_lose && of_group.chance(1, 2);
        RunConfig {
            flush,
            initial_brokers: if grows { 1 } else { BROKERS },
            faults,
            pause_ms_max: [800, 2_500, 2_500, 6_000][random.below(4) as usize],
            // While the cluster grows or replicas move, that disk may have the only replica.
            loses_a_disk: loses_a_disk && !may_lose,
            writers,
            readers: 1 + random.below(2) as u32,
            deletes_records: random.chance(1, 3),
            commits_offsets: random.chance(1, 2) && !may_lose,
            group_members: match random.below(4) {
                2 if !may_lose => 2,
                3 if !may_lose => 3,
                _ => 0,
            },
            modern_group: has_modern_group.then(|| GroupKind::draw(&mut of_group)),
            queue: None,
            writes_compacted_topic: !may_lose && Random::new(mix(seed ^ 7)).chance(1, 2),
            creates_topics: random.chance(1, 4),
            reassigns_replicas: moves,
            has_witnesses: false,
            is_tiered: false,
            has_backups: false,
            has_lookups: false,
            has_jobs: false,
            has_functions: false,
            has_state: false,
            has_captures: false,
            has_growth: false,
            has_everything: false,
            has_whole_sync: random.chance(1, 2),
            wal_bytes: wal_bytes(seed),
            worker_threads: worker_threads(seed),
            memory_budget_bytes: memory_budget_bytes(seed),
            metadata_settings: metadata_settings(seed),
            bankers: match random.below(3) {
                0 => 0,
                _ if may_lose => 0,
                more => more as u32,
            },
        }
    }

    /// The configuration of the same seed with transactions in any case, and little else.
    pub(super) fn with_transactions(seed: u64) -> RunConfig {
        let drawn = RunConfig::from_seed(seed);
        let mut writers = drawn.writers;
        writers.truncate(1);
        RunConfig {
            // Committed transactions must not be lost.
            flush: FlushMode::Synced,
            writers,
            readers: 1,
            deletes_records: false,
            commits_offsets: false,
            group_members: 0,
            modern_group: None,
            writes_compacted_topic: false,
            bankers: 2 + Random::new(mix(seed ^ 5)).below(3) as u32,
            creates_topics: false,
            ..drawn
        }
    }

    /// The configuration of the same seed with witnesses. No disk is lost: while a replica is away, records are
    /// acknowledged on one disk.
    pub(super) fn with_witnesses(seed: u64) -> RunConfig {
        RunConfig {
            has_witnesses: true,
            initial_brokers: BROKERS,
            loses_a_disk: false,
            ..RunConfig::from_seed(seed)
        }
    }

    /// The configuration of a short run with a consumer or streams group and no other client.
    pub(super) fn with_only_group(seed: u64) -> RunConfig {
        let mut random = Random::new(mix(seed ^ 11));
        let mut faults = InjectedFault::ALL.to_vec();
        faults.retain(|fault| *fault != InjectedFault::BitRot && random.chance(1, 3));
        faults.extend(faults.is_empty().then_some(InjectedFault::Crash));
        RunConfig {
            flush: FlushMode::Synced,
            initial_brokers: BROKERS,
            faults,
            pause_ms_max: 3_000,
            loses_a_disk: false,
            writers: Vec::new(),
            readers: 0,
            deletes_records: false,
            commits_offsets: false,
            group_members: 0,
            modern_group: Some(GroupKind::draw(&mut random)),
            queue: None,
            bankers: 0,
            writes_compacted_topic: false,
            creates_topics: false,
            reassigns_replicas: false,
            has_witnesses: false,
            is_tiered: false,
            has_backups: false,
            has_lookups: false,
            has_jobs: false,
            has_functions: false,
            has_state: false,
            has_captures: false,
            has_growth: false,
            has_everything: false,
            has_whole_sync: random.chance(1, 2),
            wal_bytes: wal_bytes(seed),
            worker_threads: worker_threads(seed),
            memory_budget_bytes: None,
            metadata_settings: metadata_settings(seed),
        }
    }

    /// The same with a share group.
    pub(super) fn with_only_queue(seed: u64) -> RunConfig {
        let mut random = Random::new(mix(seed ^ 13));
        RunConfig {
            modern_group: None,
            queue: Some(ShareStateConfig {
                prune_ms: 500 + random.below(2_500),
                updates_per_snapshot: [0, 2, 5, 20][random.below(4) as usize],
            }),
            ..RunConfig::with_only_group(seed)
        }
    }

    /// The same with jobs.
    pub(super) fn with_jobs(seed: u64) -> RunConfig {
        RunConfig {
            modern_group: None,
            has_jobs: true,
            ..RunConfig::with_only_group(seed)
        }
    }

    /// The same with a function and a push subscription.
    pub(super) fn with_functions(seed: u64) -> RunConfig {
        RunConfig {
            modern_group: None,
            has_functions: true,
            ..RunConfig::with_only_group(seed)
        }
    }

    /// The same with a stateful function.
    pub(super) fn with_state(seed: u64) -> RunConfig {
        RunConfig {
            modern_group: None,
            has_state: true,
            ..RunConfig::with_only_group(seed)
        }
    }

    /// The same with a capture.
    pub(super) fn with_captures(seed: u64) -> RunConfig {
        RunConfig {
            modern_group: None,
            has_captures: true,
            ..RunConfig::with_only_group(seed)
        }
    }

    /// The same with a topic that grows.
    pub(super) fn with_growth(seed: u64) -> RunConfig {
        RunConfig {
            modern_group: None,
            has_growth: true,
            ..RunConfig::with_only_group(seed)
        }
    }

    /// The same with all features at once.
    pub(super) fn with_everything(seed: u64) -> RunConfig {
        RunConfig {
            bankers: 1,
            writes_compacted_topic: true,
            has_jobs: true,
            has_functions: true,
            has_captures: true,
            has_growth: true,
            has_everything: true,
            ..RunConfig::with_only_queue(seed)
        }
    }

    /// The same with a tiered topic.
    pub(super) fn with_tiering(seed: u64) -> RunConfig {
        let mut config = RunConfig {
            modern_group: None,
            is_tiered: true,
            pause_ms_max: 4_000,
            ..RunConfig::with_only_group(seed)
        };
        match Random::new(mix(seed ^ 15)).below(7) {
            0 => {
                config.flush = FlushMode::Cached;
                config.faults = vec![InjectedFault::PowerCutOfTwo, InjectedFault::PowerCutOfAll];
            }
            1 => config.loses_a_disk = true,
            _ => {}
        }
        config
    }

    /// The same with topics that are backed up. No acknowledged record is lost.
    pub(super) fn with_backups(seed: u64) -> RunConfig {
        RunConfig {
            modern_group: None,
            is_tiered: true,
            has_backups: true,
            pause_ms_max: 4_000,
            loses_a_disk: Random::new(mix(seed ^ 15)).chance(1, 7),
            ..RunConfig::with_only_group(seed)
        }
    }

    pub(super) fn with_lookups(seed: u64) -> RunConfig {
        RunConfig {
            has_backups: false,
            has_lookups: true,
            loses_a_disk: Random::new(mix(seed ^ 15)).chance(1, 3),
            ..RunConfig::with_backups(seed)
        }
    }

    /// Whether a group or a tiered topic has the only clients; faults then aim at the brokers
    /// that it depends on.
    pub(super) fn is_focused(&self) -> bool {
        self.writers.is_empty()
    }

    pub(super) fn shortage(&self, seed: u64) -> Option<Shortage> {
        match seed % 10 {
            _ if self.is_focused() => None,
            SLOW_LINKS_DIGIT => Some(Shortage::SlowLinks),
            FULL_DISKS_DIGIT => Some(Shortage::FullDisks),
            _ => None,
        }
    }

    /// Whether every broker has the records of every partition of the writers' topic, once it has caught up.
    pub(super) fn has_three_copies(&self) -> bool {
        self.initial_brokers == BROKERS && !self.reassigns_replicas && !self.has_witnesses
    }

    /// Whether acknowledged records may be lost, because machines lose power before they have
    /// synced them.
    pub(super) fn may_lose_acknowledged(&self) -> bool {
        loses_acknowledged(self.flush, &self.faults)
    }
}

/// A small write-ahead log is often full, and the files of a large one are checkpointed because of their age.
fn wal_bytes(seed: u64) -> u64 {
    [0, 32 << 10, 128 << 10, 1 << 20][Random::new(mix(seed ^ 17)).below(4) as usize]
}

/// A third of the runs have two or three lanes.
fn worker_threads(seed: u64) -> u64 {
    [1, 1, 1, 1, 4, 6][Random::new(mix(seed ^ 127)).below(6) as usize]
}

/// In a quarter of the runs, each part of the budget holds one batch or a few.
fn memory_budget_bytes(seed: u64) -> Option<usize> {
    match Random::new(mix(seed ^ 43)).below(8) {
        0 => Some(8 << 10),
        1 => Some(64 << 10),
        _ => None,
    }
}

/// Half of the runs take snapshots of the metadata often. They shorten its log at once, so that brokers fall behind its
/// start, or after a few seconds, so that it has several snapshots.
pub(super) fn metadata_settings(seed: u64) -> &'static [&'static str] {
    match Random::new(mix(seed ^ 41)).below(4) {
        0 => &[
            "metadata.log.max.record.bytes.between.snapshots=1",
            "metadata.max.retention.bytes=0",
        ],
        1 => &[
            "metadata.log.max.snapshot.interval.ms=1000",
            "metadata.max.retention.ms=3000",
        ],
        _ => &[],
    }
}

fn loses_acknowledged(flush: FlushMode, faults: &[InjectedFault]) -> bool {
    let cut_power = faults.iter().any(|fault| fault.loses_unsynced_data());
    flush == FlushMode::Cached && cut_power
}
