//! The names of the scenarios, and the brokers that each one needs. The measurements are in [`crate::scenarios`].

use std::time::Duration;

use clap::ValueEnum;

/// A scenario. The order is that of the table; the comments are the titles there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum VersusScenario {
    /// From the start of the program to the first answer, and what it uses before anybody asks for anything
    Start,
    /// 1 KiB records in batches of 64 KiB to six partitions, and all of them read again
    Bulk,
    /// Kafka's ProducerPerformance with its defaults: 1 KiB records to one partition
    #[value(name = "default-1")]
    Default1,
    /// The same to 12 partitions
    #[value(name = "default-12")]
    Default12,
    /// A cloud volume: batches of 16 KiB to one partition, five requests under way
    #[value(name = "volume-1")]
    Volume1,
    /// A cloud volume: a default producer at full speed to 12 partitions
    #[value(name = "volume-12")]
    Volume12,
    /// The same to 100 partitions
    #[value(name = "volume-100")]
    Volume100,
    /// The same with batches of 64 KiB to six partitions
    VolumeBulk,
    /// A cloud volume: 5,000 records of 1 KiB a second, with keys, to 100 partitions
    VolumeKeyed,
    /// A cloud volume: 39 MiB/s to one partition, across the end of a segment
    VolumeRoll,
    /// Syncs of 4 ms: 2,000 records of 1 KiB a second from a producer that does not linger
    SlowPaced,
    /// Syncs of 4 ms: commits of offsets and of transactions, one at a time
    SlowCommits,
    /// 100 B records in batches of 64 KiB to six partitions, and all of them read again
    Tiny,
    /// 1 KiB records of text in batches packed with lz4
    Lz4,
    /// 1 KiB records of text in batches packed with zstd
    Zstd,
    /// 1 KiB records of Avro with 80 fields, which Ottla validates in three ways and Kafka not at all
    Validation,
    /// The same as bulk, over TLS
    Tls,
    /// 2,000 connections one after the other, each with a full TLS handshake
    Handshakes,
    /// One record a request, five requests under way
    Single,
    /// One record a request, 5,000 a second, whether the broker is fast or not
    Paced,
    /// 5,000 requests a second, each with one record of 1 KiB, to one partition
    #[value(name = "paced-1")]
    Paced1,
    /// The same to 100 partitions
    #[value(name = "paced-100")]
    Paced100,
    /// The same to 1,000 partitions
    #[value(name = "paced-1000")]
    Paced1000,
    /// Batches of one record of 100 B at full speed to one partition, and a consumer group that reads them
    #[value(name = "small-1")]
    Small1,
    /// The same with 100 partitions
    #[value(name = "small-100")]
    Small100,
    /// The same with 1,000 partitions
    #[value(name = "small-1000")]
    Small1000,
    /// 1,000 records a second, from when each was to be sent to when a consumer has it
    EndToEnd,
    /// 100 records a second to one of 100 partitions, on all of which 20 consumers wait
    FanOut,
    /// 16 producers with one record a request, each with a partition and a consumer of its own
    Parallel,
    /// Four producers that commit every 100 records of 1 KiB; latencies are those of commits
    Transactions,
    /// The same, each producer 40 times a second
    TransactionsPaced,
    /// 1,000 topics of one partition
    Topics,
    /// 1,000 connections that ask for nothing, and 10,000
    Connections,
    /// A group of the consumer protocol with 1,000 members and 10,000 partitions: 5,000 heartbeats a second, and joins
    Group,
    /// A share group whose 16 workers accept records of 1 KiB from six partitions; and one with 1,000 partitions
    Queue,
    /// 1 KiB records that the page cache holds, read after a restart of the broker
    OldReads,
    /// A paced producer, alone and while a consumer reads what no memory holds
    ColdReads,
    /// 2 GiB are copied to a directory as the object store, alone and beside a paced producer, and read from there
    Tiering,
    /// 500 segments of 1 MiB, of which all but the last 8 MiB may be deleted
    Rolls,
    /// 1 GiB of 1 KiB records with 100,000 keys, compacted
    Cleaning,
    /// Three brokers, each with a replica of everything: 1 KiB records in batches of 64 KiB
    ClusterBulk,
    /// Three brokers: Kafka's ProducerPerformance with its defaults to one partition
    #[value(name = "cluster-default-1")]
    ClusterDefault1,
    /// The same to 12 partitions
    #[value(name = "cluster-default-12")]
    ClusterDefault12,
    /// Three brokers with a cloud volume each, and syncs of 4 ms: batches of 16 KiB to one partition
    #[value(name = "cluster-volume-1")]
    ClusterVolume1,
    /// Three brokers with a cloud volume each: a default producer at full speed to 12 partitions
    #[value(name = "cluster-volume-12")]
    ClusterVolume12,
    /// Three brokers: 1 KiB records at several rates to 16 partitions, from Kafka's Java producer to a consumer group
    Rates,
    /// Three brokers: one record a request, 3,000 a second
    ClusterPaced,
    /// Three brokers: 1,000 records a second from producer to consumer
    ClusterEndToEnd,
    /// Three brokers: 100 B records to 1,000 partitions
    ClusterPartitions,
    /// Three brokers: 2,000 records of 1 KiB a second, with keys, to 100 partitions
    #[value(name = "keyed-100")]
    Keyed100,
    /// The same to 1,000 partitions
    #[value(name = "keyed-1000")]
    Keyed1000,
    /// The same to 100 partitions, from Kafka's Java producer to a consumer group
    KeyedJava,
    /// The same as keyed-100 while one broker is down
    KeyedDown,
    /// Three brokers: each request has a batch of 100 B for every one of 1,000 partitions that its broker leads
    #[value(name = "full-1000")]
    Full1000,
    /// Three brokers: the leader is killed, or stopped by SIGSTOP
    ClusterDeaths,
    /// Three brokers with 1,000 partitions: one is killed, and starts again
    #[value(name = "failover-1000")]
    Failover1000,
    /// The same with 5,000 partitions
    #[value(name = "failover-5000")]
    Failover5000,
    /// The same with 20,000 partitions, without Kafka, which would need more open files than a process may have
    #[value(name = "failover-20000")]
    Failover20000,
    /// Three brokers with 2,000 partitions, after 20 idle minutes; it runs only if it is named
    IdleReplicas,
}

