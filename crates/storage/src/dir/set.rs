//! The log directories of a broker. The first one has its identity and the cluster's metadata; each other log is in one
//! of them, and is found by looking.
//!
//! A further directory may fail, or be offline from the start. Invariant: no log is created while a failed directory may
//! hold it, because the replica would have forgotten its votes and the records that it has acknowledged.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::io;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use uuid::Uuid;

use super::failure_record::FailureRecord;
use super::further::FurtherDirectories;
use super::futures::{self, FutureDirectory};
use super::offline::LogsAtStart;
use super::roster::{self, RosterEntry};
use super::{DirectoryMeta, LogDir, LogDirError, LogDirOptions, LogSlot};
use crate::{PartitionIdentity, base64};

/// Open log directories, at least one. Cheap to clone.
#[derive(Clone)]
pub struct LogDirSet {
    dirs: Arc<[LogDir]>,
    /// Lock order: before all locks of a directory.
    state: Arc<Mutex<LogDirSetState>>,
}

#[derive(Default)]
struct LogDirSetState {
    /// The positions of the directories that get no new logs.
    cordoned: BTreeSet<usize>,
    /// The directories that may have logs and are not here.
    missing: Vec<Uuid>,
    /// Whether the roster is that of these directories.
    is_enrolled: bool,
    /// The records of failed directories that the broker no longer has.
    obsolete_records: Vec<FailureRecord>,
}

/// Why the directories cannot be used together.
#[derive(Debug, thiserror::Error)]
pub enum LogDirSetError {
    #[error("{}: {source}", path.display())]
    Directory { path: PathBuf, source: LogDirError },
    #[error(
        "{} is listed first in log.dirs, but is not recognized as this broker's first log directory. Either \
         the order of log.dirs has changed, or the directory's file {} is missing. If the order has changed, \
         restore the original order",
        .0.display(), roster::FILE
    )]
    NotFirst(PathBuf),
    #[error(
        "{} contains logs, but is not one of the log directories that this broker last used: remove it from \
         log.dirs, or empty it",
        .0.display()
    )]
    Foreign(PathBuf),
    #[error(
        "{} is an older copy of a log directory, and may lack acknowledged records: list the up-to-date \
         directory in log.dirs instead, or empty this copy",
        .0.display()
    )]
    Outdated(PathBuf),
    #[error(
        "cannot tell which replicas were in the lost log directories, because {} is offline too: bring that \
         directory back first, or replace its disk and add {id} to ottla.lost.log.dirs",
        path.display()
    )]
    LostWhileOffline { path: PathBuf, id: String },
}

impl From<LogDir> for LogDirSet {
    fn from(only: LogDir) -> LogDirSet {
        LogDirSet {
            dirs: Arc::new([only]),
            state: Arc::default(),
        }
    }
}

impl Deref for LogDirSet {
    type Target = [LogDir];

    fn deref(&self) -> &[LogDir] {
        &self.dirs
    }
}

impl LogDirSet {
    /// Opens further directories beside the first one; an empty one gets the id beside its path. None of them may get
    /// a log before [`LogDirSet::enroll`]. A directory that has failed earlier may be offline, unless it is gone and its
    /// ID is among the `lost` ones. Blocks.
    ///
    /// # Errors
    /// See [`LogDirSetError`].
    pub fn open(
        first: LogDir,
        others: Vec<(PathBuf, Uuid, LogDirOptions)>,
        lost: &[String],
    ) -> Result<LogDirSet, LogDirSetError> {
        let known = roster::read(&first.shared).map_err(|error| failed(first.path(), error))?;
        if known.is_none() {
            if first.meta().format >= DirectoryMeta::WITH_ROSTER {
                return Err(LogDirSetError::NotFirst(first.path().to_owned()));
            }
            // The format may be raised only after this.
            roster::write(&first.shared, &[]).map_err(|error| failed(first.path(), error))?;
        }
        let known = known.unwrap_or_default();
        let is_enrolled = known.is_empty() && others.is_empty();
        let mut further = FurtherDirectories::new(&first, known, lost)?;
        let mut dirs = vec![first.clone()];
        dirs.extend(further.open_all(others)?);
        let missing = further.known.iter().filter(|it| it.may_have_logs);
        let state = LogDirSetState {
            cordoned: BTreeSet::new(),
            missing: missing.map(|it| it.id).collect(),
            is_enrolled,
            obsolete_records: further.records,
        };
        Ok(LogDirSet {
            dirs: dirs.into(),
            state: Arc::new(Mutex::new(state)),
        })
    }

