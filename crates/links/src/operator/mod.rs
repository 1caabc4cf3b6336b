//! The steps of the commands that change which cluster is writable. They use only clients, so `ottla link` and the simulator
//! share them. Each command can be interrupted anywhere, and repeated.
//!
//! - `handle`: one link of a cluster: reading it, changing it, and waiting for its brokers;
//! - `agreement`: finding out whether the clusters agree;
//! - `promote`: a promotion and a failover;
//! - `switchover` and `rejoin`, which make a former source follow the other side;
//! - `error`: why a command has failed.

mod agreement;
mod error;
mod handle;
mod promote;
mod rejoin;
mod switchover;

pub use agreement::{ChangeOptions, OffsetChoice};
pub use error::OperatorError;
pub use handle::{LinkHandle, Notifier, names_of_links};
pub use promote::{JobsAfterPromotion, describe_time_left};
pub use switchover::Switchover;
