//! The faults of the chaos test, drawn from a seed. Pure; `cluster` injects them.
//!
//! No fault may lose acknowledged records: no disk is emptied, and only one disk at a time fails.

use std::fmt;
use std::time::Duration;

use ottla_platform::seed::Random;
use ottla_tests::s3::StoreFault;

/// The number of brokers. Brokers are referred to by index: broker 3 has index 2.
pub(crate) const BROKERS: usize = 3;
/// The shortest and the longest duration of faults.
const DURATION_MS: (u64, u64) = (1_000, 15_000);
/// The same at the end of a run.
const SHORT_DURATION_MS: (u64, u64) = (300, 2_500);
/// The same for faults that other users of the machine cause, such as a laptop that is suspended
/// for half a minute.
const LONG_DURATION_MS: (u64, u64) = (10_000, 32_000);
/// The largest number of files that a broker can still open when it runs out of file descriptors.
const FILES_LEFT_MAX: u64 = 60;
/// The longest pause between faults.
const PAUSE_MS_MAX: u64 = 2_000;
/// The additional latency of a sync on a slow disk.
const SYNC_DELAY_MS: (u64, u64) = (20, 1_500);
/// The most free space on a full disk: more than the reserve, below which brokers reject records.
const LEFT_BYTES_MAX: u64 = 96 << 20;
/// How far a clock is set forward or back.
const JUMP_MS: (u64, u64) = (2_000, 6 * 3_600_000);
/// The largest number of bits that flip at once.
const BITS_MAX: u64 = 12;
/// The longest time after which a broker is killed again during its recovery.
pub(crate) const RECOVER_MS_MAX: u64 = 500;

/// The faults that a run can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FaultSet {
    Kill,
    /// Brokers lose what they have not synced. Slow disks and kills make that more.
    PowerCut,
    Pause,
    Partition,
    SlowDisk,
    FullDisk,
    FailingDisk,
    Clock,
    /// Bits flip on one broker's disk, and brokers are killed.
    Rot,
    /// Other processes use up the file descriptors and fill the disk, and brokers are paused for
    /// half a minute.
    ExhaustedResources,
    /// The topics are tiered; the object store fails, and brokers are killed and paused.
    Store,
    /// All of them but power cuts and those of the store, sometimes two at a time.
    Mixed,
    /// Only faults that need neither root nor fail points.
    Unprivileged,
}

impl FaultSet {
    /// The choices of the command line.
    pub(crate) const NAMED: [FaultSet; 12] = [
        FaultSet::Kill,
        FaultSet::PowerCut,
        FaultSet::Pause,
        FaultSet::Partition,
        FaultSet::SlowDisk,
        FaultSet::FullDisk,
        FaultSet::FailingDisk,
        FaultSet::Clock,
        FaultSet::Rot,
        FaultSet::ExhaustedResources,
        FaultSet::Store,
        FaultSet::Mixed,
    ];

