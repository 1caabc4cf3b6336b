//! Transactions: clients transfer money between two accounts, and a forwarder copies one of the
//! accounts.
//!
//! - [`accounts`]: the topics;
//! - [`transaction`]: a transactional producer that sends its own requests;
//! - [`banker`]: transfers money;
//! - [`forwarder`]: copies the committed records of an account in transactions;
//! - [`auditor`]: reads with isolation level read_committed.

mod accounts;
mod auditor;
mod banker;
mod forwarder;
mod transaction;

pub(super) use auditor::audit;
pub(super) use banker::transfer;
pub(super) use forwarder::forward;
pub(in crate::world) use transaction::{EndOutcome, SimTransactionalProducer, TransactionVersion};
