//! The names in a store. Numbers have 20 digits; topic ids are hexadecimal, as some file systems ignore case.
//!
//! | below `v1/` | content |
//! |---|---|
//! | `owners/GENERATION` | the id of a cluster and its proof; the highest generation is the owner |
//! | `alive` | the time until which the owner counts as running |
//! | `cluster` | its metadata |
//! | `definitions/TOPIC_ID` | the name and configs of a topic that is tiered or backed up, which stay for a while after its deletion |
//! | `definitions/TOPIC_ID.deleted-TIME` | nothing: it marks that definition and the topic's manifests for deletion |
//! | `offsets/PARTITION` | the committed offsets in a partition of `__consumer_offsets` |
//! | `share-offsets/PARTITION` | the start offsets in a partition of `__share_group_state` |
//! | `topics/TOPIC_ID/PARTITION/OFFSET-VERSION-NONCE.segment` | an [object](crate::object) |
//! | `topics/TOPIC_ID/PARTITION/VERSION.manifest` | a segment snapshot with that version of the remote list |
//! | `topics/TOPIC_ID/PARTITION/SEGMENT.deleted-TIME` | nothing: it marks that segment for deletion, at a time in ms |
//! | `backups/TOPIC_ID/PARTITION/…` | the [backup](crate::backup) of a partition, with the same names; a version is the number of a manifest |
//! | `backups/TOPIC_ID/PARTITION/VERSION.manifest.deleted-TIME` | nothing: it marks that manifest and all earlier ones for deletion |
//! | `backups/TOPIC_ID/PARTITION/VERSION.restored` | nothing: the kept backup with that manifest has been restored |
//! | `backups/TOPIC_ID.deleted-TIME` | nothing: it marks the topic's backup for deletion |
//! | `backups/offsets` | the offsets of groups and share groups that the backups have caught up with |
//! | `rounds/…` | the complete rounds of backups that can still be restored |

use ottla_protocol::Offset;
use ottla_storage::ObjectId;
use uuid::Uuid;

pub const ROOT: &str = "v1";
pub const OWNERS: &str = "v1/owners";
pub const ALIVE: &str = "v1/alive";
pub const CLUSTER: &str = "v1/cluster";
pub const DEFINITIONS: &str = "v1/definitions";
pub const OFFSETS: &str = "v1/offsets";
pub const SHARE_OFFSETS: &str = "v1/share-offsets";
pub const TOPICS: &str = "v1/topics";
pub const BACKUPS: &str = "v1/backups";
pub const BACKUP_OFFSETS: &str = "v1/backups/offsets";
pub const ROUNDS: &str = "v1/rounds";

/// Each restore raises the versions of the remote lists by this much, beyond all that the lost cluster has used.
pub const VERSIONS_PER_RESTORE: u64 = 1 << 32;

const MARKER: &str = ".deleted-";

/// Versions with the same generation were written by the same cluster, with no restore between them. Only then do
/// equal offsets mean equal records.
pub(crate) fn generation(version: u64) -> u64 {
    version / VERSIONS_PER_RESTORE
}

pub(crate) fn marker_key(key: &str, marked_ms: i64) -> String {
    format!("{key}{MARKER}{marked_ms:020}")
}

/// The name that a marker marks for deletion, and when the marker was written.
pub fn parse_marker(name: &str) -> Option<(&str, i64)> {
    let (marked, time) = name.split_once(MARKER)?;
    Some((marked, time.parse().ok()?))
}

pub fn definition_key(topic_id: Uuid) -> String {
    format!("{DEFINITIONS}/{}", topic_id.simple())
}

pub fn topic_directory(topic_id: Uuid) -> String {
    format!("{TOPICS}/{}", topic_id.simple())
}

pub fn partition_directory(topic_id: Uuid, partition: i32) -> String {
    format!("{}/{partition}", topic_directory(topic_id))
}

pub fn backup_topic_directory(topic_id: Uuid) -> String {
    format!("{BACKUPS}/{}", topic_id.simple())
}

pub fn backup_directory(topic_id: Uuid, partition: i32) -> String {
    format!("{}/{partition}", backup_topic_directory(topic_id))
}

pub fn segment_key(object: ObjectId, partition: i32) -> String {
    segment_in(&partition_directory(object.topic_id, partition), object)
}

pub fn backup_segment_key(object: ObjectId, partition: i32) -> String {
    segment_in(&backup_directory(object.topic_id, partition), object)
}

