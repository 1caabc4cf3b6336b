//! A server and its client, each on a thread.

use std::io;
use std::net::{TcpListener, TcpStream};

use rustix::time::{ClockId, clock_gettime};

/// Runs both ends of a connection. Returns the CPU seconds of the server, and the client's result.
pub(crate) fn exchange<T: Send>(
    server: impl FnOnce(TcpStream) -> io::Result<()>,
    client: impl FnOnce(TcpStream) -> io::Result<T> + Send,
) -> io::Result<(f64, T)> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let near = TcpStream::connect(listener.local_addr()?)?;
    let (far, _) = listener.accept()?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    std::thread::scope(|scope| {
        let client = scope.spawn(|| client(near));
        let before = cpu_seconds();
        server(far)?;
        let cpu = cpu_seconds() - before;
        Ok((cpu, client.join().expect("a client does not panic")?))
    })
}

fn cpu_seconds() -> f64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}
