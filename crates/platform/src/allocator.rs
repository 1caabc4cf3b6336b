//! The C library's allocator: its settings, its statistics, and returning freed memory to the operating system.
//!
//! jemalloc returns freed memory no better than `malloc_trim` does, and mimalloc returns less (docs/internals/profiling.md).
#![allow(
    unsafe_code,
    reason = "the C library has no safe way to control its allocator"
)]

use std::cell::Cell;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// A thread that keeps running shrinks its arena at most this often.
const SHRINK_INTERVAL: Duration = Duration::from_secs(10);
/// Of all threads that end, at most one shrinks its arena in this time, because a busy thread may share that arena.
const SHRINK_AT_EXIT_INTERVAL: Duration = Duration::from_secs(1);

/// The parameters with which [`keep_freed_memory`] keeps the end of an arena, and their values.
#[cfg(target_env = "gnu")]
static KEEPING: Mutex<Vec<(libc::c_int, libc::c_int)>> = Mutex::new(Vec::new());

/// Keeps freed memory for the next buffers instead of returning it to the operating system.
///
/// A broker reads requests into buffers of up to some MiB and frees them soon after. With its default
/// thresholds, glibc returns such memory at once whenever it lies at the end of a heap, and the kernel
/// clears each page again: this costs a quarter of the throughput of large requests, in some runs and not
/// in others. The thresholds are those that glibc itself arrives at in a process that frees large buffers
/// (`DEFAULT_MMAP_THRESHOLD_MAX`).
///
/// It also turns off the fast bins. glibc merges them before each allocation of a KiB or more, which costs about 5% of the
/// CPU time when batches have that size.
#[cfg(target_env = "gnu")]
pub fn keep_freed_memory() {
    const MIB: libc::c_int = 1024 * 1024;
    let thresholds = [
        ("MALLOC_MMAP_THRESHOLD_", libc::M_MMAP_THRESHOLD, 32 * MIB),
        ("MALLOC_TRIM_THRESHOLD_", libc::M_TRIM_THRESHOLD, 32 * MIB),
        ("MALLOC_TOP_PAD_", libc::M_TOP_PAD, 16 * MIB),
    ];
    // Settings from the environment take precedence.
    let unset = thresholds
        .into_iter()
        .filter(|it| std::env::var_os(it.0).is_none());
    let mut keeping = KEEPING.lock();
    *keeping = unset.map(|it| (it.1, it.2)).collect();
    for &(parameter, bytes) in keeping.iter().chain(&[(libc::M_MXFAST, 0)]) {
        set_parameter(parameter, bytes);
    }
    keeping.retain(|it| it.0 != libc::M_MMAP_THRESHOLD);
}

#[cfg(target_env = "gnu")]
fn set_parameter(parameter: libc::c_int, bytes: libc::c_int) {
    // SAFETY: mallopt locks the allocator itself and accepts any value of these parameters; if it
    // rejects one, the old value stays.
    unsafe { libc::mallopt(parameter, bytes) };
}

/// Other C libraries do not have these thresholds.
#[cfg(not(target_env = "gnu"))]
pub fn keep_freed_memory() {}

/// Returns the free end of the calling thread's arena to the operating system.
///
/// glibc spreads threads over up to eight arenas for each core, and `malloc_trim` shrinks only that of the main thread.
/// After [`keep_freed_memory`], each of the others would stay as large as it has ever been, with up to 32 MiB unused.
#[cfg(target_env = "gnu")]
fn shrink_arena() {
    /// glibc considers shrinking an arena when a block of this size is freed (`FASTBIN_CONSOLIDATION_THRESHOLD`).
    const BLOCK_BYTES: usize = 64 << 10;
    // A worker of a runtime must not wait for another thread. It shrinks its arena the next time.
    let Some(keeping) = KEEPING.try_lock() else {
        return;
    };
    let block = std::hint::black_box(Vec::<u8>::with_capacity(BLOCK_BYTES));
    keeping.iter().for_each(|it| set_parameter(it.0, 0));
    drop(block);
    keeping.iter().for_each(|it| set_parameter(it.0, it.1));
}

#[cfg(not(target_env = "gnu"))]
fn shrink_arena() {}

/// Shrinks the arena of a thread that has run out of work, unless it has done so recently.
pub fn shrink_before_waiting() {
    thread_local!(static LAST: Cell<Instant> = Cell::new(Instant::now()));
    if LAST.get().elapsed() >= SHRINK_INTERVAL {
        LAST.set(Instant::now());
        shrink_arena();
    }
}

/// Shrinks the arena of a thread that is about to end, unless another such thread has done so recently.
pub fn shrink_before_exit() {
    static LAST: Mutex<Option<Instant>> = Mutex::new(None);
    let mut last = LAST.lock();
    if last.is_none_or(|it| it.elapsed() >= SHRINK_AT_EXIT_INTERVAL) {
        *last = Some(Instant::now());
        shrink_arena();
    }
}

/// The size of the heap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeapUsage {
    /// Allocated and not freed. Pages that were never written to count too, although they are not resident.
    pub live_bytes: u64,
    /// Freed, whether or not its pages have been returned.
    pub free_bytes: u64,
}

