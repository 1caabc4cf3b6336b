//! Splits rows into the primitive columns of Parquet, with their definition and repetition levels.
//!
//! Every column is optional, except the key of a map. A list or a map adds one definition level for being present, and one
//! for having an item.

use std::ops::Range;
use std::sync::Arc;

use ottla_schema::{DataType, DataValue};
use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::errors::ParquetError;
use parquet::schema::types::Type;

use crate::columns::{Column, ColumnType, NestedType, primitive_type};
use crate::error::TableError;
use crate::evolution::Binding;

/// What a value takes besides its own bytes: two levels, its end, and at times a handle for the Parquet library.
pub(crate) const CELL_BYTES: usize = 16;

#[derive(Clone)]
pub(crate) struct ColumnTree {
    pub(crate) root: Arc<TreeNode>,
    pub(crate) schema: Arc<Type>,
    pub(crate) leaves: Vec<Leaf>,
    pub(crate) buffered_bytes: usize,
}

/// A column that a capture cannot write has no leaves.
pub(crate) struct TreeNode {
    pub(crate) children: Vec<TreeNode>,
    pub(crate) leaves: Range<usize>,
    /// The definition level of a value that is present.
    pub(crate) definition: i16,
    /// The repetition level of the items of a list or a map.
    pub(crate) repetition: i16,
}

/// The buffered values of one primitive column.
#[derive(Clone)]
pub(crate) struct Leaf {
    pub(crate) id: i32,
    pub(crate) data_type: DataType,
    pub(crate) is_repeated: bool,
    pub(crate) values: LeafValues,
}

/// Only the vector for the column's type is used.
#[derive(Clone, Default)]
pub(crate) struct LeafValues {
    pub(crate) definitions: Vec<i16>,
    pub(crate) repetitions: Vec<i16>,
    /// For bytes, it has the end of each value.
    pub(crate) integers: Vec<i64>,
    pub(crate) reals: Vec<f64>,
    pub(crate) decimals: Vec<i128>,
    pub(crate) bytes: Vec<u8>,
}

/// The fewest bytes that hold a decimal with this many digits.
pub(crate) fn decimal_bytes(precision: u8) -> usize {
    (1..16)
        .find(|bytes| 10_u128.pow(precision.into()) <= 1 << (8 * bytes - 1))
        .unwrap_or(16)
}

impl ColumnTree {
    /// # Errors
    /// Another program has added a required column.
    pub(crate) fn new(columns: &[Column]) -> Result<ColumnTree, TableError> {
        if let Some(required) = columns.iter().find(|it| it.required) {
            return Err(TableError::RequiredColumn(required.name.clone()));
        }
        let mut leaves = Vec::new();
        let (children, fields) = build_struct(columns, (0, 0), &mut leaves)?;
        let schema = Type::group_type_builder("table")
            .with_fields(fields)
            .build()?;
        Ok(ColumnTree {
            root: Arc::new(TreeNode {
                children,
                leaves: 0..leaves.len(),
                definition: 0,
                repetition: 1,
            }),
            schema: schema.into(),
            leaves,
            buffered_bytes: 0,
        })
    }

    /// The number of values and nulls that a row adds to the columns.
    pub(crate) fn cells(&self, row: &DataValue<'_>, binding: &Binding) -> usize {
        cells(&self.root, row, binding)
    }

    pub(crate) fn push(&mut self, row: &DataValue<'_>, binding: &Binding) {
        self.buffered_bytes += push(&self.root, (row, binding), (0, 0), &mut self.leaves);
    }
}

