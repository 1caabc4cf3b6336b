//! Finds the column for each field of a schema, and adds or widens columns where necessary.
//!
//! A field is matched by its tag, then its name, then its aliases, and never by its position. If no such column can hold its
//! values, it gets a new one. Columns are never removed.

use ottla_schema::{DataField, DataType};

use crate::columns::{
    Column, ColumnType, NestedType, TableColumns, primitive_name, primitive_type,
};

/// It counts nested columns too.
const COLUMNS_MAX: i32 = 2000;
/// The names of Iceberg's metadata columns. Spark cannot rewrite a table that has one of them at its top level.
const RESERVED_NAMES: [&str; 10] = [
    "_change_ordinal",
    "_change_type",
    "_commit_snapshot_id",
    "_deleted",
    "_file",
    "_last_updated_sequence_number",
    "_partition",
    "_pos",
    "_row_id",
    "_spec_id",
];

/// Where the values of a column come from.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Binding {
    Primitive,
    /// For each column, the position of its field.
    Struct(Vec<Option<(usize, Binding)>>),
    /// Of the items of a list, or the values of a map.
    Repeated(Box<Binding>),
}

impl TableColumns {
    /// The bindings of other schemas are out of date if this changes anything.
    ///
    /// # Errors
    /// The table would have too many columns. It must not be used then.
    pub fn bind(&mut self, fields: &[DataField]) -> Result<Binding, String> {
        let (mut columns, last_id) = (std::mem::take(&mut self.columns), self.last_id);
        let binding = self.bind_struct(&mut columns, fields, &RESERVED_NAMES);
        self.columns = columns;
        if self.last_id > COLUMNS_MAX.max(last_id) {
            return Err(format!(
                "the table would have more than {COLUMNS_MAX} columns: capture the values as bytes instead"
            ));
        }
        Ok(binding)
    }

    fn bind_struct(
        &mut self,
        columns: &mut Vec<Column>,
        fields: &[DataField],
        reserved: &[&str],
    ) -> Binding {
        let mut chosen: Vec<Option<usize>> = vec![None; columns.len()];
        let mut unmatched = Vec::from_iter(0..fields.len());
        let ranks: [fn(&DataField) -> &[String]; 3] = [
            |it| it.tag.as_slice(),
            |it| std::slice::from_ref(&it.name),
            |it| &it.aliases,
        ];
        for keys_of in ranks {
            unmatched.retain(|&position| {
                let field = &fields[position];
                let is_match = |column: &Column| {
                    self.sources
                        .get(&column.id)
                        .is_some_and(|it| it.iter().any(|key| keys_of(field).contains(key)))
                        && can_hold(&column.column_type, &field.data_type)
                };
                let free = chosen
                    .iter_mut()
                    .zip(columns.iter())
                    .find(|it| it.0.is_none() && is_match(it.1));
                free.map(|it| *it.0 = Some(position)).is_none()
            });
        }
        // Catalogs number the columns of a new table in this order: all of one struct, and then those inside them.
        let first_id = self.last_id + 1;
        self.last_id += unmatched.len() as i32;
        for (id, position) in (first_id..).zip(unmatched) {
            let (name, column_type) = (
                free_name(columns, &fields[position].name, reserved),
                self.new_type(&fields[position].data_type),
            );
            columns.push(Column {
                id,
                name,
                required: false,
                column_type,
                other: Default::default(),
            });
            chosen.push(Some(position));
        }
        let bind = |(column, position): (&mut Column, Option<usize>)| {
            let (field, keys) = (
                &fields[position?],
                self.sources.entry(column.id).or_default(),
            );
            for key in [&field.name].into_iter().chain(&field.tag) {
                keys.extend((!keys.contains(key)).then(|| key.clone()));
            }
            Some((
                position?,
                self.bind_type(&mut column.column_type, &field.data_type),
            ))
        };
        Binding::Struct(columns.iter_mut().zip(chosen).map(bind).collect())
    }

