//! Holds: retention and compaction leave alone the records that the brokers' own work still needs.
//!
//! The broker sets a hold again before each round of retention or compaction, so it is not stored. The file `held` says
//! since when the hold has kept records beyond their time, so that a restart does not prolong it. Its body is:
//!
//! | bytes | field |
//! |---|---|
//! | 8 | time at which the wait began, in milliseconds |
//! | 8 | offset below which records were due for removal at that time |

use std::io;
use std::ops::Range;

use bytes::{Buf, BufMut, BytesMut};
use ottla_protocol::Offset;

use super::handle::Log;
use crate::codec::{decode_envelope, encode_envelope};
use crate::small_file;

const FILE: &str = "held";
const MAGIC: [u8; 4] = *b"OTHD";
const VERSION: u16 = 1;

/// Records that retention or compaction would remove now, if no hold kept them.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct OverdueRecords {
    pub offsets: Range<Offset>,
    /// Some of them are older than `max.compaction.lag.ms`.
    pub exceed_compaction_lag: bool,
}

/// The size of whole segments.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct HeldSize {
    pub bytes: u64,
    /// The part that is not in the object store, and so has to stay on the disk.
    pub local_bytes: u64,
}

/// Since a time, a log has been waiting to remove the records below an offset.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct HoldWait {
    pub since_ms: i64,
    pub below: Offset,
}

impl Log {
    /// Retention and compaction remove no record from this offset on. [`Offset::MAX`] ends the hold.
    pub fn set_hold(&self, from: Offset) {
        self.shared.inner.lock().held_from = from;
    }

    /// Retention removes only the records that had expired at this time. [`i64::MAX`] ends the hold.
    pub fn hold_retention_at(&self, time_ms: i64) {
        self.shared.inner.lock().held_at_ms = time_ms;
    }

    /// The overdue records from an offset on. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn overdue_records(
        &self,
        from: Offset,
        now_ms: i64,
        high_watermark: Offset,
    ) -> io::Result<Option<OverdueRecords>> {
        let from = from.max(self.state().log_start_offset);
        let expired = self.expired_below(now_ms, high_watermark)?;
        let need = self.need_by_key(from, now_ms, self.last_stable_offset(high_watermark))?;
        let need = need.filter(|it| it.is_due);
        let end = expired.max(need.map(|it| it.end));
        Ok(end.filter(|end| *end > from).map(|end| OverdueRecords {
            offsets: from..end,
            exceed_compaction_lag: need.is_some_and(|it| it.exceeds_lag),
        }))
    }

    /// Takes the overdue records of the holder that is furthest behind, and returns the wait for them. A wait lasts until
    /// that holder has passed the records with which it began. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn note_hold_wait(
        &self,
        overdue: Option<&Range<Offset>>,
        now_ms: i64,
    ) -> io::Result<Option<HoldWait>> {
        let (disk, path) = (&*self.shared.dir.disk, self.shared.directory.join(FILE));
        let saved = small_file::read(disk, &path)?;
        let Some(overdue) = overdue else {
            return saved
                .map_or(Ok(()), |_| disk.remove_file(&path))
                .map(|()| None);
        };
        let saved = saved.and_then(|it| decode(&it));
        if let Some(wait) = saved.filter(|it| overdue.start < it.below) {
            return Ok(Some(wait));
        }
        let mut body = BytesMut::new();
        body.put_i64(now_ms);
        body.put_i64(overdue.end.0);
        small_file::replace(disk, &path, &encode_envelope(MAGIC, VERSION, &body))?;
        Ok(Some(HoldWait {
            since_ms: now_ms,
            below: overdue.end,
        }))
    }
}

fn decode(bytes: &[u8]) -> Option<HoldWait> {
    let mut body = decode_envelope(MAGIC, VERSION, bytes).ok()?;
    Some(HoldWait {
        since_ms: body.try_get_i64().ok()?,
        below: Offset(body.try_get_i64().ok()?),
    })
}
