//! Records what all clients of a run observe: the history, counts, and the progress of each
//! partition.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use crate::faults::chaos::history::{
    ChaosEvent, ChaosHistory, FINAL_READER, PartitionIndex, ReaderId,
};
use crate::faults::chaos::topics;

/// How often the time is sampled.
const TIME_SAMPLE_INTERVAL: Duration = Duration::from_millis(5);

/// Shared by all clients of a run; clones have the same content.
#[derive(Clone)]
pub(crate) struct HistoryRecorder(Arc<Mutex<RecorderState>>);

/// Counts that are not part of the history.
#[derive(Clone, Debug, Default)]
pub(crate) struct ChaosCounts {
    pub(crate) acknowledged: u64,
    /// Records that timed out: they may or may not be in the log.
    pub(crate) unknown: u64,
    /// By reason.
    pub(crate) rejected: BTreeMap<String, u64>,
    pub(crate) reads: u64,
    pub(crate) sessions: u64,
    /// Sessions that failed, by error.
    pub(crate) failed_sessions: BTreeMap<String, u64>,
    pub(crate) list_offsets_requests: u64,
    pub(crate) list_offsets_responses: u64,
}

/// The progress of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PartitionProgress {
    pub(crate) acknowledged: u64,
    /// The offset after the last acknowledged record.
    pub(crate) end: i64,
    /// By reader: the offset after the last record that it has read.
    pub(crate) read: Vec<i64>,
}

struct RecorderState {
    began: Instant,
    history: ChaosHistory,
    counts: ChaosCounts,
    progress: Vec<PartitionProgress>,
}

impl HistoryRecorder {
    /// An empty history for this number of producers and readers.
    pub(crate) fn new(producers: usize, readers: u8) -> HistoryRecorder {
        let partitions = topics::all().len();
        let progress = PartitionProgress {
            acknowledged: 0,
            end: 0,
            read: vec![0; usize::from(readers)],
        };
        let history = ChaosHistory {
            sent: vec![0; producers],
            readers,
            ends: vec![0; partitions],
            ..ChaosHistory::default()
        };
        HistoryRecorder(Arc::new(Mutex::new(RecorderState {
            began: Instant::now(),
            history,
            counts: ChaosCounts::default(),
            progress: vec![progress; partitions],
        })))
    }

    fn lock(&self) -> MutexGuard<'_, RecorderState> {
        self.0.lock().expect("nobody panics while locked")
    }

    pub(crate) fn record(&self, event: ChaosEvent) {
        self.lock().see(event);
    }

    /// Records several events that were observed together.
    pub(crate) fn record_all(&self, events: impl IntoIterator<Item = ChaosEvent>) {
        let mut state = self.lock();
        events.into_iter().for_each(|event| state.see(event));
    }

    /// Counts a record that a producer sends. Returns its sequence number.
    pub(crate) fn next_sequence(&self, producer: u16) -> u64 {
        let sent = &mut self.lock().history.sent[usize::from(producer)];
        *sent += 1;
        *sent - 1
    }

    pub(crate) fn update_counts(&self, change: impl FnOnce(&mut ChaosCounts)) {
        change(&mut self.lock().counts);
    }

    /// Changes a part of the history that is not an event.
    pub(crate) fn update_history(&self, change: impl FnOnce(&mut ChaosHistory)) {
        change(&mut self.lock().history);
    }

    /// Adds a note about the cluster.
    pub(crate) fn add_note(&self, words: String) {
        let history = &mut self.lock().history;
        history.notes.push((history.events.len(), words));
    }

    /// The progress of all partitions.
    pub(crate) fn progress(&self) -> Vec<PartitionProgress> {
        self.lock().progress.clone()
    }

    /// Takes the history out, and copies the counts.
    pub(crate) fn take(&self) -> (ChaosHistory, ChaosCounts) {
        let mut state = self.lock();
        (std::mem::take(&mut state.history), state.counts.clone())
    }
}

impl RecorderState {
    fn see(&mut self, event: ChaosEvent) {
        match event {
            ChaosEvent::Acknowledged {
                partition, offset, ..
            } => {
                self.counts.acknowledged += 1;
                let progress = &mut self.progress[partition.index()];
                progress.acknowledged += 1;
                progress.end = progress.end.max(offset + 1);
            }
            ChaosEvent::AcknowledgedWithoutOffset { partition, .. } => {
                self.counts.acknowledged += 1;
                self.progress[partition.index()].acknowledged += 1;
            }
            ChaosEvent::Read {
                reader,
                partition,
                offset,
                ..
            } => self.advance_reader(reader, partition, offset),
            ChaosEvent::ListOffsetsStarted { .. } => self.counts.list_offsets_requests += 1,
            ChaosEvent::ListOffsetsCompleted { .. } => self.counts.list_offsets_responses += 1,
        }
        self.sample_time();
        self.history.events.push(event);
    }

    fn sample_time(&mut self) {
        let interval_ms = u64::try_from(TIME_SAMPLE_INTERVAL.as_millis()).expect("it is short");
        let now_ms = u64::try_from(self.began.elapsed().as_millis()).expect("it is no age");
        let times = &mut self.history.time_samples;
        if times
            .last()
            .is_none_or(|(_, last)| now_ms >= last + interval_ms)
        {
            times.push((self.history.events.len(), now_ms));
        }
    }

    fn advance_reader(&mut self, reader: ReaderId, partition: PartitionIndex, offset: i64) {
        self.counts.reads += 1;
        if reader != FINAL_READER {
            let read = &mut self.progress[partition.index()].read;
            let next = &mut read[usize::from(reader.0)];
            *next = (*next).max(offset + 1);
        }
    }
}
