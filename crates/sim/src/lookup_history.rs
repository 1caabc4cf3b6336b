//! The answers to lookups of keys. The writes to the table are in [`crate::backup_history`].

use crate::history::RecordValue;

/// The offset, the key and the value.
pub type FoundRecord = (i64, String, Option<RecordValue>);

#[derive(Debug, Clone, Default)]
pub struct SeenLookup {
    pub key: String,
    /// The history is that of the journal, and the newest record is that of the table.
    pub is_history: bool,
    pub after: i64,
    /// The last offset that was acknowledged before the lookup began.
    pub acknowledged: Option<i64>,
    pub read_through: i64,
    pub records: Vec<FoundRecord>,
}

#[derive(Debug, Clone, Default)]
pub struct LookupHistory {
    pub seen: Vec<SeenLookup>,
    /// What a consumer with `read_committed` has read at the end.
    pub journal: Option<Vec<FoundRecord>>,
}
