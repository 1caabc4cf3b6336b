//! A directory with the table of the capture `c`.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use ottla_iceberg::manifest_list::read_list;
use ottla_iceberg::metadata::{Snapshot, TableMetadata};
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::record::reader::RowIter;
use serde_json::Value;
use tempfile::TempDir;

use crate::product::common::job_broker::JobBroker;

pub(crate) struct Lake(pub(crate) TempDir);

impl Lake {
    pub(crate) fn start() -> (Lake, JobBroker) {
        let lake = Lake(tempfile::tempdir().unwrap());
        let broker = lake.broker(&[]);
        (lake, broker)
    }

    pub(crate) fn broker(&self, settings: &[(&str, &str)]) -> JobBroker {
        let url = format!("file://{}", self.0.path().display());
        JobBroker::with_settings(
            &[
                &[
                    ("ottla.capture.url", &*url),
                    ("log.retention.check.interval.ms", "200"),
                ],
                settings,
            ]
            .concat(),
        )
    }

    pub(crate) fn path(&self, below: &str) -> PathBuf {
        self.0.path().join("c").join(below)
    }

    pub(crate) fn version(&self) -> u64 {
        fs::read_to_string(self.path("metadata/version-hint.text"))
            .unwrap()
            .parse()
            .unwrap()
    }

    pub(crate) fn metadata(&self) -> Vec<u8> {
        fs::read(self.path(&format!("metadata/v{}.metadata.json", self.version()))).unwrap()
    }

    /// Changes the table as another program would.
    pub(crate) fn commit(&self, change: impl FnOnce(&mut Value)) {
        let mut metadata = serde_json::from_slice(&self.metadata()).unwrap();
        change(&mut metadata);
        fs::write(
            self.path(&format!("metadata/v{}.metadata.json", self.version() + 1)),
            metadata.to_string(),
        )
        .unwrap();
    }

    pub(crate) fn table(&self) -> TableMetadata {
        TableMetadata::parse(&self.metadata()).unwrap()
    }

    /// Those of the current snapshot.
    pub(crate) fn files(&self) -> Vec<PathBuf> {
        self.table()
            .current_snapshot()
            .map(files_of)
            .unwrap_or_default()
    }

    /// Flushes the capture, and returns this column of all rows, sorted.
    pub(crate) fn column(&self, broker: &JobBroker, name: &str) -> Vec<String> {
        broker.run("capture flush c");
        let table = self.table();
        table
            .current_snapshot()
            .map(|it| column_of(&table, it, name))
            .unwrap_or_default()
    }
}

fn path_of(location: &str) -> PathBuf {
    location.strip_prefix("file://").unwrap().into()
}

fn files_of(snapshot: &Snapshot) -> Vec<PathBuf> {
    let read = |location| fs::read(path_of(location)).unwrap();
    let manifests = read_list(&read(&snapshot.manifest_list)).unwrap();
    let entries = manifests
        .iter()
        .flat_map(|it| it.read_entries(&read(&it.manifest_path)).unwrap());
    entries.map(|it| path_of(&it.data_file.file_path)).collect()
}

/// As a reader does, it finds the column in each file by its ID.
pub(crate) fn column_of(table: &TableMetadata, snapshot: &Snapshot, name: &str) -> Vec<String> {
    let columns = table.columns().unwrap().columns;
    let (id, mut values) = (
        columns.iter().find(|it| it.name == name).map(|it| it.id),
        Vec::new(),
    );
    for path in files_of(snapshot) {
        let file = SerializedFileReader::new(bytes::Bytes::from(fs::read(path).unwrap())).unwrap();
        let fields = file
            .metadata()
            .file_metadata()
            .schema()
            .get_fields()
            .iter()
            .enumerate();
        let positions =
            BTreeMap::from_iter(fields.map(|it| (Some(it.1.get_basic_info().id()), it.0)));
        for row in RowIter::from_file_into(Box::new(file)) {
            let value = positions
                .get(&id)
                .map(|it| row.unwrap().into_columns()[*it].1.to_string());
            values.push(value.map_or("null".to_owned(), |it| it.trim_matches('"').to_owned()));
        }
    }
    values.sort();
    values
}
