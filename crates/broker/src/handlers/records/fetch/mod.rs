//! Fetch: from a session's partitions to slices of their logs.
//!
//! - [`handle`]: one request, from its session to its reply;
//! - [`request`]: conversion of the request for the session cache;
//! - [`read`]: one pass over the partitions, within the limits of the request;
//! - [`lookup`]: a request that asks for the records of one key;
//! - [`replica_selection`]: the preferred read replica of a consumer;
//! - [`response`]: conversion of the results for the client.

mod handle;
mod lookup;
mod read;
mod replica_selection;
mod request;
mod response;

pub(crate) use handle::handle;
