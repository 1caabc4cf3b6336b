//! The decisions of this crate. The suite `capture` reads its files with other programs.

use ottla_protocol::extensions::job_definition::TimePartitioning;
use ottla_schema::{DataField, DataType};

use crate::change::TableChange;
use crate::columns::TableColumns;
use crate::evolution::Binding;
use crate::manifest::{
    DataFile, ManifestEntry, read_list, take_mergeable, write_list, write_manifest,
};
use crate::metadata::TableMetadata;
use crate::position::{CaptureSource, CapturedOffsets, TablePosition, TableStanding};

/// Returns the name and the type of the column of each field.
fn bound(columns: &mut TableColumns, fields: &[DataField]) -> Vec<String> {
    let Ok(Binding::Struct(bound)) = columns.bind(fields) else {
        panic!("they fit")
    };
    let column_of = |position| {
        &columns.columns[bound
            .iter()
            .position(|it| it.as_ref().is_some_and(|it| it.0 == position))
            .unwrap()]
    };
    Vec::from_iter(
        (0..fields.len())
            .map(column_of)
            .map(|it| format!("{} {}", it.name, it.column_type)),
    )
}

#[test]
fn a_column_is_widened_where_possible_and_added_otherwise() {
    let (mut columns, list) = (TableColumns::default(), |it: DataType| {
        DataType::List(it.into())
    });
    for (data_type, expected) in [
        (DataType::Int, "a int"),
        (DataType::String, "a_2 string"),
        (DataType::Long, "a long"),
        (DataType::Int, "a long"),
        (list(DataType::Float), "a_3 list<float>"),
        (list(DataType::Double), "a_3 list<double>"),
        (
            DataType::Decimal {
                precision: 4,
                scale: 2,
            },
            "a_4 decimal(4, 2)",
        ),
        (
            DataType::Decimal {
                precision: 9,
                scale: 2,
            },
            "a_4 decimal(9, 2)",
        ),
        (
            DataType::Decimal {
                precision: 9,
                scale: 3,
            },
            "a_5 decimal(9, 3)",
        ),
    ] {
        assert_eq!(
            bound(&mut columns, &[DataField::new("a", data_type)]),
            [expected]
        );
    }
    let many = Vec::from_iter((0..2001).map(|it| DataField::new(&it.to_string(), DataType::Int)));
    assert!(
        TableColumns::default()
            .bind(&many)
            .unwrap_err()
            .contains("2000 columns")
    );
}

#[test]
fn a_field_is_matched_by_tag_name_or_alias_and_never_by_position() {
    let (mut columns, named) = (TableColumns::default(), |name| {
        DataField::new(name, DataType::Int)
    });
    let tagged = |name, tag: &str| DataField {
        tag: Some(tag.to_owned()),
        ..named(name)
    };
    assert_eq!(
        bound(&mut columns, &[tagged("a", "M#1"), named("b"), named("B")]),
        ["a int", "b int", "B_2 int"]
    );
    assert_eq!(
        bound(
            &mut columns,
            &[named("B"), tagged("a", "M#2"), tagged("c", "M#1")]
        ),
        ["B_2 int", "a_2 int", "a int"]
    );
    assert_eq!(
        bound(
            &mut columns,
            &[DataField {
                aliases: vec!["b".to_owned()],
                ..named("d")
            }]
        ),
        ["b int"]
    );
    assert_eq!(
        bound(&mut columns, &[named("d"), named("e.f")]),
        ["b int", "e_f int"]
    );
}

#[test]
fn no_column_has_a_name_that_iceberg_reserves() {
    let own = crate::rows::row_fields(None);
    let mut columns = TableColumns::default();
    columns.bind(&own).unwrap();
    assert!(
        own.iter()
            .zip(&columns.columns)
            .all(|it| it.0.name == it.1.name)
    );
    let deleted = DataField::new("_deleted", DataType::Int);
    let nested = DataField::new("_File", DataType::Struct(vec![deleted.clone()]));
    let bound = bound(&mut columns, &[deleted, nested]);
    assert_eq!(bound[0], "_deleted_2 int");
    assert!(bound[1].starts_with("_File_2 ") && !bound[1].contains("_deleted_2"));
}

fn source() -> CaptureSource {
    CaptureSource {
        cluster_id: "c".to_owned(),
        topic: "t".to_owned(),
        topic_id: "1".to_owned(),
        restart_ms: 0,
    }
}

fn table() -> TableMetadata {
    let (mut table, mut position) = (
        TableMetadata::new(
            ("u".to_owned(), "s3://lake/tables/orders".to_owned()),
            TimePartitioning::Day,
            0,
        ),
        TablePosition::default(),
    );
    position.restart(&source(), vec![1 << 40; 6]);
    table.set_position(&position);
    table
}