impl VersusScenario {
    /// The name on the command line.
    pub(crate) fn name(self) -> String {
        let value = self.to_possible_value().expect("none is hidden");
        value.get_name().to_owned()
    }

    /// The title in the table.
    pub(crate) fn title(self) -> String {
        let value = self.to_possible_value().expect("none is hidden");
        let help = value.get_help().map(ToString::to_string);
        format!("{}: {}", self.name(), help.unwrap_or_default())
    }

    /// The number of brokers.
    pub(crate) fn brokers(self) -> usize {
        match self {
            VersusScenario::ClusterBulk
            | VersusScenario::ClusterDefault1
            | VersusScenario::ClusterDefault12
            | VersusScenario::ClusterVolume1
            | VersusScenario::ClusterVolume12
            | VersusScenario::Rates
            | VersusScenario::ClusterPaced
            | VersusScenario::ClusterEndToEnd
            | VersusScenario::ClusterPartitions
            | VersusScenario::Keyed100
            | VersusScenario::Keyed1000
            | VersusScenario::KeyedJava
            | VersusScenario::KeyedDown
            | VersusScenario::Full1000
            | VersusScenario::ClusterDeaths
            | VersusScenario::Failover1000
            | VersusScenario::Failover5000
            | VersusScenario::Failover20000
            | VersusScenario::IdleReplicas => 3,
            _ => 1,
        }
    }

    /// Whether each broker needs a process of its own, because the scenario stops one or measures its memory.
    pub(crate) fn needs_processes(self) -> bool {
        matches!(
            self,
            Self::KeyedDown
                | Self::ClusterDeaths
                | Self::Failover1000
                | Self::Failover5000
                | Self::Failover20000
                | Self::IdleReplicas
        )
    }

    /// If each broker has a [cloud volume](ottla_benches::volume): how much longer its syncs take.
    pub(crate) fn sync_delay(self) -> Option<Duration> {
        match self {
            Self::Volume1
            | Self::Volume12
            | Self::Volume100
            | Self::VolumeBulk
            | Self::VolumeKeyed
            | Self::VolumeRoll
            | Self::ClusterVolume12 => Some(Duration::from_millis(1)),
            Self::SlowPaced | Self::SlowCommits | Self::ClusterVolume1 => {
                Some(Duration::from_millis(4))
            }
            _ => None,
        }
    }

    /// The security protocol that clients use, if not PLAINTEXT.
    pub(crate) fn protocol(self) -> Option<&'static str> {
        matches!(self, VersusScenario::Tls | VersusScenario::Handshakes).then_some("SSL")
    }

    /// Whether it needs only the address and the process id of one broker.
    pub(crate) fn suits_peer(self) -> bool {
        matches!(
            self,
            Self::Bulk
                | Self::Default1
                | Self::Default12
                | Self::Tiny
                | Self::Lz4
                | Self::Zstd
                | Self::Single
                | Self::Paced
                | Self::Paced1
                | Self::Paced100
                | Self::Paced1000
                | Self::EndToEnd
                | Self::FanOut
                | Self::Parallel
                | Self::Transactions
                | Self::TransactionsPaced
                | Self::Rolls
        )
    }

    /// Additional settings for the brokers of all contenders.
    pub(crate) fn settings(self) -> &'static [(&'static str, &'static str)] {
        match self {
            // The log cleaner then starts at once.
            VersusScenario::Cleaning => &[("log.cleaner.backoff.ms", "100")],
            _ => &[],
        }
    }
}
