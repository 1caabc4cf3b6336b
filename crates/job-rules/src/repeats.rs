//! Keeps a function without state, or a job that forwards records, from writing a result twice, if a stateful function would then
//! count it twice.
//!
//! A restore or a failover can bring back the job's position and its source from an earlier moment than its targets. Its results
//! therefore have a [`ResultStamp`], from which it learns what the targets already have.

use ottla_protocol::extensions::job_definition::FunctionProgram;
use ottla_protocol::records::{Record, RecordHeader};

use crate::function::resume::{HEADER, SourceStamp};

/// A job in one partition of its input.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ResultWriter {
    /// `:PARTITION:JOB`, with which the header ends.
    suffix: String,
    /// A checksum. It is 0 if the job forwards records.
    pub program: u32,
    written_ms: i64,
    accepted_ms: i64,
}

/// It is written as `OFFSET:FINGERPRINT:PROGRAM:TIME:PARTITION:JOB`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ResultStamp {
    pub source: SourceStamp,
    pub program: u32,
    pub written_ms: i64,
}

impl ResultWriter {
    /// `number` is that of the partition's status, which differs between the source and the redrive topic. `accepted_ms` is when
    /// someone has last accepted repeats. New stamps are later than that, whatever the clocks say.
    pub fn new(
        (job, number): (&str, i32),
        program: Option<&FunctionProgram>,
        accepted_ms: i64,
        now_ms: i64,
    ) -> ResultWriter {
        let checksum = |program: &FunctionProgram| match program {
            FunctionProgram::Jq(text) | FunctionProgram::Wasm(text) => {
                crc32c::crc32c(text.as_bytes())
            }
        };
        ResultWriter {
            suffix: format!(":{number}:{job}"),
            program: program.map_or(0, checksum),
            written_ms: now_ms.max(accepted_ms.saturating_add(1)),
            accepted_ms,
        }
    }

    /// The value of the header for a result of this record.
    pub(crate) fn text_for(&self, source: SourceStamp) -> String {
        let (program, written_ms) = (self.program, self.written_ms);
        format!("{source}:{program:08x}:{written_ms}{}", self.suffix)
    }

    /// Replaces any header of this name that the source or the program has given the result.
    pub fn stamp(&self, original: &Record, result: &mut Record) {
        result.headers.retain(|it| it.key != HEADER);
        result.headers.push(RecordHeader {
            key: HEADER.into(),
            value: Some(self.text_for(SourceStamp::of(original)).into()),
        });
    }

    /// Returns `None` if the record comes from another writer.
    pub fn stamp_of(&self, result: &Record) -> Option<ResultStamp> {
        let text = SourceStamp::text_in(result)?.strip_suffix(&self.suffix)?;
        let (text, written_ms) = text.rsplit_once(':')?;
        let (source, program) = text.rsplit_once(':')?;
        Some(ResultStamp {
            source: SourceStamp::parse(source)?,
            program: u32::from_str_radix(program, 16).ok()?,
            written_ms: written_ms.parse().ok()?,
        })
    }

    /// Whether someone has accepted that the record of this result may count twice.
    pub fn is_accepted(&self, stamp: &ResultStamp) -> bool {
        stamp.written_ms <= self.accepted_ms
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::Offset;

    use super::*;

    fn original() -> Record {
        Record {
            offset: Offset(7),
            timestamp: 1,
            key: None,
            value: Some("v".into()),
            headers: Vec::new(),
        }
    }

    #[test]
    fn only_its_writer_recognizes_a_stamp() {
        let writer = |job, number, jq: &str| {
            let program = FunctionProgram::Jq(jq.to_owned());
            ResultWriter::new((job, number), Some(&program), 0, 50)
        };
        let (own, original, mut result) = (writer("f", 1, "."), original(), original());
        assert_eq!(own.stamp_of(&result), None);
        writer("earlier", 1, ".").stamp(&original, &mut result);
        own.stamp(&original, &mut result);
        assert_eq!(result.headers.len(), 1);
        let expected = Some(ResultStamp {
            source: SourceStamp::of(&original),
            program: own.program,
            written_ms: 50,
        });
        let updated = writer("f", 1, ".value = 1");
        assert_eq!(own.stamp_of(&result), expected);
        assert_eq!(updated.stamp_of(&result), expected);
        assert_ne!(updated.program, own.program);
        for other in [
            writer("f", 11, "."),
            writer("f", -1, "."),
            writer("g", 1, "."),
        ] {
            assert_eq!(other.stamp_of(&result), None);
        }
        assert_eq!(SourceStamp::in_result(&result), None);
    }

    #[test]
    fn a_decision_covers_no_later_result_even_if_the_clock_is_behind() {
        let stamp_by = |writer: &ResultWriter| {
            let mut result = original();
            writer.stamp(&original(), &mut result);
            writer.stamp_of(&result).unwrap()
        };
        let [before, after] = [0, 100].map(|it| ResultWriter::new(("f", 0), None, it, 50));
        assert!(!before.is_accepted(&stamp_by(&before)));
        assert!(after.is_accepted(&stamp_by(&before)));
        assert!(!after.is_accepted(&stamp_by(&after)));
    }
}
