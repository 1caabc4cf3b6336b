//! Mapped files: views of a file's bytes without copying. Uses `unsafe`.
//!
//! Invariants, guaranteed by the callers as described at [`Mapping`]: a byte is viewed only after it was
//! written, is never written again, and is not truncated while a view exists. A read error of the disk
//! under a mapping ends the process (SIGBUS): data that may not be in memory is fetched before it is
//! accessed, from Linux 5.14 on.
//!
//! Pages that were read through a mapping count as memory of the process. So they are unmapped again once their
//! views are gone; the page cache keeps them.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use memmap2::{Advice, MmapOptions, MmapRaw, UncheckedAdvice};
use parking_lot::Mutex;

use super::{Mapping, page_cache};

/// Pages are unmapped once dropped views span this many bytes.
const UNMAP_BYTES: usize = 1 << 20;
/// A page fault also maps pages before its own, but not beyond its page table.
const PAGE_TABLE_BYTES: usize = 2 << 20;

/// A whole mapping.
#[derive(Debug)]
pub(super) struct MappedFile(Arc<MappedPages>);

/// What a mapping shares with its views.
#[derive(Debug)]
struct MappedPages {
    raw: MmapRaw,
    /// Covers the dropped views whose pages may still be mapped.
    viewed: Mutex<Option<Range<usize>>>,
}

impl MappedFile {
    /// Maps the first `len` bytes, which must not be 0.
    pub(super) fn new(file: &File, len: u64) -> io::Result<MappedFile> {
        let len = usize::try_from(len).map_err(|_| io::Error::from(io::ErrorKind::OutOfMemory))?;
        let raw = MmapOptions::new().len(len).map_raw_read_only(file)?;
        let viewed = Mutex::default();
        Ok(MappedFile(Arc::new(MappedPages { raw, viewed })))
    }
}

impl MappedPages {
    /// Notes that a view was dropped.
    fn release(&self, view: Range<usize>) {
        let mut viewed = self.viewed.lock();
        let earlier = viewed.take().unwrap_or_else(|| view.clone());
        let both = earlier.start.min(view.start)..earlier.end.max(view.end);
        if both.len() < UNMAP_BYTES {
            *viewed = Some(both);
            return;
        }
        drop(viewed);
        if both.len() <= earlier.len() + view.len() + UNMAP_BYTES {
            self.unmap(both);
        } else {
            self.unmap(earlier);
            self.unmap(view);
        }
    }

    fn unmap(&self, range: Range<usize>) {
        let in_page_table = (self.raw.as_ptr().addr() + range.start) % PAGE_TABLE_BYTES;
        let start = range.start.saturating_sub(in_page_table);
        // SAFETY: the mapping is shared and read-only, so no content is lost: other views of these pages get the
        // same bytes from the file again.
        let _ = unsafe {
            self.raw
                .unchecked_advise_range(UncheckedAdvice::DontNeed, start, range.end - start)
        };
    }
}

impl Mapping for MappedFile {
    fn slice(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        let outside = || io::Error::from(io::ErrorKind::UnexpectedEof);
        let start = usize::try_from(offset).map_err(|_| outside())?;
        let end = start.checked_add(len).ok_or_else(outside)?;
        if end > self.0.raw.len() {
            return Err(outside());
        }
        if len == 0 {
            return Ok(Bytes::new());
        }
        Ok(Bytes::from_owner(MappedSlice {
            pages: Arc::clone(&self.0),
            start,
            len,
        }))
    }

    fn is_zero_copy(&self) -> bool {
        true
    }

    fn prefetch(&self, offset: u64, len: usize) -> io::Result<()> {
        let Ok(offset) = usize::try_from(offset) else {
            return Ok(());
        };
        let len = len.min(self.0.raw.len().saturating_sub(offset));
        // Fetching bytes that are in memory costs several times more than this check.
        if len == 0 || page_cache::holds_mapped(&self.0.raw, offset, len) {
            return Ok(());
        }
        load_pages(&self.0.raw, offset, len)
    }
}

