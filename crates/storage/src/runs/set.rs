//! The runs of one log. They are loaded when they are first needed, and compared with the log at each use.

use std::cmp::Reverse;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use ottla_protocol::{LeaderEpoch, Offset};
use parking_lot::Mutex;

use super::file::{Run, RunKind};
use crate::log::LogShared;
use crate::lookup::RecentKeys;
use crate::write_path::log_closed_error;

/// Most logs have none.
#[derive(Default)]
pub(crate) struct RunSets(OnceLock<Box<AllRuns>>);

#[derive(Default)]
struct AllRuns {
    by_kind: [RunSet; 3],
    /// This lock is taken before those of the runs.
    recent: Mutex<Option<RecentKeys>>,
}

/// Its locks are taken in the order of the fields, and before the log's.
#[derive(Default)]
pub(super) struct RunSet {
    /// Held while a run is cut from the log. It has the size of the log at the last cut.
    pub(super) cutting: Mutex<u64>,
    pub(super) merging: Mutex<()>,
    /// Adjacent, and in the order of their offsets; `None` until they are loaded.
    list: Mutex<Option<Vec<Arc<Run>>>>,
    pub(super) entries_after_purge: AtomicU64,
}

impl RunSets {
    pub(super) fn of(&self, kind: RunKind) -> &RunSet {
        &self.0.get_or_init(Box::default).by_kind[kind as usize]
    }

    pub(crate) fn recent(&self) -> &Mutex<Option<RecentKeys>> {
        &self.0.get_or_init(Box::default).recent
    }
}

impl LogShared {
    /// The valid runs, and the offset up to which they cover the log. Blocks.
    pub(crate) fn runs(&self, kind: RunKind) -> io::Result<(Vec<Arc<Run>>, Offset)> {
        self.change_runs(kind, |_| Vec::new())
    }

    /// Puts a new run in place of those that it covers.
    pub(super) fn add_run(&self, kind: RunKind, run: Run) -> io::Result<()> {
        let offsets = run.source.offsets.clone();
        let add = |list: &mut Vec<Arc<Run>>| {
            let is_covered = |it: &mut Arc<Run>| {
                offsets.contains(&it.source.offsets.start) && it.end() <= offsets.end
            };
            let mut covered = Vec::from_iter(list.extract_if(.., is_covered));
            covered.retain(|it| it.path != run.path);
            list.push(Arc::new(run));
            covered
        };
        self.change_runs(kind, add).map(drop)
    }

    pub(super) fn remove_runs(&self, kind: RunKind) -> io::Result<()> {
        self.change_runs(kind, std::mem::take).map(drop)
    }

    /// `change` returns runs to delete. Afterward, all are deleted that do not belong to the log any more.
    fn change_runs(
        &self,
        kind: RunKind,
        change: impl FnOnce(&mut Vec<Arc<Run>>) -> Vec<Arc<Run>>,
    ) -> io::Result<(Vec<Arc<Run>>, Offset)> {
        let mut slot = self.run_sets.of(kind).list.lock();
        // Another log may have the directory's name by now.
        if self.inner.lock().closed {
            return Err(log_closed_error());
        }
        let mut all = slot.take().map_or_else(|| self.load_runs(kind), Ok)?;
        let mut obsolete = change(&mut all);
        all.sort_by_key(|it| (it.source.offsets.start, Reverse(it.end())));
        let (mut kept, inner) = (Vec::new(), self.inner.lock());
        let mut end = inner.log_start_offset;
        for run in all {
            let start = run.source.offsets.start;
            let follows = (start == end || (start < end && kept.is_empty())) && run.end() > end;
            let is_of_log = run.source.group_id == self.identity.group_id
                && run.end() <= inner.derived.next_offset
                // A log that was restored from the object store may lack its old epochs.
                && inner.derived.epochs.epoch_at(Offset(run.end().0 - 1)).unwrap_or(LeaderEpoch::UNKNOWN)
                    == run.source.last_epoch;
            if follows && is_of_log && run.is_damaged.load(Ordering::Relaxed) {
                tracing::warn!(path = %run.path.display(), "An index file is damaged or missing; building it again");
                obsolete.push(run);
            } else if follows && is_of_log {
                end = run.end();
                kept.push(run);
            } else {
                obsolete.push(run);
            }
        }
        drop(inner);
        for run in obsolete {
            // A file that remains is found obsolete again when the log is next opened.
            let _ = self.dir.disk.remove_file(&run.path);
        }
        Ok((slot.insert(kept).clone(), end))
    }

    fn load_runs(&self, kind: RunKind) -> io::Result<Vec<Arc<Run>>> {
        let (disk, mut runs) = (&*self.dir.disk, Vec::new());
        let is_purged = kind == RunKind::Keys && self.inner.lock().config.compact;
        for entry in disk.read_dir(&self.directory)? {
            if entry.name.ends_with(kind.suffix()) {
                let path = self.directory.join(entry.name);
                match Run::load(disk, path.clone())?.filter(|it| !(is_purged && it.may_lack_keys)) {
                    Some(run) => runs.push(Arc::new(run)),
                    None => disk.remove_file(&path)?,
                }
            }
        }
        Ok(runs)
    }
}
