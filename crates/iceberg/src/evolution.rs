//! Finds the column for each field of a schema, and adds or widens columns where necessary.
//!
//! A field is matched by its origin, its name or an alias, and never by its position or its Protobuf number. If no such column can hold its
//! values, it gets a new one. Columns are never removed. A column is renamed only to a name that is new to it, so that records
//! of older versions do not rename it back.

use ottla_schema::{COLUMNS_MAX, DataField, DataType, TypeRules, UnionRole, short_name};

use crate::columns::{
    Column, ColumnType, NestedType, TableColumns, primitive_name, primitive_type,
};
use crate::error::TableError;

/// Among the sources, it marks a struct that has a field for each branch of a union. Any other struct of Avro is marked with
/// `#` and the full name of its record. Release 0.3.0 has left out the namespace.
const UNION_MARK: &str = "#union#";
/// Among the sources, it stands before the origin of a field.
const ORIGIN_MARK: &str = "#@";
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
    /// The value is a union, and the column has only the branch at this position.
    Branch(usize, Box<Binding>),
    /// The column is a struct for a union, and the value belongs to the branch that has a binding.
    InUnion(Vec<Option<(usize, Binding)>>),
}

/// What needs one column: a field, or one branch of its union.
struct Slot<'a> {
    position: usize,
    branch: Option<usize>,
    /// The name that is kept among the sources.
    source: String,
    /// The name for a new column.
    name: String,
    aliases: &'a [String],
    /// With its mark.
    origin: Option<String>,
    data_type: &'a DataType,
    union: UnionRole,
}

