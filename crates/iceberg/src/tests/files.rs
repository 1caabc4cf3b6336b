//! Data files, their statistics, and their checksum.

use bytes::Bytes;
use ottla_schema::{DataField, DataType, DataValue};
use parquet::file::reader::SerializedFileReader;
use parquet::record::reader::RowIter;

use crate::columns::TableColumns;
use crate::data_file::DataFileWriter;
use crate::error::FileError;
use crate::manifest::DataFile;
use crate::rows::Row;
use crate::stored_file::{StoredFile, is_intact};

/// Binds the fields, and writes each row as a row group of its own.
pub(super) fn write(
    columns: &mut TableColumns,
    fields: &[DataField],
    rows: Vec<DataValue<'_>>,
) -> (Bytes, DataFile) {
    let binding = &columns.bind(fields).unwrap();
    let mut writer = DataFileWriter::new(&columns.columns).unwrap();
    for value in rows {
        writer
            .push(&Row {
                value,
                binding,
                has_value: true,
                error: None,
            })
            .unwrap();
        writer.flush().unwrap();
    }
    writer.finish(String::new(), None).unwrap()
}

pub(super) fn merge(columns: &TableColumns, files: &[(Bytes, DataFile)]) -> Bytes {
    let mut writer = DataFileWriter::new(&columns.columns).unwrap();
    for (content, file) in files {
        let stored = StoredFile::open(content.clone(), file.record_count).unwrap();
        (0..stored.row_groups()).for_each(|it| stored.copy_row_group(it, &mut writer).unwrap());
    }
    writer.finish(String::new(), None).unwrap().0
}

/// It uses the library's own reader of rows.
pub(super) fn rows(file: Bytes) -> Vec<parquet::record::Row> {
    RowIter::from_file_into(Box::new(SerializedFileReader::new(file).unwrap()))
        .map(Result::unwrap)
        .collect()
}

#[test]
fn text_has_short_bounds_and_each_column_has_a_size() {
    let (fields, long) = ([DataField::new("s", DataType::String)], "é".repeat(100));
    let values = [
        DataValue::text(long.clone()),
        DataValue::Null,
        DataValue::text("a".to_owned()),
    ];
    let (_, file) = write(
        &mut TableColumns::default(),
        &fields,
        values.map(|it| DataValue::Struct(vec![it])).into(),
    );
    let upper = str::from_utf8(&file.upper_bounds[0].1).unwrap();
    assert!(upper > long.as_str() && upper.len() <= 32, "{upper}");
    assert_eq!(
        (&file.lower_bounds[0].1[..], file.null_value_counts[0].1),
        (&b"a"[..], 1)
    );
    assert!(file.column_sizes[0].1 > 0);
}

#[test]
fn any_damaged_byte_and_a_wrong_count_of_rows_are_noticed() {
    let row = DataValue::Struct(vec![DataValue::Integer(7)]);
    let (content, _) = write(
        &mut TableColumns::default(),
        &[DataField::new("n", DataType::Int)],
        vec![row],
    );
    assert_eq!(
        StoredFile::open(content.clone(), 2).err(),
        Some(FileError::Count)
    );
    for index in 0..content.len() {
        let mut damaged = content.to_vec();
        damaged[index] ^= 1;
        assert_ne!(is_intact(&damaged), Some(true));
    }
}

#[test]
fn the_checksum_covers_the_parts_that_were_taken() {
    let mut columns = TableColumns::default();
    let binding = &columns
        .bind(&[DataField::new("n", DataType::Long)])
        .unwrap();
    let (mut writer, mut content) = (DataFileWriter::new(&columns.columns).unwrap(), Vec::new());
    for number in 0..500 {
        let value = DataValue::Struct(vec![DataValue::Integer(number)]);
        writer
            .push(&Row {
                value,
                binding,
                has_value: true,
                error: None,
            })
            .unwrap();
        writer.flush().unwrap();
        content.extend(writer.take(1000).unwrap_or_default());
    }
    assert!(!content.is_empty());
    content.extend(writer.finish(String::new(), None).unwrap().0);
    assert_eq!(is_intact(&content), Some(true));
}

#[test]
fn a_merge_widens_numbers_and_tells_null_from_empty() {
    let fields = |precision, real, extra: bool| {
        let lists = DataField::new("deep", DataType::List(DataType::Int.into()));
        let item = DataType::Struct(
            [lists]
                .into_iter()
                .chain(extra.then(|| DataField::new("new", DataType::Int)))
                .collect(),
        );
        [
            DataField::new(
                "d",
                DataType::Decimal {
                    precision,
                    scale: 2,
                },
            ),
            DataField::new("r", real),
            DataField::new("m", DataType::Map(DataType::String.into(), item.into())),
        ]
    };
    let item = |numbers: &[i64]| {
        DataValue::Struct(vec![DataValue::List(
            numbers.iter().map(|it| DataValue::Integer(*it)).collect(),
        )])
    };
    let entries =
        [item(&[1, 2]), DataValue::Null, item(&[])].map(|it| (DataValue::text("k".to_owned()), it));
    let values =
        || {
            let maps = [
                DataValue::Map(entries.to_vec()),
                DataValue::Map(Vec::new()),
                DataValue::Null,
            ];
            Vec::from(maps.map(|it| {
                DataValue::Struct(vec![DataValue::Decimal(-1234), DataValue::Real(0.5), it])
            }))
        };
    let mut columns = TableColumns::default();
    let versions = [
        fields(9, DataType::Float, false),
        fields(18, DataType::Float, false),
        fields(20, DataType::Double, false),
        fields(38, DataType::Double, true),
    ];
    let files = versions.map(|it| write(&mut columns, &it, values()));
    let newest = rows(files[3].0.clone());
    assert_eq!(rows(merge(&columns, &files)), [&newest[..]; 4].concat());
}
