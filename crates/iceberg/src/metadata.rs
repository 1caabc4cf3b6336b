//! The JSON document of a table. Members that a capture does not use are kept as they are.

use std::collections::BTreeMap;

use ottla_protocol::extensions::job_definition::TimePartitioning;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::columns::{Column, TableColumns};
use crate::rows::{TIMESTAMP_ID, row_fields};

pub const METADATA_BYTES_MAX: usize = 32 << 20;
const METADATA_ELEMENTS_MAX: usize = 1_000_000;
/// The table property with [`TableColumns::sources`].
pub(crate) const SOURCES: &str = "ottla.columns";
const FIRST_PARTITION_ID: i32 = 1000;

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct TableMetadata {
    format_version: i32,
    pub table_uuid: String,
    pub location: String,
    pub(crate) last_sequence_number: i64,
    pub last_updated_ms: i64,
    pub(crate) last_column_id: i32,
    pub(crate) current_schema_id: i32,
    pub(crate) schemas: Vec<TableSchema>,
    default_spec_id: i32,
    partition_specs: Vec<PartitionSpec>,
    #[serde(default)]
    pub(crate) properties: BTreeMap<String, String>,
    /// Some programs write -1 for none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) current_snapshot_id: Option<i64>,
    #[serde(default)]
    pub(crate) refs: Map<String, Value>,
    #[serde(default)]
    pub snapshots: Vec<Snapshot>,
    #[serde(default)]
    pub(crate) snapshot_log: Vec<Value>,
    #[serde(default)]
    pub(crate) metadata_log: Vec<Value>,
    #[serde(flatten)]
    other: Map<String, Value>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct TableSchema {
    pub(crate) schema_id: i32,
    pub(crate) fields: Vec<Column>,
    #[serde(flatten)]
    pub(crate) other: Map<String, Value>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
struct PartitionSpec {
    spec_id: i32,
    fields: Vec<PartitionField>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct PartitionField {
    name: String,
    pub(crate) transform: String,
    source_id: i32,
    pub(crate) field_id: i32,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Snapshot {
    pub snapshot_id: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) parent_snapshot_id: Option<i64>,
    #[serde(default)]
    pub(crate) sequence_number: i64,
    pub timestamp_ms: i64,
    pub manifest_list: String,
    #[serde(default)]
    pub(crate) summary: BTreeMap<String, String>,
    #[serde(flatten)]
    pub(crate) other: Map<String, Value>,
}

/// The table's default partition spec.
#[derive(Clone, Debug, PartialEq)]
pub struct Partitioning {
    pub(crate) id: i32,
    pub(crate) field: Option<PartitionField>,
}

impl Partitioning {
    /// The partition of a row with this timestamp.
    pub fn of(&self, timestamp_ms: Option<i64>) -> Option<i32> {
        let hours = timestamp_ms? / 3_600_000;
        Some(if self.field.as_ref()?.transform == "day" {
            hours / 24
        } else {
            hours
        } as i32)
    }
}

impl Snapshot {
    /// The number of rows in the table, if the snapshot says so.
    pub fn total_rows(&self) -> Option<u64> {
        self.summary.get("total-records")?.parse().ok()
    }
}

/// Checks that a document does not take too much memory when it is parsed.
///
/// # Errors
/// It is too large.
pub fn check_size(json: &[u8]) -> Result<(), String> {
    if json.len() > METADATA_BYTES_MAX
        || ottla_schema::count_json_elements(json) > METADATA_ELEMENTS_MAX
    {
        return Err("the table's metadata is too large: expire some of its snapshots".to_owned());
    }
    Ok(())
}

impl TableMetadata {
    /// An empty table with the columns that every row has.
    pub fn new(
        (table_uuid, location): (String, String),
        by: TimePartitioning,
        now_ms: i64,
    ) -> TableMetadata {
        let mut columns = TableColumns::default();
        columns.bind(&row_fields(None)).expect("they are few");
        let field = (by != TimePartitioning::None).then(|| PartitionField {
            name: format!("_timestamp_{}", by.name()),
            transform: by.name().to_owned(),
            source_id: TIMESTAMP_ID,
            field_id: FIRST_PARTITION_ID,
        });
        let other = [
            (
                "last-partition-id",
                json!(FIRST_PARTITION_ID - i32::from(field.is_none())),
            ),
            ("default-sort-order-id", json!(0)),
            ("sort-orders", json!([{"order-id": 0, "fields": []}])),
        ];
        TableMetadata {
            format_version: 2,
            table_uuid,
            location,
            last_sequence_number: 0,
            last_updated_ms: now_ms,
            last_column_id: columns.last_id,
            current_schema_id: 0,
            properties: [(SOURCES.to_owned(), json!(columns.sources).to_string())].into(),
            schemas: vec![TableSchema {
                schema_id: 0,
                fields: columns.columns,
                other: Map::from_iter([("type".to_owned(), json!("struct"))]),
            }],
            default_spec_id: 0,
            partition_specs: vec![PartitionSpec {
                spec_id: 0,
                fields: Vec::from_iter(field),
            }],
            current_snapshot_id: None,
            refs: Map::new(),
            snapshots: Vec::new(),
            snapshot_log: Vec::new(),
            metadata_log: Vec::new(),
            other: other
                .into_iter()
                .map(|it| (it.0.to_owned(), it.1))
                .collect(),
        }
    }

    /// # Errors
    /// The document is invalid or too large.
    pub fn parse(json: &[u8]) -> Result<TableMetadata, String> {
        check_size(json)?;
        serde_json::from_slice(json)
            .map_err(|why| format!("the table's metadata is invalid: {why}"))
    }

    /// The body of the request that creates this table in a REST catalog.
    pub fn creation_request(&self, name: &str) -> Value {
        let mut properties = self.properties.clone();
        properties.insert("format-version".to_owned(), "2".to_owned());
        json!({"name": name, "location": self.location, "schema": self.schemas[0], "partition-spec": self.partition_specs[0], "properties": properties})
    }

    pub fn current_snapshot(&self) -> Option<&Snapshot> {
        self.snapshots
            .iter()
            .rfind(|it| Some(it.snapshot_id) == self.current_snapshot_id)
    }

    pub(crate) fn current_schema(&self) -> Result<&TableSchema, String> {
        if self.format_version != 2 {
            return Err(format!(
                "the table has format version {}, but a capture writes only version 2",
                self.format_version
            ));
        }
        self.schemas
            .iter()
            .find(|it| it.schema_id == self.current_schema_id)
            .ok_or_else(|| "the table has no current schema".to_owned())
    }

    /// # Errors
    /// Another program has damaged the table.
    pub fn columns(&self) -> Result<TableColumns, String> {
        let sources = self
            .properties
            .get(SOURCES)
            .and_then(|it| serde_json::from_str(it).ok());
        let sources =
            sources.ok_or_else(|| format!("the table property {SOURCES} is missing or invalid"))?;
        let last_id = Some(self.last_column_id)
            .filter(|it| (0..1 << 30).contains(it))
            .ok_or("the table has an invalid last column ID")?;
        Ok(TableColumns {
            columns: self.current_schema()?.fields.clone(),
            last_id,
            sources,
        })
    }

    /// # Errors
    /// Another program has changed the partitioning to one that a capture cannot write.
    pub fn partitioning(&self) -> Result<Partitioning, String> {
        let (id, spec) = (
            self.default_spec_id,
            self.partition_specs
                .iter()
                .find(|it| it.spec_id == self.default_spec_id),
        );
        match spec.map(|it| &it.fields[..]) {
            Some([]) => Ok(Partitioning { id, field: None }),
            Some([only])
                if only.source_id == TIMESTAMP_ID
                    && ["day", "hour"].contains(&&*only.transform) =>
            {
                Ok(Partitioning {
                    id,
                    field: Some(only.clone()),
                })
            }
            _ => Err(
                "a capture can partition a table only by the day or the hour of _timestamp"
                    .to_owned(),
            ),
        }
    }
}
