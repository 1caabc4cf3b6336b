//! A lookup of a key returns what a scan of the log finds.

use ottla_protocol::extensions::lookup::KeyIndex;
use ottla_storage::{KeyAnswer, KeyPage, KeyQuery};

use super::*;

fn stable_end(log: &Log) -> Offset {
    log.last_stable_offset(log.state().log_end_offset)
        .max(log.state().log_start_offset)
}

fn search(log: &Log, query: &KeyQuery) -> Option<KeyPage> {
    log.search_key(query, LeaderEpoch(1), || stable_end(log))
        .ok()
}

fn read(log: &Log, mut page: KeyPage) -> Option<KeyAnswer> {
    assert_eq!(page.read_local(log).unwrap(), None);
    page.finish(log, stable_end(log))
}

fn query(key: &[u8], is_history: bool) -> KeyQuery {
    KeyQuery {
        keys: [key.to_vec().into()].into(),
        from: Offset::ZERO,
        is_history,
        records_max: 3,
        record_bytes_max: 1 << 20,
    }
}

/// Reads all pages. Each error costs a damaged run.
fn look_up(log: &Log, mut query: KeyQuery) -> Vec<(i64, VisibleRecord)> {
    let mut found = Vec::new();
    loop {
        let answer = read(log, (0..30).find_map(|_| search(log, &query)).unwrap()).unwrap();
        for record in answer
            .records
            .iter()
            .flat_map(|it| it.records(1 << 20).unwrap())
            .map(Result::unwrap)
        {
            let (key, value) = (
                record.key.unwrap().to_vec(),
                record.value.map(|it| it.to_vec()),
            );
            found.push((
                record.offset.0,
                VisibleRecord {
                    key,
                    value,
                    timestamp: record.timestamp,
                },
            ));
        }
        query.from = answer.read_through.saturating_add(1);
        if !answer.more {
            assert_eq!(query.from, stable_end(log));
            return found;
        }
    }
}

fn compare_with_scan(log: &Log) {
    let mut scanned = Vec::new();
    let start = log.state().log_start_offset;
    let visit = |it: ottla_protocol::records::RecordView<'_>| {
        let (key, value) = (it.key.unwrap().to_vec(), it.value.map(<[u8]>::to_vec));
        scanned.push((
            it.offset.0,
            VisibleRecord {
                key,
                value,
                timestamp: it.timestamp,
            },
        ));
        std::ops::ControlFlow::Continue(())
    };
    log.visit_committed(
        start,
        stable_end(log),
        ottla_protocol::records::RecordParts::Whole,
        visit,
    )
    .unwrap();
    if start == Offset::ZERO {
        assert_eq!(scanned, Vec::from_iter(visible(log)));
    }
    let (keys, mut newest) = ((0..=KEYS as u8).map(|it| [b'k', it]), Vec::new());
    for key in keys.clone() {
        let expected = Vec::from_iter(scanned.iter().filter(|it| it.1.key == key).cloned());
        newest.extend(expected.last().cloned());
        assert_eq!(look_up(log, query(&key, false)).last(), expected.last());
        if log.key_index() == KeyIndex::History {
            assert_eq!(look_up(log, query(&key, true)), expected);
        }
    }
    newest.sort_by_key(|it| it.0);
    let all = KeyQuery {
        keys: keys.map(|it| it.to_vec().into()).collect(),
        ..query(b"", false)
    };
    assert_eq!(look_up(log, all), newest);
}

impl CompactionRun {
    fn index(&self) {
        self.logs[0].set_config(LogConfig {
            key_index: KeyIndex::Latest,
            ..config()
        });
        self.logs[1].set_config(LogConfig {
            key_index: KeyIndex::History,
            compact: false,
            ..config()
        });
    }

    /// Appends enough records for a run, whose keys no other batch has.
    fn write_many(&mut self, value: Option<&[u8]>, round: u8) {
        let mut builder = BatchBuilder::new(Compression::Lz4);
        (0..4096_u16).for_each(|it| {
            builder.push(
                self.now_ms,
                Some(&[&[round], &it.to_be_bytes()[..]].concat()),
                value,
                &[],
            )
        });
        accepted(self.append(&builder.build().unwrap()));
    }

