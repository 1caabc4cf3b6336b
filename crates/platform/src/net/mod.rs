//! The network, as an abstraction.
//!
//! - [`options`]: backlog and buffers of a listener's connections;
//! - [`tcp`]: accepting and opening connections; `simulated` in the simulator;
//! - [`peek`](fn@peek): the next byte, without reading it;
//! - [`send_file`]: sending bytes of a file;
//! - [`vectored`]: writing many slices with few system calls.

mod options;
mod peek;
mod send_file;
#[cfg(ottla_sim)]
mod simulated;
#[cfg(not(ottla_sim))]
mod tcp;
mod vectored;

pub use options::ListenOptions;
pub use peek::peek;
pub use send_file::{poll_send_file, set_cork};
#[cfg(ottla_sim)]
pub use simulated::{BoundAddress, Listener, Socket, connect, may_keep_connection, poll_readable};
#[cfg(not(ottla_sim))]
pub use tcp::{
    BoundAddress, Listener, Socket, connect, may_keep_connection, poll_readable, resolve,
};
pub use vectored::write_all;
