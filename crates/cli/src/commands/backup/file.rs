//! The file of a backup: `OTTLABAK`, the format as an int32, and frames. Numbers are big-endian.
//!
//! | field of a frame | type |
//! |---|---|
//! | kind | int8 |
//! | length of the content | uint32 |
//! | content | bytes |
//! | CRC-32C of all kinds, lengths and contents so far | uint32 |
//!
//! | kind | content | where |
//! |---|---|---|
//! | 1 | the [`BackupManifest`] as JSON | first |
//! | 2 | the topic's index in the manifest (int32), the partition (int32), the first offset that counts (int64), and a record batch as it was fetched | those of a topic together, those of a partition in order |
//! | 3 | nothing | last |
//!
//! Each checksum continues the one before, so a frame that is missing, repeated or moved is noticed too.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf, Bytes};
use crc32c::crc32c_append;
use ottla_client::TopicPartition;
use ottla_client::limits::RESPONSE_BYTES_MAX;
use ottla_protocol::Offset;
use ottla_protocol::records::Batch;

use super::manifest::BackupManifest;
use crate::failure::CommandError;
use crate::scan::ScannedBatch;

const MAGIC: &[u8; 8] = b"OTTLABAK";
const FORMAT: i32 = 1;
const MANIFEST: u8 = 1;
const BATCH: u8 = 2;
const END: u8 = 3;
/// No larger batch can be fetched.
const CONTENT_BYTES_MAX: usize = RESPONSE_BYTES_MAX;

pub(in crate::commands) struct BackupWriter<W> {
    output: W,
    crc: u32,
    topic_indexes: BTreeMap<String, i32>,
}

impl<W: Write> BackupWriter<W> {
    pub(in crate::commands) fn new(mut output: W, manifest: &BackupManifest) -> io::Result<Self> {
        output.write_all(MAGIC)?;
        output.write_all(&FORMAT.to_be_bytes())?;
        let names = manifest.topics.iter().map(|topic| topic.name.clone());
        let mut writer = BackupWriter {
            output,
            crc: 0,
            topic_indexes: names.zip(0..).collect(),
        };
        writer.frame(MANIFEST, &[&serde_json::to_vec(manifest)?])?;
        Ok(writer)
    }

    pub(in crate::commands) fn write(&mut self, scanned: &ScannedBatch) -> io::Result<()> {
        let ScannedBatch {
            partition,
            from,
            batch,
        } = scanned;
        let topic = self.topic_indexes[&*partition.topic].to_be_bytes();
        let (number, from) = (partition.partition.to_be_bytes(), from.0.to_be_bytes());
        self.frame(
            BATCH,
            &[
                &topic,
                &number,
                &from,
                &batch.header.encode(),
                &batch.payload,
            ],
        )
    }

    pub(in crate::commands) fn finish(mut self) -> io::Result<W> {
        self.frame(END, &[])?;
        self.output.flush()?;
        Ok(self.output)
    }

    fn frame(&mut self, kind: u8, content: &[&[u8]]) -> io::Result<()> {
        let length: usize = content.iter().map(|part| part.len()).sum();
        if length > CONTENT_BYTES_MAX {
            return Err(io::Error::other(
                "the backup's manifest or one of its record batches exceeds 256 MiB: back up \
                 fewer topics at a time",
            ));
        }
        for part in [&[kind][..], &(length as u32).to_be_bytes()]
            .iter()
            .chain(content)
        {
            self.crc = crc32c_append(self.crc, part);
            self.output.write_all(part)?;
        }
        self.output.write_all(&self.crc.to_be_bytes())
    }
}

/// Whether a file begins like a backup.
pub(in crate::commands) fn is_backup(path: &Path) -> bool {
    let mut start = [0; MAGIC.len()];
    path.is_file()
        && File::open(path)
            .and_then(|mut file| file.read_exact(&mut start))
            .is_ok()
        && start == *MAGIC
}

/// Returns only what its checksum has confirmed. The file is whole only if it has been read to its end.
pub(in crate::commands) struct BackupReader<R = Box<dyn Read + Send>> {
    input: R,
    path: PathBuf,
    crc: u32,
    /// The bytes that were read.
    pub(in crate::commands) position: u64,
    /// Names and partition counts, in the manifest's order.
    topics: Vec<(Arc<str>, i32)>,
}

impl BackupReader {
    pub(in crate::commands) fn open(path: &Path) -> Result<(Self, BackupManifest), CommandError> {
        let file = File::open(path)
            .map_err(|error| CommandError::failed(format!("{}: {error}", path.display())))?;
        BackupReader::new(Box::new(BufReader::with_capacity(256 * 1024, file)), path)
    }
}

impl<R: Read> BackupReader<R> {
    /// `path` names the input in errors.
    pub(in crate::commands) fn new(
        input: R,
        path: &Path,
    ) -> Result<(Self, BackupManifest), CommandError> {
        let mut reader = BackupReader {
            input,
            path: path.to_owned(),
            crc: 0,
            position: 0,
            topics: Vec::new(),
        };
        if reader
            .bytes(MAGIC.len())
            .ok()
            .is_none_or(|start| start != MAGIC[..])
        {
            return Err(reader.error(
                "the file is not an Ottla backup; if it is compressed, decompress it first",
            ));
        }
        let format = reader.bytes(4)?.get_i32();
        if format != FORMAT {
            return Err(reader.error(format!(
                "the backup has format version {format}, but this version of Ottla supports \
                 only format {FORMAT}: upgrade Ottla"
            )));
        }
        let manifest: BackupManifest = match reader.frame()? {
            (MANIFEST, json) => {
                serde_json::from_slice(&json).map_err(|error| reader.damaged(error))?
            }
            _ => return Err(reader.damaged("the file does not begin with a manifest")),
        };
        reader.topics = manifest
            .topics
            .iter()
            .map(|it| (it.name.as_str().into(), it.partitions))
            .collect();
        Ok((reader, manifest))
    }

