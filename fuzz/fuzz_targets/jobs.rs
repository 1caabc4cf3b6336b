//! What a job reads back from places that others can write: the metadata of its offsets, the headers of its results, and the
//! frames of its worker. The first byte chooses the parser.

#![no_main]

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use ottla_job_rules::function::frames::{WorkerBatch, decode_outcomes, outcomes_frame};
use ottla_job_rules::function::resume::SourceStamp;
use ottla_job_rules::repeats::ResultWriter;
use ottla_job_rules::saved::SavedPosition;
use ottla_protocol::Offset;
use ottla_protocol::records::{Record, RecordHeader};

const BATCH_RECORDS: usize = 3;

/// The committed offset takes 8 bytes, and its metadata follows.
fn position(input: Bytes) {
    let Some((offset, metadata)) = input.split_first_chunk() else {
        return;
    };
    let offset = Offset(i64::from_be_bytes(*offset));
    if let Some(saved) = SavedPosition::decode(offset, &String::from_utf8_lossy(metadata)) {
        assert_eq!(SavedPosition::decode(offset, &saved.encode()), Some(saved));
    }
}

fn stamps(input: Bytes) {
    let mut result = Record {
        offset: Offset::ZERO,
        timestamp: 0,
        key: None,
        value: None,
        headers: vec![RecordHeader {
            key: "ottla-source".into(),
            value: Some(input),
        }],
    };
    let of_writer = ResultWriter::new(("job", 0), None, 0, 0).stamp_of(&result);
    let of_function = SourceStamp::in_result(&result);
    // A stateful function must not take the result of another job for its own.
    assert!(of_writer.is_none() || of_function.is_none());
    if let Some(stamp) = of_function.or(of_writer.map(|it| it.source)) {
        stamp.put_on(&mut result);
        assert_eq!(SourceStamp::in_result(&result), Some(stamp));
    }
}

fn without_length(frame: Vec<u8>) -> Bytes {
    Bytes::from(frame).slice(4..)
}

fn outcomes(input: Bytes) {
    let again = |outcomes: &[_]| {
        decode_outcomes(without_length(outcomes_frame(outcomes)), BATCH_RECORDS)
            .expect("it has just been encoded")
    };
    if let Some(outcomes) = decode_outcomes(input, BATCH_RECORDS) {
        assert!((1..=BATCH_RECORDS).contains(&outcomes.len()));
        // The encoder shortens long names of topics.
        let shortened = again(&outcomes);
        assert_eq!(again(&shortened), shortened);
    }
}

fn batch(input: Bytes) {
    if let Some(batch) = WorkerBatch::decode(input) {
        let frame = WorkerBatch::frame(
            (&batch.topic, batch.partition),
            &batch.records,
            &batch.previous,
        );
        assert_eq!(WorkerBatch::decode(without_length(frame)), Some(batch));
    }
}

fuzz_target!(|input: &[u8]| {
    if let Some((choice, rest)) = input.split_first() {
        [position, stamps, outcomes, batch][usize::from(choice % 4)](Bytes::copy_from_slice(rest));
    }
});
