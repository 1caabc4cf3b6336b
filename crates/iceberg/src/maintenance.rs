//! Decides when a table is maintained, which of its data files are merged, and which have expired.
//!
//! While a partition still gets rows, only files of similar sizes are merged, so that a row is rewritten only a few times. Once
//! it has got none for a day, all its small files are merged.

use std::collections::BTreeMap;

use crate::manifest::DataFile;
use crate::rows::TIMESTAMP_ID;

const DAY_MS: i64 = 86_400_000;
/// A check is due when a table has got this many files, or this share of its files if that is more.
const NEW_FILES_MIN: u64 = 16;
const NEW_FILES_DIVISOR: u64 = 50;
/// Files up to this size are merged with any others.
const TINY_BYTES: i64 = 1 << 20;
const MERGED_BYTES_MAX: i64 = 128 << 20;
/// A plan has about this much work at most, so that new records do not wait for long.
const PLAN_BYTES_MAX: i64 = 256 << 20;
const PLAN_FILES_MAX: usize = 1000;
/// Further small files are left for a later plan.
const CANDIDATES_MAX: usize = 50_000;

/// The settings of a capture that concern its maintenance.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct MaintenanceRules {
    /// How long a snapshot is kept after the next one has replaced it.
    pub history_ms: i64,
    pub retention_ms: Option<i64>,
    /// Only smaller files are merged, because each is read into memory as a whole.
    pub small_bytes: i64,
}

/// How a table was left by its last maintenance.
#[derive(Clone, Copy, Debug)]
pub struct LastMaintenance {
    pub rules: MaintenanceRules,
    pub time_ms: i64,
    pub files: u64,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LiveFile {
    pub location: String,
    /// The index of its manifest in the list.
    pub manifest: usize,
    pub rows: i64,
    pub bytes: i64,
    pub written_ms: i64,
}

#[derive(Debug, Default, Eq, PartialEq)]
pub struct MaintenancePlan {
    pub expired: Vec<LiveFile>,
    /// Each becomes one file in this partition. Its files are in the order in which they were written.
    pub merges: Vec<(Option<i32>, Vec<LiveFile>)>,
    /// There is more work than this plan has.
    pub is_partial: bool,
}

/// Collects the live files of a table.
pub struct MaintenancePlanner {
    rules: MaintenanceRules,
    now_ms: i64,
    /// By partition. Rows without a partition are kept apart by their day, or by periods of a shorter retention, so that they can expire.
    small: BTreeMap<(Option<i32>, i64), Vec<LiveFile>>,
    candidates: usize,
    plan: MaintenancePlan,
}

impl MaintenanceRules {
    pub fn is_due(&self, last: Option<LastMaintenance>, files: u64, now_ms: i64) -> bool {
        let shortest_ms = self
            .history_ms
            .min(self.retention_ms.unwrap_or(DAY_MS))
            .min(DAY_MS);
        last.is_none_or(|last| {
            last.rules != *self
                || files >= last.files + NEW_FILES_MIN.max(last.files / NEW_FILES_DIVISOR)
                || now_ms.abs_diff(last.time_ms) >= (shortest_ms / 4).max(1000).unsigned_abs()
        })
    }
}

impl MaintenancePlanner {
    pub fn new(rules: MaintenanceRules, now_ms: i64) -> MaintenancePlanner {
        MaintenancePlanner {
            rules,
            now_ms,
            small: BTreeMap::new(),
            candidates: 0,
            plan: MaintenancePlan::default(),
        }
    }

