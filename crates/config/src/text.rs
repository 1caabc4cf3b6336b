//! Decodes text files. A file is UTF-8, unless its byte order mark says that it is UTF-16. No encoding is guessed.

use std::borrow::Cow;

use encoding_rs::UTF_8;

/// Why a file cannot be decoded. Lines are counted from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeTextError {
    /// UTF-16 without a byte order mark, or not a text file.
    #[error("line {line} contains NUL bytes: save the file as UTF-8")]
    ZeroBytes { line: usize },
    /// Another encoding, such as Latin-1, or damaged text.
    #[error("line {line} is not valid UTF-8 or UTF-16: save the file as UTF-8")]
    Invalid { line: usize },
}

/// Decodes a whole file, without its byte order mark.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, DecodeTextError> {
    let (text, has_replacements) = decode_lossy(bytes)?;
    match line_of(char::REPLACEMENT_CHARACTER, &text) {
        Some(line) if has_replacements => Err(DecodeTextError::Invalid { line }),
        _ => Ok(text),
    }
}

/// For files whose comments may be in any encoding. Invalid bytes become U+FFFD, and the flag says whether there were any.
pub(crate) fn decode_lossy(bytes: &[u8]) -> Result<(Cow<'_, str>, bool), DecodeTextError> {
    let (text, _, has_replacements) = UTF_8.decode(bytes);
    match line_of('\0', &text) {
        Some(line) => Err(DecodeTextError::ZeroBytes { line }),
        None => Ok((text, has_replacements)),
    }
}

/// The first line that contains the character. A line ends with LF, CR or both.
fn line_of(character: char, text: &str) -> Option<usize> {
    let before = text.split_once(character)?.0.replace("\r\n", "\n");
    Some(before.split(['\r', '\n']).count())
}

#[cfg(test)]
mod tests {
    use super::DecodeTextError::{Invalid, ZeroBytes};
    use super::*;

    const TEXT: &str = "a=\u{e9}\u{1f600}\u{fffd}\r\n";

    fn check(bytes: &[u8], expected: Result<&str, DecodeTextError>) {
        assert_eq!(decode(bytes), expected.map(Cow::from));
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
        check(b"", Ok(""));
    }

    #[test]
    fn any_other_encoding_is_an_error_that_names_the_line() {
        check(b"a\r\nb\rc\ncaf\xe9", Err(Invalid { line: 4 }));
        check(b"\xff\xfe\n\0\x3d\xd8", Err(Invalid { line: 2 }));
        check(b"\xff\xfe\x3d", Err(Invalid { line: 1 }));
        check(b"a\0=\0", Err(ZeroBytes { line: 1 }));
        check(b"\xff\xfe\0\0a\0\0\0", Err(ZeroBytes { line: 1 }));
    }
}
