//! The rules of compatibility for the properties of objects and the items of arrays.
//!
//! What a schema says about members that it does not list is its *content model*: open if it allows all, closed if none,
//! else partially open. A member that only one side lists is compared with the content model of the other.

use serde_json::Value;

use super::compare::JsonComparison;
use super::compare_values::ONLY_THE_READERS;
use super::limits::COMPILED_PATTERN_BYTES_MAX;
use super::node::{JsonNode, JsonNodeId, NOTHING};
use super::schema::pattern_validator;

const STEPS_TO_COMPILE_A_PATTERN: usize = 10_000;

impl<'a> JsonComparison<'a> {
    pub(super) fn objects(&mut self, new: &'a JsonNode, old: &'a JsonNode) {
        let patterns = new.pattern_properties.len() + old.pattern_properties.len();
        let names = new.properties.len() + old.properties.len() + new.required.len();
        if !self.spend(patterns + names) {
            return;
        }
        self.listed_properties(new, old);
        self.pattern_properties(new, old);
        self.at("additionalProperties", None, |it| {
            it.content_models(
                "ADDITIONAL_PROPERTIES",
                new.other_properties,
                old.other_properties,
            );
        });
        self.required(new, old);
        self.dependencies(new, old);
    }

    fn listed_properties(&mut self, new: &'a JsonNode, old: &'a JsonNode) {
        for (name, &property) in &new.properties {
            self.at("properties", Some(name), |it| {
                match old.properties.get(name) {
                    Some(&written) => it.nodes(property, written),
                    None => {
                        let by_pattern = it.matching(old, name);
                        if !by_pattern
                            .iter()
                            .any(|written| it.covers(property, *written))
                        {
                            it.added(
                                "PROPERTY",
                                property,
                                *by_pattern.first().unwrap_or(&old.other_properties),
                            );
                        }
                    }
                }
            });
        }
        for (name, &written) in &old.properties {
            let mut models = self.matching(new, name);
            if models.is_empty() && !new.properties.contains_key(name) {
                models.push(new.other_properties);
            }
            // The writer's own patterns narrow the property too.
            let narrowing = if models.is_empty() {
                Vec::new()
            } else {
                self.matching(old, name)
            };
            for model in models {
                if !narrowing.iter().any(|it| self.covers(model, *it)) {
                    self.at("properties", Some(name), |it| {
                        it.removed("PROPERTY", model, written)
                    });
                }
            }
        }
    }

    /// Patterns that differ are taken to match different names.
    fn pattern_properties(&mut self, new: &JsonNode, old: &JsonNode) {
        for (pattern, &property) in &new.pattern_properties {
            self.at("patternProperties", Some(pattern), |it| {
                match old.pattern_properties.get(pattern) {
                    Some(&written) => it.nodes(property, written),
                    None => it.added("PROPERTY", property, old.other_properties),
                }
            });
        }
        for (pattern, &written) in &old.pattern_properties {
            if !new.pattern_properties.contains_key(pattern) {
                self.at("patternProperties", Some(pattern), |it| {
                    it.removed("PROPERTY", new.other_properties, written)
                });
            }
        }
    }

    /// The subschemas of the patterns that match the name.
    fn matching(&mut self, node: &'a JsonNode, name: &str) -> Vec<JsonNodeId> {
        let mut matching = Vec::new();
        for (pattern, id) in &node.pattern_properties {
            let is_compiled = self.patterns.contains_key(pattern.as_str());
            if !self.spend(if is_compiled {
                1 + name.len() / 16
            } else {
                STEPS_TO_COMPILE_A_PATTERN
            }) {
                break;
            }
            let compile = || pattern_validator(pattern, COMPILED_PATTERN_BYTES_MAX);
            let validator = self.patterns.entry(pattern).or_insert_with(compile);
            if validator
                .as_ref()
                .is_some_and(|it| it.is_valid(&Value::from(name)))
            {
                matching.push(*id);
            }
        }
        matching
    }

