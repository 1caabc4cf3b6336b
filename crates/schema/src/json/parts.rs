//! Confluent's registry compares schemas by their structure. It takes a subschema for the `allOf` of its *parts*: a type with
//! its keywords, an `enum`, an `anyOf` and so on. A list of types is an `anyOf` of them.

use std::collections::BTreeSet;

use jsonschema::Draft;
use serde_json::{Map, Value};

use super::graph::JsonGraph;
use super::node::{ANYTHING, JsonNodeId};

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum JsonType {
    Null,
    Boolean,
    Integer,
    Number,
    String,
    Array,
    Object,
}

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum JsonPart {
    /// All parts of a subschema together.
    Whole,
    Anything,
    Nothing,
    Reference,
    Type(JsonType),
    Types,
    Enum,
    Const,
    Not,
    Condition,
    AllOf,
    AnyOf,
    OneOf,
}

/// A part of a subschema.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct JsonTerm {
    pub(super) node: JsonNodeId,
    pub(super) part: JsonPart,
}

impl JsonType {
    pub(super) fn named(name: &Value) -> Option<JsonType> {
        Some(match name.as_str()? {
            "null" => JsonType::Null,
            "boolean" => JsonType::Boolean,
            "integer" => JsonType::Integer,
            "number" => JsonType::Number,
            "string" => JsonType::String,
            "array" => JsonType::Array,
            "object" => JsonType::Object,
            _ => return None,
        })
    }

    /// An integer is a number with one more restriction.
    pub(super) fn family(self) -> JsonType {
        match self {
            JsonType::Integer => JsonType::Number,
            other => other,
        }
    }
}

impl JsonPart {
    /// A keyword for a type that `types` lacks is a part of that type all the same.
    pub(super) fn all_in(
        keywords: &Map<String, Value>,
        draft: Draft,
        types: &[JsonType],
    ) -> Vec<JsonPart> {
        let mut parts = Vec::new();
        for (keyword, value) in keywords {
            let part = match JsonPart::of(keyword, draft) {
                Some(JsonPart::Types) if !value.is_array() => {
                    types.first().copied().map(JsonPart::Type)
                }
                Some(JsonPart::Type(own)) if types.iter().any(|it| it.family() == own) => None,
                part => part,
            };
            parts.extend(part.filter(|it| !parts.contains(it)));
        }
        parts
    }

    fn of(keyword: &str, draft: Draft) -> Option<JsonPart> {
        let is_modern = draft > Draft::Draft7;
        Some(match keyword {
            "prefixItems" if is_modern => JsonPart::Type(JsonType::Array),
            _ if !draft.is_known_keyword(keyword) => return None,
            "$ref" | "$dynamicRef" | "$recursiveRef" => JsonPart::Reference,
            "type" => JsonPart::Types,
            "enum" => JsonPart::Enum,
            "const" => JsonPart::Const,
            "not" => JsonPart::Not,
            "if" | "then" | "else" => JsonPart::Condition,
            "allOf" => JsonPart::AllOf,
            "anyOf" => JsonPart::AnyOf,
            "oneOf" => JsonPart::OneOf,
            "minimum" | "maximum" | "exclusiveMinimum" | "exclusiveMaximum" | "multipleOf" => {
                JsonPart::Type(JsonType::Number)
            }
            "minLength" | "maxLength" | "pattern" => JsonPart::Type(JsonType::String),
            "format" if !is_modern => JsonPart::Type(JsonType::String),
            "items" | "additionalItems" | "unevaluatedItems" | "minItems" | "maxItems"
            | "uniqueItems" | "contains" => JsonPart::Type(JsonType::Array),
            "properties"
            | "patternProperties"
            | "additionalProperties"
            | "unevaluatedProperties"
            | "propertyNames"
            | "required"
            | "minProperties"
            | "maxProperties"
            | "dependencies"
            | "dependentRequired"
            | "dependentSchemas" => JsonPart::Type(JsonType::Object),
            _ => return None,
        })
    }
}

impl JsonTerm {
    pub(super) fn whole(node: JsonNodeId) -> JsonTerm {
        JsonTerm {
            node,
            part: JsonPart::Whole,
        }
    }

    /// A whole of one part is that part, and a reference is its target. This ends, because circles were rejected.
    pub(super) fn simplest(self, graph: &JsonGraph) -> JsonTerm {
        let node = &graph.nodes[self.node];
        match (self.part, &node.parts[..]) {
            (JsonPart::Whole, []) => JsonTerm {
                part: JsonPart::Anything,
                ..self
            },
            (JsonPart::Whole, &[part]) => JsonTerm { part, ..self }.simplest(graph),
            (JsonPart::Reference, _) => {
                JsonTerm::whole(node.targets.first().copied().unwrap_or(ANYTHING)).simplest(graph)
            }
            _ => self,
        }
    }

    /// If it combines others: `AllOf`, `AnyOf` or `OneOf`, and those others.
    pub(super) fn members(self, graph: &JsonGraph) -> Option<(JsonPart, Vec<JsonTerm>)> {
        let node = &graph.nodes[self.node];
        let own = |part| JsonTerm { part, ..self };
        let listed = match self.part {
            JsonPart::Whole => {
                return Some((
                    JsonPart::AllOf,
                    node.parts.iter().copied().map(own).collect(),
                ));
            }
            JsonPart::Types => {
                return Some((
                    JsonPart::AnyOf,
                    node.types
                        .iter()
                        .map(|it| own(JsonPart::Type(*it)))
                        .collect(),
                ));
            }
            JsonPart::AllOf => &node.all_of,
            JsonPart::AnyOf => &node.any_of,
            JsonPart::OneOf => &node.one_of,
            _ => return None,
        };
        let mut seen = BTreeSet::new();
        let members = listed
            .iter()
            .filter(|it| !node.repeated.contains(it) && seen.insert(**it))
            .flat_map(|&id| match &graph.nodes[id].parts[..] {
                // For the later drafts, the registry puts the parts of a member in its place.
                parts @ [_, _, ..] if node.is_modern => parts
                    .iter()
                    .map(|&part| JsonTerm { node: id, part })
                    .collect(),
                _ => vec![JsonTerm::whole(id)],
            });
        Some((self.part, members.collect()))
    }
}
