//! Which topics have a definition in the store, and since when each deleted topic has been marked for deletion.
//!
//! The broker decides what a definition contains. The [sweep](crate::sweep) marks and deletes it.

use std::collections::BTreeMap;
use std::io;

use uuid::Uuid;

use crate::layout::{DEFINITIONS, parse_marker};
use crate::store::Store;
use crate::sweep::is_due;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DefinitionStatus {
    pub exists: bool,
    /// The times of the topic's markers. Two controllers can each have written one.
    pub markers_ms: Vec<i64>,
}

impl DefinitionStatus {
    pub fn marked_ms(&self) -> Option<i64> {
        self.markers_ms.iter().copied().max()
    }

    /// Whether the sweep deletes the objects of this topic, if the topic has been deleted.
    pub fn is_due(&self, now_ms: i64, delay_ms: i64) -> bool {
        is_due(self.marked_ms(), now_ms, delay_ms)
    }
}

/// By topic ID.
pub async fn list(store: &Store) -> io::Result<BTreeMap<Uuid, DefinitionStatus>> {
    let mut found: BTreeMap<Uuid, DefinitionStatus> = BTreeMap::new();
    for name in store.list(DEFINITIONS).await? {
        let marker = parse_marker(&name);
        let Ok(topic_id) = marker.map_or(&*name, |(marked, _)| marked).parse() else {
            continue;
        };
        let status = found.entry(topic_id).or_default();
        match marker {
            Some((_, marked_ms)) => status.markers_ms.push(marked_ms),
            None => status.exists = true,
        }
    }
    Ok(found)
}
