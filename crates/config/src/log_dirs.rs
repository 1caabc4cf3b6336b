//! The log directories, and `cordoned.log.dirs` (KIP-1066): those that keep their replicas, and get no new ones.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf, absolute};

use ottla_metadata::config::CORDONED_LOG_DIRS;

use super::error::InvalidValueReason;
use super::report::ConfigReport;
use super::settings::MergedSettings;
use super::typed::Config;

/// What a value has to be, for messages.
pub const CORDON_RULE: &str = "* or a list of directories from log.dirs";

impl Config {
    /// `log.dirs`.
    pub fn log_dirs(&self) -> impl Iterator<Item = &PathBuf> {
        std::iter::once(&self.data_dir).chain(&self.other_dirs)
    }

    /// Which of the log directories a path names, as it was configured or as tools show it.
    pub fn log_dir_position(&self, path: &str) -> Option<usize> {
        position(self.log_dirs(), path)
    }

    /// Whether this is a value for `cordoned.log.dirs` of this broker.
    pub fn can_cordon(&self, text: &str) -> bool {
        let items: Vec<_> = text
            .split(',')
            .map(str::trim)
            .filter(|it| !it.is_empty())
            .collect();
        named(&Vec::from_iter(self.log_dirs().cloned()), &items).is_some()
    }
}

pub(super) fn log_dirs(settings: &MergedSettings) -> Vec<PathBuf> {
    let paths = settings.items(settings.effective_name("log.dirs"));
    paths.into_iter().map(PathBuf::from).collect()
}

/// The positions of the cordoned directories; `None` if the setting names another one.
pub(super) fn cordoned(settings: &MergedSettings) -> Option<BTreeSet<usize>> {
    named(&log_dirs(settings), &settings.items(CORDONED_LOG_DIRS))
}

/// The same, without those that are not in `log.dirs`.
pub(super) fn cordoned_among_present(settings: &MergedSettings) -> BTreeSet<usize> {
    let (dirs, items) = (log_dirs(settings), settings.items(CORDONED_LOG_DIRS));
    items
        .iter()
        .filter_map(|it| named(&dirs, &[it]))
        .flatten()
        .collect()
}

pub(super) fn check(settings: &MergedSettings, report: &mut ConfigReport) {
    if cordoned(settings).is_none() {
        settings.reject(
            CORDONED_LOG_DIRS,
            InvalidValueReason::OutOfRange(CORDON_RULE),
            report,
        );
    }
    let dirs: Vec<_> = log_dirs(settings)
        .iter()
        .filter_map(|it| absolute(it).ok())
        .collect();
    if dirs
        .iter()
        .any(|dir| dirs.iter().filter(|other| other.starts_with(dir)).count() > 1)
    {
        settings.reject(
            settings.effective_name("log.dirs"),
            InvalidValueReason::NestedLogDirs,
            report,
        );
    }
}

fn named(dirs: &[PathBuf], items: &[impl AsRef<str>]) -> Option<BTreeSet<usize>> {
    match items {
        [only] if only.as_ref() == "*" => Some((0..dirs.len()).collect()),
        _ => items.iter().map(|it| position(dirs, it.as_ref())).collect(),
    }
}

fn position(dirs: impl IntoIterator<Item = impl AsRef<Path>>, path: &str) -> Option<usize> {
    let path = absolute(path).ok()?;
    dirs.into_iter()
        .position(|dir| absolute(dir).is_ok_and(|dir| dir == path))
}
