//! `failed-ID`: a file in a broker's first log directory which records that its directory with this ID has failed.
//!
//! ```text
//! path=/mnt/disk2/ottla
//! boot.id=5d3b9c0e-8a41-4f0b-9a55-0c1d2e3f4a5b
//! error=sync: Input/output error (os error 5)
//! ```
//!
//! The record lets the broker start without the directory. It also keeps the directory offline until the machine has
//! rebooted, because the page cache may hold data that never reached the disk. An operator may delete the file. Older
//! programs ignore it.

use std::io;
use std::path::{Path, PathBuf};

use ottla_platform::disk::Disk;
use uuid::Uuid;

use crate::{base64, small_file};

const PREFIX: &str = "failed-";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FailureRecord {
    pub(super) id: Uuid,
    pub(super) path: PathBuf,
    /// Of the machine when the directory failed.
    pub(super) boot_id: Option<String>,
    pub(super) error: String,
}

impl FailureRecord {
    /// The records in the first directory. Lines that are missing count as empty.
    pub(super) fn read_all(disk: &dyn Disk, first: &Path) -> io::Result<Vec<FailureRecord>> {
        let mut records = Vec::new();
        for entry in disk.read_dir(first)? {
            let id = entry.name.strip_prefix(PREFIX).and_then(base64::decode);
            let Some(id) = id.filter(|_| !entry.is_dir) else {
                continue;
            };
            let bytes = small_file::read(disk, &first.join(&entry.name))?.unwrap_or_default();
            let text = String::from_utf8_lossy(&bytes);
            let value = |key: &str| text.lines().find_map(|line| line.strip_prefix(key));
            records.push(FailureRecord {
                id,
                path: value("path=").unwrap_or_default().into(),
                boot_id: value("boot.id=").map(str::to_owned),
                error: value("error=").unwrap_or_default().to_owned(),
            });
        }
        Ok(records)
    }

    /// Durable on return.
    pub(super) fn write(&self, disk: &dyn Disk, first: &Path) -> io::Result<()> {
        let boot = self.boot_id.iter().map(|id| format!("boot.id={id}\n"));
        let text = format!(
            "path={}\n{}error={}\n",
            self.path.display(),
            boot.collect::<String>(),
            self.error.replace('\n', " ")
        );
        small_file::replace(disk, &file_of(first, self.id), text.as_bytes())?;
        disk.sync_dir(first)
    }

    /// Durable on return.
    pub(super) fn remove(&self, disk: &dyn Disk, first: &Path) -> io::Result<()> {
        match disk.remove_file(&file_of(first, self.id)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.and_then(|()| disk.sync_dir(first)),
        }
    }

    /// Whether the directory may be tried again in this boot. Without boot IDs, rebooting is left to the operator.
    pub(super) fn allows_retry(&self, boot_id: Option<&str>) -> bool {
        boot_id.is_none_or(|now| self.boot_id.as_deref().is_some_and(|then| then != now))
    }
}

pub(super) fn file_of(first: &Path, id: Uuid) -> PathBuf {
    first.join(format!("{PREFIX}{}", base64::encode(&id)))
}

#[cfg(test)]
mod tests {
    use ottla_platform::sim::SimDisk;

    use super::*;

    #[test]
    fn a_record_survives_a_power_cut_and_allows_a_retry_only_in_another_boot() {
        let (disk, first) = (SimDisk::new(1), Path::new("data"));
        disk.create_dir_all(first).unwrap();
        disk.sync_parent_entry(first).unwrap();
        let record = FailureRecord {
            id: Uuid::from_u128(5),
            path: "/second".into(),
            boot_id: Some("one".into()),
            error: "sync: lost".into(),
        };
        record.write(&disk, first).unwrap();
        disk.power_on();
        let read = || FailureRecord::read_all(&disk, first).unwrap();
        assert_eq!(read(), std::slice::from_ref(&record));
        assert!(!record.allows_retry(Some("one")) && record.allows_retry(Some("two")));

        small_file::replace(&disk, &file_of(first, record.id), b"\xff").unwrap();
        assert!(!read()[0].allows_retry(Some("two")));
        record.remove(&disk, first).unwrap();
        assert_eq!(read(), []);
    }
}
