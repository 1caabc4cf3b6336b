//! The walk: checks every length and count in a body against the remaining bytes, before anything is
//! allocated.
//!
//! It is needed because kafka-protocol allocates memory by the counts in the body: five bytes of a Metadata
//! request can request 300 GB. A body that passes the walk decodes within [`DECODED_BYTES_MAX`], and all its
//! counts are correct.
//!
//! - It reads every byte at most once, allocates nothing, and ends after at most [`ELEMENTS_MAX`] elements.
//! - It is as strict as Kafka, and stricter where no client depends on Kafka's tolerance: for negative
//!   lengths other than −1, and for tagged fields whose size does not match their value.
//! - Like Kafka, it accepts extra bytes after the body, and tagged fields out of order.

use super::schema::{ElementKind, FieldKind, FieldShape, Shape, StructShape};
use crate::limits::{DECODED_BYTES_MAX, ELEMENTS_MAX};
use crate::wire::{WireError, WireReader};

/// Checks that `body` begins with a message of this shape and version. Returns its size.
pub fn walk(shape: &Shape, version: i16, body: &[u8]) -> Result<usize, ShapeError> {
    let mut walk = ShapeWalker {
        reader: WireReader::new(body),
        version,
        flexible: version >= shape.first_flexible,
        elements_left: ELEMENTS_MAX,
        decoded_bytes_left: DECODED_BYTES_MAX,
    };
    walk.fields(&shape.body)?;
    Ok(walk.reader.position())
}

/// The memory of a decoded string, in addition to the frame.
const STRING_DECODED_BYTES: u32 = 32;
/// The first unknown tagged field of a struct allocates a map node with room for eleven.
const UNKNOWN_TAG_DECODED_BYTES: u32 = 512;
/// The longest string that Kafka accepts, whatever the encoding of its length.
const STRING_BYTES_MAX: usize = i16::MAX as usize;

struct ShapeWalker<'a> {
    reader: WireReader<'a>,
    version: i16,
    flexible: bool,
    elements_left: u32,
    decoded_bytes_left: u32,
}

