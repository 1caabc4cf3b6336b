//! The rules of compatibility for the properties of objects and the items of arrays.
//!
//! What a schema says about members that it does not list is its *content model*: open if it allows all, closed if none,
//! else partially open. A member that only one side lists is compared with the content model of the other.

use serde_json::Value;

use super::compare::JsonComparison;
use super::compare_values::{ONLY_THE_READERS, STRICTER};
use super::limits::{COMPILED_PATTERN_BYTES_MAX, NEW_COMPILED_PATTERNS_BYTES_MAX};
use super::node::ContentModel::{Closed, Open, PartiallyOpen};
use super::node::{ANYTHING, ContentModel, JsonNode, JsonNodeId, NOTHING};
use super::patterns;

const STEPS_TO_COMPILE_A_PATTERN: usize = 10_000;
const UNLISTED: &str = "The rule for additional properties or items";
const WRITER_IS_OPEN: &str = "is only in the reader's schema and restricts its values, but the writer's schema allows any value \
                              there (open content model)";
const READER_IS_CLOSED: &str = "is only in the writer's schema, and the reader's schema allows no additional properties or items there";
const NO_DEFAULT: &str = "is required only in the reader's schema, and has no default";

/// What an `unevaluated` keyword says counts where the `additional` one says nothing.
fn content_model(additional: ContentModel, unevaluated: Option<JsonNodeId>) -> ContentModel {
    match (additional, unevaluated) {
        (Open, Some(NOTHING)) => Closed,
        (Open, Some(id)) if id != ANYTHING => PartiallyOpen(id),
        _ => additional,
    }
}

impl<'a> JsonComparison<'a> {
    pub(super) fn objects(&mut self, new: &'a JsonNode, old: &'a JsonNode) {
        if !self.spend(new.properties.len() + old.properties.len()) {
            return;
        }
        for (name, &property) in &new.properties {
            let is_required =
                new.required.contains(name) && !self.reader().nodes[property].has_default;
            let Some(&written) = old.properties.get(name) else {
                let model = self.model_for(old, name);
                self.at("properties", Some(name), |it| {
                    it.added_property(property, is_required, model)
                });
                continue;
            };
            self.at("properties", Some(name), |it| it.nodes(property, written));
            if is_required && !old.required.contains(name) {
                self.at("required", Some(name), |it| {
                    it.report("REQUIRED_ATTRIBUTE_ADDED", "The property", NO_DEFAULT)
                });
            }
        }
        for (name, &written) in old
            .properties
            .iter()
            .filter(|it| !new.properties.contains_key(it.0))
        {
            let model = self.model_for(new, name);
            self.at("properties", Some(name), |it| match model {
                Closed if written != NOTHING => it.report_if_strict(
                    "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                    "The property",
                    READER_IS_CLOSED,
                ),
                PartiallyOpen(model) => it.removed("PROPERTY", model, written),
                Open | Closed => {}
            });
        }
        self.at("additionalProperties", None, |it| {
            if let Some(change) = it.additional(new.other_properties, old.other_properties) {
                it.report_if_strict(
                    &format!("ADDITIONAL_PROPERTIES_{change}"),
                    UNLISTED,
                    STRICTER,
                );
            }
        });
        self.at("unevaluatedProperties", None, |it| {
            if let Some(change) =
                it.unevaluated(new.unevaluated_properties, old.unevaluated_properties)
            {
                it.report_if_strict(
                    &format!("UNEVALUATED_PROPERTIES_{change}"),
                    UNLISTED,
                    STRICTER,
                );
            }
        });
        self.dependencies(new, old);
    }

    fn added_property(&mut self, property: JsonNodeId, is_required: bool, model: ContentModel) {
        match model {
            Open if self.reader().nodes[property].parts.is_empty() => {}
            Open if is_required => self.report(
                "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                "The property",
                WRITER_IS_OPEN,
            ),
            Open => self.report_if_strict(
                "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                "The property",
                WRITER_IS_OPEN,
            ),
            _ if is_required => self.report(
                "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL",
                "The property",
                NO_DEFAULT,
            ),
            PartiallyOpen(model) => self.added("PROPERTY", property, model),
            Closed => {}
        }
    }

    /// The content model for a property that the object does not list. With patterns, it is closed to all other names.
    fn model_for(&mut self, node: &'a JsonNode, name: &str) -> ContentModel {
        for (pattern, id) in &node.pattern_properties {
            let is_compiled = self.patterns.contains_key(pattern.as_str());
            if !self.spend(if is_compiled {
                1 + name.len() / 16
            } else {
                STEPS_TO_COMPILE_A_PATTERN
            }) {
                break;
            }
            let compile = || {
                let share = NEW_COMPILED_PATTERNS_BYTES_MAX / patterns::pieces(pattern);
                patterns::validator(pattern, COMPILED_PATTERN_BYTES_MAX.min(share))
            };
            let validator = self.patterns.entry(pattern).or_insert_with(compile);
            if validator
                .as_ref()
                .is_some_and(|it| it.is_valid(&Value::from(name)))
            {
                return PartiallyOpen(*id);
            }
        }
        match content_model(node.other_properties, node.unevaluated_properties) {
            Open if !node.pattern_properties.is_empty() => Closed,
            model => model,
        }
    }

