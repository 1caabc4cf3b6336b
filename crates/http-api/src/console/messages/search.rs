//! Reads partitions forwards or backwards, step by step, until a page is full or a limit is reached.
//!
//! Without a filter the partitions are merged by time. With one, what is found is shown at once.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use hyper::StatusCode;
use ottla_client::admin::TransactionOutcome;
use ottla_client::text::quantities::format_bytes;
use ottla_client::text::timestamps::format_timestamp_ms;
use ottla_client::{Client, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::records::{Batch, CompressionError, Record};
use ottla_protocol::{ErrorCode, Offset};
use ottla_record_formats::envelope::write_decoded;
use ottla_record_formats::filter::RecordColumns;
use ottla_record_formats::table::write_csv;
use ottla_record_formats::{DecodedRecord, RecordFilter, RecordFormats, RecordPart};
use tokio::time::Instant;

use super::record::{SHOWN_BYTES_MAX, ShownRecord};
use crate::console::error::PageError;
use crate::console::stream::{PageStream, WORK_TIME_MAX};
use crate::console::text::counted;
use crate::console::widgets::problem;
use crate::routes::Admission;

const PAGE_RECORDS: usize = 100;
/// Partitions that are read at once.
const STEPS_AT_ONCE: usize = 16;
/// A step ends with the record that reaches this size.
const STEP_BYTES_MAX: usize = 4 << 20;
/// Of the values that were found and wait for their turn. With many partitions, less is shown of each.
const WAITING_BYTES_MAX: usize = 16 << 20;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

/// What is still to be read of each partition.
pub(super) type UnreadRanges = Vec<(i32, Range<Offset>)>;

pub(super) struct RecordSearch {
    pub(super) admission: Admission,
    pub(super) client: Client,
    pub(super) topic: Arc<str>,
    pub(super) filter: RecordFilter,
    pub(super) formats: RecordFormats,
    /// A page shows them in place of the value.
    pub(super) columns: RecordColumns,
    pub(super) isolation: IsolationLevel,
    pub(super) is_backward: bool,
    /// Later records are left out.
    pub(super) until_ms: Option<i64>,
    pub(super) output: SearchOutput,
}

/// What becomes of the records that are found.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum SearchOutput {
    Page {
        is_open: bool,
    },
    Json,
    Csv,
    /// The text of a key or a value.
    Text(RecordPart),
}

pub(super) struct SearchOutcome {
    pub(super) shown: usize,
    pub(super) read: ReadAmount,
    pub(super) unread: UnreadRanges,
    pub(super) is_page_full: bool,
}

#[derive(Clone, Copy, Default)]
pub(super) struct ReadAmount {
    records: usize,
    bytes: usize,
    /// The most that was decompressed only to reach a record in the middle of a batch.
    skipped_bytes: usize,
}

/// How much a partition contributes before its records have been shown.
#[derive(Clone, Copy)]
struct StepQuota {
    records: usize,
    shown_bytes: usize,
}

struct SearchedPartition {
    number: i32,
    unread: Range<Offset>,
    /// In the order in which they are shown.
    found: VecDeque<FoundRecord>,
    /// How many offsets a step backwards reads.
    window: i64,
    steps: usize,
}

struct FoundRecord {
    offset: Offset,
    timestamp: i64,
    /// HTML, or a line of a file.
    text: String,
}

/// What was found from an offset up to `next`, ascending.
struct SiftedRecords {
    found: VecDeque<FoundRecord>,
    next: Offset,
    read: ReadAmount,
    /// The size of what was found for a file.
    found_bytes: usize,
    /// A batch or a record could not be read. A page shows that in its place.
    problem: Option<String>,
}

impl ReadAmount {
    fn add(&mut self, other: ReadAmount) {
        self.records += other.records;
        self.bytes += other.bytes;
        self.skipped_bytes = self.skipped_bytes.max(other.skipped_bytes);
    }

    /// Each step backwards decompresses its batch from the start. If it reads as much as it skips, a batch takes few steps.
    fn backward_bytes_max(self) -> usize {
        STEP_BYTES_MAX.max(self.skipped_bytes)
    }

    pub(super) fn text(self) -> String {
        format!(
            "{} ({})",
            counted(self.records, "record"),
            format_bytes(self.bytes as f64)
        )
    }
}

impl SiftedRecords {
    fn add_problem(&mut self, offset: Offset, timestamp: i64, message: String) {
        let text = problem(&message).into_string();
        self.found.push_back(FoundRecord {
            offset,
            timestamp,
            text,
        });
        self.problem = Some(message);
    }

