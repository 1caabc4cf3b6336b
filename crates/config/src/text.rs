//! Decodes text files: the encoding is detected by the byte order mark or by the content.
//!
//! | the file starts with | encoding |
//! |---|---|
//! | EF BB BF | UTF-8 |
//! | FF FE, FE FF | UTF-16, as Windows' PowerShell and editors write it |
//! | anything else | UTF-8 where it is valid; otherwise Latin-1, as Java reads properties files |

use std::borrow::Cow;

/// Why a file cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeTextError {
    /// UTF-16 without a byte order mark, or not a text file.
    #[error("the file contains NUL bytes: save it as UTF-8")]
    ZeroBytes,
    /// An unpaired surrogate, or an odd number of bytes.
    #[error("the file contains invalid UTF-16: save it as UTF-8")]
    InvalidUtf16,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodedText<'a> {
    /// The text without the byte order mark.
    pub text: Cow<'a, str>,
    /// The file is not UTF-8 and was decoded as Latin-1, so characters beyond ASCII may be wrong.
    pub is_guessed: bool,
}

/// Decodes a whole file.
///
/// # Errors
/// The file is not text.
pub fn decode(bytes: &[u8]) -> Result<DecodedText<'_>, DecodeTextError> {
    let known = |text| DecodedText {
        text,
        is_guessed: false,
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => known(utf16(rest, u16::from_le_bytes)?.into()),
        [0xfe, 0xff, rest @ ..] => known(utf16(rest, u16::from_be_bytes)?.into()),
        _ if bytes.contains(&0) => return Err(DecodeTextError::ZeroBytes),
        _ => match std::str::from_utf8(bytes) {
            Ok(text) => known(text.strip_prefix('\u{feff}').unwrap_or(text).into()),
            Err(_) => DecodedText {
                text: bytes.iter().copied().map(char::from).collect(),
                is_guessed: true,
            },
        },
    };
    Ok(text)
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, DecodeTextError> {
    let (pairs, odd) = bytes.as_chunks();
    let units = pairs.iter().map(|pair| unit(*pair));
    let text: Result<String, _> = char::decode_utf16(units).collect();
    text.ok()
        .filter(|_| odd.is_empty())
        .ok_or(DecodeTextError::InvalidUtf16)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a=\u{e9}\u{1f600}\r\n";

    fn check(bytes: &[u8], expected: Result<&str, DecodeTextError>) {
        let read = decode(bytes);
        assert_eq!(
            read.as_ref().map(|it| &*it.text).map_err(|it| *it),
            expected
        );
    }

    #[test]
    fn a_file_is_decoded_by_its_byte_order_mark() {
        let units = || TEXT.encode_utf16();
        let little: Vec<u8> = units().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = units().flat_map(u16::to_be_bytes).collect();
        check(TEXT.as_bytes(), Ok(TEXT));
        check(&[&[0xef, 0xbb, 0xbf], TEXT.as_bytes()].concat(), Ok(TEXT));
        check(&[&[0xff, 0xfe], &little[..]].concat(), Ok(TEXT));
        check(&[&[0xfe, 0xff], &big[..]].concat(), Ok(TEXT));
        check(&little, Err(DecodeTextError::ZeroBytes));
        check(
            &[0xff, 0xfe, 0x3d, 0xd8],
            Err(DecodeTextError::InvalidUtf16),
        );
        check(&[0xff, 0xfe, 0x3d], Err(DecodeTextError::InvalidUtf16));
        check(b"", Ok(""));
    }

    #[test]
    fn a_file_that_is_not_utf_8_is_decoded_as_latin_1() {
        let read = decode(b"caf\xe9").unwrap();
        assert_eq!((&*read.text, read.is_guessed), ("caf\u{e9}", true));
        assert!(!decode("caf\u{e9}".as_bytes()).unwrap().is_guessed);
    }
}
