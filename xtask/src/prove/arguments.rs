//! The long tests and their options.

use clap::{Args, Subcommand};

use crate::releases::{LATEST_RELEASE, RELEASES};

pub(crate) const FUZZ_TARGETS: [&str; 16] = [
    "frame_and_header",
    "request_body",
    "record_batch",
    "decompression",
    "greeting",
    "jaas",
    "key_stores",
    "certificates",
    "kerberos",
    "http_inputs",
    "schemas",
    "peer_messages",
    "internal_records",
    "stored_files",
    "settings",
    "jobs",
];

/// The faults that the chaos test can inject.
const NEMESES: [&str; 12] = [
    "kill",
    "power-cut",
    "pause",
    "partition",
    "slow-disk",
    "full-disk",
    "failing-disk",
    "clock",
    "rot",
    "crowded",
    "store",
    "mixed",
];

#[derive(Args)]
pub(crate) struct ProveArgs {
    #[command(subcommand)]
    pub(super) test: LongTest,
}

#[derive(Subcommand)]
pub(super) enum LongTest {
    /// Kill a broker with kill -9 at random points during produce; no acknowledged record may be
    /// lost or duplicated, no offset missing
    Crash {
        /// How often the broker is killed
        #[arg(long, default_value_t = 50)]
        rounds: u32,
        /// Seed of the kill times and payloads; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Kill each of three brokers with kill -9 in turn, then restart them one by one, under load
    /// and with a group of Java consumers: no acknowledged record may be lost or duplicated, no
    /// offset missing, no committed offset lost
    Cluster {
        /// How often a broker is stopped, each way
        #[arg(long, default_value_t = 50)]
        rounds: u32,
        /// Seed of the times and payloads; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Inject faults into three brokers while clients write and read, and check what the clients
    /// observed; some faults need root, and the program is built with fail points
    Chaos {
        /// How long faults are injected
        #[arg(long, default_value_t = 10)]
        minutes: u64,
        /// The faults to inject
        #[arg(long, default_value = "mixed", value_parser = NEMESES)]
        nemesis: String,
        /// Seed of the faults; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Check that new clients of librdkafka work while a broker or a link stays broken; needs root
    Lasting {
        /// `each`: every kind of fault once, with the times; `random`: random faults and moves under load; `upgrade`: a
        /// rolling upgrade from the latest release with a cut link
        #[arg(value_parser = ["each", "random", "upgrade"])]
        case: String,
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(3..=9))]
        brokers: u8,
        /// How long random faults are injected
        #[arg(long, default_value_t = 10)]
        minutes: u64,
        /// Seed of the faults; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Upgrade three brokers under load, switch on all features, inject faults, and end with a backup and a restore:
    /// every order has to pass each feature exactly once
    Everything {
        /// How long the load runs with all features
        #[arg(long, default_value_t = 10)]
        minutes: u64,
        /// Seed of the faults; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
        /// Inject no faults, and report memory, open files and latencies at the start and at the end
        #[arg(long)]
        steady: bool,
        /// Give each broker a disk of 1 GiB that writes 125 MiB/s, and a memory limit of 512 MiB; this needs root and cgroup v1
        #[arg(long)]
        confined: bool,
    },
    /// Take every kind of state through random sequences of crashes, restores, failovers and other operations
    Lifecycle {
        /// How many sequences are run
        #[arg(long, default_value_t = 5)]
        sequences: u64,
        /// Seed of the first sequence; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Build an earlier release, and upgrade three of its brokers one by one under load: no acknowledged record may be lost
    Upgrade {
        /// The commit of the release
        #[arg(long, default_value = LATEST_RELEASE, value_parser = RELEASES)]
        from: String,
        /// Return to the release afterward, with a clean shutdown of each broker
        #[arg(long)]
        roll_back: bool,
    },
    /// Build the optimized, static program that a release contains, and run the end-to-end tests and all suites against it
    Shipped {
        /// Run only the cases whose names contain this text
        filter: Option<String>,
    },
    /// Send the same requests to Ottla and to Apache Kafka, run Kafka's tools against both, and compare the results
    Differential,
    /// Check the dependencies for security advisories in the RustSec database, with cargo-deny
    Advisories,
    /// Run a case of a Python project in tests/long; without a case, `capture` and `readers` list theirs
    Script {
        #[arg(value_parser = ["capture", "clouds", "readers"])]
        project: String,
        case: Option<String>,
    },
    /// Fill a topic with Kafka's producer-perf-test and count it back with the Java consumer
    BulkJava(BulkArgs),
    /// Fill a topic with Ottla's client and seeded payloads; a Java consumer must compute the same
    /// checksums
    BulkClient(BulkArgs),
    /// Let a hundred Java consumers of one group join, leave and be killed at random
    Churn {
        /// How long members join and leave
        #[arg(long, default_value_t = 10)]
        minutes: u64,
        /// Seed of who leaves when, and how; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Kill, pause, add and remove members of groups that read and commit, with a group for each
    /// client and protocol: no partition may be owned twice or unowned for too long, no committed
    /// offset lost
    Members {
        /// How long members are disturbed
        #[arg(long, default_value_t = 10)]
        minutes: u64,
        /// Seed of the faults; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
        /// Only these, side by side: java-eager, java-cooperative, java-consumer, franz-go,
        /// librdkafka, streams-classic, streams
        kinds: Vec<String>,
    },
    /// Restart Java consumers one by one from the classic protocol to the consumer protocol and
    /// back, under load: records have to be read in each second, and none skipped
    Migration {
        /// How long the change is repeated
        #[arg(long, default_value_t = 3)]
        minutes: u64,
    },
    /// Count words with Kafka Streams, exactly once and with the streams protocol, while instances
    /// and brokers are killed: the counts have to equal the input
    WordCount {
        /// How long input is written
        #[arg(long, default_value_t = 5)]
        minutes: u32,
    },
    /// Let fifty Java workers of a share group misbehave, kill and pause them, and kill brokers: each
    /// record has to be accepted or a dead letter, and none may come back after its acceptance
    Queue {
        /// How long the faults go on
        #[arg(long, default_value_t = 10)]
        minutes: u64,
        /// Seed of the faults; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Kill a redrive of dead letters half way and run it again: each record has to be written once
    Redrive {
        /// How many dead letters there are
        #[arg(long, default_value_t = 100_000)]
        letters: u32,
    },
    /// Roll and delete the segments of a busy partition while consumers and followers read it; no
    /// resources may leak
    Rolls {
        /// How many segments are rolled
        #[arg(long, default_value_t = 500)]
        rolls: u32,
    },
    /// Start a temporary Kubernetes node, and upgrade, evict and scale the pods of the Helm chart under load; this needs
    /// root and micromamba
    Kubernetes,
    /// Take the state machine of groups through random steps, with changes of leadership; replaying
    /// the log must result in the same state each time
    Groups {
        /// The number of steps
        #[arg(long, default_value_t = 1_000_000)]
        steps: u64,
        /// Seed of the first run; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Run the fuzz targets one after the other (needs cargo-fuzz)
    Fuzz {
        /// How long each target runs
        #[arg(long, default_value_t = 10)]
        minutes: u64,
        /// Only these targets
        #[arg(value_parser = FUZZ_TARGETS)]
        targets: Vec<String>,
    },
}

#[derive(Args)]
pub(super) struct BulkArgs {
    /// How much to produce, in GiB
    #[arg(long, default_value_t = 10.0)]
    pub(super) gib: f64,
    /// More options of the program; see `-- --help`
    #[arg(last = true)]
    pub(super) more: Vec<String>,
}
