//! How fast the machine can make large appends durable, without a network or a broker.
//!
//! A round appends five batches of 64 KiB to each of six files, and ends when all of that is on the disk.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Barrier;
use std::time::Instant;

use rustix::fs::{FallocateFlags, fallocate, syncfs};

use crate::memory::touch_free_memory;

pub(crate) const FILES: usize = 6;
const APPEND_BYTES: usize = 5 * (64 << 10);
const ROUNDS: usize = 400;
pub const TOTAL_BYTES: usize = FILES * APPEND_BYTES * ROUNDS;

#[derive(Clone, Copy, Debug)]
pub enum DurableMode {
    InTurn,
    WholeFileSystem,
    ThreadForEachFile,
}

impl DurableMode {
    pub const ALL: [DurableMode; 3] =
        [Self::InTurn, Self::WholeFileSystem, Self::ThreadForEachFile];

    pub fn title(self) -> &'static str {
        match self {
            Self::InTurn => "fdatasync in turn",
            Self::WholeFileSystem => "syncfs",
            Self::ThreadForEachFile => "a thread for each file",
        }
    }

    /// Returns MiB/s. Blocks.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn measure(self, directory: &Path) -> io::Result<f64> {
        let (files, data) = (
            create_files(directory, APPEND_BYTES * ROUNDS)?,
            vec![7; APPEND_BYTES],
        );
        let begun = Instant::now();
        match self {
            Self::InTurn => in_rounds(&files, &data, || files.iter().try_for_each(File::sync_data)),
            Self::WholeFileSystem => in_rounds(&files, &data, || Ok(syncfs(&files[0])?)),
            Self::ThreadForEachFile => in_threads(&files, &data),
        }?;
        Ok((TOTAL_BYTES >> 20) as f64 / begun.elapsed().as_secs_f64())
    }

    /// The MiB/s of the fastest mode. Blocks.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn best(directory: &Path) -> io::Result<f64> {
        let mut all = Self::ALL.into_iter();
        all.try_fold(0.0, |best, mode| Ok(mode.measure(directory)?.max(best)))
    }
}

/// Creates the files with their space, and prepares the machine for a measurement.
pub(crate) fn create_files(directory: &Path, bytes_each: usize) -> io::Result<Vec<File>> {
    let create = |_| {
        let file = tempfile::tempfile_in(directory)?;
        fallocate(&file, FallocateFlags::KEEP_SIZE, 0, bytes_each as u64)?;
        Ok(file)
    };
    let files = (0..FILES).map(create).collect::<io::Result<Vec<File>>>()?;
    syncfs(&files[0])?;
    touch_free_memory(TOTAL_BYTES as u64);
    Ok(files)
}

fn in_rounds(files: &[File], data: &[u8], sync: impl Fn() -> io::Result<()>) -> io::Result<()> {
    (0..ROUNDS).try_for_each(|_| {
        files.iter().try_for_each(|mut it| it.write_all(data))?;
        sync()
    })
}

fn in_threads(files: &[File], data: &[u8]) -> io::Result<()> {
    let round_end = Barrier::new(files.len());
    let append_all = |mut file: &File| {
        let mut result = Ok(());
        // After an error, the others still wait for this thread in each round.
        for _ in 0..ROUNDS {
            result = result
                .and_then(|()| file.write_all(data))
                .and_then(|()| file.sync_data());
            round_end.wait();
        }
        result
    };
    std::thread::scope(|scope| {
        let threads = Vec::from_iter(files.iter().map(|it| scope.spawn(|| append_all(it))));
        threads
            .into_iter()
            .try_for_each(|it| it.join().expect("a writer does not panic"))
    })
}
