//! Request and response headers.
//!
//! Request:
//!
//! | field | type | header versions |
//! |---|---|---|
//! | api key | int16 | 1+ |
//! | api version | int16 | 1+ |
//! | correlation id | int32 | 1+ |
//! | client id | string (16-bit length even in version 2), may be null | 1+ |
//! | tagged fields | | 2+ |
//!
//! Response: the correlation id, and in version 1 tagged fields. The header version follows from the API and
//! its version ([`ApiSpec::request_header_version`], [`ApiSpec::response_header_version`]).
//!
//! Reading a header never panics and allocates only the client id, which is truncated at a limit.

use bytes::{BufMut, BytesMut};

use crate::api::ApiSpec;
use crate::limits::{CLIENT_ID_BYTES_MAX, HEADER_TAGGED_FIELDS_MAX};
use crate::wire::{WireError, WireReader, put_unsigned_varint};

/// The header of a request to a supported API, in any version.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RequestHeader {
    pub api: &'static ApiSpec,
    pub version: i16,
    /// Copied to the response.
    pub correlation_id: i32,
    pub client_id: Option<String>,
}

impl RequestHeader {
    /// Reads the header at the front of a frame; the reader is then at the body.
    pub fn read(reader: &mut WireReader<'_>) -> Result<RequestHeader, HeaderError> {
        let key = reader.int16()?;
        let version = reader.int16()?;
        let correlation_id = reader.int32()?;
        let api = ApiSpec::find(key).ok_or(HeaderError::UnknownApi {
            key,
            version,
            correlation_id,
        })?;
        let client_id = read_client_id(reader)?;
        if api.request_header_version(version) >= 2 {
            skip_tagged_fields(reader)?;
        }
        Ok(RequestHeader {
            api,
            version,
            correlation_id,
            client_id,
        })
    }

    /// Appends this header to a frame.
    pub(crate) fn write(&self, frame: &mut BytesMut) -> Result<(), HeaderError> {
        frame.put_i16(self.api.key.code());
        frame.put_i16(self.version);
        frame.put_i32(self.correlation_id);
        match &self.client_id {
            Some(client_id) => {
                let size_bytes =
                    i16::try_from(client_id.len()).map_err(|_| HeaderError::ClientIdTooLong)?;
                frame.put_i16(size_bytes);
                frame.put_slice(client_id.as_bytes());
            }
            None => frame.put_i16(-1),
        }
        if self.api.request_header_version(self.version) >= 2 {
            put_unsigned_varint(frame, 0);
        }
        Ok(())
    }

    /// Appends the header of the response to this request.
    pub(crate) fn write_response(&self, frame: &mut BytesMut) {
        write_response_header(
            frame,
            self.correlation_id,
            self.api.response_header_version(self.version),
        );
    }
}

/// Appends a response header without tagged fields.
pub(crate) fn write_response_header(
    frame: &mut BytesMut,
    correlation_id: i32,
    header_version: i16,
) {
    frame.put_i32(correlation_id);
    if header_version >= 1 {
        put_unsigned_varint(frame, 0);
    }
}

/// Reads the header at the front of a response and returns its correlation id; the reader is then at the
/// body.
pub(crate) fn read_response_header(
    reader: &mut WireReader<'_>,
    header_version: i16,
) -> Result<i32, HeaderError> {
    let correlation_id = reader.int32()?;
    if header_version >= 1 {
        skip_tagged_fields(reader)?;
    }
    Ok(correlation_id)
}

/// Like Kafka, any negative length is null here, and invalid UTF-8 is replaced instead of rejected.
fn read_client_id(reader: &mut WireReader<'_>) -> Result<Option<String>, HeaderError> {
    let Ok(size_bytes) = usize::try_from(reader.int16()?) else {
        return Ok(None);
    };
    let bytes = reader.take(size_bytes)?;
    let kept = &bytes[..bytes.len().min(CLIENT_ID_BYTES_MAX)];
    Ok(Some(String::from_utf8_lossy(kept).into_owned()))
}

fn skip_tagged_fields(reader: &mut WireReader<'_>) -> Result<(), HeaderError> {
    let count = reader.unsigned_varint()?;
    if count > HEADER_TAGGED_FIELDS_MAX {
        return Err(HeaderError::TooManyTaggedFields { count });
    }
    for _ in 0..count {
        let _tag = reader.unsigned_varint()?;
        let size_bytes = reader.unsigned_varint()?;
        reader.take(size_bytes as usize)?;
    }
    Ok(())
}

