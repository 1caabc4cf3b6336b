//! Opening the log directories after a broker's first one.
//!
//! | The directory | Result |
//! |---|---|
//! | is in the roster, or is new and empty | It is opened. |
//! | has a [failure record](super::failure_record) from this boot | It is offline. |
//! | has one from an earlier boot | It is opened, or is offline if that fails. |
//! | has one, and is unreadable, empty or not listed | It is offline, unless the operator has declared it lost. |
//! | is in the roster without a record, and is not found | It is missing. |
//!
//! An offline directory is a [`LogDir`] that has failed from the start. It keeps its entry in the roster.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use uuid::Uuid;

use super::failure_record::FailureRecord;
use super::roster::RosterEntry;
use super::set::{failed, has_logs};
use super::{DirectoryMeta, LogDir, LogDirError, LogDirOptions, LogDirSetError, OnFailure, strays};
use crate::base64;

pub(super) struct FurtherDirectories<'a> {
    first: &'a LogDir,
    /// The entries of the roster whose directories have not been found yet.
    pub(super) known: Vec<RosterEntry>,
    /// The records that have not been dealt with yet.
    pub(super) records: Vec<FailureRecord>,
    /// The IDs of the directories that the operator has declared lost.
    lost: &'a [String],
}

impl<'a> FurtherDirectories<'a> {
    pub(super) fn new(
        first: &'a LogDir,
        known: Vec<RosterEntry>,
        lost: &'a [String],
    ) -> Result<Self, LogDirSetError> {
        let records = FailureRecord::read_all(&*first.shared.disk, first.path());
        Ok(FurtherDirectories {
            first,
            known,
            records: records.map_err(|error| failed(first.path(), error))?,
            lost,
        })
    }

    /// The listed directories in their order, followed by the offline ones that are not listed.
    pub(super) fn open_all(
        &mut self,
        listed: Vec<(PathBuf, Uuid, LogDirOptions)>,
    ) -> Result<Vec<LogDir>, LogDirSetError> {
        let disk = &*self.first.shared.disk;
        let identities = listed
            .iter()
            .map(|(path, ..)| DirectoryMeta::read(disk, path));
        let identities: Vec<_> = identities.collect();
        let present = identities.iter().flatten().flatten();
        let present: Vec<Uuid> = present.map(|meta| meta.directory_id).collect();
        let mut dirs = Vec::new();
        for ((path, new_id, options), meta) in listed.into_iter().zip(identities) {
            // An empty mount point must not become a new directory in place of the failed one.
            let is_absent = |it: &FailureRecord| it.path == path && !present.contains(&it.id);
            dirs.push(match meta {
                Ok(Some(meta)) => self.open_formatted(&path, meta, options)?,
                unusable => match self.take_offline(is_absent) {
                    Some(offline) => offline,
                    None => {
                        unusable.map_err(|error| failed(&path, error))?;
                        let meta = self.format(&path, new_id)?;
                        self.open(&path, meta, options)?
                    }
                },
            });
        }
        while let Some(offline) = self.take_offline(|_| true) {
            dirs.push(offline);
        }
        Ok(dirs)
    }

    /// A failed directory that was not found and is not given up.
    fn take_offline(&mut self, is_meant: impl Fn(&FailureRecord) -> bool) -> Option<LogDir> {
        let at = self.records.iter().position(|it| {
            is_meant(it)
                && self.entry(it.id).is_some()
                && !self.lost.contains(&base64::encode(&it.id))
        })?;
        let record = self.records.remove(at);
        Some(self.offline(&record))
    }

    fn entry(&self, id: Uuid) -> Option<RosterEntry> {
        self.known.iter().copied().find(|it| it.id == id)
    }

    fn offline(&mut self, record: &FailureRecord) -> LogDir {
        let starts = self.entry(record.id).map_or(0, |it| it.starts);
        self.known.retain(|it| it.id != record.id);
        let meta = DirectoryMeta {
            directory_id: record.id,
            // The roster gets one more than this, and this start does not count.
            starts: starts.saturating_sub(1),
            bootstrap: None,
            format: DirectoryMeta::FORMAT,
            ..self.first.meta().clone()
        };
        let dir = LogDir::offline(self.first, &record.path, meta, &record.error);
        tracing::error!(
            directory = %record.path.display(), error = record.error,
            "The log directory is offline because it failed earlier; {}", dir.recovery_advice(self.first)
        );
        dir
    }

