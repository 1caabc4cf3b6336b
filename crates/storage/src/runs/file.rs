//! The file of one run, `FROM-TO.due`, `FROM-TO.keys` or `FROM-TO.history`. All integers are big-endian.
//!
//! | part | contents |
//! |---|---|
//! | blocks | up to 170 entries of 24 bytes (16 for the sort key, 8 for the offset), then their CRC-32C |
//! | footer | an [envelope](crate::codec) `OTRN`: Raft group ID, first offset, end offset, leader epoch of the last offset, number of entries, first entry of each block, and the byte 1 |
//! | 4 bytes | the length of the footer |

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use bytes::{Buf, BufMut, BytesMut};
use ottla_platform::disk::{Disk, DiskFile, OpenMode};
use ottla_protocol::{LeaderEpoch, Offset};

use crate::codec::{MalformedData, decode_envelope, encode_envelope, get_list, put_list};
use crate::small_file::{TEMPORARY_SUFFIX, temporary_path};

const MAGIC: [u8; 4] = *b"OTRN";
const VERSION: u16 = 1;
const ENTRY_BYTES: usize = 24;
pub(super) const BLOCK_ENTRIES: usize = 170;
const BLOCK_BYTES: usize = BLOCK_ENTRIES * ENTRY_BYTES + 4;
const WRITE_BYTES: usize = 256 << 10;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum RunKind {
    /// One entry for each record.
    Due,
    /// One entry for the newest record of each key.
    Keys,
    /// One entry for each record that has a key.
    History,
}

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct RunEntry {
    pub(crate) key: [i64; 2],
    pub(crate) offset: Offset,
}

/// What a run was derived from.
#[derive(Clone, Debug)]
pub(super) struct RunSource {
    pub(super) group_id: u64,
    pub(super) offsets: Range<Offset>,
    pub(super) last_epoch: LeaderEpoch,
}

#[derive(Debug)]
pub(crate) struct Run {
    pub(super) path: PathBuf,
    pub(super) source: RunSource,
    pub(super) count: u64,
    /// The first entry of each block.
    pub(super) firsts: Vec<RunEntry>,
    /// Its footer lacks the last byte. The purge of a compacted log may then have removed keys that exist.
    pub(super) may_lack_keys: bool,
    /// A read has found the file corrupt or missing.
    pub(super) is_damaged: AtomicBool,
}

impl RunKind {
    pub(crate) const ALL: [RunKind; 3] = [RunKind::Due, RunKind::Keys, RunKind::History];

    pub(super) fn suffix(self) -> &'static str {
        match self {
            RunKind::Due => ".due",
            RunKind::Keys => ".keys",
            RunKind::History => ".history",
        }
    }
}

/// Also true for one that is being written.
pub(crate) fn is_run_file(name: &str) -> bool {
    let name = name.strip_suffix(TEMPORARY_SUFFIX).unwrap_or(name);
    RunKind::ALL.iter().any(|it| name.ends_with(it.suffix()))
}

impl RunEntry {
    fn put(&self, to: &mut BytesMut) {
        [self.key[0], self.key[1], self.offset.0]
            .into_iter()
            .for_each(|it| to.put_i64(it));
    }

    fn get(from: &mut &[u8]) -> Result<RunEntry, MalformedData> {
        Ok(RunEntry {
            key: [from.try_get_i64()?, from.try_get_i64()?],
            offset: Offset(from.try_get_i64()?),
        })
    }
}

impl Run {
    /// Without the footer.
    pub(crate) fn size_bytes(&self) -> u64 {
        self.count * ENTRY_BYTES as u64 + 4 * self.firsts.len() as u64
    }

    /// Writes sorted entries to a new file. It replaces a run with the same offsets.
    pub(super) fn write(
        disk: &dyn Disk,
        (directory, kind): (&Path, RunKind),
        source: RunSource,
        entries: impl Iterator<Item = io::Result<RunEntry>>,
    ) -> io::Result<Run> {
        let Range { start, end } = source.offsets;
        let path = directory.join(format!("{:020}-{:020}{}", start.0, end.0, kind.suffix()));
        let mut run = Run {
            path,
            source,
            count: 0,
            firsts: Vec::new(),
            may_lack_keys: false,
            is_damaged: AtomicBool::new(false),
        };
        let unfinished = temporary_path(&run.path);
        let file = disk.open(&unfinished, OpenMode::Truncate)?;
        match run
            .fill(&*file, entries)
            .and_then(|()| disk.rename(&unfinished, &run.path))
        {
            Ok(()) => Ok(run),
            Err(error) => {
                // Otherwise it is removed when the log is opened again.
                let _ = disk.remove_file(&unfinished);
                Err(error)
            }
        }
    }

