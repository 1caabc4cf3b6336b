//! Writes rows as one Parquet file, in memory. The caller takes the bytes away as they accumulate.
//!
//! The footer has a CRC-32C of all other bytes of the file, so that a merge never takes a damaged file for a good one.

use std::ops::Range;

use bytes::Bytes;
use ottla_schema::DataType;
use parquet::basic::{Compression, ZstdLevel};
use parquet::column::writer::{ColumnWriter, ColumnWriterImpl};
use parquet::data_type::{ByteArray, FixedLenByteArray};
use parquet::errors::ParquetError;
use parquet::file::metadata::{KeyValue, ParquetMetaData};
use parquet::file::properties::{EnabledStatistics, WriterProperties, WriterPropertiesPtr};
use parquet::file::writer::SerializedFileWriter;

use crate::columns::Column;
use crate::error::TableError;
use crate::levels::{ColumnTree, LeafValues, decimal_bytes};
use crate::manifest::DataFile;
use crate::rows::{Row, RowTooLarge};
use crate::statistics::{BOUND_BYTES_MAX, ColumnSummary, byte_bounds};

/// A short list of null structs can stand for many nulls.
const ROW_CELLS_MAX: usize = 2_000_000;
/// Iceberg's own writers also keep statistics for this many columns.
const MEASURED_COLUMNS_MAX: usize = 100;
/// The library receives about this many values at a time.
const CHUNK_VALUES: usize = 4096;
/// A column with more distinct data than this is written without a dictionary.
const DICTIONARY_BYTES_MAX: usize = 128 << 10;
/// About what an open file takes for each column, and again for each column in each row group.
const COLUMN_BYTES: usize = 512;
/// The value of the key `ottla.checksum` in the footer is this text, followed by the checksum in hexadecimal.
const CHECKSUM_MARK: &str = "ottla-crc32c:";
const CHECKSUM_DIGITS: usize = 8;

pub struct DataFileWriter {
    pub(crate) tree: ColumnTree,
    properties: WriterPropertiesPtr,
    /// It is created for the first row group.
    writer: Option<SerializedFileWriter<Vec<u8>>>,
    summaries: Vec<ColumnSummary>,
    pub(crate) rows: i64,
    /// Of the bytes that were taken.
    checksum: u32,
}

impl DataFileWriter {
    /// # Errors
    /// Another program has added a required column.
    pub fn new(columns: &[Column]) -> Result<DataFileWriter, TableError> {
        let checksum = format!("{CHECKSUM_MARK}{:0CHECKSUM_DIGITS$}", 0);
        let properties = WriterProperties::builder()
            .set_compression(Compression::ZSTD(ZstdLevel::default()))
            .set_statistics_enabled(EnabledStatistics::Chunk)
            .set_statistics_truncate_length(Some(BOUND_BYTES_MAX))
            .set_key_value_metadata(Some(vec![KeyValue::new(
                "ottla.checksum".to_owned(),
                checksum,
            )]))
            .set_dictionary_page_size_limit(DICTIONARY_BYTES_MAX);
        Ok(DataFileWriter::of(
            ColumnTree::new(columns)?,
            properties.build().into(),
        ))
    }

    /// Begins another file with the same columns. This one must have no rows.
    pub fn another(&self) -> DataFileWriter {
        assert_eq!(self.rows, 0);
        DataFileWriter::of(self.tree.clone(), self.properties.clone())
    }

    fn of(tree: ColumnTree, properties: WriterPropertiesPtr) -> DataFileWriter {
        DataFileWriter {
            summaries: vec![ColumnSummary::default(); tree.leaves.len().min(MEASURED_COLUMNS_MAX)],
            tree,
            properties,
            writer: None,
            rows: 0,
            checksum: 0,
        }
    }

