//! `cordoned.log.dirs` (KIP-1066): a log directory that keeps its replicas, and gets no new ones.

use std::path::{Path, absolute};

use super::typed::Config;

/// What a value has to be, for messages.
pub const CORDON_RULE: &str = "*, or the directory in log.dirs";

impl Config {
    /// Whether a path names the log directory, as it was configured or as tools show it.
    pub fn is_data_dir(&self, path: &str) -> bool {
        is_same_path(&self.data_dir, path)
    }

    /// Whether this is a value for `cordoned.log.dirs` of this broker.
    pub fn can_cordon(&self, text: &str) -> bool {
        is_valid(&self.data_dir, text)
    }
}

pub(super) fn is_valid(data_dir: &Path, text: &str) -> bool {
    matches!(text.trim(), "" | "*") || text.split(',').all(|it| is_same_path(data_dir, it.trim()))
}

fn is_same_path(own: &Path, other: &str) -> bool {
    absolute(own).is_ok_and(|own| absolute(other).is_ok_and(|other| own == other))
}
