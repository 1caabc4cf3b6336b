//! All subschemas of a schema and its references as one graph. References are resolved by the validator's own resolver,
//! so that the graph has every way that the validator can take.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use jsonschema::{Draft, Registry, uri};
use serde_json::{Map, Value};

use super::documents::{BASE_URI, unresolved};
use super::limits::{
    DYNAMIC_ANCHORS_MAX, PATTERNS_MAX, SUBSCHEMAS_MAX, TRANSLATED_PATTERN_BYTES_MAX, at_most,
};
use super::node::{ANYTHING, JsonNode, JsonNodeId, NOTHING};
use super::parts::JsonPart;

pub(super) struct JsonGraph {
    pub(super) nodes: Vec<JsonNode>,
    pub(super) root: JsonNodeId,
    pub(super) has_dynamic_anchors: bool,
}

impl JsonGraph {
    /// `root` is the document that the registry has at [`BASE_URI`].
    pub(super) fn of<'v>(
        registry: &'v Registry<'v>,
        root: &'v Value,
        draft: Draft,
    ) -> Result<Self, String> {
        let failed = |error| unresolved(&error);
        let base = registry.resolver(uri::from_str(BASE_URI).map_err(failed)?);
        let resolver = base
            .in_subresource(draft.create_resource_ref(root))
            .map_err(failed)?;
        let mut places = JsonPlaces {
            by_address: BTreeMap::new(),
            pending: VecDeque::new(),
        };
        let root = places.of(root, (resolver, draft, true));
        let mut nodes = vec![JsonNode::default(), JsonNode::default()];
        nodes[NOTHING].parts = vec![JsonPart::Nothing];
        let (mut dynamic, mut dead_references) = (JsonDynamicScopes::default(), BTreeMap::new());

        while let Some((value, keywords, (mut resolver, draft, is_entered))) =
            places.pending.pop_front()
        {
            at_most(places.by_address.len(), SUBSCHEMAS_MAX, "subschemas")?;
            let draft = Some(draft.detect(value))
                .filter(|it| *it != Draft::Unknown)
                .unwrap_or(draft);
            if !is_entered {
                resolver = resolver
                    .in_subresource(draft.create_resource_ref(value))
                    .map_err(failed)?;
            }
            let mut place = |inner| places.of(inner, (resolver.clone(), draft, false));
            let mut node = JsonNode::read(keywords, draft, &mut place);
            // Definitions too: a dynamic reference may lead to one that nothing else does.
            for inner in draft.subresources_of(value) {
                place(inner);
            }
            for reference in references(keywords, draft) {
                for (reference, is_target) in
                    [(reference, true), (without_fragment(reference), false)]
                {
                    let (target, resolver, draft) = match resolver.lookup(reference) {
                        Ok(found) => found.into_inner(),
                        Err(error) if draft <= Draft::Draft7 => {
                            dead_references
                                .entry(nodes.len())
                                .or_insert_with(|| failed(error));
                            continue;
                        }
                        Err(error) => return Err(failed(error)),
                    };
                    if !target.is_object() && !target.is_boolean() {
                        return Err("the target of a $ref is not a schema".to_owned());
                    }
                    let target = places.of(target, (resolver, draft, true));
                    node.targets.extend(is_target.then_some(target));
                }
            }
            dynamic.note(nodes.len(), keywords);
            nodes.push(node);
        }
        dynamic.connect(&mut nodes)?;
        // A definition that nothing uses can have them.
        let (mut pending, mut is_used) = (vec![root], vec![false; nodes.len()]);
        while let Some(id) = pending.pop().filter(|_| !dead_references.is_empty()) {
            if let Some(why) = dead_references.remove(&id) {
                return Err(why);
            } else if !std::mem::replace(&mut is_used[id], true) {
                let node = &nodes[id];
                pending.extend(
                    node.for_same_value()
                        .chain(node.referred_to())
                        .chain(node.for_one_member())
                        .chain(node.for_each_member()),
                );
            }
        }
        Ok(JsonGraph {
            nodes,
            root,
            has_dynamic_anchors: !dynamic.anchors.is_empty(),
        })
    }

    /// The different ones.
    pub(super) fn patterns(&self) -> Result<BTreeSet<&str>, String> {
        let all = self
            .nodes
            .iter()
            .flat_map(|it| it.pattern_properties.keys().chain(&it.pattern));
        let patterns: BTreeSet<&str> = all.map(String::as_str).collect();
        at_most(patterns.len(), PATTERNS_MAX, "patterns")?;
        let longest = patterns.iter().map(|it| it.len()).max().unwrap_or(0);
        at_most(longest, TRANSLATED_PATTERN_BYTES_MAX, "bytes in a pattern")?;
        Ok(patterns)
    }
}

fn references(keywords: &Map<String, Value>, draft: Draft) -> impl Iterator<Item = &str> {
    let known = ["$ref", "$dynamicRef", "$recursiveRef"]
        .into_iter()
        .filter(move |it| draft.is_known_keyword(it));
    known.filter_map(|it| keywords.get(it)?.as_str())
}

/// The whole document, whose dynamic anchors count once a part of it is used.
fn without_fragment(reference: &str) -> &str {
    reference
        .split_once('#')
        .map_or(reference, |(document, _)| document)
}

/// Subschemas get their places in the order in which they are met, and are read in that order.
struct JsonPlaces<'v, Scope> {
    by_address: BTreeMap<*const Value, JsonNodeId>,
    pending: VecDeque<(&'v Value, &'v Map<String, Value>, Scope)>,
}

impl<'v, Scope> JsonPlaces<'v, Scope> {
    fn of(&mut self, value: &'v Value, scope: Scope) -> JsonNodeId {
        let next = NOTHING + 1 + self.by_address.len();
        match value {
            Value::Bool(false) => NOTHING,
            Value::Object(keywords) if !keywords.is_empty() => *self
                .by_address
                .entry(std::ptr::from_ref(value))
                .or_insert_with(|| {
                    self.pending.push_back((value, keywords, scope));
                    next
                }),
            _ => ANYTHING,
        }
    }
}

/// Dynamic anchors and references, by the anchor's name. That of `$recursiveAnchor` is empty.
#[derive(Default)]
struct JsonDynamicScopes<'v> {
    anchors: Vec<(&'v str, JsonNodeId)>,
    references: Vec<(&'v str, JsonNodeId)>,
}

impl<'v> JsonDynamicScopes<'v> {
    fn note(&mut self, node: JsonNodeId, keywords: &'v Map<String, Value>) {
        let text = |keyword: &str| keywords.get(keyword).and_then(Value::as_str);
        let recursive =
            (keywords.get("$recursiveAnchor") == Some(&Value::Bool(true))).then_some("");
        self.anchors.extend(
            text("$dynamicAnchor")
                .into_iter()
                .chain(recursive)
                .map(|it| (it, node)),
        );
        let references = text("$dynamicRef").into_iter().chain(text("$recursiveRef"));
        self.references
            .extend(references.filter_map(|it| Some((it.split_once('#')?.1, node))));
    }

    fn connect(&self, nodes: &mut [JsonNode]) -> Result<(), String> {
        at_most(self.anchors.len(), DYNAMIC_ANCHORS_MAX, "dynamic anchors")?;
        for (name, node) in &self.references {
            let node = &mut nodes[*node];
            let others = self
                .anchors
                .iter()
                .filter(|it| it.0 == *name && !node.targets.contains(&it.1));
            node.dynamic_targets.extend(others.map(|it| it.1));
        }
        Ok(())
    }
}
