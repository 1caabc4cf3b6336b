//! A volume like the default disk of a cloud: ext4 that writes at most 125 MiB/s, and whose syncs take a millisecond or more.
//!
//! It needs root, a C compiler and the `blkio` controller of cgroup v1. The delay comes from a preloaded library, so a
//! static program ignores it. Such a disk also allows only 3,000 requests a second. That is counted and not enforced, because
//! the kernel would apply the limit before it merges requests.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use rustix::fs::OFlags;
use tempfile::TempDir;

pub const VOLUME_MIB_PER_SECOND: u32 = 125;
const IMAGE_BYTES: u64 = 14 << 30;
const THROTTLE: &str = "/sys/fs/cgroup/blkio/blkio.throttle.write_bps_device";
const LIBRARY: &str = "slow_sync.so";

/// It is removed when it is dropped.
pub struct CloudVolume {
    place: TempDir,
    /// Such as `loop3`.
    device: String,
    sync_delay: Duration,
}

impl CloudVolume {
    /// # Errors
    /// The machine lacks something that the volume needs.
    pub fn create(inside: &Path, sync_delay: Duration) -> io::Result<CloudVolume> {
        let place = TempDir::new_in(inside)?;
        File::create(place.path().join("image"))?.set_len(IMAGE_BYTES)?;
        fs::write(
            place.path().join("slow_sync.c"),
            include_str!("slow_sync.c"),
        )?;
        let device = shell(place.path(), "losetup --find --show --direct-io=on image")?;
        let volume = CloudVolume {
            place,
            device: device.trim().trim_start_matches("/dev/").to_owned(),
            sync_delay,
        };
        let (device, micros, rate) = (
            &volume.device,
            sync_delay.as_micros(),
            VOLUME_MIB_PER_SECOND << 20,
        );
        let script = format!(
            "cc -O2 -shared -fPIC -DDELAY_MICROS={micros} slow_sync.c -o {LIBRARY}
             mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0 /dev/{device}
             mkdir volume; mount /dev/{device} volume
             echo 256 > /sys/block/{device}/queue/max_sectors_kb
             echo $(cat /sys/block/{device}/dev) {rate} > {THROTTLE}"
        );
        shell(volume.place.path(), &script)?;
        Ok(volume)
    }

    pub fn path(&self) -> PathBuf {
        self.place.path().join("volume")
    }

    pub fn sync_delay(&self) -> Duration {
        self.sync_delay
    }

    /// The environment variable that delays the syncs of a process.
    pub fn preload(&self) -> (String, String) {
        let library = self.place.path().join(LIBRARY);
        ("LD_PRELOAD".to_owned(), library.display().to_string())
    }

    /// Whether the syncs of this process are delayed.
    pub fn delays(process_id: u32) -> bool {
        fs::read_to_string(format!("/proc/{process_id}/maps")).is_ok_and(|it| it.contains(LIBRARY))
    }

    /// The floor of an acknowledgement: the median milliseconds in which 16 KiB are overwritten and synced. Blocks.
    ///
    /// # Errors
    /// The volume cannot be written.
    pub fn sync_millis(&self) -> io::Result<f64> {
        const SYNCS: usize = 200;
        #[repr(align(4096))]
        struct Batch([u8; 16 << 10]);
        let (batch, path) = (Batch([7; _]), self.path().join("floor"));
        fs::write(&path, batch.0.repeat(SYNCS))?;
        let direct = OFlags::DIRECT.bits().cast_signed();
        let file = File::options()
            .write(true)
            .custom_flags(direct)
            .open(path)?;
        file.sync_data()?;
        let sync = |number| {
            let begun = Instant::now();
            file.write_all_at(&batch.0, (number * batch.0.len()) as u64)?;
            std::thread::sleep(self.sync_delay);
            file.sync_data().map(|()| begun.elapsed())
        };
        let mut times = (0..SYNCS).map(sync).collect::<io::Result<Vec<_>>>()?;
        times.sort();
        Ok(times[SYNCS / 2].as_secs_f64() * 1e3)
    }
}

impl Drop for CloudVolume {
    fn drop(&mut self) {
        let device = &self.device;
        let script = format!(
            "set +e; echo $(cat /sys/block/{device}/dev) 0 > {THROTTLE}; umount volume; losetup --detach /dev/{device}"
        );
        // A volume that was not completed has nothing to undo in some steps.
        let _ = shell(self.place.path(), &script);
    }
}

fn shell(directory: &Path, script: &str) -> io::Result<String> {
    let script = format!("PATH=$PATH:/usr/sbin; {script}");
    let output = Command::new("sh")
        .args(["-ec", &script])
        .current_dir(directory)
        .output()?;
    if !output.status.success() {
        return Err(io::Error::other(
            String::from_utf8_lossy(&output.stderr).into_owned(),
        ));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
