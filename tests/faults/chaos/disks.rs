//! A file system in memory for each broker's data. It becomes full when its size is reduced, so
//! that nothing has to be written for that.

use std::path::{Path, PathBuf};
use std::time::Duration;

use ottla_tests::wait;

use crate::faults::chaos::fault::BROKERS;
use crate::faults::chaos::namespaces::{PRIVATE, run_command};

/// The size of a file system that is not full, in bytes.
pub(crate) const SIZE_BYTES: u64 = 8 << 30;
/// Sizes have to be multiples of this.
const PAGE_BYTES: u64 = 4096;
/// The kernel rejects a size below the used space, and the broker may write between the two calls;
/// the resize is retried for this long.
const SHRUNK_WITHIN: Duration = Duration::from_secs(5);

/// The file systems. They disappear with the mount namespace.
pub(crate) struct BrokerDisks;

impl BrokerDisks {
    pub(crate) fn mount() -> Result<BrokerDisks, String> {
        for broker in 0..BROKERS {
            let directory = mount_point(broker);
            std::fs::create_dir_all(&directory)
                .map_err(|error| format!("cannot make {}: {error}", directory.display()))?;
            let size = format!("size={SIZE_BYTES}");
            let at = directory.display().to_string();
            run_command("mount", &["-t", "tmpfs", "-o", &size, "tmpfs", &at])?;
        }
        Ok(BrokerDisks)
    }

    /// Leaves this much free space, or a little more.
    pub(crate) fn fill(&self, broker: usize, left_bytes: u64) -> Result<(), String> {
        let mut why = String::new();
        let done = wait::poll(SHRUNK_WITHIN, || {
            let shrunk = used_bytes(&mount_point(broker)).and_then(|used| {
                let pages = (used + left_bytes).div_ceil(PAGE_BYTES);
                resize(broker, pages * PAGE_BYTES)
            });
            shrunk.map_err(|reason| why = reason).ok()
        });
        done.ok_or(why)
    }

    /// Gives all file systems their normal size again.
    pub(crate) fn free_space(&self) -> Result<(), String> {
        (0..BROKERS).try_for_each(|broker| resize(broker, SIZE_BYTES))
    }
}

fn resize(broker: usize, bytes: u64) -> Result<(), String> {
    let (size, at) = (format!("remount,size={bytes}"), mount_point(broker));
    run_command("mount", &["-o", &size, &at.display().to_string()])
}

fn used_bytes(directory: &Path) -> Result<u64, String> {
    let status = rustix::fs::statvfs(directory).map_err(|error| error.to_string())?;
    Ok((status.f_blocks - status.f_bfree) * status.f_frsize)
}

pub(crate) fn data_directory(broker: usize) -> PathBuf {
    mount_point(broker).join("data")
}

pub(crate) fn mount_point(broker: usize) -> PathBuf {
    Path::new(PRIVATE).join(format!("chaos/disk{broker}"))
}
