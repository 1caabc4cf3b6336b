//! Accepting and opening TCP connections. The simulator has the same interface.

use std::io;
use std::net::SocketAddr;
use std::task::{Context, Poll};

use rustix::io::Errno;
use rustix::net::sockopt;
use tokio::net::{TcpListener, TcpSocket, TcpStream, lookup_host};
use tokio::runtime::Handle;

use super::ListenOptions;
use crate::process;

/// A connected socket: reads and writes through tokio's traits.
pub type Socket = TcpStream;

/// Accepts connections on one address.
#[derive(Debug)]
pub struct Listener {
    inner: TcpListener,
}

const BACKLOG_DEFAULT: u32 = 1024;

impl Listener {
    /// Listens on `host:port`; with port 0 the operating system chooses one.
    ///
    /// # Errors
    /// The name does not resolve, or the address is in use or does not belong to this machine.
    pub async fn bind(host: &str, port: u16) -> io::Result<Listener> {
        Listener::bind_with(host, port, ListenOptions::default()).await
    }

    /// Listens on `host:port` with these options.
    ///
    /// # Errors
    /// See [`Listener::bind`].
    pub async fn bind_with(host: &str, port: u16, options: ListenOptions) -> io::Result<Listener> {
        BoundAddress::bind(host, port, options).await?.listen()
    }

    /// # Errors
    /// The system call fails.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.inner.local_addr()
    }

    /// Has another runtime watch the listener, so that it accepts connections while the first one is blocked.
    ///
    /// # Errors
    /// The system call fails.
    pub fn move_to(self, runtime: &Handle) -> io::Result<Listener> {
        let detached = self.inner.into_std()?;
        let _entered = runtime.enter();
        let inner = TcpListener::from_std(detached)?;
        Ok(Listener { inner })
    }

    /// The next connection and the address of its peer. IPv4 addresses are returned as such, even if the
    /// socket is an IPv6 one.
    ///
    /// # Errors
    /// No file descriptors or memory are left: wait and try again.
    pub async fn accept(&self) -> io::Result<(Socket, SocketAddr)> {
        loop {
            let (socket, peer) = match self.inner.accept().await {
                Ok(accepted) => accepted,
                Err(error) if is_single_connection_error(&error) => continue,
                Err(error) => return Err(error),
            };
            if prepare(&socket).is_ok() {
                let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
                return Ok((socket, peer));
            }
        }
    }
}

/// Whether accepting failed because of a single connection: Linux reports pending network errors here. The
/// next connection may already be waiting.
fn is_single_connection_error(error: &io::Error) -> bool {
    const OF_ONE: &[Errno] = &[
        Errno::CONNABORTED,
        Errno::CONNRESET,
        Errno::HOSTDOWN,
        Errno::HOSTUNREACH,
        Errno::INTR,
        Errno::NETDOWN,
        Errno::NETUNREACH,
        Errno::NOPROTOOPT,
        Errno::PROTO,
        Errno::TIMEDOUT,
    ];
    Errno::from_io_error(error).is_some_and(|errno| OF_ONE.contains(&errno))
}

/// Disables Nagle's algorithm, and enables keepalive so that the operating system notices a peer that
/// vanished.
fn prepare(socket: &TcpStream) -> io::Result<()> {
    socket.set_nodelay(true)?;
    Ok(sockopt::set_socket_keepalive(socket, true)?)
}

/// Looks up the addresses of a host. Their port is 0.
///
/// # Errors
/// The name is not known.
pub async fn resolve(host: &str) -> io::Result<Vec<std::net::SocketAddr>> {
    Ok(lookup_host((host, 0)).await?.collect())
}

/// An address that is bound but not listened on yet: connections are refused, so that clients may try
/// another broker.
#[derive(Debug)]
pub struct BoundAddress {
    socket: TcpSocket,
    backlog: u32,
}

