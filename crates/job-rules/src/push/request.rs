//! The headers of a request, and what a response means.

use bytes::Bytes;
use ottla_protocol::extensions::job_definition::PartFormat;
use ottla_protocol::records::Record;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};

/// Most servers reject a request with more.
const HEADERS_BYTES_MAX: usize = 16 << 10;
const HEADERS_MAX: usize = 64;
/// All but the unreserved characters of RFC 3986.
pub(super) const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
const RESERVED_HEADERS: [&str; 7] = [
    "connection",
    "content-length",
    "content-type",
    "expect",
    "host",
    "transfer-encoding",
    "upgrade",
];

/// Names with their values.
pub type RequestHeaders = Vec<(String, String)>;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum PushOutcome {
    Accepted,
    /// The record becomes a dead letter.
    Rejected,
    /// An error of the application, such as 500.
    Failed,
    /// A status such as 401, 404 or 410, which an endpoint can return for one record or for all.
    Refused,
    /// A timeout, a broken connection, or a proxy's error in place of one.
    Unanswered,
    /// The endpoint asks for fewer requests.
    Busy {
        retry_after_ms: Option<u64>,
    },
    /// Nothing was sent.
    Unreachable,
}

impl PushOutcome {
    pub fn of_status(status: u16, retry_after_ms: Option<u64>) -> PushOutcome {
        match status {
            200..300 => PushOutcome::Accepted,
            400 | 413 | 415 | 422 => PushOutcome::Rejected,
            429 | 503 => PushOutcome::Busy { retry_after_ms },
            500.. if retry_after_ms.is_some() => PushOutcome::Busy { retry_after_ms },
            300..400 | 401 | 403 | 404 | 405 | 410 => PushOutcome::Refused,
            408 | 502 | 504 | 520..=530 => PushOutcome::Unanswered,
            _ => PushOutcome::Failed,
        }
    }

    /// Returns `None` unless the endpoint is busy, and 0 if it has not named a pause.
    pub(super) fn retry_after_ms(self) -> Option<u64> {
        match self {
            PushOutcome::Busy { retry_after_ms } => Some(retry_after_ms.unwrap_or(0)),
            _ => None,
        }
    }

    /// Whether an application has seen the record and has not accepted it, so that another record may well succeed.
    pub(super) fn may_be_of_record(self) -> bool {
        matches!(self, PushOutcome::Failed | PushOutcome::Refused)
    }
}

fn encoded(bytes: &[u8]) -> String {
    percent_encode(&bytes[..bytes.len().min(HEADERS_BYTES_MAX)], ESCAPED).to_string()
}

/// It repeats two headers, because the signature covers only the body.
pub(crate) fn tombstone_body(record: &Record) -> Bytes {
    let key = record.key.as_deref().map(encoded);
    let body = serde_json::json!({"ottla-key": key, "ottla-tombstone": true});
    body.to_string().into()
}

/// Returns the headers that describe a record. `attempt` is its delivery count.
///
/// # Errors
/// They are too large to be sent.
pub fn record_headers(
    (topic, partition): (&str, i32),
    record: &Record,
    (format, message): (PartFormat, Option<&str>),
    attempt: i16,
) -> Result<RequestHeaders, String> {
    let content_type = match format {
        PartFormat::Json | PartFormat::Schema => "application/json",
        PartFormat::Text => "text/plain; charset=utf-8",
        PartFormat::Bytes => "application/octet-stream",
    };
    let known = [
        ("ottla-topic", Some(topic.to_owned())),
        ("ottla-partition", Some(partition.to_string())),
        ("ottla-offset", Some(record.offset.to_string())),
        ("ottla-timestamp", Some(record.timestamp.to_string())),
        ("ottla-attempt", Some(attempt.to_string())),
        ("ottla-key", record.key.as_deref().map(encoded)),
        (
            "ottla-tombstone",
            record.value.is_none().then(|| "true".to_owned()),
        ),
        (
            "ottla-value-message",
            message.map(|it| encoded(it.as_bytes())),
        ),
        ("content-type", Some(content_type.to_owned())),
    ];
    let known = known
        .into_iter()
        .filter_map(|(name, value)| Some((name.to_owned(), value?)));
    let own = record.headers.iter().take(HEADERS_MAX);
    let own = own.map(|it| {
        (
            format!("ottla-header-{}", encoded(&it.key)),
            encoded(it.value.as_deref().unwrap_or_default()),
        )
    });
    let headers = Vec::from_iter(known.chain(own));
    if record.headers.len() > HEADERS_MAX {
        Err(format!("the record has more than {HEADERS_MAX} headers"))
    } else if headers
        .iter()
        .map(|it| it.0.len() + it.1.len())
        .sum::<usize>()
        > HEADERS_BYTES_MAX
    {
        Err(format!(
            "the key and the headers of the record exceed {} KiB as HTTP headers",
            HEADERS_BYTES_MAX >> 10
        ))
    } else {
        Ok(headers)
    }
}