/// Whether a column is that of a slot, by one of the rules that are tried in turn.
type Rank<'a> = &'a dyn Fn(&Column, &Slot<'_>) -> bool;

impl<'a> Slot<'a> {
    fn of(position: usize, field: &'a DataField) -> Slot<'a> {
        Slot {
            position,
            branch: None,
            source: field.name.clone(),
            name: field.name.clone(),
            aliases: &field.aliases,
            origin: field.origin.as_ref().map(|it| format!("{ORIGIN_MARK}{it}")),
            data_type: &field.data_type,
            union: field.union.clone(),
        }
    }

    fn mark(&self) -> Option<String> {
        match (&self.union, self.data_type) {
            (UnionRole::Union, DataType::Struct(_)) => Some(UNION_MARK.to_owned()),
            (UnionRole::Branch(name), DataType::Struct(_)) => Some(format!("#{name}")),
            _ => None,
        }
    }
}

impl TableColumns {
    /// The bindings of other schemas are out of date if this changes anything.
    ///
    /// # Errors
    /// The table would have too many columns. It must not be used then.
    pub fn bind(&mut self, fields: &[DataField]) -> Result<Binding, TableError> {
        let columns_max = COLUMNS_MAX.max(self.last_id as usize);
        // The time to match fields grows with the square of their number.
        if fields
            .iter()
            .map(|it| it.data_type.leaf_count())
            .sum::<usize>()
            > columns_max
        {
            return Err(TableError::TooManyColumns);
        }
        let mut columns = std::mem::take(&mut self.columns);
        let bound = self.bind_struct(&mut columns, fields, &RESERVED_NAMES);
        self.columns = columns;
        if self.last_id as usize > columns_max {
            return Err(TableError::TooManyColumns);
        }
        Ok(Binding::Struct(bound))
    }

    fn bind_struct(
        &mut self,
        columns: &mut Vec<Column>,
        fields: &[DataField],
        reserved: &[&str],
    ) -> Vec<Option<(usize, Binding)>> {
        let slots = fields.iter().enumerate();
        let slots = Vec::from_iter(slots.flat_map(|it| self.slots(columns, it.0, it.1)));
        let (mut chosen, unmatched) = self.choose(columns, &slots);
        for (index, slot) in chosen.iter().enumerate() {
            if let Some(slot) = slot.map(|it| &slots[it]) {
                self.follow_rename(columns, index, slot, reserved);
            }
        }
        // Catalogs number the columns of a new table in this order: all of one struct, and then those inside them.
        let first_id = self.last_id + 1;
        self.last_id += unmatched.len() as i32;
        for (id, slot) in (first_id..).zip(unmatched) {
            columns.push(Column {
                id,
                name: free_name(columns, &slots[slot].name, reserved),
                required: false,
                column_type: self.new_type(slots[slot].data_type),
                other: Default::default(),
            });
            chosen.push(Some(slot));
        }
        let bind = |(index, slot): (usize, Option<usize>)| {
            let slot = &slots[slot?];
            self.note_sources(columns, index, (slot, fields));
            Some((slot.position, self.bind_slot(&mut columns[index], slot)))
        };
        chosen.into_iter().enumerate().map(bind).collect()
    }

    /// If a field has become a union, its column keeps the branch that it has had, and the others get columns beside it.
    fn slots<'a>(
        &self,
        columns: &[Column],
        position: usize,
        field: &'a DataField,
    ) -> Vec<Slot<'a>> {
        let whole = Slot::of(position, field);
        let names = || field.aliases.iter().chain([&field.name]);
        let known = columns
            .iter()
            .filter(|column| names().any(|it| self.has_source(column, it)));
        let Some(first) = known.clone().next() else {
            return vec![whole];
        };
        // This name does not change when the field is renamed.
        let first_name = &self.sources[&first.id][0];
        let beside = |full_name: &str, data_type: &'a DataType| Slot {
            source: format!("{first_name}|{full_name}"),
            name: format!("{}_{}", field.name, short_name(full_name)),
            aliases: &[],
            origin: None,
            data_type,
            union: UnionRole::Branch(full_name.to_owned()),
            ..Slot::of(position, field)
        };
        let has_column =
            |slot: &Slot<'_>| columns.iter().any(|it| self.has_source(it, &slot.source));
        let branches = match (&field.union, &field.data_type) {
            (UnionRole::Union, DataType::Struct(branches)) => branches,
            (UnionRole::Branch(name), record @ DataType::Struct(_)) => {
                return vec![
                    Some(beside(name, record))
                        .filter(has_column)
                        .unwrap_or(whole),
                ];
            }
            _ => return vec![whole],
        };
        let full_name = |branch: &'a DataField| branch.origin.as_ref().unwrap_or(&branch.name);
        let kept = known.clone().find_map(|column| {
            let sources = self.sources[&column.id].iter();
            let records = sources.filter(|it| !it.starts_with(ORIGIN_MARK));
            let records = Vec::from_iter(records.filter_map(|it| it.strip_prefix('#')));
            let fitting = branches.iter().enumerate().filter(|(_, it)| {
                let is_same_record = || {
                    records.iter().any(|name| short_name(name) == it.name)
                        && !has_column(&beside(full_name(it), &it.data_type))
                };
                can_hold(&column.column_type, &it.data_type)
                    && (column.column_type.fields().is_none() || is_same_record())
            });
            let is_exact = |it: &'a DataField| match primitive_name(&it.data_type) {
                Some(name) => column.column_type == ColumnType::Primitive(name),
                None => records.contains(&full_name(it).as_str()),
            };
            Some(fitting.min_by_key(|it| !is_exact(it.1))?.0)
        });
        let Some(kept) = kept.filter(|_| !known.clone().any(|it| self.has_source(it, UNION_MARK)))
        else {
            return vec![whole];
        };
        let slot = |(index, branch): (usize, &'a DataField)| {
            let slot = beside(full_name(branch), &branch.data_type);
            let slot = if index == kept {
                Slot {
                    data_type: slot.data_type,
                    union: slot.union,
                    ..Slot::of(position, field)
                }
            } else {
                slot
            };
            Slot {
                branch: Some(index),
                ..slot
            }
        };
        branches.iter().enumerate().map(slot).collect()
    }

    /// Returns the slot of each column, and the slots that have no column.
    fn choose(&self, columns: &[Column], slots: &[Slot<'_>]) -> (Vec<Option<usize>>, Vec<usize>) {
        let has_name = |column: &Column, slot: &Slot<'_>| self.has_source(column, &slot.source);
        let ranks: [Rank<'_>; 5] = [
            &|column, slot| {
                let has_origin = slot
                    .origin
                    .as_ref()
                    .is_some_and(|it| self.has_source(column, it));
                has_origin && (has_name(column, slot) || !self.has_other_field(column, slot))
            },
            // Two columns can have had the same name, one after the other.
            &|column, slot| column.name == slot.name && has_name(column, slot),
            &|column, slot| has_name(column, slot) && !self.is_of_renamed_namesake(column, slot),
            &|column, slot| {
                slot.aliases.iter().any(|it| self.has_source(column, it))
                    && !self.has_other_field(column, slot)
            },
            // Another program has added the column.
            &|column, slot| {
                !self.sources.contains_key(&column.id)
                    && column.name.to_lowercase() == slot.name.to_lowercase()
            },
        ];
        let (mut chosen, mut unmatched) =
            (vec![None; columns.len()], Vec::from_iter(0..slots.len()));
        for is_match in ranks {
            unmatched.retain(|&number| {
                let slot = &slots[number];
                let mut free = chosen.iter_mut().zip(columns).filter(|it| it.0.is_none());
                let found = free.find(|it| is_match(it.1, slot) && self.fits(it.1, slot));
                found.map(|it| *it.0 = Some(number)).is_none()
            });
        }
        (chosen, unmatched)
    }

    /// Whether the column has the values of another field, such as one of another event type. A rename must not take it along.
    fn has_other_field(&self, column: &Column, slot: &Slot<'_>) -> bool {
        let mut sources = self.sources.get(&column.id).into_iter().flatten();
        slot.origin
            .as_ref()
            .is_some_and(|own| sources.any(|it| it.starts_with(ORIGIN_MARK) && it != own))
    }

    /// Whether the column belongs to another field, which has had the slot's name before it was renamed.
    fn is_of_renamed_namesake(&self, column: &Column, slot: &Slot<'_>) -> bool {
        let has_origin = self.sources[&column.id]
            .iter()
            .any(|it| it.starts_with(ORIGIN_MARK));
        let is_renamed = !column.name.starts_with(&slot.name.replace('.', "_"));
        self.rules == TypeRules::Extended && has_origin && slot.origin.is_some() && is_renamed
    }

    fn fits(&self, column: &Column, slot: &Slot<'_>) -> bool {
        let is_union = self.has_source(column, UNION_MARK);
        match slot.union {
            _ if !column.column_type.is_writable() => false,
            _ if is_union && column.column_type.fields().is_none() => false,
            UnionRole::Branch(_) if is_union => true,
            UnionRole::Union if matches!(slot.data_type, DataType::Struct(_)) => {
                is_union
                    || !self.sources.contains_key(&column.id)
                        && column.column_type.fields().is_some()
            }
            _ => !is_union && can_hold(&column.column_type, slot.data_type),
        }
    }

    fn follow_rename(
        &self,
        columns: &mut [Column],
        index: usize,
        slot: &Slot<'_>,
        reserved: &[&str],
    ) {
        let is_known = |name: &String| self.has_source(&columns[index], name);
        let is_renamed = slot.aliases.iter().any(is_known) && !is_known(&slot.source);
        if is_renamed && self.rules == TypeRules::Extended {
            // It may differ from its own name only in letter case.
            columns[index].name.clear();
            columns[index].name = free_name(columns, &slot.name, reserved);
        }
    }

    /// Aliases are noted so that records of older versions find the column, unless they are the names of other fields.
    fn note_sources(
        &mut self,
        columns: &[Column],
        index: usize,
        (slot, fields): (&Slot<'_>, &[DataField]),
    ) {
        let is_free = |alias: &&String| {
            fields.iter().all(|it| it.name != **alias)
                && !columns.iter().any(|it| self.has_source(it, alias))
        };
        let aliases = Vec::from_iter(slot.aliases.iter().filter(is_free).cloned());
        let mark = slot
            .mark()
            .filter(|_| !self.has_source(&columns[index], UNION_MARK));
        let sources = self.sources.entry(columns[index].id).or_default();
        for source in [slot.source.clone()]
            .into_iter()
            .chain(aliases)
            .chain(mark)
            .chain(slot.origin.clone())
        {
            if !sources.contains(&source) {
                sources.push(source);
            }
        }
    }

    fn bind_slot(&mut self, column: &mut Column, slot: &Slot<'_>) -> Binding {
        let is_union = self.has_source(column, UNION_MARK);
        let binding = match (&slot.union, &mut column.column_type) {
            (UnionRole::Branch(name), ColumnType::Nested(nested)) if is_union => {
                let NestedType::Struct { fields: branches } = &mut **nested else {
                    unreachable!("only a struct fits as a union")
                };
                let only = [DataField::of_branch(name, slot.data_type.clone())];
                Binding::InUnion(self.bind_struct(branches, &only, &[]))
            }
            (_, column_type) => self.bind_type(column_type, slot.data_type),
        };
        match slot.branch {
            Some(branch) => Binding::Branch(branch, binding.into()),
            None => binding,
        }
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
                    Binding::Struct(self.bind_struct(columns, fields, &[]))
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
        // A stored table can have such a type as JSON text.
        ColumnType::Primitive(name) if data_type.is_empty_struct() => name == "string",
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
        field.replace(|it: char| it == '.' || it.is_control(), "_")
    };
    let mut names =
        std::iter::once(base.clone()).chain((2..).map(|number| format!("{base}_{number}")));
    let is_free = |name: &String| {
        let name = name.to_lowercase();
        !reserved.contains(&&*name) && columns.iter().all(|it| it.name.to_lowercase() != name)
    };
    names.find(is_free).expect("they do not end")
}