    fn bind_type(&mut self, column: &mut ColumnType, data_type: &DataType) -> Binding {
        match column {
            ColumnType::Primitive(name) => {
                let held = primitive_type(name);
                if let Some(wider) = held
                    .as_ref()
                    .and_then(|it| widest(it, data_type))
                    .filter(|it| Some(it) != held.as_ref())
                {
                    *name = primitive_name(&wider).expect("it is primitive");
                }
                Binding::Primitive
            }
            ColumnType::Nested(nested) => match (&mut **nested, data_type) {
                (NestedType::Struct { fields: columns }, DataType::Struct(fields)) => {
                    self.bind_struct(columns, fields, &[])
                }
                (
                    NestedType::List {
                        element: column, ..
                    },
                    DataType::List(inner),
                )
                | (NestedType::Map { value: column, .. }, DataType::Map(_, inner)) => {
                    Binding::Repeated(self.bind_type(column, inner).into())
                }
                _ => unreachable!("the column can hold the type"),
            },
        }
    }

    /// A struct gets its columns when it is bound.
    fn new_type(&mut self, data_type: &DataType) -> ColumnType {
        let first_id = self.last_id + 1;
        let nested = match data_type {
            DataType::Struct(_) => NestedType::Struct { fields: Vec::new() },
            DataType::List(item) => {
                self.last_id += 1;
                NestedType::List {
                    element_id: first_id,
                    element: self.new_type(item),
                    element_required: false,
                }
            }
            DataType::Map(key, value) => {
                self.last_id += 2;
                NestedType::Map {
                    key_id: first_id,
                    key: self.new_type(key),
                    value_id: first_id + 1,
                    value: self.new_type(value),
                    value_required: false,
                }
            }
            _ => return ColumnType::Primitive(primitive_name(data_type).expect("it is primitive")),
        };
        ColumnType::Nested(nested.into())
    }
}

fn can_hold(column: &ColumnType, data_type: &DataType) -> bool {
    match column {
        ColumnType::Primitive(name) => primitive_type(name)
            .and_then(|it| widest(&it, data_type))
            .is_some(),
        ColumnType::Nested(nested) => match (&**nested, data_type) {
            (NestedType::Struct { .. }, DataType::Struct(_)) => true,
            (NestedType::List { element, .. }, DataType::List(item)) => can_hold(element, item),
            (
                NestedType::Map {
                    key: ColumnType::Primitive(key),
                    value,
                    ..
                },
                DataType::Map(keys, values),
            ) => primitive_type(key).as_ref() == Some(keys) && can_hold(value, values),
            _ => false,
        },
    }
}

/// The type that holds the values of both, if Iceberg allows that change.
fn widest(held: &DataType, new: &DataType) -> Option<DataType> {
    use DataType::{Decimal, Double, Float, Int, Json, Long};
    match (held, new) {
        (Int, Long) | (Float, Double) => Some(new.clone()),
        (Long, Int) | (Double, Float) | (DataType::String, Json) => Some(held.clone()),
        (
            Decimal { precision, scale },
            Decimal {
                precision: digits,
                scale: fraction,
            },
        ) if scale == fraction => Some(Decimal {
            precision: *precision.max(digits),
            scale: *scale,
        }),
        _ => (held == new).then(|| held.clone()),
    }
}

/// Most engines ignore letter case, and some take a dot for a step into a struct.
fn free_name(columns: &[Column], field: &str, reserved: &[&str]) -> String {
    let base = if field.is_empty() {
        "_".to_owned()
    } else {
        field.replace('.', "_")
    };
    let mut names =
        std::iter::once(base.clone()).chain((2..).map(|number| format!("{base}_{number}")));
    let is_free = |name: &String| {
        let name = name.to_lowercase();
        !reserved.contains(&&*name) && columns.iter().all(|it| it.name.to_lowercase() != name)
    };
    names.find(is_free).expect("they do not end")
}
