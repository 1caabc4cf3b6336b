//! Access control lists: who may do what, with Kafka's semantics.
//!
//! - [`entry`]: one ACL, and the codes of its parts;
//! - [`host`]: the clients' addresses that an ACL is for;
//! - [`filter`]: which ACLs are listed or deleted;
//! - [`rights`]: the ACLs that concern one client, compiled for quick checks;
//! - [`roles`]: principals whose ACLs others share;
//! - [`explain`](explain()): which ACL decides;
//! - [`any_resource`]: whether a client may do something with any resource of a type.

mod any_resource;
mod entry;
mod explain;
mod filter;
mod host;
mod rights;
mod roles;
#[cfg(test)]
mod tests;

pub use entry::{
    ANY_NAME, AclEntry, CLUSTER_NAME, EVERYBODY, Operation, PatternType, Permission, ResourceType,
    SUBJECT_PREFIX,
};
pub use explain::{AccessQuestion, Explanation, explain};
pub use filter::{AclFilter, PatternFilter};
pub use host::{AclHost, NamedNetworks, Network};
pub use rights::{Rights, Subject};
pub use roles::{ROLE_PREFIX, Role, roles, roles_of};