/// Reads the pages from the disk, and fails if accessing them would raise SIGBUS.
#[cfg(target_os = "linux")]
fn load_pages(mapping: &MmapRaw, offset: usize, len: usize) -> io::Result<()> {
    use rustix::io::Errno;
    // The kernel's own readahead works while these bytes are sent, and in large groups of pages.
    // `WillNeed` reads single pages, for several times the CPU time.
    let _ = mapping.advise(Advice::Sequential);
    let populated = mapping.advise_range(Advice::PopulateRead, offset, len);
    let is_lost = |error: &io::Error| {
        let lost = [Errno::FAULT, Errno::HWPOISON, Errno::IO].map(Errno::raw_os_error);
        error
            .raw_os_error()
            .is_some_and(|code| lost.contains(&code))
    };
    match populated {
        Err(error) if is_lost(&error) => Err(Errno::IO.into()),
        // Older kernels do not have this call; a page may then have to be waited for later.
        Err(_) | Ok(()) => Ok(()),
    }
}

/// Other systems only take a hint, and report no read error.
#[cfg(not(target_os = "linux"))]
fn load_pages(mapping: &MmapRaw, offset: usize, len: usize) -> io::Result<()> {
    let _ = mapping.advise_range(Advice::WillNeed, offset, len);
    Ok(())
}

/// Part of a mapping that had been written when the view was created.
struct MappedSlice {
    pages: Arc<MappedPages>,
    start: usize,
    len: usize,
}

impl AsRef<[u8]> for MappedSlice {
    fn as_ref(&self) -> &[u8] {
        // SAFETY: `start + len` was checked to lie inside the mapping, which `pages` keeps alive as long as
        // the view. The reference covers only bytes that the caller of `slice` guarantees to have been
        // written before, and never to be written or truncated while it exists (see `Mapping`); the
        // directory lock keeps other brokers out.
        unsafe { std::slice::from_raw_parts(self.pages.raw.as_ptr().add(self.start), self.len) }
    }
}

impl Drop for MappedSlice {
    fn drop(&mut self) {
        self.pages.release(self.start..self.start + self.len);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::is_unreadable;

    /// What the process is charged for a mapping.
    #[cfg(target_os = "linux")]
    fn resident_kib(mapped: &MappedFile) -> usize {
        let maps = std::fs::read_to_string("/proc/self/smaps").unwrap();
        let start = format!("{:x}-", mapped.0.raw.as_ptr().addr());
        let mut lines = maps.lines().skip_while(|line| !line.starts_with(&start));
        let resident = lines.find_map(|line| line.strip_prefix("Rss:")).unwrap();
        resident.trim_end_matches("kB").trim().parse().unwrap()
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn pages_that_were_read_do_not_stay_in_the_process() {
        let file = tempfile::tempfile().unwrap();
        std::os::unix::fs::FileExt::write_all_at(&file, &vec![7; 32 << 20], 0).unwrap();
        let mapped = MappedFile::new(&file, 32 << 20).unwrap();
        let kept = mapped.slice(5, 10).unwrap();
        let expected = vec![7; 10_000];
        for readers in [&[0][..], &[0, 16 << 20]] {
            for offset in (0..16_000_000).step_by(expected.len()) {
                for start in readers {
                    assert!(mapped.slice(start + offset, expected.len()).unwrap() == expected);
                }
            }
            assert!(resident_kib(&mapped) <= 6 << 10);
        }
        assert_eq!(kept, [7; 10][..]);
    }

    #[test]
    fn any_range_may_be_fetched_but_views_must_be_inside_the_mapping() {
        let file = tempfile::tempfile().unwrap();
        std::os::unix::fs::FileExt::write_all_at(&file, &[7; 10_000], 0).unwrap();
        let mapped = MappedFile::new(&file, 1 << 16).unwrap();
        for (offset, len) in [(0, 10_000), (4_097, 1), (1 << 16, 1), (u64::MAX, 1)] {
            mapped.prefetch(offset, len).unwrap();
        }
        if cfg!(target_os = "linux") {
            // As if the disk could not read: accessing these bytes would raise SIGBUS.
            let error = mapped.prefetch(9_999, 1 << 20).unwrap_err();
            assert!(is_unreadable(&error), "{error}");
        }
        assert_eq!(mapped.slice(9_990, 10).unwrap(), [7; 10][..]);
        assert_eq!(
            mapped.slice(1 << 16, 1).unwrap_err().kind(),
            io::ErrorKind::UnexpectedEof
        );
    }
}
