//! Recovery of a partition directory when its log is opened.
//!
//! After a clean shutdown, the state at the end of the log is read from a file. Otherwise frames
//! are read and checked, beginning with the newest segment that is certain to be durable (by the
//! durable index in the journal) or with its recovery point, up to the first invalid frame. Everything after it is truncated:
//! it was never acknowledged, unless it is below the durable index, in which case the log is
//! corrupt. Frames that a truncation replaced are detected by the header of the segment that
//! replaced them. No file is changed before it is decided what is kept, and everything that is kept
//! is synced before the log is used.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use ottla_platform::disk::{Disk, DiskFile, OpenMode, is_unreadable};
use ottla_platform::planted::PlantedBug;
use ottla_protocol::Offset;

use super::catch_up::mark_lost_frames;
use super::close::{LogEnd, fingerprint};
use super::scan::{position_of, scan};
use super::scan_start::scan_start;
use super::swap::REWRITTEN_SUFFIX;
use super::types::{Corruption, LogOpenError, OnCorruption, RecoveryReport};
use crate::derived_state::DerivedState;
use crate::dir::{DELETED_FILE, DirShared, JournaledState};
use crate::segment::{
    AbortedIndex, SEGMENT_HEADER_LEN, Segment, SegmentFileKind, SegmentFiles, SegmentHeader,
    file_name, parse_file_name,
};
use crate::small_file::TEMPORARY_SUFFIX;
use crate::{LogIndex, PartitionIdentity, SegmentSnapshot};

/// A log recovered from its directory.
pub(super) struct RecoveredLog {
    pub(super) segments: Vec<Segment>,
    pub(super) history: DerivedState,
    /// The fingerprint of the end in `clean.end`, if that was used.
    pub(super) saved_end: Option<u64>,
    pub(super) recovered: RecoveryReport,
}

/// Result of scanning the segments.
struct ScannedSegments {
    segments: Vec<Segment>,
    /// State at the end of the segments.
    history: DerivedState,
    bytes: u64,
    /// The scan ended because the disk could not read the data.
    is_unreadable: bool,
}

/// Files with the same base offset, and the header of their segment.
struct SegmentCandidate {
    head: Option<SegmentHeader>,
    files: Arc<SegmentFiles>,
    len: u64,
    has_indexes: bool,
    has_aborted: bool,
    /// The header in the file is corrupt and was rebuilt from the segment snapshot.
    is_header_rebuilt: bool,
}

/// Recovers a log from its directory.
pub(super) struct LogRecovery<'a> {
    pub(super) dir: &'a DirShared,
    pub(super) identity: PartitionIdentity,
    pub(super) directory: Arc<Path>,
    pub(super) saved: &'a JournaledState,
    pub(super) interval_bytes: u32,
    /// Whether the state saved by a clean shutdown may be used: this process has not used the log
    /// without closing it.
    pub(super) trust_clean_shutdown: bool,
    /// Everything in the directory is durable.
    pub(super) synced: bool,
    pub(super) on_damage: OnCorruption,
}

impl SegmentCandidate {
    fn closed(&self, head: SegmentHeader, next: &SegmentHeader) -> Segment {
        Segment {
            aborted: AbortedIndex::closed(self.has_aborted),
            ..Segment::closed(head, Arc::clone(&self.files), next)
        }
    }

    /// Where the frames below `index` end. The file may be longer: a truncation leaves what it cut off. If
    /// corrupt frames hide the place, they are repaired up to the end of the file.
    fn len_below(&self, index: LogIndex) -> io::Result<u64> {
        let found = self
            .head
            .map(|head| position_of(&self.files, head, self.len, index));
        Ok(found.transpose()?.flatten().unwrap_or(self.len))
    }

    /// If the header was rebuilt, the segment was rewritten if it is shorter than the next header
    /// says.
    fn detect_rewritten(&mut self, next: Option<SegmentHeader>) {
        if let (true, Some(head), Some(next)) = (self.is_header_rebuilt, &mut self.head, next)
            && self.len < next.previous_len
        {
            head.rewritten_len = u32::try_from(self.len).ok();
        }
    }
}

