//! What a broker and a worker send to each other. Each frame begins with its length, in four bytes.
//!
//! | the broker sends | the worker responds with |
//! |---|---|
//! | a [`WorkerStart`], once | an empty frame, or the reason why the program is invalid |
//! | a [`WorkerBatch`] | the outcomes of at least the first record, and perhaps not of all |
//!
//! Both sides are the same program, so there are no versions. The broker does not trust the worker.

use std::collections::BTreeMap;

use bytes::Bytes;
use ottla_protocol::Offset;
use ottla_protocol::extensions::job_definition::PartFormat;
use ottla_protocol::records::{Record, RecordHeader, write_varlong};
use ottla_schema::TypeNames;
use serde::{Deserialize, Serialize};

use super::fields::{FieldReader, put_headers, put_nullable};
use super::state::PreviousState;

/// The limits for the results of one record.
pub const RESULTS_MAX: usize = 1000;
pub const RESULTS_BYTES_MAX: usize = 8 << 20;
/// Each result and each header counts as this much in addition to its data.
pub const ITEM_BYTES: usize = 64;
/// A worker responds when its results have reached this size.
pub const RESPONSE_BYTES: usize = 1 << 20;
pub const RESPONSE_BYTES_MAX: usize = 2 * RESPONSE_BYTES + RESULTS_BYTES_MAX;
/// The most records in a batch.
pub const RECORDS_MAX: usize = 10_000;
const REASON_CHARACTERS_MAX: usize = 500;
const TOPIC_BYTES_MAX: usize = 255;

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct WorkerStart {
    /// A jq program or a WebAssembly module.
    #[serde(skip)]
    pub code: Bytes,
    pub is_module: bool,
    pub env: BTreeMap<String, String>,
    /// The broker has already converted data with a schema to JSON.
    pub key_format: PartFormat,
    pub value_format: PartFormat,
    /// Otherwise a tombstone passes only through the steps of a jq program that do not use the value.
    pub runs_on_tombstones: bool,
    /// Only a stateful function has it. See [`previous_format`](super::state::previous_format).
    pub previous_format: Option<PartFormat>,
    /// The program belongs to an existing job, so it may have a form that is rejected in a new program.
    pub is_stored: bool,
    /// If a jq program must not take the key from the value, the reason with which it is then rejected.
    pub key_objection: Option<String>,
    pub memory_bytes: u64,
    pub record_cpu_ms: u64,
}

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct WorkerBatch {
    pub topic: String,
    pub partition: i32,
    pub records: Vec<Record>,
    /// For a stateful function, the state of each record's key.
    pub previous: Vec<PreviousState>,
}

/// The results of a record, or why it has failed.
pub type RecordOutcome = Result<Vec<FunctionResult>, String>;

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct FunctionResult {
    /// `None` stands for the first target.
    pub topic: Option<String>,
    pub timestamp: i64,
    pub key: ResultPart,
    pub value: ResultPart,
    /// `None` if they are unchanged.
    pub headers: Option<Vec<RecordHeader>>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ResultPart {
    /// It has the value of the original record.
    Unchanged,
    /// The same for a part with a schema, if the program may change it in other records. It must get their format.
    Equal,
    Null,
    /// The broker encodes it for the target.
    Json(Bytes),
    Raw(Bytes),
}

/// Returns the beginning of an error message that a program has caused.
pub fn shortened(reason: &str) -> String {
    match reason.char_indices().nth(REASON_CHARACTERS_MAX) {
        Some((end, _)) => format!("{}...", &reason[..end]),
        None => reason.to_owned(),
    }
}

/// What the worker knows of the schema of a key or a value. Lists have spaces between their names.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct PartTypes {
    /// See [`Schema::message_type`](ottla_schema::Schema::message_type).
    pub message: Option<Bytes>,
    /// See [`TypeNames`].
    pub branches: Bytes,
    pub implied: Bytes,
}

/// Puts three lines for [`PartTypes`] before the JSON of a part that has a schema.
pub fn with_types(names: &TypeNames, message: Option<&str>, json: &str) -> Bytes {
    let mut data = String::with_capacity(json.len() + 128);
    for list in [&names.branches, &names.implied] {
        data.extend(list.iter().flat_map(|it| [it, " "]));
        data.push('\n');
    }
    // The title of a JSON schema can have any character.
    data.extend(message.into_iter().flat_map(|it| it.split('\n')));
    data.extend(["\n", json]);
    data.into()
}

/// Separates what [`with_types`] has joined.
pub fn split_types(data: &Bytes) -> (PartTypes, Bytes) {
    let mut lines = data
        .splitn(4, |it| *it == b'\n')
        .map(|it| data.slice_ref(it));
    let [branches, implied, message, json] = [(); 4].map(|()| lines.next().unwrap_or_default());
    let message = Some(message).filter(|it| !it.is_empty());
    (
        PartTypes {
            message,
            branches,
            implied,
        },
        json,
    )
}