fn segment_in(directory: &str, object: ObjectId) -> String {
    let ObjectId {
        base_offset,
        version,
        nonce,
        ..
    } = object;
    format!("{directory}/{base_offset:020}-{version:020}-{nonce:08x}.segment")
}

pub fn manifest_key(topic_id: Uuid, partition: i32, version: u64) -> String {
    manifest_in(&partition_directory(topic_id, partition), version)
}

pub(crate) fn manifest_in(directory: &str, version: u64) -> String {
    format!("{directory}/{version:020}.manifest")
}

pub(crate) fn restored_in(directory: &str, version: u64) -> String {
    format!("{directory}/{version:020}.restored")
}

/// What a name in a partition's directory stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoredName {
    Segment(ObjectId),
    Manifest(u64),
    /// The segment was marked for deletion at this time.
    Marker(ObjectId, i64),
    /// What an upload for this version has left in a directory.
    Unfinished(u64),
    /// The manifests of a backup up to this one had been replaced at this time.
    Replaced(u64, i64),
    /// The kept backup with this manifest has been restored.
    Restored(u64),
}

impl StoredName {
    /// `None` for what others have put there, which is left alone.
    pub fn parse(topic_id: Uuid, name: &str) -> Option<StoredName> {
        if let Some((name, _)) = name.split_once('#') {
            return Some(StoredName::Unfinished(
                StoredName::parse(topic_id, name)?.version(),
            ));
        }
        if let Some((marked, marked_ms)) = parse_marker(name) {
            return match StoredName::parse(topic_id, marked)? {
                StoredName::Segment(object) => Some(StoredName::Marker(object, marked_ms)),
                StoredName::Manifest(version) => Some(StoredName::Replaced(version, marked_ms)),
                _ => None,
            };
        }
        if let Some(version) = name.strip_suffix(".manifest") {
            return version.parse().ok().map(StoredName::Manifest);
        }
        if let Some(version) = name.strip_suffix(".restored") {
            return version.parse().ok().map(StoredName::Restored);
        }
        let mut parts = name.strip_suffix(".segment")?.splitn(3, '-');
        Some(StoredName::Segment(ObjectId {
            topic_id,
            base_offset: Offset(parts.next()?.parse().ok()?),
            version: parts.next()?.parse().ok()?,
            nonce: u32::from_str_radix(parts.next()?, 16).ok()?,
        }))
    }

    pub(crate) fn version(self) -> u64 {
        match self {
            StoredName::Segment(object) | StoredName::Marker(object, _) => object.version,
            StoredName::Manifest(version)
            | StoredName::Unfinished(version)
            | StoredName::Replaced(version, _)
            | StoredName::Restored(version) => version,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOPIC_ID: Uuid = Uuid::from_u128(0xab);
    const OBJECT: ObjectId = ObjectId {
        topic_id: TOPIC_ID,
        base_offset: Offset(1_000),
        version: 7,
        nonce: 0xbeef,
    };
    const SEGMENT: &str = "00000000000000001000-00000000000000000007-0000beef.segment";
    const MANIFEST: &str = "00000000000000000007.manifest";

    #[test]
    fn keys_have_the_released_format() {
        let prefix = "v1/topics/000000000000000000000000000000ab/3";
        assert_eq!(segment_key(OBJECT, 3), format!("{prefix}/{SEGMENT}"));
        assert_eq!(manifest_key(TOPIC_ID, 3, 7), format!("{prefix}/{MANIFEST}"));
    }

    #[test]
    fn our_names_are_recognized_and_those_of_others_are_not() {
        for (name, expected) in [
            (SEGMENT, Some(StoredName::Segment(OBJECT))),
            (MANIFEST, Some(StoredName::Manifest(7))),
            (&format!("{SEGMENT}#1"), Some(StoredName::Unfinished(7))),
            (&format!("{MANIFEST}#2"), Some(StoredName::Unfinished(7))),
            (
                &marker_key(SEGMENT, 99),
                Some(StoredName::Marker(OBJECT, 99)),
            ),
            (&marker_key(MANIFEST, 99), Some(StoredName::Replaced(7, 99))),
            (&format!("{SEGMENT}.bak"), None),
            ("", None),
            ("notes.txt#1", None),
            ("latest.manifest", None),
            ("1-2.segment", None),
            ("1-2-3-4.segment", None),
            ("1-2-nonce.segment", None),
        ] {
            assert_eq!(StoredName::parse(TOPIC_ID, name), expected, "{name}");
        }
    }
}
