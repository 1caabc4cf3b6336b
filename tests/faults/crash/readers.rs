//! Kafka's own consumers, as members of one group, which read during the load
//! (`compat/java/GroupReaders.java`).

use std::path::PathBuf;
use std::time::Duration;

use ottla_tests::Tool;
use ottla_tests::process::ChildProcess;
use tempfile::TempDir;

/// The number of members.
const MEMBERS: &str = "3";
/// How long the members may take to read the rest.
const FINISH_MAX: Duration = Duration::from_secs(360);

/// The group, in a process of its own.
pub(crate) struct JavaGroupReaders {
    process: ChildProcess,
    directory: TempDir,
}

impl JavaGroupReaders {
    /// Starts the members, which read a topic from the beginning.
    pub(crate) fn start(bootstrap: &str, topic: &str, seed: u64) -> JavaGroupReaders {
        let directory = tempfile::tempdir().expect("a temporary folder can be made");
        let process = Tool::java("GroupReaders")
            .args([bootstrap, topic, MEMBERS, &seed.to_string()])
            .arg(ends_file(&directory))
            .spawn(&directory.path().join("log"))
            .expect("Java runs");
        JavaGroupReaders { process, directory }
    }

    /// Fails if the process has ended, which it must not before it gets the end offsets.
    pub(crate) fn expect_to_run(&mut self) {
        if let Some(status) = self.process.ended() {
            panic!("the group's members: {status}: {}", self.process.log());
        }
    }

    /// Waits until the members have read up to these offsets; the process then checks what they
    /// have read.
    pub(crate) fn finish(mut self, ends: &[i64]) {
        let ends: Vec<String> = ends.iter().map(i64::to_string).collect();
        // Replaces the file atomically, since the members check for it all the time.
        let draft = self.directory.path().join("draft");
        let moved = std::fs::write(&draft, ends.join(","))
            .and_then(|()| std::fs::rename(&draft, ends_file(&self.directory)));
        moved.expect("a temporary folder takes a file");
        let ended = self.process.wait(FINISH_MAX);
        let log = self.process.log();
        let is_good = ended.is_some_and(|status| status.success());
        assert!(is_good, "the group's members: {ended:?}: {log}");
        println!(
            "three members of a group: {}",
            log.lines().last().unwrap_or_default()
        );
    }
}

fn ends_file(directory: &TempDir) -> PathBuf {
    directory.path().join("ends")
}
