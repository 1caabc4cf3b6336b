//! The rules of compatibility for types, enums, bounds and patterns.

use std::cmp::Ordering::{self, Greater, Less};

use serde_json::Number;

use super::compare::JsonComparison;
use super::node::{ARRAY, INTEGER, JsonNode, JsonTypeBits, NUMBER, OBJECT, STRING, order, whole};

/// The keyword, how its error types begin, the types that it restricts, and in which direction it narrows them.
const BOUNDS: [(&str, &str, JsonTypeBits, Ordering); 10] = [
    ("maximum", "MAXIMUM", NUMBER, Less),
    ("minimum", "MINIMUM", NUMBER, Greater),
    ("exclusiveMaximum", "EXCLUSIVE_MAXIMUM", NUMBER, Less),
    ("exclusiveMinimum", "EXCLUSIVE_MINIMUM", NUMBER, Greater),
    ("maxLength", "MAX_LENGTH", STRING, Less),
    ("minLength", "MIN_LENGTH", STRING, Greater),
    ("maxItems", "MAX_ITEMS", ARRAY, Less),
    ("minItems", "MIN_ITEMS", ARRAY, Greater),
    ("maxProperties", "MAX_PROPERTIES", OBJECT, Less),
    ("minProperties", "MIN_PROPERTIES", OBJECT, Greater),
];
pub(super) const ONLY_THE_READERS: &str = "is only in the reader's schema";
const STRICTER: &str = "is stricter in the reader's schema";

impl<'a> JsonComparison<'a> {
    /// `types` are those that the writer may write here.
    pub(super) fn keywords(&mut self, new: &'a JsonNode, old: &'a JsonNode, types: JsonTypeBits) {
        let shared = types & new.types();
        if shared == 0 {
            return self.report(
                "TYPE_CHANGED",
                "The type",
                "is different in the reader's schema",
            );
        }
        let values_fit = self.values(new, old);
        if shared != types && values_fit {
            self.report("TYPE_NARROWED", "The type", STRICTER);
        }
        self.bounds(new, old, shared);
        if shared & NUMBER != 0 {
            self.multiples(new, old, shared);
        }
        if shared & STRING != 0 && new.pattern.is_some() && new.pattern != old.pattern {
            match old.pattern {
                None => self.keyword("pattern", "PATTERN_ADDED", ONLY_THE_READERS),
                Some(_) => self.keyword(
                    "pattern",
                    "PATTERN_CHANGED",
                    "is different in the reader's schema",
                ),
            }
        }
        if shared & OBJECT != 0 {
            self.objects(new, old);
        }
        if shared & ARRAY != 0 {
            self.arrays(new, old);
        }
    }

    pub(super) fn keyword(&mut self, keyword: &'static str, error_type: &str, why: &str) {
        self.at(keyword, None, |it| {
            it.report(error_type, "The keyword", why)
        });
    }

    fn values(&mut self, new: &JsonNode, old: &JsonNode) -> bool {
        let Some(values) = &new.values else {
            return true;
        };
        let error_type = match &old.values {
            Some(written) if !self.spend(written.len()) || written.is_subset(values) => {
                return true;
            }
            Some(written) if !values.is_subset(written) => "ENUM_ARRAY_CHANGED",
            _ => "ENUM_ARRAY_NARROWED",
        };
        self.keyword(
            "enum",
            error_type,
            "is missing values that the writer's schema allows",
        );
        false
    }

    fn bounds(&mut self, new: &JsonNode, old: &JsonNode, types: JsonTypeBits) {
        for (keyword, name, restricted, narrower) in BOUNDS {
            let Some(bound) = new.number(keyword).filter(|_| types & restricted != 0) else {
                continue;
            };
            let is_kept = |by: &str| {
                old.number(by)
                    .is_some_and(|it| order(bound, it) != narrower)
            };
            let is_beyond = |by: &str| {
                old.number(by)
                    .is_some_and(|it| order(it, bound) == narrower)
            };
            let is_implied = match keyword {
                "maximum" => is_kept("exclusiveMaximum"),
                "minimum" => is_kept("exclusiveMinimum"),
                "exclusiveMaximum" => is_beyond("maximum"),
                "exclusiveMinimum" => is_beyond("minimum"),
                _ => narrower == Greater && whole(bound) == Some(0),
            };
            let (change, why) = match (old.number(keyword), narrower) {
                _ if is_implied || is_kept(keyword) => continue,
                (None, _) => ("ADDED", ONLY_THE_READERS),
                (Some(_), Less) => ("DECREASED", STRICTER),
                (Some(_), _) => ("INCREASED", STRICTER),
            };
            self.keyword(keyword, &format!("{name}_{change}"), why);
        }
    }

    fn multiples(&mut self, new: &JsonNode, old: &JsonNode, types: JsonTypeBits) {
        let Some(factor) = new.number("multipleOf") else {
            return;
        };
        let (error_type, why) = match old.number("multipleOf") {
            _ if types & NUMBER == INTEGER && divides(factor, &1.into()) => return,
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
