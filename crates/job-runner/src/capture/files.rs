//! Turns records into data files, one for each partition of the table, and uploads them in parts.
//!
//! Of a turn's memory, an eighth is for rows that are not encoded yet, and half is for parts that are not complete.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use ottla_iceberg::columns::Column;
use ottla_iceberg::data_file::DataFileWriter;
use ottla_iceberg::manifest::DataFile;
use ottla_iceberg::metadata::Partitioning;
use ottla_iceberg::rows::{MissingColumns, NamedSchemas, RowDecoder, valid_timestamp};
use ottla_protocol::Offset;
use ottla_protocol::records::Record;
use ottla_tiering::MultipartUpload;

use super::folder::DATA;
use super::table::Table;

/// S3 needs at least 5 MiB, and some stores need parts of equal size.
const PART_BYTES: usize = 5 << 20;
const OPEN_FILES_MAX: usize = 8;
/// A commit is due when the files have this size or number.
const COMMIT_BYTES: usize = 256 << 20;
const COMMIT_FILES: usize = 64;

/// The part of the work that blocks.
struct RowEncoder {
    decoder: RowDecoder,
    columns: Vec<Column>,
    partitioning: Partitioning,
    /// By the table's partition. The one that was used last is at the end.
    open: Vec<(Option<i32>, DataFileWriter)>,
    open_max: usize,
    buffer_bytes_max: usize,
    error_rows: u64,
}

enum EncodingStop {
    Done,
    /// A file has to be uploaded or closed first.
    Full {
        must_close: bool,
    },
    Missing(MissingColumns),
}

pub(super) struct DataFiles<'a> {
    table: &'a Table<'a>,
    begun_ms: i64,
    /// It is away while it works.
    encoder: Option<RowEncoder>,
    /// With their paths.
    uploads: BTreeMap<Option<i32>, (String, Box<dyn MultipartUpload>)>,
    pub(super) closed: Vec<DataFile>,
    /// The columns that the next record needs.
    pub(super) missing: Option<MissingColumns>,
    counted_bytes: usize,
}

impl RowEncoder {
    /// Takes records from the end of the vector.
    fn encode(
        &mut self,
        records: &mut Vec<(i32, Record)>,
        schemas: &NamedSchemas,
        next: &mut BTreeMap<i32, Offset>,
    ) -> Result<EncodingStop, String> {
        while let Some((partition, record)) = records.last() {
            let wanted = self.partitioning.of(valid_timestamp(record));
            match self.open.iter().rposition(|it| it.0 == wanted) {
                Some(index) => self.open[index..].rotate_left(1),
                None if self.open.len() == self.open_max => {
                    return Ok(EncodingStop::Full { must_close: true });
                }
                None => self
                    .open
                    .push((wanted, DataFileWriter::new(&self.columns)?)),
            }
            let file = &mut self.open.last_mut().expect("it was just put there").1;
            let take = |row: &ottla_iceberg::rows::Row<'_>| {
                file.push(row)
                    .map(|()| self.error_rows += u64::from(row.error.is_some()))
            };
            if let Err(missing) = self.decoder.decode((*partition, record), schemas, take) {
                return Ok(EncodingStop::Missing(missing));
            }
            next.insert(*partition, record.offset.saturating_add(1));
            records.pop();
            if self
                .open
                .iter()
                .map(|it| it.1.buffered_bytes())
                .sum::<usize>()
                >= self.buffer_bytes_max
            {
                self.open
                    .iter_mut()
                    .map(|it| &mut it.1)
                    .max_by_key(|it| it.buffered_bytes())
                    .map_or(Ok(()), DataFileWriter::flush)?;
                return Ok(EncodingStop::Full { must_close: false });
            }
        }
        Ok(EncodingStop::Done)
    }
}

