//! The JSON document of a table. Members that a capture does not use are kept as they are.

use std::collections::BTreeMap;

use ottla_protocol::extensions::job_definition::TimePartitioning;
use ottla_schema::TypeRules;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::columns::{Column, TableColumns};
use crate::error::TableError;
use crate::own_columns::own_sources;
use crate::rows::TIMESTAMP_ID;

pub const METADATA_BYTES_MAX: usize = 32 << 20;
const METADATA_ELEMENTS_MAX: usize = 1_000_000;
/// The table property with [`TableColumns::sources`]. In a table with the extended rules, they are inside an object, so that
/// release 0.2.0 waits instead of adding columns with other types.
pub(crate) const SOURCES: &str = "ottla.columns";
/// Its value in a table that a catalog has just created. The catalog numbers the columns, so their IDs are noted afterward.
const UNNUMBERED: &str = "new";
/// The table property that says that files belong at the location which the catalog has chosen. Release 0.3.0 has not set it.
const FOLLOWS_LOCATION: &str = "ottla.follows-location";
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
    pub(crate) name: String,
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

#[derive(Deserialize)]
struct ExtendedSources {
    extended: BTreeMap<i32, Vec<String>>,
}

/// A partition spec that a capture can write.
#[derive(Clone, Debug, PartialEq)]
pub struct Partitioning {
    pub id: i32,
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

    pub fn total_files(&self) -> Option<u64> {
        self.summary.get("total-data-files")?.parse().ok()
    }
}

impl TableColumns {
    /// The value of the table property [`SOURCES`].
    pub(crate) fn property(&self) -> String {
        match self.rules {
            TypeRules::Basic => json!(self.sources),
            TypeRules::Extended => json!({"extended": self.sources}),
        }
        .to_string()
    }
}

/// Checks that a document does not take too much memory when it is parsed.
///
/// # Errors
/// It is too large.
pub fn check_size(json: &[u8]) -> Result<(), TableError> {
    if json.len() > METADATA_BYTES_MAX
        || ottla_schema::count_json_elements(json) > METADATA_ELEMENTS_MAX
    {
        return Err(TableError::MetadataTooLarge);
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
        columns.bind_row(None).expect("they are few");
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
            properties: [(SOURCES.to_owned(), columns.property())].into(),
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
    pub fn parse(json: &[u8]) -> Result<TableMetadata, TableError> {
        check_size(json)?;
        serde_json::from_slice(json).map_err(|why| TableError::InvalidMetadata(why.to_string()))
    }

    /// The body of the request that creates this table in a REST catalog. Some catalogs choose its location themselves.
    pub fn creation_request(&self, name: &str, has_location: bool) -> Value {
        let mut properties = self.properties.clone();
        properties.insert("format-version".to_owned(), "2".to_owned());
        properties.insert(SOURCES.to_owned(), UNNUMBERED.to_owned());
        properties.insert(FOLLOWS_LOCATION.to_owned(), "true".to_owned());
        let mut request = json!({
            "name": name, "schema": self.schemas[0], "partition-spec": self.partition_specs[0], "properties": properties,
            "stage-create": false,
        });
        if has_location {
            request["location"] = json!(self.location);
        }
        request
    }

    /// Where the outside catalog wants the files. Catalogs give engines access only to that location.
    pub fn catalog_location(&self) -> Option<&str> {
        self.properties.get(FOLLOWS_LOCATION)?;
        Some(self.location.trim_end_matches('/'))
    }

    /// Whether the IDs that a catalog has given the columns still have to be committed.
    pub fn is_unnumbered(&self) -> bool {
        self.properties
            .get(SOURCES)
            .is_some_and(|it| it == UNNUMBERED)
    }

    pub fn current_snapshot(&self) -> Option<&Snapshot> {
        self.snapshots
            .iter()
            .rfind(|it| Some(it.snapshot_id) == self.current_snapshot_id)
    }

    pub(crate) fn current_schema(&self) -> Result<&TableSchema, TableError> {
        if self.format_version != 2 {
            return Err(TableError::FormatVersion(self.format_version));
        }
        let current = self
            .schemas
            .iter()
            .find(|it| it.schema_id == self.current_schema_id);
        current.ok_or_else(|| TableError::InvalidMetadata("it has no current schema".to_owned()))
    }

    /// # Errors
    /// Another program has damaged the table.
    pub fn columns(&self) -> Result<TableColumns, TableError> {
        let property = self.properties.get(SOURCES).map_or("", String::as_str);
        let (sources, rules) = if self.is_unnumbered() {
            (
                own_sources(&self.current_schema()?.fields)?,
                TypeRules::Extended,
            )
        } else {
            serde_json::from_str(property)
                .map(|it: ExtendedSources| (it.extended, TypeRules::Extended))
                .or_else(|_| serde_json::from_str(property).map(|it| (it, TypeRules::Basic)))
                .map_err(|_| TableError::InvalidProperty(SOURCES))?
        };
        if !(0..1 << 30).contains(&self.last_column_id) {
            return Err(TableError::InvalidMetadata(
                "its last column ID is out of range".to_owned(),
            ));
        }
        let columns = TableColumns {
            columns: self.current_schema()?.fields.clone(),
            last_id: self.last_column_id,
            sources,
            rules,
        };
        columns.check_own()?;
        Ok(columns)
    }

    /// The default partition spec. If another program has chosen one that a capture cannot write, it is the newest other one.
    ///
    /// # Errors
    /// That program has also removed the capture's spec.
    pub fn partitioning(&self) -> Result<Partitioning, TableError> {
        let timestamp_id = self.columns()?.timestamp_id();
        let is_writable = |spec: &&PartitionSpec| match &spec.fields[..] {
            [] => true,
            [only] => {
                Some(only.source_id) == timestamp_id && ["day", "hour"].contains(&&*only.transform)
            }
            _ => false,
        };
        let writable = self.partition_specs.iter().filter(is_writable);
        let chosen = writable.max_by_key(|it| (it.spec_id == self.default_spec_id, it.spec_id));
        let spec = chosen.ok_or(TableError::Partitioning)?;
        Ok(Partitioning {
            id: spec.spec_id,
            field: spec.fields.first().cloned(),
        })
    }
}
