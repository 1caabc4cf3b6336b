//! Has the kernel send bytes of a file, without a copy.

use std::io;
use std::os::fd::AsFd;
use std::task::{Context, Poll};

use super::Socket;

/// Sends up to `len` bytes of a file from `position`; returns how many the socket has taken. They are not
/// copied: the file must not change there before they have arrived.
///
/// # Errors
/// The socket or the disk fails, or the file is shorter. `Unsupported` if the system cannot send this file.
#[cfg(all(target_os = "linux", not(ottla_sim)))]
pub fn poll_send_file(
    socket: &Socket,
    context: &mut Context<'_>,
    file: impl AsFd,
    position: u64,
    len: usize,
) -> Poll<io::Result<usize>> {
    use std::task::ready;

    use rustix::fs::sendfile;
    use rustix::io::{Errno, retry_on_intr};
    use tokio::io::Interest;

    loop {
        ready!(socket.poll_write_ready(context))?;
        let sent = socket.try_io(Interest::WRITABLE, || {
            let mut position = position;
            Ok(retry_on_intr(|| {
                sendfile(socket, &file, Some(&mut position), len)
            })?)
        });
        match sent {
            Ok(0) => return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into())),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error)
                if matches!(
                    Errno::from_io_error(&error),
                    Some(Errno::INVAL | Errno::PERM)
                ) =>
            {
                return Poll::Ready(Err(io::ErrorKind::Unsupported.into()));
            }
            sent => return Poll::Ready(sent),
        }
    }
}

/// Whether small parts wait until a packet is full, or this is switched off again. Only a hint.
#[cfg(all(target_os = "linux", not(ottla_sim)))]
pub fn set_cork(socket: &Socket, is_corked: bool) {
    let _ = rustix::net::sockopt::set_tcp_cork(socket, is_corked);
}

/// Always `Unsupported` here.
#[cfg(not(all(target_os = "linux", not(ottla_sim))))]
pub fn poll_send_file(
    _socket: &Socket,
    _context: &mut Context<'_>,
    _file: impl AsFd,
    _position: u64,
    _len: usize,
) -> Poll<io::Result<usize>> {
    Poll::Ready(Err(io::ErrorKind::Unsupported.into()))
}

#[cfg(not(all(target_os = "linux", not(ottla_sim))))]
pub fn set_cork(_socket: &Socket, _is_corked: bool) {}
