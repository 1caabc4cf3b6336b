//! The metadata of a table, its position and its manifests.

use ottla_protocol::extensions::job_definition::TimePartitioning;
use ottla_schema::TypeRules;
use serde_json::json;

use crate::change::{FileTotals, Operation, TableChange};
use crate::error::TableError;
use crate::manifest::{DataFile, ManifestEntry, write_manifest};
use crate::manifest_list::{read_list, take_mergeable, write_list};
use crate::metadata::TableMetadata;
use crate::position::{CaptureSource, CapturedOffsets, TablePosition, TableStanding};

const DAY_MS: i64 = 86_400_000;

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
    let mut snapshot =
        table.next_snapshot((i64::MAX - version as i64, list), &mut position, now_ms);
    snapshot.summarize(
        Operation::Append,
        [&file].into_iter().collect(),
        FileTotals::default(),
    );
    let location = format!("{}/metadata/v{version}.metadata.json", table.location);
    table.apply(
        &TableChange::of_position(&position, Some(snapshot)),
        (version, &location),
        (now_ms, DAY_MS),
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
            table.earlier_versions(),
            table.current_snapshot().unwrap().total_rows()
        ),
        // A query may still be reading the snapshot that was current until now.
        (2, 10, Some(10_001 << 20))
    );
    (10_003..10_005).for_each(|it| commit(&mut table, it, 2 * now_ms + it as i64 * 86_400_000));
    assert_eq!(
        (
            table.snapshots.len(),
            table.is_written_only_by_captures(10_005)
        ),
        (4, false)
    );
}

#[test]
fn a_capture_waits_if_it_could_repeat_or_omit_records() {
    let (mut table, other) = (table(), || "other".to_owned());
    let new_topic = CaptureSource {
        topic_id: other(),
        ..source()
    };
    assert_eq!(table.standing(&source()), Ok(TableStanding::Current));
    assert_eq!(table.standing(&new_topic), Ok(TableStanding::NewTopic));
    assert_eq!(
        table.standing(&CaptureSource {
            cluster_id: other(),
            ..source()
        }),
        Err(TableError::OtherCluster("c".to_owned()))
    );
    assert_eq!(
        table.standing(&CaptureSource {
            topic: other(),
            restart_ms: 1,
            ..source()
        }),
        Err(TableError::OtherTopic(table.location.clone()))
    );
    (1..=2).for_each(|it| commit(&mut table, it, 0));
    table.current_snapshot_id = Some(table.snapshots[0].snapshot_id);
    assert_eq!(table.standing(&source()), Err(TableError::RolledBack));
    assert_eq!(
        table.standing(&CaptureSource {
            restart_ms: 1,
            ..source()
        }),
        Ok(TableStanding::Restarted)
    );
    let mut position = table.position().unwrap();
    position.restart(&new_topic, Vec::new());
    table.set_position(&position);
    commit(&mut table, 3, 0);
    assert_eq!(table.standing(&source()), Err(TableError::NewerTopic));
}

#[test]
fn a_position_notes_what_changes_the_order_of_rows() {
    let mut position = TablePosition::default();
    for (offsets, generation) in [([5, 5], 0), ([5, 9], 0), ([4, 9], 1)] {
        position.restart(&source(), offsets.into());
        assert_eq!(position.generation, generation);
    }
    for (partitions, first) in [
        (2, None),
        (8, Some(2)),
        (4, Some(2)),
        (16, Some(2)),
        (24, None),
        (48, Some(24)),
    ] {
        position.add(&CapturedOffsets {
            partitions,
            ..CapturedOffsets::default()
        });
        assert_eq!(position.doubled.map(|it| it.0), first);
    }
}

#[test]
fn the_properties_of_the_last_release_are_read_and_it_cannot_read_those_of_a_new_table() {
    let mut table = table();
    let sources = &table.properties["ottla.columns"];
    assert!(serde_json::from_str::<std::collections::BTreeMap<i32, Vec<String>>>(sources).is_err());
    let position = json!({
        "cluster-id": "c", "topic": "t", "topic-id": "1", "restart-ms": 0, "offsets": [4], "commits": 0, "error-rows": 0,
        "missed-offsets": 0, "last-missed": null, "swept-before-ms": 0, "halted": null, "earlier-topic-ids": [],
    });
    table
        .properties
        .insert("ottla.position".to_owned(), position.to_string());
    table.properties.insert(
        "ottla.columns".to_owned(),
        r#"{"2":["_offset"]}"#.to_owned(),
    );
    assert_eq!(
        (
            table.position().unwrap().offset(0),
            table.columns().unwrap().rules
        ),
        (4, TypeRules::Basic)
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
    let spec = (&table, &table.partitioning().unwrap());
    let snapshot = table.next_snapshot((9, String::new()), &mut TablePosition::default(), 0);
    let files = Vec::from_iter((0..100).map(|it| {
        let mut file = DataFile::new(it.to_string(), Some(it).filter(|it| *it > 0), 1, 1);
        file.add_column(it, (0, Some(2)), Some([vec![0], vec![255]]));
        ManifestEntry::added(file)
    }));
    let (file, listed) = write_manifest(spec, &snapshot, "m".to_owned(), &files).unwrap();
    assert!(String::from_utf8_lossy(&file).contains(r#""field-id":1000,"name":"_timestamp_day""#));
    let mut entries = listed.read_entries(&file).unwrap();
    assert!(
        entries
            .iter()
            .zip(&files)
            .all(|it| it.0.data_file == it.1.data_file && !it.0.is_outdated)
    );
    assert_eq!(
        (entries[70].sequence_number, entries[70].snapshot_id),
        (Some(1), Some(9))
    );
    assert!(
        (0..file.len())
            .step_by(97)
            .all(|it| listed.read_entries(&file[..it]).is_err())
    );

    entries[0] = entries[0].clone().deleted();
    let (file, rewritten) = write_manifest(spec, &snapshot, "n".to_owned(), &entries).unwrap();
    assert_eq!(rewritten.read_entries(&file).unwrap(), entries[1..]);

    let mut list = read_list(&write_list(&snapshot, &vec![listed.clone(); 99])).unwrap();
    list.push(rewritten);
    assert_eq!(
        (
            take_mergeable(&mut list, |it| it.manifest_path == "m").len(),
            &list[98]
        ),
        (0, &listed)
    );
    assert_eq!(
        (take_mergeable(&mut list, |_| true).len(), list.len()),
        (100, 0)
    );
}