pub fn frame(capacity: usize, fill: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut frame = Vec::with_capacity(capacity + 4);
    frame.extend([0; 4]);
    fill(&mut frame);
    let length = u32::try_from(frame.len() - 4).unwrap_or(u32::MAX);
    frame[..4].copy_from_slice(&length.to_be_bytes());
    frame
}

/// The size of a record for the limits of batches and results.
pub fn record_bytes(record: &Record) -> usize {
    let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    ITEM_BYTES + length(&record.key) + length(&record.value) + headers_bytes(&record.headers)
}

fn headers_bytes(headers: &[RecordHeader]) -> usize {
    headers
        .iter()
        .map(|it| ITEM_BYTES + it.key.len() + it.value.as_ref().map_or(0, Bytes::len))
        .sum()
}

/// # Errors
/// One record has this many results of this size, which exceeds a limit.
pub fn check_results(count: usize, bytes: usize) -> Result<(), String> {
    if count > RESULTS_MAX {
        Err(format!("the record has more than {RESULTS_MAX} results"))
    } else if bytes > RESULTS_BYTES_MAX {
        Err(format!(
            "the results of the record exceed {} MiB",
            RESULTS_BYTES_MAX >> 20
        ))
    } else {
        Ok(())
    }
}

impl WorkerStart {
    pub fn frame(&self) -> Vec<u8> {
        frame(self.code.len(), |to| {
            put_nullable(to, serde_json::to_vec(self).ok().as_deref());
            put_nullable(to, Some(&self.code));
        })
    }

    pub fn decode(body: Bytes) -> Option<WorkerStart> {
        let mut from = FieldReader::new(body, 0);
        let start = serde_json::from_slice(&from.bytes()?).ok()?;
        Some(WorkerStart {
            code: from.bytes()?,
            ..start
        })
    }
}

impl WorkerBatch {
    pub fn frame(
        (topic, partition): (&str, i32),
        records: &[Record],
        previous: &[PreviousState],
    ) -> Vec<u8> {
        frame(records.iter().map(record_bytes).sum(), |to| {
            put_nullable(to, Some(topic.as_bytes()));
            write_varlong(to, partition.into());
            write_varlong(to, records.len() as i64);
            for record in records {
                write_varlong(to, record.offset.0);
                write_varlong(to, record.timestamp);
                put_payload(to, record);
            }
            write_varlong(to, previous.len() as i64);
            for state in previous {
                match state {
                    PreviousState::After(index) => write_varlong(to, *index as i64),
                    PreviousState::Given(value) => {
                        write_varlong(to, -1);
                        put_nullable(to, value.as_deref());
                    }
                }
            }
        })
    }

    pub fn decode(body: Bytes) -> Option<WorkerBatch> {
        let mut from = FieldReader::new(body, usize::MAX);
        Some(WorkerBatch {
            topic: from.text()?,
            partition: from.number()?.try_into().ok()?,
            records: from.list(|from| {
                Some(Record {
                    offset: Offset(from.number()?),
                    timestamp: from.number()?,
                    key: from.nullable()?,
                    value: from.nullable()?,
                    headers: from.headers()?,
                })
            })?,
            previous: from.list(|from| match usize::try_from(from.number()?) {
                Ok(index) => Some(PreviousState::After(index)),
                Err(_) => from.nullable().map(PreviousState::Given),
            })?,
        })
    }
}

/// Appends the key, the value and the headers.
pub fn put_payload(to: &mut Vec<u8>, record: &Record) {
    put_nullable(to, record.key.as_deref());
    put_nullable(to, record.value.as_deref());
    put_headers(to, &record.headers);
}

impl FunctionResult {
    /// The record itself, for the first target.
    #[cfg(test)]
    pub fn unchanged(record: &Record) -> FunctionResult {
        FunctionResult {
            topic: None,
            timestamp: record.timestamp,
            key: ResultPart::Unchanged,
            value: ResultPart::Unchanged,
            headers: None,
        }
    }

    /// Parts that are unchanged do not count.
    pub fn size_bytes(&self) -> usize {
        let parts = [&self.key, &self.value].map(|it| it.tag_and_data().1.map_or(0, <[u8]>::len));
        let topic = self.topic.as_ref().map_or(0, String::len);
        ITEM_BYTES + topic + parts[0] + parts[1] + self.headers.as_deref().map_or(0, headers_bytes)
    }