/// The part of a value that its column takes.
#[inline]
fn branch_of<'a, 'v>(bound: (&'a DataValue<'v>, &'a Binding)) -> (&'a DataValue<'v>, &'a Binding) {
    match bound {
        (DataValue::Struct(branches), Binding::Branch(position, inner)) => {
            (&branches[*position], inner)
        }
        other => other,
    }
}

type Members<'a, 'v> = (&'a [DataValue<'v>], &'a [Option<(usize, Binding)>]);

/// If the column is a struct, returns the values to which its bindings refer.
#[inline]
fn members<'a, 'v>(value: &'a DataValue<'v>, binding: &'a Binding) -> Option<Members<'a, 'v>> {
    match (value, binding) {
        (_, Binding::InUnion(bound)) => Some((std::slice::from_ref(value), bound)),
        (DataValue::Struct(values), Binding::Struct(bound)) => Some((values, bound)),
        _ => None,
    }
}

fn cells(node: &TreeNode, value: &DataValue<'_>, binding: &Binding) -> usize {
    let (value, binding) = branch_of((value, binding));
    let count = match (members(value, binding), value, binding) {
        (Some((values, bound)), ..) => {
            let of_child = |(child, bound): (&TreeNode, &Option<(usize, Binding)>)| {
                bound
                    .as_ref()
                    .and_then(|it| Some(cells(child, values.get(it.0)?, &it.1)))
                    .unwrap_or(child.leaves.len())
            };
            node.children.iter().zip(bound).map(of_child).sum()
        }
        (_, DataValue::List(items), Binding::Repeated(inner)) => items
            .iter()
            .map(|it| cells(&node.children[0], it, inner))
            .sum(),
        (_, DataValue::Map(entries), Binding::Repeated(inner)) => entries
            .iter()
            .map(|it| 1 + cells(&node.children[1], &it.1, inner))
            .sum(),
        _ => 0,
    };
    count.max(node.leaves.len())
}

/// Adds a value that may be null. `levels` are those of what encloses it. Returns the size of what was added.
fn push_optional(
    node: &TreeNode,
    value: Option<(&DataValue<'_>, &Binding)>,
    (definition, repetition): (i16, i16),
    leaves: &mut [Leaf],
) -> usize {
    match value.map(branch_of) {
        None | Some((DataValue::Null, _)) => push_levels(node, (definition, repetition), leaves),
        Some(present) => push(node, present, (definition + 1, repetition), leaves),
    }
}

fn push(
    node: &TreeNode,
    (value, binding): (&DataValue<'_>, &Binding),
    levels: (i16, i16),
    leaves: &mut [Leaf],
) -> usize {
    let of_item = |index| {
        (
            levels.0 + 1,
            if index == 0 {
                levels.1
            } else {
                node.repetition
            },
        )
    };
    let mut size = 0;
    if let Some((values, bound)) = members(value, binding) {
        for (child, bound) in node.children.iter().zip(bound) {
            let value = bound
                .as_ref()
                .and_then(|it| Some((values.get(it.0)?, &it.1)));
            size += push_optional(child, value, levels, leaves);
        }
        return size;
    }
    let values = &mut leaves[node.leaves.start].values;
    match (value, binding) {
        (DataValue::List(items), Binding::Repeated(inner)) if !items.is_empty() => {
            for (index, item) in items.iter().enumerate() {
                size += push_optional(
                    &node.children[0],
                    Some((item, inner)),
                    of_item(index),
                    leaves,
                );
            }
            return size;
        }
        (DataValue::Map(entries), Binding::Repeated(inner)) if !entries.is_empty() => {
            for (index, (key, value)) in entries.iter().enumerate() {
                size += push(
                    &node.children[0],
                    (key, &Binding::Primitive),
                    of_item(index),
                    leaves,
                );
                size += push_optional(
                    &node.children[1],
                    Some((value, inner)),
                    of_item(index),
                    leaves,
                );
            }
            return size;
        }
        (DataValue::Boolean(it), _) => values.integers.push((*it).into()),
        (DataValue::Integer(it), _) => values.integers.push(*it),
        (DataValue::Real(it), _) => values.reals.push(*it),
        (DataValue::Decimal(it), _) => values.decimals.push(*it),
        (DataValue::Bytes(it), _) => {
            values.bytes.extend_from_slice(it);
            values.integers.push(values.bytes.len() as i64);
            size = it.len();
        }
        // It has no fields, and its column has JSON text.
        (DataValue::Struct(_), Binding::Primitive) => {
            return push(
                node,
                (&DataValue::Bytes(b"{}".into()), binding),
                levels,
                leaves,
            );
        }
        // It is an empty list or map.
        _ => {}
    }
    size + push_levels(node, levels, leaves)
}

fn push_levels(
    node: &TreeNode,
    (definition, repetition): (i16, i16),
    leaves: &mut [Leaf],
) -> usize {
    for leaf in &mut leaves[node.leaves.clone()] {
        leaf.values.definitions.push(definition);
        if leaf.is_repeated {
            leaf.values.repetitions.push(repetition);
        }
    }
    node.leaves.len() * CELL_BYTES
}

/// `levels` are the definition and repetition levels of the struct.
fn build_struct(
    columns: &[Column],
    levels: (i16, i16),
    leaves: &mut Vec<Leaf>,
) -> Result<(Vec<TreeNode>, Vec<Arc<Type>>), ParquetError> {
    let (mut children, mut fields) = (Vec::new(), Vec::new());
    for column in columns {
        if column.column_type.is_writable() {
            let (child, field) = build(
                (column.id, &column.name, &column.column_type),
                (Repetition::OPTIONAL, levels),
                leaves,
            )?;
            children.push(child);
            fields.push(field);
        } else {
            children.push(TreeNode {
                children: Vec::new(),
                leaves: leaves.len()..leaves.len(),
                definition: 0,
                repetition: 0,
            });
        }
    }
    Ok((children, fields))
}

/// The column must be writable. The levels are those of what encloses it.
fn build(
    (id, name, column): (i32, &str, &ColumnType),
    (presence, (definition, repetition)): (Repetition, (i16, i16)),
    leaves: &mut Vec<Leaf>,
) -> Result<(TreeNode, Arc<Type>), ParquetError> {
    let (first, definition) = (
        leaves.len(),
        definition + i16::from(presence == Repetition::OPTIONAL),
    );
    let repeated = |name, fields| {
        Type::group_type_builder(name)
            .with_repetition(Repetition::REPEATED)
            .with_fields(fields)
            .build()
            .map(Arc::new)
    };
    let (optional, required) = (
        (Repetition::OPTIONAL, (definition + 1, repetition + 1)),
        (Repetition::REQUIRED, (definition + 1, repetition + 1)),
    );
    let group = Type::group_type_builder(name)
        .with_repetition(presence)
        .with_id(Some(id));
    let (children, built) = match column {
        ColumnType::Primitive(type_name) => {
            let data_type = primitive_type(type_name).expect("the column is writable");
            let built = primitive(name, &data_type, (presence, id))?;
            leaves.push(Leaf {
                id,
                data_type,
                is_repeated: repetition > 0,
                values: LeafValues::default(),
            });
            (Vec::new(), built)
        }
        ColumnType::Nested(nested) => match &**nested {
            NestedType::Struct { fields } => {
                let (children, fields) = build_struct(fields, (definition, repetition), leaves)?;
                (children, group.with_fields(fields).build()?)
            }
            NestedType::List {
                element_id,
                element,
                ..
            } => {
                let (child, item) = build((*element_id, "element", element), optional, leaves)?;
                (
                    vec![child],
                    group
                        .with_logical_type(Some(LogicalType::List))
                        .with_fields(vec![repeated("list", vec![item])?])
                        .build()?,
                )
            }
            NestedType::Map {
                key_id,
                key,
                value_id,
                value,
                ..
            } => {
                let (key, value) = (
                    build((*key_id, "key", key), required, leaves)?,
                    build((*value_id, "value", value), optional, leaves)?,
                );
                let entries = repeated("key_value", vec![key.1, value.1])?;
                (
                    vec![key.0, value.0],
                    group
                        .with_logical_type(Some(LogicalType::Map))
                        .with_fields(vec![entries])
                        .build()?,
                )
            }
        },
    };
    Ok((
        TreeNode {
            children,
            leaves: first..leaves.len(),
            definition,
            repetition: repetition + 1,
        },
        built.into(),
    ))
}

/// The types are those of appendix A of Iceberg's specification.
fn primitive(
    name: &str,
    data_type: &DataType,
    (presence, id): (Repetition, i32),
) -> Result<Type, ParquetError> {
    let (physical, logical) = match *data_type {
        DataType::Boolean => (Physical::BOOLEAN, None),
        DataType::Int => (Physical::INT32, None),
        DataType::Long => (Physical::INT64, None),
        DataType::Float => (Physical::FLOAT, None),
        DataType::Double => (Physical::DOUBLE, None),
        DataType::Date => (Physical::INT32, Some(LogicalType::Date)),
        DataType::Time => (
            Physical::INT64,
            Some(LogicalType::time(false, TimeUnit::MICROS)),
        ),
        DataType::Timestamp { is_utc } => (
            Physical::INT64,
            Some(LogicalType::timestamp(is_utc, TimeUnit::MICROS)),
        ),
        DataType::String => (Physical::BYTE_ARRAY, Some(LogicalType::String)),
        DataType::Decimal { precision, scale } => {
            let physical = match precision {
                ..=9 => Physical::INT32,
                10..=18 => Physical::INT64,
                _ => Physical::FIXED_LEN_BYTE_ARRAY,
            };
            (
                physical,
                Some(LogicalType::decimal(scale.into(), precision.into())),
            )
        }
        _ => (Physical::BYTE_ARRAY, None),
    };
    let mut builder = Type::primitive_type_builder(name, physical)
        .with_logical_type(logical)
        .with_repetition(presence)
        .with_id(Some(id));
    if let DataType::Decimal { precision, scale } = *data_type {
        builder = builder
            .with_precision(precision.into())
            .with_scale(scale.into());
        if physical == Physical::FIXED_LEN_BYTE_ARRAY {
            builder = builder.with_length(decimal_bytes(precision) as i32);
        }
    }
    builder.build()
}