    /// Only the reader lists the member. `kind` is `PROPERTY` or `ITEM`.
    fn added(&mut self, kind: &str, member: JsonNodeId, model: JsonNodeId) {
        if self.covers(member, model) {
            return;
        }
        let (error_type, why) = if self.writer_allows_anything(model) {
            (
                "ADDED_TO_OPEN",
                "is only in the reader's schema and restricts its values, but the writer's schema allows any \
                 value there (open content model)",
            )
        } else {
            (
                "ADDED_NOT_COVERED_BY_PARTIALLY_OPEN",
                "is only in the reader's schema, and rejects values that the writer's schema allows for \
                 additional properties or items",
            )
        };
        self.report(
            &format!("{kind}_{error_type}_CONTENT_MODEL"),
            &format!("The {}", kind.to_lowercase()),
            why,
        );
    }

    /// Only the writer lists the member.
    fn removed(&mut self, kind: &str, model: JsonNodeId, member: JsonNodeId) {
        if self.covers(model, member) {
            return;
        }
        let (error_type, why) = match model {
            NOTHING => (
                "REMOVED_FROM_CLOSED",
                "is only in the writer's schema, and the reader's schema allows no additional properties \
                 or items there",
            ),
            _ => (
                "REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN",
                "is only in the writer's schema, and allows values that the reader's schema rejects for \
                 additional properties or items",
            ),
        };
        self.report(
            &format!("{kind}_{error_type}_CONTENT_MODEL"),
            &format!("The {}", kind.to_lowercase()),
            why,
        );
    }

    fn content_models(&mut self, name: &str, new: JsonNodeId, old: JsonNodeId) {
        if new != NOTHING && !self.writer_allows_anything(old) {
            self.nodes(new, old);
        } else if !self.covers(new, old) {
            let change = if new == NOTHING {
                "REMOVED"
            } else {
                "NARROWED"
            };
            self.report(
                &format!("{name}_{change}"),
                "The rule for additional properties or items",
                "is stricter in the reader's schema",
            );
        }
    }

    /// As in Confluent's registry, a default stands in for a value that was not written.
    fn required(&mut self, new: &JsonNode, old: &JsonNode) {
        for name in new.required.difference(&old.required) {
            let property = new.properties.get(name);
            if property.is_some_and(|it| self.has_default(*it)) {
                continue;
            }
            let is_added = property.is_some() && !old.properties.contains_key(name);
            let error_type = if is_added && !self.writer_allows_anything(old.other_properties) {
                "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL"
            } else {
                "REQUIRED_ATTRIBUTE_ADDED"
            };
            let why = "is required only in the reader's schema, and has no default";
            self.at("required", Some(name), |it| {
                it.report(error_type, "The property", why)
            });
        }
    }

    fn has_default(&self, id: JsonNodeId) -> bool {
        let node = &self.reader().nodes[id];
        node.has_default || node.targets.first().is_some_and(|it| self.has_default(*it))
    }

    fn dependencies(&mut self, new: &JsonNode, old: &JsonNode) {
        for (name, names) in &new.dependent_names {
            let error_type = match old.dependent_names.get(name) {
                _ if !self.spend(1 + names.len()) || names.is_subset(&old.required) => continue,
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
        for index in 0..listed {
            self.at("items", Some(&index.to_string()), |it| {
                match (new.tuple.get(index), old.tuple.get(index)) {
                    (Some(&item), Some(&written)) => it.nodes(item, written),
                    (Some(&item), None) => it.added("ITEM", item, old.other_items),
                    (None, _) => it.removed("ITEM", new.other_items, old.tuple[index]),
                }
            });
        }
        match listed {
            0 => self.at("items", None, |it| {
                it.nodes(new.other_items, old.other_items)
            }),
            _ => self.at("additionalItems", None, |it| {
                it.content_models("ADDITIONAL_ITEMS", new.other_items, old.other_items)
            }),
        }
        if new.unique_items && !old.unique_items {
            self.keyword("uniqueItems", "UNIQUE_ITEMS_ADDED", ONLY_THE_READERS);
        }
    }
}
