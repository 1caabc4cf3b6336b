//! Whether a reader may follow a writer, with the verdicts and the error types of Confluent's registry. This file takes
//! references and combinations apart, until one [part](super::parts) faces another.
//!
//! A pair that is being compared counts as compatible, which ends recursion. If it then is not, all that was concluded
//! meanwhile is forgotten. `new` is always the reader's, and `old` the writer's.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use jsonschema::Validator;

use super::graph::JsonGraph;
use super::limits::{
    COMPARISON_DEPTH_MAX, COMPARISON_STEPS_MAX, INCOMPATIBILITIES_MAX, excerpt, long_excerpt,
};
use super::node::JsonNodeId;
use super::parts::{JsonPart, JsonTerm};
use crate::schema::CompatibilityPolicy;

/// A pair takes about as long as so many comparisons of names.
const STEPS_OF_A_PAIR: usize = 4;

pub(super) fn incompatibilities(
    reader: &JsonGraph,
    writer: &JsonGraph,
    policy: CompatibilityPolicy,
) -> Vec<String> {
    let mut comparison = JsonComparison {
        graphs: [reader, writer],
        policy,
        is_negated: false,
        path: Vec::new(),
        found: Vec::new(),
        failures: 0,
        trial_start: None,
        compatible: BTreeSet::new(),
        concluded: Vec::new(),
        incompatible: BTreeMap::new(),
        patterns: BTreeMap::new(),
        steps: 0,
        depth: 0,
    };
    comparison.nodes(reader.root, writer.root);
    if comparison.steps > COMPARISON_STEPS_MAX {
        comparison.found.truncate(INCOMPATIBILITIES_MAX - 1);
        comparison.found.push(format!(
            "{{errorType:\"COMPARISON_TOO_COMPLEX\", description:\"The comparison needs more than the limit of \
             {COMPARISON_STEPS_MAX} steps or {COMPARISON_DEPTH_MAX} levels\"}}"
        ));
    }
    comparison.found
}

/// Whether it is below `not`, the reader's term, and the writer's.
type JsonPair = (bool, JsonTerm, JsonTerm);

