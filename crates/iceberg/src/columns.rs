//! The schema of a table, in the form that Iceberg's JSON has.

use std::collections::BTreeMap;
use std::fmt;

use ottla_schema::{DataType, TypeRules};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The columns, and what they were made for.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TableColumns {
    pub columns: Vec<Column>,
    pub last_id: i32,
    /// By column ID, the names of the fields whose values it has. The entries with a `#` are marks, and no names.
    pub sources: BTreeMap<i32, Vec<String>>,
    /// With the basic rules, columns are not renamed either.
    pub rules: TypeRules,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Column {
    pub id: i32,
    pub name: String,
    pub required: bool,
    #[serde(rename = "type")]
    pub column_type: ColumnType,
    #[serde(flatten)]
    pub other: Map<String, Value>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[serde(untagged)]
pub enum ColumnType {
    Primitive(String),
    Nested(Box<NestedType>),
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[serde(
    tag = "type",
    rename_all = "lowercase",
    rename_all_fields = "kebab-case"
)]
pub enum NestedType {
    Struct {
        fields: Vec<Column>,
    },
    List {
        element_id: i32,
        element: ColumnType,
        element_required: bool,
    },
    Map {
        key_id: i32,
        key: ColumnType,
        value_id: i32,
        value: ColumnType,
        value_required: bool,
    },
}

const NAMES: [(DataType, &str); 11] = [
    (DataType::Boolean, "boolean"),
    (DataType::Int, "int"),
    (DataType::Long, "long"),
    (DataType::Float, "float"),
    (DataType::Double, "double"),
    (DataType::Date, "date"),
    (DataType::Time, "time"),
    (DataType::Timestamp { is_utc: false }, "timestamp"),
    (DataType::Timestamp { is_utc: true }, "timestamptz"),
    (DataType::String, "string"),
    (DataType::Binary, "binary"),
];

/// Returns `None` for a struct, a list or a map.
pub(crate) fn primitive_name(data_type: &DataType) -> Option<String> {
    match data_type {
        DataType::Decimal { precision, scale } => Some(format!("decimal({precision}, {scale})")),
        DataType::Json => primitive_name(&DataType::String),
        _ => NAMES
            .iter()
            .find(|it| it.0 == *data_type)
            .map(|it| it.1.to_owned()),
    }
}

/// Returns `None` for a type that a capture does not write.
pub(crate) fn primitive_type(name: &str) -> Option<DataType> {
    let Some(digits) = name.strip_prefix("decimal(") else {
        return NAMES.iter().find(|it| it.1 == name).map(|it| it.0.clone());
    };
    let (precision, scale) = digits.strip_suffix(')')?.split_once(',')?;
    let (precision, scale) = (precision.trim().parse().ok()?, scale.trim().parse().ok()?);
    ((1..=38).contains(&precision) && scale <= precision)
        .then_some(DataType::Decimal { precision, scale })
}

impl TableColumns {
    pub(crate) fn has_source(&self, column: &Column, source: &str) -> bool {
        let sources = self.sources.get(&column.id);
        sources.is_some_and(|it| it.iter().any(|known| known == source))
    }
}

impl ColumnType {
    /// Another program can add a column of any type. Data files leave out those that a capture cannot write.
    pub(crate) fn is_writable(&self) -> bool {
        match self {
            ColumnType::Primitive(name) => primitive_type(name).is_some(),
            ColumnType::Nested(nested) => match &**nested {
                NestedType::Struct { fields } => {
                    fields.iter().all(|it| !it.required)
                        && fields.iter().any(|it| it.column_type.is_writable())
                }
                NestedType::List {
                    element,
                    element_required,
                    ..
                } => !element_required && element.is_writable(),
                NestedType::Map {
                    key,
                    value,
                    value_required,
                    ..
                } => !value_required && key.is_writable() && value.is_writable(),
            },
        }
    }

    /// Returns `None` unless it is a struct.
    pub(crate) fn fields(&self) -> Option<&[Column]> {
        match self {
            ColumnType::Nested(nested) => match &**nested {
                NestedType::Struct { fields } => Some(fields),
                NestedType::List { .. } | NestedType::Map { .. } => None,
            },
            ColumnType::Primitive(_) => None,
        }
    }
}

impl fmt::Display for ColumnType {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ColumnType::Primitive(name) => formatter.write_str(name),
            ColumnType::Nested(nested) => match &**nested {
                NestedType::Struct { fields } => {
                    let fields = Vec::from_iter(
                        fields
                            .iter()
                            .map(|it| format!("{}: {}", it.name, it.column_type)),
                    );
                    write!(formatter, "struct<{}>", fields.join(", "))
                }
                NestedType::List { element, .. } => write!(formatter, "list<{element}>"),
                NestedType::Map { key, value, .. } => write!(formatter, "map<{key}, {value}>"),
            },
        }
    }
}
