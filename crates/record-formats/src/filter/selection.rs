//! All conditions of one search.

use ottla_protocol::records::RecordHeader;
use ottla_schema::RecordPart;

use super::expression::FilterExpression;
use crate::decode::{Content, DecodedRecord};
use crate::json::{indented_json, string_of};

/// A record is selected if all conditions hold.
#[derive(Debug, Default)]
pub struct RecordFilter {
    /// In lower case.
    text: Option<String>,
    key: Option<String>,
    /// Names, each perhaps with a value.
    headers: Vec<(String, Option<String>)>,
    expression: Option<FilterExpression>,
    /// Whether the texts may have been copied from a page.
    is_pasted: bool,
}

impl RecordFilter {
    /// `text` may be anywhere in the key, the value or the headers, in any letter case. `key` is the whole key. Each of
    /// `headers` is `name` or `name=value`.
    pub fn new<'a>(
        text: Option<&str>,
        key: Option<&str>,
        headers: impl IntoIterator<Item = &'a str>,
        expression: Option<FilterExpression>,
    ) -> RecordFilter {
        let header = |text: &str| match text.split_once('=') {
            Some((name, value)) => (name.to_owned(), Some(value.to_owned())),
            None => (text.to_owned(), None),
        };
        RecordFilter {
            text: text.map(str::to_lowercase),
            key: key.map(str::to_owned),
            headers: headers.into_iter().map(header).collect(),
            expression,
            is_pasted: false,
        }
    }

    /// It then also finds what a page shows in another way: JSON with other white space, and a header as `name: value`. Spaces
    /// around the text and the key are optional.
    pub fn pasted(mut self) -> RecordFilter {
        self.text = self.text.map(|it| it.trim().to_owned());
        for (name, value) in self.headers.iter_mut().filter(|it| it.1.is_none()) {
            if let Some((before, after)) = name.clone().split_once(": ") {
                (*name, *value) = (before.to_owned(), Some(after.to_owned()));
            }
        }
        RecordFilter {
            is_pasted: true,
            ..self
        }
    }

    fn is_key(&self, content: &Content<'_>, wanted: &str) -> bool {
        let is_wanted = |text: &str| {
            text == wanted
                || self.is_pasted
                    && (text == wanted.trim()
                        || content.json().is_some()
                            && indented_json(text, usize::MAX) == indented_json(wanted, usize::MAX))
        };
        // A string with a schema is shown in quotes.
        let unquoted = content.json().and_then(string_of);
        [content.text(), unquoted]
            .iter()
            .flatten()
            .any(|it| is_wanted(it))
    }

    fn has_text(&self, content: &Content<'_>, wanted: &str) -> bool {
        let dense = |text: &str| text.replace(char::is_whitespace, "");
        content.text().is_some_and(|text| {
            let text = text.to_lowercase();
            text.contains(wanted)
                || self.is_pasted && wanted.contains('"') && dense(&text).contains(&dense(wanted))
        })
    }

    pub fn is_empty(&self) -> bool {
        self.text.is_none()
            && self.key.is_none()
            && self.headers.is_empty()
            && self.expression.is_none()
    }

    /// The paths that were looked for, but that no record had. They are probably mistyped.
    pub fn missing_paths(&self) -> Vec<&str> {
        self.expression
            .as_ref()
            .map(FilterExpression::missing_paths)
            .unwrap_or_default()
    }

    /// Whether the expression may have selected a value that this tombstone deletes.
    pub fn may_have_matched(&self, tombstone: &DecodedRecord<'_>) -> bool {
        let expression = self.expression.as_ref();
        expression.is_none_or(|it| it.may_have_held(tombstone))
    }

    /// What is cheap comes first: a record is decoded only if that is needed.
    pub fn matches(&self, decoded: &DecodedRecord<'_>) -> bool {
        let headers = &decoded.record.headers;
        let has_header = |(name, value): &(String, Option<String>)| {
            let mut named = headers.iter().filter(|it| it.key == name.as_bytes());
            named.any(|it| {
                value
                    .as_ref()
                    .is_none_or(|value| it.value.as_deref() == Some(value.as_bytes()))
            })
        };
        let has_key = |wanted: &String| self.is_key(&decoded.part(RecordPart::Key).content, wanted);
        let has_text = |wanted: &String| {
            let is_in = |content: &Content<'_>| self.has_text(content, wanted);
            let is_line = |header: &RecordHeader| {
                let line = [
                    &header.key[..],
                    b": ",
                    header.value.as_deref().unwrap_or(b"null"),
                ]
                .concat();
                is_in(&Content::of(&line))
            };
            let mut in_headers = headers
                .iter()
                .flat_map(|it| [Some(&*it.key), it.value.as_deref()])
                .flatten();
            [RecordPart::Value, RecordPart::Key]
                .into_iter()
                .any(|it| is_in(&decoded.part(it).content))
                || in_headers.any(|it| is_in(&Content::of(it)))
                || self.is_pasted && wanted.contains(": ") && headers.iter().any(is_line)
        };
        self.headers.iter().all(has_header)
            && self.key.as_ref().is_none_or(has_key)
            && self.expression.as_ref().is_none_or(|it| it.holds(decoded))
            && self.text.as_ref().is_none_or(has_text)
    }
}
