//! Types and values that are the same for all languages, as a table needs them.
//!
//! What has no fixed shape becomes JSON text: a type that contains itself, has no fields, or is nested too deeply.

use std::borrow::Cow;

use crate::scalars::Misfit;

/// Of structs, lists and maps in one another.
pub(crate) const TYPE_DEPTH_MAX: usize = 16;
pub(crate) const JSON_BYTES_MAX: usize = 16 << 20;
const TYPES_MAX: usize = 5000;
/// Of the name of a field in a message.
const NAME_CHARS_MAX: usize = 100;
/// Of the values in all lists and maps of one value. An item can take no bytes at all.
const ITEMS_MAX: usize = 1_000_000;

/// Which types are recognized. A table keeps the rules with which it was created, so that its columns keep their types.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum TypeRules {
    /// Those of release 0.2.0: Avro's logical types, and Protobuf's timestamps and wrappers.
    Basic,
    /// Also the types of Kafka Connect and Debezium, Google's common types, and the formats and `allOf` of JSON Schema.
    #[default]
    Extended,
}

/// The type of the values of a schema, and what is needed to decode them.
#[derive(Clone, Debug)]
pub struct ValueType {
    pub data_type: DataType,
    /// Only JSON needs them, because the other languages are decoded along their schemas.
    #[cfg_attr(not(feature = "schemas"), expect(dead_code))]
    pub(crate) units: TimeUnits,
}

/// The units of the times in a type.
#[derive(Clone, Debug, Default)]
#[cfg_attr(not(feature = "schemas"), expect(dead_code))]
pub(crate) struct TimeUnits {
    pub(crate) per_second: Option<i64>,
    /// Of each field of a struct, or of the items of a list or a map.
    pub(crate) inner: Vec<TimeUnits>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct DecodedValue<'a> {
    pub value: DataValue<'a>,
    /// Which part does not fit its type, and why. All such parts are null, and this names the first.
    pub misfit: Option<String>,
}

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
    /// Its number in Protobuf, unless Kafka Connect has numbered the fields by their positions.
    pub number: Option<u32>,
    pub aliases: Vec<String>,
    /// What tells it from another field that has had the same name. For a branch of a union, it is the full name of the type.
    pub origin: Option<String>,
    pub data_type: DataType,
    pub union: UnionRole,
}

/// In Avro, a later version can add branches to the type of any field.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub enum UnionRole {
    #[default]
    None,
    /// The type would have this name as a branch.
    Branch(String),
    /// The type is a struct with a field for each branch.
    Union,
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

/// What is kept while one value is decoded.
pub(crate) struct Decoding {
    pub(crate) items: Budget,
    /// With the names of the fields that lead to it, from the inside.
    misfit: Option<(Misfit, Vec<String>)>,
}

impl From<DataType> for ValueType {
    fn from(data_type: DataType) -> ValueType {
        ValueType {
            data_type,
            units: TimeUnits::default(),
        }
    }
}

impl Decoding {
    pub(crate) fn new() -> Decoding {
        Decoding {
            items: Budget::of_items(),
            misfit: None,
        }
    }

    /// Notes a value that does not fit, and returns null for it.
    pub(crate) fn fit<'a>(&mut self, value: Result<DataValue<'a>, Misfit>) -> DataValue<'a> {
        value.unwrap_or_else(|why| {
            self.misfit.get_or_insert((why, Vec::new()));
            DataValue::Null
        })
    }

    pub(crate) fn is_flawless(&self) -> bool {
        self.misfit.is_none()
    }

    /// Call this after each field, with what [`Decoding::is_flawless`] has returned before it.
    pub(crate) fn leave_field(&mut self, was_flawless: bool, name: &str) {
        if was_flawless && let Some((_, path)) = &mut self.misfit {
            path.push(name.chars().take(NAME_CHARS_MAX).collect());
        }
    }

    pub(crate) fn finish(self, value: DataValue<'_>) -> DecodedValue<'_> {
        let misfit = self.misfit.map(|(why, mut path)| {
            path.reverse();
            if path.is_empty() {
                why.to_string()
            } else {
                format!("at {}: {why}", path.join("."))
            }
        });
        DecodedValue { value, misfit }
    }
}

impl DataField {
    pub fn new(name: &str, data_type: DataType) -> DataField {
        DataField {
            name: name.to_owned(),
            number: None,
            aliases: Vec::new(),
            origin: None,
            data_type,
            union: UnionRole::None,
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

    fn of_items() -> Budget {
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