impl LogRecovery<'_> {
    pub(super) fn run(self) -> Result<RecoveredLog, LogOpenError> {
        let (mut candidates, obsolete) = self.candidates()?;
        if let Some(found) = self.clean_end(&candidates)? {
            self.remove(&obsolete)?;
            return Ok(found);
        }
        let stop_index = self.stop_index();
        let usable = candidates.iter().take_while(|candidate| {
            candidate
                .head
                .is_some_and(|head| head.first_index <= stop_index)
        });
        let usable = usable.count();
        let mut discarded = candidates.split_off(usable);
        if candidates.is_empty() {
            return self.create_empty(discarded);
        }
        let ScannedSegments {
            segments,
            history,
            bytes: scanned_bytes,
            is_unreadable,
        } = self.scan_all(&candidates)?;
        let damage = self.corruption(&segments, &candidates, &history, is_unreadable);
        if is_unreadable {
            self.salvage(&segments, &history)?;
        }
        self.accept_loss(damage.as_ref())?;
        self.remove(&obsolete)?;
        discarded.splice(0..0, candidates.drain(segments.len()..));
        let last = segments.len() - 1;
        let torn_bytes = candidates[last].len - u64::from(segments[last].len)
            + discarded.iter().map(|candidate| candidate.len).sum::<u64>();
        let mut found = RecoveredLog {
            segments,
            history,
            saved_end: None,
            recovered: RecoveryReport {
                scanned_bytes,
                torn_bytes,
                corruption: damage,
                ..RecoveryReport::default()
            },
        };
        self.keep(&mut found, &candidates, discarded)?;
        Ok(found)
    }

    /// Fails, or records that acknowledged frames are about to be truncated.
    fn accept_loss(&self, damage: Option<&Corruption>) -> Result<(), LogOpenError> {
        match (damage, self.on_damage) {
            (None, _) => Ok(()),
            (Some(damage), OnCorruption::Reject) => Err(damage.clone().into()),
            (Some(_), OnCorruption::Truncate) => {
                Ok(mark_lost_frames(&*self.dir.disk, &self.directory)?)
            }
        }
    }

    /// Frames from this index on are truncated, because a truncation had begun.
    fn stop_index(&self) -> LogIndex {
        self.saved.truncating_to.unwrap_or(LogIndex::MAX)
    }

    /// The segment files in the directory, in order, and obsolete files.
    fn candidates(&self) -> io::Result<(Vec<SegmentCandidate>, Vec<PathBuf>)> {
        let mut kinds: BTreeMap<Offset, Vec<SegmentFileKind>> = BTreeMap::new();
        let mut obsolete = Vec::new();
        for entry in self.dir.disk.read_dir(&self.directory)? {
            let name = entry.name;
            match parse_file_name(&name) {
                Some((base, kind)) => kinds.entry(base).or_default().push(kind),
                None => {
                    let endings = [TEMPORARY_SUFFIX, DELETED_FILE, REWRITTEN_SUFFIX];
                    if endings.iter().any(|ending| name.ends_with(ending)) {
                        obsolete.push(self.directory.join(name));
                    }
                }
            }
        }
        let mut candidates: Vec<SegmentCandidate> = Vec::new();
        for (base, kinds) in kinds {
            if kinds.contains(&SegmentFileKind::Log) {
                candidates.push(self.candidate(base, &kinds, candidates.last())?);
            } else {
                let path = |kind| self.directory.join(file_name(base, kind));
                obsolete.extend(kinds.into_iter().map(path));
            }
        }
        for n in 1..candidates.len() {
            let next = candidates[n].head;
            candidates[n - 1].detect_rewritten(next);
        }
        // a header whose index does not ascend belongs to no segment of this log
        let mut next_index = LogIndex::ZERO;
        for candidate in &mut candidates {
            candidate.head = candidate.head.filter(|head| head.first_index >= next_index);
            next_index = candidate
                .head
                .map_or(next_index, |head| head.first_index + 1);
        }
        Ok((candidates, obsolete))
    }

    fn candidate(
        &self,
        base_offset: Offset,
        kinds: &[SegmentFileKind],
        previous: Option<&SegmentCandidate>,
    ) -> io::Result<SegmentCandidate> {
        let disk = &self.dir.disk;
        let files = self
            .dir
            .segment_files(Arc::clone(&self.directory), base_offset);
        let len = disk
            .open(&files.path(SegmentFileKind::Log), OpenMode::Read)?
            .len()?;
        let mut candidate = SegmentCandidate {
            head: read_head(&**disk, &files)?.filter(|head| head.base_offset == base_offset),
            len,
            has_indexes: kinds.contains(&SegmentFileKind::OffsetIndex)
                && kinds.contains(&SegmentFileKind::TimeIndex),
            has_aborted: kinds.contains(&SegmentFileKind::TransactionIndex),
            is_header_rebuilt: false,
            files: Arc::new(files),
        };
        // frames are appended only after their segment's header was synced
        if candidate.head.is_none() && len > 0 {
            candidate.head = self.header_from_snapshot(&candidate.files, previous)?;
            candidate.is_header_rebuilt = candidate.head.is_some();
            // the whole segment is scanned, and its indexes are rebuilt
            candidate.has_indexes &= candidate.head.is_none();
        }
        Ok(candidate)
    }

    /// Builds a segment's header from its snapshot, if there is a valid one.
    fn header_from_snapshot(
        &self,
        files: &SegmentFiles,
        previous: Option<&SegmentCandidate>,
    ) -> io::Result<Option<SegmentHeader>> {
        let snapshot = match files.base_offset {
            Offset::ZERO
                if !self
                    .dir
                    .disk
                    .exists(&files.path(SegmentFileKind::SegmentSnapshot))? =>
            {
                Some(SegmentSnapshot::default())
            }
            _ => files.snapshot()?,
        };
        let Some(snapshot) = snapshot.filter(|it| it.next_offset == files.base_offset) else {
            return Ok(None);
        };
        let previous_len = previous.map_or(Ok(0), |it| it.len_below(snapshot.next_index()))?;
        Ok(Some(SegmentHeader::after(
            &snapshot,
            previous_len,
            self.dir.clock.now_ms(),
        )))
    }

    fn remove(&self, obsolete: &[PathBuf]) -> io::Result<()> {
        let mut obsolete = obsolete.iter();
        obsolete.try_for_each(|path| self.dir.disk.remove_file(path))
    }

    /// The log as it was closed, if it was shut down cleanly and the files match.
    fn clean_end(&self, candidates: &[SegmentCandidate]) -> io::Result<Option<RecoveredLog>> {
        if !self.trust_clean_shutdown || self.saved.truncating_to.is_some() {
            return Ok(None);
        }
        let end = LogEnd::read(&*self.dir.disk, &self.directory)?;
        let Some(end) = end.filter(|end| end.generation == self.dir.generation) else {
            return Ok(None);
        };
        let heads: Option<Vec<SegmentHeader>> =
            candidates.iter().map(|candidate| candidate.head).collect();
        let Some(heads) = heads.filter(|heads| !heads.is_empty()) else {
            return Ok(None);
        };
        let last = heads.len() - 1;
        let is_complete = |n: usize| {
            candidates[n].len >= heads[n].segment_len(&heads[n + 1]) && candidates[n].has_indexes
        };
        if candidates
            .iter()
            .any(|candidate| candidate.is_header_rebuilt)
        {
            return Ok(None);
        }
        let fits = heads[last].first_index == end.first_index
            && candidates[last].len == u64::from(end.len);
        if !fits
            || !(0..last).all(is_complete)
            || end.snapshot.next_index() < self.saved.durable_index
        {
            return Ok(None);
        }
        let mut segments = Vec::with_capacity(heads.len());
        for n in 0..last {
            segments.push(candidates[n].closed(heads[n], &heads[n + 1]));
            trim(&candidates[n], heads[n].segment_len(&heads[n + 1]))?;
        }
        match end.active(heads[last], Arc::clone(&candidates[last].files)) {
            // the transaction index is corrupt
            Err(error) if error.kind() == ErrorKind::InvalidData => return Ok(None),
            active => segments.push(active?),
        }
        Ok(Some(RecoveredLog {
            segments,
            history: DerivedState::from_snapshot(&end.snapshot),
            saved_end: Some(fingerprint(&end.encode())),
            recovered: RecoveryReport {
                clean_shutdown: true,
                ..RecoveryReport::default()
            },
        }))
    }

    /// Creates an empty log in place of one that has no valid segment, because its creation was
    /// interrupted by a power failure.
    fn create_empty(&self, discarded: Vec<SegmentCandidate>) -> Result<RecoveredLog, LogOpenError> {
        // frames are appended only after the first segment's header was synced
        let lost = discarded.iter().find(|candidate| candidate.len > 0);
        let damage =
            (self.saved.durable_index > LogIndex::ZERO || lost.is_some()).then(|| Corruption {
                file: match lost {
                    Some(candidate) => candidate.files.path(SegmentFileKind::RaftIndex),
                    None => self.directory.to_path_buf(),
                },
                position: 0,
                segment_end: 0,
                index: LogIndex::ZERO,
                offset: Offset::ZERO,
                previous: None,
            });
        self.accept_loss(damage.as_ref())?;
        for candidate in discarded {
            candidate.files.remove()?;
        }
        let files = Arc::new(
            self.dir
                .segment_files(Arc::clone(&self.directory), Offset::ZERO),
        );
        let head = super::open::first_segment_header(self.dir.clock.now_ms());
        let unsynced = crate::write_path::create_segment(&files, &head, None)?;
        self.dir.sync(&unsynced, &[&*self.directory])?;
        Ok(RecoveredLog {
            segments: vec![Segment::new(head, files)],
            history: DerivedState::default(),
            saved_end: None,
            recovered: RecoveryReport {
                created: damage.is_none(),
                corruption: damage,
                ..RecoveryReport::default()
            },
        })
    }

    /// Copies the readable part of the last segment, so that it can be written to. Interrupted
    /// writes never leave unreadable data, so the journal first records that there was a frame,
    /// which makes the loss count as corruption.
    fn salvage(&self, segments: &[Segment], history: &DerivedState) -> io::Result<()> {
        let index_after_lost = history.next_index() + 1;
        let durable_index = self.saved.durable_index.max(index_after_lost);
        self.save(durable_index, self.saved.truncating_to)?;
        let last = segments.last().expect("something was scanned");
        last.files.salvage_log()
    }

    /// Scans the segments that may be incomplete.
    fn scan_all(&self, candidates: &[SegmentCandidate]) -> io::Result<ScannedSegments> {
        let head = |n: usize| {
            candidates[n]
                .head
                .expect("only candidates with a head are here")
        };
        let limit = |n: usize| match candidates.get(n + 1) {
            Some(_) => head(n).segment_len(&head(n + 1)),
            None => candidates[n].len,
        };
        let incomplete = |n: &usize| candidates[*n].len < limit(*n) || !candidates[*n].has_indexes;
        let incomplete = (0..candidates.len()).find(incomplete);
        let durable = candidates.partition_point(|c| {
            c.head
                .is_some_and(|head| head.first_index <= self.saved.durable_index)
        });
        let from = durable
            .saturating_sub(1)
            .min(incomplete.unwrap_or(usize::MAX));
        let heads = candidates[..=from].iter().enumerate();
        let heads: Vec<_> = heads
            .map(|(n, c)| (head(n), Arc::clone(&c.files)))
            .collect();
        let whole_len = limit(from).min(candidates[from].len);
        let whole = Segment::unread(head(from), Arc::clone(&candidates[from].files), whole_len);
        let whole = candidates[from].has_indexes.then_some(whole);
        let scope = (&*self.dir.disk, &*self.directory);
        let (start, mut resumed, mut history) =
            scan_start(scope, &heads, whole, None, self.stop_index())?;
        let mut segments: Vec<Segment> = (0..start)
            .map(|n| candidates[n].closed(head(n), &head(n + 1)))
            .collect();
        let (mut bytes, mut is_unreadable) = (0, false);
        for (n, candidate) in candidates.iter().enumerate().skip(start) {
            let follows = head(n).first_index == history.next_index()
                && head(n).base_offset == history.next_offset;
            if n > start && !follows {
                break;
            }
            let empty = || Segment::new(head(n), Arc::clone(&candidate.files));
            let segment = resumed.take().unwrap_or_else(empty);
            let (skipped, end) = (segment.len, limit(n).min(candidate.len));
            let found = scan(
                segment,
                end,
                self.stop_index(),
                &mut history,
                self.interval_bytes,
            )?;
            bytes += u64::from(found.segment.len - skipped);
            is_unreadable = found.is_unreadable;
            segments.push(found.segment);
            if !found.is_complete || end < limit(n) {
                break;
            }
        }
        Ok(ScannedSegments {
            segments,
            history,
            bytes,
            is_unreadable,
        })
    }

    /// Acknowledged frames that are missing.
    fn corruption(
        &self,
        segments: &[Segment],
        candidates: &[SegmentCandidate],
        history: &DerivedState,
        is_unreadable: bool,
    ) -> Option<Corruption> {
        let last = segments.last()?;
        let next = candidates.get(segments.len());
        let next = next.and_then(|candidate| candidate.head);
        let is_corrupt = is_unreadable || history.next_index() < self.saved.durable_index;
        is_corrupt.then(|| Corruption {
            file: last.files.path(SegmentFileKind::Log),
            position: last.len.into(),
            segment_end: next.map_or(u64::MAX, |next| last.header.segment_len(&next)),
            index: history.next_index(),
            offset: history.next_offset,
            previous: history.last,
        })
    }

    /// Makes the directory contain exactly the recovered log, durably.
    fn keep(
        &self,
        recovered_log: &mut RecoveredLog,
        kept: &[SegmentCandidate],
        discarded: Vec<SegmentCandidate>,
    ) -> io::Result<()> {
        if recovered_log.recovered.corruption.is_some() {
            // otherwise every start would report the kept part as corrupt
            self.save(recovered_log.history.next_index(), self.saved.truncating_to)?;
        }
        for candidate in discarded.iter().rev() {
            candidate.files.remove()?;
        }
        let mut unsynced: Vec<Arc<dyn DiskFile>> = Vec::new();
        let mut directories: Vec<&Path> = Vec::new();
        if !self.synced || !discarded.is_empty() {
            directories.push(&self.directory);
        }
        let last = recovered_log.segments.len() - 1;
        // This releases preallocated space, of which the log would otherwise not know.
        let active = kept[last].files.open_to_change(SegmentFileKind::Log)?;
        active.set_len(active.len()?)?;
        for (n, (segment, candidate)) in recovered_log.segments.iter_mut().zip(kept).enumerate() {
            let trimmed = trim(candidate, segment.len.into())?;
            // segments below the durable index were not scanned and are durable
            if segment.timestamps.is_none() {
                continue;
            }
            if n < last {
                segment.finish_time_index();
            }
            if candidate.is_header_rebuilt {
                let head = segment.files.path(SegmentFileKind::RaftIndex);
                tracing::warn!(head = %head.display(), "The header of a segment is corrupt or missing and will be rebuilt");
            }
            // the last segment will grow; it may only have seemed rewritten, because a crash cut it short
            let had_fixed_len = n == last && segment.header.rewritten_len.take().is_some();
            if candidate.is_header_rebuilt || had_fixed_len {
                segment
                    .files
                    .replace(SegmentFileKind::RaftIndex, &segment.header.encode())?;
                self.dir.disk.sync_dir(&self.directory)?;
            }
            let indexes = segment.rewrite_indexes()?;
            if !self.synced || trimmed {
                unsynced.push(segment.files.open(SegmentFileKind::Log)?);
            }
            if !self.synced || n < last {
                unsynced.extend(indexes);
            }
        }
        if !PlantedBug::RecoveryWithoutFsync.is_active() {
            self.dir.sync(&unsynced, &directories)?;
        }
        if self.saved.truncating_to.is_some() {
            self.save(recovered_log.history.next_index(), None)?;
        }
        Ok(())
    }

    fn save(&self, durable_index: LogIndex, truncating_to: Option<LogIndex>) -> io::Result<()> {
        let saved = JournaledState {
            durable_index,
            truncating_to,
            ..self.saved.clone()
        };
        self.dir.journal.lock().set(self.identity, saved);
        self.dir.sync_journal()
    }
}

/// Reads the header of a segment's Raft index; `None` if the file does not exist or is corrupt.
fn read_head(disk: &dyn Disk, files: &SegmentFiles) -> io::Result<Option<SegmentHeader>> {
    let mut bytes = [0; SEGMENT_HEADER_LEN];
    let read = disk
        .open(&files.path(SegmentFileKind::RaftIndex), OpenMode::Read)
        .and_then(|raft| raft.read_exact_at(&mut bytes, 0));
    match read {
        Ok(()) => Ok(SegmentHeader::decode(&bytes)),
        Err(error)
            if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof)
                || is_unreadable(&error) =>
        {
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

/// Truncates the log file at the segment's end; nobody reads the log yet. Returns whether it was
/// longer.
fn trim(candidate: &SegmentCandidate, len: u64) -> io::Result<bool> {
    // A clone shares the file, and one of both logs may need the rest.
    let trimmed =
        candidate.len > len && !candidate.files.open(SegmentFileKind::Log)?.is_linked()?;
    if trimmed {
        candidate.files.open(SegmentFileKind::Log)?.set_len(len)?;
    }
    candidate.files.allocated.store(len, Ordering::Relaxed);
    Ok(trimmed)
}