    pub fn add(&mut self, file: &DataFile, manifest: usize, written_ms: i64) {
        let live = || LiveFile {
            location: file.file_path.clone(),
            manifest,
            rows: file.record_count,
            bytes: file.file_size_in_bytes,
            written_ms,
        };
        let (newest_ms, retention_ms) = (newest_row_ms(file, written_ms), self.rules.retention_ms);
        if newest_ms
            .zip(retention_ms)
            .is_some_and(|it| it.0 < self.now_ms.saturating_sub(it.1))
        {
            let has_room = self.plan.expired.len() < PLAN_FILES_MAX;
            self.plan.expired.extend(has_room.then(live));
            self.plan.is_partial |= !has_room;
        } else if (1..self.rules.small_bytes).contains(&file.file_size_in_bytes)
            && self.candidates < CANDIDATES_MAX
        {
            let time = newest_ms.filter(|_| file.partition.is_none() && retention_ms.is_some());
            let period_ms = retention_ms.map_or(DAY_MS, |it| it.clamp(1, DAY_MS));
            let group = (file.partition, time.map_or(0, |it| it / period_ms));
            // A merge in a later period would make rows without a timestamp younger.
            if time == Some(written_ms) && group.1 < self.now_ms / period_ms {
                return;
            }
            self.small.entry(group).or_default().push(live());
            self.candidates += 1;
        }
    }

