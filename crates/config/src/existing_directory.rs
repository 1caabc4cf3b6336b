//! What the first log directory says about the settings with which it was created.
//!
//! Earlier releases ignored Kafka's cluster settings and some variables of its images. A directory from such a release must
//! keep its node id and its peers, or the broker would not find its records.

use std::path::Path;

use super::properties;
use super::providers::FileReader;

/// An empty file in a log directory that was created with Kafka's cluster settings in effect.
pub const KAFKA_QUORUM_FILE: &str = ".kafka_quorum";

/// A log directory that a broker has started on.
#[derive(Clone, Copy, Debug)]
pub(super) struct ExistingDirectory {
    pub(super) node_id: Option<i32>,
    pub(super) follows_kafka_quorum: bool,
}

impl ExistingDirectory {
    /// `None` if the directory is new.
    pub(super) fn read(directory: &Path, files: FileReader) -> Option<ExistingDirectory> {
        let meta = directory.join("meta.properties");
        (files.resolve)(&meta).ok()?;
        // The broker reports a file that cannot be read when it opens the directory.
        let bytes = (files.read)(&meta).unwrap_or_default();
        let entries = properties::parse(&bytes).unwrap_or_default();
        let node_id = entries.iter().rfind(|it| it.key == "node.id");
        Some(ExistingDirectory {
            node_id: node_id.and_then(|it| it.value.trim().parse().ok()),
            follows_kafka_quorum: (files.resolve)(&directory.join(KAFKA_QUORUM_FILE)).is_ok(),
        })
    }
}