    fn put(&self, to: &mut Vec<u8>) {
        let topic = self
            .topic
            .as_ref()
            .map(|it| &it[..it.floor_char_boundary(TOPIC_BYTES_MAX)]);
        put_nullable(to, topic.map(str::as_bytes));
        write_varlong(to, self.timestamp);
        for (tag, data) in [&self.key, &self.value].map(ResultPart::tag_and_data) {
            to.push(tag);
            data.into_iter().for_each(|it| put_nullable(to, Some(it)));
        }
        to.push(self.headers.is_some().into());
        self.headers.iter().for_each(|it| put_headers(to, it));
    }

    fn read(from: &mut FieldReader) -> Option<FunctionResult> {
        let topic = from.nullable()?.map(|it| String::from_utf8(it.to_vec()));
        Some(FunctionResult {
            topic: topic.transpose().ok()?,
            timestamp: from.number()?,
            key: ResultPart::read(from)?,
            value: ResultPart::read(from)?,
            headers: if from.byte()? == 0 {
                None
            } else {
                Some(from.headers()?)
            },
        })
    }
}

impl ResultPart {
    fn tag_and_data(&self) -> (u8, Option<&[u8]>) {
        match self {
            ResultPart::Unchanged => (0, None),
            ResultPart::Null => (1, None),
            ResultPart::Json(json) => (2, Some(json)),
            ResultPart::Raw(bytes) => (3, Some(bytes)),
            ResultPart::Equal => (4, None),
        }
    }

    fn read(from: &mut FieldReader) -> Option<ResultPart> {
        match from.byte()? {
            0 => Some(ResultPart::Unchanged),
            1 => Some(ResultPart::Null),
            2 => from.bytes().map(ResultPart::Json),
            3 => from.bytes().map(ResultPart::Raw),
            4 => Some(ResultPart::Equal),
            _ => None,
        }
    }
}

pub fn outcomes_frame(outcomes: &[RecordOutcome]) -> Vec<u8> {
    frame(0, |to| {
        write_varlong(to, outcomes.len() as i64);
        for outcome in outcomes {
            to.push(outcome.is_err().into());
            match outcome {
                Ok(results) => {
                    write_varlong(to, results.len() as i64);
                    results.iter().for_each(|it| it.put(to));
                }
                Err(reason) => put_nullable(to, Some(shortened(reason).as_bytes())),
            }
        }
    })
}

/// Returns `None` unless the frame is a response to a batch with this many records.
pub fn decode_outcomes(body: Bytes, records: usize) -> Option<Vec<RecordOutcome>> {
    let mut from = FieldReader::new(body, records + RESPONSE_BYTES_MAX / ITEM_BYTES);
    let outcomes = from.list(|from| match from.byte()? {
        0 => from.list(FunctionResult::read).map(Ok),
        _ => from.text().map(|it| Err(shortened(&it))),
    })?;
    (from.is_at_end() && (1..=records).contains(&outcomes.len())).then_some(outcomes)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn outcomes() -> Vec<RecordOutcome> {
        let result = FunctionResult {
            topic: Some("out".to_owned()),
            timestamp: -1,
            key: ResultPart::Unchanged,
            value: ResultPart::Json("{}".into()),
            headers: Some(vec![RecordHeader {
                key: "a".into(),
                value: None,
            }]),
        };
        vec![Ok(vec![result]), Ok(Vec::new()), Err("no".to_owned())]
    }

    fn body(frame: Vec<u8>) -> Bytes {
        Bytes::from(frame).slice(4..)
    }

    #[test]
    fn a_response_must_be_whole_and_must_fit_its_batch() {
        let whole = body(outcomes_frame(&outcomes()));
        assert_eq!(decode_outcomes(whole.clone(), 5), Some(outcomes()));
        assert_eq!(decode_outcomes(whole.clone(), 2), None);
        assert_eq!(decode_outcomes(body(outcomes_frame(&[])), 2), None);
        assert_eq!(decode_outcomes([&whole[..], &[0]].concat().into(), 3), None);
        for end in 0..whole.len() {
            assert_eq!(decode_outcomes(whole.slice(..end), 3), None);
        }
    }

    #[test]
    fn a_small_response_cannot_claim_much_memory() {
        let mut response = vec![2, 0];
        write_varlong(&mut response, 1_000_000);
        response.extend([1, 0, 0, 0, 0].repeat(1_000_000));
        assert_eq!(decode_outcomes(response.into(), 1), None);
    }

    proptest! {
        #[test]
        fn no_altered_response_causes_a_panic(changes in prop::collection::vec((0..20_usize, any::<u8>()), 1..6)) {
            let mut response = body(outcomes_frame(&outcomes())).to_vec();
            changes.into_iter().for_each(|(at, byte)| response[at] = byte);
            prop_assert!(decode_outcomes(response.into(), 3).is_none_or(|it| it.len() <= 3));
        }
    }
}
