//! Numbers, byte strings and headers, encoded as in a Kafka record. WebAssembly modules use the same encoding.

use bytes::{Buf, Bytes};
use ottla_protocol::records::{RecordHeader, read_varlong, write_varlong};

/// Reads data that cannot be trusted. Each method returns `None` if the data is malformed.
pub struct FieldReader {
    rest: Bytes,
    /// How many more items all lists together may have. An item takes far more memory than its encoding.
    items_left: usize,
}

impl FieldReader {
    pub fn new(bytes: Bytes, items_max: usize) -> FieldReader {
        FieldReader {
            rest: bytes,
            items_left: items_max,
        }
    }

    pub fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    pub fn byte(&mut self) -> Option<u8> {
        self.rest.try_get_u8().ok()
    }

    pub fn number(&mut self) -> Option<i64> {
        let mut rest = &self.rest[..];
        let number = read_varlong(&mut rest).ok()?;
        self.rest.advance(self.rest.len() - rest.len());
        Some(number)
    }

    pub fn nullable(&mut self) -> Option<Option<Bytes>> {
        match self.number()? {
            -1 => Some(None),
            length => {
                let length = usize::try_from(length)
                    .ok()
                    .filter(|it| *it <= self.rest.len())?;
                Some(Some(self.rest.split_to(length)))
            }
        }
    }

    pub fn bytes(&mut self) -> Option<Bytes> {
        self.nullable()?
    }

    pub fn text(&mut self) -> Option<String> {
        String::from_utf8(self.bytes()?.to_vec()).ok()
    }

    pub fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let count = usize::try_from(self.number()?).ok()?;
        self.items_left = self.items_left.checked_sub(count)?;
        (0..count).map(|_| item(self)).collect()
    }

    pub fn headers(&mut self) -> Option<Vec<RecordHeader>> {
        self.list(|from| {
            Some(RecordHeader {
                key: from.nullable()?.unwrap_or_default(),
                value: from.nullable()?,
            })
        })
    }
}

pub fn put_nullable(to: &mut Vec<u8>, bytes: Option<&[u8]>) {
    write_varlong(to, bytes.map_or(-1, |it| it.len() as i64));
    to.extend_from_slice(bytes.unwrap_or_default());
}

pub fn put_headers(to: &mut Vec<u8>, headers: &[RecordHeader]) {
    write_varlong(to, headers.len() as i64);
    for header in headers {
        put_nullable(to, Some(&header.key));
        put_nullable(to, header.value.as_deref());
    }
}
