//! Writes to a topic that is captured, changes the number of writers, and reads the table from the store.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use ottla_client::Client;
use ottla_iceberg::manifest_list::read_list;
use ottla_iceberg::metadata::TableMetadata;
use parquet::file::reader::SerializedFileReader;
use parquet::record::RowAccessor;
use parquet::record::reader::RowIter;
use tokio::time::sleep;

use super::functions::alter;
use super::link::{PartitionWriter, now_ms};
use super::run::{aim_faults, create_topics, finish};
use super::scheduler::TARGET;
use crate::history::{RecordValue, RunHistory};
use crate::world::shared::{RunPhase, RunState};
use crate::world::store::SharedStore;
use crate::world::workload::connect::connect;
use crate::world::workload::{random_below, random_duration};

const PARTITIONS: i32 = 3;
const TOPICS: [(&str, i32, &str); 1] = [("raw", PARTITIONS, "")];
const VALUE_COLUMN: usize = 11;
/// With a short history, replaced files are deleted during the run.
const SETTINGS: &str = "ottla.capture.interval.ms=700 ottla.capture.history.ms=3000";

pub(in crate::world) async fn run_capture(shared: RunState, store: SharedStore) -> turmoil::Result {
    let (client, shared) = (connect(&shared).await, &shared);
    create_topics(&client, &TOPICS).await;
    alter(
        &client,
        "table",
        &format!("ottla.capture.topic=raw {SETTINGS}"),
    )
    .await;
    store.lock().fault_rarity = Some([40, 100, 400][random_below(3) as usize]);
    shared.enter(RunPhase::Faulty);
    let reading =
        async { tokio::join!(watch(shared, &store), aim_faults(shared, &client, &TOPICS)) };
    let writing = async {
        tokio::join!(
            join_all((0..PARTITIONS).map(|it| write(shared, it))),
            operate(shared, &client)
        );
    };
    let has_all_arrived = |it: &RunHistory| it.capture.rows.len() >= it.capture.inputs.len();
    tokio::select! { biased; _ = reading => {}, () = finish(shared, writing, has_all_arrived) => {} }
    Ok(())
}

/// Captures the target of the delayed records, whose clients run beside this. It ends when the caller drops it.
pub(in crate::world::workload) async fn capture_delivered_records(
    shared: &RunState,
    client: &Client,
    store: &SharedStore,
) {
    alter(
        client,
        "table",
        &format!("ottla.capture.topic={TARGET} {SETTINGS}"),
    )
    .await;
    let expecting = async {
        loop {
            sleep(Duration::from_millis(100)).await;
            shared.with_history(|it| {
                let arrivals = it.jobs.arrivals.get("read_committed").into_iter().flatten();
                it.capture.inputs.extend(arrivals.map(|it| it.value));
            });
        }
    };
    tokio::join!(watch(shared, store), operate(shared, client), expecting);
}

/// For a moment, the old and the new writers have the same partitions.
async fn operate(shared: &RunState, client: &Client) {
    while shared.phase() != RunPhase::Healed {
        sleep(random_duration(4_000)).await;
        alter(
            client,
            "table",
            &format!("ottla.capture.writers={}", 1 + random_below(3)),
        )
        .await;
    }
}

async fn write(shared: &RunState, partition: i32) {
    let mut writer = PartitionWriter::new(shared, TOPICS[0].0, partition).await;
    let mut values = (partition as u64..).step_by(PARTITIONS as usize);
    while shared.phase() != RunPhase::Healed {
        let (value, days) = (
            values.next().expect("they do not end"),
            random_below(10) as i64 / 9,
        );
        writer
            .append(|it| {
                it.push(
                    now_ms() - days * 86_400_000,
                    None,
                    Some(value.to_string().as_bytes()),
                    &[],
                )
            })
            .await;
        shared.with_history(|it| it.capture.inputs.insert(value));
        sleep(random_duration(300)).await;
    }
}

/// What each file has named or contained. Files never change.
#[derive(Default)]
struct ParsedFiles {
    children: BTreeMap<String, Vec<String>>,
    rows: BTreeMap<String, Vec<RecordValue>>,
}

async fn watch(shared: &RunState, store: &SharedStore) {
    let mut parsed = ParsedFiles::default();
    loop {
        sleep(Duration::from_millis(500)).await;
        match parsed.rows_of_table(&store.lock().objects) {
            Ok(rows) => shared.with_history(|it| it.capture.rows = rows),
            Err(missing) => _ = shared.with_history(|it| it.capture.missing_files.insert(missing)),
        }
    }
}

impl ParsedFiles {
    /// The error is the location of a missing file.
    fn rows_of_table(
        &mut self,
        objects: &BTreeMap<String, Bytes>,
    ) -> Result<Vec<RecordValue>, String> {
        let version = |key: &str| {
            key.strip_prefix("table/metadata/v")?
                .strip_suffix(".metadata.json")?
                .parse::<u64>()
                .ok()
        };
        let Some((_, json)) = objects
            .iter()
            .filter_map(|it| Some((version(it.0)?, it.1)))
            .max()
        else {
            return Ok(Vec::new());
        };
        let table = TableMetadata::parse(json).expect("the metadata is valid");
        let get = |location: &str| {
            objects
                .get(location.trim_start_matches("s3://lake/"))
                .ok_or_else(|| location.to_owned())
        };
        let mut rows = Vec::new();
        for list in table.snapshots.iter().map(|it| &it.manifest_list) {
            let file = get(list)?;
            if !self.children.contains_key(list) {
                let manifests = read_list(file).expect("the list is valid");
                for manifest in &manifests {
                    if !self.children.contains_key(&manifest.manifest_path) {
                        let entries = manifest
                            .read_entries(get(&manifest.manifest_path)?)
                            .expect("the manifest is valid");
                        self.children.insert(
                            manifest.manifest_path.clone(),
                            entries
                                .into_iter()
                                .map(|it| it.data_file.file_path)
                                .collect(),
                        );
                    }
                }
                self.children.insert(
                    list.clone(),
                    manifests.into_iter().map(|it| it.manifest_path).collect(),
                );
            }
            for manifest in &self.children[list] {
                let mut named = self.children[manifest].iter().chain([manifest]);
                named.try_for_each(|it| get(it).map(drop))?;
            }
        }
        let manifests = table
            .current_snapshot()
            .into_iter()
            .flat_map(|it| &self.children[&it.manifest_list]);
        for location in manifests.flat_map(|it| &self.children[it]) {
            let file = get(location)?;
            rows.extend_from_slice(
                self.rows
                    .entry(location.clone())
                    .or_insert_with(|| values_in(file.clone())),
            );
        }
        Ok(rows)
    }
}

fn values_in(file: Bytes) -> Vec<RecordValue> {
    let rows = RowIter::from_file_into(Box::new(
        SerializedFileReader::new(file).expect("the file is valid"),
    ));
    rows.map(|row| row.ok()?.get_string(VALUE_COLUMN).ok()?.trim().parse().ok())
        .collect::<Option<_>>()
        .expect("each row has a number")
}
