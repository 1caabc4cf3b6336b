//! The normalized output of the tools with Apache Kafka.
//!
//! It is the same in every run, and asking for it starts a broker and 160 more JVMs. So it is
//! recorded in `kafka.json`, with a checksum of all that it depends on. If the checksum differs,
//! a real Kafka is asked, and the last case of the suite fails until the file is written again.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Mutex;

use ottla_tests::compat::Toolchain;
use ottla_tests::{BrokerKind, folders};
use serde::{Deserialize, Serialize};

use super::compare::TOOL_MAX;
use super::normalized::{self, NormalizedOutput};
use super::prepared_broker::PreparedBroker;
use super::runs::ToolRun;

const FILE: &str = "tests/compat/tool_runs/kafka.json";
/// The variable that `cargo xtask docs --tools` sets.
const WRITE_VARIABLE: &str = "TOOL_RUNS_BLESS";
/// The sources that decide what Kafka's output is.
const SOURCES: [&str; 3] = [
    include_str!("runs.rs"),
    include_str!("prepared_broker.rs"),
    include_str!("normalized.rs"),
];

#[derive(Deserialize, Serialize)]
struct Recording {
    checksum: u32,
    /// By the name of the run, the output of each of its command lines.
    runs: BTreeMap<String, Vec<NormalizedOutput>>,
}

pub(super) struct KafkaOutput {
    recording: Mutex<Recording>,
    /// The broker that fills the recording, if the file was not used.
    kafka: Option<PreparedBroker>,
}

impl KafkaOutput {
    /// Reads the recording, or starts Kafka.
    pub(super) fn open() -> Result<KafkaOutput, String> {
        let version = crc32c::crc32c(Toolchain::find()?.server_version().as_bytes());
        let add = |sum, source: &&str| crc32c::crc32c_append(sum, source.as_bytes());
        let checksum = SOURCES.iter().fold(version, add);
        let recorded = std::fs::read(path()).ok();
        let recorded = recorded.and_then(|json| serde_json::from_slice::<Recording>(&json).ok());
        let (recording, kafka) = match recorded {
            Some(recording) if recording.checksum == checksum && !is_writing() => (recording, None),
            _ => {
                let runs = BTreeMap::new();
                let kafka = PreparedBroker::start(BrokerKind::Kafka)?;
                (Recording { checksum, runs }, Some(kafka))
            }
        };
        let recording = Mutex::new(recording);
        Ok(KafkaOutput { recording, kafka })
    }

    /// The output of each command line of a run.
    pub(super) fn of(&self, run: &ToolRun) -> Result<Vec<NormalizedOutput>, String> {
        let recording = || self.recording.lock().expect("one run at a time");
        let Some(kafka) = &self.kafka else {
            let recorded = recording().runs.get(run.name).cloned();
            return recorded.ok_or_else(|| format!("{FILE} does not have this run"));
        };
        kafka.check_responds()?;
        let output_of = |line: &&str| {
            normalized::normalize(&kafka.run(line, run.stdin, TOOL_MAX), kafka, run.view)
        };
        let outputs: Vec<_> = run.lines.iter().map(output_of).collect();
        kafka.check_responds()?;
        let earlier = recording()
            .runs
            .insert(run.name.to_owned(), outputs.clone());
        assert!(earlier.is_none(), "two runs have the name {}", run.name);
        Ok(outputs)
    }

    /// After a complete run: writes the file if that was requested, or fails if it is out of date.
    pub(super) fn check_or_write(&self) -> Result<(), String> {
        if self.kafka.is_none() {
            return Ok(());
        }
        if !is_writing() {
            return Err(format!(
                "{FILE} is out of date: run `cargo xtask docs --tools`"
            ));
        }
        let recording = self.recording.lock().expect("one run at a time");
        let json = serde_json::to_string_pretty(&*recording).map_err(|error| error.to_string())?;
        std::fs::write(path(), json + "\n").map_err(|error| format!("cannot write {FILE}: {error}"))
    }
}

fn is_writing() -> bool {
    std::env::var_os(WRITE_VARIABLE).is_some()
}

fn path() -> PathBuf {
    folders::workspace().join(FILE)
}