    /// The name on the command line.
    pub(crate) fn name(self) -> &'static str {
        match self {
            FaultSet::Kill => "kill",
            FaultSet::PowerCut => "power-cut",
            FaultSet::Pause => "pause",
            FaultSet::Partition => "partition",
            FaultSet::SlowDisk => "slow-disk",
            FaultSet::FullDisk => "full-disk",
            FaultSet::FailingDisk => "failing-disk",
            FaultSet::Clock => "clock",
            FaultSet::Rot => "rot",
            FaultSet::ExhaustedResources => "crowded",
            FaultSet::Store => "store",
            FaultSet::Mixed => "mixed",
            FaultSet::Unprivileged => "anywhere",
        }
    }

    /// Whether brokers need network namespaces of their own.
    pub(crate) fn needs_network_namespaces(self) -> bool {
        matches!(self, FaultSet::Partition | FaultSet::Mixed)
    }

    /// Whether brokers need file systems of their own.
    pub(crate) fn needs_file_systems(self) -> bool {
        matches!(
            self,
            FaultSet::PowerCut
                | FaultSet::FullDisk
                | FaultSet::ExhaustedResources
                | FaultSet::Mixed
        )
    }

    /// Whether the program needs fail points.
    pub(crate) fn needs_fail_points(self) -> bool {
        use FaultSet::{Clock, FailingDisk, Mixed, PowerCut, SlowDisk};
        matches!(self, PowerCut | SlowDisk | FailingDisk | Clock | Mixed)
    }

    /// Whether bits flip on a disk.
    pub(crate) fn has_bit_rot(self) -> bool {
        matches!(self, FaultSet::Rot | FaultSet::Mixed)
    }

    fn kinds(self) -> &'static [FaultKind] {
        match self {
            FaultSet::Kill => &[FaultKind::Kill],
            FaultSet::PowerCut => &[
                FaultKind::PowerCut,
                FaultKind::PowerCut,
                FaultKind::PowerCut,
                FaultKind::Kill,
            ],
            FaultSet::Pause => &[FaultKind::Pause],
            FaultSet::Partition => &[FaultKind::Cut],
            FaultSet::SlowDisk => &[FaultKind::SlowDisk],
            FaultSet::FullDisk => &[FaultKind::FullDisk],
            FaultSet::FailingDisk => &[FaultKind::FailingDisk],
            FaultSet::Clock => &[FaultKind::Clock],
            FaultSet::Rot => &[FaultKind::Rot, FaultKind::Kill],
            FaultSet::ExhaustedResources => &[
                FaultKind::Pause,
                FaultKind::FullDisk,
                FaultKind::Descriptors,
            ],
            FaultSet::Mixed => &[
                FaultKind::Kill,
                FaultKind::Pause,
                FaultKind::Cut,
                FaultKind::SlowDisk,
                FaultKind::FullDisk,
                FaultKind::FailingDisk,
                FaultKind::Clock,
                FaultKind::Rot,
                FaultKind::Descriptors,
            ],
            FaultSet::Store => &[
                FaultKind::Store,
                FaultKind::Store,
                FaultKind::Store,
                FaultKind::Kill,
                FaultKind::Pause,
            ],
            FaultSet::Unprivileged => &[FaultKind::Kill, FaultKind::Pause],
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FaultKind {
    Kill,
    PowerCut,
    Pause,
    Cut,
    SlowDisk,
    FullDisk,
    FailingDisk,
    Clock,
    Rot,
    Descriptors,
    Store,
}

/// An end of a network connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnectionEnd {
    Broker(usize),
    Clients,
}

/// A network partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NetworkCut {
    /// One broker is cut off from the others, and optionally from clients.
    Full { alone: usize, with_clients: bool },
    /// Packets in one direction between two brokers are lost.
    OneWay { from: usize, to: usize },
    /// Packets from one broker to the others are lost.
    Mute { broker: usize },
    /// Two brokers are cut off from each other, but both reach the third.
    Bridge { middle: usize },
    /// Packets from clients to a broker are lost; with `answers_only`, those in the other
    /// direction.
    FromClients { broker: usize, answers_only: bool },
}

impl NetworkCut {
    /// The sender and the receiver of the packets that are lost.
    pub(crate) fn links(self) -> Vec<(ConnectionEnd, ConnectionEnd)> {
        let broker = ConnectionEnd::Broker;
        let others = |one: usize| (0..BROKERS).filter(move |other| *other != one);
        match self {
            NetworkCut::Full {
                alone,
                with_clients,
            } => {
                let both = |other| {
                    [
                        (broker(other), broker(alone)),
                        (broker(alone), broker(other)),
                    ]
                };
                let mut links: Vec<_> = others(alone).flat_map(both).collect();
                if !with_clients {
                    links.push((ConnectionEnd::Clients, broker(alone)));
                }
                links
            }
            NetworkCut::OneWay { from, to } => vec![(broker(from), broker(to))],
            NetworkCut::Mute { broker: mute } => {
                let to = others(mute).map(|other| (broker(mute), broker(other)));
                to.collect()
            }
            NetworkCut::Bridge { middle } => {
                let ends: Vec<usize> = others(middle).collect();
                let (one, other) = (broker(ends[0]), broker(ends[1]));
                vec![(one, other), (other, one)]
            }
            NetworkCut::FromClients {
                broker: from,
                answers_only: true,
            } => vec![(broker(from), ConnectionEnd::Clients)],
            NetworkCut::FromClients { broker: to, .. } => {
                vec![(ConnectionEnd::Clients, broker(to))]
            }
        }
    }

    fn draw(random: &mut Random) -> NetworkCut {
        let one = random_broker(random);
        let next = (one + 1 + usize::from(random.chance(1, 2))) % BROKERS;
        match random.below(8) {
            0..=2 => NetworkCut::Full {
                alone: one,
                with_clients: random.chance(1, 2),
            },
            3..=4 => NetworkCut::OneWay {
                from: one,
                to: next,
            },
            5 => NetworkCut::Mute { broker: one },
            6 => NetworkCut::Bridge { middle: one },
            _ => NetworkCut::FromClients {
                broker: one,
                answers_only: random.chance(1, 2),
            },
        }
    }
}

