//! Reads the logs from the disks at the end of a run, with the storage engine, as after a restart.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::Path;
use std::sync::Arc;

use ottla_platform::disk::Disk;
use ottla_platform::sim::{SimClock, SimDisk};
use ottla_protocol::records::{Batch, Batches};
use ottla_storage::{
    EntryMeta, Frame, IoDriver, Log, LogConfig, LogDir, LogDirOptions, LogIndex, OnCorruption,
    PartitionDirectory, WalOptions,
};

use super::broker::DATA_DIR;
use super::shared::{COMPACTED_TOPIC, TOPIC};
use super::workload::value_of;
use crate::history::{CompactedReplica, ReplicaEntry, ReplicaSnapshot, RunHistory};

/// The largest uncompressed size of a batch that a client may have written.
const DECOMPRESSED_BYTES_MAX: usize = 1 << 20;
/// The number of bytes that are read at a time.
const READ_BYTES_MAX: usize = 1 << 20;

/// Adds a broker's replicas to the history.
pub(super) fn read_replicas(
    broker: i32,
    disk: &SimDisk,
    history: &mut RunHistory,
) -> Result<(), Box<dyn Error>> {
    let directory = open_directory(disk)?;
    for folder in directory.partition_directories()? {
        // A full disk or a crash may leave an incomplete directory of a new partition.
        if folder.identity.is_none() {
            continue;
        }
        if folder.identity.is_some_and(|it| it.is_witness()) {
            if entries(&open(&directory, &folder)?, &folder)?
                .values()
                .any(|it| !it.records.is_empty())
            {
                return Err(format!("{} has records", folder.name).into());
            }
            continue;
        }
        if folder.name.starts_with(&format!("{COMPACTED_TOPIC}-")) {
            let log = open(&directory, &folder)?;
            history.compacted_replicas.push(table(broker, &log)?);
            continue;
        }
        // Each replica removes delivered records by itself.
        if super::workload::WAITING_TOPICS
            .iter()
            .any(|it| folder.name.starts_with(&format!("{it}-")))
        {
            continue;
        }
        let is_written_by_clients = folder.name.starts_with(&format!("{TOPIC}-"));
        let log = open(&directory, &folder)?;
        let replica = ReplicaSnapshot {
            broker,
            entries: entries(&log, &folder)?,
            log_end_offset: log.state().log_end_offset.0,
        };
        let kind = if is_written_by_clients {
            &mut history.replicas
        } else {
            &mut history.internal_replicas
        };
        kind.entry(folder.name).or_default().push(replica);
    }
    Ok(())
}

fn entries(
    log: &Log,
    directory: &PartitionDirectory,
) -> Result<BTreeMap<u64, ReplicaEntry>, Box<dyn Error>> {
    let state = log.state();
    let mut index = state.purged.map_or(LogIndex::ZERO, |id| id.index.next());
    let mut entries = BTreeMap::new();
    while index < state.next_index {
        for (meta, frame) in log.frames(index, state.next_index, READ_BYTES_MAX)? {
            frame.verify_crc()?;
            let header = &frame.header;
            tracing::debug!(
                log = directory.name,
                index = meta.id.index.0,
                term = meta.id.term.0,
                offset = header.base_offset.0,
                records = header.record_count,
                producer = header.producer_id,
                epoch = header.producer_epoch.0,
                sequence = header.base_sequence,
                "An entry on disk"
            );
            index = meta.next_index();
            entries.insert(meta.id.index.0, entry(&meta, frame)?);
        }
    }
    Ok(entries)
}

pub(super) fn open(directory: &LogDir, folder: &PartitionDirectory) -> Result<Log, Box<dyn Error>> {
    let identity = folder
        .identity
        .ok_or("a partition directory has no identity")?;
    let config = LogConfig::default();
    let (log, _) = Log::open(
        directory,
        &folder.name,
        identity,
        config,
        OnCorruption::Reject,
    )?;
    Ok(log)
}

/// Reduces a compacted log to the latest value of each key.
fn table(broker: i32, log: &Log) -> Result<CompactedReplica, Box<dyn Error>> {
    let end = log.state().log_end_offset;
    let mut table = CompactedReplica {
        broker,
        end_offset: end.0,
        ..CompactedReplica::default()
    };
    let mut from = log.state().log_start_offset;
    loop {
        let read = log.read(from, READ_BYTES_MAX, true, end)?;
        if read.next_offset <= from {
            return Ok(table);
        }
        from = read.next_offset;
        for batch in read
            .slices
            .into_iter()
            .flat_map(|slice| Batches(slice.bytes))
        {
            let batch = batch?;
            batch.verify_crc()?;
            for record in batch.records(DECOMPRESSED_BYTES_MAX)? {
                let record = record?;
                table.record_count += 1;
                let key = value_of(record.key.as_deref().unwrap_or(b""));
                match record.value {
                    Some(value) => _ = table.latest_values.insert(key, value_of(&value)),
                    None => _ = table.latest_values.remove(&key),
                }
            }
        }
    }
}

fn entry(meta: &EntryMeta, frame: Frame) -> Result<ReplicaEntry, Box<dyn Error>> {
    let mut bytes = frame.header.encode().to_vec();
    bytes.extend_from_slice(&frame.payload);
    let start = frame.header.base_offset;
    let end = frame.header.next_offset();
    let mut records = Vec::new();
    if !frame.is_raft_only() {
        let batch = Batch {
            header: frame.header,
            payload: frame.payload,
        };
        for record in batch.records(DECOMPRESSED_BYTES_MAX)? {
            let record = record?;
            records.push((
                record.offset.0,
                value_of(record.value.as_deref().unwrap_or(b"")),
            ));
        }
    }
    Ok(ReplicaEntry {
        term: meta.id.term.0,
        indexes: meta.index_count.into(),
        offsets: start.0..end.0,
        bytes,
        records,
    })
}

pub(super) fn open_directory(disk: &SimDisk) -> Result<LogDir, Box<dyn Error>> {
    let disk: Arc<dyn Disk> = Arc::new(disk.clone());
    let options = LogDirOptions {
        clock: Arc::new(SimClock::default()),
        io_driver: IoDriver::Manual,
        writers: 1,
        open_files_max: 100,
        mapped_files_max: 0,
        reserve_bytes: 0,
        memory: Default::default(),
        wal: WalOptions::default(),
        on_failure: Box::new(|_| ()),
    };
    Ok(LogDir::open(disk, Path::new(DATA_DIR), options)?)
}
