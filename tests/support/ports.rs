//! Ports for brokers that have to keep them over a restart.
//!
//! A broker that listens on port 0 would get another port at each start, and the clients under test
//! would lose it. Therefore a port is chosen below the range that the system uses for outgoing
//! connections; each process starts its search at a different port. Another process can still take
//! the port first: callers then have to request another one.

use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicU32, Ordering};

use tokio::net::TcpSocket;

const FIRST: u32 = 12_000;
const COUNT: u32 = 20_000;

/// A port on the loopback address that is free at the moment.
pub fn free_port() -> u16 {
    static NEXT_STEP: AtomicU32 = AtomicU32::new(0);
    let start = std::process::id().wrapping_mul(97);
    for _ in 0..COUNT {
        let step = NEXT_STEP.fetch_add(1, Ordering::Relaxed);
        let offset = start.wrapping_add(step) % COUNT;
        let port = u16::try_from(FIRST + offset).expect("the range ends below 65,536");
        if is_free(port) {
            return port;
        }
    }
    panic!("all {COUNT} ports from {FIRST} on are taken");
}

/// Whether a server can listen on this port of the loopback address.
///
/// The check binds a socket but does not listen. A child process that another thread is starting
/// keeps a copy of each socket until it runs its program, so a listener would block the port for a
/// moment after it has been closed here.
pub fn is_free(port: u16) -> bool {
    let socket = TcpSocket::new_v4().expect("a socket can be created");
    socket.set_reuseaddr(true).expect("the option exists");
    socket.bind((Ipv4Addr::LOCALHOST, port).into()).is_ok()
}
