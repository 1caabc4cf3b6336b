//! The rules of push subscriptions. Each broker is a member of a share group, and posts the records that it acquires.
//!
//! - [`request`] has the headers of a request, and says what a response means.
//! - [`window`] decides which of the acquired records is sent when, and what is acknowledged.

pub mod request;
pub mod window;
