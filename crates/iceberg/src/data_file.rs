//! Writes rows as one Parquet file, in memory. The caller takes the bytes away as they accumulate.

use std::ops::Range;

use bytes::Bytes;
use ottla_schema::DataType;
use parquet::basic::{Compression, ZstdLevel};
use parquet::column::writer::{ColumnWriter, ColumnWriterImpl};
use parquet::data_type::{ByteArray, FixedLenByteArray};
use parquet::errors::ParquetError;
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::SerializedFileWriter;

use crate::columns::Column;
use crate::levels::{ColumnTree, Leaf, LeafValues, decimal_bytes};
use crate::manifest::DataFile;
use crate::rows::Row;

/// A short list of null structs can stand for many nulls.
const ROW_CELLS_MAX: usize = 2_000_000;
/// Iceberg's own writers also keep statistics for this many columns.
const MEASURED_COLUMNS_MAX: usize = 100;
/// The library receives about this many values at a time.
const CHUNK_VALUES: usize = 4096;
/// A column with more distinct data than this is written without a dictionary.
const DICTIONARY_BYTES_MAX: usize = 128 << 10;

pub struct DataFileWriter {
    tree: ColumnTree,
    writer: SerializedFileWriter<Vec<u8>>,
    summaries: Vec<ColumnSummary>,
    rows: i64,
}

/// What a manifest says about a column of a file.
#[derive(Clone, Copy, Default)]
struct ColumnSummary {
    nulls: usize,
    nans: usize,
    whole: Option<(i128, i128)>,
    real: Option<(f64, f64)>,
}

impl DataFileWriter {
    /// # Errors
    /// Another program has added a column that a capture cannot write.
    pub fn new(columns: &[Column]) -> Result<DataFileWriter, String> {
        let tree = ColumnTree::new(columns)?;
        let properties = WriterProperties::builder()
            .set_compression(Compression::ZSTD(ZstdLevel::default()))
            .set_statistics_enabled(EnabledStatistics::Chunk)
            .set_dictionary_page_size_limit(DICTIONARY_BYTES_MAX);
        let writer =
            SerializedFileWriter::new(Vec::new(), tree.schema.clone(), properties.build().into())
                .map_err(|it| it.to_string())?;
        Ok(DataFileWriter {
            summaries: vec![ColumnSummary::default(); tree.leaves.len().min(MEASURED_COLUMNS_MAX)],
            tree,
            writer,
            rows: 0,
        })
    }

    /// # Errors
    /// The row is too large, and nothing of it was added. A row with an error is always added.
    pub fn push(&mut self, row: &Row<'_>) -> Result<(), String> {
        if row.error.is_none() && self.tree.cells(&row.value, row.binding) > ROW_CELLS_MAX {
            return Err(format!(
                "the row would have more than {ROW_CELLS_MAX} values"
            ));
        }
        self.tree.push(&row.value, row.binding);
        self.rows += 1;
        Ok(())
    }

    /// The size of the rows that are not encoded yet.
    pub fn buffered_bytes(&self) -> usize {
        self.tree.buffered_bytes
    }

    /// The size of the buffered rows, and of the bytes that were not taken.
    pub fn memory_bytes(&self) -> usize {
        self.tree.buffered_bytes + self.writer.inner().len()
    }

    /// The size of the file so far, including the bytes that were taken.
    pub fn file_bytes(&self) -> usize {
        self.writer.bytes_written()
    }

    /// Encodes the buffered rows as a row group.
    ///
    /// # Errors
    /// The library fails.
    pub fn flush(&mut self) -> Result<(), String> {
        if std::mem::take(&mut self.tree.buffered_bytes) == 0 {
            return Ok(());
        }
        let mut write = || {
            let mut group = self.writer.next_row_group()?;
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
            group.close()
        };
        write().map(drop).map_err(|it: ParquetError| it.to_string())
    }

    /// Returns the next bytes of the file, if there are this many.
    pub fn take(&mut self, count: usize) -> Option<Bytes> {
        let encoded = self.writer.inner_mut();
        let rest = (encoded.len() >= count).then(|| encoded.split_off(count))?;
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
    ) -> Result<(Bytes, DataFile), String> {
        self.flush()?;
        self.writer.finish().map_err(|it| it.to_string())?;
        let mut file = DataFile::new(path, partition, self.rows, self.file_bytes() as i64);
        for (leaf, summary) in self
            .tree
            .leaves
            .iter()
            .zip(&self.summaries)
            .filter(|it| !it.0.is_repeated)
        {
            let nans = matches!(leaf.data_type, DataType::Float | DataType::Double)
                .then_some(summary.nans as i64);
            file.add_column(
                leaf.id,
                (summary.nulls as i64, nans),
                summary.bounds(&leaf.data_type),
            );
        }
        Ok((std::mem::take(self.writer.inner_mut()).into(), file))
    }
}

impl ColumnSummary {
    fn add(&mut self, leaf: &Leaf) {
        let LeafValues {
            definitions,
            integers,
            reals,
            decimals,
            ..
        } = &leaf.values;
        self.nulls += definitions.len() - integers.len() - reals.len() - decimals.len();
        self.nans += reals.iter().filter(|it| it.is_nan()).count();
        let wholes = integers
            .iter()
            .map(|it| i128::from(*it))
            .chain(decimals.iter().copied());
        self.whole = wholes
            .map(|it| (it, it))
            .chain(self.whole)
            .reduce(|all, it| (all.0.min(it.0), all.1.max(it.1)));
        let reals = reals
            .iter()
            .filter(|it| !it.is_nan())
            .map(|it| (*it, *it))
            .chain(self.real);
        self.real = reals.reduce(|all, it| {
            (
                std::cmp::min_by(all.0, it.0, f64::total_cmp),
                std::cmp::max_by(all.1, it.1, f64::total_cmp),
            )
        });
    }

    /// The lowest and the highest value, as appendix D of Iceberg's specification encodes them.
    fn bounds(&self, data_type: &DataType) -> Option<[Vec<u8>; 2]> {
        let (whole, real) = (
            self.whole.map(<[i128; 2]>::from),
            self.real.map(<[f64; 2]>::from),
        );
        Some(match data_type {
            DataType::Int | DataType::Date => whole?.map(|it| (it as i32).to_le_bytes().into()),
            DataType::Long | DataType::Time | DataType::Timestamp { .. } => {
                whole?.map(|it| (it as i64).to_le_bytes().into())
            }
            DataType::Float => real?.map(|it| (it as f32).to_le_bytes().into()),
            DataType::Double => real?.map(|it| it.to_le_bytes().into()),
            DataType::Decimal { .. } => whole?.map(|it| {
                let sign_bits = if it < 0 {
                    it.leading_ones()
                } else {
                    it.leading_zeros()
                };
                it.to_be_bytes()[(sign_bits as usize - 1) / 8..].into()
            }),
            _ => return None,
        })
    }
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
