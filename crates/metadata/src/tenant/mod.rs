//! Tenants: owners of name prefixes, with admins and limits. Names are never rewritten.
//!
//! - `definition`: one tenant or namespace, as its configs define it;
//! - `table`: all tenants, and which of them own a name or have a client as a member;
//! - `scope`: what the admins of some tenants may manage;
//! - `counts`: how much of the metadata each tenant owns, and the check of its limits;
//! - `shares`: how the rate of a tenant is divided among the brokers;
//! - `rate_meter`: what a tenant uses of its share on one broker.

mod counts;
mod definition;
mod rate_meter;
mod scope;
mod shares;
mod table;
#[cfg(test)]
pub(crate) mod tests;

pub(crate) use counts::TenantBudget;
pub use counts::{COUNTED_LIMITS, counts, schema_bytes};
pub use definition::{LimitRange, Tenant, check_tenant};
pub use rate_meter::RateMeter;
pub use scope::{ManagedResources, TenantScope};
pub use shares::{RateClaim, RateUse, divide_rate, inflate_shares, is_storage_full};
pub use table::{DEAD_LETTER_PREFIX, Tenants};