/// Why a header cannot be read or written.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum HeaderError {
    /// The frame ends inside the header, or a varint in it is too long.
    #[error(transparent)]
    Wire(#[from] WireError),
    /// The API is not supported, so the header version is unknown.
    #[error("API key {key} (version {version}) is not supported")]
    UnknownApi {
        key: i16,
        version: i16,
        correlation_id: i32,
    },
    /// More than [`HEADER_TAGGED_FIELDS_MAX`].
    #[error("the header has too many tagged fields ({count})")]
    TooManyTaggedFields { count: u32 },
    /// A client id that does not fit a 16-bit length.
    #[error("the client ID is longer than 32,767 bytes")]
    ClientIdTooLong,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::ApiKey;

    fn header(api: ApiKey, version: i16, client_id: Option<&str>) -> RequestHeader {
        RequestHeader {
            api: api.spec(),
            version,
            correlation_id: 7,
            client_id: client_id.map(str::to_owned),
        }
    }

    fn written(header: &RequestHeader) -> BytesMut {
        let mut frame = BytesMut::new();
        header.write(&mut frame).expect("the client id is short");
        frame
    }

    #[test]
    fn headers_round_trip_in_both_versions() {
        for version in [ApiKey::Metadata.spec().min, ApiKey::Metadata.spec().max] {
            for client_id in [None, Some(""), Some("client")] {
                let header = header(ApiKey::Metadata, version, client_id);
                let frame = written(&header);
                let mut reader = WireReader::new(&frame);
                assert_eq!(RequestHeader::read(&mut reader), Ok(header));
                assert_eq!(reader.remaining(), 0);
            }
        }
    }

    #[test]
    fn every_incomplete_header_is_truncated_and_never_panics() {
        let frame = written(&header(ApiKey::Metadata, 13, Some("client")));
        for end in 0..frame.len() {
            let read = RequestHeader::read(&mut WireReader::new(&frame[..end]));
            assert!(
                matches!(read, Err(HeaderError::Wire(WireError::Truncated { .. }))),
                "{end}: {read:?}"
            );
        }
    }

    #[test]
    fn an_unsupported_api_is_reported_with_its_key() {
        let read = RequestHeader::read(&mut WireReader::new(b"\0\x63\0\x01\0\0\0\x07"));
        assert_eq!(
            read,
            Err(HeaderError::UnknownApi {
                key: 99,
                version: 1,
                correlation_id: 7
            })
        );
    }

    #[test]
    fn unknown_tagged_fields_are_skipped() {
        let read = RequestHeader::read(&mut WireReader::new(
            b"\0\x03\0\x0d\0\0\0\x07\xff\xff\x02\x05\x01a\x06\0",
        ));
        assert_eq!(read, Ok(header(ApiKey::Metadata, 13, None)));
    }

    #[test]
    fn a_huge_count_of_tagged_fields_is_rejected() {
        let read = RequestHeader::read(&mut WireReader::new(
            b"\0\x03\0\x0d\0\0\0\x07\xff\xff\xff\xff\xff\xff\x0f",
        ));
        assert_eq!(
            read,
            Err(HeaderError::TooManyTaggedFields { count: u32::MAX })
        );
    }

    #[test]
    fn a_header_is_never_rejected_for_its_client_id() {
        let negative = RequestHeader::read(&mut WireReader::new(b"\0\x03\0\x01\0\0\0\x07\x80\0"));
        assert_eq!(negative, Ok(header(ApiKey::Metadata, 1, None)));
        let not_utf8 =
            RequestHeader::read(&mut WireReader::new(b"\0\x03\0\x01\0\0\0\x07\0\x02a\xff"));
        assert_eq!(not_utf8, Ok(header(ApiKey::Metadata, 1, Some("a\u{fffd}"))));
        let long = "x".repeat(CLIENT_ID_BYTES_MAX + 1);
        let frame = written(&header(ApiKey::Metadata, 1, Some(&long)));
        let read =
            RequestHeader::read(&mut WireReader::new(&frame)).expect("a long client id is legal");
        assert_eq!(
            read.client_id.map(|kept| kept.len()),
            Some(CLIENT_ID_BYTES_MAX)
        );
    }
}
