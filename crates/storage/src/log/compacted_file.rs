//! The file with the offset below which a log is compacted.

use std::io;

use bytes::{Buf, BufMut, BytesMut};
use ottla_protocol::Offset;

use super::shared::{LogInner, LogShared};
use crate::codec::{MalformedData, decode_envelope, encode_envelope};
use crate::small_file;

pub(super) const FILE: &str = "compacted";
const MAGIC: [u8; 4] = *b"OTCP";
const VERSION: u16 = 1;

impl LogShared {
    pub(super) fn read_compacted_to(&self) -> io::Result<Offset> {
        let bytes = small_file::read(&*self.dir.disk, &self.directory.join(FILE))?;
        Ok(bytes
            .and_then(|bytes| decode(&bytes).ok())
            .unwrap_or(Offset::ZERO))
    }

    /// Not durable: after a power failure some of the log may be compacted again.
    pub(super) fn save_compacted_to(&self, offset: Offset) -> io::Result<()> {
        self.write_compacted_to(offset)?;
        self.inner.lock().compacted_to = Some(offset);
        Ok(())
    }

    /// Lowers the offset before records from `offset` on are replaced. Durable once the directory is
    /// synced.
    pub(super) fn lower_compacted_to(
        &self,
        inner: &mut LogInner,
        offset: Offset,
    ) -> io::Result<()> {
        let saved = match inner.compacted_to {
            Some(known) => known,
            None => self.read_compacted_to()?,
        };
        if saved > offset {
            self.write_compacted_to(offset)?;
        }
        inner.compacted_to = Some(saved.min(offset));
        Ok(())
    }

    fn write_compacted_to(&self, offset: Offset) -> io::Result<()> {
        let mut body = BytesMut::new();
        body.put_i64(offset.0);
        let path = self.directory.join(FILE);
        small_file::replace(
            &*self.dir.disk,
            &path,
            &encode_envelope(MAGIC, VERSION, &body),
        )
    }
}

fn decode(bytes: &[u8]) -> Result<Offset, MalformedData> {
    Ok(Offset(
        decode_envelope(MAGIC, VERSION, bytes)?.try_get_i64()?,
    ))
}