    /// Only the reader lists the member. `kind` is `PROPERTY` or `ITEM`.
    fn added(&mut self, kind: &str, member: JsonNodeId, model: JsonNodeId) {
        if !self.covers(member, model) {
            self.report(
                &format!("{kind}_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"),
                &format!("The {}", kind.to_lowercase()),
                "is only in the reader's schema, and rejects values that the writer's schema allows for additional properties or items",
            );
        }
    }

    /// Only the writer lists the member.
    fn removed(&mut self, kind: &str, model: JsonNodeId, member: JsonNodeId) {
        if !self.covers(model, member) {
            self.report(
                &format!("{kind}_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"),
                &format!("The {}", kind.to_lowercase()),
                "is only in the writer's schema, and allows values that the reader's schema rejects for additional properties or items",
            );
        }
    }

    /// Returns how the reader's content model is stricter, if it is of another kind.
    fn additional(&mut self, new: ContentModel, old: ContentModel) -> Option<&'static str> {
        match (new, old) {
            (Closed, Open | PartiallyOpen(_)) => return Some("REMOVED"),
            (PartiallyOpen(_), Open) => return Some("NARROWED"),
            (PartiallyOpen(new), PartiallyOpen(old)) => self.nodes(new, old),
            (Open, _) | (_, Closed) => {}
        }
        None
    }

    /// The same for an `unevaluated` keyword.
    fn unevaluated(
        &mut self,
        new: Option<JsonNodeId>,
        old: Option<JsonNodeId>,
    ) -> Option<&'static str> {
        match (new?, old) {
            (_, Some(NOTHING)) | (ANYTHING, Some(_)) => {}
            (NOTHING, _) => return Some("REMOVED"),
            (_, None | Some(ANYTHING)) => return Some("NARROWED"),
            (new, Some(old)) => self.nodes(new, old),
        }
        None
    }

    fn dependencies(&mut self, new: &JsonNode, old: &JsonNode) {
        for (name, names) in &new.dependent_names {
            let error_type = match old.dependent_names.get(name) {
                _ if !self.spend(1 + names.len()) => continue,
                Some(written) if names.is_subset(written) => continue,
                Some(written) if written.is_subset(names) => "DEPENDENCY_ARRAY_EXTENDED",
                Some(_) => "DEPENDENCY_ARRAY_CHANGED",
                None => "DEPENDENCY_ARRAY_ADDED",
            };
            let why = "requires properties that are optional in the writer's schema";
            self.at("dependencies", Some(name), |it| {
                it.report(error_type, "The dependency", why)
            });
        }
        self.spend(new.dependent_schemas.len());
        for (name, &schema) in &new.dependent_schemas {
            self.at("dependencies", Some(name), |it| {
                match old.dependent_schemas.get(name) {
                    Some(&written) => it.nodes(schema, written),
                    None => it.report(
                        "DEPENDENCY_SCHEMA_ADDED",
                        "The dependency",
                        ONLY_THE_READERS,
                    ),
                }
            });
        }
    }

    pub(super) fn arrays(&mut self, new: &JsonNode, old: &JsonNode) {
        let listed = new.tuple.len().max(old.tuple.len());
        if !self.spend(listed) {
            return;
        }
        self.at("items", None, |it| match (new.items, old.items) {
            (Some(new), Some(old)) => it.nodes(new, old),
            (Some(_), None) => it.report("SCHEMA_ADDED", "The subschema", ONLY_THE_READERS),
            (None, _) => {}
        });
        let [ours, theirs] =
            [new, old].map(|it| content_model(it.other_items, it.unevaluated_items));
        for index in 0..listed {
            let items = (new.tuple.get(index).copied(), old.tuple.get(index).copied());
            self.at("items", Some(&index.to_string()), |it| {
                match (items, ours, theirs) {
                    ((Some(item), Some(written)), ..) => it.nodes(item, written),
                    ((Some(item), None), _, PartiallyOpen(model)) => it.added("ITEM", item, model),
                    ((Some(item), None), _, Open) if !it.reader().nodes[item].parts.is_empty() => {
                        it.report(
                            "ITEM_ADDED_TO_OPEN_CONTENT_MODEL",
                            "The item",
                            WRITER_IS_OPEN,
                        );
                    }
                    ((None, Some(written)), PartiallyOpen(model), _) => {
                        it.removed("ITEM", model, written)
                    }
                    ((None, Some(written)), Closed, _) if written != NOTHING => {
                        it.report(
                            "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                            "The item",
                            READER_IS_CLOSED,
                        );
                    }
                    _ => {}
                }
            });
        }
        self.at("additionalItems", None, |it| {
            if let Some(change) = it.additional(new.other_items, old.other_items) {
                it.report(&format!("ADDITIONAL_ITEMS_{change}"), UNLISTED, STRICTER);
            }
        });
        self.at("unevaluatedItems", None, |it| {
            if let Some(change) = it.unevaluated(new.unevaluated_items, old.unevaluated_items) {
                it.report(&format!("UNEVALUATED_ITEMS_{change}"), UNLISTED, STRICTER);
            }
        });
        if new.unique_items && !old.unique_items {
            self.keyword("uniqueItems", "UNIQUE_ITEMS_ADDED", ONLY_THE_READERS);
        }
    }
}
