//! The SQL view with the newest row of each key, without the keys that were deleted.
//!
//! Within a generation, offsets order the rows of one partition, and timestamps order those of different partitions. The
//! exception is a *family*: a partition and those that doublings have split from it. A doubling moves a key only to a higher
//! partition of its family, so that one is newer, unless the lower one has a row from after the last doubling.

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
    /// The number of families, or 0 if it is not known yet.
    #[serde(default)]
    families: usize,
    #[serde(default)]
    doubled_ms: Option<i64>,
    key: String,
    partition: String,
    offset: String,
    timestamp: String,
    tombstone: String,
    generation: Option<String>,
    /// The keys of earlier generations have been deleted with their topic.
    #[serde(default)]
    topic_generation: i32,
    /// A column, and the value that it has in the row of a deletion.
    deletion: Option<(String, String)>,
    error: String,
    /// If keys can name several schemas, their IDs. They are no part of what identifies a row.
    key_schema_ids: Vec<i32>,
    /// The struct with the changed row, if the table has change events.
    parent: Option<String>,
    columns: Vec<ViewColumn>,
    /// Those that the database no longer has.
    dropped: Vec<ViewColumn>,
}

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
struct ViewColumn {
    name: String,
    /// The columns of the table with its values, beginning with the current one. Each comes with its type, unless that is nested.
    sources: Vec<(String, Option<String>)>,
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
    fn of(column: &Column) -> ViewColumn {
        let is_primitive = matches!(column.column_type, ColumnType::Primitive(_));
        ViewColumn {
            name: column.name.clone(),
            sources: vec![(
                column.name.clone(),
                is_primitive.then(|| column.column_type.to_string()),
            )],
        }
    }
}

/// Returns the columns that the database has, and those that it has dropped. The columns of one field become one.
fn changed_row(
    table: &TableColumns,
    after: &Column,
    newest: Option<&NewestColumns>,
) -> [Vec<ViewColumn>; 2] {
    let all = after.column_type.fields().unwrap_or_default().iter();
    let (current, earlier): (Vec<_>, Vec<_>) =
        all.partition(|column| newest.is_none_or(|it| it.ids.contains(&column.id)));
    let field_of = |column: &Column| {
        table
            .sources
            .get(&column.id)
            .and_then(|it| it.first())
            .unwrap_or(&column.name)
            .clone()
    };
    let (mut shown, mut fields) = (
        Vec::from_iter(current.iter().map(|it| ViewColumn::of(it))),
        Vec::from_iter(current.iter().map(|it| field_of(it))),
    );
    for column in earlier.into_iter().rev() {
        if let Some(known) = fields.iter().position(|it| *it == field_of(column)) {
            shown[known].sources.extend(ViewColumn::of(column).sources);
        } else {
            shown.push(ViewColumn::of(column));
            fields.push(field_of(column));
        }
    }
    // A column such as `zip_2` gets the name of its field, unless engines would take that for another one's.
    for (column, field) in shown.iter_mut().zip(&fields) {
        let is_unique = fields
            .iter()
            .filter(|it| it.eq_ignore_ascii_case(field))
            .count()
            == 1;
        if is_unique
            && column
                .name
                .strip_prefix(field.as_str())
                .is_some_and(|it| it.starts_with('_'))
        {
            column.name.clone_from(field);
        }
    }
    let dropped = shown.split_off(current.len());
    [shown, dropped]
}

impl StateView {
    /// Returns `None` if another program has dropped a column that every row has.
    pub fn of(
        table: &TableColumns,
        position: &TablePosition,
        key_schema_ids: Vec<i32>,
    ) -> Option<StateView> {
        let own_names = Vec::from_iter(own_fields(table.rules).into_iter().map(|it| it.name));
        let find = |name: &str| table.columns.iter().find(|it| table.has_source(it, name));
        let own = Vec::from_iter(own_names.iter().filter_map(|it| Some(find(it)?.id)));
        let ([columns, dropped], deletion) = if let Some((after, operation)) = envelope(table) {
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
            // Text and bytes have no message type.
            let message =
                find("_value_message").filter(|_| values.clone().any(|it| it.name != "value"));
            let shown = [find("_key")?]
                .into_iter()
                .chain(values)
                .chain([find("_timestamp")?])
                .chain(message);
            (
                [shown.map(ViewColumn::of).collect(), Vec::new()],
                flag.map(|it| (it, "true")),
            )
        };
        let name = |source| Some(find(source)?.name.clone());
        Some(StateView {
            families: position.doubled.map_or(position.partitions, |it| it.0),
            doubled_ms: position.doubled_ms(),
            key: name("_key")?,
            partition: name(PARTITION)?,
            offset: name("_offset")?,
            timestamp: name("_timestamp")?,
            tombstone: name("_tombstone")?,
            generation: name(GENERATION).filter(|_| own_names.iter().any(|it| it == GENERATION)),
            topic_generation: position.topic_generation,
            deletion: deletion.map(|it| (it.0.name.clone(), it.1.to_owned())),
            error: name("_error")?,
            key_schema_ids,
            parent: envelope(table).map(|it| it.0.name.clone()),
            columns,
            dropped,
        })
    }

    pub fn dropped_columns(&self) -> Vec<&str> {
        self.dropped.iter().map(|it| it.name.as_str()).collect()
    }

    /// Takes the earlier values of a column from a dropped one. Returns whether both exist.
    pub fn rename(&mut self, old: &str, new: &str) -> bool {
        let old = self.dropped.iter().position(|it| it.name == old);
        let found = self.columns.iter_mut().find(|it| it.name == new).zip(old);
        found
            .map(|(new, old)| new.sources.extend(self.dropped.remove(old).sources))
            .is_some()
    }

