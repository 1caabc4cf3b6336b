//! Finds the JSON objects in a stream of bytes. Each byte is looked at once, however the bytes arrive.

use bytes::{Buf, Bytes, BytesMut};

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

#[derive(Default)]
pub(super) struct ObjectSplitter {
    pending: BytesMut,
    /// How many of the pending bytes belong to the object that has begun.
    scanned: usize,
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
}

/// Something other than an object stands in the stream, so the start of the next object cannot be found.
#[derive(Debug, Eq, PartialEq)]
pub(super) struct NotAnObject;

impl ObjectSplitter {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.pending.extend_from_slice(bytes);
    }

    pub(super) fn pending_bytes(&self) -> usize {
        self.pending.len()
    }

    /// The next complete object. Only its brackets are checked.
    pub(super) fn next_object(&mut self) -> Result<Option<Bytes>, NotAnObject> {
        if self.scanned == 0 {
            let skipped = self
                .pending
                .iter()
                .take_while(|it| it.is_ascii_whitespace() || BYTE_ORDER_MARK.contains(it))
                .count();
            self.pending.advance(skipped);
            if self.pending.first().is_some_and(|it| *it != b'{') {
                return Err(NotAnObject);
            }
        }
        while let Some(&byte) = self.pending.get(self.scanned) {
            self.scanned += 1;
            match byte {
                _ if self.is_escaped => self.is_escaped = false,
                b'\\' => self.is_escaped = self.is_in_string,
                b'"' => self.is_in_string = !self.is_in_string,
                b'{' if !self.is_in_string => self.depth += 1,
                b'}' if !self.is_in_string => self.depth -= 1,
                _ => {}
            }
            if self.depth == 0 {
                let object = self
                    .pending
                    .split_to(std::mem::take(&mut self.scanned))
                    .freeze();
                // Otherwise an idle stream would keep the memory of its largest record.
                if object.len() > self.pending.len() {
                    self.pending = BytesMut::from(&self.pending[..]);
                }
                return Ok(Some(object));
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_are_found_wherever_the_stream_is_cut() {
        let objects = [r#"{"a":"}\"\\"}"#, r#"{"b":[{},{"c":"{"}]}"#, "{}"];
        let stream = format!("\u{feff}{}{}\r\n {}\n", objects[0], objects[1], objects[2]);
        for size in 1..=stream.len() {
            let (mut splitter, mut found) = (ObjectSplitter::default(), Vec::new());
            for piece in stream.as_bytes().chunks(size) {
                splitter.push(piece);
                found.extend(std::iter::from_fn(|| splitter.next_object().unwrap()));
            }
            assert_eq!(found, objects);
            assert_eq!(splitter.pending_bytes(), 0);
        }
    }

    #[test]
    fn anything_else_is_an_error() {
        for stream in ["{}[{}]", "{},{}", "{}}"] {
            let mut splitter = ObjectSplitter::default();
            splitter.push(stream.as_bytes());
            assert_eq!(splitter.next_object(), Ok(Some("{}".into())));
            assert_eq!(splitter.next_object(), Err(NotAnObject));
        }
    }
}
