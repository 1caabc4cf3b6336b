//! Small requests, about 1,000 a second: receive, append, sync in one of several ways, respond.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::time::{Duration, Instant};

use rustix::fs::{FallocateFlags, OFlags, fallocate};

use crate::loopback::exchange;

const REQUESTS: usize = 1_000;
/// A batch with a record of 100 B.
const REQUEST_BYTES: usize = 170;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SyncCall {
    None,
    /// As Ottla does.
    Fdatasync,
    /// Write and sync in one call.
    ODsync,
    /// The file was filled with zeros, so that its length and its blocks do not change.
    FdatasyncOverZeros,
}

impl SyncCall {
    pub(crate) const ALL: [SyncCall; 4] = [
        Self::None,
        Self::Fdatasync,
        Self::ODsync,
        Self::FdatasyncOverZeros,
    ];

    fn title(self) -> &'static str {
        match self {
            Self::None => "no sync",
            Self::Fdatasync => "fdatasync",
            Self::ODsync => "O_DSYNC",
            Self::FdatasyncOverZeros => "fdatasync over zeros",
        }
    }

    fn create(self, folder: &Path) -> io::Result<File> {
        let mut options = File::options();
        if self == Self::ODsync {
            options.custom_flags(OFlags::DSYNC.bits().cast_signed());
        }
        let file = options
            .write(true)
            .create_new(true)
            .open(folder.join(self.title()))?;
        let len = (REQUESTS * REQUEST_BYTES) as u64;
        fallocate(&file, FallocateFlags::KEEP_SIZE, 0, len)?;
        if self == Self::FdatasyncOverZeros {
            for position in (0..len).step_by(4096) {
                file.write_all_at(&[0; 4096], position)?;
            }
        }
        file.sync_all()?;
        Ok(file)
    }
}

pub(crate) fn measure(folder: &Path, call: SyncCall) -> io::Result<[(String, f64); 2]> {
    let mut file = call.create(folder)?;
    let (cpu, mut latencies) = exchange(
        |mut socket| {
            let mut request = [0; REQUEST_BYTES];
            for _ in 0..REQUESTS {
                socket.read_exact(&mut request)?;
                file.write_all(&request)?;
                if matches!(call, SyncCall::Fdatasync | SyncCall::FdatasyncOverZeros) {
                    file.sync_data()?;
                }
                socket.write_all(&[0])?;
            }
            Ok(())
        },
        |mut socket| {
            let mut latencies = Vec::new();
            for _ in 0..REQUESTS {
                std::thread::sleep(Duration::from_millis(1));
                let begun = Instant::now();
                socket.write_all(&[7; REQUEST_BYTES])?;
                socket.read_exact(&mut [0])?;
                latencies.push(begun.elapsed());
            }
            Ok(latencies)
        },
    )?;
    latencies.sort();
    let title = call.title();
    Ok([
        (
            format!("small request, {title}: CPU, µs"),
            cpu * 1e6 / REQUESTS as f64,
        ),
        (
            format!("small request, {title}: p50, ms"),
            latencies[REQUESTS / 2].as_secs_f64() * 1e3,
        ),
    ])
}