    /// # Errors
    /// Nothing of the row was added. A row without a value is always added.
    pub fn push(&mut self, row: &Row<'_>) -> Result<(), RowTooLarge> {
        if row.has_value && self.tree.cells(&row.value, row.binding) > ROW_CELLS_MAX {
            return Err(RowTooLarge(ROW_CELLS_MAX));
        }
        self.tree.push(&row.value, row.binding);
        self.rows += 1;
        Ok(())
    }

    /// The size of the rows that are not encoded yet.
    pub fn buffered_bytes(&self) -> usize {
        self.tree.buffered_bytes
    }

    /// The memory that the file takes without any rows. Its description takes no more.
    pub fn fixed_bytes(&self) -> usize {
        self.tree.leaves.len() * COLUMN_BYTES
    }

    /// The memory for the encoded bytes that were not taken, and for the footer.
    pub fn encoded_bytes(&self) -> usize {
        let bytes = |it: &SerializedFileWriter<Vec<u8>>| {
            it.inner().capacity() + (1 + it.flushed_row_groups().len()) * self.fixed_bytes()
        };
        self.writer.as_ref().map_or(0, bytes)
    }

    /// The size of the file so far, including the bytes that were taken.
    pub fn file_bytes(&self) -> usize {
        self.writer
            .as_ref()
            .map_or(0, SerializedFileWriter::bytes_written)
    }

    /// Encodes the buffered rows as a row group.
    ///
    /// # Errors
    /// The library fails.
    pub fn flush(&mut self) -> Result<(), TableError> {
        let writer = match &mut self.writer {
            Some(writer) => writer,
            none => none.insert(SerializedFileWriter::new(
                Vec::new(),
                self.tree.schema.clone(),
                self.properties.clone(),
            )?),
        };
        if std::mem::take(&mut self.tree.buffered_bytes) == 0 {
            return Ok(());
        }
        let mut group = writer.next_row_group()?;
        for (index, leaf) in self.tree.leaves.iter_mut().enumerate() {
            let mut column = group
                .next_column()?
                .expect("the schema has a column for each leaf");
            if let Some(summary) = self.summaries.get_mut(index) {
                summary.add(leaf);
            }
            write_column(
                column.untyped(),
                std::mem::take(&mut leaf.values),
                &leaf.data_type,
            )?;
            column.close()?;
        }
        group.close()?;
        Ok(())
    }

    /// Returns the next bytes of the file, if there are this many.
    pub fn take(&mut self, count: usize) -> Option<Bytes> {
        let encoded = self.writer.as_mut()?.inner_mut();
        let rest = (encoded.len() >= count).then(|| encoded.split_off(count))?;
        self.checksum = crc32c::crc32c_append(self.checksum, encoded);
        Some(std::mem::replace(encoded, rest).into())
    }

    /// Returns the rest of the file, and its description.
    ///
    /// # Errors
    /// The library fails.
    pub fn finish(
        mut self,
        path: String,
        partition: Option<i32>,
    ) -> Result<(Bytes, DataFile), TableError> {
        self.flush()?;
        let mut writer = self.writer.take().expect("a flush creates it");
        let footer = writer.finish()?;
        let mut file = DataFile::new(path, partition, self.rows, writer.bytes_written() as i64);
        self.describe_columns(&footer, &mut file);
        let mut rest = std::mem::take(writer.inner_mut());
        let (place, digits) = checksum_of(self.checksum, &rest).expect("the footer has the mark");
        rest[place].copy_from_slice(digits.as_bytes());
        Ok((rest.into(), file))
    }

    fn describe_columns(&self, footer: &ParquetMetaData, file: &mut DataFile) {
        for (index, (leaf, summary)) in self.tree.leaves.iter().zip(&self.summaries).enumerate() {
            let chunks = footer.row_groups().iter().map(|it| it.column(index));
            file.column_sizes
                .push((leaf.id, chunks.clone().map(|it| it.compressed_size()).sum()));
            if leaf.is_repeated {
                continue;
            }
            let bounds = match leaf.data_type {
                DataType::String | DataType::Binary => byte_bounds(chunks),
                _ => summary.bounds(&leaf.data_type),
            };
            let is_real = matches!(leaf.data_type, DataType::Float | DataType::Double);
            file.add_column(
                leaf.id,
                (summary.nulls as i64, is_real.then_some(summary.nans as i64)),
                bounds,
            );
        }
    }
}

