//! Follows an encoding through the schema of the source, so that a value that a program has not changed keeps its meaning.
//!
//! JSON has no type for bytes, so they are strings in base64. If one schema has a string where the other has bytes, the
//! value is converted as Avro's schema resolution and Protobuf's wire format do: the bytes are the text in UTF-8.
//! That also applies to a string that a program has moved to another field, unless it writes `{"@literal": STRING}`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::avro::{AvroJson, AvroPlace};
#[cfg(feature = "schemas")]
use crate::protobuf::ProtobufPlace;
use crate::schema::Schema;

const LITERAL_MEMBER: &str = "@literal";

/// What a string in JSON stands for.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum TextKind {
    Text,
    Base64,
}

/// Whether the source has this string, and if a kind is given, whether it has the string only in fields of that kind.
pub type SourceTextCheck<'a> = &'a dyn Fn(&str, Option<TextKind>) -> bool;

/// The strings in the JSON of a source, without the names of members.
#[derive(Default)]
pub struct SourceTexts(BTreeMap<String, Option<TextKind>>);

impl SourceTexts {
    /// `schema` comes with the Protobuf message type. A text that is not valid JSON has no strings.
    pub fn of(json: &[u8], schema: Option<(&Schema, Option<&str>)>) -> SourceTexts {
        let parsed = str::from_utf8(json).ok().map(AvroJson::parse_exact);
        let root = schema.and_then(|(schema, message)| schema.root_place(message));
        let mut values = Vec::from_iter(parsed.and_then(Result::ok).map(|it| (it, root)));
        let mut texts = BTreeMap::new();
        while let Some((value, place)) = values.pop() {
            let inner = |name: Option<&str>| {
                let place = place.as_ref()?;
                let branch = || place.avro()?.branch_named(name?).map(SourcePlace::Avro);
                branch().or_else(|| place.inner(name))
            };
            match value {
                AvroJson::String(text) => {
                    let kind = place.as_ref().and_then(SourcePlace::text_kind);
                    let known = texts.entry(text).or_insert(kind);
                    *known = known.filter(|it| Some(*it) == kind);
                }
                AvroJson::Array(items) => {
                    values.extend(items.into_iter().map(|it| (it, inner(None))))
                }
                AvroJson::Object(members) => {
                    values.extend(
                        members
                            .into_iter()
                            .map(|(name, it)| (it, inner(Some(&name)))),
                    );
                }
                _ => {}
            }
        }
        SourceTexts(texts)
    }

    /// See [`SourceTextCheck`].
    pub fn contains(&self, text: &str, kind: Option<TextKind>) -> bool {
        self.0
            .get(text)
            .is_some_and(|it| kind.is_none() || *it == kind)
    }
}

/// Returns the string in `{"@literal": STRING}`, which is not converted.
pub(crate) fn literal(value: &AvroJson) -> Option<&AvroJson> {
    match value {
        AvroJson::Object(members) => match &members[..] {
            [(name, text @ AvroJson::String(_))] if name == LITERAL_MEMBER => Some(text),
            _ => None,
        },
        _ => None,
    }
}

/// The type that the source has at the place that is being encoded.
#[derive(Clone)]
pub(crate) enum SourcePlace<'a> {
    Avro(AvroPlace<'a>),
    #[cfg(feature = "schemas")]
    Protobuf(ProtobufPlace),
}

impl<'a> SourcePlace<'a> {
    /// The place of a field, or without a name that of the items of an array or the values of a map.
    pub(crate) fn inner(&self, field: Option<&str>) -> Option<SourcePlace<'a>> {
        match self {
            SourcePlace::Avro(place) => place.inner(field).map(SourcePlace::Avro),
            #[cfg(feature = "schemas")]
            SourcePlace::Protobuf(place) => place.inner(field).map(SourcePlace::Protobuf),
        }
    }

    pub(crate) fn avro(&self) -> Option<AvroPlace<'a>> {
        match self {
            SourcePlace::Avro(place) => Some(*place),
            #[cfg(feature = "schemas")]
            SourcePlace::Protobuf(_) => None,
        }
    }

    fn text_kind(&self) -> Option<TextKind> {
        match self {
            SourcePlace::Avro(place) => place.text_kind(),
            #[cfg(feature = "schemas")]
            SourcePlace::Protobuf(place) => place.text_kind(),
        }
    }
}

/// Returns a string of the JSON in the form that the target's type needs. Only a string that the source has is converted.
/// One that a program has computed is already in that form.
pub(crate) fn text_as<'t>(
    wanted: TextKind,
    text: &'t str,
    source: Option<&SourcePlace<'_>>,
    is_source_text: Option<SourceTextCheck<'_>>,
) -> Result<Cow<'t, str>, String> {
    let other = match wanted {
        TextKind::Text => TextKind::Base64,
        TextKind::Base64 => TextKind::Text,
    };
    let is_other_kind = is_source_text.is_some_and(|is_source_text| {
        if source.and_then(SourcePlace::text_kind) == Some(other) {
            return is_source_text(text, None) && !is_source_text(text, Some(wanted));
        }
        let is_digit = |it: u8| it.is_ascii_alphanumeric() || b"+/=".contains(&it);
        let may_be_other =
            other == TextKind::Text || text.len().is_multiple_of(4) && text.bytes().all(is_digit);
        may_be_other && is_source_text(text, Some(other))
    });
    if !is_other_kind {
        return Ok(text.into());
    }
    match wanted {
        TextKind::Base64 => Ok(STANDARD.encode(text).into()),
        TextKind::Text => {
            let bytes = STANDARD.decode(text).ok();
            let text = bytes.and_then(|it| String::from_utf8(it).ok());
            text.map(Cow::from).ok_or_else(|| {
                "the source has bytes that are not valid UTF-8, so they cannot become a string: to keep them in base64, \
                 write {\"@literal\": VALUE}"
                    .to_owned()
            })
        }
    }
}