    fn build_runs(&self) {
        for log in &self.logs {
            // A damaged run fails a merge, and is built again.
            let _ = log
                .cut_runs(stable_end(log))
                .and_then(|_| log.merge_runs())
                .and_then(|()| log.purge_runs());
        }
    }
}

#[test]
fn a_lookup_equals_a_scan_under_transactions_compaction_retention_and_damage() {
    for seed in 0..6 {
        let mut run = CompactionRun::new(seed);
        run.index();
        for round in 0..7 {
            (0..25).for_each(|_| run.step());
            run.write_many(Some(b""), 0);
            (0..25).for_each(|_| run.step());
            run.commit();
            run.logs.iter().for_each(compare_with_scan);
            run.build_runs();
            run.now_ms += HOUR / 2;
            match (seed + round) % 4 {
                0 => run.logs[1].advance_log_start(Offset(stable_end(&run.logs[1]).0 / 3)),
                1 => {
                    let (disk, files) = (&run.harness.disk, run.harness.files());
                    if let Some(name) = files.iter().find(|it| it.ends_with(".keys")) {
                        use ottla_platform::disk::{Disk, OpenMode};
                        disk.open(&run.harness.path(name), OpenMode::Truncate)
                            .unwrap()
                            .write_all_at(&[7; 9000], 0)
                            .unwrap();
                    }
                }
                2 => drop(run.clean(1 << 20, i64::MAX).unwrap()),
                _ => {
                    run = run.reopen(StorageHarness::restart);
                    run.index();
                }
            }
            run.logs.iter().for_each(compare_with_scan);
        }
    }
}

#[test]
fn a_purge_keeps_the_keys_of_a_batch_in_which_a_run_ends() {
    let mut run = CompactionRun::new(1);
    run.index();
    // That is one record more than a run takes.
    let mut builder = BatchBuilder::new(Compression::Lz4);
    (0..=1_u32 << 18)
        .for_each(|it| builder.push(run.now_ms, Some(&it.to_be_bytes()), Some(b""), &[]));
    accepted(run.append(&builder.build().unwrap()));
    run.commit();
    let log = &run.logs[0];
    log.cut_runs(stable_end(log)).unwrap();
    log.purge_runs().unwrap();
    for key in [0_u32, 1 << 17, 1 << 18] {
        assert_eq!(look_up(log, query(&key.to_be_bytes(), false)).len(), 1);
    }
}

#[test]
fn a_key_whose_record_is_replaced_during_a_lookup_is_searched_again() {
    let mut run = CompactionRun::new(1);
    run.index();
    run.write_many(Some(b"old"), 0);
    run.commit();
    let page = search(&run.logs[0], &query(&[0, 0, 1], false)).unwrap();
    run.write_many(Some(b"new"), 0);
    run.write_many(None, 1);
    run.commit();
    run.clean(1 << 20, 0).unwrap().unwrap();
    assert!(read(&run.logs[0], page).is_none());
    assert_eq!(
        look_up(&run.logs[0], query(&[0, 0, 1], false))[0]
            .1
            .value
            .as_deref(),
        Some(&b"new"[..])
    );
}

#[test]
fn the_runs_of_a_compacted_log_forget_deleted_keys() {
    let mut run = CompactionRun::new(1);
    run.index();
    for round in 0..12 {
        run.write_many(None, round);
        run.commit();
        run.now_ms += 2 * HOUR;
        run.clean(1 << 20, i64::MAX).unwrap();
        run.build_runs();
    }
    let size_bytes = |log: &Log| {
        log.key_index_status(stable_end(log))
            .unwrap()
            .unwrap()
            .size_bytes
    };
    assert!(size_bytes(&run.logs[0]) < size_bytes(&run.logs[1]) * 2 / 3);
}
