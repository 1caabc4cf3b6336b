//! Reads the records that are copied into dead letters.

use std::io;

use ottla_protocol::Offset;
use ottla_protocol::frame_part::FramePart;
use ottla_protocol::records::{
    BatchHeader, Batches, Compression, CompressionError, Record, RecordReaders, ResumableRecords,
};
use ottla_replication::{FetchIsolation, Partition};
use ottla_storage::ReadError;

use crate::context::BrokerContext;

pub(super) struct LetterRecords {
    log: Partition,
    readers: RecordReaders,
    /// The batch that was read last.
    batch: Option<(BatchHeader, ResumableRecords)>,
    /// What it has returned last.
    last: Option<Result<Record, CompressionError>>,
}

impl LetterRecords {
    /// Downloads the batch at `first` if it is only in the object store.
    pub(super) async fn open(
        broker: &BrokerContext,
        log: &Partition,
        first: Option<Offset>,
    ) -> io::Result<LetterRecords> {
        let mut records = LetterRecords {
            log: log.clone(),
            readers: broker.fetches.readers.clone(),
            batch: None,
            last: None,
        };
        let remote = log.watermarks().log_start_offset..log.log().first_local_offset();
        if let Some(offset) = first.filter(|it| remote.contains(it)) {
            let read = broker.remote_reader()?.read_batch(log, offset).await?;
            records.begin(read.slices, offset)?;
        }
        Ok(records)
    }

    /// The record, or why there is none to copy. The offsets of the calls must ascend. Blocks.
    ///
    /// # Errors
    /// The disk fails. The kind is `WouldBlock` if the record is only in the object store.
    pub(super) fn at(&mut self, offset: Offset) -> io::Result<Result<Record, String>> {
        if self
            .batch
            .as_ref()
            .is_none_or(|it| it.0.next_offset() <= offset)
        {
            let slices = match self
                .log
                .read(offset, 1, true, FetchIsolation::ReadUncommitted)
            {
                Ok(data) => data.records.slices,
                Err(ReadError::OffsetOutOfRange { .. }) => Vec::new(),
                Err(ReadError::Io(error)) => return Err(error),
                Err(ReadError::Remote) => {
                    return Err(io::Error::new(io::ErrorKind::WouldBlock, ReadError::Remote));
                }
            };
            self.begin(slices, offset)?;
        }
        let offset_of = |read: &Result<Record, CompressionError>| match read {
            Ok(record) => record.offset,
            Err(CompressionError::Oversized(it)) => it.head.offset,
            // The rest of the batch is damaged.
            Err(_) => offset,
        };
        if let Some((_, records)) = &mut self.batch
            && self.last.as_ref().is_none_or(|it| offset_of(it) < offset)
        {
            records.skip_to(offset);
            self.last = records.next();
        }
        Ok(
            match self.last.as_ref().filter(|it| offset_of(it) == offset) {
                Some(read) => read.as_ref().cloned().map_err(ToString::to_string),
                None => Err("it is no longer in its topic".to_owned()),
            },
        )
    }

    /// That of the record that was read last.
    pub(super) fn compression(&self) -> Compression {
        let codec = self
            .batch
            .as_ref()
            .and_then(|it| it.0.attributes.compression());
        codec.unwrap_or(Compression::None)
    }

    /// The next letters will probably be for offsets from `next` on.
    pub(super) fn pause(self, next: Offset) {
        if let Some((_, records)) = self.batch {
            records.pause(
                next,
                self.last
                    .and_then(Result::ok)
                    .filter(|it| it.offset >= next),
            );
        }
    }

    fn begin(&mut self, slices: Vec<FramePart>, offset: Offset) -> io::Result<()> {
        (self.batch, self.last) = (None, None);
        if let Some(batch) = slices
            .into_iter()
            .find_map(|it| Batches(it.bytes).next()?.ok())
        {
            self.batch = Some((batch.header, self.readers.records(&batch, offset)?));
        }
        Ok(())
    }
}
