//! The steps of the commands that change which cluster is writable. They use only clients, so `ottla link` and the simulator
//! share them. Each command can be interrupted anywhere, and repeated.
//!
//! - `handle`: one link of a cluster: reading it, changing it, and waiting for its brokers;
//! - `agreement`: finding out whether the clusters agree;
//! - `promote`: a promotion and a failover;
//! - `switchover`: swapping the roles of a pair. `readiness` has what comes before the primary is closed, and `ending` completes
//!   or undoes what has been begun;
//! - `rejoin`, which makes a former source follow the other side;
//! - `error`: why a command has failed.

mod agreement;
mod ending;
mod error;
mod handle;
mod promote;
mod readiness;
mod rejoin;
mod switchover;

pub use agreement::{ChangeOptions, OffsetChoice};
pub use error::OperatorError;
pub use handle::{LinkHandle, Notifier, names_of_links};
pub use promote::JobsAfterPromotion;
pub use switchover::{SwitchedOver, Switchover};
