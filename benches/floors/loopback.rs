//! A server and its client, each on a thread.

use std::io;
use std::net::TcpStream;

use ottla_benches::replicated_floor::{connection, thread_cpu_seconds};

/// Runs both ends of a connection. Returns the CPU seconds of the server, and the client's result.
pub(crate) fn exchange<T: Send>(
    server: impl FnOnce(TcpStream) -> io::Result<()>,
    client: impl FnOnce(TcpStream) -> io::Result<T> + Send,
) -> io::Result<(f64, T)> {
    let (near, far) = connection()?;
    std::thread::scope(|scope| {
        let client = scope.spawn(|| client(near));
        let before = thread_cpu_seconds();
        server(far)?;
        let cpu = thread_cpu_seconds() - before;
        Ok((cpu, client.join().expect("a client does not panic")?))
    })
}