    /// Returns the batches of each of these topics under the other name, so that two topics never share a name.
    pub(in crate::commands) fn swap_names(&mut self, one: &str, other: &str) {
        for (name, _) in &mut self.topics {
            if **name == *one {
                *name = other.into();
            } else if **name == *other {
                *name = one.into();
            }
        }
    }

    /// `None` at the end.
    pub(in crate::commands) fn next_batch(&mut self) -> Result<Option<ScannedBatch>, CommandError> {
        match self.frame()? {
            (BATCH, content) => self
                .batch(content)
                .map(Some)
                .ok_or_else(|| self.damaged("a batch is malformed")),
            (END, _) if self.bytes(1).is_err() => Ok(None),
            (END, _) => Err(self.damaged("unexpected data after the end of the backup")),
            (kind, _) => Err(self.damaged(format!("unknown entry type {kind}"))),
        }
    }

    fn batch(&self, mut content: Bytes) -> Option<ScannedBatch> {
        let (topic, partitions) = self
            .topics
            .get(usize::try_from(content.try_get_i32().ok()?).ok()?)?;
        let partition = content
            .try_get_i32()
            .ok()
            .filter(|number| (0..*partitions).contains(number))?;
        let from = Offset(content.try_get_i64().ok()?);
        let batch = Batch::split_from(&mut content)
            .ok()
            .filter(|_| content.is_empty())?;
        Some(ScannedBatch {
            partition: TopicPartition::new(topic.clone(), partition),
            from,
            batch,
        })
    }

    fn frame(&mut self) -> Result<(u8, Bytes), CommandError> {
        let head = self.bytes(5)?;
        let length = (&head[1..]).get_u32() as usize;
        if length > CONTENT_BYTES_MAX {
            return Err(self.damaged("invalid entry length"));
        }
        let content = self.bytes(length)?;
        self.crc = crc32c_append(crc32c_append(self.crc, &head), &content);
        if self.bytes(4)?.get_u32() == self.crc {
            Ok((head[0], content))
        } else {
            Err(self.damaged("checksum mismatch"))
        }
    }

    fn bytes(&mut self, count: usize) -> Result<Bytes, CommandError> {
        let mut bytes = vec![0; count];
        match self.input.read_exact(&mut bytes) {
            Ok(()) => self.position += count as u64,
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                return Err(self.error(format!(
                    "the backup is truncated after byte {}: copy the file again",
                    self.position
                )));
            }
            Err(error) => return Err(self.error(error)),
        }
        Ok(bytes.into())
    }

    pub(in crate::commands) fn damaged(&self, reason: impl Display) -> CommandError {
        self.error(format!(
            "the backup is corrupt before byte {}: {reason}",
            self.position
        ))
    }

    fn error(&self, reason: impl Display) -> CommandError {
        CommandError::failed(format!("{}: {reason}", self.path.display()))
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::records::{BatchBuilder, Compression};

    use super::super::manifest::BackedUpTopic;
    use super::*;

    fn written() -> (BackupManifest, Vec<ScannedBatch>, Vec<u8>) {
        let topic = BackedUpTopic {
            name: "t".to_owned(),
            partitions: 2,
            ..BackedUpTopic::default()
        };
        let manifest = BackupManifest {
            topics: vec![topic],
            ..BackupManifest::default()
        };
        let scanned = |partition| {
            let mut builder = BatchBuilder::new(Compression::None);
            builder.push(5, None, Some(b"value"), &[]);
            ScannedBatch {
                partition: TopicPartition::new("t", partition),
                from: Offset(0),
                batch: builder.build().unwrap(),
            }
        };
        let batches = vec![scanned(1), scanned(0)];
        let mut writer = BackupWriter::new(Vec::new(), &manifest).unwrap();
        batches
            .iter()
            .for_each(|batch| writer.write(batch).unwrap());
        (manifest, batches, writer.finish().unwrap())
    }

    fn read(bytes: &[u8]) -> Result<(BackupManifest, Vec<ScannedBatch>), CommandError> {
        let (mut reader, manifest) = BackupReader::new(bytes, Path::new("file"))?;
        let batches = std::iter::from_fn(|| reader.next_batch().transpose());
        Ok((manifest, batches.collect::<Result<_, _>>()?))
    }

    #[test]
    fn what_is_written_is_read() {
        let (manifest, batches, bytes) = written();
        assert_eq!(read(&bytes).unwrap(), (manifest, batches));
    }

    #[test]
    fn a_cut_at_any_byte_and_any_flipped_bit_are_noticed() {
        let (_, _, bytes) = written();
        for at in 0..bytes.len() {
            assert!(read(&bytes[..at]).is_err(), "cut at {at}");
            for bit in 0..8 {
                let mut flipped = bytes.clone();
                flipped[at] ^= 1 << bit;
                assert!(read(&flipped).is_err(), "bit {bit} of byte {at}");
            }
        }
    }

    #[test]
    fn whole_frames_that_are_missing_moved_or_added_are_noticed() {
        let (_, batches, bytes) = written();
        let frame = 9 + 16 + batches[0].batch.size_bytes();
        let (rest, end) = bytes.split_at(bytes.len() - 9);
        let (start, both) = rest.split_at(rest.len() - 2 * frame);
        let (one, two) = both.split_at(frame);
        assert!(read(&[start, one, two, end].concat()).is_ok());
        for parts in [
            &[start, one, end][..],
            &[start, two, one, end],
            &[start, one, two, end, end],
        ] {
            assert!(read(&parts.concat()).is_err());
        }
    }
}
