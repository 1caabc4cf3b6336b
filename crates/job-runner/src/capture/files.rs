//! Turns records into data files, one for each partition of the table, in whatever order their timestamps are.
//!
//! A quarter of a turn's memory is for what each file needs anyway, which limits their number. Half of it is for their rows.
//! When that is full, the most rows of one file are encoded. If that gains little, the largest file is closed.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use ottla_iceberg::data_file::DataFileWriter;
use ottla_iceberg::manifest::DataFile;
use ottla_iceberg::metadata::Partitioning;
use ottla_iceberg::position::CapturedOffsets;
use ottla_iceberg::rows::{MissingColumns, NamedSchemas, Row, RowDecoder, valid_timestamp};
use ottla_protocol::Offset;
use ottla_protocol::records::Record;

use super::error::CaptureError;
use super::shared::CountedBytes;
use super::table::Table;
use super::upload::Upload;

/// A commit is due when the files have this size.
const COMMIT_BYTES: usize = 256 << 20;
/// Of the rows of a row group, before they are encoded.
const ROW_GROUP_BYTES_MAX: usize = 16 << 20;

type Partition = Option<i32>;

pub(super) struct CapturedRecord {
    pub(super) partition: i32,
    pub(super) record: Record,
    /// Why its value was not read.
    pub(super) unread: Option<String>,
}

/// The part of the work that blocks.
struct RowEncoder {
    decoder: RowDecoder,
    partitioning: Partitioning,
    /// It never gets a row.
    template: DataFileWriter,
    open: BTreeMap<Partition, DataFileWriter>,
    files_left: usize,
    turn_bytes: usize,
    /// The sums over the open files.
    buffered_bytes: usize,
    encoded_bytes: usize,
    error_rows: u64,
}

enum EncodingStop {
    Done,
    /// The file has a new row group, so it may have a part to upload.
    Encoded(Partition),
    MustClose(Partition),
    TooManyFiles,
    Missing(MissingColumns),
}

pub(super) struct DataFiles<'a> {
    table: &'a Table<'a>,
    begun_ms: i64,
    /// It is away while it works.
    encoder: Option<RowEncoder>,
    uploads: BTreeMap<Partition, Upload>,
    pub(super) closed: Vec<DataFile>,
    /// The columns that the next record needs.
    pub(super) missing: Option<MissingColumns>,
    is_full: bool,
    counted: CountedBytes<'a>,
}

pub(super) fn row_group_bytes(turn_bytes: usize) -> usize {
    (turn_bytes / 8).min(ROW_GROUP_BYTES_MAX)
}

impl RowEncoder {
    /// Takes records from the end of the vector.
    fn encode(
        &mut self,
        records: &mut Vec<CapturedRecord>,
        schemas: &NamedSchemas,
        next: &mut BTreeMap<i32, Offset>,
    ) -> Result<EncodingStop, CaptureError> {
        while let Some(CapturedRecord {
            partition,
            record,
            unread,
        }) = records.last()
        {
            // The vectors of the buffered rows can have twice their length.
            if 2 * self.buffered_bytes + self.encoded_bytes >= self.turn_bytes / 2 {
                return self.make_room();
            }
            let wanted = self.partitioning.of(valid_timestamp(record));
            let file = match self.open.entry(wanted) {
                Entry::Occupied(open) => open.into_mut(),
                Entry::Vacant(_) if self.files_left == 0 => return Ok(EncodingStop::TooManyFiles),
                Entry::Vacant(missing) => {
                    self.files_left -= 1;
                    missing.insert(self.template.another())
                }
            };
            let before = file.buffered_bytes();
            let take = |row: &Row<'_>| {
                file.push(row)
                    .map(|()| self.error_rows += u64::from(row.error.is_some()))
            };
            if let Some(reason) = unread {
                self.decoder.fail((*partition, record, None), reason, take);
            } else if let Err(missing) = self.decoder.decode((*partition, record), schemas, take) {
                return Ok(EncodingStop::Missing(missing));
            }
            next.insert(*partition, record.offset.saturating_add(1));
            records.pop();
            self.buffered_bytes += file.buffered_bytes() - before;
            if file.buffered_bytes() >= row_group_bytes(self.turn_bytes) {
                file.flush()?;
                return Ok(EncodingStop::Encoded(wanted));
            }
        }
        Ok(EncodingStop::Done)
    }

    fn make_room(&mut self) -> Result<EncodingStop, CaptureError> {
        let files = self.open.iter_mut();
        if self.buffered_bytes < self.turn_bytes / 16 {
            let largest = files
                .max_by_key(|it| it.1.encoded_bytes())
                .expect("a file has the bytes");
            return Ok(EncodingStop::MustClose(*largest.0));
        }
        let (partition, file) = files
            .max_by_key(|it| it.1.buffered_bytes())
            .expect("a file has the bytes");
        file.flush()?;
        Ok(EncodingStop::Encoded(*partition))
    }

    /// Returns the size of the open files, including the parts that were uploaded.
    fn measure(&mut self) -> usize {
        let sum = |size: fn(&DataFileWriter) -> usize| self.open.values().map(size).sum();
        (self.buffered_bytes, self.encoded_bytes) = (
            sum(DataFileWriter::buffered_bytes),
            sum(DataFileWriter::encoded_bytes),
        );
        sum(DataFileWriter::file_bytes)
    }
}