    fn open_formatted(
        &mut self,
        path: &Path,
        meta: DirectoryMeta,
        options: LogDirOptions,
    ) -> Result<LogDir, LogDirSetError> {
        let id = meta.directory_id;
        let at = self.records.iter().position(|it| it.id == id);
        let Some(mut record) = at.map(|at| self.records.remove(at)) else {
            return self.open(path, meta, options);
        };
        let (disk, first) = (&*self.first.shared.disk, self.first.path());
        record.path = path.to_owned();
        if self.entry(id).is_some() && !record.allows_retry(disk.boot_id().as_deref()) {
            return Ok(self.offline(&record));
        }
        match self.open(path, meta, options) {
            Ok(dir) => {
                record.remove(disk, first).map_err(|it| failed(first, it))?;
                tracing::info!(directory = %path.display(), "The log directory that had failed is in use again");
                Ok(dir)
            }
            Err(LogDirSetError::Directory {
                source: LogDirError::Io(error),
                ..
            }) if self.entry(id).is_some() => {
                // Wrong permissions leave nothing in the page cache, so they need no further reboot.
                if error.kind() != io::ErrorKind::PermissionDenied {
                    record.boot_id = disk.boot_id();
                }
                record.error = error.to_string();
                record.write(disk, first).map_err(|it| failed(first, it))?;
                Ok(self.offline(&record))
            }
            Err(error) => Err(error),
        }
    }

    /// Gives an identity to a directory that has never been used.
    fn format(&self, path: &Path, id: Uuid) -> Result<DirectoryMeta, LogDirSetError> {
        let disk = &*self.first.shared.disk;
        if LogDir::was_used(disk, path).map_err(|error| failed(path, error))? {
            return Err(LogDirSetError::Foreign(path.to_owned()));
        }
        let meta = DirectoryMeta {
            directory_id: id,
            starts: 0,
            bootstrap: None,
            format: DirectoryMeta::FORMAT,
            ..self.first.meta().clone()
        };
        meta.write(disk, path).map_err(|it| failed(path, it))?;
        Ok(meta)
    }

    /// Opens a directory, counts the start, and takes it off `known`.
    fn open(
        &mut self,
        path: &Path,
        meta: DirectoryMeta,
        mut options: LogDirOptions,
    ) -> Result<LogDir, LogDirSetError> {
        let (disk, id) = (&self.first.shared.disk, meta.directory_id);
        let io_failed = |error: io::Error| failed(path, error);
        let foreign = || LogDirSetError::Foreign(path.to_owned());
        let entry = self.entry(id);
        if entry.is_some_and(|entry| meta.starts < entry.starts) {
            return Err(LogDirSetError::Outdated(path.to_owned()));
        }
        let mut found = strays::partition_directories(&**disk, path).map_err(io_failed)?;
        if entry.is_none() && !found.is_empty() {
            return Err(foreign());
        }
        options.on_failure = self.recording(id, path, options.on_failure);
        let dir = LogDir::open(Arc::clone(disk), path, options).map_err(|it| failed(path, it))?;
        if entry.is_none() && has_logs(&dir).map_err(io_failed)? {
            return Err(foreign());
        }
        found.extend(super::futures::list(&dir.shared).map_err(io_failed)?);
        dir.set_logs_at_start(found);
        let counted = DirectoryMeta {
            starts: meta.starts + 1,
            format: DirectoryMeta::FORMAT,
            ..meta
        };
        counted.write(&**disk, path).map_err(io_failed)?;
        self.known.retain(|it| it.id != id);
        Ok(dir)
    }

    /// Records a failure in the first directory, and calls `if_unrecorded` only if that is impossible.
    fn recording(&self, id: Uuid, path: &Path, if_unrecorded: OnFailure) -> OnFailure {
        let disk = Arc::clone(&self.first.shared.disk);
        let (first, path, boot_id) = (
            self.first.path().to_owned(),
            path.to_owned(),
            disk.boot_id(),
        );
        Box::new(move |error| {
            let record = FailureRecord {
                id,
                path: path.clone(),
                boot_id: boot_id.clone(),
                error: error.to_owned(),
            };
            if let Err(cause) = record.write(&*disk, &first) {
                let (path, first) = (path.display(), first.display());
                if_unrecorded(&format!(
                    "the log directory {path} failed ({error}), and the failure could not be recorded in {first}: {cause}"
                ));
            }
        })
    }
}
