//! The network layer: accepts connections, reads requests and sends responses, each in order.
//!
//! It handles frames; requests are handled by a [`RequestHandler`]. In reading order:
//!
//! - [`request_handler`], [`handler_reply`]: the interface to the request handlers;
//! - [`listener`]: accepts connections within the configured limits;
//! - [`greeting`], [`sasl_greeting`], [`sasl`]: what comes before the first request;
//! - [`password_check`], [`token_verifier`], [`ticket_verifier`]: whether passwords, access tokens and Kerberos tickets
//!   are valid;
//! - [`sasl_session`]: how long a client stays authenticated;
//! - [`unauthenticated`]: how many clients can be there;
//! - [`connection`]: the task of one connection;
//! - [`relayed`]: connections that a broker opens for a user of its HTTP port;
//! - [`frames`], [`send_queue`], [`memory`]: reading, writing and backpressure of a connection;
//! - [`connection_quotas`], [`connection_registry`]: connection quotas, and the open connections;
//! - [`recent_failures`]: what a connection's earlier errors mean for its next responses;
//! - [`used_topics`]: which connections are closed when a topic grows;
//! - [`close_reason`]: why connections are closed, and how that is logged.

mod client_groups;
mod client_software;
mod close_reason;
mod connection;
mod connection_quotas;
mod connection_registry;
mod frames;
mod greeting;
mod greeting_context;
mod handler_reply;
mod listener;
mod memory;
mod password_check;
mod recent_failures;
mod relayed;
mod request_handler;
mod sasl;
mod sasl_greeting;
mod sasl_session;
mod send_queue;
mod tenant_membership;
mod ticket_verifier;
mod token_verifier;
mod unauthenticated;
mod used_topics;
mod work_time;

pub use client_groups::ClientGroups;
pub use client_software::ClientSoftware;
pub use greeting::{ListenerSecurity, ListenerTls};
pub use handler_reply::{HandlerReply, ResponseAction};
pub use listener::{Acceptor, SocketServer};
pub use memory::RequestMemory;
pub use password_check::allow_password_checks;
pub(crate) use password_check::{PasswordTurn, StoredPassword};
pub use recent_failures::{ProducedPartition, RecentFailures};
pub use relayed::introduce;
pub use request_handler::{ClientPeer, CompletedRequest, HandledRequest, RequestHandler, SignIn};
pub(crate) use sasl::SHOWN_CHARACTERS_MAX;
pub use sasl::{DelegationTokenLogin, ListenerSasl, StoredUsers};
pub use tenant_membership::{MembershipSlot, TenantMembership, TenantMeter};
pub use ticket_verifier::{TicketVerifier, UsedAuthenticators};
pub use token_verifier::TokenVerifier;
pub use used_topics::{TopicUse, UsedTopics};

/// The logger of this module, by which users set its level.
const LOGGER: &str = "ottla_broker::net";

#[cfg(test)]
mod tests;