impl<'a> DataFiles<'a> {
    /// `template` is a file without rows.
    pub(super) fn new(
        table: &'a Table<'a>,
        decoder: RowDecoder,
        (template, partitioning): (DataFileWriter, Partitioning),
        begun_ms: i64,
    ) -> DataFiles<'a> {
        let turn_bytes = table.runner.captures.turn_bytes;
        let encoder = RowEncoder {
            decoder,
            partitioning,
            files_left: (turn_bytes / 4 / template.fixed_bytes()).max(1),
            template,
            open: BTreeMap::new(),
            turn_bytes,
            buffered_bytes: 0,
            encoded_bytes: 0,
            error_rows: 0,
        };
        DataFiles {
            table,
            begun_ms,
            encoder: Some(encoder),
            uploads: BTreeMap::new(),
            closed: Vec::new(),
            missing: None,
            is_full: false,
            counted: CountedBytes::new(&table.runner.captures),
        }
    }

    /// Whether the files should be committed before they get further records.
    pub(super) fn must_commit(&self) -> bool {
        self.missing.is_some() || self.is_full
    }

    /// Adds the first records, and returns the next offset in each of their partitions. It adds all of them unless the files
    /// [must be committed](Self::must_commit).
    pub(super) async fn add(
        &mut self,
        mut records: Vec<CapturedRecord>,
        mut schemas: NamedSchemas,
    ) -> Result<BTreeMap<i32, Offset>, CaptureError> {
        let (mut next, table) = (BTreeMap::new(), self.table);
        let mut encoder = self
            .encoder
            .take()
            .expect("the files are not used after an error");
        records.reverse();
        while !records.is_empty() && !self.must_commit() {
            let working = table.runner.captures.threads.run(move || {
                Ok((
                    encoder.encode(&mut records, &schemas, &mut next)?,
                    encoder,
                    records,
                    schemas,
                    next,
                ))
            });
            let stop;
            (stop, encoder, records, schemas, next) = working.await?;
            match stop {
                EncodingStop::Encoded(partition) => {
                    let file = encoder.open.get_mut(&partition).expect("it is open");
                    self.upload_of(partition).add_parts(table, file).await?;
                }
                EncodingStop::MustClose(partition) => {
                    let file = encoder.open.remove(&partition).expect("it is open");
                    self.close(partition, file).await?;
                }
                EncodingStop::TooManyFiles => self.is_full = true,
                EncodingStop::Missing(missing) => self.missing = Some(missing),
                EncodingStop::Done => {}
            }
            let closed_bytes: i64 = self.closed.iter().map(|it| it.file_size_in_bytes).sum();
            self.is_full |= encoder.measure() + closed_bytes as usize >= COMMIT_BYTES;
            let fixed_bytes =
                (encoder.open.len() + self.closed.len()) * encoder.template.fixed_bytes();
            self.counted
                .set(encoder.buffered_bytes + encoder.encoded_bytes + fixed_bytes);
        }
        self.encoder = Some(encoder);
        Ok(next)
    }

    /// It notes in `captured` what the rows have shown.
    pub(super) async fn close_all(
        &mut self,
        captured: &mut CapturedOffsets,
    ) -> Result<(), CaptureError> {
        let encoder = self
            .encoder
            .take()
            .expect("the files are not used after an error");
        (captured.error_rows, captured.newest_columns) =
            (encoder.error_rows, encoder.decoder.newest);
        for (partition, file) in encoder.open {
            self.close(partition, file).await?;
        }
        Ok(())
    }

    /// Removes what was uploaded, as far as the store allows.
    pub(super) async fn abandon(&mut self) {
        for upload in std::mem::take(&mut self.uploads).into_values() {
            upload.abandon(self.table).await;
        }
        self.table.delete_files(&self.closed).await;
    }

    fn upload_of(&mut self, partition: Partition) -> &mut Upload {
        self.uploads
            .entry(partition)
            .or_insert_with(|| Upload::new(self.table, self.begun_ms))
    }

    async fn close(
        &mut self,
        partition: Partition,
        file: DataFileWriter,
    ) -> Result<(), CaptureError> {
        let table = self.table;
        let stored = self
            .upload_of(partition)
            .finish(table, file, partition)
            .await?;
        self.uploads.remove(&partition);
        self.closed.extend(stored);
        Ok(())
    }
}