impl<'a> DataFiles<'a> {
    pub(super) fn new(
        table: &'a Table<'a>,
        decoder: RowDecoder,
        (columns, partitioning): (Vec<Column>, Partitioning),
        begun_ms: i64,
    ) -> DataFiles<'a> {
        let bytes = table.runner.captures.turn_bytes;
        let open_max = (bytes / 2 / PART_BYTES).clamp(1, OPEN_FILES_MAX);
        let encoder = RowEncoder {
            decoder,
            columns,
            partitioning,
            open: Vec::new(),
            open_max,
            buffer_bytes_max: bytes / 8,
            error_rows: 0,
        };
        DataFiles {
            table,
            begun_ms,
            encoder: Some(encoder),
            uploads: BTreeMap::new(),
            closed: Vec::new(),
            missing: None,
            counted_bytes: 0,
        }
    }

    fn encoder(&mut self) -> &mut RowEncoder {
        self.encoder
            .as_mut()
            .expect("the files are not used after an error")
    }

    /// Whether the files should be committed before they get further records.
    pub(super) fn must_commit(&self) -> bool {
        let open = self
            .encoder
            .iter()
            .flat_map(|it| &it.open)
            .map(|it| it.1.file_bytes());
        let bytes: usize = self
            .closed
            .iter()
            .map(|it| it.file_size_in_bytes as usize)
            .chain(open)
            .sum();
        self.missing.is_some() || bytes >= COMMIT_BYTES || self.closed.len() >= COMMIT_FILES
    }

    /// Adds the first records, and returns the next offset in each of their partitions. It adds all of them unless the files
    /// [must be committed](Self::must_commit).
    pub(super) async fn add(
        &mut self,
        mut records: Vec<(i32, Record)>,
        mut schemas: NamedSchemas,
    ) -> Result<BTreeMap<i32, Offset>, String> {
        let mut next = BTreeMap::new();
        records.reverse();
        while !records.is_empty() && !self.must_commit() {
            let mut encoder = self
                .encoder
                .take()
                .expect("the files are not used after an error");
            let working = self.table.runner.captures.threads.run(move || {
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
            self.count(encoder.open.iter().map(|it| it.1.memory_bytes()).sum());
            self.encoder = Some(encoder);
            match stop {
                EncodingStop::Full { must_close: true } => self.close_oldest().await?,
                EncodingStop::Full { must_close: false } => {
                    for index in 0..self.encoder().open.len() {
                        while let (partition, file) = &mut self.encoder().open[index]
                            && let (partition, Some(part)) = (*partition, file.take(PART_BYTES))
                        {
                            self.upload_part(partition, part).await?;
                        }
                    }
                }
                EncodingStop::Missing(missing) => self.missing = Some(missing),
                EncodingStop::Done => {}
            }
        }
        Ok(next)
    }

    /// Returns the number of rows with errors.
    pub(super) async fn close_all(&mut self) -> Result<u64, String> {
        while !self.encoder().open.is_empty() {
            self.close_oldest().await?;
        }
        Ok(self.encoder().error_rows)
    }

    /// Removes what was uploaded, as far as the store allows.
    pub(super) async fn abandon(&mut self) {
        for (path, mut upload) in std::mem::take(&mut self.uploads).into_values() {
            let _ = self
                .table
                .folder
                .store
                .call("aborted", &path, upload.abort())
                .await;
        }
        self.table.delete_files(&self.closed).await;
    }

    async fn close_oldest(&mut self) -> Result<(), String> {
        let ((partition, file), folder) = (self.encoder().open.remove(0), &self.table.folder);
        let path = self.uploads.get(&partition).map_or_else(
            || self.table.new_path(DATA, "parquet", self.begun_ms),
            |it| it.0.clone(),
        );
        let location = folder.location_of(&path);
        let (mut rest, described) = self
            .table
            .runner
            .captures
            .threads
            .run(move || file.finish(location, partition))
            .await?;
        if self.uploads.contains_key(&partition) {
            while !rest.is_empty() {
                self.upload_part(partition, rest.split_to(rest.len().min(PART_BYTES)))
                    .await?;
            }
            let upload = &mut self
                .uploads
                .get_mut(&partition)
                .expect("it was just used")
                .1;
            folder
                .store
                .call("written", &path, upload.complete())
                .await
                .map_err(|it| it.to_string())?;
            self.uploads.remove(&partition);
        } else if described.record_count > 0 {
            folder.put(&path, rest).await?;
        }
        self.closed
            .extend(Some(described).filter(|it| it.record_count > 0));
        Ok(())
    }

    async fn upload_part(&mut self, partition: Option<i32>, part: Bytes) -> Result<(), String> {
        let folder = &self.table.folder;
        if !self.uploads.contains_key(&partition) {
            let path = self.table.new_path(DATA, "parquet", self.begun_ms);
            let upload = folder
                .store
                .begin_upload(&folder.key(&path))
                .await
                .map_err(|it| it.to_string())?;
            self.uploads.insert(partition, (path, upload));
        }
        let (path, upload) = self.uploads.get_mut(&partition).expect("it was just added");
        folder
            .store
            .call("written", path, upload.put_part(vec![part]))
            .await
            .map_err(|it| it.to_string())
    }

    fn count(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.counted_bytes, bytes);
        self.table
            .runner
            .captures
            .buffer_bytes
            .fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
    }
}

impl Drop for DataFiles<'_> {
    fn drop(&mut self) {
        self.count(0);
    }
}
