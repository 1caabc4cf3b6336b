//! Checks whether a feature that is not listed under its old name still works with it.

use std::collections::BTreeSet;

use ottla_platform::cgroup;

use crate::product::released::features::{FeatureKind, ReleasedFeature, ottla};

/// Settings whose defaults are lower under a memory limit of any size, as in a container.
const LOWERED_BY_A_MEMORY_LIMIT: [&str; 4] = [
    "ottla.cleaner.batch.bytes.max",
    "ottla.offsets.memory.bytes",
    "ottla.producers.memory.bytes",
    "ottla.replicas.max",
];

/// Whether the feature works as before.
pub(crate) fn still_works(offer: &ReleasedFeature, today: &BTreeSet<ReleasedFeature>) -> bool {
    match offer.kind {
        FeatureKind::Api => {
            let same = today
                .iter()
                .find(|it| it.kind == FeatureKind::Api && it.name == offer.name);
            same.is_some_and(|now| includes(&now.detail, &offer.detail))
        }
        FeatureKind::Command => {
            let words: Vec<&str> = offer.name.split(' ').collect();
            ottla(&words).arg("--help").run().code == Some(0)
        }
        FeatureKind::Flag => {
            let words = offer.name.split(' ').filter(|word| !word.is_empty());
            let words: Vec<&str> = words.collect();
            // Nothing is executed: a flag that takes a value lacks it, and others are followed by
            // `--help`.
            let finished = ottla(&words).args([&offer.detail, "--help"]).run();
            !finished.stderr.contains("unexpected argument")
        }
        FeatureKind::Setting => {
            let set = format!("{}={}", offer.name, offer.detail);
            let finished = ottla(&["serve", "--print-config", "--set", &set]).run();
            let is_known = !finished.stderr.contains(&offer.name);
            finished.code == Some(0) && is_known && !has_other_default(offer, today)
        }
        FeatureKind::Config
        | FeatureKind::Variable
        | FeatureKind::Page
        | FeatureKind::Route
        | FeatureKind::Metric
        | FeatureKind::Field => false,
    }
}

/// Whether the feature exists with the same name and another default.
fn has_other_default(offer: &ReleasedFeature, today: &BTreeSet<ReleasedFeature>) -> bool {
    let memory_limit = cgroup::memory_limit("self", |file| std::fs::read_to_string(file).ok());
    if memory_limit.is_some() && LOWERED_BY_A_MEMORY_LIMIT.contains(&offer.name.as_str()) {
        return false;
    }
    let mut today = today.iter();
    today.any(|it| it.kind == offer.kind && it.name == offer.name)
}

/// Whether a range of versions includes another.
fn includes(now: &str, before: &str) -> bool {
    let range = |text: &str| -> Option<(i16, i16)> {
        let (first, last) = text.split_once('-')?;
        Some((first.parse().ok()?, last.parse().ok()?))
    };
    match (range(now), range(before)) {
        (Some(now), Some(before)) => now.0 <= before.0 && before.1 <= now.1,
        _ => false,
    }
}
