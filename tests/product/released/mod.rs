//! Checks that everything that a release offered still exists: APIs with their versions, commands
//! and flags, settings with their defaults, environment variables, HTTP routes, metrics, and the
//! fields of `--json` and of HTTP responses.
//!
//! `data/` has a file for each release, named after its version or commit, with a line for each feature
//! of its program; `OTTLA_RECORD` writes one (see CONTRIBUTING.md). Renamed features remain as aliases,
//! which the test finds by trying the old name.

mod aliases;
mod features;
mod jobs;
mod operations;
mod routes;
mod services;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use features::{FeatureKind, ReleasedFeature};
use libtest_mimic::{Completion, Failed};
use ottla_tests::{Suite, folders};

/// Features that differ today, with the reason why that breaks nothing.
const CORRECTED: [(&str, &str); 1] = [(
    "setting\tdefault.replication.factor\t1",
    "the effective value is shown, which follows from the number of brokers",
)];

type Features = BTreeSet<ReleasedFeature>;

pub(crate) fn suite() -> Suite {
    // All cases need the features of the present program, which the first one collects.
    let mut suite = Suite::new(&[]).at_once(1);
    if let Some(file) = std::env::var_os("OTTLA_RECORD") {
        suite.standalone("the_features_are_recorded", move || {
            record(Path::new(&file))
        });
        return suite;
    }
    let today = Arc::new(OnceLock::new());
    for (commit, offers) in releases() {
        let mut kinds: BTreeMap<FeatureKind, Vec<ReleasedFeature>> = BTreeMap::new();
        for offer in offers {
            kinds.entry(offer.kind).or_default().push(offer);
        }
        for (kind, offers) in kinds {
            let today = Arc::clone(&today);
            let name = format!("each_{}_of_{commit}_is_there", kind.name());
            suite.with_outcome(&[], &name, move || {
                compare(&offers, today.get_or_init(features::all))
            });
        }
    }
    suite
}

fn record(file: &Path) {
    let lines: Vec<String> = features::all().iter().map(ReleasedFeature::line).collect();
    std::fs::write(file, lines.join("\n") + "\n").expect("the file can be written");
    eprintln!("{} lines in {}", lines.len(), file.display());
}

fn releases() -> Vec<(String, Features)> {
    let directory = folders::workspace().join("tests/product/released/data");
    let entries = std::fs::read_dir(&directory).expect("the folder is part of the project");
    let files = entries.map(|entry| entry.expect("it can be read").path());
    let read = |file: PathBuf| {
        let text = std::fs::read_to_string(&file).expect("it can be read");
        let commit = file.file_stem().expect("it has a name").to_string_lossy();
        let offers = text.lines().map(|line| {
            ReleasedFeature::parse(line).unwrap_or_else(|| panic!("{}: {line:?}", file.display()))
        });
        (commit.into_owned(), offers.collect())
    };
    files.map(read).collect()
}

fn compare(offers: &[ReleasedFeature], today: &Features) -> Result<Completion, Failed> {
    let is_corrected =
        |offer: &&ReleasedFeature| CORRECTED.iter().any(|(line, _)| *line == offer.line());
    let missing = offers.iter().filter(|offer| !is_corrected(offer));
    let missing =
        missing.filter(|offer| !today.contains(offer) && !aliases::still_works(offer, today));
    let missing: Vec<String> = missing.map(ReleasedFeature::line).collect();
    if missing.is_empty() {
        Ok(Completion::Completed)
    } else {
        Err(format!("missing or different today:\n{}", missing.join("\n")).into())
    }
}
