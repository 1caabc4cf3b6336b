//! Names of the directories in a log directory, in Kafka's format. All other directories are left alone:
//! file systems and desktops create their own (`lost+found`, `.snapshot`, `System Volume
//! Information`, `.Trash-1000`).
//!
//! | name | holds |
//! |---|---|
//! | `topic-partition` | a partition's log |
//! | `topic-partition.group-witness` | the log of a partition's witness; a long topic name is shortened |
//! | `topic-partition.group-future` | the copy of a log that is being moved here from another directory; likewise |
//! | `topic-partition.id-stray` | a stray log, which belongs to no partition of this broker |
//! | `topic-partition.id-delete` | a deleted log, which is removed after a delay |

use ottla_platform::disk::DirEntry;

use crate::PartitionIdentity;

/// Suffix of the name of a deleted partition directory.
pub(crate) const DELETED_DIRECTORY: &str = "-delete";
/// Suffix of the name of a stray partition directory.
pub(crate) const STRAY_DIRECTORY: &str = "-stray";
const WITNESS_DIRECTORY: &str = "-witness";
pub(super) const FUTURE_DIRECTORY: &str = "-future";
/// Longest file name that every file system supports.
const NAME_BYTES_MAX: usize = 255;
/// The topic that a desktop's trash directory, `.Trash-` and a user id, would seem to belong to.
const TRASH: &str = ".Trash";

/// Type of a directory, determined by its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DirectoryKind {
    /// The log of a partition with this number.
    Partition(i32),
    Stray,
    Deleted,
}

impl DirectoryKind {
    /// `None` if it is not a directory of Ottla.
    pub(super) fn from_entry(entry: &DirEntry) -> Option<DirectoryKind> {
        let name = entry.name.as_str();
        if !entry.is_dir {
            return None;
        }
        if id_in_name(name, DELETED_DIRECTORY).is_some() {
            return Some(DirectoryKind::Deleted);
        }
        if id_in_name(name, STRAY_DIRECTORY).is_some() {
            return Some(DirectoryKind::Stray);
        }
        let of_witness = name
            .strip_suffix(WITNESS_DIRECTORY)
            .and_then(|it| it.rsplit_once('.'));
        let name = of_witness.map_or(name, |(partition, _)| partition);
        let (topic, partition) = name.rsplit_once('-')?;
        let is_number = partition.bytes().all(|byte| byte.is_ascii_digit());
        let is_ours = is_number && !topic.is_empty() && topic != TRASH;
        partition
            .parse()
            .ok()
            .filter(|_| is_ours)
            .map(DirectoryKind::Partition)
    }
}

/// Whether an entry of a log directory is a file, or a directory that the broker has created.
pub fn is_part_of_log_directory(entry: &DirEntry) -> bool {
    !entry.is_dir
        || entry.name.starts_with(".spare.")
        || entry.name.ends_with(FUTURE_DIRECTORY)
        || DirectoryKind::from_entry(entry).is_some()
}

impl PartitionIdentity {
    /// The name of this log's directory.
    pub fn directory_name(&self, topic: &str) -> String {
        if !self.is_witness() {
            return format!("{topic}-{}", self.partition);
        }
        self.name_with_group(topic, WITNESS_DIRECTORY)
    }

    /// A name that is unique whatever part of the topic's name fits.
    pub(super) fn name_with_group(&self, topic: &str, suffix: &str) -> String {
        let group = self.group_id & !PartitionIdentity::WITNESS_BIT;
        let ending = format!("-{}.{group}{suffix}", self.partition);
        // Topic names are ASCII.
        let topic: String = topic.chars().take(NAME_BYTES_MAX - ending.len()).collect();
        topic + &ending
    }
}

/// The partition number in the name of a log's directory.
pub(crate) fn partition_of_directory(name: &str) -> Option<i32> {
    let entry = DirEntry {
        name: name.to_owned(),
        is_dir: true,
    };
    match DirectoryKind::from_entry(&entry)? {
        DirectoryKind::Partition(partition) => Some(partition),
        DirectoryKind::Stray | DirectoryKind::Deleted => None,
    }
}

/// The partition number in the name of a future log's directory.
pub(super) fn partition_of_future(name: &str) -> Option<i32> {
    let (name, _group) = name.strip_suffix(FUTURE_DIRECTORY)?.rsplit_once('.')?;
    name.rsplit_once('-')?.1.parse().ok()
}

/// The new name of a deleted or stray directory: its previous name, an id, and a suffix for its type.
pub(crate) fn marked_directory_name(name: &str, id: u128, suffix: &str) -> String {
    let suffix = format!(".{id:032x}{suffix}");
    let len_max = NAME_BYTES_MAX - suffix.len();
    let cut = (0..=len_max.min(name.len()))
        .rev()
        .find(|at| name.is_char_boundary(*at));
    format!("{}{suffix}", &name[..cut.unwrap_or(0)])
}

/// The id in such a name.
pub(super) fn id_in_name(name: &str, suffix: &str) -> Option<u128> {
    let (_, id) = name.strip_suffix(suffix)?.rsplit_once('.')?;
    u128::from_str_radix(id, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deleted_folders_name_fits_the_file_system() {
        assert_eq!(
            marked_directory_name("orders-0", 5, DELETED_DIRECTORY),
            "orders-0.00000000000000000000000000000005-delete"
        );
        assert_eq!(
            marked_directory_name(&"x".repeat(254), 5, DELETED_DIRECTORY).len(),
            NAME_BYTES_MAX
        );
    }

    #[test]
    fn folders_of_other_programs_are_ignored() {
        let of = |name: &str| {
            let name = name.to_owned();
            DirectoryKind::from_entry(&DirEntry { name, is_dir: true })
        };
        assert_eq!(of("orders-0"), Some(DirectoryKind::Partition(0)));
        assert_eq!(of("a-b-17"), Some(DirectoryKind::Partition(17)));
        for (ending, directory) in [
            (DELETED_DIRECTORY, DirectoryKind::Deleted),
            (STRAY_DIRECTORY, DirectoryKind::Stray),
        ] {
            assert_eq!(
                of(&marked_directory_name("orders-0", 5, ending)),
                Some(directory)
            );
        }
        for name in [
            "lost+found",
            ".snapshot",
            "System Volume Information",
            ".Trash-0",
            ".Trash-1000",
            "$RECYCLE.BIN",
            "to-delete",
            "old-stray",
            "backup-2026-12-xx",
            "-1",
            "orders-",
            "orders-+1",
        ] {
            assert_eq!(of(name), None, "{name}");
        }
        let name = "orders-0".to_owned();
        assert_eq!(
            DirectoryKind::from_entry(&DirEntry {
                name,
                is_dir: false
            }),
            None
        );
    }
}
