//! Reads a data file of a capture again, to add its rows to another one.
//!
//! The values are copied column by column, and columns are matched by their IDs. The table may have got further or wider
//! columns since the file was written.

use std::collections::BTreeMap;

use bytes::Bytes;
use ottla_schema::DataType;
use parquet::column::reader::{ColumnReader, ColumnReaderImpl};
use parquet::file::reader::{FileReader, SerializedFileReader};

use crate::data_file::{DataFileWriter, checksum_of};
use crate::error::FileError;
use crate::levels::{CELL_BYTES, Leaf, LeafValues, TreeNode};

pub struct StoredFile {
    reader: SerializedFileReader<Bytes>,
}

/// Returns `None` if the file has no checksum.
pub fn is_intact(file: &[u8]) -> Option<bool> {
    checksum_of(0, file).map(|(place, digits)| file[place] == *digits.as_bytes())
}

impl StoredFile {
    /// `rows` is the number that the table has for the file.
    ///
    /// # Errors
    /// The file is damaged.
    pub fn open(file: Bytes, rows: i64) -> Result<StoredFile, FileError> {
        if is_intact(&file) == Some(false) {
            return Err(FileError::Checksum);
        }
        let reader = SerializedFileReader::new(file)?;
        let counts = reader
            .metadata()
            .row_groups()
            .iter()
            .map(|it| it.num_rows());
        if counts.clone().any(|it| it < 0) || counts.fold(0, i64::saturating_add) != rows {
            return Err(FileError::Count);
        }
        Ok(StoredFile { reader })
    }

    pub fn row_groups(&self) -> usize {
        self.reader.num_row_groups()
    }

    /// # Errors
    /// The file is damaged. The writer must not be used then.
    pub fn copy_row_group(&self, number: usize, to: &mut DataFileWriter) -> Result<(), FileError> {
        let (group, tree) = (self.reader.get_row_group(number)?, &mut to.tree);
        let rows = group.metadata().num_rows() as usize;
        let places = BTreeMap::from_iter(tree.leaves.iter().enumerate().map(|it| (it.1.id, it.0)));
        // For each leaf that the file has, where its new levels begin.
        let mut starts = vec![None; tree.leaves.len()];
        let size = |leaves: &[Leaf]| -> usize {
            leaves
                .iter()
                .map(|it| it.values.definitions.len() * CELL_BYTES + it.values.bytes.len())
                .sum()
        };
        let before = size(&tree.leaves);
        for (index, column) in group.metadata().columns().iter().enumerate() {
            let info = column.column_descr().self_type().get_basic_info();
            let place = info.has_id().then(|| places.get(&info.id())).flatten();
            let place = *place
                .filter(|it| starts[**it].is_none())
                .ok_or(FileError::Column)?;
            starts[place] = Some(tree.leaves[place].values.definitions.len());
            read_column(
                group.get_column_reader(index)?,
                rows,
                &mut tree.leaves[place],
            )?;
        }
        if starts.iter().all(Option::is_none) {
            return Err(FileError::Column);
        }
        add_missing_columns(&tree.root, &starts, &mut tree.leaves);
        tree.buffered_bytes += size(&tree.leaves) - before;
        to.rows += rows as i64;
        Ok(())
    }
}

/// A column that the file lacks is null wherever its struct is present. Any column of that struct tells where that is.
fn add_missing_columns(node: &TreeNode, starts: &[Option<usize>], leaves: &mut [Leaf]) {
    let first_present =
        |node: &TreeNode| node.leaves.clone().find_map(|it| Some((it, starts[it]?)));
    let Some((present, start)) = first_present(node) else {
        return;
    };
    for child in &node.children {
        if first_present(child).is_some() {
            add_missing_columns(child, starts, leaves);
            continue;
        }
        let known = &leaves[present].values;
        let levels = (start..known.definitions.len()).map(|it| {
            let repetition = known.repetitions.get(it).copied().unwrap_or(0);
            (known.definitions[it].min(node.definition), repetition)
        });
        // The others are further items of lists inside the struct.
        let levels = Vec::from_iter(levels.filter(|it| it.1 < node.repetition));
        for leaf in &mut leaves[child.leaves.clone()] {
            leaf.values.definitions.extend(levels.iter().map(|it| it.0));
            if leaf.is_repeated {
                leaf.values.repetitions.extend(levels.iter().map(|it| it.1));
            }
        }
    }
}

fn read_column(reader: ColumnReader, rows: usize, leaf: &mut Leaf) -> Result<(), FileError> {
    use ColumnReader as Reader;
    use DataType::{
        Binary, Boolean, Date, Decimal, Double, Float, Int, Long, String, Time, Timestamp,
    };
    let to = &mut leaf.values;
    match (reader, &leaf.data_type) {
        (Reader::BoolColumnReader(it), Boolean) => {
            read_values(it, rows, to, |to, it| to.integers.push(it.into()))
        }
        (Reader::Int32ColumnReader(it), Int | Long | Date) => {
            read_values(it, rows, to, |to, it| to.integers.push(it.into()))
        }
        (Reader::Int64ColumnReader(it), Long | Time | Timestamp { .. }) => {
            read_values(it, rows, to, |to, it| to.integers.push(it))
        }
        (Reader::FloatColumnReader(it), Float | Double) => {
            read_values(it, rows, to, |to, it| to.reals.push(it.into()))
        }
        (Reader::DoubleColumnReader(it), Double) => {
            read_values(it, rows, to, |to, it| to.reals.push(it))
        }
        (Reader::Int32ColumnReader(it), Decimal { .. }) => {
            read_values(it, rows, to, |to, it| to.decimals.push(it.into()))
        }
        (Reader::Int64ColumnReader(it), Decimal { .. }) => {
            read_values(it, rows, to, |to, it| to.decimals.push(it.into()))
        }
        (Reader::FixedLenByteArrayColumnReader(it), Decimal { .. }) => {
            read_values(it, rows, to, |to, it| {
                let sign = -i128::from(it.data().first().is_some_and(|it| *it >= 0x80));
                to.decimals.push(
                    it.data()
                        .iter()
                        .fold(sign, |all, byte| all << 8 | i128::from(*byte)),
                );
            })
        }
        (Reader::ByteArrayColumnReader(it), String | Binary) => {
            read_values(it, rows, to, |to, it| {
                to.bytes.extend_from_slice(it.data());
                to.integers.push(to.bytes.len() as i64);
            })
        }
        _ => Err(FileError::Column),
    }
}

fn read_values<T: parquet::data_type::DataType>(
    mut reader: ColumnReaderImpl<T>,
    mut rows: usize,
    to: &mut LeafValues,
    add: impl Fn(&mut LeafValues, T::T),
) -> Result<(), FileError> {
    const ROWS_AT_ONCE: usize = 1024;
    let mut values = Vec::new();
    while rows > 0 {
        let (definitions, repetitions) = (Some(&mut to.definitions), Some(&mut to.repetitions));
        match reader.read_records(
            rows.min(ROWS_AT_ONCE),
            definitions,
            repetitions,
            &mut values,
        )? {
            (0, ..) => return Err(FileError::Count),
            (count, ..) => rows -= count,
        }
        values.drain(..).for_each(|it| add(to, it));
    }
    Ok(())
}
