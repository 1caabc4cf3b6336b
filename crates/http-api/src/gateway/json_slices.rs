//! Takes JSON apart without building values, so that numbers and the order of keys stay as their sender wrote them, and a
//! large body takes no further memory.

use serde::de::{DeserializeOwned, IgnoredAny};

use super::error::{GatewayError, GatewayErrorCode};
use super::limits::{MEMBERS_MAX, PRODUCED_RECORDS_MAX};
use crate::registry::shown;

/// One valid value, without white space around it.
#[derive(Clone, Copy, Debug)]
pub(super) struct JsonSlice<'a>(&'a str);

impl<'a> JsonSlice<'a> {
    pub(super) fn parse(text: &'a str) -> Result<JsonSlice<'a>, GatewayError> {
        serde_json::from_str::<IgnoredAny>(text).map_err(|why| {
            GatewayErrorCode::BadRequest
                .because(format!("The request body is not valid JSON: {why}"))
        })?;
        Ok(JsonSlice(text.trim_ascii()))
    }

    pub(super) fn text(self) -> &'a str {
        self.0
    }

    pub(super) fn is_null(self) -> bool {
        self.0 == "null"
    }

    /// For strings, numbers and booleans. `None` if it is not a `T`.
    pub(super) fn scalar<T: DeserializeOwned>(self) -> Option<T> {
        serde_json::from_str(self.0).ok()
    }

    /// The records of a request. `what` begins a message.
    pub(super) fn items(self, what: &str) -> Result<Vec<JsonSlice<'a>>, GatewayError> {
        let items = self.parts('[', PRODUCED_RECORDS_MAX + 1);
        let items = items.ok_or_else(|| unprocessable(format!("{what} must be a JSON array.")))?;
        if items.len() > PRODUCED_RECORDS_MAX {
            let message = format!("A request can contain at most {PRODUCED_RECORDS_MAX} records.");
            return Err(GatewayErrorCode::TooLarge.because(message));
        }
        Ok(items)
    }

    /// Without those that are null. `what` begins a message.
    pub(super) fn members(self, what: &str) -> Result<Vec<(String, JsonSlice<'a>)>, GatewayError> {
        let parts = self.parts('{', 2 * (MEMBERS_MAX + 1));
        let parts = parts.ok_or_else(|| unprocessable(format!("{what} must be a JSON object.")))?;
        if parts.len() > 2 * MEMBERS_MAX {
            let message = format!("{what} has more than {MEMBERS_MAX} fields.");
            return Err(unprocessable(message));
        }
        let mut members: Vec<(String, JsonSlice<'a>)> = Vec::new();
        for [name, value] in parts.as_chunks().0 {
            let name: String = name.scalar().unwrap_or_default();
            if members.iter().any(|it| it.0 == name) {
                return Err(unprocessable(format!(
                    "{what} contains the field '{}' twice.",
                    shown(&name)
                )));
            }
            members.push((name, *value));
        }
        members.retain(|it| !it.1.is_null());
        Ok(members)
    }

    /// The items of an array, or the names and values of an object in turn.
    fn parts(self, opening: char, count_max: usize) -> Option<Vec<JsonSlice<'a>>> {
        let mut rest = self.0.strip_prefix(opening)?.trim_ascii_start();
        let mut parts = Vec::new();
        while parts.len() < count_max && !rest.starts_with([']', '}']) {
            let (part, after) = ottla_record_formats::json::split_value(rest)?;
            parts.push(JsonSlice(part));
            let after = after.trim_ascii_start();
            rest = after.trim_start_matches([',', ':']).trim_ascii_start();
        }
        Some(parts)
    }
}

pub(super) fn unprocessable(message: impl Into<String>) -> GatewayError {
    GatewayErrorCode::Unprocessable.because(message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_and_items_keep_their_text() {
        let json = JsonSlice::parse(r#" { "a" : [ 1.10 ,"]", {} ] , "n":null,"\u0062":-1e999} "#);
        let members = json.unwrap().members("It").unwrap();
        let texts: Vec<_> = members.iter().map(|it| (&*it.0, it.1.text())).collect();
        assert_eq!(texts, [("a", r#"[ 1.10 ,"]", {} ]"#), ("b", "-1e999")]);
        let items = members[0].1.items("It").unwrap();
        let texts: Vec<_> = items.iter().map(|it| it.text()).collect();
        assert_eq!(texts, ["1.10", r#""]""#, "{}"]);
        assert!(members[1].1.items("It").is_err());
    }
}