    pub fn finish(mut self) -> MaintenancePlan {
        let (mut bytes_left, mut files_left) = (PLAN_BYTES_MAX, PLAN_FILES_MAX);
        for ((partition, _), mut files) in self.small {
            if files.iter().any(|it| it.written_ms > self.now_ms - DAY_MS) {
                keep_similar_sizes(&mut files);
            }
            files.sort_by_key(|it| it.written_ms);
            while files.len() > 1 {
                if bytes_left <= 0 || files_left < 2 {
                    self.plan.is_partial = true;
                    return self.plan;
                }
                let mut bytes = 0;
                let fits = |it: &&LiveFile| {
                    bytes += it.bytes;
                    bytes - it.bytes < MERGED_BYTES_MAX
                };
                let count = files.iter().take(files_left).take_while(fits).count();
                let merged = Vec::from_iter(files.drain(..count));
                bytes_left -= merged.iter().map(|it| it.bytes).sum::<i64>();
                files_left -= count;
                self.plan.merges.push((partition, merged));
            }
        }
        self.plan
    }
}

/// Drops each largest file that is more than twice as large as all others together.
fn keep_similar_sizes(files: &mut Vec<LiveFile>) {
    files.sort_by_key(|it| it.bytes);
    let mut others: i64 = files.iter().map(|it| it.bytes).sum();
    while files
        .pop_if(|largest| {
            others -= largest.bytes;
            largest.bytes > TINY_BYTES.max(2 * others)
        })
        .is_some()
    {}
}

/// A row without a timestamp is as old as its file. Returns `None` if the manifest does not say enough.
fn newest_row_ms(file: &DataFile, written_ms: i64) -> Option<i64> {
    let nulls = file
        .null_value_counts
        .iter()
        .find(|it| it.0 == TIMESTAMP_ID)?
        .1;
    if nulls == file.record_count {
        return Some(written_ms);
    }
    let bound = &file.upper_bounds.iter().find(|it| it.0 == TIMESTAMP_ID)?.1;
    let newest_ms = i64::from_le_bytes(bound[..].try_into().ok()?) / 1000;
    Some(if nulls > 0 {
        newest_ms.max(written_ms)
    } else {
        newest_ms
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: i64 = 100 * DAY_MS;
    const MIB: i64 = 1 << 20;
    const RULES: MaintenanceRules = MaintenanceRules {
        history_ms: DAY_MS,
        retention_ms: None,
        small_bytes: 32 * MIB,
    };

    /// A file of two rows, which have this timestamp.
    fn file(partition: Option<i32>, bytes: i64, timestamp_ms: Option<i64>) -> DataFile {
        let mut file = DataFile::new(String::new(), partition, 2, bytes);
        let bounds = timestamp_ms.map(|it| [0, it * 1000].map(|it| it.to_le_bytes().into()));
        file.add_column(
            TIMESTAMP_ID,
            (if bounds.is_some() { 0 } else { 2 }, None),
            bounds,
        );
        file
    }

    fn plan(rules: MaintenanceRules, files: &[DataFile], written_ms: i64) -> MaintenancePlan {
        let mut planner = MaintenancePlanner::new(rules, NOW_MS);
        (files.iter().enumerate()).for_each(|(index, it)| planner.add(it, index, written_ms));
        planner.finish()
    }

    fn merged_sizes(sizes: &[i64], written_ms: i64) -> Vec<Vec<i64>> {
        let files = Vec::from_iter(sizes.iter().map(|it| file(Some(1), *it, Some(0))));
        let merges = plan(RULES, &files, written_ms).merges.into_iter();
        merges
            .map(|it| it.1.iter().map(|it| it.bytes).collect())
            .collect()
    }

    #[test]
    fn a_larger_file_is_merged_only_when_its_partition_is_finished() {
        let sizes = [9, MIB, 20 * MIB, 32 * MIB];
        assert_eq!(merged_sizes(&sizes, NOW_MS), [[9, MIB]]);
        assert_eq!(merged_sizes(&sizes, NOW_MS - DAY_MS), [[9, MIB, 20 * MIB]]);
        assert!(merged_sizes(&[9, 2 * MIB], NOW_MS).is_empty());
        assert_eq!(
            merged_sizes(&[30 * MIB; 7], NOW_MS)
                .iter()
                .map(Vec::len)
                .collect::<Vec<_>>(),
            [5, 2]
        );
    }

    #[test]
    fn a_row_is_rewritten_only_a_few_times() {
        let (mut sizes, mut rewritten) = (Vec::new(), 0);
        for _ in 0..200 {
            sizes.extend([20_000; NEW_FILES_MIN as usize]);
            for merge in merged_sizes(&sizes, NOW_MS) {
                merge.iter().for_each(|size| {
                    _ = sizes.swap_remove(sizes.iter().position(|it| it == size).unwrap())
                });
                sizes.push(merge.iter().sum());
                rewritten += sizes[sizes.len() - 1];
            }
            assert!(sizes.len() <= 6, "{sizes:?}");
        }
        assert!(rewritten < 8 * sizes.iter().sum::<i64>(), "{rewritten}");
    }

    #[test]
    fn a_plan_is_bounded_and_keeps_partitions_apart() {
        let files = Vec::from_iter((0..2400).map(|it| file(Some(it % 3), 9, Some(0))));
        let plan = plan(RULES, &files, NOW_MS);
        let counts = Vec::from_iter(plan.merges.iter().map(|it| (it.0, it.1.len())));
        assert_eq!(
            (counts, plan.is_partial),
            (vec![(Some(0), 800), (Some(1), 200)], true)
        );
    }

    #[test]
    fn a_file_expires_with_its_newest_row() {
        let (rules, limit_ms) = (
            MaintenanceRules {
                retention_ms: Some(7 * DAY_MS),
                ..RULES
            },
            NOW_MS - 7 * DAY_MS,
        );
        let files = [
            file(None, 9, Some(limit_ms - 1)),
            file(None, 9, Some(limit_ms)),
            file(None, 9, None),
            DataFile::new(String::new(), None, 2, 9),
        ];
        let expired = |rules, written_ms| {
            Vec::from_iter(
                plan(rules, &files, written_ms)
                    .expired
                    .iter()
                    .map(|it| it.manifest),
            )
        };
        assert_eq!(
            (expired(rules, NOW_MS), expired(rules, 0), expired(RULES, 0)),
            (vec![0], vec![0, 2], vec![])
        );
        assert!(
            plan(rules, &files, NOW_MS).merges.is_empty(),
            "they have rows of different days"
        );
    }

    #[test]
    fn maintenance_is_due_after_new_files_some_time_or_a_change_of_the_rules() {
        let last = |files| {
            Some(LastMaintenance {
                rules: RULES,
                time_ms: 0,
                files,
            })
        };
        assert!(RULES.is_due(None, 0, 0));
        assert!(!RULES.is_due(last(7), 22, DAY_MS / 4 - 1));
        assert!(RULES.is_due(last(7), 23, 0) && RULES.is_due(last(7), 7, DAY_MS / 4));
        assert!(!RULES.is_due(last(50_000), 50_999, 0));
        assert!(
            MaintenanceRules {
                retention_ms: Some(DAY_MS),
                ..RULES
            }
            .is_due(last(7), 7, 0)
        );
    }
}