pub(super) struct JsonComparison<'a> {
    graphs: [&'a JsonGraph; 2],
    policy: CompatibilityPolicy,
    /// Below `not` reader and writer change places.
    is_negated: bool,
    path: Vec<(&'static str, Option<String>)>,
    found: Vec<String>,
    /// Also those that are not in `found`.
    failures: usize,
    /// `failures` when the innermost trial began.
    trial_start: Option<usize>,
    compatible: BTreeSet<JsonPair>,
    /// The same, in the order of their entry.
    concluded: Vec<JsonPair>,
    /// With whether the reasons were reported.
    incompatible: BTreeMap<JsonPair, bool>,
    pub(super) patterns: BTreeMap<&'a str, Option<Validator>>,
    steps: usize,
    depth: usize,
}

impl<'a> JsonComparison<'a> {
    pub(super) fn reader(&self) -> &'a JsonGraph {
        self.graphs[usize::from(self.is_negated)]
    }

    fn writer(&self) -> &'a JsonGraph {
        self.graphs[usize::from(!self.is_negated)]
    }

    /// Reports a change that the lenient policy allows.
    pub(super) fn report_if_strict(&mut self, error_type: &str, what: &str, why: &str) {
        if self.policy == CompatibilityPolicy::Strict {
            self.report(error_type, what, why);
        }
    }

    /// Whether it is worth going on.
    pub(super) fn spend(&mut self, steps: usize) -> bool {
        self.steps = self.steps.saturating_add(steps);
        self.steps <= COMPARISON_STEPS_MAX && self.trial_start.is_none_or(|it| it == self.failures)
    }

    /// `what` is the subject of a sentence, and `why` its rest.
    pub(super) fn report(&mut self, error_type: &str, what: &str, why: &str) {
        self.failures += 1;
        if self.trial_start.is_some()
            || self.found.len() >= INCOMPATIBILITIES_MAX
            || self.steps > COMPARISON_STEPS_MAX
        {
            return;
        }
        let segments = self
            .path
            .iter()
            .flat_map(|(keyword, name)| [Some(*keyword), name.as_deref()]);
        let path = long_excerpt(&segments.flatten().collect::<Vec<_>>().join("/"));
        let description = serde_json::Value::from(format!("{what} at path '#/{path}' {why}"));
        self.found.push(format!(
            "{{errorType:\"{error_type}\", description:{description}}}"
        ));
    }

    pub(super) fn at(
        &mut self,
        keyword: &'static str,
        name: Option<&str>,
        compare: impl FnOnce(&mut Self),
    ) {
        // Trials report nothing.
        let name = name.filter(|_| self.trial_start.is_none());
        self.path.push((
            keyword,
            name.map(|it| excerpt(it).replace('~', "~0").replace('/', "~1")),
        ));
        compare(self);
        self.path.pop();
    }

    /// Whether it finds nothing. What it finds is not reported.
    fn trial(&mut self, compare: impl FnOnce(&mut Self)) -> bool {
        let start = self.failures;
        let outer = self.trial_start.replace(start);
        compare(self);
        self.trial_start = outer;
        std::mem::replace(&mut self.failures, start) == start
    }

    pub(super) fn covers(&mut self, new: JsonNodeId, old: JsonNodeId) -> bool {
        self.trial(|it| it.nodes(new, old))
    }

    pub(super) fn nodes(&mut self, new: JsonNodeId, old: JsonNodeId) {
        self.terms(JsonTerm::whole(new), JsonTerm::whole(old));
    }

    fn terms(&mut self, new: JsonTerm, old: JsonTerm) {
        if self.depth > COMPARISON_DEPTH_MAX {
            self.steps = usize::MAX;
        }
        if !self.spend(STEPS_OF_A_PAIR) {
            return;
        }
        let (new, old) = (new.simplest(self.reader()), old.simplest(self.writer()));
        let pair = (self.is_negated, new, old);
        if new.part == JsonPart::Anything
            || old.part == JsonPart::Nothing
            || self.compatible.contains(&pair)
        {
            return;
        }
        if self
            .incompatible
            .get(&pair)
            .is_some_and(|reported| *reported || self.trial_start.is_some())
        {
            self.failures += 1;
            return;
        }
        let (failures, concluded) = (self.failures, self.concluded.len());
        self.compatible.insert(pair);
        self.concluded.push(pair);
        self.depth += 1;
        self.take_apart(new, old);
        self.depth -= 1;
        if self.failures > failures {
            for pair in self.concluded.drain(concluded..) {
                self.compatible.remove(&pair);
            }
            self.incompatible.insert(pair, self.trial_start.is_none());
        }
    }

    fn fits(&mut self, new: JsonTerm, old: JsonTerm) -> bool {
        self.trial(|it| it.terms(new, old))
    }

    fn take_apart(&mut self, new: JsonTerm, old: JsonTerm) {
        let (reader, writer) = (
            &self.reader().nodes[new.node],
            &self.writer().nodes[old.node],
        );
        let (ours, theirs) = (new.members(self.reader()), old.members(self.writer()));
        if !self.spend(ours.iter().chain(&theirs).map(|it| it.1.len()).sum()) {
            return;
        }
        let fits = match (ours, theirs, new.part, old.part) {
            (Some(ours), Some(theirs), ..) => return self.combinations(ours, theirs),
            (Some((kind, all)), None, ..) => {
                (kind != JsonPart::AllOf || all.len() == 1)
                    && all.iter().any(|it| self.fits(*it, old))
            }
            (None, Some((kind, all)), ..) => {
                (kind == JsonPart::AllOf || all.len() == 1)
                    && all.iter().any(|it| self.fits(new, *it))
            }
            (.., JsonPart::Type(ours), JsonPart::Type(theirs))
                if ours.family() == theirs.family() =>
            {
                return self.keywords((reader, ours), (writer, theirs));
            }
            (.., JsonPart::Enum, JsonPart::Enum) => return self.values(reader, writer),
            (.., JsonPart::Const, JsonPart::Const) => return self.constants(reader, writer),
            (.., JsonPart::Not, JsonPart::Not) => {
                return self.at("not", None, |it| it.negations(reader.not.zip(writer.not)));
            }
            (.., ours, theirs) => ours == theirs,
        };
        if !(fits || reader.is_bytes && writer.is_bytes) {
            self.report(
                "TYPE_CHANGED",
                "The type",
                "is different in the reader's schema",
            );
        }
    }

    fn combinations(
        &mut self,
        (kind, new): (JsonPart, Vec<JsonTerm>),
        (old_kind, old): (JsonPart, Vec<JsonTerm>),
    ) {
        let may_change = kind == JsonPart::AnyOf
            || (old.len() == 1 && (new.len() == 1 || kind == JsonPart::OneOf))
            || (new.len() == 1 && old_kind == JsonPart::AllOf);
        if kind != old_kind && !may_change {
            return self.report(
                "COMBINED_TYPE_CHANGED",
                "The combination of subschemas",
                "is of another kind in the reader's schema",
            );
        } else if new.len() > old.len() && kind == JsonPart::AllOf {
            self.report(
                "PRODUCT_TYPE_EXTENDED",
                "The subschema",
                "has more conditions in the reader's schema",
            );
        } else if new.len() < old.len() && old_kind != JsonPart::AllOf {
            self.report(
                "SUM_TYPE_NARROWED",
                "The subschema",
                "has fewer alternatives in the reader's schema",
            );
        }
        if self.count_matches(&new, &old) < new.len().min(old.len()) {
            let why = "has a subschema that is incompatible with all those of the other schema";
            self.report("COMBINED_TYPE_SUBSCHEMAS_CHANGED", "The combination", why);
        }
    }

    /// The largest number of compatible pairs in which no term occurs twice.
    fn count_matches(&mut self, new: &[JsonTerm], old: &[JsonTerm]) -> usize {
        // For each of the reader's terms, the writer's that it is paired with.
        let mut partners: Vec<Option<usize>> = vec![None; new.len()];
        for start in 0..old.len() {
            // For each of the reader's terms that was reached: who wants it, and which one that one would give up.
            let (mut wanted, mut pending) = (BTreeMap::new(), VecDeque::from([(start, None)]));
            'search: while let Some((theirs, given_up)) = pending.pop_front() {
                // Most terms keep their place.
                for ours in (0..new.len()).map(|it| (theirs + it) % new.len()) {
                    if !self.spend(1) {
                        return 0;
                    } else if wanted.contains_key(&ours) || !self.fits(new[ours], old[theirs]) {
                        continue;
                    }
                    wanted.insert(ours, (theirs, given_up));
                    if let Some(partner) = partners[ours] {
                        pending.push_back((partner, Some(ours)));
                        continue;
                    }
                    for ours in std::iter::successors(Some(ours), |it| wanted[it].1) {
                        partners[ours] = Some(wanted[&ours].0);
                    }
                    break 'search;
                }
            }
        }
        partners.iter().flatten().count()
    }

    fn negations(&mut self, negated: Option<(JsonNodeId, JsonNodeId)>) {
        self.is_negated = !self.is_negated;
        let is_covered = negated.is_none_or(|(new, old)| self.covers(old, new));
        self.is_negated = !self.is_negated;
        if !is_covered {
            self.report(
                "NOT_TYPE_EXTENDED",
                "The subschema",
                "excludes values that the writer allows",
            );
        }
    }
}
