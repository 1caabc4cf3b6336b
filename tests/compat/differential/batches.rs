//! Record batches: the valid and invalid ones that scenarios send, and a description of those in
//! responses.

use ottla_protocol::ProducerEpoch;
use ottla_protocol::records::{
    Batch, BatchBuilder, Compression, EndTransactionMarker, ProducerStamp, Record,
};
use serde_json::{Value, json};

use crate::compat::differential::codec::hex;

/// The timestamp of all records that are sent; with older ones, retention could delete the records.
pub(crate) const BASE_TIMESTAMP_MS: i64 = 1_700_000_000_000;

/// Records with these values, each 1 ms after the previous one.
pub(crate) fn plain(values: &[&str]) -> String {
    built(BatchBuilder::new(Compression::None), values)
}

pub(crate) fn compressed(codec: Compression, values: &[&str]) -> String {
    built(BatchBuilder::new(codec), values)
}

/// Three records, whose encoding without the batch header is compressed by `pack`.
pub(crate) fn packed(codec: Compression, pack: impl FnOnce(&[u8]) -> Vec<u8>) -> String {
    let mut builder = BatchBuilder::new(Compression::None);
    for value in ["one", "two", "three"] {
        builder.push(BASE_TIMESTAMP_MS, None, Some(value.as_bytes()), &[]);
    }
    let mut batch = builder.build().expect("memory suffices");
    batch.payload = pack(&batch.payload).into();
    batch.header.attributes = batch.header.attributes.with_compression(codec);
    format!("hex:{}", hex(&batch.with_length_and_crc().to_bytes()))
}

/// The same as [`plain`], from an idempotent producer.
pub(crate) fn stamped(
    producer_id: i64,
    producer_epoch: i16,
    base_sequence: i32,
    values: &[&str],
) -> String {
    let stamp = ProducerStamp {
        producer_id,
        producer_epoch: ProducerEpoch(producer_epoch),
        base_sequence,
        transactional: false,
    };
    built(
        BatchBuilder::new(Compression::None).with_producer(stamp),
        values,
    )
}

/// The same, in a transaction of a producer whose id is filled in later.
pub(crate) fn in_transaction(
    producer: &str,
    producer_epoch: i16,
    base_sequence: i32,
    values: &[&str],
) -> String {
    let stamp = ProducerStamp {
        producer_id: 0,
        producer_epoch: ProducerEpoch(producer_epoch),
        base_sequence,
        transactional: true,
    };
    let batch = BatchBuilder::new(Compression::None).with_producer(stamp);
    format!("${producer}|{}", built(batch, values))
}

/// The batch with another producer id.
pub(crate) fn with_producer_id(batch: &str, id: i64) -> String {
    with(batch, 43, &id.to_be_bytes(), true)
}

/// One record with this timestamp.
pub(crate) fn with_timestamp(timestamp: i64, value: &str) -> String {
    let mut builder = BatchBuilder::new(Compression::None);
    builder.push(timestamp, None, Some(value.as_bytes()), &[]);
    sealed(builder)
}

/// One record, with or without a key.
pub(crate) fn with_key(key: Option<&str>, value: Option<&str>) -> String {
    let mut builder = BatchBuilder::new(Compression::None);
    let headers = [("colour", Some(&b"blue"[..])), ("none", None)];
    builder.push(
        BASE_TIMESTAMP_MS,
        key.map(str::as_bytes),
        value.map(str::as_bytes),
        &headers,
    );
    sealed(builder)
}

/// Records with keys and consecutive timestamps; one without a value is a tombstone.
pub(crate) fn with_keys(
    codec: Compression,
    stamp: Option<ProducerStamp>,
    timestamp: i64,
    rows: &[(&str, Option<&str>)],
) -> String {
    let mut builder = BatchBuilder::new(codec);
    if let Some(stamp) = stamp {
        builder = builder.with_producer(stamp);
    }
    for (delta, (key, value)) in (0_i64..).zip(rows) {
        let key = Some(key.as_bytes()).filter(|key| !key.is_empty());
        let headers = [("colour", Some(&b"blue"[..]))];
        builder.push(timestamp + delta, key, value.map(str::as_bytes), &headers);
    }
    sealed(builder)
}

fn built(mut builder: BatchBuilder, values: &[&str]) -> String {
    for (delta, value) in (0_i64..).zip(values) {
        builder.push(BASE_TIMESTAMP_MS + delta, None, Some(value.as_bytes()), &[]);
    }
    sealed(builder)
}

fn sealed(builder: BatchBuilder) -> String {
    let batch = builder.build().expect("memory suffices");
    format!("hex:{}", hex(&batch.to_bytes()))
}