    fn is_full(&self, quota: StepQuota) -> bool {
        self.found.len() >= quota.records || self.found_bytes > STEP_BYTES_MAX
    }
}

impl SearchedPartition {
    fn needs_step(&self) -> bool {
        self.found.is_empty() && !self.unread.is_empty()
    }
}

impl RecordSearch {
    pub(super) async fn run(
        self: Arc<Self>,
        unread: UnreadRanges,
        page: &PageStream,
    ) -> Result<SearchOutcome, PageError> {
        let count = unread.len().max(1);
        let records = (2 * PAGE_RECORDS / count).clamp(1, PAGE_RECORDS);
        let shown_bytes = (WAITING_BYTES_MAX / (count * records)).min(SHOWN_BYTES_MAX);
        let quota = StepQuota {
            records,
            shown_bytes,
        };
        let begin = |(number, unread)| SearchedPartition {
            number,
            unread,
            found: VecDeque::new(),
            window: records as i64,
            steps: 0,
        };
        let mut partitions: Vec<_> = unread.into_iter().map(begin).collect();
        let bytes_max = self.admission.services.broker.config.http.search_bytes_max;
        let (begun, mut read, mut shown) = (Instant::now(), ReadAmount::default(), 0);
        let mut next_progress = begun + PROGRESS_INTERVAL;
        loop {
            partitions.sort_by_key(|it| it.steps);
            let due = partitions
                .iter_mut()
                .filter(|it| it.needs_step())
                .take(STEPS_AT_ONCE);
            let steps: Vec<_> = due.map(|it| self.step(it, quota)).collect();
            try_join_all(steps)
                .await?
                .into_iter()
                .for_each(|it| read.add(it));
            let is_at_limit = read.bytes >= bytes_max || begun.elapsed() >= WORK_TIME_MAX;
            let waits_for_all = self.filter.is_empty() && !is_at_limit;
            let mut records = Vec::new();
            while shown < PAGE_RECORDS
                && !(waits_for_all && partitions.iter().any(SearchedPartition::needs_step))
            {
                let Some(record) = self.take_next(&mut partitions) else {
                    break;
                };
                records.push(record.text);
                shown += 1;
            }
            if !records.is_empty() {
                page.send_text(records.concat()).await?;
            }
            if shown == PAGE_RECORDS
                || is_at_limit
                || !partitions.iter().any(SearchedPartition::needs_step)
            {
                let unread = partitions
                    .into_iter()
                    .map(|it| self.not_shown(it))
                    .filter(|it| !it.1.is_empty());
                return Ok(SearchOutcome {
                    shown,
                    read,
                    unread: unread.collect(),
                    is_page_full: shown == PAGE_RECORDS,
                });
            }
            if Instant::now() >= next_progress {
                next_progress = Instant::now() + PROGRESS_INTERVAL;
                page.progress(&format!("Searching: {shown} found in {}", read.text()))
                    .await?;
            }
        }
    }

    /// Adds all that is found to a file, one partition after the other. Returns false if a limit ends the search.
    pub(super) async fn export(
        self: Arc<Self>,
        unread: UnreadRanges,
        file: &mut String,
        file_bytes_max: usize,
    ) -> Result<bool, PageError> {
        assert!(!self.is_backward, "a file begins with the oldest record");
        let quota = StepQuota {
            records: usize::MAX,
            shown_bytes: 0,
        };
        let (bytes_max, mut read) = (
            self.admission.services.broker.config.http.search_bytes_max,
            ReadAmount::default(),
        );
        for (number, mut range) in unread {
            while !range.is_empty() {
                if read.bytes >= bytes_max {
                    return Ok(false);
                }
                let sifted = self.read(number, range.clone(), quota).await?;
                if let Some(message) = sifted.problem {
                    return Err(PageError::new(StatusCode::INTERNAL_SERVER_ERROR, message));
                }
                if file.len() + sifted.found_bytes > file_bytes_max {
                    return Ok(false);
                }
                file.extend(sifted.found.into_iter().map(|it| it.text));
                read.add(sifted.read);
                range.start = sifted.next;
            }
        }
        Ok(true)
    }

    fn take_next(&self, partitions: &mut [SearchedPartition]) -> Option<FoundRecord> {
        let waiting = partitions.iter_mut().filter(|it| !it.found.is_empty());
        let order = |it: &&mut SearchedPartition| (it.found[0].timestamp, it.number);
        let next = if self.is_backward {
            waiting.max_by_key(order)
        } else {
            waiting.min_by_key(order)
        };
        next?.found.pop_front()
    }

