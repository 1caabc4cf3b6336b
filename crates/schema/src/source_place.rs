//! Follows an encoding through the schema of the source, so that a value that a program has not changed keeps its meaning.
//!
//! JSON has no type for bytes, so they are strings in base64. If one schema has a string where the other has bytes, the
//! value is converted as Avro's schema resolution and Protobuf's wire format do: the bytes are the text in UTF-8.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::avro::AvroPlace;
#[cfg(feature = "schemas")]
use crate::protobuf::ProtobufPlace;

/// What a string in JSON stands for.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum TextKind {
    Text,
    Base64,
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
    is_source_text: Option<&dyn Fn(&str) -> bool>,
) -> Result<Cow<'t, str>, String> {
    let is_other_kind = source
        .and_then(SourcePlace::text_kind)
        .is_some_and(|it| it != wanted);
    if !is_other_kind || !is_source_text.is_some_and(|it| it(text)) {
        return Ok(text.into());
    }
    match wanted {
        TextKind::Base64 => Ok(STANDARD.encode(text).into()),
        TextKind::Text => {
            let bytes = STANDARD.decode(text).ok();
            let text = bytes.and_then(|it| String::from_utf8(it).ok());
            text.map(Cow::from).ok_or_else(|| {
                "the source has bytes that are not valid UTF-8, so they cannot become a string"
                    .to_owned()
            })
        }
    }
}
