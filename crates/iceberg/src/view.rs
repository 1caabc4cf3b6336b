//! The SQL view with the newest row of each key, without the keys that were deleted.
//!
//! Rows are ordered by their generation, their partition and their offset, because a doubling moves a key only to a higher
//! partition. If keys have moved in another way, only the timestamps tell which partition has the newest row.

use serde::{Deserialize, Serialize};

use crate::columns::{Column, ColumnType, TableColumns};
use crate::evolution::Binding;
use crate::position::TablePosition;
use crate::rows::{GENERATION, PARTITION, own_fields};

/// The columns that the row of a database had in the newest change event.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct NewestColumns {
    pub(crate) timestamp_ms: i64,
    pub(crate) ids: Vec<i32>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum SqlDialect {
    DuckDb,
    Spark,
}

/// What the view needs to know of a table. Brokers send it to the command line. All names are those of columns.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct StateView {
    pub orders_by_time: bool,
    key: String,
    partition: String,
    offset: String,
    timestamp: String,
    tombstone: String,
    generation: Option<String>,
    /// A column, and the value that it has in the row of a deletion.
    deletion: Option<(String, String)>,
    columns: Vec<ViewColumn>,
}

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
struct ViewColumn {
    name: String,
    /// The struct that it is in.
    parent: Option<String>,
    /// The columns with the values from before a change of its type, and the new type.
    earlier: Option<(Vec<String>, String)>,
}

/// If the table has change events of Debezium, returns the column with the changed row, and that with the operation.
fn envelope(table: &TableColumns) -> Option<(&Column, &Column)> {
    let find = |name| {
        table
            .columns
            .iter()
            .filter(move |it| table.has_source(it, name))
    };
    let is_struct = |it: &&Column| it.column_type.fields().is_some();
    find("before").find(is_struct)?;
    find("after").find(is_struct).zip(find("op").next())
}

/// If values with this binding are change events, returns the columns of the changed row.
pub(crate) fn columns_of_change(table: &TableColumns, binding: &Binding) -> Option<Vec<i32>> {
    let (after, Binding::Struct(bound)) = (envelope(table)?.0, binding) else {
        return None;
    };
    let (_, Some((_, Binding::Struct(bound)))) = table
        .columns
        .iter()
        .zip(bound)
        .find(|it| it.0.id == after.id)?
    else {
        return None;
    };
    let columns = after.column_type.fields()?.iter().zip(bound);
    Some(
        columns
            .filter(|it| it.1.is_some())
            .map(|it| it.0.id)
            .collect(),
    )
}

impl ViewColumn {
    fn plain(column: &Column) -> ViewColumn {
        ViewColumn {
            name: column.name.clone(),
            parent: None,
            earlier: None,
        }
    }
}

impl StateView {
    /// Returns `None` if another program has dropped a column that every row has.
    pub fn of(table: &TableColumns, position: &TablePosition) -> Option<StateView> {
        let own_names = Vec::from_iter(own_fields(table.rules).into_iter().map(|it| it.name));
        let find = |name: &str| table.columns.iter().find(|it| table.has_source(it, name));
        let own = Vec::from_iter(own_names.iter().filter_map(|it| Some(find(it)?.id)));
        let (mut columns, deletion) = if let Some((after, operation)) = envelope(table) {
            (
                changed_row(table, after, position.newest_columns.as_ref()),
                Some((operation, "d")),
            )
        } else {
            // Debezium adds this field when it unwraps its events.
            let flag = find("__deleted");
            let values = table
                .columns
                .iter()
                .filter(|it| !own.contains(&it.id) && Some(*it) != flag);
            let shown = [find("_key")?]
                .into_iter()
                .chain(values)
                .chain([find("_timestamp")?]);
            (
                shown.map(ViewColumn::plain).collect(),
                flag.map(|it| (it, "true")),
            )
        };
        columns.push(ViewColumn::plain(find("_error")?));
        let name = |source| Some(find(source)?.name.clone());
        Some(StateView {
            orders_by_time: position.has_moved_keys,
            key: name("_key")?,
            partition: name(PARTITION)?,
            offset: name("_offset")?,
            timestamp: name("_timestamp")?,
            tombstone: name("_tombstone")?,
            generation: name(GENERATION).filter(|_| own_names.iter().any(|it| it == GENERATION)),
            deletion: deletion.map(|it| (it.0.name.clone(), it.1.to_owned())),
            columns,
        })
    }

