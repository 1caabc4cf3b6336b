//! Faults of the simulated network that spare some of the traffic between two hosts.

use std::cell::RefCell;
use std::net::IpAddr;

/// Larger writes count as large packets.
const SMALL_PACKET_BYTES_MAX: usize = 1_200;

thread_local! {
    static FAULTS: RefCell<Vec<(IpAddr, IpAddr, LinkFault)>> = const { RefCell::new(Vec::new()) };
}

/// What gets lost on the way from one host to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkFault {
    /// Everything on the connections that the first host has opened.
    OpenedConnections,
    LargePackets,
}

impl LinkFault {
    pub fn begin(self, from: IpAddr, to: IpAddr) {
        FAULTS.with_borrow_mut(|all| all.push((from, to, self)));
    }

    pub fn end_all() {
        FAULTS.take();
    }

    /// Whether a write is lost. `addresses` returns those of the writer and the reader.
    pub(crate) fn loses(
        addresses: impl Fn() -> Option<(IpAddr, IpAddr)>,
        has_opened: bool,
        bytes: usize,
    ) -> bool {
        let applies = |(from, to, fault): &(IpAddr, IpAddr, LinkFault)| {
            let is_affected = match fault {
                LinkFault::OpenedConnections => has_opened,
                LinkFault::LargePackets => bytes > SMALL_PACKET_BYTES_MAX,
            };
            is_affected && addresses() == Some((*from, *to))
        };
        FAULTS.with_borrow(|all| all.iter().any(applies))
    }
}
