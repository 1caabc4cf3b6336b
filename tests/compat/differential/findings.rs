//! The results of the comparisons.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use ottla_protocol::api::{ApiKey, ApiSpec};

use crate::compat::differential::allowed::AllowedIndex;
use crate::compat::differential::compare::ResponseComparison;

/// The most kinds of differences that are printed for a scenario.
const SHOWN_MAX: usize = 60;

/// The number of comparisons of an API.
#[derive(Clone, Default)]
pub(crate) struct ApiCounts {
    pub(crate) versions: BTreeSet<i16>,
    pub(crate) exchanges: usize,
}

/// A kind of difference: the API or frame, the field, Kafka's value and Ottla's value.
type DifferenceKind = (String, String, String, String);

/// The occurrences of a kind of difference.
#[derive(Clone)]
struct DifferenceOccurrences {
    versions: BTreeSet<i16>,
    first_path: String,
    count: usize,
}

/// What both brokers answer to a client that lacks a right.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Denial {
    pub(crate) api: ApiKey,
    pub(crate) kafka: String,
    pub(crate) ottla: String,
}

#[derive(Clone, Default)]
pub(crate) struct ComparisonResults {
    pub(crate) counts: BTreeMap<ApiKey, ApiCounts>,
    /// The number of exchanges with frames that are not requests.
    pub(crate) raw_exchanges: usize,
    pub(crate) allowed: BTreeSet<AllowedIndex>,
    /// The missing rights for which an API is rejected.
    pub(crate) rejections: BTreeMap<Denial, BTreeSet<String>>,
    differences: BTreeMap<DifferenceKind, DifferenceOccurrences>,
}

impl ComparisonResults {
    pub(crate) fn add(&mut self, api: ApiKey, version: i16, comparison: ResponseComparison) {
        let counts = self.counts.entry(api).or_default();
        counts.versions.insert(version);
        counts.exchanges += 1;
        self.keep(api.spec().name, version, comparison);
    }

    pub(crate) fn add_raw(&mut self, what: &str, comparison: ResponseComparison) {
        self.raw_exchanges += 1;
        self.keep(what, 0, comparison);
    }

    fn keep(&mut self, what: &str, version: i16, comparison: ResponseComparison) {
        self.allowed.extend(comparison.allowed);
        for one in comparison.differences {
            let kind = (what.to_owned(), one.pattern, one.kafka, one.ottla);
            let occurrences =
                self.differences
                    .entry(kind)
                    .or_insert_with(|| DifferenceOccurrences {
                        versions: BTreeSet::new(),
                        first_path: one.path,
                        count: 0,
                    });
            occurrences.versions.insert(version);
            occurrences.count += 1;
        }
    }

    /// Adds the results of another scenario.
    pub(crate) fn merge(&mut self, other: ComparisonResults) {
        for (api, counts) in other.counts {
            let sum = self.counts.entry(api).or_default();
            sum.versions.extend(counts.versions);
            sum.exchanges += counts.exchanges;
        }
        self.raw_exchanges += other.raw_exchanges;
        self.allowed.extend(other.allowed);
        for (rejection, rights) in other.rejections {
            self.rejections.entry(rejection).or_default().extend(rights);
        }
    }

    /// Describes the differences that are not allowed; `None` if there are none.
    pub(crate) fn unexpected_differences(&self) -> Option<String> {
        let mut text = String::new();
        for ((what, _, kafka, ottla), occurrences) in self.differences.iter().take(SHOWN_MAX) {
            let DifferenceOccurrences {
                versions,
                first_path,
                count,
            } = occurrences;
            let versions: Vec<String> = versions.iter().map(i16::to_string).collect();
            let versions = versions.join(",");
            writeln!(
                text,
                "{what} v{versions}: {first_path} ({count} times)\n    Kafka: {kafka}\n    Ottla: {ottla}"
            )
            .expect("writing to a String does not fail");
        }
        let count = self.differences.len();
        (count > 0).then(|| format!("{count} kinds of differences that are not allowed\n{text}"))
    }

    /// The supported versions that were never compared.
    pub(crate) fn uncompared_versions(&self, supported: &[ApiSpec]) -> Vec<String> {
        let no_counts = ApiCounts::default();
        let missing_versions = |api: &ApiSpec| {
            let counts = self.counts.get(&api.key).unwrap_or(&no_counts);
            let missing: Vec<String> = (api.min..=api.max)
                .filter(|version| !counts.versions.contains(version))
                .map(|version| format!("{} v{version}", api.name))
                .collect();
            missing
        };
        supported.iter().flat_map(missing_versions).collect()
    }
}
