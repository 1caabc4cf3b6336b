//! The rules of compatibility for types, enums, bounds and patterns.

use std::cmp::Ordering::{self, Greater, Less};

use serde_json::Number;

use super::compare::JsonComparison;
use super::node::{JsonNode, order, whole};
use super::parts::JsonType;

/// The keyword, how its error types begin, the type that it restricts, and in which direction it narrows them.
const BOUNDS: [(&str, &str, JsonType, Ordering); 12] = [
    ("maximum", "MAXIMUM", JsonType::Number, Less),
    ("minimum", "MINIMUM", JsonType::Number, Greater),
    (
        "exclusiveMaximum",
        "EXCLUSIVE_MAXIMUM",
        JsonType::Number,
        Less,
    ),
    (
        "exclusiveMinimum",
        "EXCLUSIVE_MINIMUM",
        JsonType::Number,
        Greater,
    ),
    ("maxLength", "MAX_LENGTH", JsonType::String, Less),
    ("minLength", "MIN_LENGTH", JsonType::String, Greater),
    ("maxItems", "MAX_ITEMS", JsonType::Array, Less),
    ("minItems", "MIN_ITEMS", JsonType::Array, Greater),
    ("maxContains", "MAX_CONTAINS", JsonType::Array, Less),
    ("minContains", "MIN_CONTAINS", JsonType::Array, Greater),
    ("maxProperties", "MAX_PROPERTIES", JsonType::Object, Less),
    ("minProperties", "MIN_PROPERTIES", JsonType::Object, Greater),
];
pub(super) const ONLY_THE_READERS: &str = "is only in the reader's schema";
const DIFFERENT: &str = "is different in the reader's schema";
pub(super) const STRICTER: &str = "is stricter in the reader's schema";

impl<'a> JsonComparison<'a> {
    /// Both types are of one family.
    pub(super) fn keywords(
        &mut self,
        (new, ours): (&'a JsonNode, JsonType),
        (old, theirs): (&'a JsonNode, JsonType),
    ) {
        if (ours, theirs) == (JsonType::Integer, JsonType::Number) {
            self.report("TYPE_NARROWED", "The type", STRICTER);
        }
        self.bounds(new, old, ours.family());
        match (ours.family(), &new.pattern, &old.pattern) {
            (JsonType::Number, ..) => self.multiples(new, old),
            (JsonType::Object, ..) => self.objects(new, old),
            (JsonType::Array, ..) => self.arrays(new, old),
            (JsonType::String, Some(_), None) => {
                self.keyword("pattern", "PATTERN_ADDED", ONLY_THE_READERS)
            }
            (JsonType::String, Some(ours), Some(theirs)) if ours != theirs => {
                self.keyword("pattern", "PATTERN_CHANGED", DIFFERENT)
            }
            _ => {}
        }
    }

    pub(super) fn keyword(&mut self, keyword: &'static str, error_type: &str, why: &str) {
        self.at(keyword, None, |it| {
            it.report(error_type, "The keyword", why)
        });
    }

    pub(super) fn values(&mut self, new: &JsonNode, old: &JsonNode) {
        if self.spend(old.values.len()) && !old.values.is_subset(&new.values) {
            let change = if new.values.is_subset(&old.values) {
                "NARROWED"
            } else {
                "CHANGED"
            };
            self.keyword(
                "enum",
                &format!("ENUM_ARRAY_{change}"),
                "is missing values that the writer's schema allows",
            );
        }
    }

    pub(super) fn constants(&mut self, new: &JsonNode, old: &JsonNode) {
        if new.constant != old.constant {
            self.keyword("const", "ENUM_ARRAY_CHANGED", DIFFERENT);
        }
    }

    fn bounds(&mut self, new: &JsonNode, old: &JsonNode, family: JsonType) {
        for (keyword, name, _, narrower) in BOUNDS.into_iter().filter(|it| it.2 == family) {
            let (change, why) = match (new.numbers.get(keyword), old.numbers.get(keyword), narrower)
            {
                (None, ..) => continue,
                (Some(ours), Some(theirs), _) if order(ours, theirs) != narrower => continue,
                (_, None, _) => ("ADDED", ONLY_THE_READERS),
                (.., Less) => ("DECREASED", STRICTER),
                _ => ("INCREASED", STRICTER),
            };
            self.keyword(keyword, &format!("{name}_{change}"), why);
        }
    }

    fn multiples(&mut self, new: &JsonNode, old: &JsonNode) {
        let Some(factor) = new.numbers.get("multipleOf") else {
            return;
        };
        let (error_type, why) = match old.numbers.get("multipleOf") {
            Some(written) if divides(factor, written) => return,
            Some(written) if divides(written, factor) => ("MULTIPLE_OF_EXPANDED", STRICTER),
            Some(_) => (
                "MULTIPLE_OF_CHANGED",
                "is not a divisor of the value in the writer's schema",
            ),
            None => ("MULTIPLE_OF_ADDED", ONLY_THE_READERS),
        };
        self.keyword("multipleOf", error_type, why);
    }
}

fn divides(factor: &Number, multiple: &Number) -> bool {
    if let (Some(factor), Some(multiple)) = (whole(factor), whole(multiple)) {
        return multiple.checked_rem(factor) == Some(0);
    }
    // 0.1 divides 0.3, though not as floats.
    let quotient = multiple.as_f64().unwrap_or(f64::NAN) / factor.as_f64().unwrap_or(f64::NAN);
    (quotient - quotient.round()).abs() <= quotient.abs() * 4.0 * f64::EPSILON
}
