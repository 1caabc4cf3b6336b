//! Keeps the host of a virtual machine out of a measurement.
//!
//! A guest gives unused memory back to its host. Whoever touches such a page next pays the host for it, which can
//! cost more than all the work of a broker; and whoever follows a contender that has just freed memory would not.

/// The smallest size of a page.
const PAGE_BYTES: usize = 4096;

/// Uses and frees memory, so that this many bytes of page cache get pages that the machine holds already.
pub fn touch_free_memory(bytes: u64) {
    // The host begins to take them back at once.
    let bytes = usize::try_from(bytes + bytes / 4).expect("it is a size of memory");
    let mut memory = vec![0_u8; bytes];
    for byte in memory.iter_mut().step_by(PAGE_BYTES) {
        *byte = 1;
    }
    std::hint::black_box(&memory);
}