    fn not_shown(&self, partition: SearchedPartition) -> (i32, Range<Offset>) {
        let Range { start, end } = partition.unread;
        let range = match partition.found.front() {
            Some(first) if self.is_backward => start..Offset(first.offset.0 + 1),
            Some(first) => first.offset..end,
            None => start..end,
        };
        (partition.number, range)
    }

    async fn step(
        self: &Arc<Self>,
        partition: &mut SearchedPartition,
        quota: StepQuota,
    ) -> Result<ReadAmount, PageError> {
        partition.steps += 1;
        let Range { start, end } = partition.unread;
        if !self.is_backward {
            let sifted = self.read(partition.number, start..end, quota).await?;
            (partition.unread.start, partition.found) = (sifted.next, sifted.found);
            return Ok(sifted.read);
        }
        let low = start.max(Offset(end.0.saturating_sub(partition.window)));
        let (mut next, mut found, mut read) = (low, VecDeque::new(), ReadAmount::default());
        while next < end {
            if read.bytes > read.backward_bytes_max() {
                // The window has grown over small records, or over a gap.
                partition.window = (partition.window / 8).max(1);
                return Ok(read);
            }
            let sifted = self.read(partition.number, next..end, quota).await?;
            sifted.found.into_iter().for_each(|it| found.push_front(it));
            found.truncate(quota.records);
            read.add(sifted.read);
            next = sifted.next;
        }
        partition.unread.end = match found.back() {
            Some(oldest) if found.len() == quota.records => oldest.offset,
            _ => low,
        };
        if found.len() < quota.records && read.bytes < read.backward_bytes_max() / 4 {
            partition.window = partition.window.saturating_mul(3);
        }
        partition.found = found;
        Ok(read)
    }