/// Parses the value of `ottla.push.headers`.
///
/// # Errors
/// A line is invalid. The text does not quote it, because it may be a secret.
pub fn parse_headers(text: &str) -> Result<RequestHeaders, String> {
    let lines = (1..).zip(text.lines()).filter(|it| !it.1.trim().is_empty());
    let parse = |(number, line): (usize, &str)| {
        let (name, value) = line.split_once(':').unwrap_or_default();
        let (name, value) = (name.trim().to_ascii_lowercase(), value.trim());
        let is_name = !name.is_empty()
            && name
                .bytes()
                .all(|it| it.is_ascii_alphanumeric() || b"-_.".contains(&it));
        if !is_name || !value.bytes().all(|it| matches!(it, b' '..=b'~')) {
            Err(format!(
                "line {number} of the headers must have the form Name: value, in ASCII"
            ))
        } else if RESERVED_HEADERS.contains(&&*name)
            || name.starts_with("webhook-")
            || name.starts_with("ottla-")
        {
            Err(format!(
                "line {number} of the headers names a header that only the broker can set"
            ))
        } else if number > HEADERS_MAX {
            Err(format!(
                "there must be at most {HEADERS_MAX} lines of headers"
            ))
        } else {
            Ok((name, value.to_owned()))
        }
    };
    lines.map(parse).collect()
}

#[cfg(test)]
mod tests {
    use ottla_protocol::Offset;
    use ottla_protocol::records::RecordHeader;

    use super::*;

    fn headers_of(key: Vec<u8>) -> Result<RequestHeaders, String> {
        let headers = vec![RecordHeader {
            key: "a b".into(),
            value: Some("\0ü".into()),
        }];
        let record = Record {
            offset: Offset(2),
            timestamp: 3,
            key: Some(key.into()),
            value: None,
            headers,
        };
        record_headers(("t", 1), &record, (PartFormat::Json, None), 1)
    }

    #[test]
    fn a_key_cannot_add_a_header_or_exceed_the_limit() {
        let headers = headers_of(b"k\r\nHost: x".to_vec()).unwrap();
        let lines = Vec::from_iter(headers[5..].iter().map(|it| format!("{}: {}", it.0, it.1)));
        assert_eq!(
            lines,
            [
                "ottla-key: k%0D%0AHost%3A%20x",
                "ottla-tombstone: true",
                "content-type: application/json",
                "ottla-header-a%20b: %00%C3%BC"
            ]
        );
        assert!(
            headers_of(vec![b'k'; 1 << 20])
                .unwrap_err()
                .contains("16 KiB")
        );
    }

    #[test]
    fn secret_headers_are_read_as_people_write_them_and_never_quoted() {
        assert_eq!(
            parse_headers("\r\n Authorization : Bearer a:b \r\n"),
            Ok(vec![("authorization".to_owned(), "Bearer a:b".to_owned())])
        );
        for text in [
            "hunter2",
            "a b: hunter2",
            "Host: hunter2",
            "webhook-id: hunter2",
            "a: hunter2\u{7}",
        ] {
            assert!(!parse_headers(text).unwrap_err().contains("hunter2"));
        }
    }

    #[test]
    fn each_status_has_its_meaning() {
        let retry_after_ms = Some(7);
        assert_eq!(
            PushOutcome::of_status(502, retry_after_ms),
            PushOutcome::Busy { retry_after_ms }
        );
        for (statuses, outcome) in [
            (&[200, 204, 299][..], PushOutcome::Accepted),
            (&[400, 413, 415, 422], PushOutcome::Rejected),
            (&[301, 307, 401, 403, 404, 410], PushOutcome::Refused),
            (
                &[429, 503],
                PushOutcome::Busy {
                    retry_after_ms: None,
                },
            ),
            (&[408, 502, 504], PushOutcome::Unanswered),
            (&[409, 500], PushOutcome::Failed),
        ] {
            assert!(
                statuses
                    .iter()
                    .all(|it| PushOutcome::of_status(*it, None) == outcome),
                "{statuses:?}"
            );
        }
    }
}