    /// `source` is an expression for the table.
    pub fn sql(&self, dialect: SqlDialect, name: &str, source: &str) -> String {
        let quoted = |name: &str| dialect.quoted(name);
        let generation = self.generation.as_deref().map(quoted);
        let [key, partition, offset, timestamp, tombstone] = [
            &self.key,
            &self.partition,
            &self.offset,
            &self.timestamp,
            &self.tombstone,
        ]
        .map(|it| quoted(it));
        let (mut order, mut source) = (Vec::from_iter(generation.clone()), source.to_owned());
        if self.orders_by_time {
            let same_partition = [
                std::slice::from_ref(&key),
                &order[..],
                std::slice::from_ref(&partition),
            ]
            .concat()
            .join(", ");
            source = format!(
                "(select *, max({timestamp}) over (partition by {same_partition}) as _ottla_time from {source}) as timed"
            );
            order.push("_ottla_time".to_owned());
        }
        order.extend([partition, offset]);
        let order = Vec::from_iter(order.iter().map(|it| format!("{it} desc"))).join(", ");
        let columns = Vec::from_iter(self.columns.iter().map(|it| it.sql(dialect))).join(",\n  ");
        let kept = self
            .deletion
            .as_ref()
            .map_or(String::new(), |(column, value)| {
                format!(
                    " and cast({} as string) is distinct from '{value}'",
                    quoted(column)
                )
            });
        let lifetime = if dialect == SqlDialect::Spark {
            "temporary "
        } else {
            ""
        };
        format!(
            "create or replace {lifetime}view {} as\nselect\n  {columns}\nfrom (\n  \
             select *, row_number() over (partition by {key} order by {order}) as _ottla_rank\n  \
             from {source}\n  where {key} is not null\n) as ranked\n\
             where _ottla_rank = 1 and not {tombstone}{kept};",
            quoted(name)
        )
    }
}

/// A dropped column is left out. A column whose type has changed also has the values from before that.
fn changed_row(
    table: &TableColumns,
    after: &Column,
    newest: Option<&NewestColumns>,
) -> Vec<ViewColumn> {
    let all = after.column_type.fields().unwrap_or_default();
    let is_current = |column: &&Column| newest.is_none_or(|it| it.ids.contains(&column.id));
    let is_primitive = |it: &&Column| matches!(it.column_type, ColumnType::Primitive(_));
    let shown = |column: &Column| {
        let field = table.sources.get(&column.id).and_then(|it| it.first());
        let is_earlier = |it: &&Column| {
            !is_current(it) && field.is_some_and(|field| table.has_source(it, field))
        };
        let earlier = all.iter().rev().filter(is_earlier).filter(is_primitive);
        let earlier = Vec::from_iter(earlier.map(|it| it.name.clone()));
        ViewColumn {
            parent: Some(after.name.clone()),
            earlier: (is_primitive(&column) && !earlier.is_empty())
                .then(|| (earlier, column.column_type.to_string())),
            ..ViewColumn::plain(column)
        }
    };
    all.iter().filter(is_current).map(shown).collect()
}

impl ViewColumn {
    fn sql(&self, dialect: SqlDialect) -> String {
        let path = |name: &String| {
            Vec::from_iter(
                self.parent
                    .iter()
                    .chain([name])
                    .map(|it| dialect.quoted(it)),
            )
            .join(".")
        };
        let Some((earlier, type_name)) = &self.earlier else {
            return path(&self.name);
        };
        let type_name = match (&**type_name, dialect) {
            ("timestamp", SqlDialect::Spark) => "timestamp_ntz",
            ("timestamptz", SqlDialect::Spark) => "timestamp",
            (other, _) => other,
        };
        let converted = Vec::from_iter(
            earlier
                .iter()
                .map(|it| format!("try_cast({} as {type_name})", path(it))),
        );
        // It has the name of the field, as the first of its columns does.
        let name = dialect.quoted(
            earlier
                .iter()
                .chain([&self.name])
                .min_by_key(|it| it.len())
                .unwrap_or(&self.name),
        );
        format!(
            "coalesce({}, {}) as {name}",
            path(&self.name),
            converted.join(", ")
        )
    }
}

impl SqlDialect {
    pub fn quoted(self, name: &str) -> String {
        match self {
            SqlDialect::DuckDb => format!("\"{}\"", name.replace('"', "\"\"")),
            SqlDialect::Spark => format!("`{}`", name.replace('`', "``")),
        }
    }
}
