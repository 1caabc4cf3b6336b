//! What a broker does for tenants. Their definitions, and the limits that count metadata, are in `ottla-metadata`.
//!
//! - `administration`: how far a client's administrative permissions reach;
//! - `usage`: finds the tenant of a connection, and enforces this broker's part of the limits;
//! - `exchange`: the task that reports the use to the controller and applies the shares that it returns;
//! - `ledger`: the controller's side of that exchange;
//! - `status`: the use of a tenant, for `ottla tenant describe`, the console and the metrics.
//!
//! None of this is in the metadata log. Without a controller, the last shares hold. Without tenants, a request reads one
//! atomic number.

mod administration;
mod exchange;
mod ledger;
mod status;
mod usage;

pub use administration::AdminReach;
pub use exchange::exchange_tenant_use;
pub(crate) use ledger::UseReport;
pub use usage::TenantUsage;