fn commit(table: &mut TableMetadata, version: u64, now_ms: i64) {
    let (mut position, file) = (
        table.position().unwrap(),
        DataFile::new("f".to_owned(), Some(1), 1 << 20, 1 << 28),
    );
    let list = format!(
        "{}/manifests/1798600000000-{version:032x}.list.avro",
        table.location
    );
    let snapshot = table.next_snapshot(
        (i64::MAX - version as i64, list),
        &[file],
        &mut position,
        now_ms,
    );
    let location = format!("{}/metadata/v{version}.metadata.json", table.location);
    table.apply(
        &TableChange::of_position(&position, Some(snapshot)),
        (version, &location),
        now_ms,
    );
}

#[test]
fn the_metadata_stops_growing_unless_another_program_has_committed() {
    let (mut table, now_ms) = (table(), 1_798_600_000_000);
    (1..=10_000).for_each(|it| commit(&mut table, it, now_ms));
    let json = serde_json::to_vec(&table).unwrap();
    assert!(json.len() < 1_000_000, "{}", json.len());
    assert_eq!(
        (
            table.snapshots.len(),
            table.snapshot_log.len(),
            &TableMetadata::parse(&json).unwrap()
        ),
        (1000, 1000, &table)
    );
    commit(&mut table, 10_001, now_ms + 86_400_001);
    assert_eq!(
        (
            table.snapshots.len(),
            table.current_snapshot().unwrap().total_rows()
        ),
        (1, Some(10_001 << 20))
    );
    (10_003..10_005).for_each(|it| commit(&mut table, it, 2 * now_ms + it as i64 * 86_400_000));
    assert_eq!(
        (
            table.snapshots.len(),
            table.is_written_only_by_captures(10_005)
        ),
        (3, false)
    );
}

#[test]
fn a_capture_waits_if_it_could_repeat_or_omit_records() {
    let (mut table, other) = (table(), || "other".to_owned());
    assert_eq!(table.standing(&source()), Ok(TableStanding::Current));
    assert_eq!(
        table.standing(&CaptureSource {
            topic_id: other(),
            ..source()
        }),
        Ok(TableStanding::NewTopic)
    );
    assert!(
        table
            .standing(&CaptureSource {
                cluster_id: other(),
                ..source()
            })
            .unwrap_err()
            .contains("written by cluster c")
    );
    assert!(
        table
            .standing(&CaptureSource {
                topic: other(),
                restart_ms: 1,
                ..source()
            })
            .unwrap_err()
            .contains("another topic")
    );
    (1..=2).for_each(|it| commit(&mut table, it, 0));
    table.current_snapshot_id = Some(table.snapshots[0].snapshot_id);
    assert!(
        table
            .standing(&source())
            .unwrap_err()
            .contains("rolled back")
    );
    assert_eq!(
        table.standing(&CaptureSource {
            restart_ms: 1,
            ..source()
        }),
        Ok(TableStanding::Restarted)
    );
    let mut position = table.position().unwrap();
    position.restart(
        &CaptureSource {
            topic_id: other(),
            ..source()
        },
        Vec::new(),
    );
    table.set_position(&position);
    commit(&mut table, 3, 0);
    assert!(
        table
            .standing(&source())
            .unwrap_err()
            .contains("newer topic")
    );
}

#[test]
fn a_position_accepts_only_the_next_records_and_no_file_that_may_be_swept() {
    let captured = |partition| CapturedOffsets {
        ranges: [(partition, 0..5)].into(),
        begun_ms: 7,
        ..CapturedOffsets::default()
    };
    let (base, mut position) = (TablePosition::default(), TablePosition::default());
    position.add(&captured(2));
    assert_eq!(
        (
            position.accepts(&base, &captured(1)),
            position.accepts(&base, &captured(2))
        ),
        (true, false)
    );
    position.swept_before_ms = 8;
    assert!(!position.accepts(&base, &captured(1)));
}

#[test]
fn a_merged_manifest_keeps_the_sequence_numbers_and_a_damaged_one_is_an_error() {
    let table = table();
    let snapshot = table.next_snapshot((9, String::new()), &[], &mut TablePosition::default(), 0);
    let files = (0..100).map(|it| {
        ManifestEntry::added(DataFile::new(
            it.to_string(),
            Some(it).filter(|it| *it > 0),
            1,
            1,
        ))
    });
    let (file, listed) =
        write_manifest(&table, &snapshot, "m".to_owned(), files.collect()).unwrap();
    let entry = serde_json::json!(listed.read_entries(&file).unwrap()[70]);
    assert_eq!(
        [
            &entry["status"],
            &entry["sequence_number"],
            &entry["snapshot_id"],
            &entry["data_file"]["partition"]["_timestamp_partition"]
        ],
        [0, 1, 9, 70]
    );
    assert!(
        (0..file.len())
            .step_by(97)
            .all(|it| listed.read_entries(&file[..it]).is_err())
    );
    let mut list = read_list(&write_list(&snapshot, &vec![listed.clone(); 99]).unwrap()).unwrap();
    assert_eq!((take_mergeable(&mut list).len(), &list[98]), (0, &listed));
    list.push(listed);
    assert_eq!((take_mergeable(&mut list).len(), list.len()), (100, 0));
}
