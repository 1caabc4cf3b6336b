//! The simulator's network, with the same interface as the real one.
//!
//! A host has one address and a name, and listens on all of it. A partitioned link loses what is in
//! transit, and nothing is retransmitted: a connection over it hangs until one side closes it.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll};

use futures::FutureExt;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use turmoil::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use turmoil::net::{TcpListener, TcpStream};

use super::ListenOptions;
use crate::sim::LinkFault;

/// A connected socket: reads and writes through tokio's traits.
#[derive(Debug)]
pub struct Socket {
    stream: TcpStream,
    /// This host has opened the connection.
    has_opened: bool,
    /// A write was lost, so nothing after it arrives either.
    is_stuck: bool,
}

impl Socket {
    fn new(stream: TcpStream, has_opened: bool) -> Socket {
        Socket {
            stream,
            has_opened,
            is_stuck: false,
        }
    }

    /// # Errors
    /// None.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.stream.local_addr()
    }

    /// Only clients use this, whose connections have no faults of their own.
    pub fn into_split(self) -> (OwnedReadHalf, OwnedWriteHalf) {
        self.stream.into_split()
    }

    pub(super) fn poll_peek(
        &mut self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<usize>> {
        self.stream.poll_peek(context, buffer)
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let stream = &self.stream;
        let addresses = || {
            Some((
                stream.local_addr().ok()?.ip(),
                stream.peer_addr().ok()?.ip(),
            ))
        };
        if self.is_stuck || LinkFault::loses(addresses, self.has_opened, bytes.len()) {
            self.is_stuck = true;
            return Poll::Ready(Ok(bytes.len()));
        }
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

/// Accepts connections on one address.
pub struct Listener {
    inner: TcpListener,
}

impl Listener {
    /// Listens on `port` of this host.
    ///
    /// # Errors
    /// The port is taken.
    pub async fn bind(host: &str, port: u16) -> io::Result<Listener> {
        Listener::bind_with(host, port, ListenOptions::default()).await
    }

    /// Like `bind`; the options have no effect here.
    ///
    /// # Errors
    /// The port is taken.
    pub async fn bind_with(host: &str, port: u16, options: ListenOptions) -> io::Result<Listener> {
        BoundAddress::bind(host, port, options).await?.listen()
    }

    /// # Errors
    /// None.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.inner.local_addr()
    }

    /// Changes nothing: a simulated host has only one runtime.
    ///
    /// # Errors
    /// None.
    pub fn move_to(self, _runtime: &tokio::runtime::Handle) -> io::Result<Listener> {
        Ok(self)
    }

    /// The next connection and the address of its peer.
    ///
    /// # Errors
    /// None.
    pub async fn accept(&self) -> io::Result<(Socket, SocketAddr)> {
        let (stream, address) = self.inner.accept().await?;
        Ok((Socket::new(stream, false), address))
    }
}

/// An address that is bound but not listened on yet: connections are refused.
#[derive(Debug)]
pub struct BoundAddress {
    address: SocketAddr,
}

impl BoundAddress {
    /// Remembers `port`.
    ///
    /// # Errors
    /// None.
    pub async fn bind(_host: &str, port: u16, _options: ListenOptions) -> io::Result<BoundAddress> {
        let address = SocketAddr::from((Ipv4Addr::UNSPECIFIED, port));
        Ok(BoundAddress { address })
    }

    /// # Errors
    /// None.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }

    /// Starts listening.
    ///
    /// # Errors
    /// The port is taken.
    pub fn listen(self) -> io::Result<Listener> {
        let bound = TcpListener::bind(self.address).now_or_never();
        let inner = bound.expect("binding does not wait in the simulator")?;
        Ok(Listener { inner })
    }
}

/// Connects to `host:port`.
///
/// # Errors
/// Nothing listens there.
pub async fn connect(host: &str, port: u16) -> io::Result<Socket> {
    Ok(Socket::new(TcpStream::connect((host, port)).await?, true))
}

/// Whether a client's connection may be kept: always.
pub fn may_keep_connection(_socket: &Socket) -> bool {
    true
}

/// Ready when there is something to read, including the end of the stream or an error.
pub fn poll_readable(socket: &mut Socket, context: &mut Context<'_>) -> Poll<()> {
    let mut first = [0];
    let peeked = socket.poll_peek(context, &mut ReadBuf::new(&mut first));
    peeked.map(drop)
}
