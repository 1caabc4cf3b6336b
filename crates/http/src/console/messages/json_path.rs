//! A condition on JSON, such as `$.items[*].price > 10`. It has no recursion and no patterns, so it visits each value
//! at most once, whoever has written it.

use std::cmp::Ordering;

use serde_json::Value;

const STEPS_MAX: usize = 32;

#[derive(Debug, PartialEq)]
enum PathStep {
    Member(String),
    Item(usize),
    Each,
}

#[derive(Debug, PartialEq)]
pub(super) struct JsonCondition {
    steps: Vec<PathStep>,
    /// Without one, there only has to be a value at the path.
    comparison: Option<(&'static str, Value)>,
}

impl JsonCondition {
    pub(super) fn parse(text: &str) -> Result<JsonCondition, String> {
        let wrong = |rest: &str| {
            format!(
                "The JSON path is invalid at \"{rest}\". A valid example: $.items[*].price > 10"
            )
        };
        let text = text.trim();
        let dotted = format!(".{text}");
        let mut rest = text
            .strip_prefix('$')
            .unwrap_or(if text.starts_with(['.', '[']) {
                text
            } else {
                &dotted
            });
        let mut steps = Vec::new();
        while rest.starts_with(['.', '[']) {
            let (step, after) = read_step(rest)
                .filter(|_| steps.len() < STEPS_MAX)
                .ok_or_else(|| wrong(rest))?;
            steps.push(step);
            rest = after;
        }
        let rest = rest.trim_start();
        if rest.is_empty() {
            return Ok(JsonCondition {
                steps,
                comparison: None,
            });
        }
        let operators = ["==", "!=", "<=", ">=", "=", "<", ">"];
        let operator = operators
            .into_iter()
            .find(|it| rest.starts_with(it))
            .ok_or_else(|| wrong(rest))?;
        let operand = rest[operator.len()..].trim();
        let unquoted = operand
            .strip_prefix('\'')
            .and_then(|it| it.strip_suffix('\''))
            .unwrap_or(operand);
        let operand = serde_json::from_str(operand).unwrap_or_else(|_| unquoted.into());
        Ok(JsonCondition {
            steps,
            comparison: Some((operator, operand)),
        })
    }

    /// Whether it holds for any value at the path.
    pub(super) fn holds(&self, json: &Value) -> bool {
        self.holds_below(json, &self.steps)
    }

    fn holds_below(&self, json: &Value, steps: &[PathStep]) -> bool {
        let Some((step, rest)) = steps.split_first() else {
            return self
                .comparison
                .as_ref()
                .is_none_or(|(operator, operand)| compare(json, operator, operand));
        };
        let below = |json| self.holds_below(json, rest);
        match (step, json) {
            (PathStep::Member(name), _) => json.get(name).is_some_and(below),
            (PathStep::Item(index), _) => json.get(index).is_some_and(below),
            (PathStep::Each, Value::Array(items)) => items.iter().any(below),
            (PathStep::Each, Value::Object(members)) => members.values().any(below),
            (PathStep::Each, _) => false,
        }
    }
}

fn read_step(text: &str) -> Option<(PathStep, &str)> {
    if let Some(rest) = text.strip_prefix(".*").or(text.strip_prefix("[*]")) {
        return Some((PathStep::Each, rest));
    }
    if let Some(rest) = text.strip_prefix('.') {
        let end = rest
            .find(['.', '[', ' ', '=', '!', '<', '>'])
            .unwrap_or(rest.len());
        return (end > 0).then(|| (PathStep::Member(rest[..end].to_owned()), &rest[end..]));
    }
    for (open, close) in [("[\"", "\"]"), ("['", "']")] {
        if let Some(rest) = text.strip_prefix(open) {
            let (name, rest) = rest.split_once(close)?;
            return Some((PathStep::Member(name.to_owned()), rest));
        }
    }
    let (index, rest) = text.strip_prefix('[')?.split_once(']')?;
    Some((PathStep::Item(index.parse().ok()?), rest))
}

fn compare(found: &Value, operator: &str, operand: &Value) -> bool {
    let order = match (found, operand) {
        // Protobuf's JSON has 64-bit numbers as strings.
        (Value::String(text), Value::Number(_)) => {
            return text.parse().map_or(operator == "!=", |it| {
                compare(&Value::Number(it), operator, operand)
            });
        }
        (Value::Number(a), Value::Number(b)) => match a.as_i128().zip(b.as_i128()) {
            Some((a, b)) => Some(a.cmp(&b)),
            None => a.as_f64().partial_cmp(&b.as_f64()),
        },
        (Value::String(a), Value::String(b)) => Some(a.cmp(b)),
        _ => (found == operand).then_some(Ordering::Equal),
    };
    match operator {
        "<" => order.is_some_and(Ordering::is_lt),
        "<=" => order.is_some_and(Ordering::is_le),
        ">" => order.is_some_and(Ordering::is_gt),
        ">=" => order.is_some_and(Ordering::is_ge),
        "!=" => order != Some(Ordering::Equal),
        _ => order == Some(Ordering::Equal),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_condition_holds_if_any_value_at_its_path_fits() {
        let order = json!({"id": "9007199254740993", "a b": null, "to": "Ann", "items": [{"price": 3}, {"price": 10.5}]});
        let holds = |text| JsonCondition::parse(text).unwrap().holds(&order);
        for text in [
            "$",
            "to",
            "$.to = Ann",
            "to=='Ann'",
            "$[\"a b\"] == null",
            "$.items[*].price > 10",
            "items[0].* <= 3",
            "id = 9007199254740993",
            "to != 1",
        ] {
            assert!(holds(text), "{text}");
        }
        for text in [
            "$.from",
            "from != 1",
            "to = ann",
            "items[2]",
            "items[0].price > 3",
            "id = 9007199254740992",
            "to > 1",
        ] {
            assert!(!holds(text), "{text}");
        }
    }

    #[test]
    fn a_path_that_cannot_be_read_is_refused_with_its_place() {
        for text in [
            "$..a",
            "$.a[",
            "$.a[-1]",
            "$.a b",
            "$['a",
            "$é",
            &".a".repeat(33),
        ] {
            assert!(
                JsonCondition::parse(text)
                    .unwrap_err()
                    .contains("is invalid at"),
                "{text}"
            );
        }
    }
}
