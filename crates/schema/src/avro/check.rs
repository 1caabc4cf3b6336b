//! Whether bytes are exactly one value in Avro's binary encoding. Nothing is allocated unless they are not.
//!
//! | type | bytes |
//! |---|---|
//! | null | none |
//! | boolean | 0 or 1 |
//! | int, long | zigzag, seven bits a byte, the lowest first |
//! | float, double, fixed | 4, 8, its size |
//! | bytes, string | a long for the length, then the content |
//! | enum, union | an int for the symbol, or for the branch whose value follows |
//! | record | its fields |
//! | array, map | blocks of a count and the items, until a count of 0; a negative one is followed by the block's size |

use std::fmt;

use super::layout::{AvroLayout, AvroSlot, AvroStep};
use super::name::shortened;
use super::parse::JAVA_LENGTH_MAX;
use super::types::{AvroKind, AvroPrimitive, AvroTypeId, AvroTypes};
use crate::schema::Mismatch;

/// Of records, unions, arrays and maps in one another. A link of a linked list takes two.
const VALUE_DEPTH_MAX: usize = 2000;

/// A longer path loses its middle.
const PATH_FIELDS_MAX: usize = 10;

pub(super) fn check(
    types: &AvroTypes,
    layout: &AvroLayout,
    root: AvroTypeId,
    payload: &[u8],
) -> Result<(), Mismatch> {
    // Confluent's serializers write these without a length
    if matches!(types[root].kind, AvroKind::Primitive(AvroPrimitive::Bytes)) {
        return Ok(());
    }
    let mut walker = AvroWalker::new(layout, payload);
    match walker.value(root, 0) {
        Ok(()) if walker.rest.is_empty() => Ok(()),
        Ok(()) => Err(Mismatch(
            "there are extra bytes after the Avro value".to_owned(),
        )),
        Err(flaw) => Err(Mismatch(match path(types, layout, &walker.trail) {
            path if path.is_empty() => flaw.to_string(),
            path => format!("at {path}: {flaw}"),
        })),
    }
}

#[derive(Clone, Copy)]
pub(super) enum AvroFlaw {
    End,
    Boolean,
    Int,
    Long,
    Length,
    Utf8,
    Symbol,
    Branch,
    Count,
    BlockSize,
    Depth,
    Endless,
}

/// What was being read when a flaw was found.
enum AvroTrace {
    Type(AvroTypeId),
    Field(AvroSlot),
    Item,
}

pub(super) struct AvroWalker<'a> {
    layout: &'a AvroLayout,
    rest: &'a [u8],
    /// Filled on the way out from a flaw.
    trail: Vec<AvroTrace>,
}