impl ShapeWalker<'_> {
    fn fields(&mut self, body: &StructShape) -> Result<(), ShapeError> {
        for field in body.fields {
            if field.versions.contains(self.version) {
                self.field(field)?;
            }
        }
        if self.flexible {
            self.tagged_fields(body.tagged)?;
        }
        Ok(())
    }

    #[inline]
    fn field(&mut self, field: &FieldShape) -> Result<(), ShapeError> {
        match &field.kind {
            FieldKind::Fixed(bytes) => match self.reader.take(usize::from(*bytes)) {
                Ok(_) => Ok(()),
                Err(error) => Err(self.violation(field, error.into())),
            },
            FieldKind::String => self
                .string(field)
                .map_err(|violation| self.violation(field, violation)),
            FieldKind::Bytes => self
                .bytes(field)
                .map_err(|violation| self.violation(field, violation)),
            FieldKind::Array(element) => self.array(field, element),
            FieldKind::Struct(body) => self.nested(field, body),
        }
    }

    fn nested(&mut self, field: &FieldShape, body: &StructShape) -> Result<(), ShapeError> {
        if field.nullable.contains(self.version) {
            match self.reader.int8() {
                Ok(1) => {}
                Ok(..=-1) => return Ok(()),
                Ok(byte) => {
                    return Err(self.violation(field, Violation::NeitherNullNorPresent { byte }));
                }
                Err(error) => return Err(self.violation(field, error.into())),
            }
        }
        self.fields(body)
    }

    fn array(&mut self, field: &FieldShape, element: &ElementKind) -> Result<(), ShapeError> {
        let count = match self.count(field, element) {
            Ok(count) => count,
            Err(violation) => return Err(self.violation(field, violation)),
        };
        match element {
            // The count was checked against the remaining bytes, and the elements need no validation.
            ElementKind::Fixed(bytes) => {
                self.reader
                    .take(count * usize::from(*bytes))
                    .expect("the count was checked against the remaining bytes");
            }
            ElementKind::String => {
                for _ in 0..count {
                    self.string_of(false)
                        .map_err(|violation| self.violation(field, violation))?;
                }
            }
            ElementKind::Struct(body) => {
                for _ in 0..count {
                    self.fields(body)?;
                }
            }
        }
        Ok(())
    }

    /// The count of an array (0 for null), after checking it against the remaining bytes and the budgets.
    fn count(&mut self, field: &FieldShape, element: &ElementKind) -> Result<usize, Violation> {
        let Some(count) = self.length(field.nullable.contains(self.version), Width::Bits32)? else {
            return Ok(0);
        };
        let (wire_bytes_min, decoded_bytes) = match element {
            ElementKind::Fixed(bytes) => (usize::from(*bytes), u32::from(*bytes)),
            ElementKind::String => (1, STRING_DECODED_BYTES),
            ElementKind::Struct(body) => (1, body.decoded_bytes),
        };
        let left = self.reader.remaining();
        if count > left / wire_bytes_min {
            return Err(Violation::CountBeyondEnd { count, left });
        }
        self.charge(count, decoded_bytes)?;
        Ok(count)
    }

    fn charge(&mut self, elements: usize, decoded_bytes_each: u32) -> Result<(), Violation> {
        let elements = u32::try_from(elements).unwrap_or(u32::MAX);
        self.elements_left = self
            .elements_left
            .checked_sub(elements)
            .ok_or(Violation::TooManyElements)?;
        // At most 2^20 elements of a few hundred bytes cannot overflow; saturating is only a precaution.
        let decoded_bytes = elements.saturating_mul(decoded_bytes_each);
        self.decoded_bytes_left = self
            .decoded_bytes_left
            .checked_sub(decoded_bytes)
            .ok_or(Violation::TooLargeDecoded)?;
        Ok(())
    }

    #[inline]
    fn string(&mut self, field: &FieldShape) -> Result<(), Violation> {
        self.string_of(field.nullable.contains(self.version))
    }

    #[inline]
    fn string_of(&mut self, nullable: bool) -> Result<(), Violation> {
        if let Some(size_bytes) = self.length(nullable, Width::Bits16)? {
            if size_bytes > STRING_BYTES_MAX {
                return Err(Violation::StringTooLong { size_bytes });
            }
            self.reader.take(size_bytes)?;
        }
        Ok(())
    }

    fn bytes(&mut self, field: &FieldShape) -> Result<(), Violation> {
        if let Some(size_bytes) =
            self.length(field.nullable.contains(self.version), Width::Bits32)?
        {
            self.reader.take(size_bytes)?;
        }
        Ok(())
    }

    /// A length or count; `None` is null. `width` applies to versions that are not flexible.
    #[inline]
    fn length(&mut self, nullable: bool, width: Width) -> Result<Option<usize>, Violation> {
        let length = if self.flexible {
            // Stored plus one, so that 0 is null.
            i64::from(self.reader.unsigned_varint()?) - 1
        } else {
            match width {
                Width::Bits16 => i64::from(self.reader.int16()?),
                Width::Bits32 => i64::from(self.reader.int32()?),
            }
        };
        match length {
            -1 if nullable => Ok(None),
            -1 => Err(Violation::Null),
            _ => usize::try_from(length)
                .map(Some)
                .map_err(|_| Violation::NegativeLength { length }),
        }
    }

    fn tagged_fields(&mut self, known: &'static [(u32, FieldShape)]) -> Result<(), ShapeError> {
        let count = self
            .reader
            .unsigned_varint()
            .map_err(|error| self.tags_violation(error.into()))?;
        for _ in 0..count {
            self.tagged_field(known)?;
        }
        Ok(())
    }

    fn tagged_field(&mut self, known: &'static [(u32, FieldShape)]) -> Result<(), ShapeError> {
        let (tag, size_bytes) = self
            .tag_and_size()
            .map_err(|violation| self.tags_violation(violation))?;
        let Some((_, field)) = known.iter().find(|(known_tag, _)| *known_tag == tag) else {
            return self
                .unknown_tagged_field(size_bytes)
                .map_err(|violation| self.tags_violation(violation));
        };
        if !field.versions.contains(self.version) {
            return Err(self.violation(field, Violation::TagNotInVersion { tag }));
        }
        let start = self.reader.position();
        self.field(field)?;
        let taken_bytes = self.reader.position() - start;
        if taken_bytes != size_bytes {
            return Err(self.violation(
                field,
                Violation::TagSizeMismatch {
                    size_bytes,
                    taken_bytes,
                },
            ));
        }
        Ok(())
    }

    fn tag_and_size(&mut self) -> Result<(u32, usize), Violation> {
        let tag = self.reader.unsigned_varint()?;
        let size_bytes = self.reader.unsigned_varint()? as usize;
        Ok((tag, size_bytes))
    }

    fn unknown_tagged_field(&mut self, size_bytes: usize) -> Result<(), Violation> {
        self.charge(1, UNKNOWN_TAG_DECODED_BYTES)?;
        self.reader.take(size_bytes)?;
        Ok(())
    }

    #[cold]
    fn violation(&self, field: &FieldShape, violation: Violation) -> ShapeError {
        ShapeError {
            field: field.name,
            at: self.reader.position(),
            violation,
        }
    }

    #[cold]
    fn tags_violation(&self, violation: Violation) -> ShapeError {
        ShapeError {
            field: "tagged fields",
            at: self.reader.position(),
            violation,
        }
    }
}

/// The width of a length in versions that are not flexible.
#[derive(Clone, Copy)]
enum Width {
    Bits16,
    Bits32,
}

/// Why a body does not match its API and version.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{field} at byte {at}: {violation}")]
pub struct ShapeError {
    /// The invalid field, with Kafka's name.
    pub field: &'static str,
    /// The position in the body.
    pub at: usize,
    pub violation: Violation,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum Violation {
    /// The body is truncated, or has a varint that is too long.
    #[error(transparent)]
    Wire(#[from] WireError),
    #[error("the length {length} is negative")]
    NegativeLength { length: i64 },
    /// Null in a field that is not nullable in this version.
    #[error("null is not allowed")]
    Null,
    /// A string longer than Kafka allows.
    #[error("a string of {size_bytes} bytes is too long")]
    StringTooLong { size_bytes: usize },
    /// A count that exceeds the remaining bytes.
    #[error("an array declares {count} elements, but only {left} bytes remain")]
    CountBeyondEnd { count: usize, left: usize },
    #[error("the request or response exceeds the limit of {ELEMENTS_MAX} elements")]
    TooManyElements,
    /// More than [`DECODED_BYTES_MAX`].
    #[error(
        "the request or response would take more than {DECODED_BYTES_MAX} bytes of memory when decoded"
    )]
    TooLargeDecoded,
    /// An invalid presence byte before a nullable struct.
    #[error("the byte that says whether the field is null must be 1 or -1, but is {byte}")]
    NeitherNullNorPresent { byte: i8 },
    /// A known tagged field in a version without it.
    #[error("tagged field {tag} is not valid in this API version")]
    TagNotInVersion { tag: u32 },
    /// A known tagged field whose size does not match its value.
    #[error("a tagged field declares {size_bytes} bytes, but its value takes {taken_bytes} bytes")]
    TagSizeMismatch {
        size_bytes: usize,
        taken_bytes: usize,
    },
}

#[cfg(test)]
mod tests;