    fn fill(
        &mut self,
        file: &dyn DiskFile,
        entries: impl Iterator<Item = io::Result<RunEntry>>,
    ) -> io::Result<()> {
        let (mut entries, mut buffer, mut position) = (entries.fuse(), BytesMut::new(), 0);
        loop {
            let start = buffer.len();
            for entry in entries.by_ref().take(BLOCK_ENTRIES) {
                let entry = entry?;
                if buffer.len() == start {
                    self.firsts.push(entry);
                }
                entry.put(&mut buffer);
                self.count += 1;
            }
            if buffer.len() == start {
                break;
            }
            buffer.put_u32(crc32c::crc32c(&buffer[start..]));
            if buffer.len() >= WRITE_BYTES {
                file.write_all_at(&buffer, position)?;
                position += buffer.len() as u64;
                buffer.clear();
            }
        }
        let mut body = BytesMut::new();
        body.put_u64(self.source.group_id);
        body.put_i64(self.source.offsets.start.0);
        body.put_i64(self.source.offsets.end.0);
        body.put_i32(self.source.last_epoch.0);
        body.put_u64(self.count);
        put_list(&mut body, &self.firsts, |to, it| it.put(to));
        body.put_u8(1);
        let footer = encode_envelope(MAGIC, VERSION, &body);
        buffer.put_slice(&footer);
        buffer.put_u32(u32::try_from(footer.len()).map_err(io::Error::other)?);
        file.write_all_at(&buffer, position)?;
        file.sync_data()
    }

    /// Reads the footer. Returns `None` if it is damaged.
    pub(super) fn load(disk: &dyn Disk, path: PathBuf) -> io::Result<Option<Run>> {
        let (file, mut length) = (disk.open(&path, OpenMode::Read)?, [0; 4]);
        let Some(end) = file
            .len()?
            .checked_sub(4)
            .filter(|end| file.read_exact_at(&mut length, *end).is_ok())
        else {
            return Ok(None);
        };
        // The footer has less than 1 % of a large file.
        let length = u64::from(u32::from_be_bytes(length));
        let Some(start) = end
            .checked_sub(length)
            .filter(|_| length <= end / 100 + 1024)
        else {
            return Ok(None);
        };
        let mut footer = vec![0; length as usize];
        let decode = |mut body: &[u8]| {
            let source = RunSource {
                group_id: body.try_get_u64()?,
                offsets: Offset(body.try_get_i64()?)..Offset(body.try_get_i64()?),
                last_epoch: LeaderEpoch(body.try_get_i32()?),
            };
            let (count, firsts) = (
                body.try_get_u64()?,
                get_list(&mut body, ENTRY_BYTES, RunEntry::get)?,
            );
            Ok(Run {
                path,
                source,
                count,
                firsts,
                may_lack_keys: body.is_empty(),
                is_damaged: AtomicBool::new(false),
            })
        };
        let is_read = file.read_exact_at(&mut footer, start).is_ok();
        Ok(decode_envelope(MAGIC, VERSION, &footer)
            .and_then(decode)
            .ok()
            .filter(|_| is_read))
    }

    pub(super) fn read_block(
        &self,
        file: &Arc<dyn DiskFile>,
        block: usize,
    ) -> io::Result<Vec<RunEntry>> {
        let count =
            (self.count - (block * BLOCK_ENTRIES) as u64).min(BLOCK_ENTRIES as u64) as usize;
        let bytes = &mut [0; BLOCK_BYTES][..count * ENTRY_BYTES + 4];
        file.read_exact_at(bytes, (block * BLOCK_BYTES) as u64)?;
        let (mut entries, crc) = bytes.split_at(count * ENTRY_BYTES);
        if crc != crc32c::crc32c(entries).to_be_bytes() {
            return Err(io::Error::other(format!(
                "{} is corrupt, and will be built again",
                self.path.display()
            )));
        }
        if RunEntry::get(&mut &*entries).ok() != Some(self.firsts[block]) {
            let text = format!("{} has been replaced by another run", self.path.display());
            return Err(io::Error::new(io::ErrorKind::NotFound, text));
        }
        Ok((0..count)
            .map(|_| RunEntry::get(&mut entries).expect("the block has this many"))
            .collect())
    }
}
