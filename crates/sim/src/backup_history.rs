//! What a run with backups in the object store has observed. It has a compacted *table*, and a *journal* with transactions.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::history::RecordValue;

/// The newest value of each key that is not deleted.
pub type Table = BTreeMap<String, RecordValue>;

/// The table, the values of the journal by offset, and the group's offset.
pub type ApplicationState = (Table, BTreeMap<i64, RecordValue>, Option<i64>);

/// A manifest, at the moment when it became the newest of its partition.
#[derive(Debug, Clone, Default)]
pub struct SeenBackup {
    pub directory: String,
    pub offsets: Range<i64>,
    pub table: Table,
    pub has_kept: bool,
}

#[derive(Debug, Clone, Default)]
pub struct BackupHistory {
    /// The directory of the table's backup in the store.
    pub table_directory: String,
    /// By offset, the key and the value of each acknowledged record of the table. One write is repeated until it is
    /// acknowledged, before the next one begins.
    pub written: BTreeMap<i64, (String, Option<RecordValue>)>,
    pub backups: Vec<SeenBackup>,
    /// For each saved round, the group's offset in the table, and the end of the table's backup at that moment. The group
    /// commits the offset after a record only when that record is acknowledged.
    pub rounds: Vec<(i64, i64)>,
    /// The objects that the newest manifest has listed although they were missing or damaged.
    pub lost_objects: Vec<String>,
    pub aborted: BTreeSet<RecordValue>,
    /// The state before all disks were lost, and afterwards.
    pub restored: Option<[ApplicationState; 2]>,
}

impl BackupHistory {
    /// The table after the records below an offset.
    pub fn table_at(&self, end: i64) -> Table {
        let newest = BTreeMap::from_iter(self.written.range(..end).map(|it| it.1.clone()));
        newest
            .into_iter()
            .filter_map(|(key, value)| Some((key, value?)))
            .collect()
    }
}