/// Walks the allocator's lists of free memory. `None` where the C library cannot.
pub fn heap_usage() -> Option<HeapUsage> {
    let report = heap_report()?;
    // The totals of all arenas come last.
    let size = |element: &str| {
        let (_, rest) = report.rsplit_once(element)?;
        let (_, rest) = rest.split_once("size=\"")?;
        rest.split_once('"')?.0.parse::<u64>().ok()
    };
    let free_bytes = size("<total type=\"fast\"")? + size("<total type=\"rest\"")?;
    let all_bytes = size("<system type=\"current\"")? + size("<total type=\"mmap\"")?;
    Some(HeapUsage {
        live_bytes: all_bytes.saturating_sub(free_bytes),
        free_bytes,
    })
}

/// The XML of `malloc_info`. The simpler `mallinfo2` would require glibc 2.33.
#[cfg(target_env = "gnu")]
fn heap_report() -> Option<String> {
    let (mut text, mut len) = (std::ptr::null_mut(), 0);
    // SAFETY: The stream refers to the two variables only until it is closed. After that, `text` is null or points to
    // `len` bytes from `malloc`, which are copied before they are freed.
    unsafe {
        let stream = libc::open_memstream(&raw mut text, &raw mut len);
        if stream.is_null() {
            return None;
        }
        libc::malloc_info(0, stream);
        libc::fclose(stream);
        let bytes =
            (!text.is_null()).then(|| std::slice::from_raw_parts(text.cast::<u8>(), len).to_vec());
        libc::free(text.cast());
        String::from_utf8(bytes?).ok()
    }
}

#[cfg(not(target_env = "gnu"))]
fn heap_report() -> Option<String> {
    None
}

/// Returns the free pages inside the heap to the operating system, which glibc does not do by itself.
#[derive(Clone, Copy, Debug, Default)]
pub struct HeapTrimmer {
    /// The least free memory since the last trim.
    returned_bytes: u64,
    runs_since_trim: u32,
}

impl HeapTrimmer {
    /// A trim locks the allocator, and the pages have to be cleared when they are used again. So it waits for this much.
    const GAIN_BYTES_MIN: u64 = 8 << 20;
    /// Returned pages become resident again when they are used briefly, while the amount of free memory stays the same.
    /// So one of this many runs trims in any case.
    const RUNS_PER_TRIM_MAX: u32 = 6;

    /// Whether the process is large enough for [`HeapTrimmer::run`].
    pub fn is_worthwhile() -> bool {
        !cfg!(ottla_sim)
            && crate::process::anonymous_bytes() > Some(2 * HeapTrimmer::GAIN_BYTES_MIN)
    }

    /// Trims the heap if enough has been freed since the last trim, or if that was long ago. Blocks.
    #[must_use]
    pub fn run(mut self) -> HeapTrimmer {
        if heap_usage().is_some_and(|it| self.is_due(it.free_bytes)) {
            // SAFETY: malloc_trim locks the allocator itself, and touches only free memory.
            #[cfg(target_env = "gnu")]
            unsafe {
                libc::malloc_trim(0)
            };
            self.returned_bytes = heap_usage().map_or(0, |it| it.free_bytes);
            self.runs_since_trim = 0;
        }
        self
    }

    fn is_due(&mut self, free_bytes: u64) -> bool {
        self.returned_bytes = self.returned_bytes.min(free_bytes);
        self.runs_since_trim += 1;
        free_bytes >= self.returned_bytes + HeapTrimmer::GAIN_BYTES_MIN
            || self.runs_since_trim >= HeapTrimmer::RUNS_PER_TRIM_MAX
    }
}

#[cfg(test)]
#[cfg(target_env = "gnu")]
mod tests {
    use super::*;

    /// Page faults of this thread.
    fn faults() -> u64 {
        let stat = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
        let (_, fields) = stat.rsplit_once(')').unwrap();
        fields.split_whitespace().nth(7).unwrap().parse().unwrap()
    }

    fn use_and_free(buffers: usize) {
        let filled: Vec<Vec<u8>> = (0..buffers).map(|_| vec![1; 1024 * 1024]).collect();
        std::hint::black_box(filled);
    }

    #[test]
    fn the_live_heap_includes_a_buffer() {
        let buffer = std::hint::black_box(Vec::<u8>::with_capacity(64 << 20));
        assert!(heap_usage().unwrap().live_bytes >= buffer.capacity() as u64);
    }

    #[test]
    fn a_trim_is_due_when_enough_was_freed_since_the_heap_was_fullest() {
        let mut trimmer = HeapTrimmer {
            returned_bytes: 100 << 20,
            runs_since_trim: 0,
        };
        assert_eq!(
            [101, 50, 57, 58].map(|mib| trimmer.is_due(mib << 20)),
            [false, false, false, true]
        );
    }

    #[test]
    fn a_trim_is_due_after_some_runs_even_if_nothing_was_freed() {
        let mut trimmer = HeapTrimmer::default();
        assert_eq!(
            [0; 6].map(|bytes| trimmer.is_due(bytes)),
            [false, false, false, false, false, true]
        );
    }

    #[test]
    fn freed_buffers_are_used_again_until_the_arena_is_shrunk() {
        keep_freed_memory();
        // A block of another thread can lie at the end of the arena for a while.
        let is_returned = (0..100).any(|_| {
            use_and_free(8);
            shrink_arena();
            let before = faults();
            use_and_free(8);
            // With huge pages, a few faults are enough.
            faults() - before >= 3
        });
        assert!(is_returned);
        use_and_free(8);
        let before = faults();
        for _ in 0..10 {
            use_and_free(8);
        }
        let pages = 10 * 8 * 1024 / 4;
        assert!(faults() - before < pages / 10);
    }
}
