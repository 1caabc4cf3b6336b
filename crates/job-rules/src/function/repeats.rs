//! Keeps a function without state from writing a result twice, if a stateful function would then count it twice.
//!
//! A restore or a failover can bring back the function's position from an earlier moment than its targets. Its results therefore
//! have a [`ResultStamp`]. Each partition of a target has them in the order of the source, so its newest stamp says which results
//! to leave out there.

use ottla_protocol::extensions::job_definition::FunctionProgram;
use ottla_protocol::records::{Record, RecordHeader};

use super::resume::{HEADER, SourceStamp};

/// A function in one partition of its input.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ResultWriter {
    /// `:PARTITION:JOB`, with which the header ends.
    suffix: String,
    /// A checksum.
    pub program: u32,
}

/// It is written as `OFFSET:FINGERPRINT:PROGRAM:PARTITION:JOB`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ResultStamp {
    pub source: SourceStamp,
    pub program: u32,
}

impl ResultWriter {
    /// `number` is that of the partition's status, which differs between the source and the redrive topic.
    pub fn new(job: &str, number: i32, program: &FunctionProgram) -> ResultWriter {
        let text = match program {
            FunctionProgram::Jq(text) | FunctionProgram::Wasm(text) => text,
        };
        ResultWriter {
            suffix: format!(":{number}:{job}"),
            program: crc32c::crc32c(text.as_bytes()),
        }
    }

    /// Replaces any header of this name that the source or the program has given the result.
    pub fn stamp(&self, original: &Record, result: &mut Record) {
        let (source, program) = (SourceStamp::of(original), self.program);
        result.headers.retain(|it| it.key != HEADER);
        result.headers.push(RecordHeader {
            key: HEADER.into(),
            value: Some(format!("{source}:{program:08x}{}", self.suffix).into()),
        });
    }

    /// Returns `None` if the record comes from another writer.
    pub fn stamp_of(&self, result: &Record) -> Option<ResultStamp> {
        let text = SourceStamp::text_in(result)?.strip_suffix(&self.suffix)?;
        let (source, program) = text.rsplit_once(':')?;
        Some(ResultStamp {
            source: SourceStamp::parse(source)?,
            program: u32::from_str_radix(program, 16).ok()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::Offset;

    use super::*;

    #[test]
    fn only_its_writer_recognizes_a_stamp() {
        let writer = |job, number, jq: &str| {
            ResultWriter::new(job, number, &FunctionProgram::Jq(jq.to_owned()))
        };
        let original = Record {
            offset: Offset(7),
            timestamp: 1,
            key: None,
            value: Some("v".into()),
            headers: Vec::new(),
        };
        let (own, mut result) = (writer("f", 1, "."), original.clone());
        assert_eq!(own.stamp_of(&result), None);
        writer("earlier", 1, ".").stamp(&original, &mut result);
        own.stamp(&original, &mut result);
        assert_eq!(result.headers.len(), 1);
        let expected = Some(ResultStamp {
            source: SourceStamp::of(&original),
            program: own.program,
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
}
