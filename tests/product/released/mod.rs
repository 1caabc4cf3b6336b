//! Checks that everything that a release offered still exists: APIs with their versions, commands
//! and flags, settings with their defaults, environment variables, HTTP routes, metrics, and the
//! fields of `--json` and of HTTP responses.
//!
//! `data/` has a file for the latest release, with a line for each feature of its program; `OTTLA_RECORD`
//! writes one (see CONTRIBUTING.md). A feature may change or go if CHANGELOG.md names it, in backquotes.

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
    let changelog = std::fs::read_to_string(folders::workspace().join("CHANGELOG.md"))?;
    let missing = offers.iter().filter(|offer| !has_step(&changelog, offer));
    let missing =
        missing.filter(|offer| !today.contains(offer) && !aliases::still_works(offer, today));
    let missing: Vec<String> = missing.map(ReleasedFeature::line).collect();
    if missing.is_empty() {
        Ok(Completion::Completed)
    } else {
        let missing = missing.join("\n");
        Err(format!("missing or different today, and not in CHANGELOG.md:\n{missing}").into())
    }
}

/// Whether the changelog's section on what was removed or changed names the feature.
fn has_step(changelog: &str, offer: &ReleasedFeature) -> bool {
    let name = match offer.kind {
        FeatureKind::Flag | FeatureKind::Field => {
            offer.detail.split(' ').next().unwrap_or_default()
        }
        _ => &offer.name,
    };
    let section = changelog.split("### Removed and changed names").nth(1);
    let section = section.and_then(|it| it.split("\n#").next());
    let is_of_command = matches!(offer.kind, FeatureKind::Command | FeatureKind::Flag);
    let removed_command = format!("| `ottla {}` |", offer.name);
    section.is_some_and(|it| {
        it.contains(&format!("`{name}`")) || is_of_command && it.contains(&removed_command)
    })
}
