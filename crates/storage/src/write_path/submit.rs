//! Submissions: a caller that has appended asks to be called back once that is on the disk.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::MutexGuard;

use super::callbacks::Submission;
use super::progress::WriteProgress;
use super::together::notify_with_others;
use super::writer::write_inline;
use crate::config::FlushPolicy;
use crate::dir::IoDriver;
use crate::log::{CompletionCallback, LogInner, LogShared};

/// Most frames and bytes that the appending thread writes itself.
const INLINE_WRITE_FRAMES: usize = 16;
const INLINE_WRITE_BYTES: u32 = 80 << 10;

impl LogShared {
    /// Writes everything appended so far, then calls `done`.
    pub(crate) fn submit(self: &Arc<Self>, done: CompletionCallback) {
        let inner = self.inner.lock();
        self.enqueue(inner, false, done);
    }

    /// Sets the vote, and calls `done` when it is durable.
    pub(crate) fn submit_vote(self: &Arc<Self>, vote: Bytes, done: CompletionCallback) {
        let mut inner = self.inner.lock();
        inner.vote = Some(vote);
        self.enqueue(inner, true, done);
    }

    fn enqueue(
        self: &Arc<Self>,
        mut inner: MutexGuard<'_, LogInner>,
        is_vote: bool,
        done: CompletionCallback,
    ) {
        let check = match self.dir.check() {
            Ok(()) if inner.closed => Err(log_closed_error()),
            result => result,
        };
        if let Err(error) = check {
            drop(inner);
            return done(Err(error));
        }
        let bytes = self.add_to_backlog(&mut inner.writes);
        let is_logged = self.copy_to_wal(&mut inner);
        let mut submission = Submission {
            next_index: inner.derived.next_index(),
            bytes,
            is_vote,
            wal_rounds: is_logged.then_some(inner.writes.wal_place.rounds),
            flush_rounds: 0,
            done,
        };
        if is_logged && !is_vote && inner.may_defer_write() {
            submission.flush_rounds = inner.writes.flushes_requested;
            inner.writes.awaiting_flush.push_back(submission);
            if inner.is_deferred_write_due() {
                self.queue_write(&mut inner);
            }
            return self.call_back(inner);
        }
        let waits_for_sync = inner.config.flush == FlushPolicy::Fsync;
        let needs_own_sync = waits_for_sync && !is_logged && !is_vote;
        if needs_own_sync && inner.writes.backlog.ends_gathering() {
            self.dir.gathering.lock().end();
        }
        inner.writes.awaiting_write.push_back(submission);
        if waits_for_sync && inner.writes.is_with_syncer {
            inner.writes.is_write_left_to_syncer |= inner.writes.writer.request();
            return;
        }
        if needs_own_sync
            && inner.writes.may_return_to_syncer()
            && let Some(syncer) = self.dir.syncers.take_write(self, &mut inner)
        {
            drop(inner);
            return notify_with_others(syncer);
        }
        if inner.fits_inline_write() && self.dir.io_driver == IoDriver::Workers {
            let now = self.dir.clock.monotonic();
            if self.dir.inline_writes.allows(now)
                && let Some(_writing) = self.write_lock.try_lock()
            {
                inner.writes.writer.request();
                drop(inner);
                return write_inline(&self.dir, self, now);
            }
        }
        if inner.writes.writer.request() {
            // The writer would wake up only to wait for this lock.
            drop(inner);
            self.dir.writers.push(Arc::clone(self));
        }
    }

    /// Adds the log to the writer's queue unless it is there already.
    pub(crate) fn queue_write(self: &Arc<Self>, inner: &mut LogInner) {
        if inner.writes.writer.request() {
            self.dir.writers.push(Arc::clone(self));
        }
    }

    /// Has the next flush round sync what the log has written.
    pub(crate) fn queue_flush(self: &Arc<Self>, writes: &mut WriteProgress) {
        (writes.unsynced_records, writes.unsynced_bytes) = (0, 0);
        writes.is_sync_requested = true;
        writes.sync_requested_index = writes.written_index;
        self.queue_round(writes);
    }

