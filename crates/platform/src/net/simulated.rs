//! The simulator's network, with the same interface as the real one.
//!
//! A host has one address and a name, and listens on all of it. A partitioned link loses what is in
//! transit, and nothing is retransmitted: a connection over it hangs until one side closes it.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::task::{Context, Poll};

use futures::FutureExt;
use tokio::io::ReadBuf;
use turmoil::net::{TcpListener, TcpStream};

use super::ListenOptions;

/// A connected socket: reads and writes through tokio's traits.
pub type Socket = TcpStream;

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
        self.inner.accept().await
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
    TcpStream::connect((host, port)).await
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
