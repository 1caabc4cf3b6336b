//! The command line of the benchmark.

use std::path::PathBuf;

use clap::Parser;

use crate::contender::Contender;
use crate::peer::PeerBroker;
use crate::scenario::VersusScenario;

/// Ottla side by side with Apache Kafka, in the same run: throughput, latency, CPU and memory of
/// the brokers.
#[derive(Clone, Debug, Parser)]
pub(crate) struct VersusOptions {
    /// The scenarios; by default all except `idle-replicas`
    #[arg(value_enum)]
    pub(crate) scenarios: Vec<VersusScenario>,
    /// The contenders
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = Contender::USUAL)]
    pub(crate) contenders: Vec<Contender>,
    /// Also measure this Kafka-compatible broker, which runs on this machine, in the scenarios that need no
    /// settings, files or restarts. The topics `warm-up` and `measured` are created and deleted there
    #[arg(long, value_name = "HOST:PORT", requires = "peer_pid")]
    peer: Option<String>,
    /// The process id of that broker, for its CPU time and memory
    #[arg(long, value_name = "PID", requires = "peer")]
    peer_pid: Option<u32>,
    /// Also measure this other `ottla` program, with the settings of each contender that is Ottla
    #[arg(long, value_name = "PROGRAM")]
    pub(crate) before: Option<PathBuf>,
    /// The jar of org.apache.kafka:kafka-storage:4.4.0:test-fixtures; without it, Kafka takes no part in `tiering`
    #[arg(long, value_name = "JAR")]
    pub(crate) kafka_store_plugin: Option<PathBuf>,
    /// How often each contender is measured
    #[arg(long, default_value_t = 3)]
    pub(crate) rounds: u32,
    /// The folder for the brokers' data; the system's temporary folder by default
    #[arg(long)]
    pub(crate) folder: Option<PathBuf>,
    /// The folder for the object store of `tiering`, best on another device; the system's temporary folder by default
    #[arg(long)]
    pub(crate) store_folder: Option<PathBuf>,
    /// Also write all figures as JSON to this file
    #[arg(long)]
    pub(crate) json: Option<PathBuf>,
    /// Instead, compare with this other `ottla` program: both run at the same time and take turns.
    /// Kafka takes no part, and an odd number of rounds is raised by one
    #[arg(long, value_name = "PROGRAM", conflicts_with_all = ["scenarios", "json", "peer", "before"])]
    pub(crate) baseline: Option<PathBuf>,
}

impl VersusOptions {
    pub(crate) fn peer(&self) -> Option<PeerBroker> {
        Some(PeerBroker {
            address: self.peer.clone()?,
            process_id: self.peer_pid?,
        })
    }

    /// The chosen contenders, and those that other options add.
    pub(crate) fn all_contenders(&self) -> Vec<Contender> {
        let mut all = Vec::new();
        for &contender in &self.contenders {
            all.extend(contender.before().filter(|_| self.before.is_some()));
            all.push(contender);
        }
        all.extend(self.peer().map(|_| Contender::Peer));
        all
    }
}
