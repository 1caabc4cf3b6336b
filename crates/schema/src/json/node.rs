//! One subschema, with its keywords in a form that is the same for all drafts.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use jsonschema::Draft;
use serde_json::{Map, Number, Value};

use super::parts::{JsonPart, JsonType};
use super::typed::logical_type;
use crate::typed::ValueType;

/// A place in the graph.
pub(super) type JsonNodeId = usize;
/// `true` and `{}`, and what an absent keyword stands for.
pub(super) const ANYTHING: JsonNodeId = 0;
/// `false`.
pub(super) const NOTHING: JsonNodeId = 1;

/// Gives a subschema its place.
pub(super) type JsonPlacer<'a, 'v> = dyn FnMut(&'v Value) -> JsonNodeId + 'a;

/// What a subschema says about the properties or items that it does not list.
#[derive(Clone, Copy, Default, Eq, PartialEq)]
pub(super) enum ContentModel {
    #[default]
    Open,
    PartiallyOpen(JsonNodeId),
    Closed,
}

impl ContentModel {
    fn of<'v>(value: &'v Value, place: &mut JsonPlacer<'_, 'v>) -> ContentModel {
        match value {
            Value::Bool(true) => ContentModel::Open,
            Value::Bool(false) => ContentModel::Closed,
            _ => ContentModel::PartiallyOpen(place(value)),
        }
    }

    pub(super) fn node(self) -> JsonNodeId {
        match self {
            ContentModel::Open => ANYTHING,
            ContentModel::PartiallyOpen(id) => id,
            ContentModel::Closed => NOTHING,
        }
    }
}

#[derive(Default)]
pub(super) struct JsonNode {
    pub(super) parts: Vec<JsonPart>,
    /// Whether it is of draft 2019-09 or later.
    pub(super) is_modern: bool,
    /// Kafka Connect writes bytes with any type.
    pub(super) is_bytes: bool,
    /// What `format` or the names of Kafka Connect say that the values are.
    pub(super) logical_type: Option<Box<ValueType>>,
    /// Those of `type`.
    pub(super) types: Vec<JsonType>,
    /// Those of `enum`, and that of `const`, as canonical text.
    pub(super) values: BTreeSet<String>,
    pub(super) constant: String,
    /// The keywords whose value is a number.
    pub(super) numbers: BTreeMap<String, Number>,
    pub(super) pattern: Option<String>,
    pub(super) has_default: bool,

    pub(super) properties: BTreeMap<String, JsonNodeId>,
    pub(super) pattern_properties: BTreeMap<String, JsonNodeId>,
    pub(super) other_properties: ContentModel,
    pub(super) unevaluated_properties: Option<JsonNodeId>,
    pub(super) required: BTreeSet<String>,
    pub(super) dependent_names: BTreeMap<String, BTreeSet<String>>,
    pub(super) dependent_schemas: BTreeMap<String, JsonNodeId>,

    pub(super) tuple: Vec<JsonNodeId>,
    /// The subschema for all items, if there is no tuple.
    pub(super) items: Option<JsonNodeId>,
    pub(super) other_items: ContentModel,
    pub(super) unevaluated_items: Option<JsonNodeId>,
    pub(super) unique_items: bool,

    /// The targets of `$ref`, and the first ones of `$dynamicRef` and `$recursiveRef`.
    pub(super) targets: Vec<JsonNodeId>,
    /// Where else the last two may lead.
    pub(super) dynamic_targets: Vec<JsonNodeId>,
    pub(super) all_of: Vec<JsonNodeId>,
    pub(super) any_of: Vec<JsonNodeId>,
    pub(super) one_of: Vec<JsonNodeId>,
    /// The members of those three that are equal to an earlier one.
    pub(super) repeated: BTreeSet<JsonNodeId>,
    pub(super) not: Option<JsonNodeId>,
    /// `if`, `then` and `else`, which are not compared.
    conditions: Vec<JsonNodeId>,
    /// `contains`, `propertyNames`, `unevaluatedItems` and `unevaluatedProperties`.
    pub(super) for_any_member: Vec<JsonNodeId>,
    pub(super) has_unevaluated: bool,
}