    /// `source` is an expression for the table.
    pub fn sql(&self, dialect: SqlDialect, name: &str, source: &str) -> String {
        let quoted = |name: &String| dialect.quoted(name);
        let [key, partition, offset, timestamp, tombstone] = [
            &self.key,
            &self.partition,
            &self.offset,
            &self.timestamp,
            &self.tombstone,
        ]
        .map(quoted);
        let (mut order, identity) = (
            Vec::from_iter(self.generation.as_ref().map(quoted)),
            self.identity(&key),
        );
        // Producers hash the schema ID with the key, so a key with a new schema can be in any partition.
        let same_key = [vec![key.clone()], order.clone()].concat().join(", ");
        let newest_in =
            |place: &str| format!("max({timestamp}) over (partition by {same_key}, {place})");
        let family = match self.families {
            0 => partition.clone(),
            count => format!("{partition} % {count}"),
        };
        let mut times = format!("{} as _ottla_time", newest_in(&family));
        order.push("_ottla_time".to_owned());
        if let Some(doubled_ms) = self.doubled_ms {
            let doubled = dialect.timestamp(doubled_ms);
            times += &format!(
                ", greatest({}, {doubled}) as _ottla_late",
                newest_in(&partition)
            );
            order.push("_ottla_late".to_owned());
        }
        let source = format!("(select *, {times} from {source}) as timed");
        order.extend([partition, offset]);
        let order = Vec::from_iter(order.iter().map(|it| format!("{it} desc"))).join(", ");
        let kept = self
            .deletion
            .as_ref()
            .map_or(String::new(), |(column, value)| {
                format!(
                    " and cast({} as string) is distinct from '{value}'",
                    quoted(column)
                )
            });
        let of_topic = match (&self.generation, self.topic_generation) {
            (Some(column), first @ 1..) => format!(" and {} >= {first}", quoted(column)),
            _ => String::new(),
        };
        let lifetime = if dialect == SqlDialect::Spark {
            "temporary "
        } else {
            ""
        };
        format!(
            "create or replace {lifetime}view {} as\nselect\n  {}\nfrom (\n  \
             select *, row_number() over (partition by {identity} order by {order}) as _ottla_rank\n  \
             from {source}\n  where {key} is not null{of_topic}\n) as ranked\n\
             where _ottla_rank = 1 and not {tombstone}{kept};",
            dialect.quoted(name),
            self.select_list(dialect).join(",\n  ")
        )
    }

    /// A key without the five bytes that name its schema.
    fn identity(&self, key: &str) -> String {
        if self.key_schema_ids.len() < 2 {
            return key.to_owned();
        }
        let prefixes =
            Vec::from_iter(self.key_schema_ids.iter().map(|it| format!("'00{it:08X}'"))).join(", ");
        format!(
            "case when substr(hex({key}), 1, 10) in ({prefixes}) then substr(hex({key}), 11) else hex({key}) end"
        )
    }

    /// An earlier value is converted to the current type. If that is impossible, the row gets an error.
    fn select_list(&self, dialect: SqlDialect) -> Vec<String> {
        let path = |name: &String| {
            Vec::from_iter(
                self.parent
                    .iter()
                    .chain([name])
                    .map(|it| dialect.quoted(it)),
            )
            .join(".")
        };
        let named = |mut values: Vec<String>, name: &str| match values.len() {
            1 if values[0].ends_with(&dialect.quoted(name)) => values.remove(0),
            1 => format!("{} as {}", values[0], dialect.quoted(name)),
            _ => format!(
                "coalesce({}) as {}",
                values.join(", "),
                dialect.quoted(name)
            ),
        };
        let (mut list, mut errors) = (Vec::new(), vec![dialect.quoted(&self.error)]);
        for column in &self.columns {
            let Some(((current, wanted), earlier)) = column.sources.split_first() else {
                continue;
            };
            let mut values = vec![path(current)];
            for (name, held) in earlier {
                let mut is_lost = format!("{} is not null", path(name));
                if let Some(wanted) = wanted.as_ref().filter(|_| held.is_some()) {
                    let converted =
                        format!("try_cast({} as {})", path(name), dialect.type_name(wanted));
                    is_lost = format!("{is_lost} and {converted} is null");
                    values.push(converted);
                }
                let name = name.replace(['\'', '\\'], "_");
                errors.push(format!(
                    "case when {is_lost} then 'the earlier value in {name} cannot be converted' end"
                ));
            }
            list.push(named(values, &column.name));
        }
        let is_taken = self
            .columns
            .iter()
            .any(|it| it.name.eq_ignore_ascii_case(&self.error));
        list.push(named(
            errors,
            if is_taken {
                "_capture_error"
            } else {
                &self.error
            },
        ));
        list
    }
}

impl SqlDialect {
    fn timestamp(self, time_ms: i64) -> String {
        match self {
            SqlDialect::DuckDb => format!("to_timestamp({time_ms} / 1000)"),
            SqlDialect::Spark => format!("timestamp_millis({time_ms})"),
        }
    }

    fn type_name(self, of_iceberg: &str) -> &str {
        match (of_iceberg, self) {
            ("timestamp", SqlDialect::Spark) => "timestamp_ntz",
            ("timestamptz", SqlDialect::Spark) => "timestamp",
            (other, _) => other,
        }
    }

    fn quoted(self, name: &str) -> String {
        match self {
            SqlDialect::DuckDb => format!("\"{}\"", name.replace('"', "\"\"")),
            SqlDialect::Spark => format!("`{}`", name.replace('`', "``")),
        }
    }
}
