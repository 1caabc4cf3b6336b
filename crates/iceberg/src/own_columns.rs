//! Finds and checks the columns that every row has, whatever IDs a catalog has given them.

use std::collections::BTreeMap;

use crate::columns::{Column, ColumnType, NestedType, TableColumns};
use crate::error::TableError;

/// Tables have had the first ones since the first release, so no field of a value has their names.
const CHECKED: usize = 9;

fn template() -> TableColumns {
    let mut columns = TableColumns::default();
    columns.bind_row(None).expect("they are few");
    columns
}

/// The fields of a struct, or of the structs in a list.
fn inner(column_type: &ColumnType) -> &[Column] {
    match column_type {
        ColumnType::Nested(nested) => match &**nested {
            NestedType::Struct { fields } => fields,
            NestedType::List { element, .. } => inner(element),
            NestedType::Map { .. } => &[],
        },
        ColumnType::Primitive(_) => &[],
    }
}

/// The [sources](TableColumns::sources) of a new table with these columns.
pub(crate) fn own_sources(columns: &[Column]) -> Result<BTreeMap<i32, Vec<String>>, TableError> {
    let (own, mut sources) = (template(), BTreeMap::new());
    let mut levels = vec![(&own.columns[..], columns)];
    while let Some((wanted, found)) = levels.pop() {
        for column in wanted {
            let same = found.iter().find(|it| it.name == column.name);
            let same = same.ok_or_else(|| TableError::ForeignColumn(column.name.clone()))?;
            sources.extend(own.sources.get(&column.id).map(|it| (same.id, it.clone())));
            levels.push((inner(&column.column_type), inner(&same.column_type)));
        }
    }
    Ok(sources)
}

impl TableColumns {
    /// Users may rename and drop these columns, and widen their types. One that has its name must also have its meaning.
    pub(crate) fn check_own(&self) -> Result<(), TableError> {
        let (own, type_of) = (template(), |it: &Column| {
            it.column_type.to_string().replace("int", "long")
        });
        let is_foreign = |wanted: &&Column| {
            self.columns.iter().any(|it| {
                let has_other_source = self
                    .sources
                    .get(&it.id)
                    .is_some_and(|all| !all.contains(&wanted.name));
                let has_other_type =
                    inner(&wanted.column_type).is_empty() && type_of(it) != type_of(wanted);
                it.name == wanted.name && (has_other_source || has_other_type)
            })
        };
        let foreign = own.columns[..CHECKED].iter().find(is_foreign);
        foreign.map_or(Ok(()), |it| Err(TableError::ForeignColumn(it.name.clone())))
    }

    pub(crate) fn timestamp_id(&self) -> Option<i32> {
        let column = self
            .columns
            .iter()
            .find(|it| self.has_source(it, "_timestamp"));
        column.map(|it| it.id)
    }
}