    /// Adds the log to the flusher's queue unless it is there already.
    pub(super) fn queue_round(self: &Arc<Self>, writes: &mut WriteProgress) {
        writes.flushes_requested = writes.flushes_begun + 1;
        if writes.is_with_syncer {
            writes.is_round_left_to_syncer |= writes.flusher.request();
        } else if writes.flusher.request() {
            self.dir.flusher.push_with_others(Arc::clone(self));
        }
    }

    /// Called by the timer: syncs what was written.
    pub(crate) fn flush_now(self: &Arc<Self>) {
        let writes = &mut self.inner.lock().writes;
        writes.has_flush_timer = false;
        self.queue_flush(writes);
    }

    /// Waits until everything appended is written and, if required, synced in the segments or in the WAL.
    ///
    /// # Errors
    /// The directory failed or is full: when there will be space is unknown.
    pub(crate) fn wait_until_idle(self: &Arc<Self>) -> io::Result<MutexGuard<'_, LogInner>> {
        let mut inner = self.inner.lock();
        if inner.tail.has_unwritten()
            || !inner.writes.rolls.is_empty()
            || inner.writes.index_write_requested
        {
            self.queue_write(&mut inner);
        }
        loop {
            self.dir.check()?;
            if inner.writes.is_idle() {
                return Ok(inner);
            }
            let has_threads = self.dir.has_threads();
            if !has_threads {
                drop(inner);
                self.dir.run_pending();
                inner = self.inner.lock();
            }
            let waits_for_wal = inner.writes.wal_place.rounds > self.dir.wal.synced_rounds();
            if inner.writes.is_out_of_space() || waits_for_wal && self.dir.wal.lacks_space() {
                return Err(io::ErrorKind::StorageFull.into());
            }
            if has_threads {
                self.progress.wait(&mut inner);
            }
        }
    }
}

impl LogInner {
    /// Whether the unwritten frames are few, small and in one segment, and no write is queued.
    fn fits_inline_write(&self) -> bool {
        let writes = &self.writes;
        if writes.writer.is_requested() || !writes.rolls.is_empty() || writes.index_write_requested
        {
            return false;
        }
        let mut frames = self.tail.unwritten().take(INLINE_WRITE_FRAMES + 1);
        let (mut count, mut bytes) = (0, 0);
        frames.all(|(recent, _)| {
            count += 1;
            bytes += recent.meta.size_bytes;
            count <= INLINE_WRITE_FRAMES && bytes <= INLINE_WRITE_BYTES
        })
    }
}