/// A fault. Brokers are given by their index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ChaosFault {
    /// The brokers are killed with SIGKILL; `again_after_ms` is the time after which they are
    /// killed again during recovery.
    Kill {
        brokers: Vec<usize>,
        again_after_ms: Option<u64>,
    },
    /// The same, and each time their disks lose what was not synced. Just before, syncs take
    /// `sync_delay_ms` longer, so that there is more of that.
    PowerCut {
        brokers: Vec<usize>,
        again_after_ms: Option<u64>,
        sync_delay_ms: u64,
    },
    Pause {
        brokers: Vec<usize>,
    },
    Cut(NetworkCut),
    SlowDisk {
        brokers: Vec<usize>,
        sync_delay_ms: u64,
    },
    FullDisk {
        brokers: Vec<usize>,
        left_bytes: u64,
    },
    /// Syncs of a disk fail, or writes.
    FailingDisk {
        broker: usize,
        writes: bool,
    },
    Clock {
        brokers: Vec<usize>,
        by_ms: i64,
    },
    /// Bits flip on the disk of the one broker that has bit rot.
    Rot {
        bits: u32,
        seed: u64,
    },
    /// So many percent of the requests to the object store fail in this way.
    Store(StoreFault, u64),
    /// Connections use up all file descriptors but `left`.
    Descriptors {
        brokers: Vec<usize>,
        left: u64,
    },
}

impl ChaosFault {
    /// The name in the summary.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            ChaosFault::Kill { .. } => "kill",
            ChaosFault::PowerCut { .. } => "power-cut",
            ChaosFault::Pause { .. } => "pause",
            ChaosFault::Cut(NetworkCut::Full { .. }) => "cut-full",
            ChaosFault::Cut(NetworkCut::OneWay { .. } | NetworkCut::Mute { .. }) => "cut-one-way",
            ChaosFault::Cut(NetworkCut::Bridge { .. }) => "cut-bridge",
            ChaosFault::Cut(NetworkCut::FromClients { .. }) => "cut-clients",
            ChaosFault::SlowDisk { .. } => "slow-disk",
            ChaosFault::FullDisk { .. } => "full-disk",
            ChaosFault::FailingDisk { .. } => "failing-disk",
            ChaosFault::Clock { .. } => "clock",
            ChaosFault::Rot { .. } => "rot",
            ChaosFault::Descriptors { .. } => "descriptors",
            ChaosFault::Store(..) => "store",
        }
    }

    fn draw(kind: FaultKind, random: &mut Random) -> ChaosFault {
        match kind {
            FaultKind::Kill => ChaosFault::Kill {
                brokers: random_brokers(random),
                again_after_ms: random.chance(1, 3).then(|| random.below(RECOVER_MS_MAX)),
            },
            FaultKind::PowerCut => ChaosFault::PowerCut {
                // A broker that keeps running would hide what the others have lost.
                brokers: if random.chance(1, 2) {
                    (0..BROKERS).collect()
                } else {
                    random_brokers(random)
                },
                again_after_ms: random.chance(1, 3).then(|| random.below(RECOVER_MS_MAX)),
                sync_delay_ms: choose(&[0, 20, 200], random),
            },
            FaultKind::Pause => ChaosFault::Pause {
                brokers: random_brokers(random),
            },
            FaultKind::Cut => ChaosFault::Cut(NetworkCut::draw(random)),
            FaultKind::SlowDisk => ChaosFault::SlowDisk {
                brokers: random_brokers(random),
                sync_delay_ms: random_between(random, SYNC_DELAY_MS),
            },
            FaultKind::FullDisk => ChaosFault::FullDisk {
                brokers: random_brokers(random),
                left_bytes: if random.chance(1, 2) {
                    0
                } else {
                    random.below(LEFT_BYTES_MAX)
                },
            },
            FaultKind::FailingDisk => ChaosFault::FailingDisk {
                broker: random_broker(random),
                writes: random.chance(1, 3),
            },
            FaultKind::Rot => ChaosFault::Rot {
                bits: 1 + u32::try_from(random.below(BITS_MAX)).expect("it is a few"),
                seed: random.next_u64(),
            },
            FaultKind::Descriptors => ChaosFault::Descriptors {
                brokers: random_brokers(random),
                left: random.below(FILES_LEFT_MAX),
            },
            FaultKind::Store => ChaosFault::Store(
                choose(&StoreFault::ALL, random),
                choose(&[10, 30, 100], random),
            ),
            FaultKind::Clock => {
                let by_ms = i64::try_from(random_jump_ms(random)).expect("it is hours at most");
                ChaosFault::Clock {
                    brokers: random_brokers(random),
                    by_ms: if random.chance(1, 2) { by_ms } else { -by_ms },
                }
            }
        }
    }
}