impl BoundAddress {
    /// Binds `host:port`; with port 0 the operating system chooses one.
    ///
    /// # Errors
    /// See [`Listener::bind`].
    pub async fn bind(host: &str, port: u16, options: ListenOptions) -> io::Result<BoundAddress> {
        let mut failure = io::Error::from(io::ErrorKind::AddrNotAvailable);
        for address in lookup_host((host, port)).await? {
            match bind(address, options) {
                Ok(socket) => {
                    let backlog = options.backlog.unwrap_or(BACKLOG_DEFAULT);
                    return Ok(BoundAddress { socket, backlog });
                }
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// # Errors
    /// The system call fails.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    /// Starts listening.
    ///
    /// # Errors
    /// Another process has started to listen there.
    pub fn listen(self) -> io::Result<Listener> {
        let inner = self.socket.listen(self.backlog)?;
        Ok(Listener { inner })
    }
}

fn bind(address: SocketAddr, options: ListenOptions) -> io::Result<TcpSocket> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    if address.ip().is_unspecified() && address.is_ipv6() {
        // Also accept IPv4 connections, whatever `bindv6only` is set to. A system that rejects has no
        // dual-stack sockets.
        let _ = sockopt::set_ipv6_v6only(&socket, false);
    }
    // A restart must not wait until the connections of the last run have timed out.
    if cfg!(unix) {
        socket.set_reuseaddr(true)?;
    }
    // Accepted connections inherit these from the listener.
    if let Some(bytes) = options.send_buffer_bytes {
        socket.set_send_buffer_size(bytes)?;
    }
    if let Some(bytes) = options.receive_buffer_bytes {
        socket.set_recv_buffer_size(bytes)?;
    }
    socket.bind(address)?;
    Ok(socket)
}

/// Connects to `host:port`, trying each address that the name resolves to.
///
/// # Errors
/// The name does not resolve, or nothing listens there.
pub async fn connect(host: &str, port: u16) -> io::Result<Socket> {
    let socket = TcpStream::connect((host, port)).await?;
    prepare(&socket)?;
    Ok(socket)
}

/// Whether a client's connection may be kept: the last file descriptors are reserved for files.
pub fn may_keep_connection(socket: &Socket) -> bool {
    process::may_keep_descriptor(socket)
}

/// Ready when there may be something to read, including the end of the stream or an error.
pub fn poll_readable(socket: &mut Socket, context: &mut Context<'_>) -> Poll<()> {
    socket.poll_read_ready(context).map(drop)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn an_ipv4_peer_has_an_ipv4_address_on_an_ipv6_socket() {
        let Ok(listener) = Listener::bind("::", 0).await else {
            return; // there is no IPv6 here
        };
        let port = listener.local_addr().unwrap().port();
        let (near, far) = tokio::join!(connect("127.0.0.1", port), listener.accept());
        assert_eq!(far.unwrap().1, near.unwrap().local_addr().unwrap());
    }

    #[tokio::test]
    async fn keepalive_is_enabled_on_both_ends() {
        let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let (near, far) = tokio::join!(connect("127.0.0.1", port), listener.accept());
        for socket in [near.unwrap(), far.unwrap().0] {
            assert!(sockopt::socket_keepalive(&socket).unwrap());
        }
    }

    #[test]
    fn accepting_pauses_only_when_resources_are_exhausted() {
        let skipped = |errno: Errno| is_single_connection_error(&errno.into());
        let of_one = [Errno::CONNABORTED, Errno::HOSTUNREACH, Errno::PROTO];
        assert!(of_one.into_iter().all(skipped));
        let of_all = [Errno::MFILE, Errno::NFILE, Errno::NOBUFS, Errno::NOMEM];
        assert!(!of_all.into_iter().any(skipped));
    }

    #[tokio::test]
    async fn bytes_go_from_one_end_to_the_other() {
        let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let (near, far) = tokio::join!(connect("127.0.0.1", port), listener.accept());
        let (mut near, (mut far, peer)) = (near.unwrap(), far.unwrap());
        assert_eq!(peer, near.local_addr().unwrap());
        near.write_all(b"ping").await.unwrap();
        let mut read = [0; 4];
        far.read_exact(&mut read).await.unwrap();
        assert_eq!(&read, b"ping");
    }

    #[tokio::test]
    async fn connections_to_a_bound_address_are_refused_until_it_listens() {
        let options = ListenOptions::default();
        let reserved = BoundAddress::bind("127.0.0.1", 0, options).await.unwrap();
        let port = reserved.local_addr().unwrap().port();
        let early = connect("127.0.0.1", port).await.unwrap_err();
        assert_eq!(early.kind(), io::ErrorKind::ConnectionRefused);
        let listener = reserved.listen().unwrap();
        let (near, far) = tokio::join!(connect("127.0.0.1", port), listener.accept());
        assert!(near.is_ok() && far.is_ok());
    }
}