    /// The directory with the broker's identity.
    pub fn first(&self) -> &LogDir {
        &self.dirs[0]
    }

    /// The directories that have not failed.
    pub fn usable(&self) -> impl Iterator<Item = &LogDir> {
        self.iter().filter(|dir| !dir.has_failed())
    }

    /// Tells the directories that are offline from the start which logs they may hold: those of the `assigned` ones that
    /// no usable directory has. Until then they may hold any, and no log can be created. Blocks.
    ///
    /// # Errors
    /// A disk fails.
    pub fn set_assigned_logs(&self, assigned: &BTreeSet<PartitionIdentity>) -> io::Result<()> {
        let absent = assigned - &self.originals()?;
        for dir in self[1..].iter().filter(|dir| dir.has_failed()) {
            let logs = || LogsAtStart::of(absent.clone());
            dir.shared.logs_at_start.get_or_init(logs);
        }
        Ok(())
    }

    /// The ids, as `meta.properties` has them, of the directories that may have had logs and are not here.
    pub fn missing(&self) -> Vec<String> {
        self.state
            .lock()
            .missing
            .iter()
            .map(base64::encode)
            .collect()
    }

    /// The logs in all usable directories. Blocks.
    ///
    /// # Errors
    /// A disk fails.
    pub fn identities(&self) -> io::Result<BTreeSet<PartitionIdentity>> {
        let mut found = self.originals()?;
        for (_, future) in self.futures()? {
            if future.complete_name()?.is_some() {
                found.extend(future.directory.identity);
            }
        }
        Ok(found)
    }

    fn originals(&self) -> io::Result<BTreeSet<PartitionIdentity>> {
        let mut found = BTreeSet::new();
        for dir in self.usable() {
            found.extend(
                dir.partition_directories()?
                    .iter()
                    .filter_map(|it| it.identity),
            );
        }
        Ok(found)
    }

    /// Each with the position of its directory.
    fn futures(&self) -> io::Result<Vec<(usize, FutureDirectory)>> {
        let mut all = Vec::new();
        for (at, dir) in self.iter().enumerate().filter(|(_, it)| !it.has_failed()) {
            let directories = futures::list(&dir.shared)?.into_iter();
            all.extend(directories.map(|directory| {
                (
                    at,
                    FutureDirectory {
                        dir: dir.clone(),
                        directory,
                    },
                )
            }));
        }
        Ok(all)
    }

    /// Makes these the broker's directories, durably: the missing ones are given up. Completes the moves that a crash
    /// interrupted at their last step, and returns the other interrupted ones, each with the position of its target.
    /// Blocks.
    ///
    /// # Errors
    /// A disk fails.
    pub fn enroll(&self) -> io::Result<Vec<(PartitionIdentity, usize)>> {
        let mut state = self.state.lock();
        if !state.is_enrolled {
            self.write_roster(|_| Ok(true))?;
            (state.missing, state.is_enrolled) = (Vec::new(), true);
        }
        for record in std::mem::take(&mut state.obsolete_records) {
            record.remove(&*self.first().shared.disk, self.first().path())?;
        }
        let mut interrupted = Vec::new();
        for (at, future) in self.futures()? {
            let originals = self.originals()?;
            let original = future
                .directory
                .identity
                .filter(|it| originals.contains(it));
            match future.complete_name()? {
                // The original may be in the failed directory, and would count if it is.
                Some(_) if original.is_none() && self.iter().any(LogDir::has_failed) => {}
                Some(name) if holders(self.usable(), &name)?.is_empty() => future.promote(&name)?,
                Some(_) | None => future.discard()?,
            }
            interrupted.extend(original.map(|it| (it, at)));
        }
        Ok(interrupted)
    }

    fn write_roster(&self, may_have_logs: impl Fn(&LogDir) -> io::Result<bool>) -> io::Result<()> {
        let entry = |dir: &LogDir| {
            Ok(RosterEntry {
                id: dir.meta().directory_id,
                starts: dir.meta().starts + 1,
                may_have_logs: may_have_logs(dir)?,
            })
        };
        let entries: io::Result<Vec<_>> = self.dirs[1..].iter().map(entry).collect();
        roster::write(&self.first().shared, &entries?)
    }

    /// Sets the positions of the directories that get no new logs, unless all are among them.
    pub fn set_cordoned(&self, positions: BTreeSet<usize>) {
        self.state.lock().cordoned = positions;
    }

    pub fn is_cordoned(&self, position: usize) -> bool {
        self.state.lock().cordoned.contains(&position)
    }