impl JsonNode {
    /// All but its references, which need a resolver.
    pub(super) fn read<'v>(
        keywords: &'v Map<String, Value>,
        draft: Draft,
        place: &mut JsonPlacer<'_, 'v>,
    ) -> Self {
        let mut node = JsonNode {
            has_default: keywords.contains_key("default"),
            is_modern: draft > Draft::Draft7,
            is_bytes: keywords.get("connect.type").is_some_and(|it| it == "bytes"),
            ..Default::default()
        };
        // Until draft 7, what stands beside a reference means nothing.
        if draft <= Draft::Draft7 && keywords.get("$ref").is_some_and(Value::is_string) {
            node.parts.push(JsonPart::Reference);
            return node;
        }
        for (keyword, value) in keywords {
            // The validator takes these two in every draft, and Confluent's libraries take the others.
            if draft.is_known_keyword(keyword)
                || matches!(keyword.as_str(), "dependencies" | "additionalItems")
                || (node.is_modern && keyword == "prefixItems")
                || matches!(keyword.as_str(), "minContains" | "maxContains")
            {
                node.read_assertion(keyword, value);
                node.read_applicator(keyword, value, place);
            }
        }
        node.read_across_keywords(keywords, place);
        node.parts = JsonPart::all_in(keywords, draft, &node.types);
        node.logical_type = logical_type(keywords, &node).map(Box::new);
        node
    }

    fn read_assertion(&mut self, keyword: &str, value: &Value) {
        match (keyword, value) {
            ("type", Value::Array(names)) => {
                self.types = names.iter().filter_map(JsonType::named).collect()
            }
            ("type", name) => self.types.extend(JsonType::named(name)),
            ("enum", Value::Array(values)) => {
                self.values = values.iter().map(canonical_text).collect()
            }
            ("const", value) => self.constant = canonical_text(value),
            ("pattern", Value::String(pattern)) => self.pattern = Some(pattern.clone()),
            ("required", names) => self.required = strings(names),
            ("uniqueItems", Value::Bool(unique)) => self.unique_items = *unique,
            (_, Value::Number(number)) => {
                _ = self.numbers.insert(keyword.to_owned(), number.clone())
            }
            _ => {}
        }
    }

    fn read_applicator<'v>(
        &mut self,
        keyword: &str,
        value: &'v Value,
        place: &mut JsonPlacer<'_, 'v>,
    ) {
        let mut by_name = |all: &'v Map<String, Value>| {
            all.iter()
                .map(|(name, it)| (name.clone(), place(it)))
                .collect()
        };
        match (keyword, value) {
            ("properties", Value::Object(all)) => self.properties = by_name(all),
            ("patternProperties", Value::Object(all)) => self.pattern_properties = by_name(all),
            ("additionalProperties", _) => self.other_properties = ContentModel::of(value, place),
            ("dependencies" | "dependentRequired" | "dependentSchemas", Value::Object(all)) => {
                for (name, dependency) in all {
                    if dependency.is_array() {
                        self.dependent_names
                            .entry(name.clone())
                            .or_default()
                            .extend(strings(dependency))
                    } else {
                        self.conditions.extend(
                            self.dependent_schemas
                                .insert(name.clone(), place(dependency)),
                        )
                    }
                }
            }
            ("items" | "prefixItems", Value::Array(all)) => {
                self.tuple.extend(all.iter().map(place))
            }
            ("items", _) => self.items = Some(place(value)),
            ("additionalItems", _) => self.other_items = ContentModel::of(value, place),
            ("allOf", Value::Array(all)) => self.all_of = self.members(all, place),
            ("anyOf", Value::Array(all)) => self.any_of = self.members(all, place),
            ("oneOf", Value::Array(all)) => self.one_of = self.members(all, place),
            ("not", _) => self.not = Some(place(value)),
            ("if" | "then" | "else", _) => self.conditions.push(place(value)),
            ("contains" | "propertyNames", _) => self.for_any_member.push(place(value)),
            ("unevaluatedItems" | "unevaluatedProperties", _) => {
                self.has_unevaluated = true;
                let id = place(value);
                self.for_any_member.push(id);
                match keyword {
                    "unevaluatedItems" => self.unevaluated_items = Some(id),
                    _ => self.unevaluated_properties = Some(id),
                }
            }
            _ => {}
        }
    }

    fn members<'v>(&mut self, all: &'v [Value], place: &mut JsonPlacer<'_, 'v>) -> Vec<JsonNodeId> {
        let (ids, mut seen) = (Vec::from_iter(all.iter().map(place)), BTreeSet::new());
        let repeated = ids
            .iter()
            .zip(all)
            .filter(|(id, it)| **id > NOTHING && !seen.insert(it.to_string()));
        self.repeated.extend(repeated.map(|it| *it.0));
        ids
    }

    fn read_across_keywords<'v>(
        &mut self,
        keywords: &'v Map<String, Value>,
        place: &mut JsonPlacer<'_, 'v>,
    ) {
        let items = keywords
            .get("items")
            .filter(|it| !it.is_array() && (it.is_boolean() || !self.tuple.is_empty()));
        if let Some(items) = items.filter(|_| self.is_modern) {
            (self.items, self.other_items) = (None, ContentModel::of(items, place));
        }
        if self.is_modern && keywords.contains_key("contains") {
            self.numbers
                .entry("minContains".to_owned())
                .or_insert(1.into());
        } else if self.is_modern {
            self.numbers.retain(|name, _| !name.ends_with("Contains"));
        }
    }

    /// The subschema for the items after the tuple.
    pub(super) fn later_items(&self) -> JsonNodeId {
        self.items.unwrap_or(self.other_items.node())
    }

    /// The subschemas within it that apply to the same value.
    pub(super) fn for_same_value(&self) -> impl Iterator<Item = JsonNodeId> {
        let lists = [&self.all_of, &self.any_of, &self.one_of, &self.conditions]
            .into_iter()
            .flatten();
        lists
            .chain(&self.not)
            .chain(self.dependent_schemas.values())
            .copied()
    }

    pub(super) fn referred_to(&self) -> impl Iterator<Item = JsonNodeId> {
        self.targets.iter().chain(&self.dynamic_targets).copied()
    }

    /// Of these, one at most applies to a member of the value.
    pub(super) fn for_one_member(&self) -> impl Iterator<Item = JsonNodeId> {
        let listed = self.properties.values().chain(&self.tuple).copied();
        listed.chain(
            [self.other_properties.node(), self.later_items()]
                .into_iter()
                .filter(|it| *it != ANYTHING),
        )
    }

    /// These may all apply to the same member.
    pub(super) fn for_each_member(&self) -> impl Iterator<Item = JsonNodeId> {
        self.pattern_properties
            .values()
            .chain(&self.for_any_member)
            .copied()
    }
}

fn strings(list: &Value) -> BTreeSet<String> {
    list.as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .map(str::to_owned)
        .collect()
}

/// Also `1.0`.
pub(super) fn whole(number: &Number) -> Option<i128> {
    let float = || {
        number
            .as_f64()
            .filter(|it| it.fract() == 0.0 && it.abs() < 1e38)
    };
    number.as_i128().or_else(|| float().map(|it| it as i128))
}

/// Exact also for integers that a float cannot hold.
pub(super) fn order(one: &Number, other: &Number) -> Ordering {
    match (whole(one), whole(other)) {
        (Some(one), Some(other)) => one.cmp(&other),
        _ => one
            .as_f64()
            .partial_cmp(&other.as_f64())
            .unwrap_or(Ordering::Equal),
    }
}

fn canonical_text(value: &Value) -> String {
    match value.as_number().and_then(whole) {
        Some(number) => number.to_string(),
        None => value.to_string(),
    }
}
