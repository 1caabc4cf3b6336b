//! What the page cache holds of a file. Asking reads nothing from the disk.

use std::fs::File;

use memmap2::{MmapOptions, MmapRaw};

/// Whether all pages of these bytes are in the page cache.
pub(super) fn holds(file: &File, offset: u64, len: usize) -> bool {
    // The first is many times quicker, but knows nothing before Linux 6.5, in some sandboxes and on overlayfs.
    len == 0 || holds_by_cachestat(file, offset, len) || holds_by_mincore(file, offset, len)
}

#[cfg(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
))]
fn holds_by_cachestat(file: &File, offset: u64, len: usize) -> bool {
    use std::os::fd::AsRawFd;

    const SYS_CACHESTAT: libc::c_long = 451;
    let range = [offset, len as u64];
    // Pages that are cached, dirty, being written, evicted, and recently evicted.
    let mut pages = [0_u64; 5];
    // SAFETY: the kernel reads `range` and writes `pages`, which have the layouts of `struct cachestat_range`
    // and `struct cachestat`, and accesses nothing else.
    let result = unsafe {
        libc::syscall(
            SYS_CACHESTAT,
            file.as_raw_fd(),
            &raw const range,
            &raw mut pages,
            0,
        )
    };
    let page = rustix::param::page_size() as u64;
    result == 0 && pages[0] >= (offset % page + len as u64).div_ceil(page)
}

#[cfg(not(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
)))]
fn holds_by_cachestat(_file: &File, _offset: u64, _len: usize) -> bool {
    false
}

fn holds_by_mincore(file: &File, offset: u64, len: usize) -> bool {
    let in_page = offset % rustix::param::page_size() as u64;
    let len = len + in_page as usize;
    let mapping = MmapOptions::new()
        .offset(offset - in_page)
        .len(len)
        .map_raw_read_only(file);
    mapping.is_ok_and(|mapping| holds_mapped(&mapping, 0, len))
}

/// Like [`holds`], for bytes inside a mapping that begins with a page.
pub(super) fn holds_mapped(mapping: &MmapRaw, offset: usize, len: usize) -> bool {
    assert!(offset + len <= mapping.len());
    let page = rustix::param::page_size();
    let start = offset - offset % page;
    let len = offset + len - start;
    let mut pages = vec![0; len.div_ceil(page)];
    // SAFETY: `start + len` lies inside the mapping; the call writes one byte for each page, of which `pages`
    // has as many, and accesses nothing else.
    let result = unsafe {
        let at = mapping.as_mut_ptr().add(start).cast();
        libc::mincore(at, len, pages.as_mut_ptr())
    };
    result == 0 && pages.iter().all(|page| page & 1 == 1)
}

/// Starts to read the missing pages of these bytes, and no others. Only a hint.
#[cfg(target_os = "linux")]
pub(super) fn load(file: &File, offset: u64, len: usize) {
    if let Some(len) = std::num::NonZeroU64::new(len as u64) {
        let _ = rustix::fs::fadvise(file, offset, Some(len), rustix::fs::Advice::WillNeed);
    }
}

#[cfg(not(target_os = "linux"))]
pub(super) fn load(_file: &File, _offset: u64, _len: usize) {}

/// Removes these bytes from the page cache, unless they are in use or not on the disk yet. Only a hint.
#[cfg(target_os = "linux")]
pub(super) fn evict(file: &File, offset: u64, len: usize) {
    // No length would mean the rest of the file.
    if let Some(len) = std::num::NonZeroU64::new(len as u64) {
        let _ = rustix::fs::fadvise(file, offset, Some(len), rustix::fs::Advice::DontNeed);
    }
}

#[cfg(not(target_os = "linux"))]
pub(super) fn evict(_file: &File, _offset: u64, _len: usize) {}

/// Starts to write these bytes to the disk. Only a hint: the next sync reports a write that fails.
#[cfg(target_os = "linux")]
pub(super) fn start_writeback(file: &File, offset: u64, len: u64) {
    use std::os::fd::AsRawFd;
    let (offset, len) = (offset.cast_signed(), len.cast_signed());
    // SAFETY: the call takes no pointers, and the descriptor is open.
    unsafe { libc::sync_file_range(file.as_raw_fd(), offset, len, libc::SYNC_FILE_RANGE_WRITE) };
}

#[cfg(not(target_os = "linux"))]
pub(super) fn start_writeback(_file: &File, _offset: u64, _len: u64) {}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt;

    use super::*;

    #[test]
    fn written_pages_are_in_memory_and_those_of_a_hole_are_not() {
        let file = tempfile::tempfile().unwrap();
        file.write_all_at(&[1; 10_000], 0).unwrap();
        file.set_len(16 << 20).unwrap();
        for holds in [holds, holds_by_mincore] {
            assert!(holds(&file, 5_000, 5_000) && holds(&file, 9_999, 1));
            assert!(!holds(&file, 9_999, 8 << 20) && !holds(&file, 8 << 20, 1));
        }
    }
}