impl fmt::Display for ChaosFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

/// Faults that are active at the same time, with their timing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FaultRound {
    /// The pause before the faults.
    pub(crate) pause_before: Duration,
    pub(crate) faults: Vec<ChaosFault>,
    pub(crate) duration: Duration,
    /// Whether the test waits until everything works again before the next round.
    pub(crate) waits_for_recovery: bool,
}

impl FaultRound {
    /// Draws the next round; a short one at the end of a run.
    pub(crate) fn draw(nemesis: FaultSet, is_brief: bool, random: &mut Random) -> FaultRound {
        let kinds = nemesis.kinds();
        let first = choose(kinds, random);
        let mut faults = vec![ChaosFault::draw(first, random)];
        if kinds.len() > 1 && random.chance(1, 3) {
            let second = choose(kinds, random);
            // A killed broker has no other fault, and only one disk at a time fails.
            if second != first {
                faults.push(ChaosFault::draw(second, random));
            }
        }
        let hold = match nemesis {
            _ if is_brief => SHORT_DURATION_MS,
            // It is the moment of the cut that counts.
            FaultSet::PowerCut => SHORT_DURATION_MS,
            FaultSet::ExhaustedResources => LONG_DURATION_MS,
            _ => DURATION_MS,
        };
        FaultRound {
            pause_before: Duration::from_millis(random.below(PAUSE_MS_MAX)),
            faults,
            duration: Duration::from_millis(random_between(random, hold)),
            waits_for_recovery: random.chance(2, 3),
        }
    }
}

fn choose<T: Copy>(kinds: &[T], random: &mut Random) -> T {
    let count = u64::try_from(kinds.len()).expect("there are few kinds");
    kinds[usize::try_from(random.below(count)).expect("there are few kinds")]
}

fn random_broker(random: &mut Random) -> usize {
    usize::try_from(random.below(BROKERS as u64)).expect("there are few brokers")
}

/// Usually one broker, sometimes two or all.
fn random_brokers(random: &mut Random) -> Vec<usize> {
    let one = random_broker(random);
    let count = match random.below(10) {
        0..=5 => 1,
        6..=7 => 2,
        _ => BROKERS,
    };
    (0..count).map(|step| (one + step) % BROKERS).collect()
}

/// Small jumps are as likely as large ones.
fn random_jump_ms(random: &mut Random) -> u64 {
    let (least, most) = JUMP_MS;
    let most = most >> random.below(12);
    random_between(random, (least, most.max(least + 1)))
}

fn random_between(random: &mut Random, (least, most): (u64, u64)) -> u64 {
    least + random.below(most - least)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_follow_from_the_seed() {
        let all = |seed| -> Vec<FaultRound> {
            let mut random = Random::new(seed);
            let draw = |_| FaultRound::draw(FaultSet::Mixed, false, &mut random);
            (0..50).map(draw).collect()
        };
        assert_eq!(all(1), all(1));
        assert_ne!(all(1), all(2));
    }

    #[test]
    fn at_most_one_disk_fails_and_durations_stay_within_their_bounds() {
        let mut random = Random::new(5);
        for _ in 0..2_000 {
            let storm = FaultRound::draw(FaultSet::Mixed, false, &mut random);
            let failing = |fault: &&ChaosFault| matches!(fault, ChaosFault::FailingDisk { .. });
            assert!(storm.faults.iter().filter(failing).count() <= 1);
            assert!((1_000..15_000).contains(&storm.duration.as_millis()));
        }
    }

    #[test]
    fn a_full_cut_leaves_the_others_connected() {
        let cut = NetworkCut::Full {
            alone: 1,
            with_clients: false,
        };
        let links = cut.links();
        assert_eq!(links.len(), 5);
        assert!(!links.contains(&(ConnectionEnd::Broker(0), ConnectionEnd::Broker(2))));
    }

    #[test]
    fn a_bridge_stays_connected_to_both_ends() {
        let links = NetworkCut::Bridge { middle: 1 }.links();
        let (first, last) = (ConnectionEnd::Broker(0), ConnectionEnd::Broker(2));
        assert_eq!(links, [(first, last), (last, first)]);
    }
}