pub(crate) fn log_closed_error() -> io::Error {
    io::Error::new(io::ErrorKind::NotConnected, "the log is closed")
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::atomic::{AtomicBool, Ordering};

    use ottla_platform::clock::ManualClock;
    use ottla_platform::sim::SimDisk;
    use ottla_protocol::LeaderEpoch;
    use uuid::Uuid;

    use super::*;
    use crate::tail::UnwrittenFrame;
    use crate::testing::batch;
    use crate::{
        Log, LogConfig, LogDir, LogDirOptions, LogIndex, OnCorruption, PartitionIdentity,
        WalOptions,
    };

    /// A log with this flush policy.
    fn log(flush: FlushPolicy) -> (LogDir, Log) {
        let disk = SimDisk::new(1);
        crate::testing::format_directory(&disk);
        let options = LogDirOptions {
            clock: Arc::new(ManualClock::at(1_000)),
            io_driver: IoDriver::Manual,
            writers: 1,
            open_files_max: 100,
            mapped_files_max: 0,
            reserve_bytes: 0,
            memory: Default::default(),
            wal: WalOptions::default(),
            on_failure: Box::new(|text| panic!("{text}")),
        };
        let dir = LogDir::open(Arc::new(disk), Path::new("data"), options).unwrap();
        let identity = PartitionIdentity {
            topic_id: Uuid::from_u128(1),
            partition: 0,
            group_id: 1,
        };
        let config = LogConfig {
            flush,
            ..LogConfig::default()
        };
        let log = Log::open(&dir, "t-0", identity, config, OnCorruption::Reject);
        (dir, log.unwrap().0)
    }

    /// Appends a batch and writes it. Returns whether its callback was called.
    fn write(log: &Log) -> Arc<AtomicBool> {
        let called = Arc::new(AtomicBool::new(false));
        let set_called = Arc::clone(&called);
        let frame = crate::Frame::from(batch(1, 1_000, None));
        let unwritten = UnwrittenFrame {
            frame: crate::Frame {
                header: ottla_protocol::records::BatchHeader {
                    partition_leader_epoch: LeaderEpoch(1),
                    ..frame.header
                },
                ..frame
            },
            crc_pending: true,
        };
        let mut inner = log.shared.inner.lock();
        log.shared.append(&mut inner, unwritten, 1_000).unwrap();
        drop(inner);
        log.submit(Box::new(move |result| {
            result.unwrap();
            set_called.store(true, Ordering::SeqCst);
        }));
        crate::write_path::writer::write_pending(&log.shared.dir);
        called
    }

    #[test]
    fn a_sync_without_submissions_delays_no_callbacks() {
        let (dir, log) = log(FlushPolicy::Async);
        assert!(write(&log).load(Ordering::SeqCst));
        log.shared.flush_now();
        let under_way = log.shared.begin_flush(Default::default()).unwrap();
        assert!(write(&log).load(Ordering::SeqCst));
        under_way.finish(&dir.shared);
    }

    #[test]
    fn a_lone_tiny_write_does_not_wait_for_more_requests() {
        let (dir, log) = log(FlushPolicy::Fsync);
        let (gathering, ended) = (&dir.shared.gathering, std::time::Duration::from_secs(1));
        let is_gathering = || gathering.lock().pause(0, false, ended).is_some();
        let begin = || gathering.lock().begin(1 << 20, Default::default(), ended);
        begin();
        assert!(is_gathering());
        write(&log);
        assert!(!is_gathering());

        (0..20).for_each(|_| drop(write(&log)));
        begin();
        write(&log);
        assert!(is_gathering());
        dir.run_pending();
    }

    #[test]
    fn asynchronous_writes_do_not_wait_for_the_syncer() {
        let (dir, log) = log(FlushPolicy::Async);
        dir.shared.syncers.start();
        assert!(write(&log).load(Ordering::SeqCst));
        log.shared.flush_now();
        crate::write_path::flusher::flush_pending(&dir.shared);
        assert!(log.shared.inner.lock().writes.is_with_syncer);
        assert!(write(&log).load(Ordering::SeqCst));
        dir.run_pending();
    }

    #[test]
    fn a_closed_segment_keeps_no_memory_for_index_entries() {
        let (dir, log) = log(FlushPolicy::Async);
        log.set_config(LogConfig {
            segment_bytes: 1_000,
            index_interval_bytes: 0,
            ..LogConfig::default()
        });
        while log.shared.inner.lock().segments.len() < 2 {
            write(&log);
            dir.run_pending();
        }
        let indexes = &log.shared.inner.lock().segments[0].indexes;
        assert!(indexes.offsets.len() > 0);
        assert_eq!(
            indexes.offsets.pending.capacity()
                + indexes.times.pending.capacity()
                + indexes.raft.pending.capacity(),
            0
        );
    }

    #[test]
    fn a_membership_is_synced_before_it_is_acknowledged() {
        let (dir, log) = log(FlushPolicy::Async);
        let first = crate::LogId {
            term: LeaderEpoch(1),
            index: LogIndex::ZERO,
        };
        log.append_raft_only(
            first,
            &crate::RaftOnly::Membership(Bytes::from_static(b"voters")),
        );
        let called = write(&log);
        assert!(!called.load(Ordering::SeqCst));
        dir.run_pending();
        assert!(called.load(Ordering::SeqCst));
        assert!(write(&log).load(Ordering::SeqCst));
    }

    #[test]
    fn submissions_after_a_vote_are_called_back_in_order() {
        let (dir, log) = log(FlushPolicy::Async);
        log.save_vote(
            Bytes::from_static(b"vote"),
            Box::new(|result| result.unwrap()),
        );
        crate::write_path::writer::write_pending(&dir.shared);
        let under_way = log.shared.begin_flush(Default::default()).unwrap();
        let called = write(&log);
        assert!(!called.load(Ordering::SeqCst));
        under_way.finish(&dir.shared);
        assert!(called.load(Ordering::SeqCst));
        assert!(write(&log).load(Ordering::SeqCst));
    }
}