    /// One fetch at the start of the range. It always gets further.
    async fn read(
        self: &Arc<Self>,
        number: i32,
        range: Range<Offset>,
        quota: StepQuota,
    ) -> Result<SiftedRecords, PageError> {
        let (admin, partition) = (
            self.client.admin(),
            TopicPartition::new(Arc::clone(&self.topic), number),
        );
        let batches = match admin
            .read_batches_with_outcomes(&partition, range.start)
            .await
        {
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                let asked = [(partition, OffsetSpec::Earliest)].into();
                let listed = admin
                    .list_offsets(asked, IsolationLevel::ReadUncommitted)
                    .await;
                let start = listed.into_values().next().transpose()?.map(|it| it.offset);
                let next = start
                    .filter(|it| *it > range.start)
                    .map_or(range.end, |it| it.min(range.end));
                return Ok(SiftedRecords {
                    found: VecDeque::new(),
                    next,
                    read: ReadAmount::default(),
                    found_bytes: 0,
                    problem: None,
                });
            }
            read => read?,
        };
        let (search, services) = (Arc::clone(self), &self.admission.services);
        let sifted = services
            .broker
            .schemas
            .run(move || search.sift(number, &batches, range, quota))
            .await;
        let sifted = sifted.ok_or_else(|| {
            PageError::new(StatusCode::SERVICE_UNAVAILABLE, "The broker is stopping.")
        })?;
        services.streamed_pages.pace(sifted.read.bytes).await;
        Ok(sifted)
    }

    /// Forwards it ends at the last record of the quota; backwards it keeps the last ones.
    fn sift(
        &self,
        number: i32,
        batches: &[(Batch, TransactionOutcome)],
        range: Range<Offset>,
        quota: StepQuota,
    ) -> SiftedRecords {
        let mut sifted = SiftedRecords {
            found: VecDeque::new(),
            next: range.end,
            read: ReadAmount::default(),
            found_bytes: 0,
            problem: None,
        };
        let in_range = |(it, _): &&(Batch, TransactionOutcome)| {
            it.header.next_offset() > range.start && it.header.base_offset < range.end
        };
        for (batch, outcome) in batches.iter().filter(in_range) {
            sifted.next = batch.header.next_offset().min(range.end);
            if let Err(why) = self.sift_batch(number, (batch, *outcome), &range, quota, &mut sifted)
            {
                let offset = batch.header.base_offset.max(range.start);
                let message = format!(
                    "The batch at offset {offset} of partition {number} cannot be shown: {why}"
                );
                sifted.add_problem(offset, batch.header.max_timestamp, message);
            }
            if sifted.read.bytes > STEP_BYTES_MAX || !self.is_backward && sifted.is_full(quota) {
                break;
            }
        }
        sifted
    }

    fn sift_batch(
        &self,
        number: i32,
        (batch, outcome): (&Batch, TransactionOutcome),
        range: &Range<Offset>,
        quota: StepQuota,
        sifted: &mut SiftedRecords,
    ) -> Result<(), CompressionError> {
        let before = sifted.read.bytes;
        sifted.read.bytes += batch.size_bytes();
        let is_hidden = self.isolation == IsolationLevel::ReadCommitted
            && matches!(
                outcome,
                TransactionOutcome::Aborted | TransactionOutcome::Undecided
            );
        if is_hidden || batch.header.attributes.is_control() {
            return Ok(());
        }
        let (readers, mut decompressed_bytes) = (&self.client.config().readers, 0);
        let mut records = readers.records(batch, range.start)?;
        while let Some(read) = records.next() {
            sifted.read.skipped_bytes = sifted.read.skipped_bytes.max(records.skipped_bytes());
            let offset = match read {
                Ok(record) if record.offset < range.end => {
                    let parts = record.key.iter().chain(&record.value);
                    decompressed_bytes += parts.map(|it| it.len()).sum::<usize>();
                    self.sift_record((number, &record), outcome, quota, sifted);
                    record.offset
                }
                Err(CompressionError::Oversized(it)) if it.head.offset < range.end => {
                    decompressed_bytes += it.size_bytes;
                    let message = format!("A record of partition {number} cannot be shown: {it}");
                    sifted.add_problem(it.head.offset, it.head.timestamp, message);
                    it.head.offset
                }
                Ok(_) | Err(CompressionError::Oversized(_)) => break,
                Err(error) => return Err(error),
            };
            sifted.read.records += 1;
            sifted.read.bytes = sifted.read.bytes.max(before + decompressed_bytes);
            if self.is_backward && sifted.found.len() > quota.records {
                sifted.found.pop_front();
            }
            if before + decompressed_bytes > STEP_BYTES_MAX
                || !self.is_backward && sifted.is_full(quota)
            {
                sifted.next = offset.saturating_add(1);
                records.pause(sifted.next, []);
                break;
            }
        }
        Ok(())
    }

    fn sift_record(
        &self,
        (number, record): (i32, &Record),
        outcome: TransactionOutcome,
        quota: StepQuota,
        sifted: &mut SiftedRecords,
    ) {
        let decoded =
            DecodedRecord::new((&self.topic, number), record, self.formats, &self.admission);
        if self.until_ms.is_some_and(|it| record.timestamp > it) || !self.filter.matches(&decoded) {
            return;
        }
        let text = self.text_of(decoded, outcome, quota.shown_bytes);
        if !matches!(self.output, SearchOutput::Page { .. }) {
            // A file gets whole records, which can be much larger than their bytes.
            sifted.found_bytes += text.len();
        }
        sifted.found.push_back(FoundRecord {
            offset: record.offset,
            timestamp: record.timestamp,
            text,
        });
    }

    fn text_of<'a>(
        &'a self,
        decoded: DecodedRecord<'a>,
        outcome: TransactionOutcome,
        shown_bytes: usize,
    ) -> String {
        // Only a search that asks for them finds such records.
        let mark = match outcome {
            TransactionOutcome::Aborted => "aborted",
            TransactionOutcome::Undecided => "open",
            TransactionOutcome::NotTransactional | TransactionOutcome::Committed => "",
        };
        let mut line = Vec::new();
        match self.output {
            SearchOutput::Page { is_open } => {
                let shown = ShownRecord::new(&self.admission, decoded);
                return shown
                    .markup(outcome, (is_open, &self.columns), shown_bytes)
                    .into_string();
            }
            SearchOutput::Text(part) => {
                return decoded
                    .part(part)
                    .content
                    .text()
                    .unwrap_or_default()
                    .into_owned();
            }
            SearchOutput::Json => {
                write_decoded(&decoded, &mut line);
                if !mark.is_empty() {
                    line.splice(1..1, format!(r#""transaction":"{mark}","#).into_bytes());
                }
            }
            SearchOutput::Csv => {
                let cells = self
                    .columns
                    .cells(&decoded, STEP_BYTES_MAX)
                    .into_iter()
                    .map(Option::unwrap_or_default);
                let mark =
                    (self.isolation == IsolationLevel::ReadUncommitted).then(|| mark.to_owned());
                write_csv(
                    &decoded,
                    &format_timestamp_ms(decoded.record.timestamp),
                    &Vec::from_iter(cells.chain(mark)),
                    &mut line,
                );
            }
        }
        String::from_utf8(line).expect("both formats are made of text")
    }
}
