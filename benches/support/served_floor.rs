//! How fast any broker could make the batches of one producer durable on this machine.
//!
//! Unlike [`durable_floor`](crate::durable_floor), it has the work that the protocol requires, and nothing else. A producer copies
//! its records into batches, computes their checksums, and has at most five requests in flight over loopback, each with one batch
//! for each of six files. The server verifies the checksums, appends the batches, syncs them, and responds with one byte.

use std::fs::File;
use std::hint::black_box;
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Instant;

use parking_lot::Mutex;
use rustix::fs::syncfs;

use crate::durable_floor::{DurableMode, FILES, TOTAL_BYTES, create_files};

const RECORD_BYTES: usize = 1 << 10;
/// The size of a real batch with 63 such records. It does not end with a page, which makes the appends slower.
const BATCH_BYTES: usize = 61 + 63 * (RECORD_BYTES + 9);
const REQUEST_BYTES: usize = FILES * BATCH_BYTES;
const REQUESTS: usize = TOTAL_BYTES / REQUEST_BYTES;
/// The default size of a segment. On ext4, a file of more than 512 MiB needs a block for its extents, which each sync has to write.
const SEGMENT_BYTES: usize = 1 << 30;
/// Kafka's limit for an idempotent producer.
const IN_FLIGHT: usize = 5;
/// The numbers of requests that a sync may wait for. Fewer let the disk work while requests arrive, and more need fewer syncs.
pub const GROUP_SIZES: [usize; 3] = [1, 3, IN_FLIGHT];

type Request = Arc<Vec<u8>>;

/// Responds to each request when all files have synced it.
struct Responder {
    socket: TcpStream,
    synced: [usize; FILES],
    responded: usize,
}

impl Responder {
    fn note_synced(&mut self, files: std::ops::Range<usize>, requests: usize) -> io::Result<()> {
        self.synced[files].fill(requests);
        let everywhere = self.synced.into_iter().min().unwrap_or_default();
        let new = everywhere - std::mem::replace(&mut self.responded, everywhere);
        self.socket.write_all(&[0; IN_FLIGHT][..new])
    }
}

/// Returns MiB/s. Blocks.
///
/// # Errors
/// The files cannot be created.
///
/// # Panics
/// A file cannot be written.
pub fn measure(directory: &Path, mode: DurableMode, group_size: usize) -> io::Result<f64> {
    let (files, listener) = (
        create_files(directory, SEGMENT_BYTES)?,
        TcpListener::bind("127.0.0.1:0")?,
    );
    let client = TcpStream::connect(listener.local_addr()?)?;
    let (server, _) = listener.accept()?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let responder = Mutex::new(Responder {
        socket: server.try_clone()?,
        synced: [0; FILES],
        responded: 0,
    });
    let files_per_thread = match mode {
        DurableMode::ThreadForEachFile => 1,
        DurableMode::InTurn | DurableMode::WholeFileSystem => FILES,
    };
    let begun = Instant::now();
    std::thread::scope(|scope| {
        let mut writers = Vec::new();
        for (own, first) in files
            .chunks(files_per_thread)
            .zip((0..).step_by(files_per_thread))
        {
            let ((sender, requests), responder) = (channel(), &responder);
            writers.push(sender);
            scope.spawn(move || {
                let respond = |count| {
                    responder
                        .lock()
                        .note_synced(first..first + own.len(), count)
                };
                if let Err(error) = append((own, first), &requests, (mode, group_size), respond) {
                    // The client would wait forever.
                    let _ = responder.lock().socket.shutdown(std::net::Shutdown::Both);
                    panic!("cannot append: {error}");
                }
            });
        }
        scope.spawn(move || receive(server, &writers));
        produce(client)
    })?;
    Ok(((REQUESTS * REQUEST_BYTES) >> 20) as f64 / begun.elapsed().as_secs_f64())
}

/// The MiB/s of the fastest way that we know: each file has a thread, which syncs whatever has arrived. Blocks.
///
/// # Errors
/// The files cannot be created.
pub fn fastest(directory: &Path) -> io::Result<f64> {
    measure(directory, DurableMode::ThreadForEachFile, 1)
}

fn checksums(request: &[u8]) {
    for batch in request.chunks(BATCH_BYTES) {
        black_box(crc32c::crc32c(batch));
    }
}

/// Another thread builds requests in advance, as in Kafka's clients.
fn produce(mut socket: TcpStream) -> io::Result<()> {
    let ((recycle, empty), (built, ready)) = (channel::<Vec<u8>>(), channel());
    for _ in 0..2 * IN_FLIGHT {
        recycle
            .send(vec![0; REQUEST_BYTES])
            .map_err(io::Error::other)?;
    }
    std::thread::spawn(move || {
        let value = [7; RECORD_BYTES];
        empty.into_iter().try_for_each(|mut request| {
            for record in request.chunks_mut(RECORD_BYTES) {
                record.copy_from_slice(black_box(&value[..record.len()]));
            }
            checksums(&request);
            built.send(request)
        })
    });
    for (number, request) in ready.iter().take(REQUESTS).enumerate() {
        if number >= IN_FLIGHT {
            socket.read_exact(&mut [0])?;
        }
        socket.write_all(&request)?;
        recycle.send(request).map_err(io::Error::other)?;
    }
    socket.read_exact(&mut [0; IN_FLIGHT])
}

fn receive(mut socket: TcpStream, writers: &[Sender<Request>]) -> io::Result<()> {
    let mut buffers = [(); IN_FLIGHT].map(|()| Request::new(vec![0; REQUEST_BYTES]));
    for number in 0..REQUESTS {
        let request = &mut buffers[number % IN_FLIGHT];
        // The buffer's last request has been answered, so nothing else has it.
        socket.read_exact(&mut Arc::make_mut(request)[..])?;
        checksums(request);
        for writer in writers {
            writer.send(Arc::clone(request)).map_err(io::Error::other)?;
        }
    }
    Ok(())
}

/// `first` is the position of the first of these files among all.
fn append(
    (files, first): (&[File], usize),
    requests: &Receiver<Request>,
    (mode, group_size): (DurableMode, usize),
    respond: impl Fn(usize) -> io::Result<()>,
) -> io::Result<()> {
    let mut written = 0;
    while written < REQUESTS {
        let group = requests.iter().take(group_size.min(REQUESTS - written));
        let group = Vec::from_iter(group.chain(requests.try_iter()));
        if group.is_empty() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        for (mut file, number) in files.iter().zip(first..) {
            let batches = group
                .iter()
                .map(|it| io::IoSlice::new(&it[number * BATCH_BYTES..][..BATCH_BYTES]));
            if file.write_vectored(&Vec::from_iter(batches))? < group.len() * BATCH_BYTES {
                return Err(io::ErrorKind::WriteZero.into());
            }
        }
        written += group.len();
        drop(group);
        match mode {
            DurableMode::WholeFileSystem => syncfs(&files[0])?,
            DurableMode::InTurn | DurableMode::ThreadForEachFile => {
                files.iter().try_for_each(File::sync_data)?
            }
        }
        respond(written)?;
    }
    Ok(())
}
