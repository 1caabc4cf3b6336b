//! How keys and values are embedded in JSON, and the media type of each format.

use hyper::HeaderMap;
use hyper::header::ACCEPT;
use ottla_schema::SchemaType;

use super::error::{GatewayError, GatewayErrorCode};

/// The media type of bodies without records.
pub(super) const KAFKA_JSON: &str = "application/vnd.kafka.v2+json";

/// A client that accepts one of these media types accepts any format.
const GENERIC_TYPES: [&str; 6] = [
    "",
    "*/*",
    "application/*",
    "application/json",
    "application/vnd.kafka+json",
    KAFKA_JSON,
];

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum EmbeddedFormat {
    /// In base64.
    Binary,
    Json,
    Schema(SchemaType),
    /// The whole record is an event.
    CloudEvents,
}

struct FormatNames {
    format: EmbeddedFormat,
    /// The value of `format` in a consumer's settings.
    name: &'static str,
    media_type: &'static str,
}

#[rustfmt::skip]
const FORMATS: [FormatNames; 6] = [
    FormatNames { format: EmbeddedFormat::Binary, name: "binary", media_type: "application/vnd.kafka.binary.v2+json" },
    FormatNames { format: EmbeddedFormat::Json, name: "json", media_type: "application/vnd.kafka.json.v2+json" },
    FormatNames { format: EmbeddedFormat::Schema(SchemaType::Avro), name: "avro", media_type: "application/vnd.kafka.avro.v2+json" },
    FormatNames { format: EmbeddedFormat::Schema(SchemaType::Json), name: "jsonschema", media_type: "application/vnd.kafka.jsonschema.v2+json" },
    FormatNames { format: EmbeddedFormat::Schema(SchemaType::Protobuf), name: "protobuf", media_type: "application/vnd.kafka.protobuf.v2+json" },
    FormatNames { format: EmbeddedFormat::CloudEvents, name: "cloudevents", media_type: "application/cloudevents-batch+json" },
];

impl EmbeddedFormat {
    pub(super) fn from_name(name: &str) -> Option<EmbeddedFormat> {
        let found = FORMATS
            .iter()
            .find(|names| names.name.eq_ignore_ascii_case(name));
        found.map(|names| names.format)
    }

    pub(super) fn from_media_type(media_type: &str) -> Option<EmbeddedFormat> {
        let found = FORMATS.iter().find(|names| names.media_type == media_type);
        found.map(|names| names.format)
    }

    pub(super) fn media_type(self) -> &'static str {
        let found = FORMATS.iter().find(|names| names.format == self);
        found.expect("the table has all formats").media_type
    }

    /// The first format that `Accept` names; if `only` is given, it has to be that.
    pub(super) fn accepted(
        headers: &HeaderMap,
        only: Option<EmbeddedFormat>,
    ) -> Result<EmbeddedFormat, GatewayError> {
        let lines = headers.get_all(ACCEPT).iter();
        let ranges = lines.flat_map(|it| it.to_str().unwrap_or("?").split(','));
        let ranges: Vec<_> = ranges.map(essence).collect();
        let mut named = ranges.iter().filter_map(|it| Self::from_media_type(it));
        let takes_any = ranges.is_empty() || ranges.iter().any(|it| GENERIC_TYPES.contains(&&**it));
        let default = only.unwrap_or(EmbeddedFormat::Binary);
        let found = named.find(|it| only.is_none_or(|only| only == *it));
        found.or(takes_any.then_some(default)).ok_or_else(|| {
            GatewayErrorCode::FormatMismatch.because(format!(
                "The Accept header must include a format that is supported for these records, such as {}.",
                default.media_type()
            ))
        })
    }
}

/// A media type in lower case, without its parameters.
pub(super) fn essence(media_type: &str) -> String {
    let essence = media_type.split(';').next().unwrap_or_default();
    essence.trim().to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_named_format_wins_over_a_wildcard_and_a_consumer_has_only_its_own() {
        use EmbeddedFormat::{Binary, Json};
        let json = "Application/vnd.kafka.json.v2+json; q=0.9";
        for (accept, only, expected) in [
            ("*/*", None, Some(Binary)),
            (&format!("*/*, {json}"), None, Some(Json)),
            ("application/json", Some(Json), Some(Json)),
            (json, Some(Binary), None),
            ("text/html", None, None),
        ] {
            let headers = HeaderMap::from_iter([(ACCEPT, accept.parse().unwrap())]);
            assert_eq!(EmbeddedFormat::accepted(&headers, only).ok(), expected);
        }
    }

    #[test]
    fn each_format_is_found_by_its_name_in_any_case_and_by_its_media_type() {
        for names in FORMATS {
            let format = Some(names.format);
            assert_eq!(
                EmbeddedFormat::from_name(&names.name.to_uppercase()),
                format
            );
            assert_eq!(
                EmbeddedFormat::from_media_type(names.format.media_type()),
                format
            );
        }
        assert_eq!(EmbeddedFormat::from_name("xml"), None);
        assert_eq!(EmbeddedFormat::from_media_type(KAFKA_JSON), None);
    }

    #[test]
    fn a_request_without_accept_gets_the_default_format() {
        let accepted = |only| EmbeddedFormat::accepted(&HeaderMap::new(), only).unwrap();
        assert_eq!(accepted(None), EmbeddedFormat::Binary);
        assert_eq!(accepted(Some(EmbeddedFormat::Json)), EmbeddedFormat::Json);
    }
}