    /// Where a directory is in the set.
    pub fn position_of(&self, dir: &LogDir) -> Option<usize> {
        self.iter()
            .position(|it| Arc::ptr_eq(&it.shared, &dir.shared))
    }

    /// The directory that has this log, or is to get it: the one with the most room if the log is a copy of a replica, and
    /// otherwise the one with the fewest logs. Blocks.
    ///
    /// # Errors
    /// A disk fails, two directories have the log, or a failed one may have it.
    pub fn locate(
        &self,
        name: &str,
        identity: PartitionIdentity,
        is_copy: bool,
    ) -> io::Result<LogDir> {
        // A stalled directory is left alone unless it may have the log, so that it does not hold up other logs.
        let is_searched =
            |dir: &&LogDir| !dir.condition().is_stalled() || dir.may_hold(name, identity);
        let searched: Vec<&LogDir> = self.usable().filter(is_searched).collect();
        match holders(searched.iter().copied(), name)?[..] {
            [] => {}
            [holder] => return Ok(holder.clone()),
            [one, other, ..] => {
                let (one, other) = (one.path().display(), other.path().display());
                let text = format!(
                    "partition {name} exists in both {one} and {other}: move the outdated copy out of \
                         its log directory"
                );
                return Err(io::Error::new(io::ErrorKind::AlreadyExists, text));
            }
        }
        let is_unreachable = |dir: &&LogDir| dir.has_failed() && dir.may_hold(name, identity);
        if let Some(failed) = self.iter().find(is_unreachable) {
            return Err(io::Error::other(format!(
                "the log may be in the log directory {}, which has failed",
                failed.path().display()
            )));
        }
        let state = self.state.lock();
        // opening it there reports that its directory is gone
        let knows = |dir: &&&LogDir| {
            let is_in_journal = dir.shared.journal.lock().get(&identity).is_some();
            is_in_journal || dir.shared.logs.lock().contains_key(&identity)
        };
        if let Some(known) = searched.iter().find(knows) {
            return Ok((*known).clone());
        }
        let ranked = searched.into_iter().min_by_key(|dir| {
            let in_journal = dir.shared.journal.lock().log_count();
            let logs = in_journal.max(dir.shared.logs.lock().len());
            let position = self.position_of(dir);
            let is_cordoned = position.is_some_and(|at| state.cordoned.contains(&at));
            let volume = dir.last_volume();
            let room = volume.map_or(0, |it| it.room_bytes(dir.reserve_bytes()));
            (
                is_cordoned,
                dir.condition().is_stalled(),
                dir.is_full(),
                room < 0,
                // Directories with about the same room take turns.
                Reverse(room.max(1).ilog2() * u32::from(is_copy)),
                logs,
            )
        });
        let chosen = ranked.unwrap_or(self.first());
        // so that it counts when the next one is placed
        chosen.shared.logs.lock().insert(identity, LogSlot::Closed);
        Ok(chosen.clone())
    }

    /// Closes all directories, see [`LogDir::close`]. One without logs may be missing at the next start. Blocks.
    ///
    /// # Errors
    /// A disk fails, other than that of a further directory which has failed before.
    pub fn close(&self) -> io::Result<()> {
        let has_failed = self.iter().any(LogDir::has_failed);
        let noted = if self.len() > 1 && self.state.lock().is_enrolled && !has_failed {
            self.write_roster(has_logs)
        } else {
            Ok(())
        };
        let close = |(at, dir): (usize, &LogDir)| {
            let is_known_to_fail = at > 0 && dir.has_failed();
            let closed = dir.close();
            if is_known_to_fail { Ok(()) } else { closed }
        };
        let closed: Vec<_> = self.iter().enumerate().rev().map(close).collect();
        closed.into_iter().try_for_each(|it| it).and(noted)
    }
}

/// Those of these directories that have an entry with this name.
fn holders<'a>(dirs: impl Iterator<Item = &'a LogDir>, name: &str) -> io::Result<Vec<&'a LogDir>> {
    let mut holders = Vec::new();
    for dir in dirs {
        if dir.shared.disk.exists(&dir.path().join(name))? {
            holders.push(dir);
        }
    }
    Ok(holders)
}

pub(super) fn has_logs(dir: &LogDir) -> io::Result<bool> {
    Ok(!dir.partition_directories()?.is_empty() || !futures::list(&dir.shared)?.is_empty())
}

pub(super) fn failed(path: &Path, source: impl Into<LogDirError>) -> LogDirSetError {
    LogDirSetError::Directory {
        path: path.to_owned(),
        source: source.into(),
    }
}