impl<'a> AvroWalker<'a> {
    pub(super) fn new(layout: &'a AvroLayout, payload: &'a [u8]) -> AvroWalker<'a> {
        AvroWalker {
            layout,
            rest: payload,
            trail: Vec::new(),
        }
    }

    #[inline]
    fn value(&mut self, id: AvroTypeId, depth: usize) -> Result<(), AvroFlaw> {
        let result = match self.layout.steps[id.0] {
            AvroStep::Skip(count) => self.take(count).map(drop),
            AvroStep::Boolean => self.boolean(),
            AvroStep::Int => self.int().map(drop),
            AvroStep::Long => self.long().map(drop),
            AvroStep::Bytes => self.bytes().map(drop),
            AvroStep::String => self.string(),
            AvroStep::Enum { symbols } => self.index(symbols, AvroFlaw::Symbol).map(drop),
            AvroStep::Endless => Err(AvroFlaw::Endless),
            _ if depth >= VALUE_DEPTH_MAX => Err(AvroFlaw::Depth),
            AvroStep::Union { start, end } => self.union(start, end, depth + 1),
            AvroStep::Record { start, end } => self.record(start, end, depth + 1),
            AvroStep::Array(inner) => self.blocks(inner, false, depth + 1),
            AvroStep::Map(inner) => self.blocks(inner, true, depth + 1),
        };
        self.traced(result, AvroTrace::Type(id))
    }

    #[inline]
    fn traced(&mut self, result: Result<(), AvroFlaw>, trace: AvroTrace) -> Result<(), AvroFlaw> {
        result.inspect_err(|_| self.trail.push(trace))
    }

    fn union(&mut self, start: usize, end: usize, depth: usize) -> Result<(), AvroFlaw> {
        let index = self.index(end - start, AvroFlaw::Branch)?;
        self.value(self.layout.branches[start + index], depth)
    }

    fn record(&mut self, start: usize, end: usize, depth: usize) -> Result<(), AvroFlaw> {
        for slot in &self.layout.fields[start..end] {
            let result = self.value(slot.type_id, depth);
            self.traced(result, AvroTrace::Field(*slot))?;
        }
        Ok(())
    }

    fn blocks(&mut self, inner: AvroTypeId, has_keys: bool, depth: usize) -> Result<(), AvroFlaw> {
        let takes_bytes = has_keys || self.layout.steps[inner.0] != AvroStep::Skip(0);
        let mut total: u64 = 0;
        loop {
            let count = self.long()?;
            if count == 0 {
                return Ok(());
            }
            total = total.saturating_add(count.unsigned_abs());
            if total > JAVA_LENGTH_MAX as u64 {
                return Err(AvroFlaw::Count);
            }
            let size = if count < 0 {
                Some(self.length()?)
            } else {
                None
            };
            let before = self.rest.len();
            if takes_bytes {
                for _ in 0..count.unsigned_abs() {
                    let key = if has_keys { self.string() } else { Ok(()) };
                    let result = if key.is_ok() {
                        self.value(inner, depth)
                    } else {
                        key
                    };
                    self.traced(result, AvroTrace::Item)?;
                }
            }
            // A reader that skips the block trusts its size
            if size.is_some_and(|size| size != before - self.rest.len()) {
                return Err(AvroFlaw::BlockSize);
            }
        }
    }

    pub(super) fn take(&mut self, count: usize) -> Result<&'a [u8], AvroFlaw> {
        self.rest.split_off(..count).ok_or(AvroFlaw::End)
    }

    fn byte(&mut self) -> Result<u8, AvroFlaw> {
        self.rest.split_off_first().copied().ok_or(AvroFlaw::End)
    }

    fn boolean(&mut self) -> Result<(), AvroFlaw> {
        match self.byte()? {
            0 | 1 => Ok(()),
            _ => Err(AvroFlaw::Boolean),
        }
    }

    #[inline]
    fn zigzag<const BITS: u32>(&mut self, too_long: AvroFlaw) -> Result<i64, AvroFlaw> {
        let (mut bits, mut shift) = (0_u64, 0);
        loop {
            let byte = self.byte()?;
            if BITS - shift < 7 && byte >> (BITS - shift) != 0 {
                return Err(too_long);
            }
            bits |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((bits >> 1).cast_signed() ^ -(bits & 1).cast_signed());
            }
            shift += 7;
        }
    }

    fn int(&mut self) -> Result<i64, AvroFlaw> {
        self.zigzag::<32>(AvroFlaw::Int)
    }

    pub(super) fn long(&mut self) -> Result<i64, AvroFlaw> {
        self.zigzag::<64>(AvroFlaw::Long)
    }

    pub(super) fn index(&mut self, count: usize, flaw: AvroFlaw) -> Result<usize, AvroFlaw> {
        let index = usize::try_from(self.int()?).ok();
        index.filter(|&index| index < count).ok_or(flaw)
    }

    fn length(&mut self) -> Result<usize, AvroFlaw> {
        usize::try_from(self.long()?).map_err(|_| AvroFlaw::Length)
    }

    pub(super) fn bytes(&mut self) -> Result<&'a [u8], AvroFlaw> {
        let length = self.length()?;
        self.take(length)
    }

    fn string(&mut self) -> Result<(), AvroFlaw> {
        let bytes = self.bytes()?;
        if bytes.is_ascii() || str::from_utf8(bytes).is_ok() {
            Ok(())
        } else {
            Err(AvroFlaw::Utf8)
        }
    }
}

/// Such as `order.lines[].price`. A map's key is a value of the record, and is not shown.
fn path(types: &AvroTypes, layout: &AvroLayout, trail: &[AvroTrace]) -> String {
    let mut slots = Vec::new();
    for trace in trail.iter().rev() {
        match *trace {
            AvroTrace::Item => slots.push(None),
            AvroTrace::Field(slot) => slots.push(Some(slot)),
            AvroTrace::Type(id) => {
                let inner = |slot: &AvroSlot| layout.only_fields[slot.type_id.0];
                let chain = std::iter::successors(layout.only_fields[id.0], inner);
                // A chain may have thousands; one more than is shown makes the cut visible
                slots.extend(chain.take(PATH_FIELDS_MAX + 1).map(Some));
            }
        }
    }
    let part = |slot: &Option<AvroSlot>| match slot.map(|it| (&types[it.record].kind, it.position))
    {
        Some((AvroKind::Record(record), position)) => {
            format!(".{}", shortened(&record.fields[position].name))
        }
        _ => "[]".to_owned(),
    };
    let text = |slots: &[Option<AvroSlot>]| slots.iter().map(part).collect::<String>();
    let half = PATH_FIELDS_MAX / 2;
    let path = if slots.len() > PATH_FIELDS_MAX {
        format!(
            "{}…{}",
            text(&slots[..half]),
            text(&slots[slots.len() - half..])
        )
    } else {
        text(&slots)
    };
    path.trim_start_matches('.').to_owned()
}

impl fmt::Display for AvroFlaw {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            AvroFlaw::End => "the data is truncated",
            AvroFlaw::Boolean => "the boolean is neither 0 nor 1",
            AvroFlaw::Int => "the number does not fit in 32 bits",
            AvroFlaw::Long => "the number does not fit in 64 bits",
            AvroFlaw::Length => "the length is negative",
            AvroFlaw::Utf8 => "the string is not valid UTF-8",
            AvroFlaw::Symbol => "the enum index is out of range",
            AvroFlaw::Branch => "the union index is out of range",
            AvroFlaw::BlockSize => "the size of an array or map block does not match its declared size",
            AvroFlaw::Endless => "no value can match the schema, because a record type contains itself unconditionally",
            AvroFlaw::Count => {
                return write!(formatter, "there are more than {JAVA_LENGTH_MAX} items");
            }
            AvroFlaw::Depth => {
                return write!(
                    formatter,
                    "the value is nested deeper than {VALUE_DEPTH_MAX} levels"
                );
            }
        })
    }
}
