//! Reads and the real page cache: what comes from the disk is verified, and does not stay in memory.

use std::io::ErrorKind;
use std::sync::Arc;

use ottla_platform::disk::{Disk, DiskFile, OpenMode, RealDisk};
use ottla_protocol::Offset;
use ottla_protocol::records::Batches;
use ottla_storage::{CheckProgress, Log, LogConfig, LogDir, LogIndex, ReadError};
use tempfile::TempDir;

use crate::support::*;
use crate::threads::{format, open_dir, open_log, wait};

const READ_BYTES: usize = 40_000;

/// A log of one segment that this process has just written.
struct WrittenLog {
    log: Log,
    file: Arc<dyn DiskFile>,
    _dir: LogDir,
    _directory: TempDir,
}

impl WrittenLog {
    fn new(batches: usize, record_bytes: usize) -> WrittenLog {
        // The system's temporary directory may be in memory.
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        format(directory.path());
        let dir = open_dir(directory.path(), 10).unwrap();
        let log = open_log(&dir, 0, &LogConfig::default()).0;
        let batch = batch(1, record_bytes, NOW);
        for _ in 0..batches {
            accepted(append(&log, batch.clone()));
        }
        wait(&log);
        let path = directory.path().join("topic-0/00000000000000000000.log");
        let file = RealDisk.open(&path, OpenMode::Write).unwrap();
        WrittenLog {
            log,
            file,
            _dir: dir,
            _directory: directory,
        }
    }

    fn evict(&self) {
        self.file.sync_data().unwrap();
        self.file.evict(0, 1 << 30);
        assert!(
            !self.file.is_cached(0, 1),
            "the build folder is not on a disk"
        );
    }

    /// Reads in order, as Fetch does, and checks what a consumer would get.
    fn consume(&self, max_bytes: usize) -> Result<(), ReadError> {
        let mut offset = Offset::ZERO;
        while offset < self.log.state().log_end_offset {
            let cached = self.log.read_cached(offset, max_bytes, true, Offset::MAX);
            let read = cached.or_else(|_| self.log.read(offset, max_bytes, true, Offset::MAX))?;
            for batch in Batches(read.slices.concat().into()) {
                batch.unwrap().verify_crc().unwrap();
            }
            offset = read.next_offset;
        }
        Ok(())
    }

    fn would_block(&self, offset: i64) -> bool {
        let read = self
            .log
            .read_cached(Offset(offset), READ_BYTES, true, Offset::MAX);
        matches!(read, Err(ReadError::Io(error)) if error.kind() == ErrorKind::WouldBlock)
    }
}

#[test]
fn recent_batches_are_read_without_blocking_and_large_slices_name_their_file() {
    let written = WrittenLog::new(1_500, 2_000);
    for offset in [0, 300, 1_400].map(Offset) {
        let read = |max_bytes| {
            written
                .log
                .read_cached(offset, max_bytes, true, Offset::MAX)
                .unwrap()
                .slices
                .remove(0)
        };
        let slice = read(READ_BYTES);
        let mut in_file = vec![0; slice.len()];
        written
            .file
            .read_exact_at(&mut in_file, slice.source.unwrap().position)
            .unwrap();
        assert!(slice.bytes == in_file);
        assert!(read(1).source.is_none());
    }
}

#[test]
fn a_segment_that_was_evicted_and_changed_on_the_disk_is_not_served() {
    // With 500 batches, all are in the tail.
    for batches in [500, 1_500] {
        let written = WrittenLog::new(batches, 2_000);
        // Not in the first read, but in what is read ahead for it.
        written.file.write_all_at(b"rot", 61_000).unwrap();
        written.evict();
        assert!(written.would_block(0));
        assert!(written.consume(READ_BYTES).unwrap_err().is_corruption());
        // The page cache holds it now.
        assert!(written.consume(READ_BYTES).unwrap_err().is_corruption());
        accepted(append(&written.log, batch(1, 10, NOW)));
        wait(&written.log);
        assert!(
            !written.would_block(batches as i64),
            "new records are recent"
        );
    }
}

#[test]
fn an_evicted_range_is_verified_and_the_records_far_beyond_it_stay_recent() {
    let written = WrittenLog::new(800, 100_000);
    written.file.write_all_at(b"rot", 20 << 20).unwrap();
    written.file.sync_data().unwrap();
    written.file.evict(0, 4 << 20);
    written
        .log
        .read(Offset(0), READ_BYTES, true, Offset::MAX)
        .unwrap();
    assert!(written.would_block(0) && written.would_block(240));
    // The kernel may have evicted more by itself.
    assert!(!written.would_block(790) || !written.file.is_cached(4 << 20, 70 << 20));
    assert!(written.consume(READ_BYTES).unwrap_err().is_corruption());
}

#[test]
fn a_few_evicted_pages_are_verified_and_the_next_read_is_not() {
    const MIB: usize = 1 << 20;
    for is_changed in [false, true] {
        let written = WrittenLog::new(300, 100_000);
        if is_changed {
            written.file.write_all_at(b"rot", 5 << 20).unwrap();
        }
        written.file.sync_data().unwrap();
        written.file.evict(4 << 20, 2 * MIB);
        assert!(!written.file.is_cached(5 << 20, 1));
        let read = written.log.read(Offset(20), 8 * MIB, true, Offset::MAX);
        assert_eq!(read.is_err_and(|it| it.is_corruption()), is_changed);
        assert!(written.would_block(52));
        // The kernel may have evicted more by itself.
        let is_cached = written.file.is_cached(6 << 20, 8 * MIB);
        assert!(is_changed || !written.would_block(110) || !is_cached);
    }
}

#[test]
fn recent_batches_are_verified_once_the_scrubber_has_found_corruption() {
    let written = WrittenLog::new(100, 2_000);
    written.file.write_all_at(b"rot", 61_000).unwrap();
    let mut check = written.log.check_segment(LogIndex::ZERO).unwrap().unwrap();
    assert!(matches!(
        check.advance(u64::MAX),
        Ok(CheckProgress::Corrupt(_))
    ));
    assert!(written.consume(READ_BYTES).unwrap_err().is_corruption());
}

#[test]
fn a_reader_of_the_disk_does_not_fill_the_page_cache() {
    let written = WrittenLog::new(800, 100_000);
    // Small reads find their records in what the kernel has read ahead.
    for max_bytes in [1 << 20, READ_BYTES] {
        written.evict();
        written.consume(max_bytes).unwrap();
        let is_cached = |mib: &u64| written.file.is_cached(mib << 20, 1);
        assert!((0..20).filter(is_cached).count() < 10, "{max_bytes}");
    }
}
