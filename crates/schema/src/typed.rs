//! Types and values that are the same for all languages, as a table needs them.
//!
//! What has no fixed shape becomes JSON text: a type that contains itself, or is nested too deeply.

use std::borrow::Cow;

use crate::scalars::Misfit;

/// Of structs, lists and maps in one another.
pub(crate) const TYPE_DEPTH_MAX: usize = 16;
pub(crate) const JSON_BYTES_MAX: usize = 16 << 20;
/// It counts nested columns too.
pub const COLUMNS_MAX: usize = 2000;
/// No further type is expanded after this many. The result then has too many columns for a table.
const TYPES_MAX: usize = 5000;
/// Each walk can find further cycles.
const WALKS_MAX: usize = 8;
/// Of the name of a field in a message.
const NAME_CHARS_MAX: usize = 100;
/// Of the values in all lists and maps of one value. An item can take no bytes at all.
const ITEMS_MAX: usize = 1_000_000;

/// A table cannot have a struct without fields, so a type without fields gets this one, which is true.
const EMPTY_FIELD: &str = "_empty";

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
    /// The type would be the branch with this full name.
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

/// Counts the items of a value.
pub(crate) struct Budget(usize);

/// Decides which types of a schema are expanded, and which become JSON text.
pub(crate) struct TypeWalk<Id> {
    /// The types that lead to the current one.
    enclosing: Vec<Id>,
    types_left: usize,
    /// The types that were found to contain themselves.
    recursive: Vec<Id>,
    /// How many of those are not expanded at all, except as the root.
    cut_count: usize,
}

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
            items: Budget(ITEMS_MAX),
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

    /// The field for the branch of a union that has this full name.
    pub fn of_branch(full_name: &str, data_type: DataType) -> DataField {
        DataField {
            origin: Some(full_name.to_owned()),
            ..DataField::new(short_name(full_name), data_type)
        }
    }
}

/// A type's name without its namespace.
pub fn short_name(full_name: &str) -> &str {
    full_name.rsplit('.').next().unwrap_or_default()
}

impl DataValue<'_> {
    pub fn empty_struct() -> DataValue<'static> {
        DataValue::Struct(vec![DataValue::Boolean(true)])
    }

    pub fn text(text: String) -> DataValue<'static> {
        DataValue::Bytes(text.into_bytes().into())
    }
}

impl Budget {
    pub(crate) fn spend(&mut self, count: usize) -> Result<(), String> {
        let left = self.0.checked_sub(count);
        self.0 = left.ok_or("the lists and maps of the value have too many items")?;
        Ok(())
    }
}

impl DataType {
    /// The type of a record or a message without fields. It is a struct, so that a later version can add some.
    pub fn empty_struct() -> DataType {
        DataType::Struct(vec![DataField::new(EMPTY_FIELD, DataType::Boolean)])
    }

    pub fn is_empty_struct(&self) -> bool {
        matches!(self, DataType::Struct(fields)
            if matches!(&fields[..], [only] if only.name == EMPTY_FIELD && only.number.is_none()))
    }

    /// The number of its columns that contain no others.
    pub fn leaf_count(&self) -> usize {
        match self {
            DataType::Struct(fields) => fields.iter().map(|it| it.data_type.leaf_count()).sum(),
            DataType::List(item) => item.leaf_count(),
            DataType::Map(key, value) => key.leaf_count() + value.leaf_count(),
            _ => 1,
        }
    }
}

impl<Id: Clone + PartialEq> TypeWalk<Id> {
    /// A cycle of types is first followed until a type repeats. If types refer to each other in many ways, that gives more
    /// columns than a table can have. Cycles are then cut at their first member.
    pub(crate) fn run(walk_root: impl Fn(&mut TypeWalk<Id>) -> ValueType) -> ValueType {
        let mut walk = TypeWalk {
            enclosing: Vec::new(),
            types_left: TYPES_MAX,
            recursive: Vec::new(),
            cut_count: 0,
        };
        let mut found = walk_root(&mut walk);
        for _ in 1..WALKS_MAX {
            let fits = walk.types_left > 0 && found.data_type.leaf_count() <= COLUMNS_MAX;
            if fits || walk.cut_count == walk.recursive.len() {
                break;
            }
            (walk.types_left, walk.cut_count) = (TYPES_MAX, walk.recursive.len());
            found = walk_root(&mut walk);
        }
        found
    }

    /// Call this for each type.
    pub(crate) fn count(&mut self) {
        self.types_left = self.types_left.saturating_sub(1);
    }

    /// Returns whether the type is expanded. If so, [`leave`](Self::leave) must follow.
    pub(crate) fn enter(&mut self, id: &Id) -> bool {
        if let Some(first) = self.enclosing.iter().position(|it| it == id) {
            for member in &self.enclosing[first..] {
                if !self.recursive.contains(member) {
                    self.recursive.push(member.clone());
                }
            }
            return false;
        }
        let is_cut = !self.enclosing.is_empty() && self.recursive[..self.cut_count].contains(id);
        let is_expanded = !is_cut && self.enclosing.len() < TYPE_DEPTH_MAX && self.types_left > 0;
        self.enclosing.extend(is_expanded.then(|| id.clone()));
        is_expanded
    }

    pub(crate) fn leave(&mut self) {
        self.enclosing.pop();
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
