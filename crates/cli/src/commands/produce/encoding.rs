//! Converts input to UTF-8 by its byte order mark: Windows' PowerShell writes UTF-16, and editors put a mark before
//! UTF-8 as well. Without a mark the bytes are left as they are.
//!
//! The reader of `encoding_rs_io` is not used, because it replaces damaged UTF-16 without an error.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Chain, Cursor, Read};

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};

pub(super) struct Utf8Reader<R> {
    /// The bytes in which a mark was looked for, and the rest.
    source: Chain<Cursor<Vec<u8>>, BufReader<R>>,
    utf16: Option<Decoder>,
    /// Decoded and not yet returned.
    ready: VecDeque<u8>,
    ended_lines: usize,
    is_damaged: bool,
}

impl<R: Read> Utf8Reader<R> {
    pub(super) fn new(source: R) -> Self {
        Utf8Reader {
            source: Cursor::default().chain(BufReader::new(source)),
            utf16: None,
            ready: VecDeque::new(),
            ended_lines: 0,
            is_damaged: false,
        }
    }
}

impl<R: Read> Read for Utf8Reader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let (start, rest) = self.source.get_mut();
        if start.get_ref().is_empty() {
            // This does not wait for a second line, because a person may be typing.
            rest.take(3).read_until(b'\n', start.get_mut())?;
            let (encoding, mark_bytes) = Encoding::for_bom(start.get_ref()).unwrap_or((UTF_8, 0));
            start.set_position(mark_bytes as u64);
            self.utf16 = (encoding != UTF_8).then(|| encoding.new_decoder_without_bom_handling());
        }
        while self.ready.is_empty() {
            if self.is_damaged {
                let line = self.ended_lines + 1;
                return Err(io::Error::other(format!("line {line} is not valid UTF-16")));
            }
            let Some(decoder) = &mut self.utf16 else {
                return self.source.read(buffer);
            };
            let raw = self.source.fill_buf()?;
            let (mut text, is_end) = (String::with_capacity(2 * raw.len() + 8), raw.is_empty());
            let (result, count) =
                decoder.decode_to_string_without_replacement(raw, &mut text, is_end);
            self.source.consume(count);
            self.is_damaged = matches!(result, DecoderResult::Malformed(..));
            self.ended_lines += text.matches('\n').count();
            self.ready = text.into_bytes().into();
            self.utf16.take_if(|_| is_end);
        }
        self.ready.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UTF8_MARK: [u8; 3] = [0xef, 0xbb, 0xbf];

    /// Returns one byte at a time.
    struct Drops<'a>(&'a [u8]);

    impl Read for Drops<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            let count = self.0.len().min(1).min(buffer.len());
            self.0.read(&mut buffer[..count])
        }
    }

    fn check(bytes: &[u8], expected: Option<&[u8]>) {
        let all = |mut source: Utf8Reader<Box<dyn Read + '_>>| {
            let mut read = Vec::new();
            source.read_to_end(&mut read).ok().map(|_| read)
        };
        let sources: [Box<dyn Read>; 2] = [Box::new(bytes), Box::new(Drops(bytes))];
        for source in sources {
            assert_eq!(
                all(Utf8Reader::new(source)).as_deref(),
                expected,
                "{bytes:x?}"
            );
        }
    }

    #[test]
    fn input_is_decoded_by_its_byte_order_mark() {
        let text = "a\u{e9}\u{1f600}\r\nb";
        let little = text.encode_utf16().flat_map(u16::to_le_bytes);
        let big = text.encode_utf16().flat_map(u16::to_be_bytes);
        check(
            &[0xff, 0xfe].into_iter().chain(little).collect::<Vec<_>>(),
            Some(text.as_bytes()),
        );
        check(
            &[0xfe, 0xff].into_iter().chain(big).collect::<Vec<_>>(),
            Some(text.as_bytes()),
        );
        check(
            &[&UTF8_MARK, text.as_bytes()].concat(),
            Some(text.as_bytes()),
        );
        check(&[0xff, 0xfe, b'a'], None);
        check(&[0xff, 0xfe, 0x3d, 0xd8], None);
    }

    #[test]
    fn damaged_utf16_is_an_error_after_the_lines_before_it() {
        let mut read = Vec::new();
        let mut source = Utf8Reader::new(&b"\xff\xfea\0\n\0\x3d\xd8b\0"[..]);
        let error = source.read_to_end(&mut read).unwrap_err();
        assert_eq!(read, b"a\n");
        assert_eq!(error.to_string(), "line 2 is not valid UTF-16");
    }

    #[test]
    fn a_short_first_line_does_not_wait_for_the_next() {
        let mut source = Utf8Reader::new(Drops(b"a\nb"));
        assert_eq!(source.read(&mut [0; 9]).unwrap(), 2);
    }

    #[test]
    fn without_a_mark_bytes_stay_as_they_are() {
        for bytes in [
            &b""[..],
            b"a",
            b"\xef",
            b"\xef\xbb",
            b"\xff",
            b"\xffa",
            b"caf\xe9\0",
        ] {
            check(bytes, Some(bytes));
        }
        check(&UTF8_MARK, Some(b""));
    }
}
