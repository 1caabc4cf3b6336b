//! Whether a reader allows all that a writer allows, with the error types of Confluent's registry. This file takes
//! references and combinations apart, until the keywords of one subschema face those of another.
//!
//! A pair that is being compared counts as compatible, which ends recursion. If it then is not, all that was concluded
//! meanwhile is forgotten. `new` is always the reader's, and `old` the writer's.

use std::collections::{BTreeMap, BTreeSet};

use jsonschema::Validator;

use super::graph::JsonGraph;
use super::limits::{
    COMPARISON_DEPTH_MAX, COMPARISON_STEPS_MAX, INCOMPATIBILITIES_MAX, excerpt, long_excerpt,
};
use super::node::{ALL_TYPES, ANYTHING, JsonNode, JsonNodeId, JsonTypeBits, NOTHING};

/// A pair takes about as long as so many comparisons of names.
const STEPS_OF_A_PAIR: usize = 4;

pub(super) fn incompatibilities(reader: &JsonGraph, writer: &JsonGraph) -> Vec<String> {
    let mut comparison = JsonComparison {
        graphs: [reader, writer],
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

/// A subschema, or one of the parts that a value has to meet for it.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum JsonTerm {
    Whole(JsonNodeId),
    /// Its keywords without references and combinations.
    Own(JsonNodeId),
    AnyOf(JsonNodeId),
    /// Compared like `anyOf`, as Confluent does.
    OneOf(JsonNodeId),
    Not(JsonNodeId),
}

/// Whether it is below `not`, the reader's term, the writer's, and the types of values in question.
type JsonPair = (bool, JsonTerm, JsonTerm, JsonTypeBits);

pub(super) struct JsonComparison<'a> {
    graphs: [&'a JsonGraph; 2],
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

impl JsonTerm {
    fn parts(graph: &JsonGraph, id: JsonNodeId) -> Vec<JsonTerm> {
        let node = &graph.nodes[id];
        let has_own = node.excluded_types | node.restricted_types() != 0 || node.values.is_some();
        let own = has_own.then_some(JsonTerm::Own(id));
        let wholes = node
            .targets
            .iter()
            .chain(&node.all_of)
            .map(|it| JsonTerm::Whole(*it));
        let any_of = node.any_of.first().map(|_| JsonTerm::AnyOf(id));
        let one_of = node.one_of.first().map(|_| JsonTerm::OneOf(id));
        own.into_iter()
            .chain(wholes)
            .chain(any_of)
            .chain(one_of)
            .chain(node.not.map(JsonTerm::Not))
            .collect()
    }

    /// A whole of one part is that part. It ends, since circles were rejected.
    fn simplest(self, graph: &JsonGraph) -> (JsonTerm, Vec<JsonTerm>) {
        let JsonTerm::Whole(id) = self else {
            return (self, Vec::new());
        };
        let parts = JsonTerm::parts(graph, id);
        match parts[..] {
            [] => (JsonTerm::Own(ANYTHING), parts),
            [only] => only.simplest(graph),
            _ => (self, parts),
        }
    }

    fn alternatives(self, graph: &JsonGraph) -> Option<(&'static str, &[JsonNodeId])> {
        match self {
            JsonTerm::AnyOf(id) => Some(("anyOf", &graph.nodes[id].any_of)),
            JsonTerm::OneOf(id) => Some(("oneOf", &graph.nodes[id].one_of)),
            _ => None,
        }
    }

    /// As far as its own keywords tell.
    fn node(self, graph: &JsonGraph) -> &JsonNode {
        match self {
            JsonTerm::Whole(id) | JsonTerm::Own(id) => &graph.nodes[id],
            _ => &graph.nodes[ANYTHING],
        }
    }
}

impl<'a> JsonComparison<'a> {
    pub(super) fn reader(&self) -> &'a JsonGraph {
        self.graphs[usize::from(self.is_negated)]
    }

    fn writer(&self) -> &'a JsonGraph {
        self.graphs[usize::from(!self.is_negated)]
    }

    pub(super) fn writer_allows_anything(&self, id: JsonNodeId) -> bool {
        JsonTerm::Whole(id).simplest(self.writer()).0 == JsonTerm::Own(ANYTHING)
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
        if new != ANYTHING && old != NOTHING {
            self.terms(JsonTerm::Whole(new), JsonTerm::Whole(old), ALL_TYPES);
        }
    }

    fn terms(&mut self, new: JsonTerm, old: JsonTerm, types: JsonTypeBits) {
        if self.depth > COMPARISON_DEPTH_MAX {
            self.steps = usize::MAX;
        }
        if !self.spend(STEPS_OF_A_PAIR) {
            return;
        }
        let (new, new_parts) = new.simplest(self.reader());
        let (old, old_parts) = old.simplest(self.writer());
        self.spend(new_parts.len() + old_parts.len());
        let types = written_types(old.node(self.writer()), types);
        let pair = (self.is_negated, new, old, types);
        if types == 0 || new == JsonTerm::Own(ANYTHING) || self.compatible.contains(&pair) {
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
        if new_parts.is_empty() {
            self.take_apart(new, old, &old_parts, types)
        } else {
            new_parts
                .into_iter()
                .for_each(|part| self.terms(part, old, types))
        }
        self.depth -= 1;
        if self.failures > failures {
            for pair in self.concluded.drain(concluded..) {
                self.compatible.remove(&pair);
            }
            self.incompatible.insert(pair, self.trial_start.is_none());
        }
    }

    fn take_apart(
        &mut self,
        new: JsonTerm,
        old: JsonTerm,
        old_parts: &[JsonTerm],
        types: JsonTypeBits,
    ) {
        let new_alternatives = new.alternatives(self.reader());
        if let Some((keyword, alternatives)) = old.alternatives(self.writer()) {
            for (index, &alternative) in alternatives.iter().enumerate() {
                let alternative = JsonTerm::Whole(alternative);
                // Most alternatives keep their place, and then need no search.
                let same_place = new_alternatives.and_then(|(_, all)| all.get(index));
                if !same_place.is_some_and(|new| {
                    self.trial(|it| it.terms(JsonTerm::Whole(*new), alternative, types))
                }) {
                    self.at(keyword, Some(&index.to_string()), |it| {
                        it.terms(new, alternative, types)
                    });
                }
                if !self.spend(1) {
                    break;
                }
            }
        } else if old_parts
            .iter()
            .any(|part| self.trial(|it| it.terms(new, *part, types)))
        {
            // One part of the writer's is already narrow enough.
        } else if let Some((_, alternatives)) = new_alternatives {
            self.find_alternative(alternatives, old, types);
        } else if let JsonTerm::Not(negated) = new {
            self.at("not", None, |it| it.negation(negated, old, types));
        } else if let [only_own @ JsonTerm::Own(_), ..] = old_parts
            && !old_parts.iter().any(|it| matches!(it, JsonTerm::Whole(_)))
        {
            self.terms(new, *only_own, types);
        } else if !old_parts.is_empty() {
            let why = "may reject the writer's data, because no subschema of the writer's schema is at \
                 least as strict as the reader's schema";
            self.report(
                "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
                "The combined schema",
                why,
            );
        } else {
            self.keywords(new.node(self.reader()), old.node(self.writer()), types);
        }
    }

    /// Each type may have another one.
    fn find_alternative(
        &mut self,
        alternatives: &[JsonNodeId],
        old: JsonTerm,
        types: JsonTypeBits,
    ) {
        let reader = self.reader();
        for single in (0..7).map(|bit| 1 << bit).filter(|it| types & it != 0) {
            if !self.spend(alternatives.len()) {
                return;
            }
            let all = alternatives.iter().map(|it| JsonTerm::Whole(*it));
            if all
                .clone()
                .any(|new| self.trial(|it| it.terms(new, old, single)))
            {
                continue;
            }
            let mut of_type =
                all.filter(|it| it.simplest(reader).0.node(reader).types() & single != 0);
            match (of_type.next(), of_type.next()) {
                (None, _) => self.report(
                    "SUM_TYPE_NARROWED",
                    "A type",
                    "is not among the alternatives in the reader's schema",
                ),
                (Some(first), second) => {
                    let why = "matches none of the alternatives in the reader's schema";
                    self.report(
                        "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
                        "The writer's subschema",
                        why,
                    );
                    if second.is_none() {
                        self.terms(first, old, single);
                    }
                }
            }
            return;
        }
    }

    fn negation(&mut self, negated: JsonNodeId, old: JsonTerm, types: JsonTypeBits) {
        let reader = self.reader();
        if JsonTerm::Whole(negated)
            .simplest(reader)
            .0
            .node(reader)
            .types()
            & types
            == 0
        {
            return;
        }
        self.is_negated = !self.is_negated;
        let is_covered = matches!(old, JsonTerm::Not(old) if self.covers(old, negated));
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

/// As in Confluent's registry, a writer that has `properties` and no `type` is taken to write objects, and so on.
fn written_types(old: &JsonNode, types: JsonTypeBits) -> JsonTypeBits {
    match types & old.types() {
        ALL_TYPES if old.restricted_types() != 0 => old.restricted_types(),
        types => types,
    }
}