/// The batch with other bytes at this position, and with a matching CRC if `sealed`.
pub(crate) fn with(batch: &str, at: usize, bytes: &[u8], sealed: bool) -> String {
    let mut changed = bytes_of(batch);
    changed[at..at + bytes.len()].copy_from_slice(bytes);
    if sealed {
        let checksum = crc32c::crc32c(&changed[21..]);
        changed[17..21].copy_from_slice(&checksum.to_be_bytes());
    }
    format!("hex:{}", hex(&changed))
}

/// The batch without its last bytes.
pub(crate) fn truncated(batch: &str, count: usize) -> String {
    batch[..batch.len() - 2 * count].to_owned()
}

/// The two batches, one after the other.
pub(crate) fn joined(one: &str, other: &str) -> String {
    format!("{one}{}", other.trim_start_matches("hex:"))
}

fn bytes_of(batch: &str) -> Vec<u8> {
    let digits = batch.trim_start_matches("hex:");
    (0..digits.len() / 2)
        .map(|at| {
            u8::from_str_radix(&digits[2 * at..2 * at + 2], 16).expect("the scenario has built it")
        })
        .collect()
}

/// Describes the batches of a response. Their CRC does not cover the fields that the broker
/// assigns.
pub(crate) fn describe(bytes: &[u8]) -> Value {
    let mut rest = bytes::Bytes::copy_from_slice(bytes);
    let mut batches = Vec::new();
    while !rest.is_empty() {
        match Batch::split_from(&mut rest) {
            Ok(batch) => batches.push(describe_batch(&batch)),
            Err(_) => {
                batches.push(json!({ "Name": CUT }));
                break;
            }
        }
    }
    Value::Array(batches)
}

/// The name of the element for an incomplete batch.
pub(crate) const CUT: &str = "cut";

/// Whether compaction has rewritten the batch: then its base timestamp has changed, and the codecs
/// of the two brokers may compress it differently.
fn is_rewritten(batch: &Batch) -> bool {
    let header = &batch.header;
    header.attributes.has_delete_horizon() || header.record_count <= header.last_offset_delta
}

fn records_of(batch: &Batch) -> Value {
    let text = |bytes: Option<bytes::Bytes>| bytes.map(|bytes| hex(&bytes));
    let records = batch.records(1 << 20).expect("the scenario has sent it");
    let one = |record: Result<Record, _>| {
        let record = record.expect("the scenario has sent it");
        json!({ "Offset": record.offset, "Time": record.timestamp, "Key": text(record.key), "Value": text(record.value) })
    };
    records.map(one).collect()
}

/// The records of a batch of dead letters, which each broker makes itself.
fn dead_letters(batch: &Batch) -> Option<Value> {
    let records: Vec<Record> = batch
        .records(1 << 20)
        .ok()?
        .collect::<Result<_, _>>()
        .ok()?;
    records
        .first()?
        .headers
        .iter()
        .find(|it| it.key.starts_with(b"__dlq."))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let letters = records.iter().map(|record| {
        let headers = record.headers.iter().map(|it| json!({ "Name": text(&it.key), "Value": it.value.as_deref().map(text) }));
        json!({ "Key": record.key.as_deref().map(text), "Value": record.value.as_deref().map(text), "Headers": headers.collect::<Value>() })
    });
    Some(json!({ "BaseOffset": batch.header.base_offset, "Letters": letters.collect::<Value>() }))
}

fn describe_batch(batch: &Batch) -> Value {
    if let Some(letters) = dead_letters(batch) {
        return letters;
    }
    let header = batch.header;
    let payload = match EndTransactionMarker::read(batch).filter(|_| header.attributes.is_control())
    {
        // The coordinator epochs of the two brokers differ.
        Some(end) => json!({ "Commits": end.commits, "CoordinatorEpoch": end.coordinator_epoch }),
        None if is_rewritten(batch) => records_of(batch),
        None => json!(hex(&batch.payload)),
    };
    json!({
        "BaseOffset": header.base_offset,
        "LeaderEpoch": header.partition_leader_epoch,
        "Attributes": header.attributes.0,
        "LastOffsetDelta": header.last_offset_delta,
        "BaseTimestamp": header.base_timestamp,
        "MaxTimestamp": header.max_timestamp,
        "ProducerId": header.producer_id,
        "ProducerEpoch": header.producer_epoch,
        "BaseSequence": header.base_sequence,
        "Count": header.record_count,
        "CrcHolds": batch.verify_crc().is_ok(),
        "Payload": payload,
    })
}
