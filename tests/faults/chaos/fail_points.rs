//! Controls the fail points of a program that was built with them (`crates/platform`, feature
//! `faults`): a directory for each broker with a file that lists the active faults, one setting per
//! line.

use std::path::PathBuf;
use std::time::Duration;

use ottla_tests::wait;
use tempfile::TempDir;

use crate::faults::chaos::fault::BROKERS;

/// The environment variable that names the directory.
const VARIABLE: &str = "OTTLA_FAULTS";
/// The file that the program reads.
const CONTROL: &str = "control";
/// The file in which the program confirms what it has read.
const CONFIRMATION: &str = "seen";
/// The time within which the program reads a change.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(10);

pub(crate) struct FailPoints {
    directory: TempDir,
    /// By broker: the names and values of the settings.
    settings: Vec<Vec<(&'static str, String)>>,
}

impl FailPoints {
    pub(crate) fn create() -> Result<FailPoints, String> {
        let directory = tempfile::tempdir();
        let directory = directory.map_err(|error| format!("no temporary folder: {error}"))?;
        let fail_points = FailPoints {
            directory,
            settings: vec![Vec::new(); BROKERS],
        };
        for broker in 0..BROKERS {
            let made = std::fs::create_dir(fail_points.of(broker));
            made.map_err(|error| format!("no folder for broker {broker}: {error}"))?;
            fail_points.write(broker)?;
        }
        Ok(fail_points)
    }

    pub(crate) fn environment(&self, broker: usize) -> (String, String) {
        let directory = self.of(broker).display().to_string();
        (VARIABLE.to_owned(), directory)
    }

    /// Sets a fault of a broker.
    pub(crate) fn set(
        &mut self,
        broker: usize,
        name: &'static str,
        value: impl ToString,
    ) -> Result<(), String> {
        self.settings[broker].push((name, value.to_string()));
        self.write(broker)
    }

    pub(crate) fn clear(&mut self) -> Result<(), String> {
        self.settings.iter_mut().for_each(Vec::clear);
        (0..BROKERS).try_for_each(|broker| self.write(broker))
    }

    /// Fails if a running broker does not read its file: the program was built without fail points.
    pub(crate) fn require_support(&self) -> Result<(), String> {
        for broker in 0..BROKERS {
            let confirmation = self.of(broker).join(CONFIRMATION);
            wait::poll(CONFIRMED_WITHIN, || confirmation.exists().then_some(())).ok_or(
                "the program has no fail points: OTTLA_BIN must be built with --features \
                 faults, as `cargo xtask prove chaos` does",
            )?;
        }
        Ok(())
    }

    /// Replaces the file atomically, since the program reads it all the time.
    fn write(&self, broker: usize) -> Result<(), String> {
        let settings = self.settings[broker].iter();
        let text: String = settings
            .map(|(name, value)| format!("{name}={value}\n"))
            .collect();
        let directory = self.of(broker);
        let temporary = directory.join("draft");
        std::fs::write(&temporary, text)
            .and_then(|()| std::fs::rename(&temporary, directory.join(CONTROL)))
            .map_err(|error| format!("cannot write {}: {error}", temporary.display()))
    }

    fn of(&self, broker: usize) -> PathBuf {
        self.directory.path().join(broker.to_string())
    }
}