/// Returns the place of the checksum in the last bytes of a file, and the digits that belong there. `earlier` is the checksum
/// of the bytes before those. Files of release 0.2.0 have no such place.
pub(crate) fn checksum_of(earlier: u32, rest: &[u8]) -> Option<(Range<usize>, String)> {
    let mut windows = rest.windows(CHECKSUM_MARK.len() + CHECKSUM_DIGITS);
    let start =
        windows.rposition(|it| it.starts_with(CHECKSUM_MARK.as_bytes()))? + CHECKSUM_MARK.len();
    let place = start..start + CHECKSUM_DIGITS;
    let parts = [&rest[..place.start], &rest[place.end..]];
    let checksum = parts.into_iter().fold(earlier, crc32c::crc32c_append);
    Some((place, format!("{checksum:0CHECKSUM_DIGITS$x}")))
}

fn write_column(
    writer: &mut ColumnWriter<'_>,
    mut values: LeafValues,
    data_type: &DataType,
) -> Result<(), ParquetError> {
    let bytes = Bytes::from(std::mem::take(&mut values.bytes));
    let whole = |index: usize| {
        values
            .decimals
            .get(index)
            .map_or_else(|| values.integers[index], |it| *it as i64)
    };
    match writer {
        ColumnWriter::BoolColumnWriter(it) => write_values(it, &values, |index| whole(index) != 0),
        ColumnWriter::Int32ColumnWriter(it) => {
            write_values(it, &values, |index| whole(index) as i32)
        }
        ColumnWriter::Int64ColumnWriter(it) => write_values(it, &values, whole),
        ColumnWriter::FloatColumnWriter(it) => {
            write_values(it, &values, |index| values.reals[index] as f32)
        }
        ColumnWriter::DoubleColumnWriter(it) => {
            write_values(it, &values, |index| values.reals[index])
        }
        ColumnWriter::ByteArrayColumnWriter(it) => write_values(it, &values, |index| {
            let start = index.checked_sub(1).map_or(0, whole);
            ByteArray::from(bytes.slice(start as usize..whole(index) as usize))
        }),
        ColumnWriter::FixedLenByteArrayColumnWriter(it) => {
            let size = if let DataType::Decimal { precision, .. } = data_type {
                decimal_bytes(*precision)
            } else {
                16
            };
            write_values(it, &values, |index| {
                FixedLenByteArray::from(values.decimals[index].to_be_bytes()[16 - size..].to_vec())
            })
        }
        ColumnWriter::Int96ColumnWriter(_) => unreachable!("no column has this type"),
    }
}

/// Each chunk ends with a row, as the library requires.
fn write_values<T: parquet::data_type::DataType>(
    writer: &mut ColumnWriterImpl<'_, T>,
    values: &LeafValues,
    value_at: impl Fn(usize) -> T::T,
) -> Result<(), ParquetError> {
    let (present, count) = (
        writer.get_descriptor().max_def_level(),
        values.definitions.len(),
    );
    let (mut levels, mut indexes, mut chunk): (Range<usize>, Range<usize>, _) =
        (0..0, 0..0, Vec::new());
    while levels.end < count {
        let mut ends = (levels.end + CHUNK_VALUES).min(count)..count;
        levels = levels.end
            ..ends
                .find(|it| values.repetitions.get(*it).is_none_or(|level| *level == 0))
                .unwrap_or(count);
        let definitions = &values.definitions[levels.clone()];
        indexes =
            indexes.end..indexes.end + definitions.iter().filter(|it| **it == present).count();
        chunk.clear();
        chunk.extend(indexes.clone().map(&value_at));
        writer.write_batch(
            &chunk,
            Some(definitions),
            values.repetitions.get(levels.clone()),
        )?;
    }
    Ok(())
}
