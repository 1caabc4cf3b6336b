//! The least CPU time for the keyed load on three brokers: only the system calls, without partitions, checks or segments.
//!
//! Every 5 ms, a client sends each of three nodes a request with a third of ten records of 1 KiB. A node is one thread. It
//! passes the request to both others, syncs all that has arrived in one file, and responds when a follower has synced it too.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, Instant};

use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token};
use rustix::time::{ClockId, clock_gettime};

const NODES: usize = 3;
const INTERVAL: Duration = Duration::from_millis(5);
const REQUESTS: usize = 1_000;
const RECORDS_PER_INTERVAL: usize = 10;
const REQUEST_BYTES: usize = 3_600;
const BLOCK_BYTES: usize = 4_096;

/// The places of a node's sockets: its client, then the two nodes that it follows, then its two followers.
const CLIENT: usize = 0;
const FOLLOWERS: [usize; 2] = [3, 4];

struct FloorNode {
    sockets: Vec<TcpStream>,
    /// It is filled with zeros, so that a sync changes no metadata.
    log: File,
}

/// Returns the CPU microseconds of all three nodes for each record. Blocks for five seconds.
///
/// # Errors
/// A file or a connection fails.
pub fn cpu_micros_per_record(directory: &Path) -> io::Result<f64> {
    let mut sockets: [Vec<TcpStream>; NODES] = Default::default();
    let (mut clients, mut to_followers) = (Vec::new(), Vec::new());
    for own in &mut sockets {
        let (near, far) = connection()?;
        clients.push(near);
        own.push(far);
    }
    for leader in 0..NODES {
        for follower in (0..NODES).filter(|it| *it != leader) {
            let (near, far) = connection()?;
            to_followers.push((leader, near));
            sockets[follower].push(far);
        }
    }
    for (leader, socket) in to_followers {
        sockets[leader].push(socket);
    }
    let nodes = sockets.into_iter().map(|it| FloorNode::new(it, directory));
    let nodes = nodes.collect::<io::Result<Vec<_>>>()?;
    std::thread::scope(|scope| {
        let running = Vec::from_iter(nodes.into_iter().map(|it| scope.spawn(|| it.serve())));
        let sent = send(clients);
        let seconds = running
            .into_iter()
            .map(|it| it.join().expect("a node does not panic"));
        let seconds = seconds.sum::<io::Result<f64>>()?;
        sent.map(|()| seconds * 1e6 / (REQUESTS * RECORDS_PER_INTERVAL) as f64)
    })
}

/// The CPU time of the calling thread.
pub fn thread_cpu_seconds() -> f64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}

/// Both ends of a connection over loopback.
///
/// # Errors
/// It cannot be made.
pub fn connection() -> io::Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let near = TcpStream::connect(listener.local_addr()?)?;
    let (far, _) = listener.accept()?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    Ok((near, far))
}

fn send(clients: Vec<TcpStream>) -> io::Result<()> {
    for _ in 0..REQUESTS {
        let begun = Instant::now();
        clients
            .iter()
            .try_for_each(|mut it| it.write_all(&[7; REQUEST_BYTES]))?;
        clients
            .iter()
            .try_for_each(|mut it| it.read_exact(&mut [0]))?;
        std::thread::sleep(INTERVAL.saturating_sub(begun.elapsed()));
    }
    // This ends the nodes.
    drop(clients);
    Ok(())
}

impl FloorNode {
    fn new(sockets: Vec<TcpStream>, directory: &Path) -> io::Result<FloorNode> {
        let mut log = tempfile::tempfile_in(directory)?;
        (0..REQUESTS * NODES).try_for_each(|_| log.write_all(&[0; BLOCK_BYTES]))?;
        log.sync_all()?;
        Ok(FloorNode { sockets, log })
    }

    /// Runs until a connection is closed. Returns its CPU seconds.
    fn serve(self) -> io::Result<f64> {
        let (mut poll, mut events) = (Poll::new()?, Events::with_capacity(8));
        for (place, socket) in self.sockets.iter().enumerate() {
            socket.set_nonblocking(true)?;
            let mut source = SourceFd(&socket.as_raw_fd());
            poll.registry()
                .register(&mut source, Token(place), Interest::READABLE)?;
        }
        let (mut buffer, mut received) = (vec![0; 256 * BLOCK_BYTES], [0; 5]);
        let (mut position, mut responded, before) = (0, 0, thread_cpu_seconds());
        loop {
            poll.poll(&mut events, None)?;
            let mut requests = [0; NODES];
            for Token(place) in events.iter().map(mio::event::Event::token) {
                let read = match (&self.sockets[place]).read(&mut buffer) {
                    Err(error) if error.kind() == ErrorKind::WouldBlock => continue,
                    Ok(0) | Err(_) => return Ok(thread_cpu_seconds() - before),
                    Ok(read) => read,
                };
                if let Some(count) = requests.get_mut(place) {
                    *count = (received[place] % REQUEST_BYTES + read) / REQUEST_BYTES;
                }
                received[place] += read;
            }
            // A follower's response is one byte.
            let committed = received[FOLLOWERS[0]].max(received[FOLLOWERS[1]]);
            self.write(CLIENT, &buffer[..committed - responded]);
            responded = committed;
            for follower in FOLLOWERS {
                self.write(follower, &buffer[..requests[CLIENT] * REQUEST_BYTES]);
            }
            let blocks = &buffer[..requests.iter().sum::<usize>() * BLOCK_BYTES];
            if !blocks.is_empty() {
                self.log.write_all_at(blocks, position)?;
                self.log.sync_data()?;
                position += blocks.len() as u64;
            }
            (1..NODES).for_each(|leader| self.write(leader, &buffer[..requests[leader]]));
        }
    }

    /// An error means that the other end has finished, which the next read notices.
    fn write(&self, place: usize, bytes: &[u8]) {
        let _ = (&self.sockets[place]).write_all(bytes);
    }
}
