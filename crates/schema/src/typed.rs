//! Types and values that are the same for all languages, as a table needs them.
//!
//! What has no fixed shape becomes JSON text: a type that contains itself, has no fields, or is nested too deeply.

use std::borrow::Cow;

/// Of structs, lists and maps in one another.
pub(crate) const TYPE_DEPTH_MAX: usize = 16;
pub(crate) const JSON_BYTES_MAX: usize = 16 << 20;
const TYPES_MAX: usize = 5000;
/// Of the values in all lists and maps of one value. An item can take no bytes at all.
const ITEMS_MAX: usize = 1_000_000;

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum DataType {
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Decimal {
        precision: u8,
        scale: u8,
    },
    /// Days since 1970.
    Date,
    /// Microseconds since midnight.
    Time,
    /// Microseconds since 1970.
    Timestamp {
        is_utc: bool,
    },
    String,
    Json,
    Binary,
    Struct(Vec<DataField>),
    List(Box<DataType>),
    Map(Box<DataType>, Box<DataType>),
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DataField {
    pub name: String,
    /// What identifies the field even if it is renamed: in Protobuf, its message and its number.
    pub tag: Option<String>,
    pub aliases: Vec<String>,
    pub data_type: DataType,
}

/// Any value can be null, except the key of a map.
#[derive(Clone, Debug, PartialEq)]
pub enum DataValue<'a> {
    Null,
    Boolean(bool),
    /// Also a date or a time.
    Integer(i64),
    Real(f64),
    /// Without its scale.
    Decimal(i128),
    /// Also text, which is valid UTF-8.
    Bytes(Cow<'a, [u8]>),
    Struct(Vec<DataValue<'a>>),
    List(Vec<DataValue<'a>>),
    Map(Vec<(DataValue<'a>, DataValue<'a>)>),
}

/// Counts the types of a schema, or the items of a value.
pub(crate) struct Budget(usize, &'static str);

impl DataField {
    pub fn new(name: &str, data_type: DataType) -> DataField {
        DataField {
            name: name.to_owned(),
            tag: None,
            aliases: Vec::new(),
            data_type,
        }
    }
}

impl DataValue<'_> {
    pub fn text(text: String) -> DataValue<'static> {
        DataValue::Bytes(text.into_bytes().into())
    }
}

impl Budget {
    pub(crate) fn of_types() -> Budget {
        Budget(TYPES_MAX, "the schema has too many fields for a table")
    }

    pub(crate) fn of_items() -> Budget {
        Budget(
            ITEMS_MAX,
            "the lists and maps of the value have too many items",
        )
    }

    pub(crate) fn spend(&mut self, count: usize) -> Result<(), String> {
        self.0 = self.0.checked_sub(count).ok_or(self.1)?;
        Ok(())
    }
}

/// How many values an item of this type has at most, without those in its own lists and maps.
pub(crate) fn weight(data_type: &DataType) -> usize {
    match data_type {
        DataType::Struct(fields) => {
            1 + fields.iter().map(|it| weight(&it.data_type)).sum::<usize>()
        }
        _ => 1,
    }
}
