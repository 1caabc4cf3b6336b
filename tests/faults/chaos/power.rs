//! Disks that lose power: a real file system on a loop device for each broker.
//!
//! As in xfstests, a file system is shut down without a flush of its data or its journal, and mounted again. What has
//! reached the device stays whole: torn and reordered writes are left to the simulator.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use crate::faults::chaos::disks::{SIZE_BYTES, data_directory, mount_point};
use crate::faults::chaos::fault::BROKERS;
use crate::faults::chaos::namespaces::run_command;

/// Of the packages e2fsprogs and xfsprogs. `xfs_io` shuts ext4 down too.
pub(crate) const PROGRAMS: [&str; 3] = ["mkfs.ext4", "mkfs.xfs", "xfs_io"];
const FORMAT_WITH: [&str; BROKERS] = ["mkfs.ext4", "mkfs.xfs", "mkfs.ext4"];

/// The file systems. They and their devices disappear with the mount namespace.
#[derive(Default)]
pub(crate) struct LoopDisks {
    cuts: u32,
    /// Cuts after which the broker's files were shorter.
    cuts_with_loss: u32,
    lost_bytes: u64,
}

impl LoopDisks {
    pub(crate) fn create() -> Result<LoopDisks, String> {
        for (broker, program) in FORMAT_WITH.into_iter().enumerate() {
            let image = image(broker);
            fs::create_dir_all(mount_point(broker))
                .and_then(|()| File::create(&image)?.set_len(SIZE_BYTES))
                .map_err(|error| format!("cannot make {image}: {error}"))?;
            run_command(program, &["-q", &image])?;
            mount(broker)?;
        }
        Ok(LoopDisks::default())
    }

    /// Discards what a broker that was killed has not synced.
    pub(crate) fn cut_power(&mut self, broker: usize) -> Result<(), String> {
        let at = mount_point(broker).display().to_string();
        let size = || {
            size_bytes(&data_directory(broker))
                .map_err(|error| format!("cannot list {at}: {error}"))
        };
        let before = size()?;
        run_command("xfs_io", &["-x", "-c", "shutdown", &at])?;
        run_command("umount", &[&at])?;
        mount(broker)?;
        let lost = before.saturating_sub(size()?);
        self.cuts += 1;
        self.cuts_with_loss += u32::from(lost > 0);
        self.lost_bytes += lost;
        Ok(())
    }

    /// Prints what was discarded; an error if the run has proven no more than one with kills.
    pub(crate) fn report(&self) -> Result<(), String> {
        println!(
            "power: cuts={} cuts_with_loss={} unsynced_bytes_lost={}",
            self.cuts, self.cuts_with_loss, self.lost_bytes
        );
        match self.cuts_with_loss {
            0 => Err("no power cut has discarded anything; run for longer".to_owned()),
            _ => Ok(()),
        }
    }
}

fn image(broker: usize) -> String {
    format!("{}.img", mount_point(broker).display())
}

fn mount(broker: usize) -> Result<(), String> {
    let at = mount_point(broker).display().to_string();
    run_command("mount", &["-o", "loop", &image(broker), &at])
}

fn size_bytes(path: &Path) -> io::Result<u64> {
    if path.is_dir() {
        fs::read_dir(path)?
            .map(|entry| size_bytes(&entry?.path()))
            .sum()
    } else {
        Ok(path.metadata()?.len())
    }
}
