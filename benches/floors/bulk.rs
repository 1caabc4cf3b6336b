//! 2 GiB into a file and out again, in the pieces of the scenario `bulk`.

use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;

use ottla_benches::memory::touch_free_memory;
use rustix::fs::{FallocateFlags, fallocate, sendfile};

use crate::loopback::exchange;

const BATCH_BYTES: usize = 65_000;
/// A MiB for each of six partitions.
const RESPONSE_BYTES: usize = 96 * BATCH_BYTES;
const BYTES: usize = 344 * RESPONSE_BYTES;

pub(crate) fn measure(folder: &Path) -> io::Result<[(String, f64); 2]> {
    let file = tempfile::tempfile_in(folder)?;
    fallocate(&file, FallocateFlags::KEEP_SIZE, 0, BYTES as u64)?;
    touch_free_memory(BYTES as u64);
    let gib = BYTES as f64 / f64::from(1 << 30);
    Ok([
        (
            "produce (receive, checksum, append), CPU s/GiB".to_owned(),
            produce(&file)? / gib,
        ),
        (
            "consume (sendfile), CPU s/GiB".to_owned(),
            consume(&file)? / gib,
        ),
    ])
}

fn produce(mut file: &File) -> io::Result<f64> {
    let (mut batch, sent) = (vec![0; BATCH_BYTES], vec![7; BATCH_BYTES]);
    let (cpu, ()) = exchange(
        |mut socket| {
            for _ in 0..BYTES / BATCH_BYTES {
                socket.read_exact(&mut batch)?;
                std::hint::black_box(crc32c::crc32c(&batch));
                file.write_all(&batch)?;
            }
            Ok(())
        },
        |mut socket| (0..BYTES / BATCH_BYTES).try_for_each(|_| socket.write_all(&sent)),
    )?;
    Ok(cpu)
}

fn consume(file: &File) -> io::Result<f64> {
    let (cpu, ()) = exchange(
        |mut socket| {
            let mut position = 0;
            while socket.read(&mut [0])? > 0 {
                let mut left = RESPONSE_BYTES;
                while left > 0 {
                    left -= sendfile(&socket, file, Some(&mut position), left)?;
                }
            }
            Ok(())
        },
        |mut socket| {
            let mut response = vec![0; RESPONSE_BYTES];
            for _ in 0..BYTES / RESPONSE_BYTES {
                socket.write_all(&[0])?;
                socket.read_exact(&mut response)?;
            }
            Ok(())
        },
    )?;
    Ok(cpu)
}
